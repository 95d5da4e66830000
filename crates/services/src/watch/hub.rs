//! The watchers of one shard: decides which watcher gets what, and when.
//!
//! ```text
//!             the log of the view, by revision ─────────────────────────────────► now
//!
//!   groups         ▣►                    ▣►                                       ▣  synced
//!               (2 watchers)        (40 watchers)                           (900 watchers)
//!   waiting              ·    ··                                                       ·
//!                     watchers that wait for the next group         one for a future revision
//!
//!   blocked        watchers whose stream is full: each keeps its next revision
//!   loading        watchers that wait for values from the disk, outside any group
//! ```
//!
//! All watchers with the same next revision form a **group**. A group reads the log in slices. Each
//! change is looked up once, and its events are encoded once for all watchers that want the same.
//! Groups never overtake each other: when one reaches another, they merge. The foremost group waits
//! at the end of the log for new changes. Its watchers are synced.
//!
//! A watcher that starts at another revision **waits** there for the next group, or gets its own
//! group if the wait would be long. So late watchers catch up together, and the log is read a
//! limited number of times, however many watchers there are.
//!
//! If there are events for a watcher while the queue of its stream is full, the watcher is
//! **blocked**. It keeps only its next revision, and joins or awaits a group again once the
//! stream's queue was taken.
//!
//! Invariants:
//!
//! - A watcher has received everything that it wants below its next revision, in order, and nothing
//!   from that revision on.
//! - Groups have different revisions, in ascending order. There is always at least one group.
//! - All messages of a stream go through its queue, so they arrive in the order in which they were
//!   created.

mod group;
mod lag;
mod large;
mod limits;
mod load;
mod memory;
mod progress;
mod slice;
mod stream;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use etcd_api::etcdserverpb::WatchCreateRequest;
use mvcc::{Revision, Version, View};

use super::arena::{Arena, Key};
use super::index::{Slot, Subscription};
use super::interest::{EmptyRange, Interest};
use super::outgoing::{Notice, Outgoing};
use crate::convert::Header;
use group::{Group, GroupId};
pub(super) use limits::Limits;
pub(super) use load::Load;
use memory::Memory;
use progress::Progress;

use stream::Last;
pub(super) use stream::Stream;

/// The watch ID for a watch that does not exist, and for all watches of a stream.
const NO_WATCH: i64 = -1;

/// The watch ID with which a client asks the server to choose one.
const ANY_WATCH: i64 = 0;

/// etcd's error texts.
const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
const EMPTY_RANGE: &str = "mvcc: watcher range is empty";
const DUPLICATE_ID: &str = "mvcc: duplicate watch ID provided on the WatchStream";

/// The watchers of one shard. Clock, threads and connections are handled by
/// [`Shard`](super::shard::Shard).
#[derive(Debug)]
pub(super) struct Hub {
    /// The constant parts of the response headers.
    origin: Header,
    /// The limits in force, and those while events take little memory.
    limits: Limits,
    usual_limits: Limits,
    memory: Memory,
    /// The views that events of large revisions have begun to hold, with their streams.
    held_views: Vec<(Weak<View>, BTreeSet<Key<Stream>>)>,
    /// Seed for the random numbers in the trees of ranges.
    seed: u64,
    streams: Arena<Stream>,
    watchers: Arena<Watcher>,
    groups: Vec<Group>,
    waiting: BTreeSet<(Revision, Key<Watcher>)>,
    /// Number of blocked watchers.
    blocked_len: usize,
    loads: Arena<Load>,
    /// Number of watchers in these loads.
    loading_len: usize,
    /// The versions of the loads that are not started yet.
    requested: Vec<(Key<Load>, Vec<Version>)>,
    /// The group that moved last, so that groups take turns.
    moved: GroupId,
    /// Streams that have something new to send.
    ready: Vec<Key<Stream>>,
    /// Streams with a progress request that was not answered yet.
    asking: Vec<Key<Stream>>,
    /// Times of the next progress notifications.
    ticks: BTreeSet<(Duration, Key<Stream>)>,
    /// Number of responses with events that were queued since the start.
    answers_queued: u64,
    events_sent: u64,
    events_pending: usize,
    compacted_away: u64,
    /// An empty list between turns, kept to reuse its memory.
    touched: Vec<Key<Subscription>>,
}

