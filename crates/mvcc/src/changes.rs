//! All changes that a store still has, in the order in which they were made.

use std::fmt;

use crate::key_range::KeyRange;
use crate::revision::{Change, Revision};
use crate::slot::Slot;
use crate::version::Version;
use crate::view::View;

/// The changes of a view, in order. Of those before the compacted revision, only the puts that were
/// still in force there are left.
pub struct Changes {
    view: View,
    /// The changes before the compacted revision, each with its key.
    older: Vec<(Change, Slot)>,
    /// The first row that is not before the compacted revision.
    log_from: u64,
}

impl Changes {
    /// Lists the changes of a view. Takes time and memory for each key that existed at the
    /// compacted revision.
    pub fn of(view: View) -> Changes {
        let mut older = Vec::new();
        if let Some(compacted) = view.compacted {
            let all = view.all_at(KeyRange::all(), compacted);
            let before = all.filter(|(_, stored)| stored.meta.mod_revision() < compacted);
            older.extend(before.map(|(slot, stored)| (stored.meta.change(), slot.clone())));
        }
        older.sort_unstable_by_key(|(change, _)| *change);
        Changes { log_from: view.first_kept(), view, older }
    }

    /// Returns the number of changes.
    pub fn len(&self) -> usize {
        let newer = usize::try_from(self.view.log.end() - self.log_from);
        self.older.len() + newer.expect("the rows are in memory")
    }

    /// Returns whether there are no changes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the revision of the last change.
    pub fn last(&self) -> Option<Revision> {
        Some(self.iter_from(self.len().checked_sub(1)?).next()?.mod_revision())
    }

    /// Returns whether a change before the compacted revision is one of these.
    pub(crate) fn has_older(&self, change: Change) -> bool {
        self.older.binary_search_by_key(&change, |(older, _)| *older).is_ok()
    }

    /// Returns the version that a change wrote, if it is one of these.
    pub fn find(&self, change: Change) -> Option<Version> {
        let older = self.older.partition_point(|(older, _)| *older < change);
        let newer = self.view.log.position(change).saturating_sub(self.log_from);
        let found = self.iter_from(older + usize::try_from(newer).ok()?).next();
        found.filter(|found| found.change() == change)
    }

    /// Iterates over the changes, from the one at this position on. They may be cold.
    pub fn iter_from(&self, at: usize) -> impl Iterator<Item = Version> {
        let Changes { view, older, log_from } = self;
        let begin = log_from + at.saturating_sub(older.len()) as u64;
        let older = older[at.min(older.len())..].iter();
        let older = older.map(|(_, slot)| view.version(slot, view.log.find(slot, *log_from).0));
        older.chain(view.written(begin..view.log.end()))
    }
}

impl fmt::Debug for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Changes").field("len", &self.len()).finish_non_exhaustive()
    }
}
