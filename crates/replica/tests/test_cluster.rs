//! A test cluster of replicas on simulated disks, in which nothing happens unless the test says so.
//!
//! After each event, a member's driver runs until nothing is due. It syncs and runs jobs at once,
//! unless they are held. Messages stay in transit until the test delivers them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{Disk, SimDisk, Survivors};
use mvcc::KeyRange;
use raft::{Body, Config, MemberId, Membership, Message, RoleKind};
use replica::{
    Bootstrap, Event, Fault, Job, Options, Output, PeerMessage, Published, Replica, Reply, Status,
    StorageFormat, StorageOptions, Ticket,
};
use store::{Command, MemberAttributes};

use crate::draw;

pub(crate) const CLUSTER_ID: u64 = 0xc1;

/// The directory of each member.
pub(crate) const DIR: &str = "/member";

pub(crate) struct TestCluster {
    nodes: BTreeMap<u64, Node>,
    /// The messages in transit, in the order in which they were sent.
    network: Vec<InFlight>,
    /// Messages that were set aside.
    held: Vec<InFlight>,
    /// Links that lose all messages, by sender and receiver.
    blocked: BTreeSet<(u64, u64)>,
    lines: Vec<String>,
    /// Whether Raft's own messages are printed.
    pub(crate) is_loud: bool,
    pub(crate) settings: Settings,
    next_ticket: u64,
    /// The size of all snapshots that were sent.
    pub(crate) sent_bytes: usize,
}

/// Settings of all members.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) election_ticks: u32,
    pub(crate) catch_up_entries: u64,
    pub(crate) catch_up_bytes: usize,
    pub(crate) snapshot_log_bytes_min: u64,
    pub(crate) storage: StorageOptions,
    pub(crate) request_ticks_max: u32,
    pub(crate) quota_bytes: Option<u64>,
    pub(crate) executed_keys_max: usize,
    pub(crate) command_bytes_max: usize,
    pub(crate) uncommitted_bytes_max: usize,
    pub(crate) segment_bytes: u64,
}

/// A message in transit.
#[derive(Clone, Debug)]
pub(crate) struct InFlight {
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) message: PeerMessage,
}

struct Node {
    disk: SimDisk,
    replica: Option<Replica>,
    /// The number of starts.
    starts: u64,
    is_disk_held: bool,
    are_jobs_held: bool,
    jobs: Vec<Job>,
    /// The role, term and leader that were printed last.
    drawn: String,
    /// The keys that clients want to read, by request.
    readers: BTreeMap<Ticket, String>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            election_ticks: 10,
            catch_up_entries: 0,
            catch_up_bytes: 32 << 20,
            snapshot_log_bytes_min: 1 << 20,
            storage: StorageOptions::new(Some(StorageFormat::Snapshots), usize::MAX, 100),
            request_ticks_max: 50,
            quota_bytes: None,
            executed_keys_max: 1000,
            command_bytes_max: 4096,
            uncommitted_bytes_max: 1 << 20,
            segment_bytes: 32 << 10,
        }
    }
}

impl Settings {
    /// Returns the options for one start of a member.
    pub(crate) fn options(&self, member: u64, start: u64) -> Options {
        let mut core = Config::new(MemberId(member), member * 1000 + start);
        core.election_ticks = self.election_ticks;
        core.catch_up_entries = self.catch_up_entries;
        core.catch_up_bytes = self.catch_up_bytes;
        core.uncommitted_bytes_max = self.uncommitted_bytes_max;
        Options {
            dir: PathBuf::from(DIR),
            core,
            tick_millis: 100,
            segment_bytes: self.segment_bytes,
            snapshot_log_bytes_min: self.snapshot_log_bytes_min,
            storage: self.storage,
            request_ticks_max: self.request_ticks_max,
            executed_keys_max: self.executed_keys_max,
            command_bytes_max: self.command_bytes_max,
            quota_bytes: self.quota_bytes,
            strict_reconfiguration: true,
            learners_max: 1,
            checks: replica::CheckOptions::default(),
        }
    }
}

/// Returns the name and address of a member.
pub(crate) fn attributes(member: u64) -> MemberAttributes {
    let peer_urls = vec![format!("http://m{member}:2380")];
    MemberAttributes { peer_urls, ..MemberAttributes::default() }
}

/// Returns the initial state of the first members.
pub(crate) fn founded(members: u64) -> Bootstrap {
    Bootstrap::NewCluster {
        cluster_id: CLUSTER_ID,
        membership: Membership::of_voters((1..=members).map(MemberId)),
        members: (1..=members).map(|member| (member, attributes(member))).collect(),
    }
}

/// Returns a disk with the directory of a member.
pub(crate) fn empty_disk(seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    disk.create_dir(Path::new(DIR)).expect("an empty disk takes a directory");
    disk.sync_dir(Path::new("/")).expect("the root can be synced");
    disk
}

