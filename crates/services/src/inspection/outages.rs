//! Works out from the members' records when nobody could write, and the likely cause.
//!
//! An outage with an election lasts from the last contact with the old leader until the first
//! commit of the new one. The old leader may have worked until its next heartbeat was due, so this
//! is an upper limit. Each member measures it within its own record, so clocks that drift do not
//! change it. Any record may be missing: one follower's is enough.
//!
//! An outage without an election is a time in which the leader was paused, or in which so many
//! voters waited for their disks or were paused that the rest was no majority. Writes also wait
//! during a transfer of leadership that fails.
//!
//! All times here are ages in microseconds, so a greater one is earlier.

use std::collections::{BTreeMap, BTreeSet};

use etcd_api::holdfast::outage::{Cause, State};
use etcd_api::holdfast::recorded_event::{Kind, Message};
use etcd_api::holdfast::{Outage, Record, RecordedEvent};

/// How long before the last contact a cause is looked for. It also covers errors in the ages of
/// different members.
const SLACK: u64 = 1_000_000;

/// How soon after the last contact a connection must end to count as closed by the other side.
/// Members give up a silent connection only after five seconds.
const CLOSED_WITHIN: u64 = 3_000_000;

/// Minimum duration of an outage without an election, and of a pause or sync that is a cause.
const STALL_MIN: u64 = 500_000;

/// The records of the members that have answered, and all voters.
struct Evidence<'a> {
    records: &'a [Record],
    voters: &'a [u64],
}

/// One member's view of a time without a leader.
#[derive(Clone, Copy, Debug)]
struct Gap {
    member: u64,
    leader: u64,
    term: u64,
    /// The last contact with the leader.
    from: u64,
    /// The next commit, or now.
    until: u64,
}

/// Returns the outages, newest first.
pub(super) fn find(records: &[Record], voters: &[u64]) -> Vec<Outage> {
    let evidence = Evidence { records, voters };
    let commits = evidence.of_kind(Kind::TermCommitted);
    let leaders: BTreeMap<u64, u64> = commits.map(|(_, event)| (event.term, event.peer)).collect();
    let mut outages = Vec::new();
    let mut previous = 0;
    for (term, leader) in leaders {
        let outage = evidence.between(previous, term).or_else(|| evidence.start(term, leader));
        outages.extend(outage.map(|outage| Outage {
            new_leader: leader,
            new_term: term,
            voters: evidence.votes(term, leader),
            ..outage
        }));
        previous = term;
    }
    outages.extend(evidence.ongoing(previous));
    let mut stalls = evidence.stalls();
    stalls.extend(evidence.failed_transfers());
    stalls.retain(|stall| !outages.iter().any(|outage| overlaps(span(stall), span(outage))));
    outages.extend(stalls);
    outages.sort_by_key(|outage| outage.age_micros);
    outages
}

fn span(outage: &Outage) -> (u64, u64) {
    (outage.age_micros, outage.age_micros.saturating_sub(outage.micros))
}

/// Returns when the pause, sync or silence of an event began, and when it ended.
fn event_span(event: &RecordedEvent) -> (u64, u64) {
    (event.age_micros.saturating_add(event.micros), event.age_micros)
}

fn overlaps((from, until): (u64, u64), (other_from, other_until): (u64, u64)) -> bool {
    until <= other_from && other_until <= from
}

fn of_kind(record: &Record, kind: Kind) -> impl DoubleEndedIterator<Item = &RecordedEvent> {
    record.events.iter().filter(move |event| event.kind() == kind)
}

/// Returns what a member saw between the leaders of the terms `previous` and `next`.
fn gap(record: &Record, previous: u64, next: u64) -> Option<Gap> {
    let losses = || of_kind(record, Kind::LeaderLost).filter(|loss| loss.term < next);
    // Leaders of later terms have committed nothing.
    let term = losses().map(|loss| loss.term).find(|term| previous <= *term)?;
    // It may have lost and found that leader before. When a network heals, old heartbeats arrive,
    // so a contact that ends at once does not count.
    let mut losses = losses().filter(|loss| loss.term == term).rev();
    let mut loss = losses.next()?;
    for earlier in losses {
        let mut roles = of_kind(record, Kind::Role);
        let found =
            roles.find(|role| role.peer == loss.peer && role.age_micros < earlier.age_micros);
        if found.is_none_or(|found| SLACK < found.age_micros.saturating_sub(event_span(loss).0)) {
            break;
        }
        loss = earlier;
    }
    let (from, _) = event_span(loss);
    // After a pause, a member reads old messages as if they were new.
    let is_stale = |pause: &RecordedEvent| pause.age_micros.abs_diff(from) < SLACK / 10;
    let paused = of_kind(record, Kind::Pause).find(|pause| is_stale(pause));
    let commit = of_kind(record, Kind::TermCommitted).find(|commit| next <= commit.term);
    Some(Gap {
        member: record.member_id,
        leader: loss.peer,
        term,
        from: paused.map_or(from, |pause| event_span(pause).0),
        until: commit.map_or(0, |commit| commit.age_micros),
    })
}

