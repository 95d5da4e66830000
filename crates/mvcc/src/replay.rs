//! Making the changes of another store again, exactly as it made them.
//!
//! A change has the form that it has in etcd's database: its revision and number, whether it is a
//! deletion, and the encoded `mvccpb.KeyValue` of a put, or only with the key for a deletion. Since
//! every store computes create revisions and versions in the same way, a change fits only if
//! nothing was lost before it.

use std::collections::BTreeMap;
use std::fmt;

use crate::encoding::KeyValue;
use crate::key_range::KeyRange;
use crate::meta::{Kind, Meta};
use crate::revision::{Change, Revision};
use crate::segment::Unreadable;
use crate::store::Transaction;
use crate::version::{Resident, Version};
use crate::view::View;

/// Why a change of another store cannot be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplayError {
    /// The encoding of this change is invalid.
    Record(Change),
    /// The change is not the next one.
    NotNext {
        /// The given change.
        change: Change,
        /// The next change of this store.
        next: Change,
    },
    /// The put has another create revision or version than here, or its lease or the deleted key
    /// does not exist.
    Contradiction(Change),
}

impl ReplayError {
    /// Returns the change that does not fit.
    pub fn change(&self) -> Change {
        match *self {
            ReplayError::Record(change)
            | ReplayError::NotNext { change, .. }
            | ReplayError::Contradiction(change) => change,
        }
    }
}

impl fmt::Display for ReplayError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplayError::Record(Change { revision, sub }) => {
                write!(f, "change {sub} of revision {revision} is invalid")
            }
            ReplayError::NotNext { change, next } => write!(
                f,
                "change {} of revision {} cannot follow: the next one is {} of {}",
                change.sub, change.revision, next.sub, next.revision
            ),
            ReplayError::Contradiction(Change { revision, sub }) => {
                write!(f, "change {sub} of revision {revision} contradicts what is stored here")
            }
        }
    }
}

impl std::error::Error for ReplayError {}

/// The effect of a change of another store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replayed<'a> {
    /// The key.
    pub key: &'a [u8],
    /// The version that the change has superseded, if the key existed.
    pub before: Option<Meta>,
    /// The lease that the key is attached to now.
    pub lease: Option<i64>,
}

impl View {
    /// Checks that changes of another store can be made here, one transaction for each revision.
    ///
    /// # Errors
    ///
    /// One of them does not fit.
    pub fn check_replay<'a>(
        &self,
        changes: impl IntoIterator<Item = (Change, Kind, &'a [u8])>,
        has_lease: impl Fn(i64) -> bool,
    ) -> Result<(), ReplayError> {
        // The create revision and the version of each changed key; `None` if it is deleted.
        let mut changed: BTreeMap<&[u8], Option<(u64, u64)>> = BTreeMap::new();
        let mut last: Option<Change> = None;
        for (change, kind, encoded) in changes {
            let next = match last.replace(change) {
                Some(last) if last.revision == change.revision => {
                    Change { sub: last.sub + 1, ..last }
                }
                Some(last) => Change::first_of(last.revision.next()),
                None => Change::first_of(self.revision.next()),
            };
            if change != next {
                return Err(ReplayError::NotNext { change, next });
            }
            let fields = KeyValue::decode(encoded).filter(|fields| !fields.key.is_empty());
            let fields = fields.ok_or(ReplayError::Record(change))?;
            let stored = || self.meta(fields.key).map(|it| (it.create_revision().0, it.version()));
            let before = changed.get(fields.key).copied().unwrap_or_else(stored);
            let after = check_change(change, kind, &fields, before)?;
            if fields.lease != 0 && !has_lease(fields.lease) {
                return Err(ReplayError::Contradiction(change));
            }
            changed.insert(fields.key, after);
        }
        Ok(())
    }
}

/// Checks a change, given the create revision and the version of its key. Returns those afterwards.
fn check_change(
    change: Change,
    kind: Kind,
    fields: &KeyValue<'_>,
    before: Option<(u64, u64)>,
) -> Result<Option<(u64, u64)>, ReplayError> {
    let contradiction = ReplayError::Contradiction(change);
    match kind {
        Kind::Put => {
            let mod_revision = change.revision.0;
            let (create_revision, version) = before.unwrap_or((mod_revision, 0));
            let expected =
                KeyValue { create_revision, mod_revision, version: version + 1, ..*fields };
            if *fields != expected {
                return Err(contradiction);
            }
            Ok(Some((create_revision, version + 1)))
        }
        Kind::Delete if *fields != (KeyValue { key: fields.key, ..KeyValue::default() }) => {
            Err(ReplayError::Record(change))
        }
        Kind::Delete => before.map(|_| None).ok_or(contradiction),
    }
}

