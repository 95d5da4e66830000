//! Runs the operator's own code for observing, planning and executing in a model of Kubernetes and
//! the members, with a random user and random faults.
//!
//! A seed edits and breaks a cluster, while oracles judge every step and status. Then the user
//! corrects the specification and follows the advice in the status, and the cluster must heal.
//! Recoveries, users and following are left to the planner's model, which is faster.
//!
//! `MODEL_SEEDS=100..200 cargo test -p operator model::sampled` runs other seeds.

mod api;
mod kubernetes;
mod members;
mod oracles;
mod rpc;
mod user;
mod world;

use std::ops::Range;
use std::sync::Arc;

use fastrand::Rng;
use kube::{Client, ResourceExt as _};
use parking_lot::Mutex;
use planner::crd::RaftCluster;
use planner::observed::Ordinal;
use serde_json::json;

use crate::apply::Executor;
use crate::cache::Caches;
use crate::cache::fed::Feed;
use crate::image::DefaultImage;
use crate::members::Dialer;
use crate::names::Site;
use crate::observe::observe;
use crate::preflight;
use world::{CLUSTERS, Faults, ORDINALS, Platform, Space, World};

/// Rounds without a step after which the operator is at rest. Its longest wait is shorter.
const REST_ROUNDS: u32 = 7;

struct Run {
    rng: Rng,
    /// Chooses when the operator runs and crashes. It is separate from `rng`, so that an extra step
    /// of the operator does not shift the random numbers for edits and faults.
    pace: Rng,
    /// Chooses among [`user::ADDITIONS`]. Seeds below 1,000 have none.
    additions: Option<Rng>,
    world: Arc<Mutex<World>>,
    client: Client,
    feed: Feed,
    caches: Caches,
    dialer: Dialer,
    last_error: Option<String>,
}

impl Run {
    fn new(seed: u64) -> Run {
        let (mut rng, mut world) = (Rng::with_seed(seed), World::default());
        world.platform = Platform {
            has_local_volumes: rng.bool(),
            grows_offline: rng.u8(..4) == 0,
            has_tight_quota: rng.bool(),
        };
        world.install();
        world.create_first(&mut rng);
        println!("seed {seed}: {:?} {}", world.platform, world.cluster()["spec"]);
        let world = Arc::new(Mutex::new(world));
        let (client, mut feed, mut dialer) =
            (api::client(world.clone()), Feed::default(), Dialer::default());
        dialer.modelled =
            Some(ORDINALS.map(|at| (Ordinal(at), rpc::connect(world.clone(), at))).collect());
        let additions = (seed >= 1000).then(|| Rng::with_seed(!seed));
        Run {
            pace: rng.fork(),
            rng,
            additions,
            world,
            caches: feed.caches(&client),
            client,
            feed,
            dialer,
            last_error: None,
        }
    }

    /// Reconciles once. Returns whether there was a step or a new status.
    async fn reconcile(&mut self, is_fresh: bool) -> (bool, bool) {
        if is_fresh {
            for (kind, object, is_gone) in std::mem::take(&mut self.world.lock().changes) {
                self.feed.deliver(&kind, &object, is_gone);
            }
        }
        let mut object = self.world.lock().cluster().clone();
        let cluster: RaftCluster = serde_json::from_value(object.clone()).unwrap();
        let lifetimes = Site::lifetimes_in(&cluster.spec.tls);
        let site = &Site { uid: cluster.uid().unwrap(), lifetimes, ..Site::demo() };
        let (client, caches, known) = (&self.client, &self.caches, (self.last_error.take(), None));
        let given = (&cluster, site, &DefaultImage::default());
        let mut view = observe(client, caches, &self.dialer, given, known).await.unwrap();
        view.observed.now = self.world.lock().now;
        let plan = preflight::plan((client, caches, site), &cluster.spec, &mut view).await.unwrap();
        let is_new = cluster.status.as_ref() != Some(&plan.status);
        if is_new {
            let ready = &plan.status.conditions[0];
            println!("  {:?}: {}", ready.reason, ready.message);
            object["status"] = json!(plan.status);
            self.world.lock().put(CLUSTERS, "demo", object);
        }
        if is_fresh {
            self.world.lock().judge_status(&plan.status);
        }
        let Some(step) = &plan.step else { return (false, is_new) };
        // The operator crashes.
        if self.pace.u8(..20) == 0 {
            return (true, is_new);
        }
        let before = self.world.lock().health();
        let done = Executor { client, cluster: &cluster, site, view: &view }.execute(step).await;
        self.last_error = done.err().map(|error| format!("{step}: {error:#}"));
        println!("step: {step} (fresh: {is_fresh}, error: {:?})", self.last_error);
        let mut world = self.world.lock();
        world.elect();
        world.judge_step(&before);
        (true, is_new)
    }

