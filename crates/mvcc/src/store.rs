//! The store and its transactions.

mod adoption;
mod builder;
mod compaction;
mod eviction;
mod saving;

use std::fmt;

use self::adoption::Foreign;
pub(crate) use self::builder::{ByChange, ByKey, Gaps};
pub use self::compaction::{CompactError, Progress};
pub use self::eviction::Footprint;
use self::eviction::Memory;
use self::saving::Saving;
use crate::encoding::KeyValue;
use crate::hints::Hints;
use crate::key_range::KeyRange;
use crate::log::Appender;
use crate::meta::{Kind, Meta, Stored, word_of};
use crate::revision::{Change, Revision};
use crate::slot::Slot;
use crate::tree::Probe;
use crate::version::{self, Version};
use crate::view::{View, long_key_bytes};

/// A multi-version key-value store. It is the only writer of its slots, so it cannot be cloned:
/// see [`Store::copy_of`] and [`Store::lend`].
pub struct Store {
    pub(crate) now: View,
    appender: Appender,
    hints: Hints,
    /// The first row whose previous version a compaction has not looked at.
    released: u64,
    /// Number of versions that compactions have dropped since the store was created or loaded.
    dropped: u64,
    memory: Memory,
    foreign: Foreign,
    /// `None` until the first save begins.
    saving: Option<Saving>,
    /// If this only stands in for a store that is lent: the footprint of that store.
    lent: Option<Footprint>,
    /// A buffer to encode versions in.
    scratch: Vec<u8>,
}

/// A transaction: any number of changes at one revision.
///
/// No view can see it before it is committed, because it borrows the store. It cannot fail and
/// cannot be rolled back, so the caller must check everything that could fail before the first
/// change. Dropping a transaction does not undo it: its changes stay, at its revision.
#[derive(Debug)]
pub struct Transaction<'s> {
    store: &'s mut Store,
    /// The next change.
    next: Change,
}

impl Default for Store {
    fn default() -> Store {
        Store::new()
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("now", &self.now).finish_non_exhaustive()
    }
}

impl Store {
    /// Creates an empty store.
    pub fn new() -> Store {
        Store::of(View::empty())
    }

    fn of(now: View) -> Store {
        Store {
            appender: Appender::default(),
            hints: Hints::default(),
            released: now.log.start(),
            dropped: 0,
            memory: Memory::new(now.log.start()),
            foreign: Foreign::default(),
            saving: None,
            lent: None,
            scratch: Vec::new(),
            now,
        }
    }

    /// Moves the store out, for a write on another thread. What stays here can only be read, and
    /// shows the contents before that write.
    #[must_use]
    pub fn lend(&mut self) -> Store {
        self.assert_writable();
        self.foreign.on_lent(self.now.log.end());
        let (lent, dropped) = (Some(self.footprint()), self.dropped);
        std::mem::replace(self, Store { lent, dropped, ..Store::of(self.view()) })
    }

    /// Returns the current contents, for reading while the store is borrowed.
    pub fn now(&self) -> &View {
        &self.now
    }

    /// Returns an independent view of the current contents.
    pub fn view(&self) -> View {
        self.now.clone()
    }

    /// Like [`View::meta`], but mostly without a search.
    pub fn meta(&self, key: &[u8]) -> Option<Meta> {
        self.hints.get(key).map(|(_, meta)| meta).or_else(|| self.now.meta(key))
    }

    /// Like [`View::get`], but mostly without a search.
    pub fn get(&self, key: &[u8]) -> Option<Version> {
        let Some((slot, _)) = self.hints.get(key) else { return self.now.get(key) };
        Some(self.now.version(slot, self.now.log.find_used(slot, self.now.log.end())))
    }

    /// Loads what writes of the first [`PREFETCHED`](crate::PREFETCHED) keys will need into the
    /// processor's cache. That takes about as long as for one key.
    pub fn prefetch<'k>(&self, keys: impl Iterator<Item = &'k [u8]>) {
        self.hints.prefetch(keys);
    }

    /// Returns a number that grows by one with each change.
    pub fn changes(&self) -> u64 {
        self.now.log.end()
    }

    /// Returns the number of versions that compactions have dropped since the store was created or
    /// loaded.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Starts a transaction.
    pub fn write(&mut self) -> Transaction<'_> {
        self.assert_writable();
        let next = Change::first_of(self.now.revision.next());
        Transaction { store: self, next }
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

    fn assert_writable(&self) {
        assert!(self.lent.is_none(), "the store is lent");
    }

    /// Returns the slot in `live` for a put, and the key's latest version if it exists.
    fn slot_for_put(&mut self, key: &[u8]) -> (Slot, Option<Meta>) {
        if let Some((slot, meta)) = self.hints.get(key) {
            return (slot.clone(), Some(meta));
        }
        let (slot, meta) = match self.now.live.get(Probe::key(key)) {
            Some(slot) => (slot.clone(), Some(slot.lock().stored.meta)),
            None => {
                let slot = self.now.deleted.remove(Probe::key(key)).unwrap_or_else(|| {
                    let slot = Slot::new(key);
                    self.memory.slot_bytes += slot.index_bytes();
                    slot
                });
                self.now.live.insert(slot.clone());
                (slot, None)
            }
        };
        self.hints.insert(&slot, self.now.live.len());
        (slot, meta)
    }

    /// Encodes a new version, adds it to the digest, and appends it.
    fn record(&mut self, slot: &Slot, change: Change, kind: Kind, fields: KeyValue<'_>) {
        let fields = KeyValue { mod_revision: change.revision.0, ..fields };
        let word = word_of(change.sub, kind);
        let stored;
        (stored, self.now.digest) =
            version::encode(word, &fields, self.now.digest, &mut self.scratch);
        self.append(slot, stored);
    }

    /// Appends a version to the log, and counts it.
    fn append(&mut self, slot: &Slot, own: Stored) {
        let (now, meta) = (&mut self.now, own.meta);
        self.memory.on_append(own.resident_bytes());
        if let Some(saving) = &mut self.saving {
            saving.on_append(&meta);
        }
        let before = now.log.append(&mut self.appender, slot, own);
        if !before.is_tombstone() {
            now.live_bytes -= before.counted_bytes();
            now.long_key_bytes -= long_key_bytes(slot.key());
            now.past_bytes += before.counted_bytes();
            now.past_versions += 1;
        }
        if meta.is_tombstone() {
            now.past_bytes += meta.counted_bytes();
            now.past_versions += 1;
        } else {
            now.live_bytes += meta.counted_bytes();
            now.long_key_bytes += long_key_bytes(slot.key());
        }
    }
}