impl Transaction<'_> {
    /// Makes a change of another store that [`View::check_replay`] has accepted.
    pub fn replay<'a>(&mut self, kind: Kind, encoded: &'a [u8]) -> Replayed<'a> {
        let fields = KeyValue::decode(encoded).expect("the change was checked");
        let lease = Some(fields.lease).filter(|lease| *lease != 0);
        let before = match kind {
            Kind::Put => self.put(fields.key, fields.value, lease),
            Kind::Delete => {
                let mut before = None;
                self.delete_visiting(KeyRange::Single(fields.key), |_, meta| before = Some(meta));
                before
            }
        };
        Replayed { key: fields.key, before, lease }
    }
}

/// How two stores differ that should have the same history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Difference {
    /// The store that should be later has an earlier revision.
    Earlier {
        /// Its revision.
        revision: Revision,
        /// The revision of the other store.
        than: Revision,
    },
    /// This key has another history.
    Key {
        /// The key.
        key: Vec<u8>,
        /// The latest change that only one of the stores has, or that differs.
        revision: Revision,
    },
    /// It is not known, because this member cannot read a value.
    Unknown(Unreadable),
}

impl From<Unreadable> for Difference {
    fn from(lost: Unreadable) -> Difference {
        Difference::Unknown(lost)
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Difference::Earlier { revision, than } => {
                write!(f, "it is at revision {revision}, which is before revision {than}")
            }
            Difference::Key { key, revision } => {
                let key = key.escape_ascii();
                write!(f, "the key \"{key}\" has another history up to revision {revision}")
            }
            Difference::Unknown(lost) => lost.fmt(f),
        }
    }
}

impl View {
    /// Checks that this is a later state of the same store as `earlier`, as far as the histories
    /// that both still have can tell. Leases are not compared. Takes time for each key, and **waits
    /// for the disk**.
    ///
    /// # Errors
    ///
    /// The stores differ.
    pub fn check_continues(&self, earlier: &View) -> Result<(), Difference> {
        let last = earlier.revision;
        if self.revision < last {
            return Err(Difference::Earlier { revision: self.revision, than: last });
        }
        let shared = self.compacted.max(earlier.compacted).unwrap_or(Revision::FIRST);
        if last < shared {
            return self.check_unchanged_since(earlier);
        }
        same_changes(self.puts_at(shared), earlier.puts_at(shared))?;
        let [ours, theirs] =
            [self, earlier].map(|view| view.written(view.end_of(shared)..view.end_of(last)));
        same_changes(ours, theirs)
    }

    /// Checks the keys that have not changed since the revision of `earlier`: it must have them.
    fn check_unchanged_since(&self, earlier: &View) -> Result<(), Difference> {
        let unchanged = |version: &Version| version.mod_revision() <= earlier.revision;
        for version in Resident::stream(self.puts_at(self.revision).filter(unchanged)) {
            let version = version?;
            let other = earlier.get(version.key()).map(|other| other.load()).transpose()?;
            if !other.is_some_and(|other| is_same(&version, &other)) {
                return Err(difference(&version));
            }
        }
        Ok(())
    }

    /// Iterates over the versions that were in force at a revision, in the order of keys.
    fn puts_at(&self, revision: Revision) -> impl Iterator<Item = Version> {
        self.all_at(KeyRange::all(), revision).map(|(slot, stored)| self.version(slot, stored))
    }
}

fn same_changes(
    ours: impl Iterator<Item = Version>,
    theirs: impl Iterator<Item = Version>,
) -> Result<(), Difference> {
    let (mut ours, mut theirs) = (Resident::stream(ours), Resident::stream(theirs));
    loop {
        match (ours.next().transpose()?, theirs.next().transpose()?) {
            (None, None) => return Ok(()),
            (Some(a), Some(b)) if is_same(&a, &b) => {}
            (Some(a), Some(b)) => {
                return Err(difference(if a.change() < b.change() { &b } else { &a }));
            }
            (Some(only), None) | (None, Some(only)) => return Err(difference(&only)),
        }
    }
}

/// Returns whether two versions are equal apart from their lease.
fn is_same(a: &Resident, b: &Resident) -> bool {
    a.change() == b.change()
        && a.kind() == b.kind()
        && a.key() == b.key()
        && a.version() == b.version()
        && a.value() == b.value()
}

