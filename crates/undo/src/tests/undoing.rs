//! Runs each printed undo in the model, from its text, while clients write.

use super::*;

type MemoryPlan = Plan<io::Cursor<Vec<u8>>>;

impl World {
    fn at(&self, revision: i64) -> &Keys {
        &self.states[usize::try_from(revision).unwrap() - 1]
    }

    fn last(&self) -> i64 {
        self.states.len() as i64
    }

    /// Returns the selected changes after a revision.
    fn events(&self, after: i64, selection: &Selection) -> Vec<Event<'_>> {
        let mut events = Vec::new();
        for revision in after + 1..=self.last() {
            let [old, new] = [revision - 1, revision].map(|it| self.at(it));
            for key in BTreeSet::from_iter(old.keys().chain(new.keys())) {
                let pair = new.get(key);
                if old.get(key) != pair && selection.holds(key, &[]) {
                    events.push(Event {
                        revision,
                        key,
                        value: pair.map_or(&[], |it| &it.value),
                        version: pair.map_or(0, |_| 1 + i64::from(old.contains_key(key))),
                        is_leased: pair.is_some_and(|it| it.lease.is_some()),
                        time: None,
                    });
                }
            }
        }
        events
    }

    fn history(&self, selection: &Selection) -> History {
        let mut history = History::new(selection.clone(), 1, self.last());
        self.events(1, selection).into_iter().for_each(|event| history.add(event));
        history
    }

    /// The oracle. Returns the value that each key must get, and the keys that must be named.
    fn due(
        &self,
        revisions: &Revisions,
        selection: &Selection,
    ) -> (BTreeMap<Bytes, Option<Bytes>>, BTreeSet<Bytes>) {
        let events = self.events(1, selection);
        let mut due = BTreeMap::new();
        let mut named = BTreeSet::new();
        for key in BTreeSet::from_iter(events.iter().map(|it| Bytes::copy_from_slice(it.key))) {
            let changes = events.iter().filter(|it| it.key == key).map(|it| it.revision);
            let since = changes.skip_while(|it| !revisions.contains(*it));
            let (own, others): (Vec<i64>, Vec<i64>) = since.partition(|it| revisions.contains(*it));
            let Some(last) = own.last() else { continue };
            let [before, after, now] =
                [own[0] - 1, *last, self.last()].map(|it| self.at(it).get(&key));
            let kind =
                before.map_or(Kind::Created, |_| after.map_or(Kind::Deleted, |_| Kind::Changed));
            let [wanted, found] = [before, now].map(|pair| pair.map(|it| it.value.clone()));
            if wanted == found || !selection.kinds().contains(&kind) {
                continue;
            }
            if !others.is_empty() {
                named.insert(key);
            } else if before.iter().chain(&now).all(|it| it.lease.is_none()) {
                due.insert(key, wanted);
            }
        }
        (due, named)
    }
}

impl Model {
    /// Plans an undo whose trace ends at a revision.
    fn plan_undo(
        &self,
        revisions: &Revisions,
        selection: &Selection,
        end: i64,
    ) -> io::Result<MemoryPlan> {
        let base = revisions.bounds().unwrap().0 - 1;
        let mut trace = Trace::new(revisions.clone(), io::Cursor::new(Vec::new()));
        for event in self.0.borrow().events(base, selection).iter().filter(|it| it.revision <= end)
        {
            trace.add(event)?;
        }
        let mut merge =
            Merge::new(At(self, base.try_into().unwrap(), 9), self.latest(), selection.spans());
        let mut planner = Planner::new(selection.clone(), io::Cursor::default());
        while let Some(both) = run(merge.next())? {
            trace.plan(both, &mut planner)?;
        }
        trace.finish(&mut planner)?;
        planner.finish()
    }

