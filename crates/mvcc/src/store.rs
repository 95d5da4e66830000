//! The store and its transactions.

mod compaction;

use self::compaction::Compaction;
pub use self::compaction::{CompactError, Progress};
use crate::encoding::KeyValue;
use crate::key_range::KeyRange;
use crate::revision::{Change, Revision};
use crate::tree::{ByChange, ByKey, ByKeyAndChange, Probe};
use crate::version::{Kind, Version};
use crate::view::View;

/// A multi-version key-value store. Cloning it costs as much as a [`View`].
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) now: View,
    /// The compaction in progress, if any.
    compaction: Option<Compaction>,
    /// Number of versions that compactions have dropped since the store was created or loaded.
    pub(crate) dropped: u64,
    /// A buffer to encode versions in.
    scratch: Vec<u8>,
}

/// A transaction: any number of changes at one revision.
///
/// No view can see it before it is committed, because it borrows the store. It cannot fail and
/// cannot be rolled back, so the caller must check everything that could fail before the first
/// change. Dropping a transaction does not undo it: its changes stay, at its revision.
#[must_use = "a transaction returns its events when it is committed"]
#[derive(Debug)]
pub struct Transaction<'s> {
    store: &'s mut Store,
    /// The next change.
    next: Change,
    events: Vec<Version>,
}

/// The result of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The store's revision. It is the transaction's own if the transaction changed anything.
    pub revision: Revision,
    /// The changes, in order.
    pub events: Vec<Version>,
}

impl Default for Store {
    fn default() -> Store {
        Store::new()
    }
}

impl From<View> for Store {
    /// Creates a store that continues from a view. If a compaction was in progress, the versions
    /// that it had not dropped yet stay until the next compaction.
    fn from(view: View) -> Store {
        Store::of(view)
    }
}

impl Store {
    /// Creates an empty store.
    pub fn new() -> Store {
        Store::of(View::empty())
    }

    pub(crate) fn of(now: View) -> Store {
        Store { now, compaction: None, dropped: 0, scratch: Vec::new() }
    }

    /// Returns the current contents, for reading while the store is borrowed.
    pub fn now(&self) -> &View {
        &self.now
    }

    /// Returns an independent view of the current contents. This is cheap, but the next change to
    /// each tree node must then copy the node.
    pub fn view(&self) -> View {
        self.now.clone()
    }

    /// Returns the number of versions that compactions have dropped since the store was created or
    /// loaded.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Starts a transaction.
    pub fn write(&mut self) -> Transaction<'_> {
        let next = Change::first_of(self.now.revision.next());
        Transaction { store: self, next, events: Vec::new() }
    }

    /// Skips `revisions` revisions, which no transaction will ever have. Used after restoring a
    /// backup: clients that have seen later revisions of the old store must not confuse them with
    /// new ones.
    ///
    /// # Panics
    ///
    /// If the revision overflows.
    pub fn skip_revisions(&mut self, revisions: u64) {
        let revision = self.now.revision.0.checked_add(revisions);
        self.now.revision = Revision(revision.expect("revisions are counted in 64 bits"));
    }

    /// Appends a version to the log.
    fn record(&mut self, version: &Version) {
        self.now.log.push(ByChange(version.clone()));
        self.now.digest = version.hash(self.now.digest, &mut self.scratch);
    }

    /// Moves a superseded version to the past.
    fn supersede(&mut self, old: &Version, version: &Version) {
        assert!(old.change() < version.change(), "{version:?} supersedes {old:?}");
        self.now.live_bytes -= old.memory_bytes();
        self.now.past_bytes += old.memory_bytes();
        let there = self.now.past.insert(ByKeyAndChange(old.clone()));
        assert!(there.is_none(), "two versions of a key have the same change");
    }
}

