//! Simulates disks that are cloned, or put back to an earlier state, among crashes and partitions.
//!
//! Members are whole replicas. A round is one tick on each of them, and some deliveries.
//!
//! One disk is put back at a time, and only where a peer can know it: a peer has received a vote or
//! an acknowledgement that the disk lacks. Until the member has noticed, it meets only such peers.
//! If all of them forget, it gets its true disk again.
//!
//! Not simulated: snapshots, changes of membership, and several disks that are put back at once.

mod faults;
mod oracle;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::Arc;

use disk::{Disk, SimDisk};
use raft::{Config, MemberId, Membership};
use replica::{AddressFacts, Bootstrap, Event, Options, PeerMessage, Replica, Ticket};
use store::{Command, MemberAttributes, Put};

use self::faults::Rollback;
use self::oracle::{Oracle, Proofs};
use crate::checker::Verdict;
use crate::rng::Random;
use crate::run::{Outcome, violation_of};

const DIR: &str = "/member";

/// Length of a round, in milliseconds. Marks are then saved every ten rounds.
const TICK_MILLIS: u32 = 1000;

const ROUNDS_WITH_FAULTS: u64 = 200;

/// Number of rounds without faults within which the cluster must recover.
const ROUNDS_TO_RECOVER: u64 = 200;

/// A member, and its process if it runs.
struct Member {
    disk: SimDisk,
    process: Option<Replica>,
    facts: AddressFacts,
    /// Whether the process runs on a clone, which calls to the member's address do not reach.
    is_clone: bool,
    /// What peers have proved to this process about their disks.
    proofs: Proofs,
    /// The part of that which is on its disk.
    saved_proofs: Proofs,
    /// A copy of its disk from some time ago, with the proofs on it.
    image: Option<(SimDisk, Proofs)>,
}

/// The state of a run. Members are known by their index, which is their ID minus one.
struct Cluster {
    random: Random,
    members: Vec<Member>,
    /// The messages in transit on each open connection, by sender and receiver.
    connections: BTreeMap<(usize, usize), VecDeque<PeerMessage>>,
    /// The pairs of members that cannot reach each other, the lower first.
    cuts: BTreeSet<(usize, usize)>,
    rollback: Option<Rollback>,
    oracle: Oracle,
    rounds: u64,
    counts: BTreeMap<&'static str, u64>,
}

/// Runs a seed.
#[must_use]
pub fn run(seed: u64) -> Outcome<&'static str, ()> {
    let mut cluster = Cluster::new(seed);
    let violation = violation_of(|| cluster.run());
    let simulated = cluster.rounds * u64::from(TICK_MILLIS) * 1000;
    let (struck, events) = (cluster.counts, cluster.rounds);
    Outcome { violation, trace: None, probes: (), struck, simulated, events }
}

fn id(at: usize) -> MemberId {
    MemberId(at as u64 + 1)
}

fn index(member: MemberId) -> usize {
    usize::try_from(member.0 - 1).expect("there are few members")
}

impl Cluster {
    fn new(seed: u64) -> Cluster {
        let mut random = Random::of(seed, "disks");
        let len = random.weighted(&[(3, 3), (1, 5)]);
        let is_pod = random.chance(300);
        let member = |_| {
            let disk = SimDisk::new(random.draw());
            disk.create_dir(Path::new(DIR))
                .and_then(|()| disk.sync_dir(Path::new("/")))
                .expect("no faults");
            let facts = AddressFacts { is_listed: true, is_pod, ..AddressFacts::default() };
            let (proofs, saved_proofs) = (Proofs::new(), Proofs::new());
            Member {
                disk,
                process: None,
                facts,
                is_clone: false,
                proofs,
                saved_proofs,
                image: None,
            }
        };
        Cluster {
            members: (0..len).map(member).collect(),
            random,
            connections: BTreeMap::new(),
            cuts: BTreeSet::new(),
            rollback: None,
            oracle: Oracle::default(),
            rounds: 0,
            counts: BTreeMap::new(),
        }
    }

    fn run(&mut self) -> Verdict {
        self.heal();
        for _ in 0..ROUNDS_WITH_FAULTS {
            self.strike();
            self.round()?;
        }
        self.heal();
        let first = Ticket(self.rounds);
        for _ in 0..ROUNDS_TO_RECOVER {
            self.round()?;
            let processes: Vec<_> =
                self.members.iter().filter_map(|one| one.process.as_ref()).collect();
            if self.rollback.is_none() && self.oracle.has_recovered(first, &processes) {
                return Ok(());
            }
        }
        oracle::no_recovery(ROUNDS_TO_RECOVER)
    }