impl Transaction<'_> {
    /// Returns the store with the changes that this transaction has made so far.
    pub fn store(&self) -> &Store {
        self.store
    }

    /// Returns the contents with the changes that this transaction has made so far.
    pub fn now(&self) -> &View {
        &self.store.now
    }

    /// Writes a key, and returns the numbers of its previous version if the key existed. The key
    /// must not be empty.
    ///
    /// If `lease` is `None`, the key is detached from its current lease.
    pub fn put(&mut self, key: &[u8], value: &[u8], lease: Option<i64>) -> Option<Meta> {
        let change = self.take_change();
        let (slot, before) = self.store.slot_for_put(key);
        let fields = KeyValue {
            key,
            create_revision: before.map_or(change.revision, |before| before.create_revision()).0,
            version: before.map_or(0, |before| before.version()) + 1,
            value,
            lease: lease.unwrap_or(0),
            ..KeyValue::default()
        };
        self.store.record(&slot, change, Kind::Put, fields);
        before
    }

    /// Deletes a range of keys and returns their last versions, in the order of keys.
    pub fn delete(&mut self, keys: KeyRange<'_>) -> Vec<Version> {
        let deleted = self.last_versions(keys);
        self.delete_visiting(keys, |_, _| {});
        deleted
    }

    /// Returns the last versions of a range of keys, in the order of keys.
    pub fn last_versions(&self, keys: KeyRange<'_>) -> Vec<Version> {
        let now = &self.store.now;
        let last = |slot| now.version(slot, now.log.find(slot, now.log.end()).0);
        now.live.range(keys.ranks(&now.live)).map(last).collect()
    }

    /// Deletes a range of keys, and returns their number. Calls `visit` with each key and the
    /// numbers of its last version. References to cold versions would take more memory than the
    /// index of these keys.
    pub fn delete_visiting(
        &mut self,
        keys: KeyRange<'_>,
        mut visit: impl FnMut(&[u8], Meta),
    ) -> usize {
        let live = &mut self.store.now.live;
        let ranks = keys.ranks(live);
        let slots: Vec<Slot> = live.range(ranks.clone()).cloned().collect();
        for slot in &slots {
            let meta = slot.lock().stored.meta;
            visit(slot.key(), meta);
        }
        live.remove_range(ranks.clone());
        self.add_tombstones(slots);
        ranks.len()
    }

    /// Deletes keys. They must exist and be in ascending order.
    pub fn delete_each<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) {
        let live = &mut self.store.now.live;
        let slots = keys.map(|key| live.remove(Probe::key(key)).expect("the key exists")).collect();
        self.add_tombstones(slots);
    }

    /// Records the tombstones of keys that were just removed from `live`, given in ascending order.
    fn add_tombstones(&mut self, slots: Vec<Slot>) {
        for slot in &slots {
            let change = self.take_change();
            let fields = KeyValue { key: slot.key(), ..KeyValue::default() };
            self.store.record(slot, change, Kind::Delete, fields);
        }
        self.store.now.deleted.insert_sorted(slots);
    }

    /// Ends the transaction, and returns the store's revision. It stays the same if the transaction
    /// made no changes.
    pub fn commit(self) -> Revision {
        self.store.now.revision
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
        assert_eq!(transaction.commit(), Revision(2));
        store.skip_revisions(100);
        assert_eq!(store.now().revision(), Revision(102));
        let version = store.now().get_at(b"a", Revision(50)).unwrap().unwrap();
        assert_eq!(version.mod_revision(), Revision(2));
        let mut transaction = store.write();
        transaction.put(b"a", b"2", None);
        assert_eq!(transaction.commit(), Revision(103));
        store.compact(Revision(102)).unwrap();
        assert!(store.now().get_at(b"a", Revision(101)).is_err());
        assert_eq!(
            store.now().get_at(b"a", Revision(102)).unwrap().unwrap().value().unwrap(),
            b"1"
        );
    }
}
