//! Builds a store from versions that were written before. They are untrusted input.

use std::hash::BuildHasher;
use std::num::NonZeroUsize;
use std::sync::Arc;

use super::Store;
use crate::key_range::KeyRange;
use crate::log::Side;
use crate::meta::{Meta, Stored};
use crate::retained::is_kept;
use crate::revision::{Change, Revision};
use crate::save::{Held, is_set};
use crate::segment::{Index, Segment, SegmentFile, Segments};
use crate::slot::Slot;
use crate::sorter::Sorter;
use crate::tree::Tree;
use crate::view::{View, long_key_bytes};

const CONTRADICTION: &str = "a version contradicts the previous one";

/// Builds a store from all versions that are kept, sorted by key and then by change.
pub(crate) struct ByKey {
    store: Store,
    slots: Vec<Slot>,
    /// The last version. It must be kept, given the one that follows.
    last: Option<Meta>,
    /// The versions from the compacted revision on.
    log: Sorter<(Slot, Stored)>,
}

/// Builds a store from versions in the order of their changes, such as those of segments.
pub(crate) struct ByChange {
    store: Store,
    slots: Slots,
    held: Vec<Held>,
    /// Versions that a compaction in progress had not dropped yet.
    dead: Vec<Change>,
}

/// Which versions may be missing among those that a builder gets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Gaps {
    None,
    /// Any that a compaction drops.
    Compacted,
}

/// The slots of the keys that were seen so far.
#[derive(Default)]
struct Slots {
    all: Vec<Slot>,
    /// Positions in `all` by the hash of the key, or by the next free number if that is taken. So
    /// the table grows without reading the slots, which are not in the processor's cache.
    #[expect(clippy::disallowed_types, reason = "it is never iterated")]
    positions: std::collections::HashMap<u32, u32>,
}

impl Slots {
    fn get_or_add(&mut self, key: &[u8]) -> Slot {
        let hash =
            u32::try_from(self.positions.hasher().hash_one(key) >> 32).expect("half is left");
        self.get_or_add_from(hash, key)
    }

    fn get_or_add_from(&mut self, mut number: u32, key: &[u8]) -> Slot {
        loop {
            let position = self.positions.entry(number).or_insert_with(|| {
                self.all.push(Slot::new(key));
                u32::try_from(self.all.len() - 1).expect("2^32 keys do not fit into memory")
            });
            let slot = &self.all[*position as usize];
            if slot.key() == key {
                return slot.clone();
            }
            number = number.wrapping_add(1);
        }
    }

    fn into_sorted(self) -> Vec<Slot> {
        let Slots { mut all, positions } = self;
        drop(positions);
        // A merge sort first compares slots that were allocated together, which is cache-friendly.
        all.sort_by(|a, b| a.key().cmp(b.key()));
        all
    }
}

impl Store {
    /// Creates a store with the contents of a view, and no remembered hashes. It shares values and
    /// segments, but takes time and memory for each version. Its first save writes everything.
    pub fn copy_of(view: &View) -> Store {
        let mut builder = ByChange::new(view.revision, view.compacted, view.digest);
        let in_force = view.compacted.into_iter().flat_map(|at| view.all_at(KeyRange::all(), at));
        let older = in_force.filter(|(_, it)| Some(it.meta.mod_revision()) < view.compacted);
        let rows = view.log.rows(view.first_kept()..view.log.end());
        for (slot, stored) in older.chain(rows.map(|row| (row.slot(), row.stored(Side::Own)))) {
            let added = builder.add_version(slot.key(), stored, Gaps::None);
            added.expect("the versions of a view fit together");
        }
        // Only now, because values may have been evicted meanwhile.
        builder.finish_unsaved(view.segments.detach(view.revision), view.revision)
    }

    fn to_build(revision: Revision, compacted: Option<Revision>, digest: u64) -> Store {
        Store::of(View { revision, compacted, digest, ..View::empty() })
    }

