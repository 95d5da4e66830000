//! Runs the operator's own code for observing, planning and executing in a model of Kubernetes and
//! the members, with a random user and random faults.
//!
//! A seed edits and breaks a cluster, while oracles judge every step and status. Then the user
//! corrects the specification and follows the advice in the status, and the cluster must heal.
//! The planner's own models have the members' logs, and the steps of a comparison of users.
//!
//! `MODEL_SEEDS=100..200 cargo test -p operator model::sampled` runs other seeds.

mod accidents;
mod advice;
mod api;
mod cases;
mod kubernetes;
mod members;
mod nodes;
mod oracles;
mod rpc;
mod seeds;
mod store;
mod user;
mod world;

use std::sync::Arc;
use std::time::Duration;

use etcd_api::holdfast::FollowState;
use fastrand::Rng;
use kube::{Client, ResourceExt as _};
use parking_lot::Mutex;
use planner::crd::{RaftCluster, UsersStatus};
use planner::observed::FailedStep;
use planner::step::Step;
use planner::users::{Gate, gate};
use serde_json::json;

use crate::apply::{Executor, StaleObservation};
use crate::backoff::Backoff;
use crate::cache::Caches;
use crate::cache::fed::Feed;
use crate::image::DefaultImage;
use crate::names::{ClusterContext, ours};
use crate::observe::{Observer, Polled, View, has_server_secret};
use crate::preflight;
use world::{CLUSTERS, Faults, ORDINALS, PODS, Platform, World, pod_name};

/// Rounds without a step after which the operator is at rest. Its longest wait is shorter.
const REST_ROUNDS: u32 = 7;

struct Run {
    rng: Rng,
    /// Chooses when the operator runs and crashes. It is separate from `rng`, so that an extra step
    /// of the operator does not shift the random numbers for edits and faults.
    pace: Rng,
    /// Chooses among [`user::ADDITIONS`] and the accidents. Seeds below 1,000 have none.
    additions: Option<Rng>,
    world: Arc<Mutex<World>>,
    client: Client,
    feed: Feed,
    caches: Caches,
    polled: Polled,
    backoff: Backoff,
    comparison: Option<UsersStatus>,
}

impl Run {
    fn new(seed: u64) -> Run {
        let (mut rng, mut world) = (Rng::with_seed(seed), World::default());
        world.platform = Platform {
            has_local_volumes: rng.bool(),
            grows_offline: rng.u8(..4) == 0,
            has_tight_quota: rng.bool(),
            ..Platform::default()
        };
        world.install();
        world.create_first(&mut rng);
        println!("seed {seed}: {:?} {}", world.platform, world.cluster()["spec"]);
        let world = Arc::new(Mutex::new(world));
        let client = api::client(world.clone());
        let mut feed = Feed::default();
        let mut polled = Polled::default();
        let members = world.clone();
        polled.dialer.modelled =
            Some(Box::new(move |at, identity| rpc::connect(members.clone(), at.0, identity)));
        let additions = (seed >= 1000).then(|| Rng::with_seed(!seed));
        Run {
            pace: rng.fork(),
            rng,
            additions,
            world,
            caches: feed.caches(&client),
            client,
            feed,
            polled,
            backoff: Backoff::default(),
            comparison: None,
        }
    }

    /// Brings the caches of some kinds up to date.
    fn deliver(&mut self, arrives: impl Fn(&str) -> bool) {
        for (kind, object, is_gone) in self.world.lock().changes.extract_if(.., |it| arrives(&it.0))
        {
            self.feed.deliver(&kind, &object, is_gone);
        }
    }