impl TestCluster {
    pub(crate) fn new(settings: Settings) -> TestCluster {
        TestCluster {
            nodes: BTreeMap::new(),
            network: Vec::new(),
            held: Vec::new(),
            blocked: BTreeSet::new(),
            lines: Vec::new(),
            is_loud: false,
            settings,
            next_ticket: 1,
            sent_bytes: 0,
        }
    }

    /// Starts the first members.
    pub(crate) fn found(&mut self, members: u64) {
        for member in 1..=members {
            self.create(member, founded(members));
        }
    }

    /// Starts a new member.
    pub(crate) fn create(&mut self, member: u64, bootstrap: Bootstrap) {
        let disk = empty_disk(member);
        let replica =
            Replica::create(Arc::new(disk.clone()), self.settings.options(member, 1), bootstrap);
        let replica = replica.expect("a member can be created");
        let node = Node {
            disk,
            replica: Some(replica),
            starts: 1,
            is_disk_held: false,
            are_jobs_held: false,
            jobs: Vec::new(),
            drawn: String::new(),
            readers: BTreeMap::new(),
        };
        self.nodes.insert(member, node);
        self.turn(member);
    }

    pub(crate) fn say(&mut self, line: String) {
        self.lines.push(line);
    }

    pub(crate) fn take_lines(&mut self) -> Vec<String> {
        std::mem::take(&mut self.lines)
    }

    pub(crate) fn up(&self) -> Vec<u64> {
        let up = self.nodes.iter().filter(|(_, node)| node.replica.is_some());
        up.map(|(member, _)| *member).collect()
    }

    pub(crate) fn disk(&self, member: u64) -> SimDisk {
        self.nodes[&member].disk.clone()
    }

    pub(crate) fn replica(&self, member: u64) -> &Replica {
        self.nodes[&member].replica.as_ref().expect("the member is running")
    }

    pub(crate) fn published(&self, member: u64) -> Arc<Published> {
        self.replica(member).published()
    }

    pub(crate) fn status(&self, member: u64) -> Status {
        self.replica(member).status()
    }

    /// Returns the published value of a key.
    pub(crate) fn value(&self, member: u64, key: &str) -> String {
        let published = self.published(member);
        let version = published.view.get(key.as_bytes());
        let value = version.map(|version| version.load().expect("it can be read").value().to_vec());
        value.map_or("nothing".to_owned(), |value| String::from_utf8_lossy(&value).into_owned())
    }

    /// Returns all published keys and values.
    pub(crate) fn contents(&self, member: u64) -> Vec<String> {
        let published = self.published(member);
        let request = mvcc::RangeRequest::of(KeyRange::From(b""));
        let found = published.view.range(&request).expect("now can be read");
        found
            .versions
            .iter()
            .map(|version| {
                let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
                format!(
                    "{}={}",
                    text(version.key()),
                    text(version.load().expect("it can be read").value())
                )
            })
            .collect()
    }

    // === Events ===

    /// Feeds an event to a member, and runs its driver.
    pub(crate) fn feed(&mut self, member: u64, event: Event) {
        let Some(replica) = &mut self.node(member).replica else { return };
        replica.feed(event);
        self.turn(member);
    }

    /// Tells a member how much memory its process has.
    pub(crate) fn note_process_bytes(&mut self, member: u64, bytes: usize) {
        self.node(member).replica.as_mut().expect("it is up").note_process_bytes(bytes, bytes);
    }

    pub(crate) fn tick(&mut self, member: u64) {
        self.feed(member, Event::Tick);
    }

    pub(crate) fn tick_all(&mut self, ticks: u32) {
        for _ in 0..ticks {
            for member in self.up() {
                self.tick(member);
            }
        }
    }

