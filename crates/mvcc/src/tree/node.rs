//! The nodes of a tree. A node is copied before a change if other trees share it.

use triomphe::Arc;

use super::keys::{Keys, shared_len};
use super::{CAPACITY, Entry, LEN_MIN, Probe};
use crate::revision::Change;
use crate::touch::touch_all;

/// A node, shared by all trees that contain it.
pub(super) enum Node<E> {
    Leaf(Arc<Keys<E>>),
    Inner(Arc<Inner<E>>),
}

/// A node with children. The bounds are shared separately, because the node is copied far more
/// often than its bounds change.
///
/// Invariant: the bound of a child is not greater than its first entry, and greater than the last
/// entry of the child before it.
pub(super) struct Inner<E> {
    bounds: Arc<Keys<Arc<Bound>>>,
    children: [Option<Node<E>>; CAPACITY],
    /// Number of entries below each child.
    counts: [usize; CAPACITY],
}

/// Lower bound of a child: the shortest prefix of its first key that separates it from the child
/// before it.
pub(super) struct Bound {
    key: Box<[u8]>,
    change: Change,
}

/// Whether a node is the last of its level. Such nodes may be shorter than others: when the last
/// node overflows at its end, it stays full and a new one is started, because entries are often
/// inserted in ascending order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Spine {
    Right,
    Inside,
}

/// The new right neighbor of a node that was split, if it was.
pub(super) type Split<E> = Option<(Arc<Bound>, Node<E>)>;

impl<E> Clone for Node<E> {
    fn clone(&self) -> Node<E> {
        match self {
            Node::Leaf(keys) => Node::Leaf(Arc::clone(keys)),
            Node::Inner(inner) => Node::Inner(Arc::clone(inner)),
        }
    }
}

impl<E> Clone for Inner<E> {
    fn clone(&self) -> Inner<E> {
        touch_all(self.children.iter().flatten().map(Node::holders));
        Inner { bounds: self.bounds.clone(), children: self.children.clone(), counts: self.counts }
    }
}

impl Entry for Arc<Bound> {
    fn probe(&self) -> Probe<'_> {
        Probe { key: &self.key, change: self.change }
    }

    fn touch(&self) -> usize {
        Arc::strong_count(self)
    }
}

/// Returns the shortest possible bound between two neighboring entries.
pub(super) fn bound_between<E: Entry>(left: &E, right: &E) -> Arc<Bound> {
    let (left, right) = (left.probe(), right.probe());
    assert!(left < right, "neighbors out of order");
    let (key, change) = if left.key == right.key {
        (right.key, right.change)
    } else {
        (&right.key[..=shared_len(left.key, right.key)], Change::MIN)
    };
    Arc::new(Bound { key: key.into(), change })
}

/// Returns a bound at the position of an entry.
pub(super) fn bound_at<E: Entry>(entry: &E) -> Arc<Bound> {
    let Probe { key, change } = entry.probe();
    Arc::new(Bound { key: key.into(), change })
}

impl<E> Node<E> {
    /// Returns the reference count of the node.
    fn holders(&self) -> usize {
        match self {
            Node::Leaf(keys) => Arc::strong_count(keys),
            Node::Inner(inner) => Arc::strong_count(inner),
        }
    }
}

impl<E: Entry> Node<E> {
    pub(super) fn empty() -> Node<E> {
        Node::Leaf(Arc::new(Keys::new()))
    }

    /// Creates a root with two children.
    pub(super) fn above(left: Node<E>, (bound, right): (Arc<Bound>, Node<E>)) -> Node<E> {
        let mut inner = Inner::empty();
        inner.insert(0, bound_at(left.leaf_at(0).0.item(0)), left);
        inner.insert(1, bound, right);
        Node::Inner(Arc::new(inner))
    }

    /// Returns the number of entries or children of the node itself.
    pub(super) fn width(&self) -> usize {
        match self {
            Node::Leaf(keys) => keys.len(),
            Node::Inner(inner) => inner.bounds.len(),
        }
    }

