//! Range requests and their results.

mod by_value;

use std::cmp::Ordering;
use std::collections::BinaryHeap;
use std::num::NonZeroUsize;

use crate::key_range::KeyRange;
use crate::meta::Meta;
use crate::revision::Revision;
use crate::segment::Unreadable;
use crate::slot::{PREFETCHED, Slot, prefetch};
use crate::touch::touch_all;
use crate::tree::{Probe, Tree};
use crate::version::Version;
use crate::view::{ReadError, View};

/// A request to read a range of keys.
#[derive(Clone, Copy, Debug)]
pub struct RangeRequest<'a> {
    /// The keys to read.
    pub keys: KeyRange<'a>,
    /// The revision to read at; `None` for the current one.
    pub revision: Option<Revision>,
    /// Maximum number of versions to return; `None` for no limit.
    pub limit: Option<NonZeroUsize>,
    /// Whether to return versions or only their number.
    pub answer: Answer,
    /// The field to sort by.
    pub target: SortTarget,
    /// Sort direction. `None` means the order of keys. If `target` is not the key, `None` works as
    /// in etcd: the first `limit` versions and the next one, in the order of keys, are sorted by
    /// `target` in ascending order, and then the last is cut off.
    pub order: Option<SortOrder>,
    /// Bounds on the revisions of the returned versions.
    pub filter: Filter,
}

/// What a range request returns. There is no variant for keys without values, because it would cost
/// the same: a server sends [`Version::encoded_key_only`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The versions and the number of keys.
    Versions,
    /// Only the number of keys.
    Count,
}

/// The field to sort versions by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SortTarget {
    /// The key.
    Key,
    /// The number of writes since the key was created.
    Version,
    /// The revision at which the key was created.
    CreateRevision,
    /// The revision of the last write.
    ModRevision,
    /// The value.
    Value,
}

/// Sort direction. Versions with equal fields stay in the order of their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SortOrder {
    /// Smallest first.
    Ascending,
    /// Largest first.
    Descending,
}

/// Inclusive bounds on revisions; `None` for no bound. They affect which versions are returned, but
/// not the count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// Smallest revision of the last write.
    pub mod_revision_min: Option<Revision>,
    /// Largest revision of the last write.
    pub mod_revision_max: Option<Revision>,
    /// Smallest revision of the creation.
    pub create_revision_min: Option<Revision>,
    /// Largest revision of the creation.
    pub create_revision_max: Option<Revision>,
}

/// The result of a range request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeResult {
    /// The view's current revision, independent of the requested one.
    pub revision: Revision,
    /// Number of keys in the range at the requested revision, independent of limit and filter.
    pub count: usize,
    /// Whether the limit omitted versions.
    pub more: bool,
    /// The versions, sorted.
    pub versions: Vec<Version>,
}