    fn round(&mut self) -> Verdict {
        self.rounds += 1;
        self.connect();
        let (ticket, at) = (Ticket(self.rounds), self.random.index(self.members.len()));
        let command = Command::Put(Put { key: oracle::key(ticket).into(), ..Put::default() });
        self.feed(at, Event::Propose { ticket, command });
        for at in 0..self.members.len() {
            self.feed(at, Event::Tick);
            self.save_marks(at);
            self.turn(at)?;
        }
        for _ in 0..self.random.between(1, 4) {
            let mut pairs: Vec<(usize, usize)> = self.connections.keys().copied().collect();
            self.random.shuffle(&mut pairs);
            for (from, to) in pairs {
                self.deliver(from, to)?;
            }
        }
        Ok(())
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    // === Processes ===

    /// Opens a disk of a member, or creates the member on it.
    fn open(&mut self, at: usize, disk: &SimDisk) -> Replica {
        let options = Options {
            dir: DIR.into(),
            core: Config { election_ticks: 5, ..Config::new(id(at), self.random.draw()) },
            tick_millis: TICK_MILLIS,
            segment_bytes: 1 << 16,
            snapshot_log_bytes_min: 1 << 40,
            storage: replica::Storage::new(None, usize::MAX, 100),
            request_ticks_max: 20,
            executed_keys_max: 100,
            command_bytes_max: 1 << 10,
            quota_bytes: None,
            strict_reconfiguration: true,
            learners_max: 1,
        };
        let ids = || (0..self.members.len()).map(id);
        let bootstrap = Bootstrap::NewCluster {
            cluster_id: 1,
            membership: Membership::of_voters(ids()),
            members: ids().map(|member| (member.0, MemberAttributes::default())).collect(),
        };
        let opened = match Replica::exists(disk, Path::new(DIR)).expect("no faults") {
            true => Replica::open(Arc::new(disk.clone()), options),
            false => Replica::create(Arc::new(disk.clone()), options, bootstrap),
        };
        opened.expect("every state of a disk can be opened")
    }

    fn start(&mut self, at: usize) {
        let process = self.open(at, &self.members[at].disk.clone());
        let member = &mut self.members[at];
        (member.process, member.is_clone) = (Some(process), false);
        member.facts = AddressFacts { is_called: false, is_listed: true, ..member.facts };
        member.proofs = member.saved_proofs.clone();
    }

    fn feed(&mut self, at: usize, event: Event) {
        if let Some(process) = &mut self.members[at].process {
            process.feed(event);
        }
    }

    fn save_marks(&mut self, at: usize) {
        let member = &mut self.members[at];
        let marks = member.process.as_mut().and_then(Replica::take_marks);
        if let Some(marks) = marks.filter(|_| !member.is_clone) {
            marks.run().expect("no faults");
            member.saved_proofs = member.proofs.clone();
        }
    }

    /// Carries out the effects of a member. Sometimes its disk is late.
    fn turn(&mut self, at: usize) -> Verdict {
        let member = &mut self.members[at];
        let Some(process) = &mut member.process else { return Ok(()) };
        process.set_campaigning(member.facts.may_campaign());
        loop {
            let output = process.flush().expect("no faults");
            for sent in output.messages {
                match self.connections.get_mut(&(at, index(sent.to))) {
                    Some(connection) => connection.push_back(sent.message),
                    None => process.feed(Event::Unreachable(sent.to)),
                }
            }
            self.oracle.note_replies(output.replies);
            let has_jobs = !output.jobs.is_empty();
            output.jobs.into_iter().for_each(|job| process.feed(Event::Finished(job.run())));
            if process.needs_sync() && self.random.chance(900) {
                process.sync().expect("no faults");
            } else if !has_jobs {
                break;
            }
        }
        if member.is_clone {
            return Ok(());
        }
        let status = process.status();
        self.oracle.check_step(&status, process.digest())?;
        self.follow_rollback(at, &status)
    }

    // === Connections ===

    /// Lets running members call each other, and opens the connections that may be opened.
    fn connect(&mut self) {
        let len = self.members.len();
        for (a, b) in (0..len).flat_map(|a| (a + 1..len).map(move |b| (a, b))) {
            let are_up = [a, b].iter().all(|at| self.members[*at].process.is_some());
            if !are_up || self.cuts.contains(&(a, b)) || self.connections.contains_key(&(a, b)) {
                continue;
            }
            for at in [a, b] {
                let member = &mut self.members[at];
                member.facts.is_called |= !member.is_clone;
                member.facts.was_called |= !member.is_clone;
            }
            if self.members[a].facts.is_member()
                && self.members[b].facts.is_member()
                && self.may_meet(a, b)
            {
                for (at, peer) in [(a, b), (b, a)] {
                    self.connections.insert((at, peer), VecDeque::new());
                    self.feed(at, Event::Connected { peer: id(peer), sends_reports: true });
                }
            }
        }
    }

    fn disconnect(&mut self, a: usize, b: usize) {
        for (at, peer) in [(a, b), (b, a)] {
            if self.connections.remove(&(at, peer)).is_some() {
                self.feed(at, Event::Unreachable(id(peer)));
            }
        }
    }

    fn deliver(&mut self, from: usize, to: usize) -> Verdict {
        let Some(connection) = self.connections.get_mut(&(from, to)) else { return Ok(()) };
        let len = if self.random.chance(800) { connection.len() } else { connection.len() / 2 };
        if len == 0 {
            return Ok(());
        }
        let mut is_told = false;
        for message in connection.drain(..len).collect::<Vec<_>>() {
            oracle::check_sender(id(from), self.members[from].is_clone)?;
            oracle::note_proof(&mut self.members[to].proofs, &message);
            is_told |= matches!(message, PeerMessage::Report(_));
            self.feed(to, Event::Peer { from: id(from), message });
        }
        if let Some(rollback) = self.rollback.as_mut().filter(|rollback| rollback.at == to) {
            rollback.is_told |= is_told;
        }
        self.turn(to)
    }
}