/// One watch of a client.
#[derive(Debug)]
pub(super) struct Watcher {
    stream: Key<Stream>,
    /// The watch ID on its stream.
    id: i64,
    interest: Arc<Interest>,
    /// The start revision from the request. Zero means only future changes.
    start: Revision,
    place: WatcherState,
    progress: Progress,
    /// The position of its last events in the stream's queue.
    last: Last,
}

/// The state of a watcher.
#[derive(Clone, Copy, Debug)]
enum WatcherState {
    /// In a group.
    InGroup(GroupId, Slot),
    /// Waiting for a group to reach this revision.
    Waiting(Revision),
    /// Blocked by a full stream. Its next revision is this one.
    Blocked(Revision),
    /// Waiting for the values of its next events.
    Loading(Key<Load>),
}

/// The state of the store at the time of a call.
#[derive(Clone, Copy, Debug)]
pub(super) struct Moment<'v> {
    /// Keys and history. Never older than in the previous call.
    pub(super) view: &'v View,
    /// The member's term.
    pub(super) term: u64,
}

/// Whether another turn is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Work {
    /// Yes.
    Remains,
    /// No: all watchers whose streams have room have received everything.
    Done,
}

/// Numbers for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    /// Open streams.
    pub(super) streams: usize,
    /// Watchers.
    pub(super) watchers: usize,
    /// Watchers that are behind.
    pub(super) slow_watchers: usize,
    /// Events sent since the start.
    pub(super) events_sent: u64,
    /// Events in the queues of streams.
    pub(super) events_pending: usize,
    /// Watches that ended because their next revision was compacted.
    pub(super) compacted_away: u64,
}

impl Moment<'_> {
    fn revision(&self) -> Revision {
        self.view.revision()
    }

    /// Returns the revision of the next change.
    fn next(&self) -> Revision {
        self.revision().next()
    }

    /// Returns whether a new watch can no longer start at this revision.
    fn is_compacted(&self, revision: Revision) -> bool {
        self.view.compacted().is_some_and(|compacted| revision < compacted)
    }

    /// Returns whether a watcher can no longer continue from this revision. For a moment after a
    /// compaction, existing watchers still can, so a watcher that is not slow is not affected.
    fn is_gone(&self, revision: Revision) -> bool {
        self.view.compacted().is_some() && revision < self.view.first_left()
    }
}

impl Hub {
    /// Creates a hub without watchers. `origin` has the IDs for response headers.
    pub(super) fn new(origin: Header, limits: Limits, seed: u64) -> Hub {
        let head = Group::new(GroupId::FIRST, Revision::FIRST.next(), seed);
        Hub {
            origin,
            limits,
            usual_limits: limits,
            memory: Memory::new(),
            held_views: Vec::new(),
            seed,
            streams: Arena::new(),
            watchers: Arena::new(),
            groups: vec![head],
            waiting: BTreeSet::new(),
            blocked_len: 0,
            loads: Arena::new(),
            loading_len: 0,
            requested: Vec::new(),
            moved: GroupId::FIRST,
            ready: Vec::new(),
            asking: Vec::new(),
            ticks: BTreeSet::new(),
            answers_queued: 0,
            events_sent: 0,
            events_pending: 0,
            compacted_away: 0,
            touched: Vec::new(),
        }
    }

    /// Opens a stream with this interval for progress notifications.
    pub(super) fn open(&mut self, time: Duration, progress_interval: Duration) -> Key<Stream> {
        assert!(!progress_interval.is_zero(), "the progress interval is zero");
        self.streams.insert(Stream::new(time, progress_interval))
    }

