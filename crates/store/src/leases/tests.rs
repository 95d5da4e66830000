//! Compares the table of leases with a `BTreeMap`, and tests attached keys.

use std::collections::BTreeMap;

use fastrand::Rng;

use super::*;

fn compare(table: &LeaseTable, model: &BTreeMap<i64, Lease>) {
    assert_eq!(table.len(), model.len());
    assert_eq!(table.is_empty(), model.is_empty());
    assert!(table.iter().eq(model.values().copied()), "the leases differ");
}

#[test]
fn table_is_a_map_and_its_copies_stay_as_they_were() {
    let mut rng = Rng::with_seed(1);
    let (mut table, mut model) = (LeaseTable::default(), BTreeMap::new());
    let mut copies: Vec<(LeaseTable, BTreeMap<i64, Lease>)> = Vec::new();
    for step in 0..20_000 {
        // First it grows, then it shrinks, then it grows again.
        let shrinks = (7_000..14_000).contains(&step);
        let id = rng.u64(..3_000).cast_signed() - 1_000;
        if rng.u64(..4) == 0 || (shrinks && rng.u64(..4) != 0) {
            assert_eq!(table.remove(id), model.remove(&id), "at {step}");
        } else {
            let remaining = Some(rng.u64(..3).cast_signed()).filter(|seconds| *seconds != 0);
            let lease = Lease { id, ttl: rng.u64(..100).cast_signed(), remaining };
            assert_eq!(table.insert(lease), model.insert(id, lease), "at {step}");
        }
        let sought = rng.u64(..3_000).cast_signed() - 1_000;
        assert_eq!(table.get(sought), model.get(&sought).copied(), "{sought} at {step}");
        let from: Vec<Lease> = table.iter_from(sought).take(3).collect();
        assert!(from.iter().eq(model.range(sought..).map(|(_, lease)| lease).take(3)));
        if step % 2_000 == 0 {
            copies.push((table.clone(), model.clone()));
        }
    }
    for (table, model) in copies.iter().chain([&(table, model)]) {
        compare(table, model);
    }
}

#[test]
fn digest_is_that_of_the_leases_and_not_of_how_they_came_to_be() {
    let lease = |id| Lease { id, ttl: 10, remaining: None };
    let (mut upwards, mut downwards) = (LeaseTable::default(), LeaseTable::default());
    for id in 1..1_000 {
        upwards.insert(lease(id));
        downwards.insert(lease(1_000 - id));
    }
    assert_eq!(upwards.digest(), downwards.digest());
    let before = upwards.digest();
    upwards.insert(Lease { remaining: Some(1), ..lease(7) });
    assert_ne!(upwards.digest(), before);
    upwards.insert(lease(7));
    upwards.insert(lease(5_000));
    assert_ne!(upwards.digest(), before);
    upwards.remove(5_000);
    assert_eq!(upwards.digest(), before);
    for id in 1..1_000 {
        upwards.remove(id);
    }
    assert_eq!((upwards.digest(), upwards.chunks_len()), (0, 0));
}

#[test]
fn chunks_are_full_if_ids_ascend_and_few_after_removals() {
    let mut table = LeaseTable::default();
    for id in 1..=10_000 {
        table.insert(Lease { id, ttl: 1, remaining: None });
    }
    assert_eq!(table.chunks_len(), 40);
    for id in (1..=10_000).filter(|id| id % 10 != 0) {
        table.remove(id);
    }
    assert_eq!(table.len(), 1_000);
    assert!(table.chunks_len() <= 20, "{} chunks for 1000 leases", table.chunks_len());
}

#[test]
fn keys_of_a_lease_are_its_own_and_in_order() {
    let mut attached = Attached::of(vec![(2, b"b"), (1, b"x"), (2, b"a"), (3, b"")]);
    attached.attach(i64::MAX, b"last");
    attached.attach(i64::MIN, b"first");
    attached.detach(1, b"x");
    attached.attach(-1, b"of the highest place");
    let keys = |id| attached.keys(id).collect::<Vec<&[u8]>>();
    assert_eq!(keys(2), [b"a", b"b"]);
    assert_eq!(keys(1), Vec::<&[u8]>::new());
    assert_eq!(keys(i64::MAX), [b"last"]);
    assert_eq!(keys(i64::MIN), [b"first"]);
    assert_eq!(keys(-1), [b"of the highest place"]);
    assert_eq!((keys(3).len(), keys(4).len()), (1, 0));
    let shared = attached.share(2);
    attached.detach(2, b"a");
    assert_eq!((shared.iter().len(), attached.keys(2).len()), (2, 1));
}