fn difference(version: &Version) -> Difference {
    Difference::Key { key: version.key().to_vec(), revision: version.mod_revision() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::Changes;
    use crate::store::Store;

    fn put(store: &mut Store, key: &str, value: &str) {
        let mut transaction = store.write();
        transaction.put(key.as_bytes(), value.as_bytes(), None);
        let _committed = transaction.commit();
    }

    fn delete(store: &mut Store, key: &str) {
        let mut transaction = store.write();
        transaction.delete(KeyRange::Single(key.as_bytes()));
        let _committed = transaction.commit();
    }

    fn source() -> Store {
        let mut store = Store::new();
        put(&mut store, "a", "1");
        put(&mut store, "b", "2");
        put(&mut store, "a", "3");
        delete(&mut store, "a");
        let mut transaction = store.write();
        transaction.put(b"a", b"4", Some(7));
        transaction.delete(KeyRange::Single(b"b"));
        let _committed = transaction.commit();
        store
    }

    /// Returns the changes of a store as another one gets them.
    fn records(store: &Store) -> Vec<(Change, Kind, Vec<u8>)> {
        let record =
            |one: Version| (one.change(), one.kind(), one.load().unwrap().record().to_vec());
        Changes::of(store.view()).iter_from(0).map(record).collect()
    }

    fn check(store: &Store, change: Change, kind: Kind, encoded: &[u8]) -> Result<(), ReplayError> {
        store.now().check_replay([(change, kind, encoded)], |_| true)
    }

    fn replay(store: &mut Store, changes: &[(Change, Kind, Vec<u8>)]) -> Result<(), ReplayError> {
        let all = changes.iter().map(|(change, kind, encoded)| (*change, *kind, &encoded[..]));
        store.now().check_replay(all, |lease| lease == 7)?;
        for changes in changes.chunk_by(|a, b| a.0.revision == b.0.revision) {
            let mut transaction = store.write();
            for (_, kind, encoded) in changes {
                transaction.replay(*kind, encoded);
            }
        }
        Ok(())
    }

    #[test]
    fn store_whose_changes_are_replayed_has_the_same_history() {
        let source = source();
        let mut copy = Store::new();
        replay(&mut copy, &records(&source)).unwrap();
        assert_eq!(copy.now().digest(), source.now().digest());
        assert_eq!(copy.now().hash_kv(None), source.now().hash_kv(None));
    }

    #[test]
    fn change_that_does_not_fit_is_refused() {
        let records = records(&source());
        let mut copy = Store::new();
        replay(&mut copy, &records[..2]).unwrap();
        let next = Change { revision: Revision(4), sub: 0 };
        for at in [0, 1, 3] {
            let change = records[at].0;
            let refused = check(&copy, change, records[at].1, &records[at].2);
            assert_eq!(refused, Err(ReplayError::NotNext { change, next }), "record {at}");
        }
        let (_, kind, encoded) = &records[2];
        let mut other = Store::new();
        put(&mut other, "b", "2");
        put(&mut other, "c", "2");
        let refused = check(&other, next, *kind, encoded);
        assert_eq!(refused, Err(ReplayError::Contradiction(next)), "the key does not exist");
        let refused = check(&other, next, Kind::Delete, &[0x0a, 1, b'a']);
        assert_eq!(refused, Err(ReplayError::Contradiction(next)), "the key does not exist");
        let refused = check(&other, next, Kind::Delete, encoded);
        assert_eq!(refused, Err(ReplayError::Record(next)), "a deletion has only a key");
        let refused = check(&other, next, Kind::Put, &[]);
        assert_eq!(refused, Err(ReplayError::Record(next)));
    }

    #[test]
    fn later_state_continues_an_earlier_one_and_another_history_does_not() {
        for compacted in [None, Some(3), Some(5), Some(9)] {
            let mut store = source();
            let earlier = store.view();
            for value in ["5", "6", "7"] {
                put(&mut store, "c", value);
            }
            if let Some(compacted) = compacted {
                store.compact(Revision(compacted)).unwrap();
            }
            assert_eq!(store.now().check_continues(&earlier), Ok(()), "{compacted:?}");
            let revision = Revision(6);
            let back = Difference::Earlier { revision, than: Revision(9) };
            assert_eq!(earlier.check_continues(store.now()), Err(back));

            // Restored from a backup of revision 5, and then written again.
            let mut restored = Store::new();
            replay(&mut restored, &records(&source())[..4]).unwrap();
            for value in ["x", "5", "6", "7"] {
                put(&mut restored, if value == "x" { "x" } else { "c" }, value);
            }
            if let Some(compacted) = compacted {
                restored.compact(Revision(compacted)).unwrap();
            }
            let found = restored.now().check_continues(&earlier).unwrap_err();
            assert!(matches!(found, Difference::Key { .. }), "{compacted:?}: {found}");
        }
    }
}
