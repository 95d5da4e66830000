//! The segments in which a view finds its versions.

use std::sync::{Arc, OnceLock};

use super::{Entry, Segment, Table};
use crate::revision::{Change, Revision};

/// The segments at the time of a view, and those that were added since. The values of a view may be
/// evicted after it was made, so it needs both. It keeps their files from being deleted.
#[derive(Clone, Default)]
pub(crate) struct Segments {
    /// In the order of their changes, without overlaps.
    list: Arc<[Arc<Segment>]>,
    /// The first change of each, so that a search does not wait for the memory of many tables.
    firsts: Arc<[Change]>,
    /// The last revision that the list is responsible for.
    upto: Revision,
    later: Arc<Later>,
}

/// Finds records in the list. That needs no search if each is the neighbor of the one before.
pub(crate) struct Cursor<'s> {
    segments: &'s Segments,
    /// The table in which the last record was found, and the number of the record after it.
    next: Option<(&'s Table, usize)>,
}

/// The segments that the next save adds, before any cleaning.
#[derive(Default)]
struct Later(OnceLock<(Vec<Arc<Segment>>, Arc<Later>)>);

impl Drop for Later {
    /// Frees the chain in a loop. Recursion would overflow the stack.
    fn drop(&mut self) {
        let mut next = self.0.take();
        while let Some(mut later) = next.and_then(|(_, later)| Arc::into_inner(later)) {
            next = later.0.take();
        }
    }
}

/// Returns the segment of a list that has a change, and its record there.
fn search(list: &[Arc<Segment>], change: Change) -> Option<(&Arc<Segment>, usize)> {
    let segment =
        &list[list.partition_point(|segment| segment.first() <= change).checked_sub(1)?];
    Some((segment, segment.find(change)?))
}

impl Cursor<'_> {
    /// Returns the record at [`Segments::position`].
    pub(crate) fn find(&mut self, change: Change) -> Option<Entry> {
        if let Some((table, next)) = &mut self.next
            && *next < table.len()
            && let entry = table.entry(*next)
            && entry.change() == change
            && change.revision <= self.segments.upto
        {
            *next += 1;
            return Some(entry);
        }
        let (at, record) = self.segments.position(change)?;
        let table = self.segments.list[at].table();
        self.next = Some((table, record + 1));
        Some(table.entry(record))
    }
}

impl Segments {
    pub(crate) fn new(list: Vec<Arc<Segment>>, upto: Revision) -> Segments {
        let firsts = list.iter().map(|segment| segment.first()).collect();
        Segments { list: list.into(), firsts, upto, later: Arc::default() }
    }

    pub(crate) fn list(&self) -> &[Arc<Segment>] {
        &self.list
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.list.is_empty() && self.later.0.get().is_none()
    }

    pub(crate) fn upto(&self) -> Revision {
        self.upto
    }

    /// Returns the position of a change in the list: segment and record.
    pub(crate) fn position(&self, change: Change) -> Option<(usize, usize)> {
        if self.upto < change.revision {
            return None;
        }
        let at = self.firsts.partition_point(|first| *first <= change).checked_sub(1)?;
        Some((at, self.list[at].find(change)?))
    }

    pub(crate) fn cursor(&self) -> Cursor<'_> {
        Cursor { segments: self, next: None }
    }

    /// Returns the segment and the record of a change, if it was saved.
    pub(crate) fn find(&self, change: Change) -> Option<(&Arc<Segment>, usize)> {
        if let Some((at, record)) = self.position(change) {
            return Some((&self.list[at], record));
        }
        self.added().find_map(|list| search(list, change))
    }

    fn added(&self) -> impl Iterator<Item = &Vec<Arc<Segment>>> {
        let saves = std::iter::successors(self.later.0.get(), |(_, later)| later.0.get());
        saves.map(|(added, _)| added)
    }

    /// Moves on to a new list, and lets all earlier views find the segments that a save has added.
    pub(crate) fn advance(&mut self, next: Segments, added: Vec<Arc<Segment>>) {
        let is_first = self.later.0.set((added, Arc::clone(&next.later))).is_ok();
        assert!(is_first, "a store has two writers");
        *self = next;
    }

    /// Returns all segments so far, for another store that has the versions up to a revision.
    pub(crate) fn detach(&self, upto: Revision) -> Segments {
        let mut list = self.list.to_vec();
        for added in self.added().filter(|added| !added.is_empty()) {
            // The first save of a store writes all versions again.
            list.retain(|segment| segment.first() < added[0].first());
            list.extend_from_slice(added);
        }
        Segments::new(list, upto)
    }
}