    /// Writes a plan. Checks that its undo names its own revisions, and no others.
    fn write_plan(&self, plan: &mut MemoryPlan, seed: u64) -> (Written, bool) {
        let before = self.0.borrow().last();
        self.0.borrow_mut().own.clear();
        let mut written = Written::default();
        let has_ended = run(plan.write(self, &mut written)).is_ok();
        let world = self.0.borrow();
        let events = world.events(before, &plan.selection);
        let mut search = Search::default();
        for event in &events {
            search.add(event);
        }
        let had_doubts = written.has_doubts();
        written.resolve(&search);
        let planned = Vec::from_iter(spool::read(&mut plan.file).unwrap().map(Result::unwrap));
        for event in &events {
            let value = (event.version > 0).then_some(event.value);
            // Nothing tells a write without an answer from the same write of a client.
            let is_same = had_doubts
                && planned.iter().any(|it| it.key == event.key && it.value.as_deref() == value);
            let is_printed = written.revisions.contains(event.revision);
            let is_own = world.own.contains(&event.revision);
            // If a client deletes the keys in between, two revisions can create them alike. After
            // a lost answer, only one of them is printed.
            let is_twin = |(revision, signature): (&i64, &u64)| {
                written.revisions.contains(*revision)
                    && *signature == search.signatures[&event.revision]
            };
            let has_twin = event.version == 1 && search.signatures.iter().any(is_twin);
            assert!(!is_printed || is_own || is_same, "seed {seed}");
            assert!(!is_own || is_printed || has_twin, "seed {seed}");
        }
        (written, has_ended)
    }

    /// Runs an undo, and judges it. Returns its own undo, and the number of keys that it has named.
    fn undo(&self, text: &str, selection: &Selection, seed: u64) -> Option<(String, usize)> {
        let revisions = text.parse().unwrap();
        let (mut due, named) = self.0.borrow().due(&revisions, selection);
        let planned = self.0.borrow().last();
        let mut plan = self.plan_undo(&revisions, selection, planned).ok()?;
        assert_eq!(BTreeSet::from_iter(plan.overtaken.first.clone()), named, "seed {seed}");
        let (written, has_ended) = self.write_plan(&mut plan, seed);
        let world = self.0.borrow();
        let events = world.events(planned, &everything());
        for event in events.iter().filter(|it| world.own.contains(&it.revision)) {
            let [seen, replaced, put] =
                [planned, event.revision - 1, event.revision].map(|it| world.at(it).get(event.key));
            assert_eq!(replaced, seen, "seed {seed}");
            assert_eq!(due.get(event.key), Some(&put.map(|it| it.value.clone())), "seed {seed}");
        }
        due.retain(|key, _| events.iter().all(|event| event.key != key));
        assert!(due.is_empty() || !has_ended, "seed {seed}");
        Some((written.revisions.to_string(), named.len()))
    }
}

fn everything() -> Selection {
    Selection::of_prefixes(vec![Bytes::new()])
}

#[test]
fn each_printed_undo_takes_back_its_change_and_no_other() {
    let mut undone = 0;
    let mut named = 0;
    // One added seed executes a transaction twice. The other leases a key during the accident.
    for seed in seeds::range(0..900).chain([47_970_551_465, 795_499_173_694]) {
        let random = &mut Rng::with_seed(seed);
        let model = Model::random(random);
        let mut selection = random_selection(random).0;
        let all_kinds = everything();
        let mut world = model.0.take();
        world.faults = Some(random.fork());
        world.has_deletions = true;
        world.interruption = random.bool().then(|| random.usize(1..4));
        let mut text = match seed % 3 {
            0 => Vec::from_iter(
                (2..=world.last()).filter(|_| random.bool()).map(|it| it.to_string()),
            )
            .join(","),
            1 => {
                selection = selection.only(&[Kind::Deleted]);
                let Some(accident) = world.history(&selection).deletions().accidents(1, &[]).pop()
                else {
                    continue;
                };
                let Remedy::Undo(revisions) = accident.remedy else { panic!("seed {seed}") };
                // The count leaves out keys that had a lease when they were deleted. Such a key
                // still returns if one of these revisions has given it that lease.
                let mut due = world.due(&revisions, &selection).0;
                for event in world.events(1, &selection) {
                    if event.is_leased && revisions.contains(event.revision) {
                        due.remove(event.key);
                    }
                }
                assert!(due.len() as u64 <= accident.keys, "seed {seed}");
                revisions.to_string()
            }
            _ => String::new(),
        };
        model.0.replace(world);
        if text.is_empty()
            && let Ok(mut revert) = model.plan(At(&model, 1, 9), &selection)
        {
            text = model.write_plan(&mut revert, seed).0.revisions.to_string();
            selection = all_kinds.clone();
        }
        for _ in 0..3 {
            if text.is_empty() {
                break;
            }
            let Some((next, keys)) = model.undo(&text, &selection, seed) else { break };
            text = next;
            selection = all_kinds.clone();
            undone += 1;
            named += keys;
        }
    }
    assert!(undone > 200 && named > 200, "{undone} undos, {named} named keys");
}

