//! Readers on other threads beside the writer. A simulation cannot interleave them within a write.

use std::num::NonZeroUsize;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use fastrand::Rng;
use mvcc::{KeyRange, RangeRequest, Resident, Revision, Store, View};

use crate::files::Files;

const KEYS: u64 = 7;

/// Makes a transaction from which follows what the store has at its revision: it deletes one key,
/// and writes the revision to all others.
fn write(store: &mut Store) {
    let revision = store.now().revision().0 + 1;
    let mut transaction = store.write();
    for key in 0..KEYS {
        if key == revision % KEYS {
            transaction.delete(KeyRange::Single(&key.to_le_bytes()));
        } else {
            transaction.put(&key.to_le_bytes(), &revision.to_le_bytes(), None);
        }
    }
}

fn check(view: &View, revision: u64) {
    let request = RangeRequest::of(KeyRange::all());
    let found = view.range(&RangeRequest { revision: Some(Revision(revision)), ..request });
    let found = Resident::load_all(found.unwrap().versions).unwrap();
    let keys = (0..KEYS).filter(|key| *key != revision % KEYS).map(u64::to_le_bytes);
    assert!(keys.eq(found.iter().map(|version| version.key())), "{found:?} at {revision}");
    assert!(found.iter().all(|it| it.value() == revision.to_le_bytes()), "{found:?} at {revision}");
}

#[test]
fn views_stay_the_same_while_the_writer_changes_compacts_and_evicts() {
    let mut store = Store::new();
    write(&mut store);
    let (published, is_done, reads) =
        (Mutex::new(store.view()), AtomicBool::new(false), AtomicUsize::new(0));
    let read = |seed| {
        let (mut rng, mut held) = (Rng::with_seed(seed), published.lock().unwrap().clone());
        while !is_done.load(Ordering::Relaxed) {
            let latest = published.lock().unwrap().clone();
            for view in [&latest, &held] {
                let first = view.compacted().map_or(2, |compacted| compacted.0);
                check(view, view.revision().0);
                check(view, rng.u64(first..=view.revision().0));
            }
            if let Some(version) = latest.get(&rng.u64(..KEYS).to_le_bytes()) {
                version.offer(&version.load().unwrap());
            }
            if rng.u64(..100) == 0 {
                held = latest;
            }
            reads.fetch_add(1, Ordering::Relaxed);
        }
    };
    std::thread::scope(|scope| {
        let readers = [1, 2].map(|seed| scope.spawn(move || read(seed)));
        let mut round = 0_u64;
        while (round < 5000 || reads.load(Ordering::Relaxed) < 3000)
            && !readers.iter().any(|it| it.is_finished())
        {
            round += 1;
            write(&mut store);
            if round.is_multiple_of(50) {
                store.compact(Revision(store.now().revision().0 - 20)).unwrap();
                store.now().unhashed_compaction().unwrap().compute();
            }
            if round.is_multiple_of(3) {
                Files::default().save(&mut store, 2000);
            }
            store.compact_step(NonZeroUsize::new(20).unwrap());
            store.adopt_values(NonZeroUsize::new(5).unwrap());
            store.evict(0, NonZeroUsize::new(40).unwrap());
            *published.lock().unwrap() = store.view();
        }
        is_done.store(true, Ordering::Relaxed);
    });
}

#[test]
fn old_version_is_found_among_very_many_and_the_chain_is_freed_without_recursion() {
    let mut store = Store::new();
    let mut views = Vec::new();
    for revision in 2..600_000_u64 {
        store.write().put(b"key", &revision.to_le_bytes(), None);
        if revision.is_power_of_two() || revision % 70_001 == 0 {
            views.push(store.view());
        }
    }
    let mut rng = Rng::with_seed(1);
    // Without landmarks, these reads would take minutes.
    for _ in 0..3000 {
        let view = rng.choice(&views).unwrap();
        let revision = rng.u64(2..=view.revision().0);
        let version = view.get_at(b"key", Revision(revision)).unwrap().unwrap();
        assert_eq!(version.value().unwrap(), revision.to_le_bytes());
    }
    drop(store);
    views.reverse();
}
