//! Building a store from the records of etcd's database, which are sorted by change.

use std::fmt;
use std::sync::Arc;

use crate::changes::Changes;
use crate::encoding::KeyValue;
use crate::meta::{Kind, Stored, word_of};
use crate::retained::is_kept;
use crate::revision::{Change, Revision};
use crate::segment::{Placed, SegmentFile, Unreadable, scattered};
use crate::store::{ByKey, Store};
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

/// Collects the records of etcd's database. Keys keep their create revisions and versions.
#[derive(Default)]
pub struct Records {
    /// The database, if values stay there.
    file: Option<Arc<dyn SegmentFile>>,
    records: Vec<Record>,
    /// The digest of the records in the order in which they came.
    digest: u64,
    scratch: Vec<u8>,
}

struct Record {
    key: Box<[u8]>,
    stored: Stored,
    /// Where it is in the file, if its value is not in memory.
    placed: Option<Placed>,
}

impl fmt::Debug for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Records").field("len", &self.records.len()).finish_non_exhaustive()
    }
}

impl Records {
    /// Begins a store that reads its values from the database. That file must not change.
    pub fn in_file(file: Arc<dyn SegmentFile>) -> Records {
        Records { file: Some(file), ..Records::default() }
    }

    /// Adds a record: the encoded `mvccpb.KeyValue` of a put, or only with the key for a deletion.
    /// With its offset in the file of [`Records::in_file`], its value is cold.
    ///
    /// # Errors
    ///
    /// The encoding is invalid, or belongs to another change.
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
        let fields = KeyValue { mod_revision: change.revision.0, ..fields };
        let mut stored;
        (stored, self.digest) =
            encode(word_of(change.sub, kind), &fields, self.digest, &mut self.scratch);
        let offset = offset.filter(|_| self.file.is_some() && kind == Kind::Put);
        let placed = offset.map(|offset| Placed::of(change, encoded).moved(0, offset));
        stored.body = stored.body.filter(|_| placed.is_none());
        self.records.push(Record { key: fields.key.into(), stored, placed });
        Ok(())
    }

    /// Builds the store. Records that a compaction should have removed are dropped. Keys whose
    /// lease does not exist are detached from it; their number is returned.
    ///
    /// # Errors
    ///
    /// The records contradict each other or the revisions, or the file fails.
    pub fn finish(
        self,
        revision: Revision,
        compacted: Option<Revision>,
        has_lease: impl Fn(i64) -> bool,
    ) -> Result<(Store, usize), RecordsError> {
        let Records { file, mut records, digest, mut scratch } = self;
        let change = |record: &Record| record.stored.meta.change();
        let mut is_unchanged = records.is_sorted_by_key(change);
        records.sort_unstable_by(|a, b| (&a.key, change(a)).cmp(&(&b.key, change(b))));
        let mut builder = ByKey::new(revision, compacted, 0);
        let (mut detached, mut cold) = (0, Vec::new());
        let mut records = records.into_iter().peekable();
        while let Some(mut record) = records.next() {
            let next = records.peek().filter(|next| next.key == record.key);
            let (meta, next) = (record.stored.meta, next.map(|next| change(next).revision));
            if !is_kept(&meta, next, compacted) {
                is_unchanged = false;
                continue;
            }
            if next.is_none() && meta.lease().is_some_and(|lease| !has_lease(lease)) {
                (detached, is_unchanged) = (detached + 1, false);
                record.detach(file.as_deref(), &mut scratch)?;
            }
            cold.extend(record.placed);
            builder.add(&record.key, record.stored).map_err(RecordsError::Contradiction)?;
        }
        drop(records);
        let segments = scattered(Vec::from_iter(file), cold, usize::MAX);
        builder.read_from(segments.ok_or(RecordsError::Contradiction(ByKey::SAME_CHANGE))?);
        let (mut store, _) = builder.finish().map_err(RecordsError::Contradiction)?;
        // The true digest includes changes that are gone. This one is the same on all members that
        // read the same records.
        store.now.digest = if is_unchanged { digest } else { digest_of(&store)? };
        Ok((store, detached))
    }
}

impl Record {
    /// Removes the lease of a put. Its value is then in memory.
    fn detach(
        &mut self,
        file: Option<&dyn SegmentFile>,
        scratch: &mut Vec<u8>,
    ) -> Result<(), Unreadable> {
        let read =
            self.placed.take().zip(file).map(|(placed, file)| placed.read(file)).transpose()?;
        let encoded = read.as_deref().or(self.stored.body.as_ref().map(|body| &body.slice));
        let fields = encoded.and_then(KeyValue::decode).expect("the record was decoded before");
        (self.stored, _) =
            encode(self.stored.meta.word(), &KeyValue { lease: 0, ..fields }, 0, scratch);
        Ok(())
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

    fn records(store: &Store) -> Records {
        let mut records = Records::default();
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
            let (again, detached) = records(&store)
                .finish(view.revision(), view.compacted(), |lease| lease == 7)
                .unwrap();
            assert_eq!(detached, 0);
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
        let (again, detached) =
            records(&store(false)).finish(Revision(9), Some(Revision(6)), |_| false).unwrap();
        assert_eq!(detached, 2, "a and b");
        assert_eq!(again.now().revision(), Revision(9));
        assert_eq!(again.now().sizes().past_versions, 2, "c and its deletion");
        assert_eq!(again.now().get(b"a").unwrap().lease(), None);
    }

    #[test]
    fn contradictions_are_refused() {
        let mut records = records(&store(false));
        let change = Change { revision: Revision(8), sub: 0 };
        for encoded in [&[][..], &[0x0a, 1, b'a'], &[0x0a, 1, b'a', 0x18, 7], &[1, 2, 3]] {
            let refused = records.push(change, Kind::Put, encoded, None);
            assert_eq!(refused, Err(RecordsError::Record(change)), "{encoded:?}");
        }
        let refused = records.finish(Revision(5), None, |_| true).unwrap_err();
        assert!(matches!(refused, RecordsError::Contradiction(_)), "{refused}");
    }
}
