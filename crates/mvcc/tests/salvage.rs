//! A segment that is cut off at any byte is salvaged, and loses only the values that were cut.

use std::num::NonZeroUsize;

use mvcc::{Changes, Revision, Store, Version};

use crate::contract::{delete, put};
use crate::files::{Files, load};

const SEGMENT_BYTES: u64 = 400;

/// Returns a store whose segments have dead records, tombstones, history, and versions from before
/// the compacted revision.
fn saved(files: &mut Files) -> Store {
    let mut store = Store::new();
    put(&mut store, "old", "stays");
    for number in 0..24 {
        put(&mut store, &format!("key{}", number % 5), &format!("value of write {number}"));
        if number % 3 == 2 {
            delete(&mut store, &format!("key{}", number % 5));
        }
    }
    files.save(&mut store, SEGMENT_BYTES);
    store.compact(Revision(6)).unwrap();
    store.compact_step(NonZeroUsize::MAX);
    load(&files.save(&mut store, SEGMENT_BYTES)).unwrap()
}

fn versions(store: &Store) -> Vec<Version> {
    Changes::of(store.view()).iter_from(0).collect()
}

#[test]
fn segment_that_is_cut_at_any_byte_loses_only_the_values_behind_the_cut() {
    let peer = saved(&mut Files::default());
    let mut salvaged = 0;
    for segment in peer.now().segments() {
        for len in 0..usize::try_from(segment.file().size()).unwrap() {
            let mut files = Files::default();
            let mut store = saved(&mut files);
            let file = files.written.iter().rfind(|(checksum, _)| *checksum == segment.checksum());
            file.unwrap().1.0.lock().unwrap().truncate(len);
            for segment in store.now().segments() {
                segment.check_place();
                segment.verify();
            }
            let lost = store.lost();
            let mut save = store.begin_save(SEGMENT_BYTES);
            assert_eq!(store.ruined().count(), usize::from(!lost.is_empty()), "cut at {len}");
            for checksum in store.ruined() {
                save.salvage(checksum);
                salvaged += 1;
            }
            let saved = save.run(&mut files).unwrap();
            store.end_save(Some(&saved));
            assert_eq!(store.ruined().count(), 0, "cut at {len}");
            let puts = versions(&peer).into_iter().filter(|version| !version.is_tombstone());
            let lost_puts = puts.map(|version| version.change()).filter(|put| lost.contains(put));
            assert_eq!(store.lost(), Vec::from_iter(lost_puts), "cut at {len}");

            let again = load(&saved).unwrap();
            assert_eq!(again.now().hash_kv(None), peer.now().hash_kv(None), "cut at {len}");
            assert_eq!(versions(&again).len(), versions(&peer).len(), "cut at {len}");
            for (found, wanted) in versions(&again).iter().zip(versions(&peer)) {
                let wanted = wanted.load().unwrap();
                let is_lost = lost.contains(&wanted.change()) && !wanted.is_tombstone();
                assert_eq!(found.load().is_err(), is_lost, "{wanted:?}, cut at {len}");
                assert_eq!(again.now().repair(wanted.change(), wanted.record()), is_lost);
                assert_eq!(found.load(), Ok(wanted), "cut at {len}");
            }
        }
    }
    assert!(100 < salvaged, "only {salvaged} cuts have lost values");
}
