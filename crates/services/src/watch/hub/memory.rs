//! Keeps watchers and their events within their share of the memory.
//!
//! Events count from when they are loaded or queued until their stream asks for the next ones. A
//! stream that finds no memory is **starved**: its watchers are blocked until others free some.

use std::collections::VecDeque;

use super::super::arena::Key;
use super::{Hub, Moment, Stream, Watcher};

/// Memory of a watcher without its keys, in bytes.
const WATCHER_BYTES: usize = 512;

/// Half of the memory for events is for streams that hold no more than this, in bytes.
const USUAL_BYTES_MAX: usize = 64 << 10;

/// A stream can always hold this much, in bytes.
const SMALL_BYTES_MAX: usize = 4 << 10;

/// What a starved stream is expected to take when it continues, in bytes.
const EXPECTED_BYTES: usize = 64 << 10;

/// The memory of a hub, in bytes.
#[derive(Debug)]
pub(super) struct Memory {
    max: usize,
    pub(super) watchers: usize,
    pub(super) events: usize,
    pub(super) starved: VecDeque<Key<Stream>>,
}

impl Memory {
    pub(super) fn new() -> Memory {
        Memory { max: usize::MAX, watchers: 0, events: 0, starved: VecDeque::new() }
    }

    fn events_max(&self) -> usize {
        self.max.saturating_sub(self.watchers)
    }

    /// Returns what is left for events of any size. One message always fits.
    pub(super) fn left(&self) -> usize {
        (self.events_max() / 2).max(1).saturating_sub(self.events)
    }

    /// Returns whether streams should get smaller batches.
    pub(super) fn is_tight(&self) -> bool {
        self.left() / 3 < self.events
    }
}

impl Watcher {
    pub(super) fn bytes(&self) -> usize {
        let (key, range_end) = self.interest.keys();
        WATCHER_BYTES + 2 * (key.len() + range_end.len())
    }
}

impl Hub {
    /// Returns the memory of watchers and events, in bytes.
    pub(in super::super) fn bytes(&self) -> usize {
        self.memory.watchers + self.memory.events
    }

    pub(in super::super) fn set_bytes_max(&mut self, bytes: usize) {
        self.memory.max = bytes;
    }

    /// Returns the memory of the watchers alone, in bytes.
    pub(in super::super) fn watchers_bytes(&self) -> usize {
        self.memory.watchers
    }

    /// Returns whether a stream waits for memory.
    pub(in super::super) fn is_starved(&self) -> bool {
        !self.memory.starved.is_empty()
    }

    /// Returns whether there is memory for events of this size. If not, the stream is starved.
    pub(super) fn claim(&mut self, key: Key<Stream>, bytes: usize) -> bool {
        let has_spare = self.memory.events < self.memory.events_max();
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
        for _ in 0..self.memory.left().div_ceil(EXPECTED_BYTES) {
            let Some(key) = self.memory.starved.pop_front() else { return };
            self.streams[key].is_starved = false;
            self.unblock(key, now);
        }
    }

    pub(super) fn remove_watcher(&mut self, key: Key<Watcher>) -> Watcher {
        let watcher = self.watchers.remove(key);
        self.memory.watchers -= watcher.bytes();
        watcher
    }
}