impl<'a> RangeRequest<'a> {
    /// Returns a request for all versions in a range at the current revision.
    pub fn of(keys: KeyRange<'a>) -> RangeRequest<'a> {
        RangeRequest {
            keys,
            revision: None,
            limit: None,
            answer: Answer::Versions,
            target: SortTarget::Key,
            order: None,
            filter: Filter::default(),
        }
    }

    /// Returns how many versions to read in the order of keys: one more than the limit, to find out
    /// whether there are more, or all if they must be filtered or sorted.
    pub(crate) fn needed(&self) -> usize {
        let in_key_order = match (self.target, self.order) {
            (_, None) | (SortTarget::Key, Some(_)) => true,
            (_, Some(_)) => false,
        };
        match self.limit {
            Some(limit) if in_key_order && self.filter == Filter::default() => {
                limit.get().saturating_add(1)
            }
            Some(_) | None => usize::MAX,
        }
    }

    pub(crate) fn sorts_backwards(&self) -> bool {
        self.target == SortTarget::Key && self.order == Some(SortOrder::Descending)
    }

    /// Filters, sorts and truncates the versions. Returns whether the limit omitted any. The
    /// versions must be in the order of their keys, or in reverse order if that was requested.
    pub(crate) fn finish(&self, versions: &mut Vec<Version>) -> Result<bool, Unreadable> {
        if self.filter != Filter::default() {
            versions.retain(|version| self.filter.admits(&version.meta()));
        }
        if self.target == SortTarget::Value && versions.iter().any(Version::is_cold) {
            by_value::sort(versions, self.order.unwrap_or(SortOrder::Ascending))?;
        } else if self.target != SortTarget::Key {
            match self.order {
                None | Some(SortOrder::Ascending) => {
                    versions.sort_by(|a, b| self.target.compare(a, b));
                }
                Some(SortOrder::Descending) => versions.sort_by(|a, b| self.target.compare(b, a)),
            }
        }
        let limit = self.limit.map_or(usize::MAX, NonZeroUsize::get);
        let more = limit < versions.len();
        versions.truncate(limit);
        if limit < versions.capacity() / 2 {
            // A transaction keeps the results of all its ranges.
            versions.shrink_to_fit();
        }
        Ok(more)
    }
}

impl SortTarget {
    fn compare(self, a: &Version, b: &Version) -> Ordering {
        match self {
            SortTarget::Key => a.key().cmp(b.key()),
            SortTarget::Version => a.version().cmp(&b.version()),
            SortTarget::CreateRevision => a.create_revision().cmp(&b.create_revision()),
            SortTarget::ModRevision => a.mod_revision().cmp(&b.mod_revision()),
            SortTarget::Value => a.value().cmp(&b.value()),
        }
    }
}

impl Filter {
    fn admits(&self, version: &Meta) -> bool {
        let between = |revision, min: Option<Revision>, max: Option<Revision>| {
            min.is_none_or(|min| min <= revision) && max.is_none_or(|max| revision <= max)
        };
        between(version.mod_revision(), self.mod_revision_min, self.mod_revision_max)
            && between(
                version.create_revision(),
                self.create_revision_min,
                self.create_revision_max,
            )
    }
}

impl View {
    /// Reads a range of keys. The versions may be cold. **Sorting by value waits for the disk**,
    /// and reads all values of the range.
    ///
    /// At the view's current revision, counting keys and finding the first one take O(log n). At an
    /// earlier revision, both take time proportional to the range, even with a small limit.
    /// [`crate::RecentViews`] makes this faster for recent revisions.
    ///
    /// # Errors
    ///
    /// The revision is below the compacted one, or in the future, or a value to sort by cannot be
    /// read.
    pub fn range(&self, request: &RangeRequest<'_>) -> Result<RangeResult, ReadError> {
        let is_now = request.revision.is_none_or(|revision| revision == self.revision);
        self.range_with(is_now.then_some(&self.live), request)
    }

    /// Returns the numbers of the current versions in a range, in the order of keys, from the one
    /// at position `first` on. It touches no value, and skips in O(log n).
    pub fn metas(&self, keys: KeyRange<'_>, first: usize) -> impl Iterator<Item = Meta> {
        let ranks = keys.ranks(&self.live);
        let ranks = ranks.start.saturating_add(first).min(ranks.end)..ranks.end;
        let [mut ahead, slots] = [(); 2].map(|()| self.live.range(ranks.clone()));
        let end = self.end_of(self.revision);
        slots.enumerate().map(move |(at, slot)| {
            if at.is_multiple_of(PREFETCHED) {
                touch_all(ahead.by_ref().take(PREFETCHED).map(Slot::holders));
            }
            self.log.meta(slot, end)
        })
    }

