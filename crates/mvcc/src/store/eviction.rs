//! Keeps the memory of a store within a budget, by dropping values that are in segments.
//!
//! Only a window of the newest rows keeps its bodies, however large the budget is. So a steady flow
//! of updates frees one value for each that it writes, and the allocator reuses the space. New
//! memory would cost more in page faults than the whole update.
//!
//! Above the budget, more bodies of rows go, down to a reserve for watchers. Then a sweep goes
//! round the keys, and drops the latest values that were not used since it last came by.
//!
//! Rows are packed after their bodies are evicted, unless the index is small for its budget.
//!
//! A value has up to three holders: its own row, and its slot or the row that superseded it. Its
//! own row always lets go first. So each value is counted once, until its last holder drops it.

use std::num::NonZeroUsize;

use super::{Progress, Store};
use crate::log::{ROW_BYTES, ROWS, Side};
use crate::meta::Body;
use crate::slot::{PREFETCHED, Slot};
use crate::touch::touch_all;

/// The newest rows keep their values up to this fraction of the budget, and this number of bytes.
const RESERVE_DIVISOR: usize = 8;
const RESERVE_BYTES_MAX: usize = 64 << 20;

/// The usual size of the window in bytes: twice what is written between two saves. Only saved
/// values can go, so a smaller window would free them in bursts, which the allocator returns to the
/// kernel.
const WINDOW_BYTES_MIN: usize = 128 << 20;
/// For the same reason, the window grows up to this size while a save is late.
const WINDOW_BYTES_MAX: usize = 256 << 20;
/// It then shrinks by this fraction of what is written.
const WINDOW_DECAY_DIVISOR: usize = 16;

/// Rows are packed only while the index takes more than this fraction of the budget, because that
/// costs a few percent of the time of a write.
const PACKING_DIVISOR: usize = 8;

/// Number of evicted bodies whose reference counts are read together.
const FREED_TOGETHER: usize = 32;

/// What a store takes of memory and disk. It differs between members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Footprint {
    /// Memory that cannot be evicted, in bytes: keys, rows, and the tables of segments.
    pub index_bytes: usize,
    /// The part of that for the keys that were deleted at the compacted revision itself. Watches
    /// can start there, so only the next compaction frees it.
    pub lingering_bytes: usize,
    /// Memory of the resident values, in bytes.
    pub value_bytes: usize,
    /// Size of the versions that were written since the last save, in bytes; zero before the first.
    pub unsaved_bytes: u64,
    /// Number of segments.
    pub segments: usize,
    /// Approximate size of the segments, in bytes.
    pub segment_bytes: u64,
    /// The part of that which compactions have dropped.
    pub dead_bytes: u64,
}

/// The counts and positions of eviction.
#[derive(Default)]
pub(super) struct Memory {
    pub(super) slot_bytes: usize,
    /// Bytes of the index for the tombstones that are released, but not removed.
    pub(super) lingering_bytes: usize,
    /// Bytes of resident values.
    value_bytes: usize,
    /// The first row whose bodies may still be evicted.
    next_row: u64,
    /// Bytes of the values that the rows from there on have written.
    recent_bytes: usize,
    /// The limit of `recent_bytes` below the budget.
    window_bytes: usize,
    /// The rank of the next key of the sweep.
    next_key: usize,
    /// Number of keys that the sweep has visited in vain. Reset when a value may be evictable.
    fruitless: usize,
    /// Bodies that were taken from rows, and are freed together. Empty between two evictions.
    evicted: Vec<Body>,
}

impl Memory {
    pub(super) fn new(next_row: u64) -> Memory {
        Memory { next_row, window_bytes: WINDOW_BYTES_MIN, ..Memory::default() }
    }

    pub(super) fn on_append(&mut self, bytes: usize) {
        self.on_resident(bytes);
        self.recent_bytes += bytes;
        let shrunk = self.window_bytes.saturating_sub(bytes / WINDOW_DECAY_DIVISOR);
        self.window_bytes = shrunk.max(WINDOW_BYTES_MIN);
    }

    pub(super) fn on_resident(&mut self, bytes: usize) {
        self.value_bytes += bytes;
    }

    /// Counts a saved value that has become resident again. The sweep may evict it at once.
    pub(super) fn on_adopted(&mut self, bytes: usize) {
        self.on_resident(bytes);
        self.fruitless = 0;
    }

    pub(super) fn on_freed(&mut self, bytes: usize) {
        self.value_bytes -= bytes;
    }

    fn free_evicted(&mut self) {
        touch_all(self.evicted.iter().map(Body::strong_count));
        self.evicted.clear();
    }

    /// Lets the sweep look at all keys again.
    pub(super) fn on_saved(&mut self) {
        self.fruitless = 0;
    }

    /// Moves past a row whose own value has this size, unless that has happened.
    pub(super) fn pass(&mut self, row: u64, bytes: usize) {
        if self.next_row <= row {
            self.next_row = row + 1;
            self.recent_bytes -= bytes;
            self.fruitless = 0;
        }
    }
}

