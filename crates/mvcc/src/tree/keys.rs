//! The sorted entries of one node: a short array that can be searched without following pointers.
//!
//! ```text
//! common   the common prefix of all keys in the node, at most 62 bytes
//! heads    for each key, the 8 bytes after the prefix, as a number that sorts like them
//! items    the entries, which hold the complete keys
//! ```
//!
//! A search compares the heads, which are adjacent in memory. It reads complete keys only where
//! heads are equal.

use std::cmp::Ordering;

use super::{CAPACITY, Entry, Probe};
use crate::touch::touch_all;

const COMMON_MAX: usize = 62;

/// Up to [`CAPACITY`] entries in ascending order.
///
/// Invariant: every key begins with the common prefix, and `heads` repeats the bytes after it.
pub(super) struct Keys<T> {
    len: usize,
    common_len: usize,
    common: [u8; COMMON_MAX],
    heads: [u64; CAPACITY],
    items: [Option<T>; CAPACITY],
}

impl<T: Entry> Clone for Keys<T> {
    fn clone(&self) -> Keys<T> {
        self.touch();
        Keys {
            len: self.len,
            common_len: self.common_len,
            common: self.common,
            heads: self.heads,
            items: self.items.clone(),
        }
    }
}

impl<T: Entry> Keys<T> {
    pub(super) fn new() -> Keys<T> {
        Keys {
            len: 0,
            common_len: 0,
            common: [0; COMMON_MAX],
            heads: [0; CAPACITY],
            items: [const { None }; CAPACITY],
        }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_full(&self) -> bool {
        self.len == CAPACITY
    }

    pub(super) fn item(&self, at: usize) -> &T {
        self.items[at].as_ref().expect("entries below the length exist")
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.items[..self.len].iter().flatten()
    }

    /// Returns the index of the first entry that is not less than the probe, and whether it is
    /// equal.
    pub(super) fn search(&self, probe: Probe<'_>) -> (usize, bool) {
        let common = &self.common[..self.common_len];
        let shared = self.common_len.min(probe.key.len());
        match probe.key[..shared].cmp(&common[..shared]) {
            Ordering::Less => return (0, false),
            Ordering::Greater => return (self.len, false),
            Ordering::Equal if shared < self.common_len => return (0, false),
            Ordering::Equal => {}
        }
        let head = probe.head(self.common_len);
        let heads = &self.heads[..self.len];
        let low = heads.partition_point(|other| *other < head);
        if heads.get(low) != Some(&head) {
            return (low, false);
        }
        // Mostly there is only one such entry, or the probe is the newest version of its key.
        let last = low + heads[low..].partition_point(|other| *other == head) - 1;
        match self.item(last).probe().cmp(&probe) {
            Ordering::Less => return (last + 1, false),
            Ordering::Equal => return (last, true),
            Ordering::Greater => {}
        }
        let run = &self.items[low..last];
        let before = |item: &Option<T>| item.as_ref().is_some_and(|item| item.probe() < probe);
        let at = low + run.partition_point(before);
        let exact = at < last && self.item(at).probe() == probe;
        (at, exact)
    }

    /// Inserts an entry at the index returned by [`Keys::search`].
    pub(super) fn insert(&mut self, at: usize, item: T) {
        assert!(self.len < CAPACITY, "inserting into a full node");
        self.admit(item.probe().key);
        let head = item.probe().head(self.common_len);
        self.heads[at..=self.len].rotate_right(1);
        self.heads[at] = head;
        self.items[at..=self.len].rotate_right(1);
        self.items[at] = Some(item);
        self.len += 1;
    }

    /// Appends an entry. Call [`Keys::index`] before the next search.
    pub(super) fn push_unindexed(&mut self, item: T) {
        assert!(self.len < CAPACITY, "inserting into a full node");
        self.items[self.len] = Some(item);
        self.len += 1;
    }

    /// Replaces an entry with one that sorts between the same neighbors.
    pub(super) fn replace(&mut self, at: usize, item: T) -> T {
        self.admit(item.probe().key);
        self.heads[at] = item.probe().head(self.common_len);
        self.items[at].replace(item).expect("entries below the length exist")
    }

    pub(super) fn remove(&mut self, at: usize) -> T {
        let item = self.items[at].take().expect("entries below the length exist");
        self.remove_run(at, 1);
        item
    }

    /// Removes `len` entries from index `at` on.
    pub(super) fn remove_run(&mut self, at: usize, len: usize) {
        assert!(len > 0 && at + len <= self.len, "removing {len} entries at {at} of {}", self.len);
        self.items[at..at + len].fill(None);
        self.heads[at..self.len].rotate_left(len);
        self.items[at..self.len].rotate_left(len);
        self.len -= len;
    }

    /// Removes and returns the entries from index `at` on.
    pub(super) fn split_off(&mut self, at: usize) -> Keys<T> {
        let mut right = Keys::new();
        for (to, from) in (at..self.len).enumerate() {
            right.items[to] = self.items[from].take();
        }
        right.len = self.len - at;
        self.len = at;
        self.index();
        right.index();
        right
    }

    /// Appends the entries of the node to the right.
    pub(super) fn append(&mut self, mut right: Keys<T>) {
        assert!(self.len + right.len <= CAPACITY, "two nodes do not fit into one");
        for at in 0..right.len {
            self.items[self.len + at] = right.items[at].take();
        }
        self.len += right.len;
        self.index();
    }

    /// Moves the first `count` entries of the node to the right to the end of this one.
    pub(super) fn take_front(&mut self, right: &mut Keys<T>, count: usize) {
        let rest = right.split_off(count);
        let front = std::mem::replace(right, rest);
        self.append(front);
    }

    /// Shortens the common prefix to the part that it shares with `key`.
    fn admit(&mut self, key: &[u8]) {
        if self.len == 0 {
            // With a single entry, as much of its key as possible is common. The next entry
            // shortens it.
            self.common_len = key.len().min(COMMON_MAX);
            self.common[..self.common_len].copy_from_slice(&key[..self.common_len]);
            return;
        }
        let shared = shared_len(&self.common[..self.common_len], key);
        if shared < self.common_len {
            self.common_len = shared;
            self.read_heads();
        }
    }

    /// Computes the common prefix and the heads again.
    pub(super) fn index(&mut self) {
        self.common_len = 0;
        if self.len == 0 {
            return;
        }
        let first = self.item(0).probe().key;
        let shared = shared_len(first, self.item(self.len - 1).probe().key).min(COMMON_MAX);
        let mut common = [0; COMMON_MAX];
        common[..shared].copy_from_slice(&first[..shared]);
        self.common_len = shared;
        self.common = common;
        self.read_heads();
    }

    fn read_heads(&mut self) {
        for at in 0..self.len {
            self.heads[at] = self.item(at).probe().head(self.common_len);
        }
    }

    fn touch(&self) {
        touch_all(self.iter().map(T::touch));
    }

    /// Asserts the invariants of a node's entries.
    #[cfg(test)]
    pub(super) fn check(&self) {
        assert!(self.items[self.len..].iter().all(Option::is_none), "entries after the length");
        for at in 0..self.len {
            let probe = self.item(at).probe();
            assert!(
                probe.key.starts_with(&self.common[..self.common_len]),
                "the common prefix is wrong"
            );
            assert_eq!(self.heads[at], probe.head(self.common_len), "head {at} is wrong");
            assert!(at == 0 || self.item(at - 1).probe() < probe, "entry {at} out of order");
        }
    }
}

/// Returns the length of the common prefix.
pub(super) fn shared_len(a: &[u8], b: &[u8]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}
