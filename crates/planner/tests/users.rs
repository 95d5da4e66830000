//! Runs the decisions about a `RaftUser` in a model of Kubernetes and of the store's users.
//!
//! Between any two calls, the operator may crash, read an outdated list or get an error. Meanwhile
//! the user edits, rotates, deletes and restores.
#![expect(clippy::missing_assert_message, reason = "the model is part of its tests")]

mod store;

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use planner::crd::{Access, REVOKE, RaftUser, UserReason};
use planner::users::{self, Facts, Outcome, Record, Scope, SecretState, UserStep, Verdict};
use serde_json::{Value, json};
use store::{KEYS, ROLE, Rights, Store};

const NAME: &str = "orders";
const OVERLAP: SignedDuration = SignedDuration::from_secs(100);

/// The objects of Kubernetes. The password of a user is its name.
#[derive(Clone, Default)]
struct Objects {
    user: Option<RaftUser>,
    secret: Option<Record>,
}

#[derive(Default)]
struct World {
    rng: Rng,
    now: Timestamp,
    objects: Objects,
    listed: Objects,
    store: Store,
    backup: Store,
    candidate: Option<String>,
    /// The credentials that this `RaftUser` has handed out, and when they end.
    published: BTreeMap<String, Timestamp>,
    /// Whether somebody has changed the store since it was last settled.
    is_tampered: bool,
}

fn scope() -> Scope {
    Scope { namespace: "shop".to_owned(), cluster: "demo".to_owned() }
}

fn raft_user(permissions: &[Value]) -> RaftUser {
    let rotation = json!({"overlapSeconds": OVERLAP.as_secs()});
    let spec = json!({"cluster": "demo", "permissions": permissions, "rotation": rotation});
    RaftUser::new(NAME, serde_json::from_value(spec).unwrap())
}

impl World {
    fn random_user(&mut self) -> RaftUser {
        let all = [("prefix", "/a/"), ("prefix", "/a/b/"), ("prefix", "/c"), ("key", "/c")];
        let permissions = (0..self.rng.u8(..4)).map(|_| {
            let access = self.rng.choice(["Read", "Write", "ReadWrite"]);
            match all.get(self.rng.usize(..5)) {
                Some((kind, text)) => json!({*kind: text, "access": access}),
                None => json!({"allKeys": true, "access": access}),
            }
        });
        raft_user(&Vec::from_iter(permissions))
    }

    /// Returns what the specification allows.
    fn wanted(&self) -> Rights {
        let mut rights = Rights::new();
        for it in self.objects.user.iter().flat_map(|user| &user.spec.permissions) {
            for key in KEYS {
                let is_below = it.prefix.as_ref().is_some_and(|prefix| key.starts_with(prefix));
                if it.all_keys || is_below || it.key.as_deref() == Some(key) {
                    store::allow(&mut rights, key, it.access);
                }
            }
        }
        rights
    }

    fn happen(&mut self) {
        let other = self.random_user();
        let Some(user) = &mut self.objects.user else { return self.objects.user = Some(other) };
        let shown = user.status.clone().unwrap_or_default();
        let is_shown =
            self.objects.secret.as_ref().map(|it| &it.username) == shown.username.as_ref();
        match self.rng.u8(..10) {
            0 | 1 => user.spec.permissions = other.spec.permissions,
            2 => user.spec.rotation.generation += 1,
            3 => {
                let names = shown.previous.into_iter().map(|it| it.username).chain(shown.username);
                let names = BTreeSet::from_iter(names.chain(user.revoked().map(str::to_owned)));
                self.published.retain(|name, _| !names.contains(name));
                let note = (REVOKE.to_owned(), Vec::from_iter(names).join(","));
                user.metadata.annotations = Some([note].into());
            }
            4 => {
                self.objects = Objects { user: self.rng.bool().then_some(other), secret: None };
                (self.published, self.candidate) = Default::default();
            }
            // Without the Secret and the status, nothing would know the user.
            5 if is_shown => self.objects.secret = None,
            6 => self.backup = self.store.clone(),
            7 => (self.store, self.is_tampered) = (self.backup.clone(), true),
            8 => {
                self.store.tamper(&mut self.rng, self.objects.secret.as_ref());
                self.is_tampered = true;
            }
            _ => self.now += SignedDuration::from_secs(60),
        }
    }