    /// Returns the number of entries in the node and below it.
    fn count(&self) -> usize {
        match self {
            Node::Leaf(keys) => keys.len(),
            Node::Inner(inner) => inner.counts[..inner.bounds.len()].iter().sum(),
        }
    }

    /// Returns the child of a node that has exactly one.
    pub(super) fn only_child(&self) -> Option<Node<E>> {
        match self {
            Node::Inner(inner) if inner.bounds.len() == 1 => Some(inner.child(0).clone()),
            Node::Inner(_) | Node::Leaf(_) => None,
        }
    }

    pub(super) fn get(&self, probe: Probe<'_>) -> Option<&E> {
        let mut node = self;
        loop {
            match node {
                Node::Leaf(keys) => {
                    let (at, exact) = keys.search(probe);
                    return exact.then(|| keys.item(at));
                }
                Node::Inner(inner) => node = inner.child(inner.child_of(probe)),
            }
        }
    }

    /// Returns the number of entries before the probe.
    pub(super) fn rank(&self, probe: Probe<'_>) -> usize {
        let mut node = self;
        let mut before = 0;
        loop {
            match node {
                Node::Leaf(keys) => return before + keys.search(probe).0,
                Node::Inner(inner) => {
                    let at = inner.child_of(probe);
                    before += inner.counts[..at].iter().sum::<usize>();
                    node = inner.child(at);
                }
            }
        }
    }

    /// Returns the leaf with the entry of this rank, and the rank of the leaf's first entry.
    pub(super) fn leaf_at(&self, rank: usize) -> (&Keys<E>, usize) {
        let mut node = self;
        let mut before = 0;
        loop {
            match node {
                Node::Leaf(keys) => return (keys, before),
                Node::Inner(inner) => {
                    let mut at = 0;
                    while before + inner.counts[at] <= rank {
                        before += inner.counts[at];
                        at += 1;
                    }
                    node = inner.child(at);
                }
            }
        }
    }

    /// Inserts an entry. Returns the entry that it replaced, and the new right neighbor if the node
    /// was split.
    pub(super) fn insert(&mut self, item: E, spine: Spine) -> (Option<E>, Split<E>) {
        match self {
            Node::Leaf(keys) => insert_into_leaf(Arc::make_mut(keys), item, spine),
            Node::Inner(inner) => Arc::make_mut(inner).insert_below(item, spine),
        }
    }

    /// Removes up to `len_max` entries of one leaf, from this rank on. Returns their number.
    pub(super) fn remove_run(&mut self, rank: usize, len_max: usize) -> usize {
        match self {
            Node::Leaf(keys) => {
                let len = len_max.min(keys.len() - rank);
                Arc::make_mut(keys).remove_run(rank, len);
                len
            }
            Node::Inner(inner) => Arc::make_mut(inner).remove_below(rank, len_max),
        }
    }

    /// Merges the node with its right neighbor. If both do not fit into one node, distributes their
    /// entries evenly and returns the right node with its bound.
    fn join(&mut self, bound: &Arc<Bound>, right: Node<E>) -> Split<E> {
        match (self, right) {
            (Node::Leaf(left), Node::Leaf(right)) => {
                let left = Arc::make_mut(left);
                let mut right = Arc::unwrap_or_clone(right);
                balance(left, &mut right)?;
                let bound = bound_between(left.item(left.len() - 1), right.item(0));
                Some((bound, Node::Leaf(Arc::new(right))))
            }
            (Node::Inner(left), Node::Inner(right)) => {
                let right = Arc::make_mut(left).join(bound, Arc::unwrap_or_clone(right))?;
                Some((Arc::clone(right.bounds.item(0)), Node::Inner(Arc::new(right))))
            }
            (Node::Leaf(_), Node::Inner(_)) | (Node::Inner(_), Node::Leaf(_)) => {
                unreachable!("neighbors are on one level")
            }
        }
    }
}

/// Moves all entries to the left node if they fit, and returns `None`. Otherwise distributes them
/// evenly.
fn balance<T: Entry>(left: &mut Keys<T>, right: &mut Keys<T>) -> Option<()> {
    let all = left.len() + right.len();
    if all <= CAPACITY {
        left.append(std::mem::replace(right, Keys::new()));
        return None;
    }
    if left.len() < all / 2 {
        left.take_front(right, all / 2 - left.len());
    } else {
        let mut moved = left.split_off(all / 2);
        moved.append(std::mem::replace(right, Keys::new()));
        *right = moved;
    }
    Some(())
}

