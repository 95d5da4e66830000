//! Immutable views of the store at one moment.

mod hash_kv;

use std::fmt;

use triomphe::Arc;

pub use self::hash_kv::{CompactionHash, ContentHashes, HashKv, Other};
use crate::key_range::KeyRange;
use crate::log::{Log, Side};
use crate::meta::{Meta, Stored};
use crate::offers::Offers;
use crate::retained::is_kept;
use crate::revision::{Change, Revision};
use crate::segment::{Segment, Segments, Unreadable};
use crate::slot::Slot;
use crate::tree::{Probe, Tree};
use crate::version::Version;

/// The store at one moment: all keys and values, and the history that was kept then.
///
/// A clone copies a few pointers and can be read on any thread. **A view keeps everything alive
/// that is written after it**, so it must not be held for long.
///
/// Invariant: `live` has the slot of each existing key, and `deleted` that of each other key with a
/// tombstone in the log. The log has everything written at the compacted revision or later.
#[derive(Clone)]
pub struct View {
    pub(crate) live: Tree<Slot>,
    pub(crate) deleted: Tree<Slot>,
    pub(crate) log: Log,
    pub(crate) segments: Segments,
    pub(crate) offers: Offers,
    pub(crate) revision: Revision,
    pub(crate) compacted: Option<Revision>,
    pub(crate) digest: u64,
    pub(crate) live_bytes: usize,
    /// The sum of [`long_key_bytes`] for all existing keys.
    pub(crate) long_key_bytes: usize,
    pub(crate) past_bytes: usize,
    pub(crate) past_versions: usize,
    /// Hashes from before the last compactions, oldest first.
    pub(crate) compactions: Arc<Vec<CompactionHash>>,
}

/// Reasons why a read fails. All members refuse a revision for the same reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// The requested revision is below this one, up to which the history is compacted.
    Compacted(Revision),
    /// The requested revision is in the future: the store is at this one.
    Future(Revision),
    /// The read needs a value that this member cannot read from its disk.
    Unreadable(Unreadable),
}

impl From<Unreadable> for ReadError {
    fn from(lost: Unreadable) -> ReadError {
        ReadError::Unreadable(lost)
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReadError::Compacted(revision) => {
                write!(f, "the history is compacted up to revision {revision}")
            }
            ReadError::Future(revision) => write!(f, "the store is only at revision {revision}"),
            ReadError::Unreadable(lost) => lost.fmt(f),
        }
    }
}

impl std::error::Error for ReadError {}

/// Numbers and sizes of the versions in a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sizes {
    /// Number of existing keys.
    pub keys: usize,
    /// Number of versions in addition to the latest ones of existing keys.
    pub past_versions: usize,
    /// Size of the latest versions of existing keys in bytes. Equal on all members.
    pub live_bytes: usize,
    /// Size of all other versions in bytes. It depends on the progress of this member's compaction,
    /// so replicated state must not depend on it.
    pub past_bytes: usize,
}

/// Returns the room that the deletion of a long key needs, in bytes. A revision cannot be divided,
/// so its tombstones, its backup and its replay each copy all its keys. The share of a second index
/// has room for those of a usual length.
pub(crate) fn long_key_bytes(key: &[u8]) -> usize {
    2 * key.len().saturating_sub(80)
}

impl View {
    pub(crate) fn empty() -> View {
        View {
            live: Tree::new(),
            deleted: Tree::new(),
            log: Log::new(),
            segments: Segments::default(),
            offers: Offers::default(),
            revision: Revision::FIRST,
            compacted: None,
            digest: 0,
            live_bytes: 0,
            long_key_bytes: 0,
            past_bytes: 0,
            past_versions: 0,
            compactions: Arc::default(),
        }
    }

    /// Returns the revision of the last transaction that changed anything.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Returns the revision up to which the history is compacted, or `None` if it never was. This
    /// revision itself can still be read and watched from.
    pub fn compacted(&self) -> Option<Revision> {
        self.compacted
    }