impl Gap {
    fn len(&self) -> u64 {
        self.from.saturating_sub(self.until)
    }
}

impl Evidence<'_> {
    fn events(&self) -> impl Iterator<Item = (u64, &RecordedEvent)> {
        let records = self.records.iter();
        records.flat_map(|record| record.events.iter().map(|event| (record.member_id, event)))
    }

    fn of_kind(&self, kind: Kind) -> impl Iterator<Item = (u64, &RecordedEvent)> {
        self.events().filter(move |(_, event)| event.kind() == kind)
    }

    /// Returns the number of voters without which the rest is no majority.
    fn blocking_len(&self) -> usize {
        self.voters.len().div_ceil(2).max(1)
    }

    /// Returns a member's record, if it reaches back to a time.
    fn record_since(&self, member: u64, age: u64) -> Option<&Record> {
        self.records.iter().find(|record| record.member_id == member && age <= record.uptime_micros)
    }

    /// Returns the outage between the leaders of two terms, if some member has lost the first.
    fn between(&self, previous: u64, next: u64) -> Option<Outage> {
        let gaps = self.records.iter().filter_map(|record| gap(record, previous, next));
        let mut gaps: Vec<Gap> = gaps.collect();
        let first_term = gaps.iter().map(|gap| gap.term).min()?;
        gaps.retain(|gap| gap.term == first_term);
        gaps.sort_by_key(Gap::len);
        let (own, others): (Vec<Gap>, Vec<Gap>) =
            gaps.iter().partition(|gap| gap.member == gap.leader);
        // The leader could commit as long as half of the voters heard from it.
        let voting = others.iter().filter(|gap| self.voters.contains(&gap.member));
        let deciding = voting.take((self.voters.len() / 2).max(1)).last().or(others.first());
        let mut gap = *deciding.into_iter().chain(&own).min_by_key(|gap| gap.len())?;
        let (cause, suspects) = self.cause(&gap);
        if cause == Cause::HandedOver {
            // Nothing is written from the request on, which may be later than the last heartbeat.
            gap.from = self.transfer_start(&gap).unwrap_or(gap.from);
        }
        Some(Outage {
            age_micros: gap.from,
            micros: gap.len(),
            cause: cause.into(),
            suspects,
            old_leader: gap.leader,
            ..Outage::default()
        })
    }

    /// Returns the election of a term in which no member had lost a leader before, if the winner
    /// has recorded it.
    fn start(&self, term: u64, leader: u64) -> Option<Outage> {
        let record = self.record_since(leader, 0)?;
        let commit = of_kind(record, Kind::TermCommitted).find(|commit| commit.term == term)?;
        // Otherwise, the events of the time before were dropped.
        let first = record.events.first()?;
        (first.kind() == Kind::Role && record.uptime_micros.abs_diff(first.age_micros) < SLACK)
            .then(|| Outage {
                age_micros: record.uptime_micros,
                micros: record.uptime_micros.saturating_sub(commit.age_micros),
                cause: Cause::Started.into(),
                ..Outage::default()
            })
    }

    /// Returns the outage that lasts until now, if no member knows a leader.
    fn ongoing(&self, previous: u64) -> Option<Outage> {
        let knows_leader =
            |record| of_kind(record, Kind::Role).next_back().is_some_and(|role| role.peer != 0);
        if self.records.iter().any(knows_leader) {
            return None;
        }
        let witnesses =
            self.records.iter().filter(|record| self.voters.contains(&record.member_id));
        let is_certain = self.blocking_len() <= witnesses.count();
        let outage = self.between(previous, u64::MAX).or_else(|| {
            let micros = self.records.iter().map(|record| record.uptime_micros).max()?;
            let cause = Cause::Started.into();
            Some(Outage { age_micros: micros, micros, cause, ..Outage::default() })
        })?;
        let state = if is_certain { State::Ongoing } else { State::Unconfirmed };
        Some(Outage { state: state.into(), ..outage })
    }

    /// Returns the other members that have voted for the leader of a term.
    fn votes(&self, term: u64, leader: u64) -> Vec<u64> {
        let votes = self.events().filter_map(|(member, event)| {
            let is_sent = event.kind() == Kind::Sent;
            let (from, to) = if is_sent { (member, event.peer) } else { (event.peer, member) };
            let is_vote = event.message() == Message::VoteGranted && event.term == term;
            (is_vote && to == leader).then_some(from)
        });
        votes.collect::<BTreeSet<u64>>().into_iter().collect()
    }

    /// Returns the events of a term that are near a gap.
    fn near(&self, gap: &Gap, term: u64) -> impl Iterator<Item = (u64, &RecordedEvent)> {
        let window = (gap.from.saturating_add(SLACK), gap.until.saturating_sub(SLACK));
        self.events().filter(move |(_, event)| {
            event.term == term && overlaps(window, (event.age_micros, event.age_micros))
        })
    }

    /// Returns when a transfer was requested or, without the old leader's record, when it began.
    fn transfer_start(&self, gap: &Gap) -> Option<u64> {
        let is_transfer = |event: &RecordedEvent| {
            event.kind() == Kind::Transfer || event.message() == Message::TimeoutNow
        };
        let ages = self.near(gap, gap.term).filter(|(_, event)| is_transfer(event));
        ages.map(|(_, event)| event.age_micros).max().filter(|age| gap.until < *age)
    }

    /// Returns the peers whose connections were closed soon after a gap began, as `by` saw it, or
    /// as any member did.
    fn closed(&self, gap: &Gap, by: Option<u64>) -> BTreeSet<u64> {
        let until = gap.from.saturating_sub(CLOSED_WITHIN).max(gap.until.saturating_sub(SLACK));
        let window = (gap.from.saturating_add(SLACK), until);
        let ends = self.of_kind(Kind::Disconnected).filter(|(member, event)| {
            by.is_none_or(|by| by == *member) && overlaps(window, event_span(event))
        });
        ends.map(|(_, event)| event.peer).collect()
    }

    /// Returns the voters whose records are gone, and to which the member that saw a gap had no
    /// connection soon after it began.
    fn ended(&self, gap: &Gap) -> Vec<u64> {
        let soon = gap.from.saturating_sub(CLOSED_WITHIN).max(gap.until);
        let was_disconnected = |voter: u64| {
            let changes = self.events().filter(|(member, event)| {
                let is_change = matches!(event.kind(), Kind::Connected | Kind::Disconnected);
                is_change && *member == gap.member && event.peer == voter
            });
            let changes = changes.map(|(_, event)| event).filter(|event| soon <= event.age_micros);
            let (during, before): (Vec<_>, Vec<_>) =
                changes.partition(|event| event.age_micros <= gap.from);
            before.last().into_iter().chain(&during).any(|event| event.kind() == Kind::Disconnected)
        };
        let voters = self.voters.iter().copied();
        voters
            .filter(|voter| {
                self.record_since(*voter, gap.from).is_none() && was_disconnected(*voter)
            })
            .collect()
    }

    /// Returns the members that were paused, or waited for their disk, while a gap began.
    fn held_up(&self, gap: &Gap, kind: Kind) -> BTreeSet<u64> {
        let window = (gap.from, gap.from.saturating_sub(SLACK).max(gap.until));
        let spans = self.of_kind(kind).filter(|(_, event)| STALL_MIN <= event.micros);
        let spans = spans.filter(|(_, event)| overlaps(window, event_span(event)));
        spans.map(|(member, _)| member).filter(|member| self.voters.contains(member)).collect()
    }

    /// Returns the likely cause of a gap, and the members that it lies with.
    fn cause(&self, gap: &Gap) -> (Cause, Vec<u64>) {
        let leader = vec![gap.leader];
        let has = |message, term| self.near(gap, term).any(|(_, event)| event.message() == message);
        // A member that is neither the old nor the new leader sees only the second.
        if has(Message::TimeoutNow, gap.term)
            || has(Message::TransferVoteRequest, gap.term.saturating_add(1))
        {
            return (Cause::HandedOver, leader);
        }
        let has_record = self.record_since(gap.leader, gap.from).is_some();
        if !has_record && self.closed(gap, None).contains(&gap.leader) {
            let ended = self.ended(gap);
            let is_majority = self.blocking_len() <= ended.len();
            return if is_majority {
                (Cause::MajorityEnded, ended)
            } else {
                (Cause::LeaderEnded, leader)
            };
        }
        // A sync seems slow while its process is paused, so pauses come first.
        for (kind, cause) in [(Kind::Pause, Cause::Paused), (Kind::SlowSync, Cause::SlowDisk)] {
            let members = self.held_up(gap, kind);
            if members.contains(&gap.leader) {
                return (cause, leader);
            } else if self.blocking_len() <= members.len() {
                return (cause, members.into_iter().collect());
            }
        }
        if !has_record {
            return (Cause::LeaderSilent, leader);
        }
        // A follower may have ended long before the one whose end cost the majority.
        let is_gone = |voter: &&u64| self.record_since(**voter, gap.from).is_none();
        let gone: Vec<u64> = self.voters.iter().filter(is_gone).copied().collect();
        let closed = self.closed(gap, Some(gap.leader));
        if self.blocking_len() <= gone.len() && gone.iter().any(|voter| closed.contains(voter)) {
            return (Cause::MajorityEnded, gone);
        }
        (Cause::ConnectionLost, leader)
    }

    /// Returns the times in which a leader waited in vain for its successor.
    fn failed_transfers(&self) -> impl Iterator<Item = Outage> {
        self.of_kind(Kind::TransferFailed).map(|(leader, event)| Outage {
            age_micros: event_span(event).0,
            micros: event.micros,
            cause: Cause::TransferFailed.into(),
            suspects: Vec::from_iter(Some(event.peer).filter(|peer| *peer != 0)),
            old_leader: leader,
            ..Outage::default()
        })
    }

    /// Returns the times in which paused members or slow disks kept a leader from committing.
    fn stalls(&self) -> Vec<Outage> {
        let is_stall = |event: &RecordedEvent| {
            matches!(event.kind(), Kind::Pause | Kind::SlowSync) && STALL_MIN <= event.micros
        };
        let mut spans: Vec<(u64, &RecordedEvent)> = self.events().collect();
        spans.retain(|(member, event)| is_stall(event) && self.voters.contains(member));
        spans.sort_by_key(|(_, event)| std::cmp::Reverse(event_span(event).0));
        let mut stalls: Vec<Outage> = Vec::new();
        // A stall begins when one more member is held up.
        for (_, event) in &spans {
            let (from, _) = event_span(event);
            if stalls.last().is_none_or(|last| from < span(last).1) {
                stalls.extend(self.stall_at(from, &spans));
            }
        }
        stalls
    }

    fn stall_at(&self, from: u64, spans: &[(u64, &RecordedEvent)]) -> Option<Outage> {
        let mut held: Vec<(u64, &RecordedEvent)> = spans.to_vec();
        held.retain(|(_, event)| overlaps((from, from), event_span(event)));
        // One span for each member, a pause if it has one. Those that end last come first.
        held.sort_by_key(|(_, event)| (event.kind() != Kind::Pause, event.age_micros));
        let mut seen = BTreeSet::new();
        held.retain(|(member, _)| seen.insert(*member));
        held.sort_by_key(|(_, event)| event.age_micros);
        let leader = self.leader_at(from)?;
        let is_paused = |(_, event): &(u64, &RecordedEvent)| event.kind() == Kind::Pause;
        let held = match held.iter().position(|held| held.0 == leader && is_paused(held)) {
            Some(at) => &held[at..=at],
            None => held.get(..self.blocking_len())?,
        };
        let until = held.last()?.1.age_micros;
        let cause = if held.iter().all(is_paused) { Cause::Paused } else { Cause::SlowDisk };
        // A sync in progress is recorded as ending at the moment of the answer.
        let is_open = |(member, event): &(u64, &RecordedEvent)| {
            let last = self.record_since(*member, 0).and_then(|record| record.events.last());
            last == Some(event) && event.kind() == Kind::SlowSync && event.age_micros < SLACK / 10
        };
        let state = if held.iter().all(is_open) { State::Ongoing } else { State::Over };
        (STALL_MIN <= from - until).then(|| Outage {
            age_micros: from,
            micros: from - until,
            state: state.into(),
            cause: cause.into(),
            suspects: held.iter().map(|(member, _)| *member).collect(),
            old_leader: leader,
            ..Outage::default()
        })
    }

    /// Returns the leader of the latest term that had committed at a time.
    fn leader_at(&self, age: u64) -> Option<u64> {
        let commits = self.of_kind(Kind::TermCommitted).map(|(_, commit)| commit);
        let commit = commits.filter(|commit| age <= commit.age_micros).max_by_key(|at| at.term);
        commit.map(|commit| commit.peer)
    }
}

#[cfg(test)]
mod tests;
