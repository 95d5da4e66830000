//! The simulation of one seed: whole members, connections, clients and faults, driven by one queue
//! of events.

mod accounts;
mod ask;
pub mod backups;
mod clones;
mod connections;
mod divergence;
mod faults;
mod following;
mod lifecycle;
mod messages;
mod rescue;
mod rollbacks;
mod slow_disks;
mod snapshots;
mod turn;
mod users;

use std::collections::BTreeMap;

use raft::{MemberId, Membership};
use replica::Bootstrap;
use store::MemberAttributes;

use self::ask::Operator;
use self::clones::Cloned;
use self::divergence::{Divergence, Witnesses};
use self::following::Following;
pub(crate) use self::following::SOURCE_FAULTS;
use self::rescue::Rescue;
use self::rollbacks::Rollback;
use self::snapshots::Transfer;
use super::clients::Clients;
use super::event::SimEvent;
use super::limits::Limits;
use super::member::{Member, Running, Standing};
use super::options::{Fault, Options};
use super::oracle::history::History;
use super::oracle::leases::Leases;
use super::oracle::ledger::Ledger;
use super::oracle::promises::Promises;
use super::probe::{Probe, Probes};
use super::wire::Wire;
use crate::checker::{Verdict, Violation, violation};
use crate::clock::Clock;
use crate::event::Queue;
use crate::nemesis::Nemesis;
use crate::rng::Random;
use crate::run::Record;
use crate::trace::{Trace, What};

/// Maximum number of events of a run. Beyond it, members must be sending messages in an endless
/// loop.
const EVENTS_MAX: u64 = 2_000_000;
/// Maximum number of lines shown of a contradiction in a history.
const LINES_MAX: usize = 12;
/// Approximate number of disk calls during the creation of a member.
const CREATION_CALLS: u64 = 60;
/// ID of the cluster.
const CLUSTER_ID: u64 = 0xc1;

/// A simulated cluster of whole members.
pub(crate) struct Cluster {
    pub(crate) options: Options,
    pub(crate) now: u64,
    queue: Queue<SimEvent>,
    members: Vec<Member>,
    wire: Wire,
    clients: Clients,
    operator: Operator,
    transfers: BTreeMap<u64, Transfer>,
    next_transfer: u64,
    history: History,
    /// Time when each revision was first published.
    shown: BTreeMap<u64, u64>,
    ledger: Ledger,
    promises: Promises,
    leases: Leases,
    nemesis: Nemesis,
    rescue: Option<Rescue>,
    following: Option<Following>,
    clone: Option<Cloned>,
    rollback: Option<Rollback>,
    divergence: Option<Divergence>,
    witnesses: Witnesses,
    /// Number of ticks for which members keep compacted changes for backups.
    compacted_kept: u64,
    /// Fixed duration of each sync; `None` to draw it.
    sync_time: Option<u64>,
    pub(crate) probes: Probes,
    pub(crate) limits: Limits,
    /// Number of times that each class of faults has struck.
    pub(crate) struck: BTreeMap<&'static str, u64>,
    pub(crate) trace: Option<Trace>,
    /// Number of the latest message in the trace.
    messages: u64,
    pub(crate) events: u64,
}

impl Cluster {
    pub(crate) fn new(options: Options, record: Record) -> Cluster {
        let random = |name| Random::of(options.seed, name);
        let trace = match record {
            Record::Counts => None,
            Record::Trace => {
                let title = format!("whole members, seed {}", options.seed);
                Some(Trace { title, ..Trace::default() })
            }
        };
        Cluster {
            now: 0,
            queue: Queue::default(),
            members: Vec::new(),
            wire: Wire::new(options.network.clone(), random("wire")),
            clients: Clients::new(options.workload.clone(), options.members, random("clients")),
            operator: Operator::default(),
            transfers: BTreeMap::new(),
            next_transfer: 0,
            history: History::default(),
            shown: BTreeMap::new(),
            ledger: Ledger::default(),
            promises: Promises::default(),
            leases: Leases::new(options.skew_max),
            nemesis: Nemesis::new(random("nemesis")),
            rescue: None,
            following: None,
            clone: None,
            rollback: None,
            divergence: None,
            witnesses: Witnesses::default(),
            compacted_kept: 0,
            sync_time: None,
            probes: Probes::default(),
            limits: Limits::default(),
            struck: BTreeMap::new(),
            trace,
            messages: 0,
            events: 0,
            options,
        }
    }