    /// Closes a stream and all its watches.
    pub(super) fn close(&mut self, key: Key<Stream>) {
        for watcher in self.streams[key].watchers().collect::<Vec<_>>() {
            self.leave(watcher);
            self.remove_watcher(watcher);
        }
        let stream = self.streams.remove(key);
        self.events_pending -= stream.events_len();
        self.memory.events -= stream.own[0] + stream.own[1];
        self.memory.starved.retain(|other| *other != key);
        if let Some(tick) = stream.tick() {
            self.ticks.remove(&(tick, key));
        }
        self.ready.retain(|other| *other != key);
        self.asking.retain(|other| *other != key);
    }

    /// Creates a watch, or sends the reason why it is refused.
    pub(super) fn create(
        &mut self,
        stream: Key<Stream>,
        request: &WatchCreateRequest,
        time: Duration,
        now: &Moment<'_>,
    ) {
        let (id, interest) = match self.admit(stream, request) {
            Ok(admitted) => admitted,
            Err(reason) => return self.notify(stream, NO_WATCH, Notice::Refused(reason), now),
        };
        let start = Revision(request.start_revision.cast_unsigned());
        let cursor = if request.start_revision == 0 { now.next() } else { start };
        let watcher = self.watchers.insert(Watcher {
            stream,
            id,
            interest: Arc::new(interest),
            start,
            place: WatcherState::Blocked(cursor),
            progress: Progress::of(request),
            last: Last::default(),
        });
        self.streams[stream].watchers_bytes += self.watchers[watcher].bytes();
        self.streams[stream].add(id, watcher);
        self.notify(stream, id, Notice::Created, now);
        if now.is_compacted(cursor) {
            self.compact_away(watcher, now);
        } else {
            self.start_at(watcher, cursor, now);
        }
        if request.progress_notify {
            self.schedule(stream, time);
        }
    }

