//! Building a store from the records of etcd's database, which are sorted by change.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use crate::changes::Changes;
use crate::encoding::KeyValue;
use crate::meta::{Kind, word_of};
use crate::revision::{Change, Revision};
use crate::segment::{Gatherer, Placed, SegmentFile, Segments, Unreadable};
use crate::store::{ByChange, Gaps, Store};
use crate::version::{Resident, encode};

/// Why records are refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordsError {
    /// The value of the record of this change is invalid.
    Record(Change),
    /// The records contradict each other.
    Contradiction(&'static str),
    /// A record cannot be read a second time.
    Unreadable(Unreadable),
}

impl fmt::Display for RecordsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecordsError::Record(Change { revision, sub }) => {
                write!(f, "the record of revision {revision}, change {sub}, is invalid")
            }
            RecordsError::Contradiction(what) => f.write_str(what),
            RecordsError::Unreadable(lost) => lost.fmt(f),
        }
    }
}

impl std::error::Error for RecordsError {}

impl From<Unreadable> for RecordsError {
    fn from(lost: Unreadable) -> RecordsError {
        RecordsError::Unreadable(lost)
    }
}

/// Builds a store from the records of etcd's database, in no more memory than the store takes. Keys
/// keep their create revisions and versions.
pub struct Records {
    builder: ByChange,
    /// The places of the values, if they stay in the database.
    cold: Option<Gatherer>,
    /// The puts that lose their leases.
    detached: BTreeSet<Change>,
    last: Option<Change>,
    /// The digest of the records, and whether the store has exactly these.
    digest: u64,
    is_unchanged: bool,
    scratch: Vec<u8>,
}

impl fmt::Debug for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Records").field("last", &self.last).finish_non_exhaustive()
    }
}

impl Records {
    /// Begins a store. With the database's `file`, it reads its values there, so that file must not
    /// change. The puts of the `detached` changes lose their leases.
    pub fn new(
        compacted: Option<Revision>,
        file: Option<Arc<dyn SegmentFile>>,
        detached: BTreeSet<Change>,
    ) -> Records {
        Records {
            builder: ByChange::new(Revision(u64::MAX), compacted, 0),
            cold: file.map(|file| Gatherer::new(vec![file], usize::MAX)),
            is_unchanged: detached.is_empty(),
            detached,
            last: None,
            digest: 0,
            scratch: Vec::new(),
        }
    }

    /// Adds a record: the encoded `mvccpb.KeyValue` of a put, or only with the key for a deletion.
    /// With its offset in the database, its value is cold.
    ///
    /// # Errors
    ///
    /// The encoding is invalid or belongs to another change, or the record contradicts the others.
    pub fn push(
        &mut self,
        change: Change,
        kind: Kind,
        encoded: &[u8],
        offset: Option<u64>,
    ) -> Result<(), RecordsError> {
        let invalid = RecordsError::Record(change);
        let fields = KeyValue::decode(encoded).ok_or(invalid)?;
        let is_its = match kind {
            Kind::Put => fields.mod_revision == change.revision.0,
            // etcd stores only the key.
            Kind::Delete => fields == KeyValue { key: fields.key, ..KeyValue::default() },
        };
        if fields.key.is_empty() || !is_its || i32::try_from(change.sub).is_err() {
            return Err(invalid);
        }
        if Some(change) <= self.last.replace(change) {
            return Err(RecordsError::Contradiction("records are out of order"));
        }
        let is_detached = self.detached.contains(&change);
        let lease = if is_detached { 0 } else { fields.lease };
        let fields = KeyValue { mod_revision: change.revision.0, lease, ..fields };
        let mut stored;
        (stored, self.digest) =
            encode(word_of(change.sub, kind), &fields, self.digest, &mut self.scratch);
        if let (Some(cold), Some(offset), Kind::Put) = (&mut self.cold, offset, kind)
            && !is_detached
            && cold.push(Placed::of(change, encoded).moved(0, offset))
        {
            stored.body = None;
        }
        let dropped = self.builder.add_version(fields.key, stored, Gaps::Compacted);
        self.is_unchanged &= dropped.map_err(RecordsError::Contradiction)? == [None; 2];
        Ok(())
    }

