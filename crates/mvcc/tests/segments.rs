//! Segments: space, memory, damage and repair.

use std::num::NonZeroUsize;

use mvcc::{Changes, KeyRange, LoadError, Progress, Revision, Store, Unreadable, Warming};

use crate::contract::{delete, put};
use crate::files::{Files, READS, load};

const SEGMENT_BYTES: u64 = 20_000;

fn value(number: usize) -> String {
    format!("{number:1000}")
}

fn evict(store: &mut Store, budget: usize) {
    while store.evict(budget, NonZeroUsize::MAX) == Progress::Unfinished {}
}

#[test]
fn memory_and_space_stay_bounded_while_keys_are_overwritten() {
    let (mut store, mut files) = (Store::new(), Files::default());
    for number in 0..20_000 {
        // A few keys stay, so that no segment dies as a whole.
        let key = if number % 50 == 0 { number / 50 % 200 } else { 200 + number % 100 };
        let revision = put(&mut store, &key.to_string(), &value(number));
        if number % 100 == 99 {
            store.compact(Revision(revision.0 - 50)).unwrap();
            store.compact_step(NonZeroUsize::MAX);
        }
        if SEGMENT_BYTES <= store.footprint().unsaved_bytes || number == 0 {
            files.save(&mut store, SEGMENT_BYTES);
            while store.is_cleaning_due(SEGMENT_BYTES) {
                files.save(&mut store, SEGMENT_BYTES);
            }
            evict(&mut store, 150_000);
            let footprint = store.footprint();
            assert!(footprint.index_bytes + footprint.value_bytes <= 150_000, "{footprint:?}");
            assert!(3 * footprint.dead_bytes <= footprint.segment_bytes, "{footprint:?}");
            assert!(footprint.segments <= 60, "{footprint:?}");
        }
    }
    assert_eq!(store.now().get(b"0").unwrap().load().unwrap().value(), value(10_000).as_bytes());
}

#[test]
fn rows_of_cold_history_take_less_than_half_also_after_a_start() {
    const CHANGES: usize = 64 * 200;
    let (mut store, mut files) = (Store::new(), Files::default());
    for number in 0..CHANGES {
        put(&mut store, &(number % 100).to_string(), &number.to_string());
    }
    let saved = files.save(&mut store, 1 << 20);
    let (older, before) = (store.view(), store.footprint().index_bytes);
    evict(&mut store, 0);
    let mut loaded = load(&saved).unwrap();
    for store in [&mut store, &mut loaded] {
        assert!(store.footprint().index_bytes + 50 * CHANGES < before, "{:?}", store.footprint());
        for revision in (102..=CHANGES as u64).step_by(97).map(Revision) {
            assert_eq!(store.now().get_at(b"7", revision), older.get_at(b"7", revision));
        }
        store.drop_history();
        files.save(store, 1 << 20);
        assert!(store.footprint().index_bytes < 30_000, "{:?}", store.footprint());
    }
}

#[test]
fn old_history_is_evicted_below_the_budget_as_fast_as_values_are_written() {
    const MIB: usize = 1 << 20;
    let (mut store, mut files, large) = (Store::new(), Files::default(), "v".repeat(MIB));
    put(&mut store, "stays", "resident");
    let mut resident = Vec::new();
    for number in 0..200 {
        put(&mut store, "changes", &large);
        // The second save is late.
        if [0, 150].contains(&number) {
            files.save(&mut store, 64 << 20);
        }
        evict(&mut store, usize::MAX);
        resident.push(store.footprint().value_bytes / MIB);
    }
    assert!((140..=150).contains(&resident[199]), "the window does not shrink: {resident:?}");
    assert!(resident.windows(2).all(|it| it[0] <= it[1] + 1), "freed in a burst: {resident:?}");
    let at = |revision| store.now().get_at(b"changes", Revision(revision)).unwrap().unwrap();
    assert_eq!([40, 80].map(|revision| at(revision).is_cold()), [true, false]);
    assert!(at(40).load().unwrap().value() == large.as_bytes());
    assert!(!store.now().get(b"stays").unwrap().is_cold());
}

