//! The hash that etcd's `HashKV` returns, so that a Holdfast cluster can be compared with an etcd
//! cluster.
//!
//! It is the CRC-32C of `key` (the name of etcd's bucket) followed by the key and the value of each
//! record in this bucket, in the order of changes. Segments have the CRC of each record in their
//! tables, so no value is read from the disk.
//!
//! The hash at revision R of a history compacted at C includes all changes after C up to R. Of the
//! changes up to C, it includes only the puts that are in force at R. If no key exists at R, etcd
//! includes the puts in force at C instead.
//!
//! So compacting at R changes the hash at R. etcd remembers the hashes from before the last ten
//! compactions and returns these. So do we.

use std::cell::Cell;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};

use triomphe::Arc;

use super::{ReadError, View};
use crate::crc::RecordCrc;
use crate::key_range::KeyRange;
use crate::log::Side;
use crate::meta::{Kind, Meta};
use crate::revision::{Change, Revision};
use crate::segment::Cursor;
use crate::version::Version;

/// Number of compactions whose hashes are remembered, as in etcd.
const REMEMBERED_MAX: usize = 10;

/// Number of keys, changes or KiB of values between two rests of a hash in the background.
const STEPS_PER_REST: usize = 1024;

/// Hash of a store's contents, for comparing members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashKv {
    /// The hash. Equal for equal contents, revisions and compacted revisions.
    pub hash: u32,
    /// Last revision that the hash includes.
    pub revision: Revision,
    /// The compacted revision, which affects what is included.
    pub compacted: Option<Revision>,
}

/// Hashes of what a store has in memory, for comparing members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ContentHashes {
    /// As [`HashKv::hash`], but resident values count by their bytes, not by their saved CRCs.
    pub records: u32,
    /// The keys and their numbers, by which reads find and list versions.
    pub index: u64,
}

/// The hash at a revision from before it was compacted. It is computed on first use, from the view
/// before the compaction, which is then dropped.
#[derive(Clone)]
pub struct CompactionHash(Arc<Remembered>);

struct Remembered {
    revision: Revision,
    before: Mutex<Option<View>>,
    hash: OnceLock<HashKv>,
    /// Whether somebody waits for the hash.
    is_awaited: AtomicBool,
}

/// What the hash of another store depends on, apart from its contents.
#[derive(Clone, Copy, Debug, Default)]
pub struct Other<'a> {
    /// The revision up to which it is compacted.
    pub compacted: Option<Revision>,
    /// The revisions at which a restore of etcd skipped others, ascending. They count like puts of
    /// one key.
    pub skips: &'a [Revision],
    /// Whether it has remembered the hash from a compaction at that revision. This matters only if
    /// the revision has deleted the last keys.
    pub is_remembered: bool,
}

/// What a hash is computed for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    Request,
    /// A compaction. Tombstones at the revision itself then count as existing keys.
    Compaction,
    /// A comparison of members, which must find a bit that has flipped in memory.
    Check,
}

impl View {
    /// Hashes the contents up to a revision, by default the current one. Takes time proportional to
    /// the contents.
    ///
    /// # Errors
    ///
    /// The revision is below the compacted one, or in the future.
    pub fn hash_kv(&self, revision: Option<Revision>) -> Result<HashKv, ReadError> {
        let is_asked = |known: &&CompactionHash| Some(known.0.revision) == revision;
        if let Some(known) = self.compactions.iter().find(is_asked) {
            return Ok(known.compute());
        }
        let revision = revision.unwrap_or(self.revision);
        self.admit(revision)?;
        Ok(self.hash_at(revision, &self.itself(), Reason::Request, &|| {}))
    }

    /// Hashes the current contents, and calls `rest` every thousand keys and changes. It never uses
    /// the remembered hashes of compactions, so the result does not depend on restarts.
    pub fn hash_resting(&self, rest: &dyn Fn()) -> ContentHashes {
        let step = now_and_then(rest);
        let records = self.hash_at(self.revision, &self.itself(), Reason::Check, &step).hash;
        ContentHashes { records, index: self.hash_index(&step) }
    }

