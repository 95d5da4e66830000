//! What this member has seen of elections and faults, in bounded memory. The live page shows it.
//!
//! ```text
//!   16 before │ leader lost │ 24 after   … pre-votes all night …   40 before │ commit │ 8 after
//!   └───────────── onset ────────────┘                             └──────── outcome ─────────┘
//! ```
//!
//! The latest events are kept whatever they are. The onset and the outcome of each of the last
//! elections are kept besides, so only later elections push out an election. The record has no
//! clock: the caller gives the time with each event.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use etcd_api::holdfast::recorded_event::Kind;
use etcd_api::holdfast::{self as api, RecordedEvent};

/// Number of latest events that are kept.
const RECENT_MAX: usize = 128;

/// Number of elections whose events are kept.
const ELECTIONS_MAX: usize = 20;

/// Number of losses of a leader that are kept for an election. When a network heals, old heartbeats
/// make a member find and lose its leader again.
const ONSETS_MAX: usize = 3;

/// Numbers of events that are kept before and after the loss of a leader.
const AROUND_LOSS: (usize, usize) = (16, 24);

/// Numbers of events that are kept before and after the first commit of a term.
const AROUND_COMMIT: (usize, usize) = (40, 8);

#[derive(Debug)]
struct Entry {
    /// Position among all events since the start.
    number: u64,
    at: Duration,
    event: RecordedEvent,
}

/// Events around an important one.
#[derive(Debug)]
struct Excerpt {
    entries: Vec<Arc<Entry>>,
    /// Number of further events that it takes.
    room: usize,
}

/// The events of one member. Times are those of any monotonic clock.
#[derive(Debug)]
pub(crate) struct Record {
    started: Duration,
    len: u64,
    recent: VecDeque<Arc<Entry>>,
    /// The events around the last losses of a leader, until the next term commits.
    onsets: VecDeque<Excerpt>,
    elections: VecDeque<Excerpt>,
    /// Start of a slow sync that has not ended.
    syncing_since: Option<Duration>,
}

impl Excerpt {
    fn offer(&mut self, entry: &Arc<Entry>) {
        if self.room > 0 {
            self.room -= 1;
            self.entries.push(Arc::clone(entry));
        }
    }
}

impl Record {
    pub(crate) fn new(started: Duration) -> Record {
        Record {
            started,
            len: 0,
            recent: VecDeque::new(),
            onsets: VecDeque::new(),
            elections: VecDeque::new(),
            syncing_since: None,
        }
    }

    /// Returns the number of events since the start.
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// Returns the time since the start.
    pub(crate) fn uptime(&self, now: Duration) -> Duration {
        now.saturating_sub(self.started)
    }

    /// Sets the start of the slow sync in progress, so that a disk that never answers is shown too.
    pub(crate) fn set_syncing(&mut self, since: Option<Duration>) {
        // An open page fetches the record when its length changes.
        self.len += u64::from(self.syncing_since.is_none() && since.is_some());
        self.syncing_since = since;
    }

    /// Returns how long the slow sync in progress has lasted.
    pub(crate) fn disk_wait(&self, now: Duration) -> Duration {
        self.syncing_since.map_or(Duration::ZERO, |since| now.saturating_sub(since))
    }

    pub(crate) fn push(&mut self, at: Duration, event: RecordedEvent) {
        let kind = event.kind();
        let entry = Arc::new(Entry { number: self.len, at, event });
        self.len += 1;
        for excerpt in self.onsets.iter_mut().chain(self.elections.back_mut()) {
            excerpt.offer(&entry);
        }
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(entry);
        if kind == Kind::LeaderLost {
            if self.onsets.len() == ONSETS_MAX {
                self.onsets.pop_front();
            }
            self.onsets.push_back(self.excerpt(AROUND_LOSS));
        } else if kind == Kind::TermCommitted {
            let mut election = self.excerpt(AROUND_COMMIT);
            election.entries.extend(self.onsets.drain(..).flat_map(|onset| onset.entries));
            if self.elections.len() == ELECTIONS_MAX {
                self.elections.pop_front();
            }
            self.elections.push_back(election);
        }
    }

