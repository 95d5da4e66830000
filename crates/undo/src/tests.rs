//! A model of a cluster, with a concurrent writer, compactions and lost answers.

mod kubernetes;
mod undoing;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use futures_util::FutureExt;

use crate::*;

type Keys = BTreeMap<Bytes, Pair>;

#[derive(Default)]
struct World {
    /// The keys at each revision.
    states: Vec<Keys>,
    compacted: usize,
    /// Draws the faults; `None` for none.
    faults: Option<Rng>,
    /// The keys that the other writer has changed.
    disturbed: BTreeSet<Bytes>,
    /// For each write of the revert, the seconds that it had slept by then.
    writes: Vec<(Bytes, u64)>,
    slept: u64,
    /// The revisions of these writes.
    own: BTreeSet<i64>,
    /// Whether the other writer deletes keys too.
    has_deletions: bool,
    /// Number of transactions after which Ctrl-C comes.
    interruption: Option<usize>,
}

#[derive(Default)]
struct Model(RefCell<World>);

/// A revision of the model, in pages of this many keys.
struct At<'m>(&'m Model, usize, usize);

fn random_key(random: &mut Rng) -> Bytes {
    (0..random.usize(1..=3)).map(|_| b"\0ab\xff"[random.usize(..4)]).collect()
}

impl World {
    fn now(&self) -> Keys {
        self.states.last().cloned().unwrap_or_default()
    }

    fn commit(&mut self, writes: Vec<(Bytes, Option<Bytes>)>, lease: Option<i64>) {
        let (mut keys, revision) = (self.now(), self.states.len() as i64 + 1);
        for (key, value) in writes {
            match value {
                Some(value) => keys.insert(key.clone(), Pair { key, value, revision, lease }),
                None => keys.remove(&key),
            };
        }
        self.states.push(keys);
    }

    fn draws(&mut self, one_in: u8) -> bool {
        self.faults.as_mut().is_some_and(|random| random.u8(..one_in) == 0)
    }

    /// Lets the other writer and the compaction act between two calls.
    fn disturb(&mut self) {
        if self.draws(3) {
            let key = random_key(self.faults.as_mut().unwrap());
            self.disturbed.insert(key.clone());
            let deletes = self.has_deletions && self.draws(3);
            self.commit(vec![(key, (!deletes).then(|| "theirs".into()))], None);
        }
        if self.draws(60) {
            self.compacted = self.states.len();
        }
    }
}

impl Model {
    fn random(random: &mut Rng) -> Model {
        let mut world = World::default();
        for _ in 0..random.usize(1..40) {
            let (len, lease) = (random.usize(1..8), (random.u8(..10) == 0).then_some(7));
            let mut write = || {
                let value = vec![b'v'; random.usize(..3)].into();
                (random_key(random), (random.u8(..3) > 0).then_some(value))
            };
            world.commit((0..len).map(|_| write()).collect(), lease);
        }
        Model(world.into())
    }

    fn latest(&self) -> At<'_> {
        At(self, self.0.borrow().states.len(), 3)
    }

    fn plan(&self, earlier: At<'_>, keys: &Selection) -> io::Result<Plan<io::Cursor<Vec<u8>>>> {
        let mut merge = Merge::new(earlier, self.latest(), keys.spans());
        let mut planner = Planner::new(keys.clone(), io::Cursor::default());
        while let Some(both) = run(merge.next())? {
            planner.add(&both)?;
        }
        planner.finish()
    }
}

fn run<T>(work: impl Future<Output = T>) -> T {
    let mut work = Box::pin(work);
    std::iter::repeat_with(|| work.as_mut().now_or_never()).flatten().next().unwrap()
}

impl State for At<'_> {
    type Error = io::Error;

    async fn page(&mut self, span: &Span) -> io::Result<Page> {
        let (world, revision) = (&mut *self.0.0.borrow_mut(), self.1);
        world.disturb();
        if revision < world.compacted {
            return Err(io::Error::other("compacted"));
        }
        let mut all = world.states[revision - 1].values().filter(|it| span.contains(&it.key));
        let pairs = all.by_ref().take(self.2).cloned().collect();
        Ok(Page { pairs, next: all.next().map(|pair| pair.key.clone()) })
    }
}