    /// Checks a request, and returns the ID and the interest of the new watch.
    fn admit(
        &mut self,
        stream: Key<Stream>,
        request: &WatchCreateRequest,
    ) -> Result<(i64, Interest), &'static str> {
        if request.start_revision < 0 {
            return Err(COMPACTED);
        }
        let interest = Interest::of(request).map_err(|EmptyRange| EMPTY_RANGE)?;
        let stream = &mut self.streams[stream];
        let id = match request.watch_id {
            ANY_WATCH => stream.new_id(),
            id if stream.knows(id) => return Err(DUPLICATE_ID),
            id => id,
        };
        Ok((id, interest))
    }

    /// Refuses a watch that the client may not create.
    pub(super) fn refuse(&mut self, stream: Key<Stream>, reason: &'static str, now: &Moment<'_>) {
        self.notify(stream, NO_WATCH, Notice::Refused(reason), now);
    }

    /// Ends the watches of a stream for which `refusal` returns a reason, given their key and range
    /// end.
    pub(super) fn revoke(
        &mut self,
        stream: Key<Stream>,
        refusal: impl Fn(&[u8], &[u8]) -> Option<&'static str>,
        now: &Moment<'_>,
    ) {
        for watcher in self.streams[stream].watchers().collect::<Vec<_>>() {
            let Watcher { id, interest, .. } = &self.watchers[watcher];
            let id = *id;
            let (key, range_end) = interest.keys();
            if let Some(reason) = refusal(key, range_end) {
                self.end(stream, id, Notice::Revoked(reason), now);
            }
        }
    }

    /// Cancels a watch. Without such a watch, there is no response.
    pub(super) fn cancel(&mut self, stream: Key<Stream>, id: i64, now: &Moment<'_>) {
        self.end(stream, id, Notice::Canceled, now);
    }

    fn end(&mut self, stream: Key<Stream>, id: i64, notice: Notice, now: &Moment<'_>) {
        if let Some(watcher) = self.streams[stream].watcher(id) {
            self.leave(watcher);
            self.remove_watcher(watcher);
        } else if !self.streams[stream].knows(id) {
            return;
        }
        self.streams[stream].forget(id);
        self.notify(stream, id, notice, now);
    }

    /// Moves the queue of a stream to `into`, which must be empty.
    pub(super) fn take(
        &mut self,
        key: Key<Stream>,
        into: &mut VecDeque<Outgoing>,
        now: &Moment<'_>,
    ) {
        let stream = &mut self.streams[key];
        let events_len = stream.events_len();
        self.memory.events -= stream.take(into);
        let is_starved = stream.is_starved;
        self.events_pending -= events_len;
        self.events_sent += events_len as u64;
        if !is_starved {
            self.unblock(key, now);
        }
    }

    /// Returns the views that events have begun to hold since the last call.
    pub(super) fn drain_views(
        &mut self,
    ) -> impl Iterator<Item = (Weak<View>, BTreeSet<Key<Stream>>)> {
        self.held_views.drain(..)
    }

    fn unblock(&mut self, key: Key<Stream>, now: &Moment<'_>) {
        let blocked = self.streams[key].take_blocked();
        self.blocked_len -= blocked.len();
        for watcher in blocked {
            let WatcherState::Blocked(cursor) = self.watchers[watcher].place else {
                panic!("a blocked watcher has the state {:?}", self.watchers[watcher].place);
            };
            self.start_at(watcher, cursor, now);
        }
    }

    /// Returns the streams with new messages since the last call.
    pub(super) fn drain_ready(&mut self) -> impl Iterator<Item = Key<Stream>> {
        for key in &self.ready {
            self.streams[*key].is_ready = false;
        }
        self.ready.drain(..)
    }

    /// Returns how many responses with events were queued since the start.
    pub(super) fn answers_queued(&self) -> u64 {
        self.answers_queued
    }

    /// Returns the numbers for metrics.
    pub(super) fn counts(&self, now: &Moment<'_>) -> Counts {
        let behind = |group: &&Group| group.position < now.next();
        let in_groups: usize =
            self.groups.iter().filter(behind).map(|group| group.index.members_len()).sum();
        let to_come = self.waiting.iter().rev().take_while(|(from, _)| now.next() < *from).count();
        let waiting = self.waiting.len() - to_come;
        Counts {
            streams: self.streams.len(),
            watchers: self.watchers.len(),
            slow_watchers: in_groups + waiting + self.blocked_len + self.loading_len,
            events_sent: self.events_sent,
            events_pending: self.events_pending,
            compacted_away: self.compacted_away,
        }
    }

    /// Sends a notice for a watch, at the current revision.
    fn notify(&mut self, stream: Key<Stream>, id: i64, notice: Notice, now: &Moment<'_>) {
        let header = Header { raft_term: now.term, ..self.origin }.at(now.revision());
        self.push(stream, Outgoing::notice(header, id, notice));
    }

    fn push(&mut self, key: Key<Stream>, outgoing: Outgoing) {
        let stream = &mut self.streams[key];
        if !stream.is_ready {
            stream.is_ready = true;
            self.ready.push(key);
        }
        stream.push(outgoing);
    }

    /// Removes a watcher from its group or its load, or from the waiting or the blocked ones.
    fn leave(&mut self, key: Key<Watcher>) {
        match self.watchers[key].place {
            WatcherState::InGroup(group, slot) => {
                let group = self.groups.iter_mut().find(|other| other.id == group);
                let group = group.expect("the group of a watcher exists");
                let is_last = group.index.subscription(slot.subscription).members.len() == 1;
                if let Some(moved) = group.index.remove(slot) {
                    self.watchers[moved].place = WatcherState::InGroup(group.id, slot);
                }
                if is_last {
                    group.on_dissolved(slot.subscription);
                }
            }
            WatcherState::Waiting(revision) => {
                let was_there = self.waiting.remove(&(revision, key));
                assert!(was_there, "watcher {key:?} is not waiting for revision {revision}");
            }
            WatcherState::Blocked(_) => {
                self.streams[self.watchers[key].stream].unblock(key);
                self.blocked_len -= 1;
            }
            WatcherState::Loading(load) => self.leave_load(load, key),
        }
    }
}