    /// Reconciles once. Returns whether there was a step or a new status.
    async fn reconcile(&mut self, is_fresh: bool) -> (bool, bool) {
        // The cache of pods lags more than the others.
        let is_partial = !is_fresh && self.additions.as_mut().is_some_and(Rng::bool);
        self.deliver(|kind| is_fresh || (is_partial && kind != PODS));
        let mut object = self.world.lock().cluster().clone();
        let cluster: RaftCluster = serde_json::from_value(object.clone()).unwrap();
        let lifetimes = ClusterContext::lifetimes_in(&cluster.spec.tls);
        let context =
            ClusterContext { uid: cluster.uid().unwrap(), lifetimes, ..ClusterContext::demo() };
        let context = &ClusterContext {
            has_server_secret: has_server_secret(&self.caches, &cluster, &context),
            ..context
        };
        let client = &self.client.clone();
        let observer = Observer {
            client,
            caches: &self.caches,
            polled: &self.polled,
            default_image: &DefaultImage::default(),
            cluster: &cluster,
            context,
            now: self.world.lock().now,
        };
        let mut view = match observer.observe(None).await {
            Err(_) if !is_fresh => return (false, false),
            view => view.unwrap(),
        };
        view.observed.failures = self.backoff.failures();
        view.observed.auth.comparison.clone_from(&self.comparison);
        let plan = preflight::plan(&observer, &mut view).await.unwrap();
        if is_fresh && self.can_connect(&view) {
            self.world.lock().judge_status(&plan.status);
        }
        let is_new = cluster.status.as_ref() != Some(&plan.status);
        if is_new {
            let ready = &plan.status.conditions[0];
            println!("  {:?}: {}", ready.reason, ready.message);
            object["status"] = json!(plan.status);
            self.world.lock().put(CLUSTERS, "demo", object);
        }
        if plan.step.is_none() || !view.observed.failures.is_empty() {
            self.compare_users(&cluster, &view).await;
        }
        let Some(step) = &plan.step else {
            self.backoff.after_observation(0, plan.again);
            return (false, is_new);
        };
        // The operator crashes.
        if self.pace.u8(..20) == 0 {
            return (true, is_new);
        }
        self.drain_beside(step, is_fresh);
        let before = self.world.lock().health();
        let done = Executor { client, cluster: &cluster, context, view: &view }.execute(step).await;
        let name = step.to_string();
        let has_failed_again =
            done.is_err() && view.observed.failures.iter().any(|it| it.step == name);
        println!(
            "step: {step} (fresh: {is_fresh}, error: {:?})",
            done.as_ref().err().map(ToString::to_string)
        );
        match done {
            Ok(()) => self.backoff.after_step(&name),
            Err(error) if error.is::<StaleObservation>() => {}
            Err(error) => {
                self.backoff.note_failure(FailedStep { step: name, error: format!("{error:#}") })
            }
        }
        let mut world = self.world.lock();
        world.elect();
        world.judge_step(&before, step, is_fresh);
        (!has_failed_again, is_new)
    }

    /// Returns whether the operator has the certificate with which it asks the members.
    fn can_connect(&self, view: &View) -> bool {
        view.observed.certificates.values().all(|pki| pki.leaf.is_some())
    }

    /// Evicts another pod, after the operator has decided to stop one.
    fn drain_beside(&self, step: &Step, is_fresh: bool) {
        let (Step::DeletePod(ordinal, _) | Step::EvictPod(ordinal, _)) = step else { return };
        let mut world = self.world.lock();
        let other = ORDINALS
            .into_iter()
            .find(|at| *at != ordinal.0 && world.is_endpoint(*at) && world.is_lasting(*at));
        let is_guarded = world.get(world::BUDGETS, "demo").is_some() && is_fresh;
        if let Some(other) = other
            && world.faults.drains
            && is_guarded
        {
            println!("drain: evicts {other}: {:?}", world.evict(&pod_name(other)));
            world.faults.drains = false;
        }
    }

    /// Makes the store's users match the `RaftUser`s, if the operator decides to and has the right.
    async fn compare_users(&mut self, cluster: &RaftCluster, view: &View) {
        let gate = gate(&cluster.spec, &view.observed);
        let (Gate::Open | Gate::Count, Some(member)) = (&gate, view.any_member()) else { return };
        if member.roles().await.is_err() {
            return;
        }
        let mut world = self.world.lock();
        if gate == Gate::Open {
            world.store.has_user = world.get("raftusers", "app").is_some();
        }
        let cluster_id = view.observed.cluster.status.cluster_id.clone();
        self.comparison =
            Some(UsersStatus { cluster_id, managed: world.store.has_user, foreign: 0 });
    }