impl Cluster for Model {
    type Error = io::Error;

    async fn read(&self, keys: &[Bytes]) -> io::Result<Vec<Option<Pair>>> {
        self.0.borrow_mut().disturb();
        let now = self.0.borrow().now();
        Ok(keys.iter().take(5).map(|key| now.get(key).cloned()).collect())
    }

    async fn write(&self, changes: &[Change]) -> io::Result<Outcome<io::Error>> {
        let (world, error) = (&mut *self.0.borrow_mut(), io::Error::other("refused or lost"));
        world.disturb();
        if world.interruption == Some(world.own.len()) {
            return Err(io::ErrorKind::Interrupted.into());
        }
        let now = world.now();
        Ok(if changes.len() > 6 {
            Outcome::TooLarge(error)
        } else if world.draws(12) {
            Outcome::Unknown(error)
        } else if changes.iter().any(|it| now.get(&it.key).map_or(0, |it| it.revision) != it.seen) {
            Outcome::Conflict
        } else {
            world.writes.extend(changes.iter().map(|it| (it.key.clone(), world.slept)));
            world.commit(
                changes.iter().map(|it| (it.key.clone(), it.value.clone())).collect(),
                None,
            );
            let revision = world.states.len() as i64;
            world.own.insert(revision);
            if world.draws(12) { Outcome::Unknown(error) } else { Outcome::Written(revision) }
        })
    }

    async fn sleep(&self, duration: Duration) {
        self.0.borrow_mut().slept += duration.as_secs();
    }
}

/// Returns a selection, and a plain test for the changes that it should hold.
fn random_selection(random: &mut Rng) -> (Selection, impl Fn(&Bytes, Kind) -> bool + use<>) {
    let prefix = |random: &mut Rng| {
        let key = random_key(random);
        key.slice(..random.usize(..=key.len()))
    };
    let prefixes = Vec::from_iter((0..random.usize(1..4)).map(|_| prefix(random)));
    let only = Vec::from_iter(Kind::ALL.into_iter().filter(|_| random.u8(..4) > 0));
    let selection = Selection::of_prefixes(prefixes.clone()).only(&only);
    let holds = move |key: &Bytes, kind| {
        only.contains(&kind) && prefixes.iter().any(|prefix| key.starts_with(prefix))
    };
    (selection, holds)
}

/// Returns the revisions that a history suggests, or what it says instead.
fn suggestions(history: &History, initial: &[Pair]) -> String {
    let texts = history.deletions().accidents(1, initial).into_iter().map(|it| match it.remedy {
        Remedy::Undo(revisions) => revisions.to_string(),
        other @ (Remedy::Unfinished(_) | Remedy::Earlier | Remedy::Hidden) => format!("{other:?}"),
    });
    Vec::from_iter(texts).join(" ")
}

/// Returns the keys whose values differ between two states.
fn differences(earlier: &Keys, now: &Keys) -> BTreeMap<Bytes, Kind> {
    let kind = |key| match (earlier.get(key), now.get(key)) {
        (Some(earlier), Some(now)) => (earlier.value != now.value).then_some(Kind::Changed),
        (Some(_), None) => Some(Kind::Deleted),
        (None, _) => Some(Kind::Created),
    };
    earlier.keys().chain(now.keys()).filter_map(|key| Some((key.clone(), kind(key)?))).collect()
}

