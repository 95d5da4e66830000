//! The state of a stream: its watches, and its queue.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use super::super::arena::Key;
use super::super::outgoing::{Message, Outgoing};
use super::Watcher;

/// The position of a watcher's last events in the queue of its stream.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Last {
    epoch: u64,
    at: usize,
}

/// One stream of a client.
#[derive(Debug)]
pub(in super::super) struct Stream {
    queue: VecDeque<Outgoing>,
    /// Memory of the queue, in bytes.
    queue_bytes: usize,
    /// Length of the events that are being loaded for the queue, in bytes.
    pub(super) loading_bytes: usize,
    /// Memory of the events in the queue, and of those that were taken last, in bytes.
    memory: [usize; 2],
    /// The part of that which no other stream shares.
    pub(super) own: [usize; 2],
    pub(super) watchers_bytes: usize,
    pub(super) is_starved: bool,
    /// Number of events in the queue.
    events_len: usize,
    /// A counter. It changes when events can no longer be added to earlier responses.
    epoch: u64,
    /// All watches, by ID. `None` for a watch that ended because of a compaction, and that the
    /// client has not closed yet.
    watches: BTreeMap<i64, Option<Key<Watcher>>>,
    /// The ID for the next watch, unless it is in use.
    next_id: i64,
    /// Watchers that are blocked because the queue is full.
    blocked: BTreeSet<Key<Watcher>>,
    /// Whether the stream has new messages since it was last woken.
    pub(super) is_ready: bool,
    /// When the stream was opened. Ticks are counted from then.
    opened: Duration,
    /// Time between two ticks.
    interval: Duration,
    /// The next tick. `None` if no watcher wants progress notifications.
    tick: Option<Duration>,
}

impl Stream {
    pub(super) fn new(opened: Duration, interval: Duration) -> Stream {
        Stream {
            queue: VecDeque::new(),
            queue_bytes: 0,
            loading_bytes: 0,
            memory: [0; 2],
            own: [0; 2],
            watchers_bytes: 0,
            is_starved: false,
            events_len: 0,
            epoch: 1,
            watches: BTreeMap::new(),
            next_id: 0,
            blocked: BTreeSet::new(),
            is_ready: false,
            opened,
            interval,
            tick: None,
        }
    }

    // === Watches ===

    pub(super) fn watchers(&self) -> impl Iterator<Item = Key<Watcher>> {
        self.watches.values().copied().flatten()
    }

    pub(super) fn watcher(&self, id: i64) -> Option<Key<Watcher>> {
        self.watches.get(&id).copied().flatten()
    }

    /// Returns whether a watch ID is in use.
    pub(super) fn knows(&self, id: i64) -> bool {
        self.watches.contains_key(&id)
    }

    #[cfg(test)]
    pub(super) fn ids(&self) -> impl Iterator<Item = i64> {
        self.watches.keys().copied()
    }

    /// Returns an unused watch ID.
    pub(super) fn new_id(&mut self) -> i64 {
        while self.knows(self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        self.next_id - 1
    }

    pub(super) fn add(&mut self, id: i64, watcher: Key<Watcher>) {
        let other = self.watches.insert(id, Some(watcher));
        assert!(other.is_none(), "watch {id} already exists");
    }

    /// Keeps the ID of a watch that has ended, until the client closes it.
    pub(super) fn mark_ended(&mut self, id: i64) {
        self.watches.insert(id, None);
    }

    pub(super) fn forget(&mut self, id: i64) {
        self.watches.remove(&id);
    }

    // === Queue ===

    /// Returns the memory of the queue, in bytes.
    pub(super) fn queue_bytes(&self) -> usize {
        self.queue_bytes
    }

    /// Returns the memory of the queue together with the events that are being loaded, in bytes.
    pub(super) fn promised_bytes(&self) -> usize {
        self.queue_bytes + self.loading_bytes
    }

    /// Queues a response without events. Later events are not added to responses before it.
    pub(super) fn push(&mut self, outgoing: Outgoing) {
        self.epoch += 1;
        self.queue_bytes += outgoing.weight();
        self.queue.push_back(outgoing);
    }

    /// Queues events. They are added to the watcher's previous response if that is still queued and
    /// then has at most `bytes_max` bytes. Returns whether they needed a new response.
    pub(super) fn push_events(
        &mut self,
        id: i64,
        message: &Message,
        bytes_max: usize,
        last: &mut Last,
    ) -> bool {
        let outgoing = Outgoing::events(id, message);
        self.queue_bytes += outgoing.weight();
        self.memory[0] += message.memory();
        self.own[0] += size_of::<Outgoing>();
        self.events_len += outgoing.events_len();
        if last.epoch == self.epoch && self.queue[last.at].add(message, bytes_max) {
            return false;
        }
        *last = Last { epoch: self.epoch, at: self.queue.len() };
        self.queue.push_back(outgoing);
        true
    }

    /// Returns the memory of all its events, in bytes.
    pub(super) fn memory(&self) -> usize {
        self.memory[0] + self.memory[1] + self.loading_bytes
    }

    /// Takes the queue. Returns the own memory of what was taken before, which has been sent.
    pub(super) fn take(&mut self, into: &mut VecDeque<Outgoing>) -> usize {
        assert!(into.is_empty(), "{} messages were taken before and not sent", into.len());
        std::mem::swap(&mut self.queue, into);
        self.epoch += 1;
        self.queue_bytes = 0;
        self.events_len = 0;
        let [queued, sent] = self.own;
        (self.memory, self.own) = ([0, self.memory[0]], [0, queued]);
        sent
    }

    /// Returns the number of events in the queue.
    pub(super) fn events_len(&self) -> usize {
        self.events_len
    }

    pub(super) fn block(&mut self, watcher: Key<Watcher>) {
        self.blocked.insert(watcher);
    }

    pub(super) fn unblock(&mut self, watcher: Key<Watcher>) {
        let was_blocked = self.blocked.remove(&watcher);
        assert!(was_blocked, "watcher {watcher:?} is not blocked");
    }

    pub(super) fn take_blocked(&mut self) -> BTreeSet<Key<Watcher>> {
        std::mem::take(&mut self.blocked)
    }

    // === Ticks ===

    pub(super) fn tick(&self) -> Option<Duration> {
        self.tick
    }

    /// Stops the ticks.
    pub(super) fn stop_ticking(&mut self) {
        self.tick = None;
    }

    /// Schedules the next tick after `time`, and returns it.
    pub(super) fn start_ticking(&mut self, time: Duration) -> Duration {
        let since = time.saturating_sub(self.opened).as_nanos();
        let interval = self.interval.as_nanos();
        let to_next = u64::try_from(interval - since % interval).unwrap_or(u64::MAX);
        let tick = time.saturating_add(Duration::from_nanos(to_next));
        self.tick = Some(tick);
        tick
    }
}
