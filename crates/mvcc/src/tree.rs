//! A sorted map with cheap clones: a B+tree with shared, counted nodes.
//!
//! A [`Tree`] is a pointer to its root, so cloning it copies a pointer. A change copies the nodes
//! on the path from the root, except those that no other tree shares, and leaves all other trees
//! unchanged. Each inner node stores the number of entries below each child, so that entries can be
//! counted and found by rank in O(log n).
//!
//! The type of the entries determines how they are sorted: by key, by change, or by both.

mod builder;
mod keys;
mod node;
#[cfg(test)]
mod tests;

use std::ops::Range;

use self::builder::Builder;
use self::keys::Keys;
use self::node::{Node, Spine};
use crate::revision::Change;

/// Maximum number of entries in a leaf, and of children of an inner node. A larger value makes
/// copying nodes slower and searching faster.
const CAPACITY: usize = 32;

/// Minimum number of entries or children of a node. A shorter node is merged with a neighbor.
const LEN_MIN: usize = CAPACITY / 4;

/// Minimum number of entries inserted or removed at once for which rebuilding the whole tree is
/// considered.
const REBUILT_MIN: usize = 8 * CAPACITY;

/// The tree is rebuilt if it has at most this many other entries per inserted or removed one.
/// Copying an entry takes about an eighth of the time of a search.
const REBUILT_PER_ENTRY: usize = 8;

/// A position in the order of a tree: by key, then by change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Probe<'a> {
    pub(crate) key: &'a [u8],
    pub(crate) change: Change,
}

impl<'a> Probe<'a> {
    pub(crate) fn key(key: &'a [u8]) -> Probe<'a> {
        Probe { key, change: Change::MIN }
    }

    pub(crate) fn change(change: Change) -> Probe<'a> {
        Probe { key: &[], change }
    }

    /// Returns a number that sorts like the probe, among probes that share the first `skip` bytes
    /// of their keys. Probes with equal numbers must be compared in full.
    fn head(&self, skip: usize) -> u64 {
        if self.key.is_empty() {
            return self.change.head();
        }
        let rest = &self.key[skip..];
        let mut head = [0; 8];
        let len = rest.len().min(8);
        head[..len].copy_from_slice(&rest[..len]);
        // Swapped, so that the first byte is the most significant.
        u64::from_le_bytes(head).swap_bytes()
    }
}

/// An entry of a tree.
pub(crate) trait Entry: Clone {
    /// Returns the position of the entry in the tree's order.
    fn probe(&self) -> Probe<'_>;

    /// Reads from the memory that the entry shares with its clones, to load it into the CPU's
    /// cache.
    fn touch(&self) -> usize;
}

/// A sorted map that shares nodes with its clones.
pub(crate) struct Tree<E> {
    root: Node<E>,
    len: usize,
}

impl<E> Clone for Tree<E> {
    fn clone(&self) -> Tree<E> {
        Tree { root: self.root.clone(), len: self.len }
    }
}

impl<E: Entry> Tree<E> {
    pub(crate) fn new() -> Tree<E> {
        Tree { root: Node::empty(), len: 0 }
    }