    /// Reads a range. `live` has the keys that existed at the requested revision, if that is known.
    pub(crate) fn range_with(
        &self,
        live: Option<&Tree<Slot>>,
        request: &RangeRequest<'_>,
    ) -> Result<RangeResult, ReadError> {
        let revision = request.revision.unwrap_or(self.revision);
        self.admit(revision)?;
        let end = self.end_of(revision);
        let reads_all =
            request.needed() == usize::MAX || (live.is_none() && request.sorts_backwards());
        let selects =
            reads_all && request.answer == Answer::Versions && request.target != SortTarget::Value;
        let (count, mut versions) = match (live, request.limit.filter(|_| selects)) {
            (Some(live), Some(limit)) => {
                self.select(live.range(request.keys.ranks(live)), request, limit, end)
            }
            (None, Some(limit)) => self.select(self.slots(request.keys), request, limit, end),
            (Some(live), None) => self.range_of(live, request, end),
            (None, None) => self.range_then(request, revision),
        };
        let more = request.finish(&mut versions)?;
        Ok(RangeResult { revision: self.revision, count, more, versions })
    }

    /// Counts the keys, and returns one version more than the limit, in the requested order. Locks
    /// and elections ask for the first of a long queue, so only the numbers of the others are read.
    fn select<'s>(
        &self,
        slots: impl Iterator<Item = &'s Slot>,
        request: &RangeRequest<'_>,
        limit: NonZeroUsize,
        end: u64,
    ) -> (usize, Vec<Version>) {
        let (mut count, mut best, mut kept) = (0, BinaryHeap::new(), Vec::new());
        for slot in slots {
            let meta = self.log.meta(slot, end);
            count += usize::from(!meta.is_tombstone());
            if meta.is_tombstone() || !request.filter.admits(&meta) {
                continue;
            }
            let field = match request.target {
                SortTarget::Key | SortTarget::Value => count as u64,
                SortTarget::Version => meta.version(),
                SortTarget::CreateRevision => meta.create_revision().0,
                SortTarget::ModRevision => meta.mod_revision().0,
            };
            let is_descending = request.order == Some(SortOrder::Descending);
            let rank = (if is_descending { !field } else { field }, count);
            if kept.len() <= limit.get() {
                best.push((rank, kept.len()));
                kept.push(slot);
            } else if let Some(mut worst) = best.peek_mut().filter(|worst| rank < worst.0) {
                worst.0 = rank;
                kept[worst.1] = slot;
            }
        }
        let slots = best.into_sorted_vec().into_iter().map(|(_, at)| kept[at]);
        (count, slots.map(|slot| self.version(slot, self.log.find(slot, end).0)).collect())
    }

    fn range_of(
        &self,
        live: &Tree<Slot>,
        request: &RangeRequest<'_>,
        end: u64,
    ) -> (usize, Vec<Version>) {
        if let KeyRange::Single(key) = request.keys {
            let slot = live.get(Probe::key(key));
            let wanted = slot.filter(|_| request.answer == Answer::Versions);
            let version = wanted.map(|slot| self.version(slot, self.log.find_used(slot, end)));
            return (usize::from(slot.is_some()), version.into_iter().collect());
        }
        let ranks = request.keys.ranks(live);
        let count = ranks.len();
        let len = match request.answer {
            Answer::Count => 0,
            Answer::Versions => request.needed().min(count),
        };
        let first = if request.sorts_backwards() { ranks.end - len } else { ranks.start };
        let [mut ahead, slots] = [(); 2].map(|()| live.range(first..first + len));
        let mut versions = Vec::with_capacity(len);
        for slot in slots {
            if versions.len().is_multiple_of(PREFETCHED) {
                prefetch(&mut ahead);
            }
            versions.push(self.version(slot, self.log.find(slot, end).0));
        }
        if request.sorts_backwards() {
            versions.reverse();
        }
        (count, versions)
    }

    fn range_then(&self, request: &RangeRequest<'_>, revision: Revision) -> (usize, Vec<Version>) {
        let mut count = 0;
        let mut versions = Vec::new();
        let needed = if request.sorts_backwards() { usize::MAX } else { request.needed() };
        for (slot, stored) in self.all_at(request.keys, revision) {
            count += 1;
            if request.answer == Answer::Versions && versions.len() < needed {
                versions.push(self.version(slot, stored));
            }
        }
        if request.sorts_backwards() {
            versions.reverse();
        }
        (count, versions)
    }
}