    /// Hashes the current keys as a search finds them, and the changes since the last compaction.
    fn hash_index(&self, step: &dyn Fn()) -> u64 {
        let end = self.log.end();
        let first = self.compacted.map_or(self.log.start(), |compacted| self.end_of(compacted));
        let slots = self.live.range(0..self.live.len());
        let live = slots.map(|slot| (slot, self.meta(slot.key())));
        let changed = self.log.rows(first..end).map(|row| (row.slot(), Some(row.own())));
        let mut bytes = Vec::new();
        live.chain(changed).fold(0, |sum, (slot, meta)| {
            step();
            bytes.clear();
            meta.inspect(|meta| meta.fields(slot.key()).encode(&mut bytes));
            crate::hash::hash(&bytes, sum)
        })
    }

    /// Hashes the contents up to a revision as another store does, to compare this store with it.
    ///
    /// # Errors
    ///
    /// This store is compacted later than the other one, or `revision` is in the future.
    pub fn hash_kv_of(&self, revision: Revision, other: &Other<'_>) -> Result<HashKv, ReadError> {
        self.admit(revision)?;
        let reason = if other.is_remembered { Reason::Compaction } else { Reason::Request };
        match self.compacted {
            Some(ours) if other.compacted < Some(ours) => Err(ReadError::Compacted(ours)),
            Some(_) | None => Ok(self.hash_at(revision, other, reason, &|| {})),
        }
    }

    /// Returns the first remembered compaction whose hash has not been computed. Until it is
    /// computed, the memory freed by the compaction stays in use.
    pub fn unhashed_compaction(&self) -> Option<&CompactionHash> {
        self.compactions.iter().find(|known| known.0.hash.get().is_none())
    }

    /// Remembers the hash at a revision that is about to be compacted.
    pub(crate) fn remember_hash(&mut self, revision: Revision) {
        let before = Mutex::new(Some(self.clone()));
        let known =
            Remembered { revision, before, hash: OnceLock::new(), is_awaited: false.into() };
        let compactions = Arc::make_mut(&mut self.compactions);
        compactions.push(CompactionHash(Arc::new(known)));
        if compactions.len() > REMEMBERED_MAX {
            compactions.remove(0);
        }
    }

    fn itself(&self) -> Other<'static> {
        Other { compacted: self.compacted, ..Other::default() }
    }

    /// Calls `step` for each key and change that it visits.
    fn hash_at(
        &self,
        revision: Revision,
        other: &Other<'_>,
        reason: Reason,
        step: &dyn Fn(),
    ) -> HashKv {
        let compacted = other.compacted;
        let first = compacted.map_or(self.log.start(), |compacted| self.end_of(compacted));
        let mut saved = self.segments.cursor();
        let newer = self.log.rows(first..self.end_of(revision)).map(move |row| {
            let version = || self.version(row.slot(), row.stored(Side::Own));
            crc_of(&mut saved, row.own().change(), version, reason, step)
        });
        let older = compacted.map(|compacted| self.older_at(revision, compacted, reason, step));
        let mut hash = crc32c::crc32c(b"key");
        // The record that a restore leaves for skipped revisions has no value.
        let of_skip = |skip: &Revision| RecordCrc::of(Change::first_of(*skip), Kind::Put, &[]);
        let mut skips = other.skips_at(revision).iter().peekable();
        for (change, crc) in older.into_iter().flatten().chain(newer) {
            while let Some(skip) = skips.next_if(|skip| **skip < change.revision) {
                hash = of_skip(skip).after(hash);
            }
            hash = crc.after(hash);
            step();
        }
        let hash = skips.fold(hash, |hash, skip| of_skip(skip).after(hash));
        HashKv { hash, revision, compacted }
    }

    /// Returns the versions up to the compacted revision that the hash includes, in the order of
    /// their changes.
    fn older_at(
        &self,
        revision: Revision,
        compacted: Revision,
        reason: Reason,
        step: &dyn Fn(),
    ) -> impl Iterator<Item = (Change, RecordCrc)> {
        let is_empty = self.all_at(KeyRange::all(), revision).next().is_none()
            && (reason != Reason::Compaction || !self.has_tombstone_at(revision));
        let at = if is_empty { compacted } else { revision };
        let (then, now) = (self.end_of(at), self.log.end());
        // A put that was current then is still current, or a later row has superseded it. Scanning
        // these rows is much faster than searching the history of each key.
        let live = self.live.range(0..self.live.len()).map(|slot| (self.log.meta(slot, now), slot));
        let superseded = self.log.rows(then..now).map(|row| (row.before(), row.slot()));
        let is_older = |it: &Meta| !it.is_tombstone() && it.mod_revision() <= compacted.min(at);
        let older = live.chain(superseded).inspect(|_| step()).filter(|(meta, _)| is_older(meta));
        // Growing in steps would fault in twice the memory.
        let mut sorted = Vec::with_capacity(self.live.len());
        sorted.extend(older.map(|(meta, slot)| (meta.change(), slot)));
        sort_in_steps(&mut sorted, step);
        let mut saved = self.segments.cursor();
        sorted.into_iter().map(move |(change, slot)| {
            crc_of(
                &mut saved,
                change,
                || self.version(slot, self.log.find(slot, then).0),
                reason,
                step,
            )
        })
    }

    fn has_tombstone_at(&self, revision: Revision) -> bool {
        let rows = self.log.position(Change::first_of(revision))..self.end_of(revision);
        self.log.rows(rows).any(|row| row.own().is_tombstone())
    }
}

