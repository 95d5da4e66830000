//! A model of three operators that cover one cluster, with clocks and caches of their own.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use planner::crd::{Claim, RaftClusterStatus};
use planner::{CLAIM_PATIENCE, Contest, ContestStep};

/// Most seconds by which a cache is behind.
const LAG_MAX: u64 = 5;

#[derive(Default)]
struct World {
    /// The status after each write. The index is the resource version.
    versions: Vec<RaftClusterStatus>,
    /// For each operator: what it has seen, and the version in its cache.
    operators: [(Contest, usize); 3],
    second: u64,
}

impl World {
    fn owner(&self) -> Option<usize> {
        self.versions.last()?.operator.as_ref()?.parse().ok()
    }

    /// Lets the running operators act for some seconds. Returns the owners in their order.
    fn run(&mut self, random: &mut fastrand::Rng, running: &[usize], seconds: u64) -> Vec<usize> {
        let mut owners = Vec::from_iter(self.owner());
        for _ in 0..seconds {
            self.second += 1;
            for at in running {
                if random.bool() || self.second.is_multiple_of(LAG_MAX) {
                    self.operators[*at].1 = self.versions.len() - 1;
                }
                self.act(*at);
                owners.extend(self.owner());
            }
        }
        owners.dedup();
        owners
    }

    fn act(&mut self, at: usize) {
        let ((contest, version), me) = (&mut self.operators[at], at.to_string());
        let mut status = self.versions[*version].clone();
        match contest.step(&status, &me, Duration::from_secs(self.second + 1000 * at as u64)) {
            ContestStep::Manage => (status.operator, status.claim) = (Some(me), None),
            ContestStep::Claim => {
                let time = Time(Timestamp::from_second(self.second.cast_signed()).unwrap());
                status.claim = Some(Claim { operator: me, time });
            }
            ContestStep::Wait(_) => {}
        }
        if *version + 1 == self.versions.len() && status != self.versions[*version] {
            self.versions.push(status);
        }
    }
}

#[test]
fn model_of_operators_changes_the_owner_only_when_it_has_stopped() {
    let patience = CLAIM_PATIENCE.as_secs();
    for seed in seeds::range(0..200) {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut world = World { versions: vec![RaftClusterStatus::default()], ..World::default() };
        let mut running = vec![0, 1, 2];
        random.shuffle(&mut running);
        let seconds = random.u64(1..20 * patience);
        let owners = world.run(&mut random, &running, seconds);
        assert_eq!(owners, [running[0]], "seed {seed}");
        let writes = world.versions.len() as u64;
        assert!(writes <= 6 + 4 * seconds / patience, "seed {seed}: {writes} writes");

        let owners = world.run(&mut random, &running[1..], 2 * (patience + 2 * LAG_MAX));
        assert_eq!(owners.len(), 2, "seed {seed}: nobody has taken over, or both have");
        assert_eq!(world.run(&mut random, &running, 5 * patience), owners[1..], "seed {seed}");
    }
}