    /// Runs all phases: faults, recovery, slow disks.
    pub(crate) fn run(&mut self) -> Verdict {
        self.bootstrap(None)?;
        self.run_until(self.options.duration)?;
        self.finish()
    }

    /// Runs the phases after the faults.
    fn finish(&mut self) -> Verdict {
        self.begin_rescue()?;
        self.run_rescue()?;
        if self.is_over() {
            self.finish_following()?;
            self.run_slow_disks()?;
        }
        self.check_history()
    }

    /// Starts the first members, empty or with a restored state.
    fn bootstrap(&mut self, restored: Option<store::Snapshot>) -> Verdict {
        let (count, cluster_id) = (self.options.members, CLUSTER_ID);
        let membership = Membership::of_voters((1..=count).map(MemberId));
        let members = (1..=count).map(|id| (id, attributes(id))).collect();
        let bootstrap = match restored {
            Some(snapshot) => Bootstrap::Restored { cluster_id, membership, members, snapshot },
            None => Bootstrap::NewCluster { cluster_id, membership, members },
        };
        self.following = self.options.follows.then(|| Following::new(&self.options));
        for _ in 0..count {
            let at = self.add_member(bootstrap.clone());
            self.start(at)?;
        }
        for client in 0..self.clients.len() {
            let at = self.clients.pause();
            self.queue.push(at, SimEvent::Client { client });
        }
        let at = self.nemesis.next_fault(&self.options.nemesis);
        self.queue.push(at, SimEvent::Fault);
        Ok(())
    }

    /// Adds a member with an empty disk, and returns its index.
    fn add_member(&mut self, bootstrap: Bootstrap) -> usize {
        let at = self.members.len();
        let id = at as u64 + 1;
        let random = |name: &str| Random::of(self.options.seed, &format!("{name} of whole m{id}"));
        let disk = self.new_disk(random("disk").draw());
        let mut fate = random("creation");
        if self.options.faults().contains(&Fault::CallCrash) && fate.chance(300) {
            disk.cut_power_at(disk.calls() + 1 + fate.below(CREATION_CALLS));
        }
        let (tick, shape, skew) = (self.options.tick, self.options.clock, self.options.skew_max);
        self.members.push(Member {
            id,
            bootstrap,
            incarnation: 0,
            disk,
            process: None,
            standing: Standing::Sound,
            clock: Clock::new(tick, shape, skew, random("clock")),
            random: random("member"),
            doom: None,
            stalled_until: 0,
            has_errors: false,
            is_rotten: false,
            since: 0,
            was_called: false,
            saved_proofs: Default::default(),
            image: None,
        });
        at
    }

    fn run_until(&mut self, end: u64) -> Verdict {
        while self.queue.next_at().is_some_and(|at| at <= end) {
            let (at, event) = self.queue.pop().expect("there is a next one");
            self.now = at;
            self.events += 1;
            if self.events > EVENTS_MAX {
                return violation("liveness", format!("the run exceeds {EVENTS_MAX} events"));
            }
            self.on_event(event)?;
            self.drive_following()?;
        }
        self.now = end;
        Ok(())
    }