#[test]
fn new_values_are_evicted_before_a_slow_compaction_has_reached_them() {
    let (mut store, mut files) = (Store::new(), Files::default());
    let write =
        |store: &mut Store| (0..300).for_each(|number| _ = put(store, "key", &value(number)));
    write(&mut store);
    files.save(&mut store, SEGMENT_BYTES);
    write(&mut store);
    let older = store.view();
    // The second time, the compaction has dropped some versions that were never saved.
    for steps in [10, 1000] {
        write(&mut store);
        store.compact(store.now().revision()).unwrap();
        store.compact_step(NonZeroUsize::new(steps).unwrap());
        files.save(&mut store, SEGMENT_BYTES);
        store.compact_step(NonZeroUsize::MIN);
        evict(&mut store, 0);
        assert_eq!(store.footprint().value_bytes, 0, "after {steps} steps");
    }
    for number in 0..600 {
        let version = older.get_at(b"key", Revision(2 + number as u64)).unwrap().unwrap();
        assert_eq!(version.load().unwrap().value(), value(number % 300).as_bytes());
    }
}

#[test]
fn old_views_keep_the_values_that_died_before_a_save_at_any_step_of_a_compaction() {
    for steps in (1..10).filter_map(NonZeroUsize::new) {
        let (mut store, mut files) = (Store::new(), Files::default());
        files.save(&mut store, SEGMENT_BYTES);
        let mut views = Vec::new();
        for _ in 0..3 {
            for _ in 0..4 {
                put(&mut store, "key", &value(views.len()));
                views.push(store.view());
            }
            store.compact(store.now().revision()).unwrap();
            put(&mut store, "later", "");
            store.compact_step(steps);
            files.save(&mut store, SEGMENT_BYTES);
            evict(&mut store, 0);
        }
        for (number, view) in views.iter().enumerate() {
            let version = view.get(b"key").unwrap().load().unwrap();
            assert_eq!(version.value(), value(number).as_bytes(), "{steps} steps");
        }
    }
}

#[test]
fn put_stays_dead_when_its_tombstone_is_cleaned_away_first() {
    let (mut store, mut files) = (Store::new(), Files::default());
    (0..15).for_each(|number| _ = put(&mut store, &number.to_string(), &value(number)));
    files.save(&mut store, SEGMENT_BYTES);
    delete(&mut store, "7");
    files.save(&mut store, SEGMENT_BYTES);
    let revision = put(&mut store, "later", "");
    store.compact(revision).unwrap();
    store.compact_step(NonZeroUsize::MAX);
    let saved = files.save(&mut store, SEGMENT_BYTES);
    let checksums: Vec<u64> = saved.segments().map(|segment| segment.checksum()).collect();
    assert_eq!(checksums, [files.written[0].0, files.written[2].0]);
    assert_eq!(load(&saved).unwrap().now().get(b"7"), None);
}

#[test]
fn versions_that_die_during_a_save_are_dead_in_kept_moved_and_new_segments() {
    let (mut store, mut files) = (Store::new(), Files::default());
    let compact = |store: &mut Store| {
        store.compact(store.now().revision()).unwrap();
        store.compact_step(NonZeroUsize::MAX);
    };
    (0..15).for_each(|number| _ = put(&mut store, &format!("kept{number}"), &value(number)));
    files.save(&mut store, SEGMENT_BYTES);
    (0..14).for_each(|number| _ = put(&mut store, "dead", &value(number)));
    put(&mut store, "moved", &value(0));
    files.save(&mut store, SEGMENT_BYTES);
    put(&mut store, "new", &value(0));
    put(&mut store, "dead", "");
    compact(&mut store);
    let save = store.begin_save(SEGMENT_BYTES);
    ["kept0", "moved", "new"].iter().for_each(|key| _ = put(&mut store, key, ""));
    compact(&mut store);
    store.end_save(Some(&save.run(&mut files).unwrap()));
    assert_eq!(files.skipped_bytes / 1000, 14, "the second segment was cleaned");
    assert_eq!(store.footprint().dead_bytes / 1000, 3);
}