    fn check_revision(&self, version: &Meta) -> Result<(), &'static str> {
        let revision = version.mod_revision();
        let is_valid = Revision::FIRST < revision && revision <= self.now.revision;
        if is_valid { Ok(()) } else { Err("a version has no key or an invalid revision") }
    }

    /// Returns whether a version has a row in the log.
    fn is_logged(&self, version: &Meta) -> bool {
        self.now.compacted <= Some(version.mod_revision())
    }

    /// Appends a version. Cold ones are packed at once, so that a store needs no more memory after
    /// a start than before it.
    fn add_row(&mut self, slot: &Slot, stored: Stored) {
        self.append(slot, stored);
        self.pack_before(self.now.log.end() - 1);
    }

    /// Gives an empty slot the put that was in force at the compacted revision.
    fn set_base(&mut self, slot: &Slot, base: Stored) {
        self.now.live_bytes += base.meta.counted_bytes();
        self.now.long_key_bytes += long_key_bytes(slot.key());
        self.memory.on_resident(base.resident_bytes());
        slot.lock().stored = base;
    }

    /// Builds the trees from all slots, sorted by key.
    fn with_slots(mut self, slots: impl Iterator<Item = Slot>) -> Store {
        let mut deleted = Vec::new();
        let live = Tree::from_sorted(slots.filter_map(|slot| {
            let latest = slot.lock();
            let (meta, is_absent) = (latest.stored.meta, latest.stored.is_absent());
            drop(latest);
            if is_absent {
                return None;
            }
            self.memory.slot_bytes += slot.index_bytes();
            if meta.is_tombstone() {
                deleted.push(slot);
                return None;
            }
            Some(slot)
        }));
        (self.now.live, self.now.deleted) = (live, Tree::from_sorted(deleted));
        // Nothing is left to drop, but the rows at the compacted revision must count as released.
        self.compact_step(NonZeroUsize::MAX);
        self
    }
}

impl ByKey {
    pub(crate) const SAME_CHANGE: &str = "two versions have the same change";

    pub(crate) fn new(revision: Revision, compacted: Option<Revision>, digest: u64) -> ByKey {
        let store = Store::to_build(revision, compacted, digest);
        ByKey {
            store,
            slots: Vec::new(),
            last: None,
            log: Sorter::new(|(_, stored)| stored.meta.change()),
        }
    }

    /// Adds the next version.
    pub(crate) fn add(&mut self, key: &[u8], stored: Stored) -> Result<(), &'static str> {
        let meta = stored.meta;
        if key.is_empty() {
            return Err("a version has no key or an invalid revision");
        }
        self.store.check_revision(&meta)?;
        let last = self.slots.last().zip(self.last);
        if last.is_some_and(|(slot, last)| (key, meta.change()) <= (slot.key(), last.change())) {
            return Err("versions are out of order");
        }
        let before = last.filter(|(slot, _)| slot.key() == key).map(|(_, before)| before);
        if !meta.may_follow(before.as_ref()) {
            return Err(CONTRADICTION);
        }
        self.check_last(before.map(|_| meta.mod_revision()))?;
        self.last = Some(meta);
        if before.is_none() {
            self.slots.push(Slot::new(key));
        }
        let slot = self.slots.last().expect("the key has a slot");
        if self.store.is_logged(&meta) {
            self.log.push((slot.clone(), stored));
        } else {
            self.store.set_base(slot, stored);
        }
        Ok(())
    }

    /// Finishes a store whose values are all in these segments. Its saves write only later ones.
    pub(crate) fn finish_saved(
        mut self,
        segments: Vec<Arc<Segment>>,
    ) -> Result<Store, &'static str> {
        self.store.now.segments = Segments::new(segments.clone(), self.store.now.revision);
        let mut store = self.finish()?;
        store.hold_loaded(segments.into_iter().map(Held::new).collect());
        Ok(store)
    }

    fn check_last(&self, superseded: Option<Revision>) -> Result<(), &'static str> {
        match &self.last {
            Some(last) if !is_kept(last, superseded, self.store.now.compacted) => {
                Err("a version should have been compacted")
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(crate) fn finish(mut self) -> Result<Store, &'static str> {
        self.check_last(None)?;
        let mut last = None;
        for (slot, stored) in self.log.into_sorted() {
            if last.replace(stored.meta.change()) == Some(stored.meta.change()) {
                return Err(ByKey::SAME_CHANGE);
            }
            self.store.add_row(&slot, stored);
        }
        Ok(self.store.with_slots(self.slots.into_iter()))
    }
}