#[test]
fn each_selected_key_returns_or_is_reported_and_no_other_changes() {
    let (mut conflicts, mut compacted) = (0, 0);
    for seed in seeds::range(0..600) {
        let random = &mut Rng::with_seed(seed);
        let (model, (selection, holds)) = (Model::random(random), random_selection(random));
        let revision = random.usize(1..=model.latest().1);
        let (earlier, before) =
            (model.0.borrow().states[revision - 1].clone(), model.0.borrow().now());
        let calm = model.plan(At(&model, revision, 1_000), &selection).unwrap();
        model.0.borrow_mut().faults = Some(random.fork());
        let Ok(mut plan) = model.plan(At(&model, revision, random.usize(1..9)), &selection) else {
            compacted += 1;
            continue;
        };
        assert_eq!(plan.fingerprint, calm.fingerprint, "seed {seed}");
        let mut written = Written::default();
        let has_ended = run(plan.write(&model, &mut written)).is_ok();

        let is_leased = |key: &Bytes| {
            [&earlier, &before].iter().any(|it| it.get(key).is_some_and(|it| it.lease.is_some()))
        };
        let mut due = differences(&earlier, &before);
        due.retain(|key, kind| holds(key, *kind) && !is_leased(key));
        let world = model.0.borrow();
        let (after, named) = (world.now(), &written.conflicts.first);
        assert!(world.writes.iter().all(|(key, _)| due.contains_key(key)), "seed {seed}");
        let is_theirs = |key| after.get(key).is_some_and(|it| it.value == "theirs");
        assert!(world.disturbed.iter().chain(named).all(is_theirs), "seed {seed}");
        if has_ended {
            let left = differences(&earlier, &after);
            let was_written = |key| world.writes.iter().any(|(own, _)| own == key);
            for key in due.keys().filter(|key| left.contains_key(*key)) {
                assert!(named.contains(key) || (was_written(key) && is_theirs(key)), "seed {seed}");
            }
            let counted = written.put + written.deleted + written.conflicts.count;
            assert_eq!([counted, plan.total()], [due.len() as u64; 2], "seed {seed}");
        }
        conflicts += written.conflicts.count;
    }
    assert!(conflicts > 100 && compacted > 10, "{conflicts} conflicts, {compacted} compactions");
}

#[test]
fn history_has_the_last_revisions_up_to_its_end() {
    for seed in seeds::range(0..200) {
        let random = &mut Rng::with_seed(seed);
        let (states, (selection, holds)) =
            (Model::random(random).0.take().states, random_selection(random));
        let (end, limit) = (random.i64(1..=states.len() as i64), random.usize(1..20));
        let changes =
            Vec::from_iter((2..).zip(states.windows(2).map(|it| differences(&it[0], &it[1]))));
        let mut history = History::new(selection.clone(), limit, end);
        for span in selection.spans() {
            for &(revision, ref keys) in &changes {
                for (key, kind) in keys.iter().rev().filter(|(key, _)| span.contains(key)) {
                    let version = [0, 2, 1][*kind as usize];
                    history.add(Event {
                        revision,
                        key,
                        value: b"",
                        version,
                        is_leased: false,
                        time: None,
                    });
                }
            }
        }
        let expected = changes.iter().rev().filter(|(at, _)| *at <= end).map(|(at, keys)| {
            Vec::from_iter([true, false].into_iter().filter_map(|deletes| {
                let fits = |key: &&Bytes| {
                    holds(key, keys[*key]) && (keys[*key] == Kind::Deleted) == deletes
                };
                let all = Vec::from_iter(keys.keys().filter(fits).cloned());
                Some((*at, all.len() as u64, all.first()?.clone()))
            }))
        });
        let expected = expected.filter(|rows| !rows.is_empty()).take(limit).flatten();
        let found = history.rows().into_iter().map(|row| (row.revision, row.keys, row.key));
        assert_eq!(Vec::from_iter(found), Vec::from_iter(expected), "seed {seed}");
    }
}

#[test]
fn plan_names_a_deletion_among_many_puts_and_covers_its_selection() {
    let model = Model::default();
    let many =
        |value: Option<Bytes>| (0..200).map(move |at| (format!("a{at}").into(), value.clone()));
    model.0.borrow_mut().commit(many(Some("v".into())).collect(), None);
    model
        .0
        .borrow_mut()
        .commit(many(None).chain([("az".into(), Some("v".into()))]).collect(), None);
    let [one, other] = ["a", ""].map(|prefix| {
        model.plan(At(&model, 1, 50), &Selection::of_prefixes(vec![prefix.into()])).unwrap()
    });
    assert_eq!(one.first(NAMED_MAX)[NAMED_MAX - 1].key, "az");
    assert_ne!(one.fingerprint, other.fingerprint);
}