    /// Lets time pass and the operator work. Returns whether it had anything to do.
    async fn round(&mut self) -> bool {
        self.world.lock().tick();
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
        self.world.lock().cluster()["status"]["summary"] == "Healthy"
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
                kind => self.world.lock().happen(kind, &mut self.rng),
            }
            for _ in 0..self.rng.choice([0, 0, 1, 1, 2, 3, 6]).unwrap() {
                self.round().await;
            }
        }
    }

    async fn heal(&mut self) {
        self.world.lock().correct();
        self.settle().await;
        {
            let mut world = self.world.lock();
            let waits = world.cluster()["status"]["clusterID"].is_string()
                && ORDINALS.into_iter().any(|at| world.is_growing(at));
            assert!(world.platform.grows_offline || !waits, "a volume waits for an absent member");
            println!("the faults end");
            world.faults = Faults::default();
        }
        for _ in 0..30 {
            self.settle().await;
            if self.is_healthy() || !self.world.lock().follow_advice() {
                break;
            }
        }
        let is_healthy = self.is_healthy();
        let world = self.world.lock();
        let lasting = world.copies().into_iter().filter(|at| world.is_lasting(*at)).count();
        let is_lost =
            !world.members.is_empty() && lasting < world.quorum() && !world.can_be_copied();
        assert!(is_healthy || is_lost, "no cure: {:?} {:?}", world.members, world.disks);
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
fn sampled_seeds() -> Range<u64> {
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

#[test]
fn authorities_return_before_the_first_claim_is_marked() {
    run(0..2, async |run| {
        run.grow_to(1).await;
        run.create_again(true).await;
    });
}

#[test]
fn damaged_member_and_volume_that_needs_a_restart_do_not_block_each_other() {
    for replicas in [3, 5] {
        run(0..1, async |run| {
            run.world.lock().edit(&json!({"replicas": replicas, "version": "0.3.0"}));
            run.settle().await;
            let mut world = run.world.lock();
            world.platform.grows_offline = true;
            world.disks.get_mut(&1).unwrap().is_damaged = true;
            world.disks.get_mut(&2).unwrap().space = Space::Short;
        });
    }
}

#[test]
fn empty_learner_is_no_lost_data() {
    run(0..1, async |run| {
        run.world.lock().edit(&json!({"replicas": 3, "version": "0.3.0"}));
        run.grow_to(3).await;
        run.reconcile(true).await;
        let mut world = run.world.lock();
        world.disks.get_mut(&0).unwrap().space = Space::Full;
        world.leader = None;
    });
}

/// Declares a test for the first seed that finds each planted bug.
macro_rules! known_seeds {
    ($($name:ident = $seed:literal,)+) => {
        $(#[test] fn $name() { run($seed..=$seed, Run::disturb); })+
    };
}

known_seeds! {
    full_member_is_no_part_of_a_quorum = 4,
    member_short_of_space_stands_in_for_nobody = 70,
    last_copy_stays = 13,
    retain_holds_during_a_pause = 30,
    unknown_storage_class_costs_no_member = 24,
    refused_pod_costs_no_member = 32,
    correction_needs_no_leader = 38,
    volumes_wait_for_no_other_member = 55,
    damaged_member_is_replaced = 14,
    authorities_return = 30,
    storage_format_returns = 30,
}