impl ByChange {
    pub(crate) fn new(revision: Revision, compacted: Option<Revision>, digest: u64) -> ByChange {
        let (slots, held, dead) = Default::default();
        ByChange { store: Store::to_build(revision, compacted, digest), slots, held, dead }
    }

    /// Adds the next segment, without the records that have a bit in `dead`.
    pub(crate) fn add(
        &mut self,
        file: Arc<dyn SegmentFile>,
        index: Index,
        dead: &[u8],
    ) -> Result<(), &'static str> {
        let last = self.held.last().map(|held| held.segment.last());
        let segment = index.open(file, |record, key, meta| {
            if Some(meta.change()) <= last {
                return Err("segments are out of order");
            }
            if !is_set(dead, record) {
                let dropped = self.add_version(key, Stored { meta, body: None }, Gaps::None)?;
                self.dead.extend(dropped.into_iter().flatten());
            }
            Ok(())
        })?;
        let mut held = Held::new(Arc::new(segment));
        if held.dead.len() != dead.len() {
            return Err("the number of dead bits is wrong");
        }
        for record in (0..held.segment.table().len()).filter(|record| is_set(dead, *record)) {
            held.kill(record);
        }
        self.held.push(held);
        Ok(())
    }

    /// Adds the next version of a key. Returns the changes that turn out to be compacted.
    pub(crate) fn add_version(
        &mut self,
        key: &[u8],
        stored: Stored,
        gaps: Gaps,
    ) -> Result<[Option<Change>; 2], &'static str> {
        let (meta, compacted) = (stored.meta, self.store.now.compacted);
        self.store.check_revision(&meta)?;
        let slot = self.slots.get_or_add(key);
        let mut latest = slot.lock();
        let before = (!latest.stored.is_absent()).then_some(latest.stored.meta);
        let dropped = before.filter(|it| !is_kept(it, Some(meta.mod_revision()), compacted));
        if !meta.may_follow(before.as_ref().filter(|_| dropped.is_none() || gaps == Gaps::None)) {
            return Err(CONTRADICTION);
        }
        if let Some(dropped) = dropped {
            self.store.memory.on_freed(latest.stored.resident_bytes());
            self.store.now.live_bytes -= dropped.counted_bytes();
            self.store.now.long_key_bytes -= long_key_bytes(slot.key());
            latest.stored = Stored::ABSENT;
        }
        drop(latest);
        let mut dead = [dropped.map(|it| it.change()), None];
        if self.store.is_logged(&meta) {
            self.store.add_row(&slot, stored);
        } else if meta.is_tombstone() {
            dead[1] = Some(meta.change());
        } else {
            self.store.set_base(&slot, stored);
        }
        Ok(dead)
    }

    /// Finishes a store at a revision. It reads its cold values from these segments, and its first
    /// save writes everything.
    pub(crate) fn finish_unsaved(mut self, segments: Segments, revision: Revision) -> Store {
        (self.store.now.segments, self.store.now.revision) = (segments, revision);
        self.store.with_slots(self.slots.into_sorted().into_iter())
    }

    pub(crate) fn finish(mut self) -> Store {
        self.store.hold_loaded(self.held);
        let Store { saving, now, .. } = &mut self.store;
        let saving = saving.as_mut().expect("the store has just got its segments");
        self.dead.iter().for_each(|change| saving.on_death(*change, &now.segments));
        self.store.with_slots(self.slots.into_sorted().into_iter())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_with_the_same_hash_have_their_own_slots() {
        let mut slots = Slots::default();
        for (hash, key) in [(u32::MAX, b"c"), (u32::MAX, b"a"), (0, b"b")].repeat(2) {
            assert_eq!(slots.get_or_add_from(hash, key).key(), key);
        }
        let sorted = slots.into_sorted();
        assert_eq!(sorted.iter().map(Slot::key).collect::<Vec<_>>(), [b"a", b"b", b"c"]);
    }
}