impl Transaction<'_> {
    /// Returns the store with the changes that this transaction has made so far.
    pub fn now(&self) -> &View {
        &self.store.now
    }

    /// Returns the change that the transaction makes next.
    pub(crate) fn next(&self) -> Change {
        self.next
    }

    /// Writes a key and returns its previous version, if the key existed. The key must not be
    /// empty.
    ///
    /// If `lease` is `None`, the key is detached from its current lease.
    pub fn put(&mut self, key: &[u8], value: &[u8], lease: Option<i64>) -> Option<Version> {
        let change = self.take_change();
        let before = self.store.now.get(key);
        let fields = KeyValue {
            key,
            create_revision: before.map_or(change.revision, Version::create_revision).0,
            version: before.map_or(0, Version::version) + 1,
            value,
            lease: lease.unwrap_or(0),
            ..KeyValue::default()
        };
        let version = Version::new(change, Kind::Put, fields, &mut self.store.scratch);
        self.store.now.live_bytes += version.memory_bytes();
        let before = self.store.now.live.insert(ByKey(version.clone())).map(|entry| entry.0);
        self.store.record(&version);
        if let Some(before) = &before {
            self.store.supersede(before, &version);
        }
        self.events.push(version);
        before
    }

    /// Deletes a range of keys and returns their last versions, in the order of keys.
    pub fn delete(&mut self, keys: KeyRange<'_>) -> Vec<Version> {
        let live = &mut self.store.now.live;
        let ranks = keys.ranks(live);
        let deleted: Vec<Version> =
            live.range(ranks.clone()).map(|entry| entry.0.clone()).collect();
        live.remove_range(ranks);
        self.add_tombstones(&deleted);
        deleted
    }

    /// Deletes keys and returns their last versions. The keys must exist and be in ascending order.
    pub fn delete_each<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) -> Vec<Version> {
        let live = &mut self.store.now.live;
        let removed = keys.map(|key| live.remove(Probe::key(key)).expect("the key exists").0);
        let deleted: Vec<Version> = removed.collect();
        self.add_tombstones(&deleted);
        deleted
    }

    /// Records the tombstones of keys that were just removed from `live`, given in ascending order.
    fn add_tombstones(&mut self, deleted: &[Version]) {
        let mut past = Vec::with_capacity(2 * deleted.len());
        for version in deleted {
            let change = self.take_change();
            let fields = KeyValue { key: version.key(), ..KeyValue::default() };
            let tombstone = Version::new(change, Kind::Delete, fields, &mut self.store.scratch);
            assert!(version.change() < change, "{tombstone:?} supersedes {version:?}");
            self.store.record(&tombstone);
            self.store.now.live_bytes -= version.memory_bytes();
            self.store.now.past_bytes += version.memory_bytes() + tombstone.memory_bytes();
            past.extend([version, &tombstone].map(|version| ByKeyAndChange(version.clone())));
            self.events.push(tombstone);
        }
        self.store.now.past.insert_sorted(past);
    }

    /// Ends the transaction. If it made no changes, the revision stays the same.
    pub fn commit(self) -> Commit {
        Commit { revision: self.store.now.revision, events: self.events }
    }

    fn take_change(&mut self) -> Change {
        let change = self.next;
        self.store.now.revision = change.revision;
        self.next.sub += 1;
        change
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_revisions_show_the_last_change_before_them_and_are_never_used() {
        let mut store = Store::new();
        let mut transaction = store.write();
        transaction.put(b"a", b"1", None);
        assert_eq!(transaction.commit().revision, Revision(2));
        store.skip_revisions(100);
        assert_eq!(store.now().revision(), Revision(102));
        let version = store.now().get_at(b"a", Revision(50)).unwrap().unwrap();
        assert_eq!(version.mod_revision(), Revision(2));
        let mut transaction = store.write();
        transaction.put(b"a", b"2", None);
        assert_eq!(transaction.commit().revision, Revision(103));
        store.compact(Revision(102)).unwrap();
        assert!(store.now().get_at(b"a", Revision(101)).is_err());
        assert_eq!(store.now().get_at(b"a", Revision(102)).unwrap().unwrap().value().bytes(), b"1");
    }
}
