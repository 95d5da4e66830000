//! Compares the tree with a `BTreeMap`, and checks its invariants.

use std::collections::BTreeMap;

use fastrand::Rng;

use super::*;
use crate::encoding::KeyValue;
use crate::version::Version;

fn version(key: &[u8], number: u64) -> Version {
    let fields = KeyValue { key, mod_revision: number / 3, ..KeyValue::default() };
    Version::of_fields(u32::try_from(number % 3).unwrap(), &fields)
}

/// A type of entries under test.
trait Subject: Entry {
    fn of(key: &[u8], number: u64) -> Self;
    fn version(&self) -> &Version;
    fn place(&self) -> (Vec<u8>, Change) {
        (self.probe().key.to_vec(), self.probe().change)
    }
}

macro_rules! subject {
    ($type:ident, $probe:expr) => {
        #[derive(Clone)]
        struct $type(Version);

        impl Entry for $type {
            fn probe(&self) -> Probe<'_> {
                let probe: fn(&Version) -> Probe<'_> = $probe;
                probe(&self.0)
            }
            fn touch(&self) -> usize {
                0
            }
        }

        impl Subject for $type {
            fn of(key: &[u8], number: u64) -> $type {
                $type(version(key, number))
            }
            fn version(&self) -> &Version {
                &self.0
            }
        }
    };
}
subject!(ByKey, |version| Probe::key(version.key()));
subject!(ByKeyAndChange, |version| Probe { key: version.key(), change: version.change() });
subject!(ByChange, |version| Probe::change(version.change()));

type Model = BTreeMap<(Vec<u8>, Change), Version>;

fn check<E: Subject>(tree: &Tree<E>, model: &Model) {
    let mut entries = Vec::new();
    tree.root.check(Spine::Right, &mut entries);
    assert_eq!(tree.len(), model.len(), "length");
    assert!(entries.iter().map(|entry| entry.version()).eq(model.values()), "contents");
}

/// Compares all read operations for one position and one range.
fn look<E: Subject>(tree: &Tree<E>, model: &Model, from: &E, to: &E) {
    let (low, high) = (from.place(), to.place());
    assert_eq!(tree.get(from.probe()).map(Subject::version), model.get(&low));
    let rank = model.range(..&low).count();
    assert_eq!(tree.rank(from.probe()), rank);
    assert_eq!(tree.nth(rank).map(Subject::version), model.values().nth(rank));
    if low <= high {
        let range = || tree.range(tree.rank(from.probe())..tree.rank(to.probe()));
        let expected: Vec<&Version> = model.range(low..high).map(|(_, v)| v).collect();
        assert_eq!(range().map(Subject::version).collect::<Vec<_>>(), expected);
        assert_eq!(range().len(), expected.len());
        let backwards: Vec<&Version> = range().rev().map(Subject::version).collect();
        assert!(backwards.iter().rev().eq(expected.iter()), "backwards");
        let mut both = range();
        let ends = (both.nth(2).map(Subject::version), both.next_back().map(Subject::version));
        let mut expected = expected.into_iter();
        assert_eq!(ends, (expected.nth(2), expected.next_back()));
    }
}

fn key(rng: &mut Rng, keys: u64) -> Vec<u8> {
    let number = rng.u64(..keys);
    match rng.u64(..4) {
        0 => format!("{number}").into_bytes(),
        1 => format!("/registry/pods/namespace-{}/pod-{number}", number % 7).into_bytes(),
        2 => [vec![b'x'; 70], number.to_string().into_bytes()].concat(),
        _ => vec![0; 1 + usize::try_from(number % 90).unwrap()],
    }
}

/// Applies random changes. Clones of the tree that are taken in between must not change.
fn random_changes<E: Subject>(seed: u64, rounds: u64, keys: u64) {
    let mut rng = Rng::with_seed(seed);
    let mut tree: Tree<E> = Tree::new();
    let mut model = Model::new();
    let mut views: Vec<(Tree<E>, Model)> = Vec::new();
    for round in 0..rounds {
        // Phases of growth and of shrinking, so that the tree gains a level and loses it again.
        let growing = (round / (rounds / 4)).is_multiple_of(2);
        let entry = E::of(&key(&mut rng, keys), rng.u64(..keys));
        if rng.u64(..10) < if growing { 8 } else { 1 } {
            let replaced = tree.insert(entry.clone()).map(|entry| entry.version().clone());
            assert_eq!(replaced, model.insert(entry.place(), entry.version().clone()));
        } else {
            let chosen = model.keys().nth(rng.usize(..40)).cloned();
            let (key, change) = chosen.unwrap_or_else(|| entry.place());
            let removed = tree.remove(Probe { key: &key, change });
            let removed = removed.map(|entry| entry.version().clone());
            assert_eq!(removed, model.remove(&(key, change)));
        }
        check(&tree, &model);
        let other = E::of(&key(&mut rng, keys), rng.u64(..keys));
        look(&tree, &model, &entry, &other);
        if rng.u64(..rounds / 8) == 0 {
            views.push((tree.clone(), model.clone()));
        }
    }
    for (tree, model) in &views {
        check(tree, model);
    }
}

