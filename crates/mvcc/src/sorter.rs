//! Sorts many items by their changes, in little more memory than they take.
//!
//! One vector would be copied each time it grows, and would stay whole until its last item is used.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::revision::Change;

/// Number of items that are sorted at once.
const RUN_LEN: usize = 32 << 10;

/// Number of items that are freed together.
const BLOCK_LEN: usize = 1 << 10;

pub(crate) struct Sorter<T> {
    change: fn(&T) -> Change,
    /// Sorted runs, each in blocks.
    runs: Vec<Vec<Vec<T>>>,
    unsorted: Vec<T>,
}

impl<T> Sorter<T> {
    pub(crate) fn new(change: fn(&T) -> Change) -> Sorter<T> {
        Sorter { change, runs: Vec::new(), unsorted: Vec::new() }
    }

    pub(crate) fn push(&mut self, item: T) {
        self.unsorted.push(item);
        if self.unsorted.len() == RUN_LEN {
            self.end_run();
        }
    }

    fn end_run(&mut self) {
        self.unsorted.sort_by_cached_key(self.change);
        let blocks = 0..self.unsorted.len().div_ceil(BLOCK_LEN);
        let mut items = self.unsorted.drain(..);
        self.runs.push(blocks.map(|_| items.by_ref().take(BLOCK_LEN).collect()).collect());
    }

    /// Returns the items in order, and frees their memory on the way.
    pub(crate) fn into_sorted(mut self) -> impl Iterator<Item = T> {
        self.end_run();
        let Sorter { change, runs, .. } = self;
        let mut runs: Vec<_> =
            runs.into_iter().map(|run| run.into_iter().flatten().peekable()).collect();
        let mut firsts: BinaryHeap<_> = (runs.iter_mut().enumerate())
            .filter_map(|(at, run)| Some(Reverse((change(run.peek()?), at))))
            .collect();
        std::iter::from_fn(move || {
            let Reverse((_, at)) = firsts.pop()?;
            let item = runs[at].next();
            firsts.extend(runs[at].peek().map(|next| Reverse((change(next), at))));
            item
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::revision::Revision;

    #[test]
    fn items_of_several_runs_come_in_order() {
        let mut sorter = Sorter::new(|number: &u64| Change::first_of(Revision(*number)));
        (0..100_003).for_each(|number| sorter.push(number * 7919 % 100_003));
        assert!(sorter.into_sorted().eq(0..100_003));
    }
}
