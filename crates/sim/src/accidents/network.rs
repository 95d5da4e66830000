//! The connections between the machines. Greetings and inquiries run the server's own decisions.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use raft::{Body, MemberId, Message};
use replica::handshake::{
    Admission, Hello, OwnIdentity, PeerAdmission, Profile, Purpose, Verdict, judge_hello,
    judge_peer,
};
use replica::{Event, Inquiry, Outgoing, PeerMessage, Quarantine, Redial, Reporting};

use super::Probe;
use super::machine::Release;
use super::world::{SECOND, World};
use crate::checker::Violation;

/// The steps after which a call to an unreachable machine fails.
pub(super) const CONNECT_TIMEOUT: u64 = 3 * SECOND / 2;

#[derive(Default)]
pub(super) struct Network {
    /// The steps that a message takes.
    pub(super) delay: u64,
    /// Whether a proxy accepts the calls for a dead process.
    pub(super) has_proxy: bool,
    /// The machines that reach no other.
    pub(super) cut_off: BTreeSet<usize>,
    /// The machines that reach only each other.
    pub(super) far_side: BTreeSet<usize>,
    /// The addresses that are slow to answer the first call of a process.
    pub(super) slow: BTreeSet<usize>,
    /// The step at which the partitions have last changed.
    pub(super) changed_at: u64,
    /// The connections by caller and called machine.
    connections: BTreeMap<(usize, usize), Connection>,
    /// The step at which the next attempt to connect arrives.
    attempts: BTreeMap<(usize, usize), u64>,
    /// For a follower and its lost leader: when its next call ends, and the earlier calls.
    redials: BTreeMap<(usize, usize), (u64, Vec<Redial>)>,
    /// For a machine and one of its peers: when its inquiry ends, and at which address.
    inquiries: BTreeMap<(usize, u64), (u64, usize)>,
}

struct Connection {
    /// The messages, with their steps of arrival.
    messages: VecDeque<(u64, PeerMessage)>,
    /// Whether the caller has refused the disk of the called member.
    is_one_sided: bool,
}

fn is_snapshot(message: &PeerMessage) -> bool {
    matches!(message, PeerMessage::Raft(Message { body: Body::InstallSnapshot { .. }, .. }))
}

impl Network {
    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        let is_cut_off = self.cut_off.contains(&from) || self.cut_off.contains(&to);
        !is_cut_off && self.far_side.contains(&from) == self.far_side.contains(&to)
    }
}

impl World {
    // === Broken connections ===

    /// Breaks all connections of a machine.
    pub(super) fn reset(&mut self, at: usize) {
        self.break_connections(|from, to| from == at || to == at);
    }

    /// Lets these machines reach only each other. With none, the network is whole again.
    pub(super) fn partition(&mut self, far_side: BTreeSet<usize>) {
        self.note(format!("the machines {far_side:?} reach only each other"));
        self.break_connections(|from, to| far_side.contains(&from) != far_side.contains(&to));
        self.network.far_side = far_side;
        self.network.changed_at = self.now;
    }

    fn break_connections(&mut self, is_broken: impl Fn(usize, usize) -> bool) {
        let broken = self.network.connections.extract_if(.., |(from, to), _| is_broken(*from, *to));
        for ((from, to), connection) in Vec::from_iter(broken) {
            if connection.messages.iter().any(|(_, message)| is_snapshot(message)) {
                self.feed(from, Event::SnapshotFailed(self.id(to)));
            }
            self.feed(from, Event::Unreachable(self.id(to)));
            // The handshakes of TCP and TLS, and the greeting.
            self.network.attempts.insert((from, to), self.now + 1 + 6 * self.network.delay);
            if self.follows(to, from) {
                // The same reset can hit the first call.
                let calls = Vec::from_iter(self.random.chance(200).then_some(Redial::Closed));
                self.network.redials.insert((to, from), (self.now + 2, calls));
            }
        }
    }