/// Returns a world with a revision for each word. A word has keys, and `-` deletes them.
fn world(words: &str) -> World {
    let mut world = World::default();
    for word in words.split_whitespace() {
        let value = (!word.starts_with('-')).then(|| Bytes::from(world.last().to_string()));
        let keys = word.trim_start_matches('-').split(',');
        world.commit(keys.map(|key| (format!("/app/{key}").into(), value.clone())).collect(), None);
    }
    world
}

#[test]
fn write_that_a_compaction_hides_is_left_alone() {
    let model = Model(world("a,b a,b a").into());
    let plan = model.plan_undo(&"2".parse().unwrap(), &everything(), 2).unwrap();
    assert_eq!(plan.total(), 1);
    assert_eq!(plan.overtaken.first, ["/app/a"]);
}

#[test]
fn largest_burst_is_suggested_last_and_without_routine_deletions() {
    for (words, expected) in [
        ("r/1,r/2,r/3 j/1 -j/1 -r/1,r/2,r/3 j/2 -j/2", "6 4"),
        ("r/1,r/2,r/3 -r/1 j/1 -r/2 -j/1 -r/3 j/2 -j/2", "8 2,4,6"),
        ("a,b,c -a j -j -b k -k -c", "2,5,8"),
        ("a,b,c,d -a,b,c -d", "3 2"),
        ("a,b,c,d -d x x x x x -a -b -c", "8-10"),
        ("a,b -a x -b", "4"),
        ("a,b,c,d -a,b -c,d", "3 2-3"),
        ("a,b,c,d,e,f,g,h -a,b x -c x -d,e,f,g,h", "2,4 6"),
        ("a,b,c,d,e -a,b,c -d,e", "3 2-3"),
        ("a/1,b/1,c/1 -a/1 -b/1 -c/1", "2-4"),
        // Keys that have returned no longer count.
        ("r/1,r/2,a -r/1,r/2 r/1,r/2 -a", "4"),
    ] {
        assert_eq!(suggestions(&world(words).history(&everything()), &[]), expected, "{words}");
    }
}

#[test]
fn deletion_counts_as_an_expiry_only_if_its_samples_had_leases() {
    for (words, leased, expected) in [
        ("a,b,c -a,b,c", "a", "2"),
        ("a,b,c,d,e -a,b,c,d,e", "a b e", "2"),
        ("a,b,c -a,b,c", "a b c", ""),
        ("a,b,c -a -b -c", "a c", "3"),
        ("a,b,c -a -b -c", "a b c", ""),
    ] {
        let history = world(words).history(&everything());
        let initial = history.deletions().keys().into_iter().map(|key| {
            let is_leased = leased.split(' ').any(|name| key.ends_with(name.as_bytes()));
            Pair { key, value: Bytes::new(), revision: 1, lease: is_leased.then_some(1) }
        });
        assert_eq!(suggestions(&history, &Vec::from_iter(initial)), expected, "{words}: {leased}");
    }
}

#[test]
fn revisions_are_read_in_any_order_and_never_guessed() {
    assert_eq!("9, 3-5,6,4\n".parse::<Revisions>().unwrap().to_string(), "3-6,9");
    for text in ["", "0", "5-", "-5", "5-3", "1,,2", "1 2", "1-2-3", "a"] {
        assert_eq!(text.parse::<Revisions>(), Err(RevisionsError), "{text}");
    }
}
