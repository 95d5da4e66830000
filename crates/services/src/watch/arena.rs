//! A container whose values are identified by numbers. The number of a removed value is used again.

use std::cmp::Ordering;
use std::fmt;
use std::marker::PhantomData;
use std::ops::{Index, IndexMut};

use slab::Slab;

/// The number of a `T` in its arena.
pub(super) struct Key<T>(u32, PhantomData<fn() -> T>);

impl<T> Key<T> {
    /// The lowest number.
    pub(super) const FIRST: Key<T> = Key(0, PhantomData);
}

/// A container for values of type `T`.
#[derive(Debug)]
pub(super) struct Arena<T>(Slab<T>);

fn key<T>(at: usize) -> Key<T> {
    Key(u32::try_from(at).expect("fewer than 2^32 values fit into memory"), PhantomData)
}

impl<T> Arena<T> {
    pub(super) fn new() -> Arena<T> {
        Arena(Slab::new())
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn insert(&mut self, value: T) -> Key<T> {
        key(self.0.insert(value))
    }

    pub(super) fn remove(&mut self, key: Key<T>) -> T {
        self.0.remove(key.0 as usize)
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = Key<T>> {
        self.0.iter().map(|(at, _)| key(at))
    }
}

impl<T> Index<Key<T>> for Arena<T> {
    type Output = T;

    fn index(&self, key: Key<T>) -> &T {
        &self.0[key.0 as usize]
    }
}

impl<T> IndexMut<Key<T>> for Arena<T> {
    fn index_mut(&mut self, key: Key<T>) -> &mut T {
        &mut self.0[key.0 as usize]
    }
}

// Implemented by hand, because derived implementations would require the same traits of `T`.

impl<T> Clone for Key<T> {
    fn clone(&self) -> Key<T> {
        *self
    }
}

impl<T> Copy for Key<T> {}

impl<T> PartialEq for Key<T> {
    fn eq(&self, other: &Key<T>) -> bool {
        self.0 == other.0
    }
}

impl<T> Eq for Key<T> {}

impl<T> PartialOrd for Key<T> {
    fn partial_cmp(&self, other: &Key<T>) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for Key<T> {
    fn cmp(&self, other: &Key<T>) -> Ordering {
        self.0.cmp(&other.0)
    }
}

impl<T> fmt::Debug for Key<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_used_again() {
        let mut arena = Arena::new();
        let [a, b] = ["a", "b"].map(|value| arena.insert(value));
        assert_eq!(arena.remove(a), "a");
        assert_eq!(arena.len(), 1);
        let c = arena.insert("c");
        assert_eq!(c, a);
        assert_eq!((arena[b], arena[c]), ("b", "c"));
        assert_eq!(arena.keys().collect::<Vec<_>>(), [c, b]);
    }
}