    /// Asks the planner, with fresh objects unless `change` says otherwise.
    fn decide(&mut self, objects: &Objects, change: impl FnOnce(&mut Facts<'_>)) -> Outcome {
        let scope = scope();
        let draw = || scope.new_user(NAME, [(); 5].map(|()| self.rng.u8(..)));
        let own = |record| SecretState::Own { record, is_current: true };
        let mut facts = Facts {
            now: self.now,
            scope: &scope,
            name: NAME,
            user: Ok(objects.user.as_ref()),
            secret: objects.secret.clone().map_or(SecretState::Absent, own),
            is_fresh: true,
            role: self.store.role.as_deref(),
            users: &self.store.users,
            login: self.store.login(objects.secret.as_ref().map_or("", |it| &it.username)),
            candidate: self.candidate.get_or_insert_with(draw),
            has_auth: true,
            is_enforced: true,
            can_issue: true,
        };
        change(&mut facts);
        users::next(&facts)
    }

    /// Makes one call of an operator that meets faults.
    fn stumble(&mut self) {
        let (fresh, listed) = (self.objects.clone(), self.listed.clone());
        let outcome = match self.rng.u8(..12) {
            0 => return self.candidate = None,
            1 => return self.listed = fresh,
            2 => self.decide(&listed, |facts| facts.is_fresh = false),
            3 => self.decide(&fresh, |facts| facts.user = Err("timeout")),
            4 => self.decide(&fresh, |it| it.secret = SecretState::Unreadable("timeout".into())),
            _ => return drop(self.advance()),
        };
        if let Outcome::Step(step) = outcome {
            self.execute(step);
        }
    }

    fn advance(&mut self) -> Option<Verdict> {
        match self.decide(&self.objects.clone(), |_| ()) {
            Outcome::ReadAgain => panic!("the objects are fresh"),
            Outcome::Step(step) => self.execute(step),
            Outcome::Rest(verdict) => {
                if let Some(user) = &mut self.objects.user {
                    user.status = Some(users::status(user, &verdict, self.now));
                }
                self.judge_rest(&verdict);
                return Some(verdict);
            }
        }
        None
    }

    fn settle(&mut self) -> Verdict {
        (0..40).find_map(|_| self.advance()).expect("the operator comes to rest")
    }

    fn execute(&mut self, step: UserStep) {
        let (before, wanted, text) = (self.store.clone(), self.wanted(), format!("{step:?}"));
        if let UserStep::WriteSecret(record) = step {
            if self.candidate.take_if(|it| *it == record.username).is_some() {
                assert_eq!(self.store.rights(&record.username), Some(wanted.clone()), "too early");
                self.published.values_mut().for_each(|end| *end = (self.now + OVERLAP).min(*end));
                self.published.insert(record.username.clone(), Timestamp::MAX);
            }
            self.objects.secret = Some(record);
        } else {
            self.store.execute(step);
        }
        assert_eq!(self.store.others(), Store::default().others(), "{text} changes another user");
        for name in before.users.keys() {
            let (Some(old), new) = (before.rights(name), self.store.rights(name)) else { continue };
            let is_valid = self.published.get(name).is_some_and(|end| self.now < *end);
            assert!(new.is_some() || !is_valid || self.is_tampered, "{text} locks {name} out");
            let Some(new) = new else { continue };
            let may_gain = is_valid || self.candidate.as_ref() == Some(name);
            let limit = if may_gain { &old | &wanted } else { old.clone() };
            assert!(new.is_subset(&limit), "{text} gives {name} too much");
            assert!((&old & &wanted).is_subset(&new) || before.has_repeats(), "{text} interrupts");
        }
    }

    fn judge_rest(&mut self, verdict: &Verdict) {
        assert_eq!(verdict.reason, UserReason::Applied);
        // The passwords of previous users are stored nowhere else.
        if std::mem::take(&mut self.is_tampered) {
            self.published
                .retain(|name, end| *end == Timestamp::MAX || self.store.users.contains_key(name));
        }
        self.published.retain(|_, end| self.now < *end);
        let others = self.store.others();
        let own = self.store.users.iter().filter(|(name, _)| !others.contains_key(*name));
        assert_eq!(
            Vec::from_iter(own.clone().map(|it| it.0)),
            Vec::from_iter(self.published.keys())
        );
        own.for_each(|(_, roles)| assert_eq!(Vec::from_iter(roles), [ROLE]));
        assert_eq!(self.store.role.is_some(), self.objects.user.is_some());
        if let Some(user) = &self.objects.user {
            let record = self.objects.secret.as_ref().unwrap();
            assert_eq!(self.store.rights(&record.username), Some(self.wanted()));
            assert!(record.generation >= user.spec.rotation.generation || self.published.len() > 1);
        }
        // A settled cluster gets no writes, also not from the next operator.
        self.candidate = None;
        let again = self.decide(&self.objects.clone(), |facts| facts.is_fresh = false);
        assert_eq!(again, Outcome::Rest(verdict.clone()));
    }
}

#[test]
fn model_of_users_keeps_access_exactly_as_long_as_promised() {
    for seed in seeds::range(0..1500) {
        println!("seed {seed}");
        let mut world = World { rng: Rng::with_seed(seed), ..World::default() };
        for _ in 0..20 {
            world.happen();
            (0..world.rng.u8(..12)).for_each(|_| world.stumble());
        }
        world.settle();
    }
}

fn settled() -> World {
    let mut world = World { rng: Rng::with_seed(1), ..World::default() };
    world.objects.user = Some(raft_user(&[json!({"prefix": "/c", "access": Access::Read})]));
    world.settle();
    world
}

#[test]
fn secret_of_something_else_changes_no_user() {
    let mut world = settled();
    let naming = |username: &str| SecretState::Own {
        record: Record { username: username.to_owned(), generation: 1, previous: Vec::new() },
        is_current: false,
    };
    for (secret, reason) in [
        (naming("root"), UserReason::InvalidSecret),
        (naming("orders.readonly"), UserReason::InvalidSecret),
        (naming("billing.k3f9x2qa"), UserReason::InvalidSecret),
        (SecretState::Incomplete, UserReason::InvalidSecret),
        (SecretState::Foreign("Certificate shop".to_owned()), UserReason::SecretConflict),
    ] {
        let outcome = world.decide(&world.objects.clone(), |facts| facts.secret = secret);
        assert!(matches!(&outcome, Outcome::Rest(it) if it.reason == reason), "{outcome:?}");
    }
}

#[test]
fn second_rotation_waits_for_the_overlap_and_says_so() {
    let mut world = settled();
    for generation in [2, 3] {
        world.objects.user.as_mut().unwrap().spec.rotation.generation = generation;
        assert_eq!(world.settle().record.unwrap().generation, 2);
    }
    let status = world.objects.user.clone().unwrap().status.unwrap();
    let message = &status.conditions[0].message;
    for part in ["until 1970-01-01T00:01:40Z; the next rotation waits", r#"also covers "/c2/""#] {
        assert!(message.contains(part), "{message}");
    }
    world.now += OVERLAP;
    assert_eq!(world.settle().record.unwrap().generation, 3);
}

#[test]
fn return_of_older_objects_changes_no_user() {
    let mut world = settled();
    let before = world.objects.clone();
    world.objects.user.as_mut().unwrap().spec.rotation.generation = 2;
    world.settle();
    world.now += OVERLAP;
    let rotated = world.settle();
    world.objects.user.as_mut().unwrap().spec = before.user.unwrap().spec;
    assert_eq!(world.settle(), rotated);
    let outcome = world.decide(&Objects { secret: before.secret, ..world.objects.clone() }, |_| ());
    assert!(matches!(outcome, Outcome::Rest(it) if it.reason == UserReason::InvalidSecret));
}

#[test]
fn lost_secret_does_not_lower_the_generation() {
    let mut world = settled();
    world.objects.user.as_mut().unwrap().spec.rotation.generation = 2;
    world.settle();
    world.objects.user.as_mut().unwrap().spec.rotation.generation = 1;
    world.objects.secret = None;
    assert_eq!(world.settle().record.unwrap().generation, 2);
}

#[test]
fn user_of_a_sleeping_cluster_is_ready_until_it_is_changed() {
    let mut user = settled().objects.user.unwrap();
    let asleep = Verdict::new(UserReason::Hibernated, "waiting");
    for (generation, state) in [(0, "True"), (0, "True"), (1, "False"), (1, "False")] {
        user.metadata.generation = Some(generation);
        user.status = Some(users::status(&user, &asleep, Timestamp::UNIX_EPOCH));
        assert_eq!(format!("{:?}", user.ready().unwrap().status), state);
    }
}

#[test]
fn user_stays_ready_during_an_election_but_not_during_other_waits() {
    let mut user = settled().objects.user.unwrap();
    user.metadata.generation = Some(0);
    for (reason, shown) in [(UserReason::NoLeader, "Applied"), (UserReason::Waiting, "Waiting")] {
        let status = users::status(&user, &Verdict::new(reason, "waiting"), Timestamp::UNIX_EPOCH);
        assert_eq!(status.conditions[0].reason, shown);
    }
}
