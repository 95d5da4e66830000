//! Decides how much memory the store may use, and evicts values beyond it.

use std::num::NonZeroUsize;

use mvcc::{Progress, Store};

use super::Context;
use crate::options::StorageOptions;

/// Eviction takes this many times as many steps per turn as compaction, because most keys of a
/// large store are cold already.
const EVICTED_FACTOR: NonZeroUsize = NonZeroUsize::new(4).expect("more than none");

#[derive(Debug)]
pub(crate) struct Cache {
    is_unfinished: bool,
    /// The memory for index and values that the process has room for, in bytes.
    affordable_bytes: usize,
    short_ticks: u64,
}

impl Cache {
    pub(super) fn new() -> Cache {
        Cache { is_unfinished: false, affordable_bytes: usize::MAX, short_ticks: 0 }
    }

    /// Returns whether more values have to be evicted or adopted than the last turn had time for.
    pub(crate) fn is_unfinished(&self) -> bool {
        self.is_unfinished
    }

    /// Does a part of the work, unless the store is lent. Without a budget, no value is evicted.
    pub(super) fn step(
        &mut self,
        store: Option<&mut Store>,
        budget: Option<usize>,
        steps_max: NonZeroUsize,
    ) {
        let evicted_max = steps_max.saturating_mul(EVICTED_FACTOR);
        self.is_unfinished = store.is_some_and(|store| {
            budget.is_some_and(|budget| store.evict(budget, evicted_max) == Progress::Unfinished)
                || store.adopt_values(steps_max) == Progress::Unfinished
        });
    }

    /// Returns the memory for the store's index and values. As much again as the index stays free,
    /// for work on all keys. The index of a snapshot that arrives may be larger than this one.
    pub(super) fn budget(&self, cx: &Context<'_>, is_receiving: bool) -> usize {
        let StorageOptions { memory_bytes, room_bytes, .. } = cx.options.storage;
        let own = cx.state.store().footprint().index_bytes;
        let counted = cx.state.footprint().index_bytes;
        let (second, kept_free) = if is_receiving { (own, room_bytes / 2) } else { (0, counted) };
        let room = room_bytes.saturating_sub(kept_free + counted - own);
        memory_bytes.saturating_sub(second).min(room).min(self.affordable_bytes)
    }

    /// Takes the memory that the process has and needs at a tick, in bytes.
    ///
    /// The budget counts what values need, not what the allocator holds: one value keeps a whole
    /// block, whose free space only values of a similar size can use. So while the process has too
    /// much, that many bytes of values go at each tick, until whole blocks are free.
    pub(crate) fn note_process(
        &mut self,
        store: &Store,
        [bytes, needed]: [usize; 2],
        options: &StorageOptions,
    ) {
        let footprint = store.footprint();
        let others = needed.saturating_sub(footprint.index_bytes + footprint.value_bytes);
        self.affordable_bytes = options.process_bytes_max.saturating_sub(others);
        self.short_ticks = if options.short_above_bytes < bytes { self.short_ticks + 1 } else { 0 };
    }

    /// Returns for how many ticks the process has been too close to its limit.
    pub(crate) fn short_ticks(&self) -> u64 {
        self.short_ticks
    }
}