fn insert_into_leaf<E: Entry>(keys: &mut Keys<E>, item: E, spine: Spine) -> (Option<E>, Split<E>) {
    let (at, exact) = keys.search(item.probe());
    if exact {
        return (Some(keys.replace(at, item)), None);
    }
    if !keys.is_full() {
        keys.insert(at, item);
        return (None, None);
    }
    let mut right;
    if spine == Spine::Right && at == CAPACITY {
        right = Keys::new();
        right.insert(0, item);
    } else {
        right = keys.split_off(CAPACITY / 2);
        if at <= CAPACITY / 2 {
            keys.insert(at, item);
        } else {
            right.insert(at - CAPACITY / 2, item);
        }
    }
    let bound = bound_between(keys.item(keys.len() - 1), right.item(0));
    (None, Some((bound, Node::Leaf(Arc::new(right)))))
}

impl<E> Inner<E> {
    fn child(&self, at: usize) -> &Node<E> {
        self.children[at].as_ref().expect("children below the width exist")
    }

    fn child_mut(&mut self, at: usize) -> &mut Node<E> {
        self.children[at].as_mut().expect("children below the width exist")
    }
}

impl<E: Entry> Inner<E> {
    fn empty() -> Inner<E> {
        let bounds = Arc::new(Keys::new());
        Inner { bounds, children: [const { None }; CAPACITY], counts: [0; CAPACITY] }
    }

    /// Creates a node from the next children, up to [`CAPACITY`].
    pub(super) fn of(children: impl Iterator<Item = (Arc<Bound>, Node<E>)>) -> Inner<E> {
        let mut inner = Inner::empty();
        for (at, (bound, child)) in children.take(CAPACITY).enumerate() {
            inner.insert(at, bound, child);
        }
        inner
    }

    /// Returns the index of the only child that can contain the probe.
    fn child_of(&self, probe: Probe<'_>) -> usize {
        match self.bounds.search(probe) {
            (at, true) => at,
            (at, false) => at.saturating_sub(1),
        }
    }

    fn insert_below(&mut self, item: E, spine: Spine) -> (Option<E>, Split<E>) {
        let at = self.child_of(item.probe());
        if at == 0 && item.probe() < self.bounds.item(0).probe() {
            Arc::make_mut(&mut self.bounds).replace(0, bound_at(&item));
        }
        let last = at + 1 == self.bounds.len();
        let below = if spine == Spine::Right && last { Spine::Right } else { Spine::Inside };
        let (replaced, split) = self.child_mut(at).insert(item, below);
        let Some((bound, child)) = split else {
            self.counts[at] += usize::from(replaced.is_none());
            return (replaced, None);
        };
        self.counts[at] = self.child(at).count();
        if !self.bounds.is_full() {
            self.insert(at + 1, bound, child);
            return (None, None);
        }
        let mut right;
        if below == Spine::Right {
            right = Inner::empty();
            right.insert(0, Arc::clone(&bound), child);
        } else {
            right = self.split_off(CAPACITY / 2);
            if at < CAPACITY / 2 {
                self.insert(at + 1, bound, child);
            } else {
                right.insert(at + 1 - CAPACITY / 2, bound, child);
            }
        }
        (None, Some((Arc::clone(right.bounds.item(0)), Node::Inner(Arc::new(right)))))
    }

    fn remove_below(&mut self, mut rank: usize, len_max: usize) -> usize {
        let mut at = 0;
        while self.counts[at] <= rank {
            rank -= self.counts[at];
            at += 1;
        }
        let removed = self.child_mut(at).remove_run(rank, len_max);
        self.counts[at] -= removed;
        let width = self.child(at).width();
        if width == 0 {
            self.remove(at);
        } else if width < LEN_MIN && self.bounds.len() > 1 {
            self.join_child(at);
        }
        removed
    }