/// Returns a function to call at each step, which calls `rest` when a rest is due.
fn now_and_then(rest: impl Fn()) -> impl Fn() {
    let steps = Cell::new(0);
    move || {
        steps.set((steps.get() + 1) % STEPS_PER_REST);
        if steps.get() == 0 {
            rest();
        }
    }
}

/// Sorts by change in small parts, and calls `step` in between so that the job can rest.
fn sort_in_steps<T>(items: &mut [(Change, T)], step: &dyn Fn()) {
    if items.len() <= 4 * STEPS_PER_REST {
        items.sort_unstable_by_key(|(change, _)| *change);
        return (0..items.len() / 2).for_each(|_| step());
    }
    let (low, _, high) = items.select_nth_unstable_by_key(items.len() / 2, |(change, _)| *change);
    sort_in_steps(low, step);
    sort_in_steps(high, step);
}

/// Returns a change with its CRC. Calls `version` only if the change is not saved.
fn crc_of(
    saved: &mut Cursor<'_>,
    change: Change,
    version: impl FnOnce() -> Version,
    reason: Reason,
    step: &dyn Fn(),
) -> (Change, RecordCrc) {
    if reason == Reason::Check {
        let version = version();
        // Damaged bytes may not be decodable.
        let Some(bytes) = version.encoded().filter(|_| !version.is_tombstone()) else {
            return (change, version.crc());
        };
        (0..bytes.len() >> 10).for_each(|_| step());
        return (change, RecordCrc::of(change, Kind::Put, bytes));
    }
    (change, saved.find(change).map_or_else(|| version().crc(), |entry| entry.crc()))
}

impl Other<'_> {
    /// Returns the skips that the hash at a revision includes. Of those that are compacted, it is
    /// the last one.
    fn skips_at(&self, revision: Revision) -> &[Revision] {
        let skips = &self.skips[..self.skips.partition_point(|skip| *skip <= revision)];
        let behind = skips.partition_point(|skip| Some(*skip) <= self.compacted);
        &skips[behind.saturating_sub(1)..]
    }
}

impl CompactionHash {
    /// Returns the hash. Blocks while another thread computes it.
    pub fn compute(&self) -> HashKv {
        self.0.is_awaited.store(true, Ordering::Relaxed);
        self.compute_resting(&|| {})
    }

    /// Like [`CompactionHash::compute`], but calls `rest` every thousand keys and changes,
    /// until somebody waits for the hash.
    pub fn compute_resting(&self, rest: &dyn Fn()) -> HashKv {
        let Remembered { revision, before, hash, is_awaited } = &*self.0;
        let step = now_and_then(|| {
            if !is_awaited.load(Ordering::Relaxed) {
                rest();
            }
        });
        *hash.get_or_init(|| {
            let before = before.lock().expect("no thread panics while it holds the lock").take();
            let before = before.expect("the view is kept until the hash is computed");
            before.hash_at(*revision, &before.itself(), Reason::Compaction, &step)
        })
    }
}

