//! Runs with backups: clusters of whole members write to one simulated object store.
//!
//! ```text
//!   cluster ─► member ─► backup_core::writer ─┐
//!   second cluster, or one with empty disks ──┼─► bucket ◄─ faults
//!                                             │     │
//!   what clients were told ─► oracles ◄───────┘     └─► backup_core::restore
//! ```
//!
//! Each process runs the product's writer unchanged, on an executor of this module. All clusters
//! have the same cluster ID. First faults strike the clusters and the store. Then both are left in
//! peace, and a leader that lasts must have repaired its backups.
//!
//! Not simulated: files of the first format. The tests of `backup-core` cover those.

mod agent;
mod bucket;
mod options;
mod oracle;
mod probe;

use std::collections::BTreeMap;
use std::sync::Arc;

use backup_core::clock::{DAY, MINUTE, Millis, SECOND};
use backup_core::writer::COMPACTED_KEPT;

use self::agent::Agent;
use self::bucket::Bucket;
pub use self::options::{Fault, Options};
pub use self::probe::{Probe, Probes};
use super::Cluster;
use crate::checker::Verdict;
use crate::executor::{Timers, lock};
use crate::replica::limits::Limits;
use crate::replica::options::Options as ClusterOptions;
use crate::rng::Random;
use crate::run::Record;

/// The true time at which a run begins.
const EPOCH: Millis = 1_797_000_000_000;

/// Longest time between two turns of the writers.
const STEP_MAX: Millis = 30;

/// Number of clusters in a run at most.
const SITES_MAX: usize = 3;

/// The clusters of a run with backups, and their store. Times are milliseconds since it began.
pub(crate) struct World {
    options: Options,
    timers: Arc<Timers>,
    bucket: Arc<Bucket>,
    sites: Vec<Site>,
    random: Random,
    pub(crate) probes: Probes,
    pub(crate) limits: Limits,
    pub(crate) struck: BTreeMap<Fault, u64>,
    /// The kept snapshots of which somebody was told.
    pins: Vec<backup_core::pins::Pin>,
}

/// A cluster and its writers.
struct Site {
    cluster: Cluster,
    began: Millis,
    /// Whether its disks are lost.
    is_lost: bool,
    /// Whether it began with the backups of another one.
    is_restored: bool,
    agents: BTreeMap<usize, Agent>,
    /// The error of each machine's clock.
    offsets: BTreeMap<usize, i64>,
}

impl Site {
    fn new(options: ClusterOptions, record: Record, began: Millis) -> Site {
        let mut cluster = Cluster::new(options, record);
        cluster.compacted_kept = COMPACTED_KEPT * 1000 / cluster.options.tick;
        let (agents, offsets) = (BTreeMap::new(), BTreeMap::new());
        Site { cluster, began, is_lost: false, is_restored: false, agents, offsets }
    }
}

impl World {
    /// Returns `None` if the first cluster has no backups.
    pub(crate) fn new(first: &ClusterOptions, record: Record) -> Option<World> {
        let (options, timers) = (first.backups.clone()?, Arc::new(Timers::default()));
        Some(World {
            bucket: Arc::new(Bucket::new(&options, Arc::clone(&timers))),
            timers,
            sites: vec![Site::new(first.clone(), record, 0)],
            random: Random::of(options.seed, "backups"),
            probes: Probes::default(),
            limits: Limits::default(),
            struck: BTreeMap::new(),
            pins: Vec::new(),
            options,
        })
    }

    pub(crate) fn into_clusters(self) -> Vec<Cluster> {
        self.sites.into_iter().map(|site| site.cluster).collect()
    }

    pub(crate) fn run(&mut self) -> Verdict {
        self.sites[0].cluster.bootstrap(None)?;
        let (faulty, mut fault_at, mut audit_at) = (self.options.duration, 0, 0);
        while self.timers.now() < faulty + self.options.peace() {
            let now = self.timers.now() + self.random.between(1, STEP_MAX);
            self.timers.advance(now);
            self.bucket.land(now);
            for site in 0..self.sites.len() {
                self.step(site)?;
            }
            for (at, text) in lock(&self.bucket.state).log.drain(..) {
                self.sites[0].cluster.note(|_| format!("backups at {at} ms: {text}"));
            }
            if faulty <= now {
                self.make_peace();
            } else if fault_at <= now {
                fault_at = now + self.random.exponential(self.options.fault_every);
                self.inject_fault()?;
            }
            if audit_at <= now {
                audit_at = now + self.random.exponential(self.options.settings.loss_max);
                self.audit()?;
            }
        }
        self.audit()?;
        self.audit_leaders()?;
        self.sites.iter_mut().try_for_each(|site| match site.is_lost {
            true => site.cluster.check_history(),
            false => site.cluster.finish(),
        })
    }

