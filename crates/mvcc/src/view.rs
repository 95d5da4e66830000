//! Immutable views of the store at one moment.

mod hash_kv;

use std::fmt;

use triomphe::Arc;

pub use self::hash_kv::{CompactionHash, HashKv, Other};
use crate::key_range::KeyRange;
use crate::revision::{Change, Revision};
use crate::tree::{ByChange, ByKey, ByKeyAndChange, Probe, Tree};
use crate::version::Version;

/// The store at one moment: all keys and values, and the history that was kept then.
///
/// A clone copies four pointers and can be read on any thread.
///
/// Invariant: `live` has the latest version of each existing key, `past` has all other versions,
/// including every tombstone, and `log` has everything written at the compacted revision or later.
#[derive(Clone)]
pub struct View {
    pub(crate) live: Tree<ByKey>,
    pub(crate) past: Tree<ByKeyAndChange>,
    pub(crate) log: Tree<ByChange>,
    pub(crate) revision: Revision,
    pub(crate) compacted: Option<Revision>,
    pub(crate) digest: u64,
    pub(crate) live_bytes: usize,
    pub(crate) past_bytes: usize,
    /// Hashes from before the last compactions, oldest first.
    pub(crate) compactions: Arc<Vec<CompactionHash>>,
}

/// Reasons to refuse a read at a revision. All members refuse it for the same reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// The requested revision is below this one, up to which the history is compacted.
    Compacted(Revision),
    /// The requested revision is in the future: the store is at this one.
    Future(Revision),
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReadError::Compacted(revision) => {
                write!(f, "the history is compacted up to revision {revision}")
            }
            ReadError::Future(revision) => write!(f, "the store is only at revision {revision}"),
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

impl View {
    pub(crate) fn empty() -> View {
        View {
            live: Tree::new(),
            past: Tree::new(),
            log: Tree::new(),
            revision: Revision::FIRST,
            compacted: None,
            digest: 0,
            live_bytes: 0,
            past_bytes: 0,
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
        let versions = self.live.len() + self.past.len();
        assert!(self.log.len() <= versions, "the log has more than {versions} versions");
        Sizes {
            keys: self.live.len(),
            past_versions: self.past.len(),
            live_bytes: self.live_bytes,
            past_bytes: self.past_bytes,
        }
    }

    /// Returns the latest version of a key, if the key exists.
    pub fn get(&self, key: &[u8]) -> Option<&Version> {
        self.live.get(Probe::key(key)).map(|entry| &entry.0)
    }

    /// Returns the version of a key at a revision, if the key existed then.
    ///
    /// # Errors
    ///
    /// The revision is below the compacted one, or in the future.
    pub fn get_at(&self, key: &[u8], revision: Revision) -> Result<Option<&Version>, ReadError> {
        self.admit(revision)?;
        Ok(self.version_at(key, revision))
    }

    /// Returns the versions of a key up to a revision, newest first, with its deletions.
    pub fn versions<'v>(
        &'v self,
        key: &'v [u8],
        upto: Revision,
    ) -> impl Iterator<Item = &'v Version> {
        let live = self.get(key).filter(|version| version.mod_revision() <= upto);
        let end = self.past.rank(Probe { key, change: Change::end_of(upto) });
        let past = self.past.range(self.past.rank(Probe::key(key))..end).rev();
        live.into_iter().chain(past.map(|entry| &entry.0))
    }

    /// Returns how many versions a read of this range has to process. Takes O(log n).
    pub fn versions_read(&self, keys: KeyRange<'_>, revision: Option<Revision>) -> usize {
        let live = keys.ranks(&self.live).len();
        let is_past = revision.is_some_and(|revision| revision < self.revision);
        if is_past { live + keys.ranks(&self.past).len() } else { live }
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

    pub(crate) fn version_at(&self, key: &[u8], revision: Revision) -> Option<&Version> {
        if let Some(version) = self.get(key)
            && version.mod_revision() <= revision
        {
            return Some(version);
        }
        let behind = self.past.rank(Probe { key, change: Change::end_of(revision) });
        let version = &self.past.nth(behind.checked_sub(1)?)?.0;
        (version.key() == key && !version.is_tombstone()).then_some(version)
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