    /// Returns the store, without the records that a compaction should have removed.
    ///
    /// # Errors
    ///
    /// A record is later than the revision, or the file fails.
    pub fn finish(self, revision: Revision) -> Result<Store, RecordsError> {
        if self.last.is_some_and(|last| revision < last.revision) {
            return Err(RecordsError::Contradiction("a record is later than the revision"));
        }
        let segments = Segments::new(self.cold.map(Gatherer::finish).unwrap_or_default(), revision);
        let mut store = self.builder.finish_unsaved(segments, revision);
        // The true digest includes changes that are gone. This one is the same on all members that
        // read the same records.
        store.now.digest = if self.is_unchanged { self.digest } else { digest_of(&store)? };
        Ok(store)
    }
}

/// Reads all versions of a store, and returns their digest.
fn digest_of(store: &Store) -> Result<u64, Unreadable> {
    let (changes, mut scratch) = (Changes::of(store.view()), Vec::new());
    let mut versions = Resident::stream(changes.iter_from(0));
    versions.try_fold(0, |digest, version| Ok(version?.hash(digest, &mut scratch)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_range::KeyRange;
    use crate::view::View;

    /// Returns a store with a history, compacted at revision 4 if wanted.
    fn store(is_compacted: bool) -> Store {
        let mut store = Store::new();
        for (key, value) in [("a", "1"), ("b", "2"), ("a", "3"), ("c", "4"), ("a", "5")] {
            let mut transaction = store.write();
            transaction.put(key.as_bytes(), value.as_bytes(), Some(7));
            let _committed = transaction.commit();
        }
        let mut transaction = store.write();
        transaction.delete(KeyRange::Single(b"c"));
        let _committed = transaction.commit();
        if is_compacted {
            store.compact(Revision(4)).unwrap();
        }
        store
    }

    fn records(store: &Store, compacted: Option<Revision>, detached: &[Change]) -> Records {
        let mut records = Records::new(compacted, None, detached.iter().copied().collect());
        for version in Changes::of(store.view()).iter_from(0) {
            let version = version.load().unwrap();
            records.push(version.change(), version.kind(), version.record(), None).unwrap();
        }
        records
    }

    #[test]
    fn store_is_equal_to_the_one_whose_changes_were_recorded() {
        for is_compacted in [false, true] {
            let store = store(is_compacted);
            let view = store.now();
            let again = records(&store, view.compacted(), &[]).finish(view.revision()).unwrap();
            // The hash at the compacted revision itself is remembered from before.
            for revision in 5..=7 {
                let hash = |view: &View| view.hash_kv(Some(Revision(revision)));
                assert_eq!(hash(again.now()), hash(view), "revision {revision}, {is_compacted}");
            }
            let version = again.now().get(b"a").unwrap();
            assert_eq!((version.create_revision(), version.version()), (Revision(2), 3));
        }
    }

    #[test]
    fn what_a_compaction_left_behind_is_dropped_and_lost_leases_are_cleared() {
        let store = store(false);
        let leased: Vec<Change> = store.now().leased().map(|(_, meta)| meta.change()).collect();
        assert_eq!(leased.len(), 2, "a and b");
        let again = records(&store, Some(Revision(6)), &leased).finish(Revision(9)).unwrap();
        assert_eq!(again.now().revision(), Revision(9));
        assert_eq!(again.now().sizes().past_versions, 2, "c and its deletion");
        assert_eq!(again.now().get(b"a").unwrap().lease(), None);
    }

    #[test]
    fn contradictions_are_refused() {
        let mut records = records(&store(false), None, &[]);
        let change = Change { revision: Revision(8), sub: 0 };
        for encoded in [&[][..], &[0x0a, 1, b'a'], &[0x0a, 1, b'a', 0x18, 7], &[1, 2, 3]] {
            let refused = records.push(change, Kind::Put, encoded, None);
            assert_eq!(refused, Err(RecordsError::Record(change)), "{encoded:?}");
        }
        let refused = records.finish(Revision(5)).unwrap_err();
        assert!(matches!(refused, RecordsError::Contradiction(_)), "{refused}");
    }
}