    /// Begins an excerpt around the latest event.
    fn excerpt(&self, (before, after): (usize, usize)) -> Excerpt {
        let entries = self.recent.iter().rev().take(before + 1).cloned().collect();
        Excerpt { entries, room: after }
    }

    /// Returns all events that are kept, with their ages.
    pub(crate) fn read(&self, member_id: u64, now: Duration) -> api::Record {
        let excerpts = self.elections.iter().chain(&self.onsets);
        let entries = excerpts.flat_map(|excerpt| &excerpt.entries).chain(&self.recent);
        let entries: BTreeMap<u64, &Entry> =
            entries.map(|entry| (entry.number, &**entry)).collect();
        let age = |at: Duration| micros(now.saturating_sub(at));
        let aged =
            |entry: &Entry| RecordedEvent { age_micros: age(entry.at), ..entry.event.clone() };
        let syncing = self.syncing_since.map(|since| RecordedEvent {
            kind: Kind::SlowSync.into(),
            micros: age(since),
            ..RecordedEvent::default()
        });
        let events = entries.into_values().map(aged).chain(syncing).collect();
        api::Record { member_id, uptime_micros: age(self.started), events }
    }
}

/// Returns a duration in microseconds, the unit of records.
#[must_use]
pub fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(record: &mut Record, kind: Kind, term: u64, times: usize) {
        for _ in 0..times {
            let event = RecordedEvent { kind: kind.into(), term, ..RecordedEvent::default() };
            record.push(Duration::from_secs(record.len()), event);
        }
    }

    fn terms(record: &Record, kind: Kind) -> Vec<u64> {
        let events = record.read(1, Duration::MAX).events;
        events.iter().filter(|event| event.kind() == kind).map(|event| event.term).collect()
    }

    #[test]
    fn floods_leave_an_election_and_its_cause() {
        let mut record = Record::new(Duration::ZERO);
        push(&mut record, Kind::Disconnected, 1, 1);
        push(&mut record, Kind::LeaderLost, 1, 1);
        push(&mut record, Kind::Sent, 2, 10_000);
        push(&mut record, Kind::LeaderLost, 1, 1);
        push(&mut record, Kind::TermCommitted, 2, 1);
        push(&mut record, Kind::Pause, 2, 1);
        // A member that loses and finds the same leader again and again.
        for _ in 0..1_000 {
            push(&mut record, Kind::Sent, 3, 10);
            push(&mut record, Kind::LeaderLost, 2, 1);
        }
        assert_eq!(terms(&record, Kind::Disconnected), [1]);
        assert_eq!(terms(&record, Kind::LeaderLost)[..2], [1, 1]);
        assert_eq!(terms(&record, Kind::TermCommitted), [2]);
        assert_eq!(terms(&record, Kind::Pause), [2]);
        assert!(terms(&record, Kind::Sent).len() < 300);
    }

    #[test]
    fn only_the_last_elections_are_kept_and_each_once() {
        let mut record = Record::new(Duration::ZERO);
        for term in 1..=100 {
            push(&mut record, Kind::Sent, term, 50);
            push(&mut record, Kind::TermCommitted, term, 1);
        }
        assert_eq!(terms(&record, Kind::TermCommitted), (81..=100).collect::<Vec<_>>());
    }

    #[test]
    fn times_are_ages_and_a_sync_in_progress_is_shown() {
        let seconds = Duration::from_secs;
        let mut record = Record::new(seconds(100));
        record.push(seconds(101), RecordedEvent::default());
        record.set_syncing(Some(seconds(103)));
        let read = record.read(1, seconds(110));
        let times: Vec<_> = read.events.iter().map(|at| (at.age_micros, at.micros)).collect();
        assert_eq!((read.uptime_micros, times), (10_000_000, vec![(9_000_000, 0), (0, 7_000_000)]));
    }
}
