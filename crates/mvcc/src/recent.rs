//! The keys of recent revisions. They make it fast to list keys in pages at one revision: without
//! them, each page would have to count the keys of the whole range.

use std::collections::VecDeque;
use std::fmt;

use crate::counts::Counts;
use crate::key_range::KeyRange;
use crate::offers::Offers;
use crate::range::{RangeRequest, RangeResult};
use crate::revision::Revision;
use crate::slot::Slot;
use crate::tree::Tree;
use crate::view::{ReadError, View};

/// The trees of existing keys of some revisions of one store, without its history.
///
/// Each tree keeps the nodes alive that creations and deletions have changed since: about 5 KiB for
/// each among a million keys. So push only views that clients may read again.
///
/// The revisions ascend.
#[derive(Clone, Default)]
pub struct RecentViews {
    roots: VecDeque<(Revision, Keys)>,
    /// For the revisions without a tree.
    counts: Counts,
}

/// The slots of the keys at one revision. They fit only the log of their own store.
#[derive(Clone)]
struct Keys {
    live: Tree<Slot>,
    store: Offers,
}

impl RecentViews {
    /// Adds the keys of a view, if it is newer than all others.
    pub fn push(&mut self, view: &View) {
        if self.roots.back().is_none_or(|(newest, _)| *newest < view.revision) {
            let keys = Keys { live: view.live.clone(), store: view.offers.clone() };
            self.roots.push_back((view.revision, keys));
        }
    }

    /// Keeps at most `len_max` revisions, and none before `first`. Returns the others, if there are
    /// any, because freeing their memory may take long.
    pub fn trim(&mut self, first: Revision, len_max: usize) -> Option<RecentViews> {
        let old = self.roots.partition_point(|(revision, _)| *revision < first);
        let old = old.max(self.roots.len().saturating_sub(len_max));
        (old > 0).then(|| RecentViews {
            roots: self.roots.drain(..old).collect(),
            counts: Counts::default(),
        })
    }

    /// Returns a copy with only this revision, so that its reader need not block others.
    pub fn excerpt(&self, revision: Revision) -> RecentViews {
        let root = self.find(revision).map(|keys| (revision, keys.clone()));
        RecentViews { roots: root.into_iter().collect(), counts: self.counts.clone() }
    }

    /// Returns whether the tree of a revision is available, so that keys at that revision are
    /// counted in O(log n).
    pub fn remembers(&self, revision: Revision) -> bool {
        self.find(revision).is_some()
    }

    /// Returns how many keys are visited for the first `limit` of a range at a past revision.
    pub fn versions_read(
        &self,
        view: &View,
        keys: KeyRange<'_>,
        past: Revision,
        limit: usize,
    ) -> usize {
        match self.find(past) {
            Some(found) => keys.ranks(&found.live).len().min(limit),
            None => self.counts.versions_read(view, keys, past, limit),
        }
    }

    /// Returns the same result as [`View::range`], but faster if the tree of the requested revision
    /// is available, or an earlier page was counted.
    ///
    /// # Errors
    ///
    /// As [`View::range`].
    pub fn range(&self, view: &View, request: &RangeRequest<'_>) -> Result<RangeResult, ReadError> {
        let revision = request.revision.unwrap_or(view.revision);
        let found = self.find(revision);
        match found.filter(|keys| keys.store.is_same(&view.offers)) {
            Some(keys) => view.range_with(Some(&keys.live), request),
            None if revision < view.revision => self.counts.range(view, request, revision),
            None => view.range(request),
        }
    }

    fn find(&self, revision: Revision) -> Option<&Keys> {
        let at = self.roots.binary_search_by_key(&revision, |(revision, _)| *revision).ok()?;
        Some(&self.roots[at].1)
    }
}

impl fmt::Debug for RecentViews {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.roots.iter().map(|(revision, _)| revision)).finish()
    }
}