#[test]
fn cleaning_reads_scattered_records_together() {
    let (mut store, mut files) = (Store::new(), Files::default());
    for number in 0..500 {
        let key = if number % 25 == 0 { number.to_string() } else { "hot".to_owned() };
        put(&mut store, &key, &value(number));
    }
    files.save(&mut store, 1 << 20);
    store.compact(store.now().revision()).unwrap();
    store.compact_step(NonZeroUsize::MAX);
    let before = READS.get();
    files.save(&mut store, 1 << 20);
    assert_eq!((store.footprint().dead_bytes, READS.get() - before), (0, 1));
}

#[test]
fn value_that_was_read_outlasts_those_that_were_not() {
    let (mut store, mut files) = (Store::new(), Files::default());
    (0..100).for_each(|number| _ = put(&mut store, &number.to_string(), &value(number)));
    files.save(&mut store, SEGMENT_BYTES);
    assert!(store.now().get(b"0").is_some());
    evict(&mut store, 80_000);
    assert_eq!([b"0", b"1"].map(|key| store.now().get(key).unwrap().is_cold()), [false, true]);
}

/// Returns a store whose values of 100 KB are all cold.
fn cold_store(keys: usize) -> Store {
    let mut store = Store::new();
    (0..keys).for_each(|number| _ = put(&mut store, &number.to_string(), &"v".repeat(100_000)));
    load(&Files::default().save(&mut store, 64 << 20)).unwrap()
}

/// Adopts all values, and returns the megabytes that are resident then.
fn adopt(store: &mut Store) -> usize {
    while store.adopt_values(NonZeroUsize::MAX) == Progress::Unfinished {}
    store.footprint().value_bytes / 1_000_000
}

#[test]
fn offers_are_limited_and_never_replace_a_later_value() {
    let mut store = cold_store(120);
    for number in 0..120 {
        let version = store.get(number.to_string().as_bytes()).unwrap();
        version.offer(&version.load().unwrap());
    }
    put(&mut store, "0", "later");
    assert!(store.get(b"1").unwrap().is_cold());
    assert_eq!(adopt(&mut store), 9, "8 MiB, and the allocator's rounding");
    assert_eq!(store.get(b"0").unwrap().value(), Some(&b"later"[..]));
    assert_eq!(["1", "119"].map(|key| store.get(key.as_bytes()).unwrap().is_cold()), [false, true]);
}

#[test]
fn warming_waits_for_the_writer_and_ends_at_its_limit() {
    let mut store = cold_store(120);
    let mut warming = Warming::new(store.view(), store.now().segments()[0].clone(), 10_000_000);
    assert!(warming.is_for(store.now()) && !warming.is_for(Store::new().now()));
    assert_eq!([(); 3].map(|()| warming.step()), [Progress::Unfinished; 3]);
    assert_eq!(adopt(&mut store), 4);
    while warming.step() == Progress::Unfinished {
        adopt(&mut store);
    }
    assert_eq!(adopt(&mut store), 10);
}

#[test]
fn value_that_was_written_while_the_store_was_lent_is_replaced_by_one_copy() {
    let mut store = Store::new();
    put(&mut store, "own", "1");
    store = store.lend();
    let revision = put(&mut store, "foreign", "2");
    let address = |version: &mvcc::Version| version.value().unwrap().as_ptr();
    let get = |store: &Store| ["own", "foreign"].map(|key| store.get(key.as_bytes()).unwrap());
    let (before, footprint) = (get(&store), store.footprint());
    adopt(&mut store);
    let after = get(&store);
    assert_eq!((&after, store.footprint()), (&before, footprint));
    assert_eq!([0, 1].map(|at| address(&after[at]) == address(&before[at])), [true, false]);
    let written = Changes::of(store.view()).iter_from(1).next().unwrap();
    assert_eq!((written.mod_revision(), address(&written)), (revision, address(&after[1])));
}