    /// Returns a hash of all changes since the store was empty, in order. Members with the same
    /// history have the same digest, independent of compaction.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Returns the numbers and sizes of the versions in the view.
    pub fn sizes(&self) -> Sizes {
        let versions = self.live.len() + self.past_versions;
        assert!(self.log.len() <= versions, "the log has more than {versions} versions");
        Sizes {
            keys: self.live.len(),
            past_versions: self.past_versions,
            live_bytes: self.live_bytes,
            past_bytes: self.past_bytes,
        }
    }

    /// Returns the latest version of a key, if the key exists.
    pub fn get(&self, key: &[u8]) -> Option<Version> {
        let slot = self.live.get(Probe::key(key))?;
        Some(self.version(slot, self.log.find_used(slot, self.log.end())))
    }

    /// Iterates over the keys that are attached to a lease, with the numbers of their versions.
    pub fn leased(&self) -> impl Iterator<Item = (&[u8], Meta)> {
        let slots = self.live.range(0..self.live.len());
        let all = slots.map(|slot| (slot.key(), self.log.meta(slot, self.log.end())));
        all.filter(|(_, meta)| meta.lease().is_some())
    }

    /// Returns the numbers of the latest version of a key, if the key exists.
    pub fn meta(&self, key: &[u8]) -> Option<Meta> {
        let slot = self.live.get(Probe::key(key))?;
        Some(self.log.meta(slot, self.log.end()))
    }

    /// Returns the version of a key at a revision, if the key existed then.
    ///
    /// # Errors
    ///
    /// The revision is below the compacted one, or in the future.
    pub fn get_at(&self, key: &[u8], revision: Revision) -> Result<Option<Version>, ReadError> {
        self.admit(revision)?;
        let found = self.slot(key).and_then(|slot| self.in_force(slot, self.end_of(revision)));
        Ok(found.map(|(slot, stored)| self.version(slot, stored)))
    }

    /// Returns the versions of a key up to a revision, newest first, with its deletions.
    pub fn versions(&self, key: &[u8], upto: Revision) -> impl Iterator<Item = Version> {
        // The version in force at the compacted revision may be older than that.
        let end = self.end_of(upto.max(self.compacted.unwrap_or_default()));
        self.slot(key).into_iter().flat_map(move |slot| {
            let history = self.history(slot, end).filter(move |it| it.meta.mod_revision() <= upto);
            history.map(|stored| self.version(slot, stored))
        })
    }

    /// Iterates over the keys at a revision. Unlike [`View::range`], it does not count them first.
    ///
    /// # Errors
    ///
    /// The revision is below the compacted one, or in the future.
    pub fn iter_at(
        &self,
        keys: KeyRange<'_>,
        revision: Revision,
    ) -> Result<impl Iterator<Item = Version>, ReadError> {
        self.admit(revision)?;
        Ok(self.all_at(keys, revision).map(|(slot, stored)| self.version(slot, stored)))
    }

    /// Iterates over the tombstones of the keys that do not exist now, in the order of keys. Some
    /// may be older than the compacted revision, while that compaction is in progress.
    pub fn tombstones(&self, keys: KeyRange<'_>) -> impl Iterator<Item = Version> {
        let slots = self.deleted.range(keys.ranks(&self.deleted));
        slots.map(|slot| self.version(slot, self.log.find(slot, self.log.end()).0))
    }

    /// Returns how many keys a read of this range has to process. Takes O(log n).
    pub fn versions_read(&self, keys: KeyRange<'_>, revision: Option<Revision>) -> usize {
        let live = keys.ranks(&self.live).len();
        let is_past = revision.is_some_and(|revision| revision < self.revision);
        if is_past { live + keys.ranks(&self.deleted).len() } else { live }
    }

    /// Returns whether any value may be cold by now.
    pub fn may_be_cold(&self) -> bool {
        !self.segments.is_empty()
    }

    /// Returns the segments that the store had at the time of the view, oldest first.
    pub fn segments(&self) -> &[std::sync::Arc<Segment>] {
        self.segments.list()
    }

