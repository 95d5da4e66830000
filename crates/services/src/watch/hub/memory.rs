//! Keeps the events of watchers within the memory that is free.
//!
//! Events count from when they are loaded or queued until the last stream has sent them, and once
//! for all streams. A stream that finds no memory is **starved**: its watchers are blocked until
//! others free some.

use std::collections::VecDeque;

use super::super::arena::Key;
use super::super::outgoing::Tally;
use super::{Hub, Moment, Stream, Watcher};

/// Memory of a watcher without its keys, in bytes.
const WATCHER_BYTES: usize = 512;

/// Some memory is kept for streams that hold no more than this, in bytes.
pub(super) const USUAL_BYTES_MAX: usize = 64 << 10;

/// A stream can always hold this much, in bytes.
const SMALL_BYTES_MAX: usize = 4 << 10;

/// What a starved stream is expected to take when it continues, in bytes.
const EXPECTED_BYTES: usize = 64 << 10;

/// Above this size, events are queued in small batches, however much memory is free, in bytes.
const TIGHT_BYTES: usize = 64 << 20;

/// The memory of a hub, in bytes.
#[derive(Debug)]
pub(super) struct Memory {
    /// The limits for events of any size, and for streams that hold little.
    max: [usize; 2],
    /// The entries of queues, and the values that are being loaded.
    pub(super) events: usize,
    /// The messages.
    pub(super) shared: Tally,
    pub(super) starved: VecDeque<Key<Stream>>,
}

impl Memory {
    pub(super) fn new() -> Memory {
        Memory {
            max: [usize::MAX; 2],
            events: 0,
            shared: Tally::default(),
            starved: VecDeque::new(),
        }
    }

    fn used(&self) -> usize {
        self.events + self.shared.bytes()
    }

    /// Returns what is left for events of any size. One message always fits.
    pub(super) fn left(&self) -> usize {
        self.max[0].max(1).saturating_sub(self.used())
    }

    /// Returns whether streams should get smaller batches.
    pub(super) fn is_tight(&self) -> bool {
        self.left().min(TIGHT_BYTES) < self.used()
    }
}

impl Watcher {
    pub(super) fn bytes(&self) -> usize {
        let (key, range_end) = self.interest.keys();
        WATCHER_BYTES + 2 * (key.len() + range_end.len())
    }
}

impl Hub {
    /// Returns the memory of the events, in bytes.
    pub(in super::super) fn bytes(&self) -> usize {
        self.memory.used()
    }

    /// Sets the limits for events of any size, and for streams that hold little.
    pub(in super::super) fn set_bytes_max(&mut self, bytes: [usize; 2]) {
        self.memory.max = bytes;
    }

    /// Returns the memory of a stream's watchers, and of the events that it holds, in bytes.
    pub(in super::super) fn held_by(&self, key: Key<Stream>) -> [usize; 2] {
        [self.streams[key].watchers_bytes, self.streams[key].memory()]
    }

    /// Returns whether a stream waits for memory.
    pub(in super::super) fn is_starved(&self) -> bool {
        !self.memory.starved.is_empty()
    }

    /// Returns whether there is memory for events of this size. If not, the stream is starved.
    pub(super) fn claim(&mut self, key: Key<Stream>, bytes: usize) -> bool {
        let has_spare = self.memory.used() < self.memory.max[1];
        let small = if has_spare { USUAL_BYTES_MAX } else { SMALL_BYTES_MAX };
        let fits =
            0 < self.memory.left() || self.streams[key].memory().saturating_add(bytes) <= small;
        if !fits {
            self.starve(key);
        }
        fits
    }

    /// Lets a stream's blocked watchers continue when there is memory.
    pub(super) fn starve(&mut self, key: Key<Stream>) {
        if !std::mem::replace(&mut self.streams[key].is_starved, true) {
            self.memory.starved.push_back(key);
        }
    }

    /// Lets the streams continue that have waited longest, as far as there is memory.
    pub(super) fn feed_starved(&mut self, now: &Moment<'_>) {
        for _ in 0..self.memory.left().div_ceil(EXPECTED_BYTES).min(self.memory.starved.len()) {
            let Some(key) = self.memory.starved.pop_front() else { return };
            self.streams[key].is_starved = false;
            self.unblock(key, now);
        }
    }

    pub(super) fn remove_watcher(&mut self, key: Key<Watcher>) -> Watcher {
        let watcher = self.watchers.remove(key);
        self.streams[watcher.stream].watchers_bytes -= watcher.bytes();
        watcher
    }
}