    /// Starts another cluster, with empty disks or with the backups of one that was lost.
    fn found(&mut self, restored: Option<(usize, store::Snapshot)>) -> Verdict {
        let options = self.options.cluster(self.sites.len());
        let mut site = Site::new(options, Record::Counts, self.timers.now());
        if let Some((lost, snapshot)) = &restored {
            let (lost, revision) = (&self.sites[*lost].cluster, snapshot.view().revision().0);
            site.cluster.history = lost.history.restored_at(revision);
            site.cluster.shown.insert(revision, 0);
            site.is_restored = true;
        }
        self.sites.push(site);
        self.sites.last_mut().expect("it was added").cluster.bootstrap(restored.map(|(_, it)| it))
    }

    /// Adds a second cluster, or replaces one.
    fn add_site(&mut self, fault: Fault, number: usize) -> Verdict {
        let restored = (fault == Fault::Restore).then(|| self.restore_latest(number)).flatten();
        if self.sites.len() == SITES_MAX || (fault == Fault::Restore && restored.is_none()) {
            return Ok(());
        }
        if fault != Fault::SecondCluster {
            let site = &mut self.sites[number];
            (site.is_lost, site.agents) = (true, BTreeMap::new());
        }
        self.found(restored.map(|snapshot| (number, snapshot)))
    }

    /// Lets a cluster and its writers catch up with the time.
    fn step(&mut self, number: usize) -> Verdict {
        let site = &mut self.sites[number];
        if site.is_lost {
            return Ok(());
        }
        site.cluster.run_until((self.timers.now() - site.began) * 1000)?;
        for at in 0..site.cluster.members.len() {
            let site = &mut self.sites[number];
            let cluster = &mut site.cluster;
            let agent =
                site.agents.remove(&at).filter(|agent| cluster.is_current(at, agent.incarnation));
            if !cluster.members[at].is_up() || cluster.is_astray(at) {
                continue;
            }
            let mut agent = agent.unwrap_or_else(|| {
                let store = self.bucket.client(number, self.random.draw());
                let (incarnation, seed) = (cluster.members[at].incarnation, self.random.draw());
                // A restore gives the cluster a new ID.
                let mut settings = self.options.settings;
                settings.cluster_id += if site.is_restored { number as u64 } else { 0 };
                Agent::start(settings, store, &self.timers, incarnation, seed)
            });
            let knows_all =
                !self.options.has(Fault::OldMember) || site.began + 10 * SECOND < self.timers.now();
            agent.turn(cluster, at, site.offsets.get(&at).copied().unwrap_or(0), knows_all)?;
            let answers = agent.take_answers();
            site.agents.insert(at, agent);
            for answer in answers {
                self.check_answer(number, &answer)?;
            }
        }
        Ok(())
    }

    fn make_peace(&mut self) {
        for site in &mut self.sites {
            site.cluster.options.nemesis.weights.clear();
            site.cluster.end_faults_of_source();
            site.offsets.clear();
        }
        self.bucket.heal();
    }

    fn inject_fault(&mut self) -> Verdict {
        if self.options.faults.is_empty() {
            return Ok(());
        }
        let fault = self.random.weighted(&self.options.faults);
        *self.struck.entry(fault).or_default() += 1;
        lock(&self.bucket.state).log.push((self.timers.now(), format!("fault: {fault}")));
        let lasting = self.random.exponential(2 * self.options.settings.loss_max);
        let number = self.sites.iter().rposition(|site| !site.is_lost).expect("a cluster runs");
        let site = &mut self.sites[number];
        let leader = site.cluster.leader();
        match fault {
            Fault::Refusal
            | Fault::Slowness
            | Fault::LostAnswer
            | Fault::CutListing
            | Fault::SnapshotRefusal => {
                let factor = if fault == Fault::CutListing { 5 } else { 1 };
                self.bucket.suffer(fault, self.timers.now() + factor * lasting);
            }
            Fault::Loss
            | Fault::Wipe
            | Fault::Damage
            | Fault::Hold
            | Fault::NewKey
            | Fault::LostKey => {
                self.bucket.strike(fault, &mut self.random);
            }
            Fault::Clock => {
                let (years, minute) = (730 * DAY.cast_signed(), MINUTE.cast_signed());
                let offset = self.random.weighted(&[
                    (2, 0),
                    (2, years),
                    (2, -minute),
                    (1, minute),
                    (1, 1500),
                    (1, -1500),
                ]);
                let at = leader.unwrap_or_else(|| self.random.index(site.cluster.members.len()));
                site.offsets.insert(at, offset);
            }
            Fault::EmptyRestart | Fault::SecondCluster | Fault::Restore => {
                self.add_site(fault, number)?
            }
            Fault::Flush | Fault::Pin => {
                let keep = self.random.between(SECOND, self.options.duration * 3);
                let name = format!("pin-{}", self.timers.now());
                let revision = site.cluster.shown.last_key_value().map_or(1, |(last, _)| *last);
                if let Some((at, agent)) =
                    leader.and_then(|at| Some((at, site.agents.get_mut(&at)?)))
                {
                    let own = site.cluster.members[at].process().published.view.revision().0;
                    match fault == Fault::Pin {
                        true => agent.request(Some((name, keep)), revision),
                        false => agent.request(None, own),
                    }
                }
            }
            Fault::Lock | Fault::OldMember => {}
        }
        Ok(())
    }
}
