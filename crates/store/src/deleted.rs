//! The set of keys that a transaction may delete.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Included, Unbounded};

/// A set of keys, stored as single keys and as intervals that neither overlap nor touch.
#[derive(Debug, Default)]
pub(crate) struct Deleted<'t> {
    keys: BTreeSet<&'t [u8]>,
    /// Start of each interval (inclusive) and its end (exclusive).
    intervals: BTreeMap<&'t [u8], &'t [u8]>,
    /// All keys from this one on.
    from: Option<&'t [u8]>,
}

impl<'t> Deleted<'t> {
    /// Adds a single key.
    pub(crate) fn insert(&mut self, key: &'t [u8]) {
        self.keys.insert(key);
    }

    /// Adds the keys in `start..end`.
    pub(crate) fn insert_between(&mut self, start: &'t [u8], end: &'t [u8]) {
        if end <= start {
            return;
        }
        let (mut start, mut end) = (start, end);
        let before = self.intervals.range::<[u8], _>((Unbounded, Included(start))).next_back();
        if let Some((first, last)) = before
            && start <= *last
        {
            (start, end) = (*first, end.max(*last));
        }
        let within = (Included(start), Included(end));
        while let Some((first, last)) = self.intervals.range::<[u8], _>(within).next() {
            end = end.max(*last);
            let first = *first;
            self.intervals.remove(first);
        }
        self.intervals.insert(start, end);
    }

    /// Adds all keys from `start` on.
    pub(crate) fn insert_from(&mut self, start: &'t [u8]) {
        self.from = Some(self.from.map_or(start, |from| from.min(start)));
    }

    /// Adds all keys of another set.
    pub(crate) fn extend(&mut self, other: Deleted<'t>) {
        self.keys.extend(other.keys);
        for (start, end) in other.intervals {
            self.insert_between(start, end);
        }
        if let Some(start) = other.from {
            self.insert_from(start);
        }
    }

    /// Returns whether the set contains a key.
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        let interval = self.intervals.range::<[u8], _>((Unbounded, Included(key))).next_back();
        self.keys.contains(key)
            || interval.is_some_and(|(_, end)| key < *end)
            || self.from.is_some_and(|start| start <= key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_that_touch_are_one() {
        let mut deleted = Deleted::default();
        for (start, end) in [("c", "e"), ("a", "b"), ("b", "c"), ("x", "w"), ("m", "m")] {
            deleted.insert_between(start.as_bytes(), end.as_bytes());
        }
        assert_eq!(deleted.intervals, BTreeMap::from([(&b"a"[..], &b"e"[..])]));
    }

    #[test]
    fn keys_are_found_as_in_a_list_of_intervals() {
        let names: Vec<[u8; 1]> = (b'a'..=b'h').map(|letter| [letter]).collect();
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..500 {
            let mut deleted = Deleted::default();
            let mut intervals = Vec::new();
            for _ in 0..4 {
                let (start, end) = (&names[rng.usize(..8)][..], &names[rng.usize(..8)][..]);
                deleted.insert_between(start, end);
                intervals.push((start, end));
            }
            for name in &names {
                let name = &name[..];
                let is_meant = intervals.iter().any(|(start, end)| *start <= name && name < *end);
                assert_eq!(deleted.contains(name), is_meant, "{name:?} in {intervals:?}");
            }
        }
    }

    #[test]
    fn single_keys_and_open_ends_are_found() {
        let mut deleted = Deleted::default();
        deleted.insert(b"b");
        let mut other = Deleted::default();
        other.insert_from(b"y");
        other.insert_from(b"x");
        other.insert(b"d");
        deleted.extend(other);
        let found: Vec<&str> = ["a", "b", "b\0", "d", "w", "x", "z"]
            .into_iter()
            .filter(|key| deleted.contains(key.as_bytes()))
            .collect();
        assert_eq!(found, ["b", "d", "x", "z"]);
    }
}