impl fmt::Debug for CompactionHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Remembered { revision, hash, .. } = &*self.0;
        f.debug_struct("CompactionHash")
            .field("revision", revision)
            .field("hash", hash)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroUsize;

    use super::*;
    use crate::store::Progress;
    use crate::store::Store;

    #[test]
    fn long_list_is_sorted_with_steps_all_along() {
        let all = (0..50_000).map(|number| (Change::first_of(Revision(number)), ()));
        let (sorted, steps): (Vec<_>, _) = (all.collect(), Cell::new(0));
        let mut items = sorted.clone();
        fastrand::Rng::with_seed(1).shuffle(&mut items);
        sort_in_steps(&mut items, &|| steps.set(steps.get() + 1));
        assert!(items == sorted);
        assert!(10 * STEPS_PER_REST < steps.get(), "only {} steps", steps.get());
    }

    /// Returns a store with `a`=1, `a`=2, `b`=x and the deletion of `a`, at revisions 2 to 5.
    fn store() -> Store {
        let mut store = Store::new();
        for (key, value) in [(b"a", b"1"), (b"a", b"2"), (b"b", b"x")] {
            let mut transaction = store.write();
            transaction.put(key, value, None);
            let _committed = transaction.commit();
        }
        delete(&mut store, b"a");
        store
    }

    fn delete(store: &mut Store, key: &[u8]) {
        let mut transaction = store.write();
        assert_eq!(transaction.delete(KeyRange::Single(key)).len(), 1, "one key is deleted");
        let _committed = transaction.commit();
    }

    fn compact(store: &mut Store, revision: u64) {
        store.compact(Revision(revision)).unwrap();
        while store.compact_step(NonZeroUsize::MIN) == Progress::Unfinished {}
    }

    /// Drops the remembered hashes of compactions, as a restart does.
    fn restart(store: &mut Store) {
        store.now.compactions = Arc::default();
    }

    fn hash(store: &Store, revision: u64) -> u32 {
        store.now().hash_kv(Some(Revision(revision))).unwrap().hash
    }

    /// The expected values are from etcd 3.7.1.
    #[test]
    fn hashes_are_those_of_etcd() {
        let mut never = store();
        assert_eq!([hash(&never, 5), hash(&never, 4)], [3_909_293_975, 1_523_780_942]);
        let mut at_3 = store();
        compact(&mut at_3, 3);
        assert_eq!([hash(&at_3, 5), hash(&at_3, 4)], [3_373_979_763, 1_670_052_297]);
        compact(&mut never, 5);
        restart(&mut never);
        assert_eq!(hash(&never, 5), 3_966_414_695);
    }

    #[test]
    fn store_with_more_history_can_be_compared_with_one_that_is_compacted() {
        let (whole, mut compacted) = (store(), store());
        compact(&mut compacted, 3);
        for revision in [4, 5].map(Revision) {
            let asked = compacted.now().hash_kv(Some(revision)).unwrap();
            let other = Other { compacted: asked.compacted, ..Other::default() };
            assert_eq!(whole.now().hash_kv_of(revision, &other), Ok(asked));
            let refused = compacted.now().hash_kv_of(revision, &Other::default());
            assert_eq!(refused, Err(ReadError::Compacted(Revision(3))));
        }
    }

    #[test]
    fn older_versions_are_those_that_a_read_at_the_revision_finds() {
        let mut rng = fastrand::Rng::with_seed(1);
        let (mut store, mut views) = (store(), Vec::new());
        for _ in 0..60 {
            let mut transaction = store.write();
            // One key always exists, so that the rule for an empty store does not apply.
            transaction.put(b"z", b"", None);
            for key in [(); 2].map(|()| [rng.u8(b'a'..b'k')]) {
                match rng.u8(..3) {
                    0 => _ = transaction.delete(KeyRange::Single(&key)),
                    _ => _ = transaction.put(&key, &[rng.u8(..)], None),
                }
            }
            let _committed = transaction.commit();
            views.push(store.view());
        }
        for view in &views {
            for revision in (6..=view.revision.0).map(Revision) {
                let compacted = Revision(rng.u64(2..=view.revision.0));
                let found = view.all_at(KeyRange::all(), revision);
                let found = found.filter(|(_, it)| it.meta.mod_revision() <= compacted);
                let found =
                    found.map(|(slot, it)| (it.meta.change(), view.version(slot, it).crc()));
                let mut found: Vec<_> = found.collect();
                found.sort_by_key(|(change, _)| *change);
                let older: Vec<_> =
                    view.older_at(revision, compacted, Reason::Request, &|| {}).collect();
                assert_eq!(older, found, "at {revision}, compacted at {compacted}");
            }
        }
    }

    #[test]
    fn last_compacted_skip_counts_and_all_later_ones() {
        let skips = [3, 5, 7, 9].map(Revision);
        let at = |compacted: Option<u64>, revision| {
            let other =
                Other { compacted: compacted.map(Revision), skips: &skips, is_remembered: false };
            other.skips_at(Revision(revision)).iter().map(|skip| skip.0).collect::<Vec<u64>>()
        };
        assert_eq!(at(None, 8), [3, 5, 7]);
        assert_eq!(at(Some(2), 9), [3, 5, 7, 9]);
        assert_eq!(at(Some(5), 9), [5, 7, 9]);
        assert_eq!(at(Some(9), 9), [9]);
        assert!(at(None, 2).is_empty());
    }

    /// Same as etcd's `TestVerifyHashKVAfterCompactAndDefrag`.
    #[test]
    fn hash_at_a_revision_is_the_same_after_a_compaction_there() {
        let mut store = store();
        for revision in [4, 5] {
            let before = store.now().hash_kv(Some(Revision(revision))).unwrap();
            compact(&mut store, revision);
            assert!(store.now().unhashed_compaction().is_some(), "it is computed when asked for");
            assert_eq!(store.now().hash_kv(Some(Revision(revision))), Ok(before));
            assert!(store.now().unhashed_compaction().is_none(), "it is computed once");
            assert_ne!(store.now().hash_kv(None), Ok(before));
        }
    }

    #[test]
    fn last_ten_compactions_are_remembered() {
        let mut store = store();
        for revision in 6..=20 {
            let mut transaction = store.write();
            transaction.put(b"c", b"1", None);
            let _committed = transaction.commit();
            compact(&mut store, revision);
        }
        assert_eq!(
            store.now().hash_kv(Some(Revision(10))),
            Err(ReadError::Compacted(Revision(20)))
        );
        let oldest = store.now().hash_kv(Some(Revision(11))).unwrap();
        assert_eq!((oldest.revision, oldest.compacted), (Revision(11), Some(Revision(10))));
    }

    #[test]
    fn hash_in_the_background_rests_until_somebody_waits_for_it() {
        let mut store = Store::new();
        for number in 0..3 * STEPS_PER_REST {
            store.write().put(&number.to_le_bytes(), b"value", None);
        }
        let expected = store.now().hash_kv(None).unwrap();
        store.compact(expected.revision).unwrap();
        let (hash, rests) = (store.now().unhashed_compaction().unwrap(), Cell::new(0));
        let rest = || {
            rests.set(rests.get() + 1);
            hash.0.is_awaited.store(rests.get() == 2, Ordering::Relaxed);
        };
        assert_eq!((hash.compute_resting(&rest), rests.get()), (expected, 2));
    }

    #[test]
    fn copy_computes_the_hash_that_a_compaction_of_an_emptied_store_remembers() {
        let mut store = Store::new();
        store.write().put(b"key", b"value", None);
        store.compact(Revision(2)).unwrap();
        store.write().delete(KeyRange::all());
        let copy = store.now().clone();
        store.compact(Revision(3)).unwrap();
        let theirs = store.now().hash_kv(Some(Revision(3))).unwrap();
        for is_remembered in [false, true] {
            let other = Other { compacted: theirs.compacted, skips: &[], is_remembered };
            assert_eq!(copy.hash_kv_of(Revision(3), &other) == Ok(theirs), is_remembered);
        }
    }
}
