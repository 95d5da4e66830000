//! Decides how much memory the store may use, and evicts values beyond it.

use std::num::NonZeroUsize;

use mvcc::{Progress, Store};

use super::Context;

/// Eviction takes this many times as many steps per turn as compaction, because most keys of a
/// large store are cold already.
const EVICTED_FACTOR: NonZeroUsize = NonZeroUsize::new(4).expect("more than none");

#[derive(Debug)]
pub(crate) struct Cache {
    is_unfinished: bool,
    /// The memory for index and values that the process has room for, in bytes.
    affordable_bytes: usize,
}

impl Cache {
    pub(super) fn new() -> Cache {
        Cache { is_unfinished: false, affordable_bytes: usize::MAX }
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

    /// Returns the memory for the store. A snapshot that arrives needs a second index.
    pub(super) fn budget(&self, cx: &Context<'_>, is_receiving: bool) -> usize {
        let second = if is_receiving { cx.state.store().footprint().index_bytes } else { 0 };
        cx.options.storage.memory_bytes.saturating_sub(second).min(self.affordable_bytes)
    }

    /// Takes the memory that the process has now, and the most that it should have.
    ///
    /// The budget counts what values need, not what the allocator holds: one value keeps a whole
    /// block, whose free space only values of a similar size can use. So while the process has too
    /// much, that many bytes of values go at each tick, until whole blocks are free.
    pub(crate) fn note_process(&mut self, store: &Store, bytes: usize, bytes_max: usize) {
        let footprint = store.footprint();
        let others = bytes.saturating_sub(footprint.index_bytes + footprint.value_bytes);
        self.affordable_bytes = bytes_max.saturating_sub(others);
    }

    /// Returns whether the process uses more memory than it should.
    pub(crate) fn is_short(&self, store: &Store) -> bool {
        let footprint = store.footprint();
        self.affordable_bytes < footprint.index_bytes + footprint.value_bytes
    }
}
