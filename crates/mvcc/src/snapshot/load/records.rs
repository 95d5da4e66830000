//! Building a store from the records of etcd's database, which are sorted by change.

use std::fmt;

use crate::changes::Changes;
use crate::encoding::KeyValue;
use crate::meta::{Kind, Stored, word_of};
use crate::retained::is_kept;
use crate::revision::{Change, Revision};
use crate::store::{ByKey, Store};
use crate::version::{Resident, Version};

/// Why records are refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordsError {
    /// The value of the record of this change is invalid.
    Record(Change),
    /// The records contradict each other.
    Contradiction(&'static str),
}

impl fmt::Display for RecordsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecordsError::Record(Change { revision, sub }) => {
                write!(f, "the record of revision {revision}, change {sub}, is invalid")
            }
            RecordsError::Contradiction(what) => f.write_str(what),
        }
    }
}

impl std::error::Error for RecordsError {}

/// Collects the records of etcd's database. Keys keep their create revisions and versions.
#[derive(Debug, Default)]
pub struct Records {
    versions: Vec<Version>,
}

impl Records {
    /// Adds a record: the encoded `mvccpb.KeyValue` of a put, or only with the key for a deletion.
    ///
    /// # Errors
    ///
    /// The encoding is invalid, or belongs to another change.
    pub fn push(&mut self, change: Change, kind: Kind, encoded: &[u8]) -> Result<(), RecordsError> {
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
        self.versions.push(Version::of_fields(word_of(change.sub, kind), &fields));
        Ok(())
    }

    /// Builds the store. Records that a compaction should have removed are dropped. Keys whose
    /// lease does not exist are detached from it; their number is returned.
    ///
    /// # Errors
    ///
    /// The records contradict each other or the revisions.
    pub fn finish(
        mut self,
        revision: Revision,
        compacted: Option<Revision>,
        has_lease: impl Fn(i64) -> bool,
    ) -> Result<(Store, usize), RecordsError> {
        self.versions.sort_unstable_by(|a, b| (a.key(), a.change()).cmp(&(b.key(), b.change())));
        let mut builder = ByKey::new(revision, compacted, 0);
        let (mut detached, mut scratch) = (0, Vec::new());
        let mut versions = self.versions.into_iter().peekable();
        while let Some(version) = versions.next() {
            let next = versions.peek().filter(|next| next.key() == version.key());
            if !is_kept(&version.meta(), next.map(Version::mod_revision), compacted) {
                continue;
            }
            let fields = version.encoded().and_then(KeyValue::decode);
            let mut fields = fields.expect("the version was just encoded");
            if next.is_none() && version.lease().is_some_and(|lease| !has_lease(lease)) {
                detached += 1;
                fields.lease = 0;
            }
            scratch.clear();
            fields.encode(&mut scratch);
            let stored = Stored::of(version.word(), &fields, &scratch);
            builder.add(fields.key, stored).map_err(RecordsError::Contradiction)?;
        }
        let (mut store, _) = builder.finish().map_err(RecordsError::Contradiction)?;
        // The true digest includes changes that are gone. This one is the same on all members that
        // read the same records.
        let changes = Changes::of(store.view());
        for version in Resident::stream(changes.iter_from(0)) {
            let version = version.expect("all values are in memory");
            store.now.digest = version.hash(store.now.digest, &mut scratch);
        }
        Ok((store, detached))
    }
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
            records.push(version.change(), version.kind(), version.record()).unwrap();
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
            let refused = records.push(change, Kind::Put, encoded);
            assert_eq!(refused, Err(RecordsError::Record(change)), "{encoded:?}");
        }
        let refused = records.finish(Revision(5), None, |_| true).unwrap_err();
        assert!(matches!(refused, RecordsError::Contradiction(_)), "{refused}");
    }
}