    /// Merges a short child with a neighbor, or moves entries from the neighbor to it.
    fn join_child(&mut self, at: usize) {
        let left = if at + 1 < self.bounds.len() { at } else { at - 1 };
        let (bound, right) = self.remove(left + 1);
        let split = self.child_mut(left).join(&bound, right);
        self.counts[left] = self.child(left).count();
        if let Some((bound, right)) = split {
            self.insert(left + 1, bound, right);
        }
    }

    fn insert(&mut self, at: usize, bound: Arc<Bound>, child: Node<E>) {
        let len = self.bounds.len();
        Arc::make_mut(&mut self.bounds).insert(at, bound);
        self.counts[at..=len].rotate_right(1);
        self.counts[at] = child.count();
        self.children[at..=len].rotate_right(1);
        self.children[at] = Some(child);
    }

    fn remove(&mut self, at: usize) -> (Arc<Bound>, Node<E>) {
        let len = self.bounds.len();
        let bound = Arc::make_mut(&mut self.bounds).remove(at);
        let child = self.children[at].take().expect("children below the width exist");
        self.counts[at..len].rotate_left(1);
        self.children[at..len].rotate_left(1);
        (bound, child)
    }

    fn split_off(&mut self, at: usize) -> Inner<E> {
        let mut right = Inner::empty();
        for (to, from) in (at..self.bounds.len()).enumerate() {
            right.children[to] = self.children[from].take();
            right.counts[to] = self.counts[from];
        }
        right.bounds = Arc::new(Arc::make_mut(&mut self.bounds).split_off(at));
        right
    }

    fn append(&mut self, mut right: Inner<E>) {
        let len = self.bounds.len();
        for at in 0..right.bounds.len() {
            self.children[len + at] = right.children[at].take();
            self.counts[len + at] = right.counts[at];
        }
        Arc::make_mut(&mut self.bounds).append(Arc::unwrap_or_clone(right.bounds));
    }

    fn join(&mut self, bound: &Arc<Bound>, mut right: Inner<E>) -> Option<Inner<E>> {
        // The bound in the parent may be less than the node's own, because entries at the front may
        // have been removed.
        Arc::make_mut(&mut right.bounds).replace(0, Arc::clone(bound));
        let all = self.bounds.len() + right.bounds.len();
        if all <= CAPACITY {
            self.append(right);
            return None;
        }
        if self.bounds.len() < all / 2 {
            let rest = right.split_off(all / 2 - self.bounds.len());
            self.append(right);
            return Some(rest);
        }
        let mut moved = self.split_off(all / 2);
        moved.append(right);
        Some(moved)
    }
}

#[cfg(test)]
impl<E: Entry> Node<E> {
    /// Asserts the invariants of a node and all nodes below it. Returns its height, and appends its
    /// entries to `entries`.
    pub(super) fn check<'a>(&'a self, spine: Spine, entries: &mut Vec<&'a E>) -> usize {
        assert!(spine == Spine::Right || self.width() >= LEN_MIN, "a node is too short");
        match self {
            Node::Leaf(keys) => {
                keys.check();
                entries.extend(keys.iter());
                0
            }
            Node::Inner(inner) => {
                inner.bounds.check();
                let len = inner.bounds.len();
                assert!(len > 0, "a node without children");
                let mut heights = Vec::new();
                for at in 0..len {
                    let before = entries.len();
                    let last = at + 1 == len && spine == Spine::Right;
                    let below = if last { Spine::Right } else { Spine::Inside };
                    heights.push(inner.child(at).check(below, entries));
                    assert_eq!(inner.counts[at], entries.len() - before, "count of child {at}");
                    let bound = inner.bounds.item(at).probe();
                    assert!(bound <= entries[before].probe(), "bound {at} is too great");
                    let ahead = before.checked_sub(1).filter(|_| at > 0);
                    let ahead = ahead.map(|last| entries[last].probe());
                    assert!(ahead.is_none_or(|last| last < bound), "bound {at} is too small");
                }
                assert!(heights.windows(2).all(|pair| pair[0] == pair[1]), "heights differ");
                heights[0] + 1
            }
        }
    }
}
