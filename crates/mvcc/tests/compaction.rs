//! Compaction in steps: what it drops, what it keeps, and what readers see in between.

use std::num::NonZeroUsize;

use mvcc::{
    CompactError, EventFilter, EventLimits, KeyRange, Loader, Previous, Progress, RangeRequest,
    Revision, Snapshot, Store,
};

use crate::contract::{delete, put};
use crate::model::{Row, rows_of};

const ALL: EventFilter<'static> =
    EventFilter { keys: KeyRange::From(b""), kind: None, previous: Previous::Wanted };
const NO_LIMITS: EventLimits =
    EventLimits { events_max: usize::MAX, bytes_max: usize::MAX, changes_max: usize::MAX };

fn step(store: &mut Store) -> Progress {
    store.compact_step(NonZeroUsize::MIN)
}

fn finish(store: &mut Store) {
    while step(store) == Progress::Unfinished {}
}

/// Returns a store with keys that are written, overwritten, deleted and created again, up to
/// revision 25.
fn history() -> Store {
    let mut store = Store::new();
    for round in 0..6 {
        put(&mut store, "a", &round.to_string());
        put(&mut store, "b", &round.to_string());
        delete(&mut store, if round % 2 == 0 { "a" } else { "b" });
        let mut transaction = store.write();
        transaction.put(b"c", b"", None);
        transaction.delete(KeyRange::Single(b"c"));
        transaction.put(b"d", b"", None);
        let _ = transaction.commit();
    }
    store
}

/// Returns everything that can be read from a revision on: all keys at each revision, and the
/// events.
fn all_seen(store: &Store, from: u64) -> (Vec<Vec<Row>>, Vec<Row>) {
    let view = store.now();
    let ranges = (from..=view.revision().0).map(|revision| {
        let revision = Some(Revision(revision));
        let request = RangeRequest { revision, ..RangeRequest::of(KeyRange::all()) };
        rows_of(view.range(&request)).expect("the revision can be read").3
    });
    let events = view.events(Revision(from), &ALL, &NO_LIMITS).expect("the revision can be read");
    let events = events.events.iter().map(|event| Row::of(&event.version));
    (ranges.collect(), events.collect())
}

#[test]
fn compaction_hides_what_is_below_and_nothing_else_at_every_step() {
    let revision = history().now().revision().0;
    for target in 1..=revision {
        let mut store = history();
        let expected = all_seen(&store, target);
        let old = store.view();
        store.compact(Revision(target)).unwrap();
        let (hash, bytes) = (store.now().hash_kv(None), stream(&store));
        loop {
            assert_eq!(all_seen(&store, target), expected, "compacted to {target}");
            assert_eq!(store.now().hash_kv(None), hash, "compacted to {target}");
            assert_eq!(stream(&store), bytes, "compacted to {target}");
            if step(&mut store) == Progress::Finished {
                break;
            }
        }
        assert_eq!(step(&mut store), Progress::Finished);
        // An older view still shows everything.
        assert_eq!(old.events(Revision(1), &ALL, &NO_LIMITS).unwrap().events.len(), 36);
    }
}

#[test]
fn watcher_from_before_goes_on_until_something_that_it_wants_is_taken_away() {
    let expected = all_seen(&history(), 1).1;
    let revision = history().now().revision().0;
    for target in 1..=revision {
        let mut store = history();
        store.compact(Revision(target)).unwrap();
        let mut first = Revision::FIRST;
        loop {
            let left = store.now().first_left();
            assert!(first <= left && left <= Revision(target), "{left} after {first}");
            first = left;
            for from in 1..=revision + 1 {
                let found = store.now().follow(Revision(from), &ALL, &NO_LIMITS);
                assert_eq!(found.is_ok(), left <= Revision(from), "from {from}, {left} is left");
                let Ok(found) = found else { continue };
                let found: Vec<_> = found.events.iter().map(|one| Row::of(&one.version)).collect();
                let later = expected.iter().filter(|row| from <= row.change.revision.0);
                assert!(found.iter().eq(later), "from {from}, compacted to {target}");
            }
            if step(&mut store) == Progress::Finished {
                break;
            }
        }
        assert_eq!(store.now().first_left(), Revision(target));
    }
}