impl Store {
    /// Returns what the store takes of memory and disk.
    pub fn footprint(&self) -> Footprint {
        if let Some(lent) = self.lent {
            return lent;
        }
        let (disk, table_bytes) =
            self.saving.as_ref().map(super::Saving::footprint).unwrap_or_default();
        let rows_and_tables = self.now.log.bytes() + table_bytes;
        Footprint {
            index_bytes: self.memory.slot_bytes + self.hints.bytes() + rows_and_tables,
            lingering_bytes: self.memory.lingering_bytes,
            value_bytes: self.memory.value_bytes,
            ..disk
        }
    }

    /// Returns what a deletion of all keys adds to the index, in bytes.
    pub fn deletion_bytes(&self) -> usize {
        self.now.live.len() * ROW_BYTES
    }

    /// Returns the room that the deletion of long keys needs besides, in bytes.
    pub fn long_key_bytes(&self) -> usize {
        self.now.long_key_bytes
    }

    /// Evicts the values of old history, and others until index and values fit into `budget` bytes
    /// or nothing more can go. Looks at up to `steps_max` rows and keys.
    pub fn evict(&mut self, budget: usize, steps_max: NonZeroUsize) -> Progress {
        if self.saving.is_none() {
            return Progress::Finished;
        }
        let (index_bytes, first_row) = (self.footprint().index_bytes, self.memory.next_row);
        let values_max = budget.saturating_sub(index_bytes);
        let reserve = (budget / RESERVE_DIVISOR).min(RESERVE_BYTES_MAX);
        let mut steps_left = steps_max.get();
        while steps_left > 0 {
            let steps = if self.memory.value_bytes <= values_max {
                self.move_window().into()
            } else if reserve < self.memory.recent_bytes && self.evict_row() {
                1
            } else {
                self.sweep(values_max, steps_left.min(PREFETCHED))
            };
            if steps == 0 {
                break;
            }
            steps_left -= steps;
        }
        self.memory.free_evicted();
        if budget / PACKING_DIVISOR < index_bytes {
            (first_row..self.memory.next_row).for_each(|row| self.pack_before(row));
        }
        if steps_left == 0 { Progress::Unfinished } else { Progress::Finished }
    }

    /// Returns whether eviction has to wait for the compaction. That happens if a save has left out
    /// dead versions whose rows the compaction has not dropped yet.
    pub fn is_eviction_blocked(&self) -> bool {
        let (log, at) = (&self.now.log, self.memory.next_row);
        let next = (at < log.end()).then(|| log.row(at).own().mod_revision());
        next.is_some_and(|next| Some(next) <= self.saved_upto() && !self.is_saved(next))
    }

    /// Drops the bodies of the next row if it has left the window. Returns whether it did.
    fn move_window(&mut self) -> bool {
        if self.memory.recent_bytes <= self.memory.window_bytes {
            return false;
        }
        let is_evicted = self.evict_row();
        if !is_evicted {
            self.memory.window_bytes = self.memory.recent_bytes.min(WINDOW_BYTES_MAX);
        }
        is_evicted
    }

    /// Drops the bodies of the next row. Returns false if they are not saved.
    fn evict_row(&mut self) -> bool {
        let at = self.memory.next_row;
        let row = self.now.log.row(at);
        if !self.is_saved(row.own().mod_revision()) {
            return false;
        }
        let mut bodies = row.bodies();
        self.memory.pass(at, bodies.bytes(Side::Own, &row.own()));
        self.memory.on_freed(bodies.bytes(Side::Before, &row.before()));
        let taken = [Side::Own, Side::Before].map(|side| bodies.take(side));
        drop(bodies);
        self.memory.evicted.extend(taken.into_iter().flatten());
        if FREED_TOGETHER <= self.memory.evicted.len() {
            self.memory.free_evicted();
        }
        true
    }

    /// Packs the chunk that ends before a row, if there is one. Rows that a compaction has reached
    /// must keep their size, because it has counted some of them as lingering.
    pub(super) fn pack_before(&mut self, row: u64) {
        if row.is_multiple_of(ROWS) && self.released + ROWS <= row {
            self.now.log.pack(row - 1);
        }
    }

    /// Looks at up to `len_max` keys, until the values fit into `values_max` bytes. Returns their
    /// number: zero if two whole rounds have found nothing.
    fn sweep(&mut self, values_max: usize, len_max: usize) -> usize {
        let (keys, saved_upto) = (self.now.live.len(), self.saved_upto());
        if 2 * keys <= self.memory.fruitless {
            return 0;
        }
        let first = self.memory.next_key % keys;
        let ranks = first..keys.min(first + len_max);
        touch_all(self.now.live.range(ranks.clone()).map(Slot::holders));
        self.memory.next_key = first;
        for slot in self.now.live.range(ranks) {
            self.memory.next_key += 1;
            self.memory.fruitless += 1;
            let mut latest = slot.lock();
            let is_evictable = latest.stored.body.is_some()
                && latest.row < self.memory.next_row
                && Some(latest.stored.meta.mod_revision()) <= saved_upto;
            if is_evictable && !std::mem::take(&mut latest.is_used) {
                self.memory.on_freed(latest.stored.resident_bytes());
                self.memory.fruitless = 0;
                latest.stored.body = None;
                if self.memory.value_bytes <= values_max {
                    break;
                }
            }
        }
        self.memory.next_key - first
    }
}