#[test]
fn tree_does_what_a_sorted_map_does() {
    for seed in seeds::range(0..4) {
        random_changes::<ByKey>(seed, 600, 60);
        random_changes::<ByKeyAndChange>(seed, 600, 60);
        random_changes::<ByChange>(seed, 600, 300);
    }
}

#[test]
fn tree_of_three_levels_does_what_a_sorted_map_does() {
    random_changes::<ByKey>(11, 2500, 2500);
}

#[test]
fn entries_in_ascending_order_fill_their_nodes() {
    let entries = (0..10_000).map(|number| ByChange::of(b"k", number));
    let tree = Tree::from_sorted(entries);
    let model = (0..10_000).map(|number| version(b"k", number));
    let model: Model = model.map(|version| ((Vec::new(), version.change()), version)).collect();
    check(&tree, &model);
    let mut rank = 0;
    while rank < tree.len() {
        let (leaf, start) = tree.root.leaf_at(rank);
        assert_eq!(start, rank);
        rank += leaf.len();
        assert!(leaf.is_full() || rank == tree.len(), "a leaf is not full");
    }
}

#[test]
fn trees_of_every_size_are_built_and_changed_like_others() {
    for len in (0..=2 * 32 * 32).filter(|len| len % 31 < 3 || len % 32 < 2) {
        let key = |number: u64| format!("key-{:08}-{number}", number * number).into_bytes();
        let entries = (1..=len).map(|number| ByKey::of(&key(number), number));
        let mut tree = Tree::from_sorted(entries);
        let versions = (1..=len).map(|number| version(&key(number), number));
        let mut model: Model = versions.map(|it| ((it.key().to_vec(), Change::MIN), it)).collect();
        check(&tree, &model);
        for number in [len / 2, len, len + 1, 1] {
            if tree.remove(Probe::key(&key(number))).is_some() {
                model.remove(&(key(number), Change::MIN)).expect("the model has the key");
            } else {
                tree.insert(ByKey::of(&key(number), number));
                model.insert((key(number), Change::MIN), version(&key(number), number));
            }
            check(&tree, &model);
        }
    }
}

#[test]
fn tree_that_loses_its_first_entries_does_what_a_sorted_map_does() {
    let mut tree = Tree::from_sorted((0..3_000).map(|number| ByChange::of(b"k", number)));
    for number in 0..3_000 {
        let change = version(b"k", number).change();
        assert!(tree.remove(Probe::change(change)).is_some(), "entry {number} is there");
        let mut entries = Vec::new();
        tree.root.check(Spine::Right, &mut entries);
        let first = entries.first().map(|entry| entry.0.change());
        assert_eq!(first, (number < 2_999).then(|| version(b"k", number + 1).change()));
    }
    assert_eq!(tree.len(), 0);
}

#[test]
fn many_entries_are_inserted_and_removed_at_once_like_one_by_one() {
    let mut rng = Rng::with_seed(3);
    // Few entries into many, many into few, and equal numbers.
    for (own, others) in [(5_000, 10), (5_000, 300), (300, 3_000), (0, 500), (2_000, 2_000)] {
        let numbers: Vec<u64> = (0..own + others).collect();
        let mut is_own = |_: &u64| rng.u64(..own + others) < own;
        let (first, second): (Vec<u64>, Vec<u64>) = numbers.into_iter().partition(&mut is_own);
        let entries = |numbers: &[u64]| -> Vec<ByChange> {
            numbers.iter().map(|number| ByChange::of(b"k", *number)).collect()
        };
        let model = |numbers: &mut dyn Iterator<Item = &u64>| -> Model {
            let versions = numbers.map(|number| version(b"k", *number));
            versions.map(|version| ((Vec::new(), version.change()), version)).collect()
        };
        let mut tree = Tree::from_sorted(entries(&first));
        let view = tree.clone();
        tree.insert_sorted(entries(&second));
        let mut all = model(&mut first.iter().chain(&second));
        check(&tree, &all);
        check(&view, &model(&mut first.iter()));
        for ranks in [7..7, 20..40, 100..tree.len() - 150, 0..tree.len()] {
            let ranks = ranks.start.min(tree.len())..ranks.end.min(tree.len());
            let keys: Vec<_> = all.keys().skip(ranks.start).take(ranks.len()).cloned().collect();
            keys.iter().for_each(|key| drop(all.remove(key)));
            tree.remove_range(ranks);
            check(&tree, &all);
        }
    }
}

#[test]
fn change_copies_only_the_way_to_it() {
    let mut tree = Tree::from_sorted((0..5_000).map(|number| ByChange::of(b"k", number)));
    let view = tree.clone();
    tree.insert(ByChange::of(b"other", 2_500));
    let leaves = |tree: &Tree<ByChange>| -> Vec<usize> {
        let mut rank = 0;
        let mut leaves = Vec::new();
        while rank < tree.len() {
            let (leaf, start) = tree.root.leaf_at(rank);
            leaves.push(std::ptr::from_ref(leaf).addr());
            rank = start + leaf.len();
        }
        leaves
    };
    let (before, after) = (leaves(&view), leaves(&tree));
    let different = before.iter().zip(&after).filter(|(before, after)| before != after).count();
    assert_eq!((different, before.len()), (1, after.len()));
}