    fn on_event(&mut self, event: SimEvent) -> Verdict {
        match event {
            SimEvent::Tick { at, incarnation } => self.on_tick(at, incarnation),
            SimEvent::Arrival { number, from, to, connection, message } => {
                self.on_arrival(number, (from, to), connection, message)
            }
            SimEvent::Unreachable { at, incarnation, to } => {
                self.on_unreachable(at, incarnation, to)
            }
            SimEvent::LeaderGone { at, incarnation, leader } => {
                self.on_leader_gone(at, incarnation, leader)
            }
            SimEvent::SyncDue { at } => self.turn(at),
            SimEvent::Synced { at, incarnation } => self.on_synced(at, incarnation),
            SimEvent::Unblocked { at, incarnation } => self.on_unblocked(at, incarnation),
            SimEvent::Job { at, incarnation, job } => self.on_job(at, incarnation, job),
            SimEvent::Piece { transfer } => self.on_piece(transfer),
            SimEvent::Client { client } => self.on_client(client),
            SimEvent::Deadline { operation } => self.on_deadline(operation),
            SimEvent::Fault => self.inject_fault(),
            SimEvent::Restart { at, incarnation } => self.on_restart(at, incarnation),
            SimEvent::Resume { at, incarnation } => self.on_resume(at, incarnation),
            SimEvent::Freed { at } => {
                self.members[at].disk.set_capacity(None);
                self.note(|cluster| format!("the disk of m{} has space", cluster.members[at].id));
                Ok(())
            }
            SimEvent::Mended { at } => {
                self.mend_disk(at);
                Ok(())
            }
            SimEvent::Heal { parting } => {
                self.on_heal(parting);
                Ok(())
            }
            SimEvent::Look => self.on_look(),
            SimEvent::CloneTick => self.on_clone_tick(),
            SimEvent::Follow => Ok(()),
        }
    }

    // === Status of members ===

    /// Returns whether a member is up and has not restarted since `incarnation`.
    fn is_current(&self, at: usize, incarnation: u64) -> bool {
        self.members[at].incarnation == incarnation && self.members[at].is_up()
    }

    /// Returns the leader of the latest term, if a member that is up leads.
    fn leader(&self) -> Option<usize> {
        let leads = |at: &usize| {
            let process = self.members[*at].process.as_ref();
            !self.may_fork(*at)
                && process.is_some_and(|process| process.published.role == raft::RoleKind::Leader)
        };
        (0..self.members.len()).filter(leads).max_by_key(|at| {
            self.members[*at].process.as_ref().map(|process| process.published.term)
        })
    }

    /// Returns the IDs of all members, including removed ones.
    fn ids(&self) -> Vec<u64> {
        self.members.iter().map(|member| member.id).collect()
    }

    fn is_running(&self, at: usize) -> bool {
        let process = self.members[at].process.as_ref();
        process.is_some_and(|process| process.running == Running::Yes)
    }

    /// Returns whether a member may have other data than its cluster. Only the oracle of that fault
    /// judges its state, and nobody else relies on it.
    fn is_astray(&self, at: usize) -> bool {
        self.may_fork(at) || self.divergence.as_ref().is_some_and(|it| it.at == at)
    }

    /// Returns whether a sound member considers itself the leader.
    fn leads(&self, at: usize) -> bool {
        let process = self.members[at].process.as_ref();
        self.is_running(at)
            && !self.is_astray(at)
            && process.is_some_and(|process| process.published.role == raft::RoleKind::Leader)
    }

    // === Recording ===

    fn event(&mut self, what: impl FnOnce(&Cluster) -> What) {
        if self.trace.is_some() {
            let what = what(self);
            let now = self.now;
            if let Some(trace) = &mut self.trace {
                trace.push(now, what);
            }
        }
    }

    fn note(&mut self, text: impl FnOnce(&Cluster) -> String) {
        self.event(|cluster| What::Note { text: text(cluster) });
    }

    /// Counts a fault.
    fn strike(&mut self, fault: Fault) {
        *self.struck.entry(fault.word()).or_default() += 1;
    }

    /// Checks that the history of the clients is linearizable, and that all answers were true.
    fn check_history(&mut self) -> Verdict {
        let say = |text| Violation { oracle: "answers", text };
        let history = self.clients.history(&self.history, &self.shown).map_err(say)?;
        let unknown = self.clients.has_unknown_written(&self.history);
        self.probes.hit_if(Probe::UnknownCommandWritten, unknown);
        crate::linearizability::check(&history).map_err(|violation| {
            let text = violation.to_string();
            let text = text.lines().take(LINES_MAX).map(str::trim).collect::<Vec<_>>().join("; ");
            Violation { oracle: "linearizability", text }
        })
    }
}

/// Returns the index of a member in the list of members.
fn index_of(id: u64) -> usize {
    usize::try_from(id - 1).expect("the number of members fits into memory")
}

/// Returns the addresses of a member.
fn attributes(id: u64) -> MemberAttributes {
    let peer_urls = vec![format!("http://m{id}:2380")];
    MemberAttributes { peer_urls, ..MemberAttributes::default() }
}