    /// Forgets the calls that a process was about to make.
    pub(super) fn end_calls(&mut self, at: usize) {
        self.network.redials.retain(|(follower, _), _| *follower != at);
        self.network.inquiries.retain(|(from, _), _| *from != at);
    }

    fn follows(&self, at: usize, leader: usize) -> bool {
        let id = self.machines[leader].data.as_ref().map(|data| MemberId(data.identity.member_id));
        id.is_some() && self.process(at).is_some_and(|process| process.published().leader == id)
    }

    pub(super) fn redial_leaders(&mut self) {
        let due = self.network.redials.extract_if(.., |_, (due, _)| *due <= self.now);
        for ((at, leader), (_, mut calls)) in Vec::from_iter(due) {
            let is_connected = self.network.connections.contains_key(&(leader, at));
            match Redial::is_leader_gone(&calls) {
                _ if is_connected || !self.follows(at, leader) => {}
                Some(true) => self.feed(at, Event::LeaderGone),
                Some(false) => self.probes.hit(Probe::ResetSurvived),
                None => {
                    calls.push(match self.process(leader) {
                        _ if !self.network.reaches(at, leader) => Redial::Silent,
                        Some(_) => Redial::Answered,
                        None if self.network.has_proxy => Redial::Closed,
                        None => Redial::Refused,
                    });
                    let next = self.now + 2 * self.network.delay;
                    self.network.redials.insert((at, leader), (next, calls));
                }
            }
        }
    }

    // === Greetings ===

    /// Lets a member call the peers that it is not connected to, and leave those that were removed.
    pub(super) fn call_peers(&mut self, at: usize) {
        let Some(process) = self.process(at) else { return };
        let (peers, published) = (process.peers(), process.published());
        let connected = self.network.connections.keys().filter(|(_, to)| *to == at);
        let removed = connected.filter(|(from, _)| published.removed.contains(&self.id(*from).0));
        let removed = BTreeSet::from_iter(removed.map(|(from, _)| *from));
        let has_removed = |member: usize, peer: usize| member == at && removed.contains(&peer);
        self.break_connections(|from, to| has_removed(from, to) || has_removed(to, from));

        let is_superseded = matches!(published.quarantine, Some(Quarantine::Superseded { .. }));
        for (peer, address) in peers.into_iter().filter(|(_, address)| *address != at) {
            if !self.network.connections.contains_key(&(at, address)) {
                self.call(at, peer, address);
            } else if is_superseded {
                self.network.inquiries.entry((at, peer)).or_insert((self.now + SECOND, address));
            }
        }
    }

    /// Lets a member greet the one that it expects at an address.
    fn call(&mut self, from: usize, expected: u64, to: usize) {
        if self.network.attempts.get(&(from, to)).is_some_and(|due| self.now < *due) {
            return;
        }
        self.network.attempts.insert((from, to), self.now + self.random.between(5, 50));
        let Some(process) = self.process(from) else { return };
        let purpose = if process.facts.is_member() { Purpose::Messages } else { Purpose::CallBack };
        let caller = self.data(from).identity;
        let hello = Hello {
            incarnation: self.data(from).disks.own,
            ..Hello::to_member(purpose, caller.cluster_id, caller.member_id, expected)
        };
        match self.greet(from, to, &hello) {
            Some(Verdict::Welcome) if purpose == Purpose::Messages => self.connect(from, to),
            Some(Verdict::Welcome) => self.on_call_back_answered(from, to),
            Some(verdict) if verdict.is_refusal() => self.on_refusal(from, expected, to, &verdict),
            Some(_) | None => {}
        }
    }