#[test]
fn second_compaction_may_overtake_the_first_at_every_step() {
    let revision = history().now().revision().0;
    for first in 1..revision {
        for second in first + 1..=revision {
            let mut once = history();
            once.compact(Revision(second)).unwrap();
            finish(&mut once);
            let mut steps = 0;
            loop {
                let mut store = history();
                store.compact(Revision(first)).unwrap();
                let done = (0..steps).any(|_| step(&mut store) == Progress::Finished);
                store.compact(Revision(second)).unwrap();
                while step(&mut store) == Progress::Unfinished {
                    for key in [b"a", b"b", b"c"] {
                        let [seen, expected] =
                            [&store, &once].map(|it| it.now().get_at(key, Revision(second)));
                        assert_eq!(seen, expected, "{first}, then {second}");
                    }
                }
                assert_eq!(store.now().sizes(), once.now().sizes(), "{first}, then {second}");
                assert_eq!(stream(&store), stream(&once), "{first}, then {second}");
                if done {
                    break;
                }
                steps += 1;
            }
        }
    }
}

/// etcd 18089 and 19179: a deletion at the compacted revision was dropped although a watch needed
/// it.
#[test]
fn deletion_at_the_compacted_revision_is_seen_by_a_watch_from_there() {
    let mut store = Store::new();
    put(&mut store, "a", "1"); // 2
    put(&mut store, "b", "1"); // 3
    delete(&mut store, "a"); // 4
    put(&mut store, "b", "2"); // 5
    store.compact(Revision(4)).unwrap();
    finish(&mut store);
    let events = store.now().events(Revision(4), &ALL, &NO_LIMITS).unwrap().events;
    let first = &events[0].version;
    assert!(first.is_tombstone() && first.key() == b"a", "{first:?}");
    store.compact(Revision(5)).unwrap();
    finish(&mut store);
    assert_eq!(store.now().sizes().past_versions, 0);
}

/// etcd 17780: the revision was derived from the remaining keys, and so decreased.
#[test]
fn revision_outlives_everything_that_was_written() {
    let mut store = Store::new();
    put(&mut store, "a", "1"); // 2
    delete(&mut store, "a"); // 3
    put(&mut store, "b", "1"); // 4
    delete(&mut store, "b"); // 5
    store.compact(Revision(5)).unwrap();
    finish(&mut store);
    let mut loader = Loader::new();
    for chunk in Snapshot::new(store.view(), 1).map(Result::unwrap) {
        loader.push(&chunk).unwrap();
    }
    let mut loaded = loader.finish().unwrap();
    assert_eq!(loaded.now().revision(), Revision(5));
    assert_eq!(loaded.now().compacted(), Some(Revision(5)));
    assert_eq!(put(&mut loaded, "c", ""), Revision(6));
}

#[test]
fn compaction_is_refused_below_the_last_and_beyond_the_present() {
    let mut store = Store::new();
    put(&mut store, "a", ""); // 2
    assert_eq!(store.compact(Revision(3)), Err(CompactError::Future(Revision(2))));
    assert_eq!(store.compact(Revision(0)), Ok(()));
    assert_eq!(store.compact(Revision(0)), Err(CompactError::Compacted(Revision(0))));
    assert_eq!(store.compact(Revision(2)), Ok(()));
    assert_eq!(store.compact(Revision(1)), Err(CompactError::Compacted(Revision(2))));
}

#[test]
fn step_does_as_much_as_it_is_told() {
    let mut store = Store::new();
    for _ in 0..100 {
        put(&mut store, "a", "");
    }
    store.compact(Revision(101)).unwrap();
    assert_eq!(store.now().sizes().past_versions, 99);
    // The first change has superseded nothing.
    assert_eq!(store.compact_step(NonZeroUsize::new(11).unwrap()), Progress::Unfinished);
    assert_eq!(store.now().sizes().past_versions, 89);
}

#[test]
fn frequent_compactions_reach_the_last_keys() {
    let mut store = Store::new();
    let mut revisions = Vec::new();
    for round in 0..3000_usize {
        revisions.push(put(&mut store, &(round % 50).to_string(), ""));
        if let Some(old) = round.checked_sub(100) {
            store.compact(revisions[old]).unwrap();
            store.compact_step(NonZeroUsize::new(10).unwrap());
        }
    }
    assert!(store.now().sizes().past_versions < 200, "{:?}", store.now());
}

fn stream(store: &Store) -> Vec<u8> {
    Snapshot::new(store.view(), 100).flat_map(Result::unwrap).collect()
}

#[test]
fn dropping_all_history_equals_a_compaction_and_keeps_no_old_view() {
    let (mut stepped, mut dropped) = (history(), history());
    let revision = stepped.now().revision();
    stepped.compact(revision).unwrap();
    finish(&mut stepped);
    dropped.drop_history();
    assert_eq!(all_seen(&dropped, revision.0), all_seen(&stepped, revision.0));
    assert_eq!(dropped.now().sizes(), stepped.now().sizes());
    assert_eq!(dropped.dropped(), stepped.dropped());
    assert!(dropped.now().unhashed_compaction().is_none(), "the history stays in memory");
}