    /// Builds a tree from entries in ascending order. All its nodes are full, except the last of
    /// each level.
    pub(crate) fn from_sorted(entries: impl IntoIterator<Item = E>) -> Tree<E> {
        let mut builder = Builder::new();
        for entry in entries {
            builder.push(entry);
        }
        builder.finish()
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn get(&self, probe: Probe<'_>) -> Option<&E> {
        self.root.get(probe)
    }

    /// Returns the number of entries before the probe.
    pub(crate) fn rank(&self, probe: Probe<'_>) -> usize {
        self.root.rank(probe)
    }

    /// Returns the entry with this rank, counted from 0.
    pub(crate) fn nth(&self, rank: usize) -> Option<&E> {
        self.range(rank..self.len).next()
    }

    /// Inserts an entry. Returns the previous entry at the same position, if any.
    pub(crate) fn insert(&mut self, entry: E) -> Option<E> {
        let (replaced, split) = self.root.insert(entry, Spine::Right);
        if let Some(split) = split {
            let left = std::mem::replace(&mut self.root, Node::empty());
            self.root = Node::above(left, split);
        }
        self.len += usize::from(replaced.is_none());
        replaced
    }

    /// Inserts entries, which must be in ascending order and not be in the tree.
    pub(crate) fn insert_sorted(&mut self, entries: Vec<E>) {
        if entries.len() < REBUILT_MIN || REBUILT_PER_ENTRY * entries.len() < self.len {
            for entry in entries {
                assert!(self.insert(entry).is_none(), "inserting an entry that already exists");
            }
            return;
        }
        let mut builder = Builder::new();
        let mut own = self.range(0..self.len).peekable();
        for entry in entries {
            while let Some(before) = own.next_if(|own| own.probe() < entry.probe()) {
                builder.push(before.clone());
            }
            let next = own.peek().map(|own| own.probe());
            assert!(next != Some(entry.probe()), "inserting an entry that already exists");
            builder.push(entry);
        }
        own.for_each(|entry| builder.push(entry.clone()));
        *self = builder.finish();
    }

    /// Removes the entries with these ranks.
    pub(crate) fn remove_range(&mut self, ranks: Range<usize>) {
        let left = self.len - ranks.len();
        if ranks.len() < REBUILT_MIN || REBUILT_PER_ENTRY * ranks.len() < left {
            while left < self.len {
                self.len -= self.root.remove_run(ranks.start, self.len - left);
                self.shorten();
            }
            return;
        }
        let kept = self.range(0..ranks.start).chain(self.range(ranks.end..self.len));
        *self = Tree::from_sorted(kept.cloned());
    }

    /// Appends an entry after all others.
    pub(crate) fn push(&mut self, entry: E) {
        assert!(self.insert(entry).is_none(), "appending an entry that already exists");
    }

    /// Removes an entry and returns it, if it exists.
    pub(crate) fn remove(&mut self, probe: Probe<'_>) -> Option<E> {
        let (removed, rank) = (self.get(probe)?.clone(), self.rank(probe));
        self.remove_range(rank..rank + 1);
        Some(removed)
    }

    /// Removes the levels at the top that have no branches.
    fn shorten(&mut self) {
        if self.root.width() == 0 {
            self.root = Node::empty();
        }
        while let Some(child) = self.root.only_child() {
            self.root = child;
        }
    }

    /// Iterates over the entries with these ranks, from either end.
    pub(crate) fn range(&self, ranks: Range<usize>) -> Iter<'_, E> {
        let end = ranks.end.min(self.len);
        Iter { tree: self, front: ranks.start.min(end), back: end, first: None, last: None }
    }
}

/// Iterates over a range of a tree. Skipping entries takes no extra time.
pub(crate) struct Iter<'a, E> {
    tree: &'a Tree<E>,
    /// Rank of the next entry from the front.
    front: usize,
    /// Rank after the next entry from the back.
    back: usize,
    /// The leaf read last from the front, with the rank of its first entry.
    first: Option<(&'a Keys<E>, usize)>,
    last: Option<(&'a Keys<E>, usize)>,
}

impl<'a, E: Entry> Iter<'a, E> {
    fn find(tree: &'a Tree<E>, held: &mut Option<(&'a Keys<E>, usize)>, rank: usize) -> &'a E {
        let (leaf, start) = match *held {
            Some((leaf, start)) if start <= rank && rank < start + leaf.len() => (leaf, start),
            Some(_) | None => tree.root.leaf_at(rank),
        };
        *held = Some((leaf, start));
        leaf.item(rank - start)
    }
}

impl<'a, E: Entry> Iterator for Iter<'a, E> {
    type Item = &'a E;

    fn next(&mut self) -> Option<&'a E> {
        self.nth(0)
    }

    fn nth(&mut self, skipped: usize) -> Option<&'a E> {
        self.front = self.front.saturating_add(skipped).min(self.back);
        if self.front == self.back {
            return None;
        }
        self.front += 1;
        Some(Iter::find(self.tree, &mut self.first, self.front - 1))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.back - self.front, Some(self.back - self.front))
    }
}

impl<E: Entry> ExactSizeIterator for Iter<'_, E> {}

impl<'a, E: Entry> DoubleEndedIterator for Iter<'a, E> {
    fn next_back(&mut self) -> Option<&'a E> {
        if self.front == self.back {
            return None;
        }
        self.back -= 1;
        Some(Iter::find(self.tree, &mut self.last, self.back))
    }
}