    /// Checks that the view can be read at a revision.
    pub(crate) fn admit(&self, revision: Revision) -> Result<(), ReadError> {
        if revision > self.revision {
            return Err(ReadError::Future(self.revision));
        }
        match self.compacted {
            Some(compacted) if revision < compacted => Err(ReadError::Compacted(compacted)),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns the first row after a revision.
    pub(crate) fn end_of(&self, revision: Revision) -> u64 {
        if self.revision <= revision {
            return self.log.end();
        }
        self.log.position(Change::end_of(revision))
    }

    /// Returns the first row that is not compacted.
    pub(crate) fn first_kept(&self) -> u64 {
        self.log.position(self.compacted.map_or(Change::MIN, Change::first_of))
    }

    fn slot(&self, key: &[u8]) -> Option<&Slot> {
        self.live.get(Probe::key(key)).or_else(|| self.deleted.get(Probe::key(key)))
    }

    /// Iterates over the slots of the existing and the deleted keys in a range, in order.
    pub(crate) fn slots<'v>(
        &'v self,
        keys: KeyRange<'_>,
    ) -> impl Iterator<Item = &'v Slot> + use<'v> {
        let [mut live, mut deleted] =
            [&self.live, &self.deleted].map(|tree| tree.range(keys.ranks(tree)).peekable());
        std::iter::from_fn(move || {
            let next = live.peek();
            let first = deleted.next_if(|gone| next.is_none_or(|next| gone.key() < next.key()));
            first.or_else(|| live.next())
        })
    }

    /// Returns the put that was in force before a row, if there is one.
    pub(crate) fn in_force<'s>(&self, slot: &'s Slot, end: u64) -> Option<(&'s Slot, Stored)> {
        let (stored, _) = self.log.find(slot, end);
        (!stored.meta.is_tombstone()).then_some((slot, stored))
    }

    /// Iterates over the puts that were in force at a revision, in the order of keys.
    pub(crate) fn all_at<'v>(
        &'v self,
        keys: KeyRange<'_>,
        revision: Revision,
    ) -> impl Iterator<Item = (&'v Slot, Stored)> + use<'v> {
        let end = self.end_of(revision);
        self.slots(keys).filter_map(move |slot| self.in_force(slot, end))
    }

    /// Iterates over the versions of a key before a row, newest first, as far as they are kept.
    /// `end` must be after the compacted revision.
    pub(crate) fn history<'v>(
        &'v self,
        slot: &Slot,
        end: u64,
    ) -> impl Iterator<Item = Stored> + use<'v> {
        let mut next = Some((self.log.find(slot, end), None));
        std::iter::from_fn(move || {
            let ((stored, row), superseded) = next.take()?;
            if stored.is_absent() || !is_kept(&stored.meta, superseded, self.compacted) {
                return None;
            }
            let superseded = Some(stored.meta.mod_revision());
            next = (self.log.start() <= row).then(|| (self.log.before(row), superseded));
            Some(stored)
        })
    }

    /// Iterates over the versions that some rows wrote.
    pub(crate) fn written(&self, rows: std::ops::Range<u64>) -> impl Iterator<Item = Version> {
        self.log.rows(rows).map(|row| self.version(row.slot(), row.stored(Side::Own)))
    }

    /// Turns a version that is kept into the form for readers.
    pub(crate) fn version(&self, slot: &Slot, stored: Stored) -> Version {
        let Stored { meta, body } = stored;
        match body {
            Some(body) => Version::of_body(body),
            None if meta.is_tombstone() => {
                Version::of_fields(meta.word(), &meta.fields(slot.key()))
            }
            None => {
                let at = self.segments.find(meta.change());
                Version::cold(slot, meta, at.expect("only saved values are evicted"), &self.offers)
            }
        }
    }
}

impl fmt::Debug for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("View")
            .field("revision", &self.revision)
            .field("compacted", &self.compacted)
            .field("sizes", &self.sizes())
            .finish_non_exhaustive()
    }
}