    /// Returns the answer of the process at an address; `None` if the call does not reach one.
    pub(super) fn greet(&mut self, from: usize, to: usize, hello: &Hello) -> Option<Verdict> {
        let published = self.process(to).filter(|_| self.network.reaches(from, to))?.published();
        let data = self.data(to);
        let own = OwnIdentity {
            identity: data.identity,
            published: &published,
            is_founder: data.is_founder,
        };
        let admission = judge_hello(&own, hello, data.disks.met.get(&hello.from).copied());
        if own.is_addressee_of(hello) {
            self.data_mut(to).was_called = true;
            self.process_mut(to).facts.is_called = true;
        }
        match admission {
            Admission::Peer(admission) => Some(self.admit(to, hello.from, admission)),
            Admission::Answer(verdict) => Some(verdict),
            Admission::Misdirected(verdict, event) => {
                event.into_iter().for_each(|event| self.feed(to, event));
                Some(verdict)
            }
            Admission::ExchangeProfiles if self.machines[to].release == Release::Previous => None,
            Admission::ExchangeProfiles => {
                if let Some(profile) = &hello.profile {
                    self.on_profile(to, None, Profile::clone(profile));
                }
                Some(Verdict::Profile(Box::new(self.profile(to))))
            }
            Admission::ListMembers | Admission::RecordClaim => {
                panic!("simulated members are added with their IDs, and do not send {hello:?}")
            }
        }
    }

    fn admit(&mut self, at: usize, peer: u64, admission: PeerAdmission) -> Verdict {
        match admission {
            PeerAdmission::Welcome => Verdict::Welcome,
            PeerAdmission::SaveThenWelcome { incarnation } => {
                self.meet_disk(at, peer, incarnation);
                Verdict::Welcome
            }
            PeerAdmission::Refuse(verdict) => verdict,
        }
    }

    /// Begins a connection that the called member has accepted. It then introduces itself.
    fn connect(&mut self, from: usize, to: usize) {
        let (caller, called) = (self.id(from), self.id(to));
        let met = self.data(from).disks.met.get(&called.0).copied();
        let published = self.process_mut(from).published();
        let admission = judge_peer(&published, called.0, self.data(to).disks.own, met);
        let verdict = self.admit(from, called.0, admission);
        let is_one_sided = verdict != Verdict::Welcome;
        let connection = Connection { messages: VecDeque::new(), is_one_sided };
        self.network.connections.insert((from, to), connection);
        self.process_mut(to).introduced.insert(caller.0, from);

        for (at, peer) in [(from, called), (to, caller)] {
            self.feed(at, Event::Connected { peer, reporting: Reporting::Stamps });
        }
        self.on_bare_refusal(to, caller, &verdict);
        self.network.inquiries.insert((from, called.0), (self.now + 4 * self.network.delay, to));
    }

    /// Handles the answer to a request to be called. The peer calls the address that it lists.
    fn on_call_back_answered(&mut self, from: usize, to: usize) {
        let facts = &mut self.process_mut(from).facts;
        (facts.is_answered, facts.was_answered) = (true, true);
        let id = self.id(from).0;
        if let Some(&listed) = self.process_mut(from).listed().get(&id) {
            self.process_mut(to).introduced.insert(id, listed);
            self.network.attempts.remove(&(to, listed));
        }
    }

    fn on_refusal(&mut self, from: usize, expected: u64, to: usize, verdict: &Verdict) {
        if !self.inquire(from, expected, to) {
            self.on_bare_refusal(from, MemberId(expected), verdict);
        }
    }

    /// Handles a refusal that comes without a profile.
    fn on_bare_refusal(&mut self, at: usize, peer: MemberId, verdict: &Verdict) {
        if *verdict == Verdict::NotYours {
            self.feed(at, Event::Disowned(peer));
        } else if *verdict == Verdict::Removed {
            self.process_mut(at).is_removed = true;
        }
    }

    // === Inquiries ===

    /// Begins the inquiries of a process that has started. Some addresses are slow to answer.
    pub(super) fn begin_inquiries(&mut self, at: usize) {
        for (peer, address) in self.process_mut(at).peers() {
            let is_slow = self.network.slow.contains(&address);
            let steps = match self.network.reaches(at, address) {
                true if is_slow => self.random.between(SECOND / 2, CONNECT_TIMEOUT),
                true => 4 * self.network.delay,
                false => CONNECT_TIMEOUT,
            };
            self.network.inquiries.insert((at, peer), (self.now + steps, address));
            if is_slow {
                self.network.attempts.insert((at, address), self.now + steps);
            }
        }
    }