    /// Ticks all members, and delivers all messages after each tick.
    pub(crate) fn run(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.tick_all(1);
            self.stabilize();
        }
    }

    /// Ticks a single member until it campaigns, and delivers all messages.
    pub(crate) fn elect(&mut self, member: u64) {
        for _ in 0..10 {
            let is_asking = |cluster: &TestCluster| {
                cluster.published(member).role == RoleKind::Leader
                    || cluster
                        .network
                        .iter()
                        .any(|flying| flying.from == member && is_campaign(flying))
            };
            while !is_asking(self) {
                self.tick(member);
            }
            self.stabilize();
            if self.published(member).role == RoleKind::Leader {
                return;
            }
            // The others still hear from a leader, so their time must pass, too.
            for other in self.up().into_iter().filter(|other| *other != member) {
                for _ in 0..self.settings.election_ticks {
                    if self.published(other).role == RoleKind::Follower {
                        self.tick(other);
                    }
                }
            }
            self.network.clear();
        }
        panic!("m{member} was not elected: {:?}", self.lines);
    }

    /// Feeds a client's request to a member.
    pub(crate) fn ask(&mut self, member: u64, event: impl FnOnce(Ticket) -> Event) -> Ticket {
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        self.feed(member, event(ticket));
        ticket
    }

    pub(crate) fn propose(&mut self, member: u64, command: Command) -> Ticket {
        self.ask(member, |ticket| Event::Propose { ticket, command })
    }

    /// Requests to read a key.
    pub(crate) fn read(&mut self, member: u64, key: &str) -> Ticket {
        let ticket = Ticket(self.next_ticket);
        self.node(member).readers.insert(ticket, key.to_owned());
        self.ask(member, Event::Read)
    }

    // === Disks and jobs ===

    pub(crate) fn hold_disk(&mut self, member: u64) {
        self.node(member).is_disk_held = true;
    }

    pub(crate) fn release_disk(&mut self, member: u64) {
        self.node(member).is_disk_held = false;
        self.turn(member);
    }

    pub(crate) fn hold_jobs(&mut self, member: u64) {
        self.node(member).are_jobs_held = true;
    }

    /// Runs the held jobs, and feeds their results. The member's turn ends with its next event.
    pub(crate) fn finish_jobs_without_flush(&mut self, member: u64) {
        self.node(member).are_jobs_held = false;
        while self.run_job(member) {}
    }

    pub(crate) fn release_jobs(&mut self, member: u64) {
        self.node(member).are_jobs_held = false;
        self.turn(member);
    }

    /// Ends a member's process by a power failure.
    pub(crate) fn crash(&mut self, member: u64, survivors: Survivors) {
        let node = self.node(member);
        node.replica = None;
        node.jobs.clear();
        node.readers.clear();
        node.disk.crash(survivors);
        self.lose(member);
    }

    /// Ends a member's process properly.
    pub(crate) fn close(&mut self, member: u64) {
        let node = self.node(member);
        node.jobs.clear();
        node.readers.clear();
        let replica = node.replica.take().expect("the member is running");
        replica.close().expect("the member can be closed");
        self.lose(member);
    }

    /// Breaks all connections of a member whose process has ended.
    fn lose(&mut self, member: u64) {
        self.network.retain(|flying| flying.from != member && flying.to != member);
        for other in self.up() {
            self.feed(other, Event::Unreachable(MemberId(member)));
        }
    }

    /// Restarts a member.
    pub(crate) fn restart(&mut self, member: u64) {
        let settings = self.settings.clone();
        let node = self.node(member);
        node.starts += 1;
        let options = settings.options(member, node.starts);
        match Replica::open(Arc::new(node.disk.clone()), options) {
            Ok(replica) => {
                node.replica = Some(replica);
                node.drawn.clear();
                self.turn(member);
            }
            Err(fault) => self.say(format!("m{member} does not start: {}", draw::fault(&fault))),
        }
    }

    // === The network ===

    /// Returns the messages in transit.
    pub(crate) fn in_flight(&self) -> &[InFlight] {
        &self.network
    }

    /// Drops the selected messages.
    pub(crate) fn discard(&mut self, pick: impl Fn(&InFlight) -> bool) {
        self.network.retain(|flying| !pick(flying));
    }

    /// Sets the selected messages aside.
    pub(crate) fn hold(&mut self, pick: impl Fn(&InFlight) -> bool) {
        let (picked, rest) =
            std::mem::take(&mut self.network).into_iter().partition(|flying| pick(flying));
        self.network = rest;
        let picked: Vec<InFlight> = picked;
        self.held.extend(picked);
    }

    /// Puts all messages that were set aside back in transit.
    pub(crate) fn let_go(&mut self) {
        self.network.append(&mut self.held);
    }

    /// Delivers the selected messages that are in transit now.
    pub(crate) fn deliver(&mut self, pick: impl Fn(&InFlight) -> bool) {
        let (picked, rest) =
            std::mem::take(&mut self.network).into_iter().partition(|flying| pick(flying));
        self.network = rest;
        let picked: Vec<InFlight> = picked;
        for flying in picked {
            self.arrive(flying);
        }
    }

    /// Delivers all messages, and those that are sent in response.
    pub(crate) fn stabilize(&mut self) {
        for _ in 0..10_000 {
            if self.network.is_empty() {
                return;
            }
            self.deliver(|_| true);
        }
        panic!("the members do not stop sending messages");
    }

    pub(crate) fn block(&mut self, from: u64, to: u64) {
        self.blocked.insert((from, to));
    }

    pub(crate) fn isolate(&mut self, member: u64) {
        for other in self.nodes.keys().copied().filter(|other| *other != member) {
            self.blocked.insert((member, other));
            self.blocked.insert((other, member));
        }
    }

    pub(crate) fn heal(&mut self) {
        self.blocked.clear();
    }

    fn arrive(&mut self, flying: InFlight) {
        let InFlight { from, to, message } = flying;
        let is_up = self.nodes.get(&to).is_some_and(|node| node.replica.is_some());
        if !is_up || self.blocked.contains(&(from, to)) {
            return;
        }
        if self.is_drawn(&message) {
            self.say(format!("m{from} → m{to} {}", draw::message(&message)));
        }
        if let PeerMessage::Raft(announced) = &message
            && matches!(announced.body, Body::InstallSnapshot { .. })
        {
            match self.transfer(from, to, announced) {
                Ok(message) => self.feed(to, Event::SnapshotReceived { message }),
                Err(fault) => {
                    self.say(format!("m{to} receives no snapshot: {}", draw::fault(&fault)));
                    self.feed(from, Event::SnapshotFailed(MemberId(to)));
                }
            }
            return;
        }
        self.feed(to, Event::Peer { from: MemberId(from), message });
    }

    /// Copies a snapshot from one member to another.
    fn transfer(&mut self, from: u64, to: u64, message: &Message) -> Result<Message, Fault> {
        let mut receiver = self.replica(to).snapshot_store().receive(message)?;
        receiver.prepare_stock();
        // One tick begins the checkpoint, and the next finds it written.
        for _ in 0..2 {
            if !receiver.is_stock_ready() {
                self.tick(to);
            }
        }
        let sender = self.nodes[&from].replica.as_ref().expect("the sender is running");
        let (mut reader, mut file) = (sender.snapshot_store().read(message)?, Vec::new());
        if let Some(stock) = receiver.stock() {
            reader.send_segments(stock)?;
        }
        while reader.read_into(&mut file)? {}
        self.sent_bytes += file.len();
        // Small pieces, so that heads and frames are split.
        for piece in file.chunks(100) {
            receiver.push(piece)?;
        }
        receiver.finish()
    }

    fn is_drawn(&self, message: &PeerMessage) -> bool {
        let PeerMessage::Raft(message) = message else {
            return self.is_loud || *message != PeerMessage::ShortOfSpace;
        };
        self.is_loud || matches!(message.body, Body::InstallSnapshot { .. })
    }

    // === The driver ===

    fn node(&mut self, member: u64) -> &mut Node {
        self.nodes.get_mut(&member).unwrap_or_else(|| panic!("there is no member m{member}"))
    }

    /// Runs a member's driver until nothing is due.
    fn turn(&mut self, member: u64) {
        loop {
            let node = self.node(member);
            let Some(replica) = &mut node.replica else { return };
            match replica.flush() {
                Ok(output) => self.act(member, output),
                Err(fault) => return self.stop(member, &fault),
            }
            if self.run_job(member) {
                continue;
            }
            let node = self.node(member);
            let Some(replica) = &mut node.replica else { return };
            if node.is_disk_held || !replica.needs_sync() {
                return;
            }
            if let Err(fault) = replica.sync() {
                return self.stop(member, &fault);
            }
        }
    }

    fn run_job(&mut self, member: u64) -> bool {
        let node = self.node(member);
        if node.are_jobs_held || node.jobs.is_empty() {
            return false;
        }
        let finished = node.jobs.remove(0).run();
        if let Some(replica) = &mut node.replica {
            replica.feed(Event::Finished(finished));
        }
        true
    }

    fn stop(&mut self, member: u64, fault: &Fault) {
        self.say(format!("m{member} stops: {}", draw::fault(fault)));
        self.node(member).replica = None;
    }

    fn act(&mut self, member: u64, output: Output) {
        let Output { published, messages, replies, jobs, removed } = output;
        if let Some(published) = published {
            let drawn = draw::role(&published);
            if self.node(member).drawn != drawn {
                self.say(format!("m{member} is {drawn}"));
                self.node(member).drawn = drawn;
            }
        }
        for outgoing in messages {
            let (from, to) = (member, outgoing.to.0);
            if !self.blocked.contains(&(from, to)) {
                self.network.push(InFlight { from, to, message: outgoing.message });
            }
        }
        for (ticket, reply) in replies {
            let mut line = format!("m{member} t{} {}", ticket.0, draw::reply(&reply));
            if let Some(key) = self.node(member).readers.remove(&ticket)
                && reply == Reply::ReadReady
            {
                line = format!("m{member} t{} reads {key}={}", ticket.0, self.value(member, &key));
            }
            self.say(line);
        }
        self.node(member).jobs.extend(jobs);
        if removed {
            self.say(format!("m{member} was removed"));
        }
    }
}

fn is_campaign(flying: &InFlight) -> bool {
    matches!(
        &flying.message,
        PeerMessage::Raft(Message { body: Body::PreVote { .. } | Body::RequestVote { .. }, .. })
    )
}