    /// Lets time pass and the operator work. Returns whether it had anything to do.
    async fn round(&mut self) -> bool {
        self.world.lock().tick();
        tokio::time::advance(Duration::from_secs(10)).await;
        if self.pace.u8(..8) == 0 {
            self.reconcile(false).await;
        }
        let (mut has_step, is_new) = self.reconcile(true).await;
        let is_busy = has_step || is_new;
        while has_step && self.pace.u8(..4) > 0 {
            has_step = self.reconcile(true).await.0;
        }
        if !is_busy {
            self.world.lock().judge_rest();
        }
        is_busy
    }

    /// Runs until the operator is at rest.
    async fn settle(&mut self) {
        let mut idle = 0;
        for _ in 0..400 {
            idle = if self.round().await { 0 } else { idle + 1 };
            if idle == REST_ROUNDS || (idle > 0 && self.is_healthy()) {
                return;
            }
            // Nothing happens until a time limit ends.
            (1..idle).for_each(|_| self.world.lock().tick());
        }
        panic!("the operator does not come to rest");
    }

    /// Runs one step at a time, and stops as soon as the cluster has this many members.
    async fn grow_to(&mut self, members: usize) {
        for _ in 0..400 {
            if members <= self.world.lock().members.len() {
                return;
            }
            self.world.lock().tick();
            self.reconcile(true).await;
        }
        panic!("the cluster does not reach {members} members");
    }

    fn is_healthy(&self) -> bool {
        let world = self.world.lock();
        let is_cut_off = world.store.follow == FollowState::CutOff
            && world.cluster()["spec"]["follow"]["promote"] != true;
        world.cluster()["status"]["summary"] == if is_cut_off { "CutOff" } else { "Healthy" }
    }

    /// A careful user deletes the RaftCluster, and applies the same manifest again.
    async fn create_again(&mut self, is_paused: bool) {
        let storage = json!({"retention": {"whenDeleted": "Retain"}});
        self.world.lock().edit(&json!({"paused": is_paused, "storage": storage}));
        self.settle().await;
        let mut world = self.world.lock();
        world.edit(&json!({"paused": false}));
        if world.members.is_empty()
            || !world.voters().all(|(_, at)| world.is_lasting(at))
            || world.copies().is_empty()
            || ORDINALS.into_iter().any(|at| world.is_on_silent_node(at))
            || world.cluster()["status"]["summary"] == "Mismatch"
        {
            return;
        }
        println!("user: creates the cluster again");
        let (spec, authorities) = (world.cluster()["spec"].clone(), world.authorities());
        world.delete(CLUSTERS, "demo");
        world.stop_pods_from(0);
        world.tick();
        assert!(world.authorities() == authorities, "the authorities are lost");
        world.create(&spec);
    }

    async fn disturb(&mut self) {
        let count = self.rng.usize(2..8);
        let mut kinds = self.rng.choose_multiple(user::KINDS, count);
        if let Some(rng) = &mut self.additions {
            let mut world = self.world.lock();
            world.put("secrets", "proxy", json!({"data": {"url": "eA=="}}));
            kinds.extend(user::ADDITIONS.into_iter().filter(|_| rng.u8(..4) == 0));
            if rng.u8(..4) > 0 {
                kinds.truncate(rng.usize(1..5));
                let count = rng.usize(1..6);
                kinds.extend(rng.choose_multiple(accidents::ACCIDENTS, count));
            }
            world.platform.has_zones = rng.bool();
            world.platform.has_static_volumes = rng.u8(..3) == 0;
            if rng.u8(..5) == 0 || kinds.contains(&"source-loss") {
                world.edit(&json!({"follow": {"endpoints": ["http://source:2379"]}}));
            }
            if rng.u8(..4) == 0 {
                world.edit(&json!({"tls": {"client": {"disabled": {}}}}));
            }
            if rng.u8(..4) == 0 || kinds.contains(&"token-loss") || kinds.contains(&"old-password")
            {
                world.happen("auth", rng);
                let user = json!({"metadata": {"labels": {ours("cluster"): "demo"}},
                    "spec": {"cluster": "demo", "permissions": []}});
                world.put("raftusers", "app", user);
            }
            if kinds.contains(&"source") && rng.u8(..4) > 0 {
                world.happen("source", rng);
            }
        }
        if self.rng.u8(..8) > 0 {
            self.settle().await;
        }
        for _ in 0..self.rng.u8(3..12) {
            match *self.rng.choice(&kinds).unwrap() {
                "return" => {
                    let is_paused = self.rng.bool();
                    self.create_again(is_paused).await;
                }
                "advice" => self.take_advice(4).await,
                kind => self.world.lock().happen(kind, &mut self.rng),
            }
            for _ in 0..self.rng.choice([0, 0, 1, 1, 2, 3, 6]).unwrap() {
                self.round().await;
            }
        }
    }