    pub(super) fn end_inquiries(&mut self) {
        let due = self.network.inquiries.extract_if(.., |_, (due, _)| *due <= self.now);
        for ((from, peer), (_, to)) in Vec::from_iter(due) {
            self.inquire(from, peer, to);
        }
    }

    /// Sends an inquiry to the address of a peer. Returns whether a profile has come back.
    fn inquire(&mut self, from: usize, peer: u64, to: usize) -> bool {
        if self.machines[from].release == Release::Previous {
            return false;
        }
        let hello = Hello::inquiry(Some(self.profile(from)));
        let Some(Verdict::Profile(profile)) = self.greet(from, to, &hello) else {
            self.feed(from, Event::InquiryUnanswered(MemberId(peer)));
            return false;
        };
        self.on_profile(from, Some(MemberId(peer)), *profile);
        true
    }

    pub(super) fn profile(&self, at: usize) -> Profile {
        self.process(at).expect("it runs").replica.profile(self.data(at).disks.clone())
    }

    fn on_profile(&mut self, at: usize, called: Option<MemberId>, profile: Profile) {
        let (disks, is_founder) = (self.data(at).disks.clone(), self.data(at).is_founder);
        self.feed(at, Event::Inquiry(Box::new(Inquiry { disks, is_founder, called, profile })));
    }

    // === Messages ===

    pub(super) fn send(&mut self, at: usize, Outgoing { to, message }: Outgoing) {
        let mut connections = self.network.connections.iter();
        let own = connections.clone().find(|((from, peer), _)| *from == at && self.id(*peer) == to);
        let refusing = connections.find(|((peer, called), connection)| {
            *called == at && self.id(*peer) == to && connection.is_one_sided
        });
        let arrival = self.now + self.network.delay;
        match (own.map(|(ends, _)| *ends), refusing.map(|((caller, _), _)| *caller), message) {
            (Some(ends), _, message) => {
                let connection = self.network.connections.get_mut(&ends).expect("it was found");
                connection.messages.push_back((arrival, message));
            }
            (None, _, message) if is_snapshot(&message) => self.feed(at, Event::SnapshotFailed(to)),
            // It travels on the connection of a peer that has not accepted this member.
            (None, Some(caller), PeerMessage::Report(report)) => {
                self.feed(caller, Event::RefusedReport(self.id(at), report));
            }
            (None, _, _) => {}
        }
    }

    pub(super) fn deliver(&mut self) -> Result<(), Violation> {
        let mut arrived = Vec::new();
        for (ends, Connection { messages, .. }) in &mut self.network.connections {
            while let Some((_, message)) = messages.pop_front_if(|(due, _)| *due <= self.now) {
                arrived.push((*ends, message));
            }
        }
        for ((from, to), message) in arrived {
            self.check_disk_of_sender(from, to)?;
            let PeerMessage::Raft(message @ Message { body: Body::InstallSnapshot { .. }, .. }) =
                message
            else {
                self.feed(to, Event::Peer { from: self.id(from), message });
                continue;
            };
            match self.transfer(from, to, &message) {
                Some(message) => self.feed(to, Event::SnapshotReceived { message }),
                None => self.feed(from, Event::SnapshotFailed(message.to)),
            }
        }
        Ok(())
    }

    fn transfer(&mut self, from: usize, to: usize, message: &Message) -> Option<Message> {
        let mut reader = self.process(from)?.replica.snapshot_store().read(message).ok()?;
        let mut receiver = self.process(to)?.replica.snapshot_store().receive(message).ok()?;
        let mut file = Vec::new();
        while reader.read_into(&mut file).ok()? {}
        receiver.push(&file).ok()?;
        self.probes.hit(Probe::SnapshotInstalled);
        receiver.finish().ok()
    }
}