#[test]
fn every_damaged_byte_is_found_and_no_wrong_value_is_read() {
    let (mut store, mut files) = (Store::new(), Files::default());
    put(&mut store, "a", "1");
    put(&mut store, "b", "2");
    delete(&mut store, "a");
    let saved = files.save(&mut store, SEGMENT_BYTES);
    let file = &files.written[0].1.0;
    let len = file.lock().unwrap().len();
    for at in 0..len {
        file.lock().unwrap()[at] ^= 0x10;
        match load(&saved) {
            Ok(loaded) => {
                let found = loaded.now().get(b"b").unwrap().load();
                assert!(found.is_err() || found.unwrap().value() == b"2", "byte {at}");
                assert!(loaded.now().segments()[0].verify().is_some(), "byte {at}");
            }
            Err(error) => assert!(matches!(error, LoadError::SegmentDamaged(..)), "{error}"),
        }
        file.lock().unwrap()[at] ^= 0x10;
    }
    assert_eq!(load(&saved).unwrap().now().segments()[0].verify(), None);
}

#[test]
fn lost_record_is_repaired_with_the_right_bytes_only_and_its_file_is_replaced() {
    let (mut peer, mut files) = (Store::new(), Files::default());
    put(&mut peer, "a", "the value");
    put(&mut peer, "b", "2");
    let mut store = load(&files.save(&mut peer, SEGMENT_BYTES)).unwrap();
    files.written[0].1.0.lock().unwrap()[30] ^= 1;
    let version = store.now().get(b"a").unwrap();
    assert_eq!(version.load(), Err(Unreadable(version.change())));
    assert_eq!(store.lost(), [version.change()]);
    assert_eq!(store.now().hash_kv(None), peer.now().hash_kv(None), "it needs no values");
    assert!(!store.is_cleaning_due(SEGMENT_BYTES));

    let changes = Changes::of(peer.view());
    let [right, wrong] = [0, 1].map(|at| changes.iter_from(at).next().unwrap().load().unwrap());
    assert_eq!(changes.find(version.change()), Some(right.clone().into()));
    assert!(!store.now().repair(version.change(), wrong.record()));
    assert!(store.now().repair(version.change(), right.record()));
    assert_eq!((version.load(), store.lost()), (Ok(right.clone()), Vec::new()));
    assert!(store.is_cleaning_due(SEGMENT_BYTES));
    let again = load(&files.save(&mut store, SEGMENT_BYTES)).unwrap();
    assert_eq!(again.now().segments()[0].verify(), None);
    assert_eq!(again.now().get(b"a").unwrap().load(), Ok(right));
}

#[test]
fn old_view_reads_what_was_evicted_and_cleaned_away_after_it() {
    let (mut store, mut files) = (Store::new(), Files::default());
    files.save(&mut store, SEGMENT_BYTES);
    (0..50).for_each(|number| _ = put(&mut store, &number.to_string(), &value(number)));
    let view = store.view();
    files.save(&mut store, SEGMENT_BYTES);
    store.write().delete(KeyRange::all());
    files.save(&mut store, SEGMENT_BYTES);
    put(&mut store, "later", "");
    store.drop_history();
    files.save(&mut store, SEGMENT_BYTES);
    assert_eq!(store.footprint().segments, 1);
    let version = view.get(b"7").unwrap();
    assert!(version.is_cold());
    assert_eq!(version.load().unwrap().value(), value(7).as_bytes());
}