    /// Lets the operator work and the user follow its advice, until the cluster is healthy.
    async fn take_advice(&mut self, remedies_max: u32) {
        let mut losses = self.additions.as_mut().map_or(0, |rng| rng.u8(..6).saturating_sub(3));
        let mut has_waited = false;
        for _ in 0..remedies_max {
            self.settle().await;
            if self.is_healthy() {
                return;
            }
            if !self.world.lock().follow_advice() {
                if std::mem::replace(&mut has_waited, true) {
                    return;
                }
                println!("user: waits for the deadline");
                self.world.lock().now += Duration::from_mins(10);
                continue;
            }
            has_waited = false;
            // The status may also vanish in the middle of a repair or a recovery.
            if losses > 0 && self.pace.bool() {
                losses -= 1;
                for _ in 0..self.pace.u8(1..10) {
                    self.world.lock().tick();
                    self.reconcile(true).await;
                }
                println!("fault: the status vanishes");
                self.world.lock().lose_status();
            }
        }
    }

    async fn heal(&mut self) {
        self.world.lock().correct();
        self.settle().await;
        let needs_correction = self.world.lock().is_token_held_back();
        {
            let mut world = self.world.lock();
            if !needs_correction {
                world.judge_users();
            }
            let waits = world.cluster()["status"]["clusterID"].is_string()
                && world.cluster()["status"]["summary"] != "Mismatch"
                && ORDINALS.into_iter().any(|at| world.is_growing(at));
            assert!(world.platform.grows_offline || !waits, "a volume waits for an absent member");
            println!("the faults end");
            world.faults = Faults::default();
        }
        self.take_advice(40).await;
        if needs_correction {
            self.world.lock().judge_users();
        }
        let is_healthy = self.is_healthy();
        let world = self.world.lock();
        let spec = &world.cluster()["spec"];
        let has_backups = !spec["backup"].is_null() && spec["follow"].is_null();
        let is_lost = !world.members.is_empty() && world.copies().is_empty() && !has_backups;
        assert!(
            is_healthy || is_lost,
            "no cure: {:?} {:?} {:?}",
            world.members,
            world.disks,
            world.remedies()
        );
    }
}

/// For each seed, runs `disturb` on a new cluster, and checks that the cluster heals.
fn run(seeds: impl Iterator<Item = u64>, disturb: impl AsyncFn(&mut Run)) {
    for seed in seeds {
        // With a paused clock, a busy machine causes no timeouts.
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_time().start_paused(true).build().unwrap().block_on(async {
            let mut run = Run::new(seed);
            disturb(&mut run).await;
            run.heal().await;
        });
    }
}

/// Returns the seeds of `MODEL_SEEDS`, or those of the gate's sample.
fn sampled_seeds() -> std::ops::Range<u64> {
    if let Ok(seeds) = std::env::var("MODEL_SEEDS") {
        let (first, end) = seeds.split_once("..").expect("MODEL_SEEDS is a range");
        return first.parse().unwrap()..end.parse().unwrap();
    }
    let sample: u64 = std::env::var("TESTS_SAMPLE").map_or(0, |sample| sample.parse().unwrap());
    let count = if std::env::var_os("TESTS_ALL_FAULTS").is_some() { 500 } else { 20 };
    1000 + sample * count..1000 + (sample + 1) * count
}

#[test]
fn sampled_seeds_meet_no_harm_and_heal() {
    run(sampled_seeds(), Run::disturb);
}
