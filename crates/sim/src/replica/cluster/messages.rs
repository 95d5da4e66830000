//! Messages between members.

use raft::{Body, MemberId};
use replica::{Event, ForwardRefusal, Outgoing, PeerMessage};
use store::RequestId;

use super::{Cluster, index_of};
use crate::checker::Verdict;
use crate::replica::event::SimEvent;
use crate::replica::options::Fault;
use crate::replica::probe::Probe;
use crate::replica::wire::{Fate, Link};
use crate::trace::What;

impl Cluster {
    /// Sends a message of a member.
    pub(super) fn send(&mut self, at: usize, outgoing: Outgoing) -> Verdict {
        let Outgoing { to, mut message } = outgoing;
        let link = (self.members[at].id, to.0);
        if !self.may_send(at, index_of(to.0)) {
            self.members[at].process().refused.extend(refusal_of(to, &message));
            return Ok(());
        }
        self.translate(link, &mut message);
        if let PeerMessage::Raft(message) = &message {
            self.promises.says(message)?;
            if let Body::InstallSnapshot { .. } = &message.body {
                self.probes.hit(Probe::SnapshotSent);
                return self.begin_transfer(at, message.clone());
            }
        }
        self.see_sent(&message);
        let number = self.trace_sent(link, &message);
        if self.members.len() < index_of(to.0) + 1 {
            self.event(|_| What::Lost { id: number });
            return Ok(());
        }
        match self.wire.send(link, self.now) {
            Fate::Arrives { at, connection } => {
                let ((from, to), at) = (link, at + self.extra_delay(&message));
                let arrival = SimEvent::Arrival { number, from, to, connection, message };
                self.queue.push(at, arrival);
            }
            Fate::NotSent { is_told } => {
                self.event(|_| What::Lost { id: number });
                if is_told && let Some(event) = refusal_of(to, &message) {
                    self.members[at].process().refused.push(event);
                }
            }
            Fate::Lost => {
                self.strike(Fault::Loss);
                self.event(|_| What::Lost { id: number });
            }
        }
        Ok(())
    }

    /// Delays some forwarded commands until their receiver may lead a later term.
    fn extra_delay(&mut self, message: &PeerMessage) -> u64 {
        let may_straggle = self.options.has_stragglers && self.now < self.options.duration / 2;
        let random = &mut self.nemesis.random;
        if may_straggle && matches!(message, PeerMessage::Forward { .. }) && random.chance(200) {
            random.below(self.options.duration / 4)
        } else {
            0
        }
    }

    fn see_sent(&mut self, message: &PeerMessage) {
        match message {
            PeerMessage::Forward { .. } => self.probes.hit(Probe::CommandForwarded),
            PeerMessage::ForwardChange { .. } => self.probes.hit(Probe::ChangeForwarded),
            PeerMessage::ForwardRefused { .. } => self.probes.hit(Probe::CommandRefused),
            PeerMessage::LeaseRefused { .. } => self.probes.hit(Probe::LeaseRefused),
            PeerMessage::Records(_) => self.probes.hit(Probe::RecordsSent),
            PeerMessage::Raft(_)
            | PeerMessage::Report(_)
            | PeerMessage::CheckResults(_)
            | PeerMessage::RecordsWanted(_)
            | PeerMessage::ShortOfSpace
            | PeerMessage::LeaseRequest { .. }
            | PeerMessage::LeaseResponse { .. } => {}
        }
    }

    fn trace_sent(&mut self, (from, to): Link, message: &PeerMessage) -> u64 {
        self.messages += 1;
        let number = self.messages;
        self.event(|_| {
            let (term, body) = if let PeerMessage::Raft(message) = message {
                (message.term.0, message.body.to_string())
            } else {
                (0, format!("{message:?}"))
            };
            What::Sent { id: number, from, to, term, body }
        });
        number
    }

    pub(super) fn on_arrival(
        &mut self,
        number: u64,
        link: Link,
        connection: u64,
        message: PeerMessage,
    ) -> Verdict {
        let (from, to) = link;
        let at = index_of(to);
        let is_outdated = self.predates_rollback([index_of(from), at], number);
        if is_outdated
            || !self.members[at].is_up()
            || !self.wire.arrives(link, connection, self.now)
        {
            self.event(|_| What::Lost { id: number });
            return Ok(());
        }
        let published = &self.members[at].process().published;
        if published.removed.contains(&from) {
            // A removed member learns of its removal when it connects.
            self.event(|_| What::Lost { id: number });
            if self.members[index_of(from)].is_up() {
                self.probes.hit(Probe::MemberRemovedAnswered);
                self.retire(index_of(from));
            }
            return Ok(());
        }
        self.probes.hit_if(Probe::LateMessage, self.wire.is_replaced(link, connection));
        self.event(|_| What::Received { id: number });
        self.connect(at, from);
        self.give(at, Event::Peer { from: MemberId(from), message })
    }

    pub(super) fn on_unreachable(&mut self, at: usize, incarnation: u64, to: u64) -> Verdict {
        if !self.is_current(at, incarnation) {
            return Ok(());
        }
        self.members[at].process().connected.remove(&to);
        self.give(at, Event::Unreachable(MemberId(to)))
    }

    pub(super) fn on_leader_gone(&mut self, at: usize, incarnation: u64, leader: u64) -> Verdict {
        if !self.is_current(at, incarnation) {
            return Ok(());
        }
        let follows = self.members[at].process().published.leader == Some(MemberId(leader));
        if follows { self.give(at, Event::LeaderGone) } else { Ok(()) }
    }

    /// Breaks the connection of a link, and tells the sender.
    pub(super) fn reset(&mut self, (from, to): Link) {
        self.wire.reset((from, to), self.now);
        let at = index_of(from);
        let incarnation = self.members[at].incarnation;
        let heard = self.now + self.wire.delay();
        self.queue.push(heard, SimEvent::Unreachable { at, incarnation, to });
    }
}

/// Returns the event that tells a sender about a message that was certainly not sent; `None` if
/// there is none.
fn refusal_of(to: MemberId, message: &PeerMessage) -> Option<Event> {
    let refused = |term, sequences| {
        let reason = ForwardRefusal::NotLeader;
        Some(PeerMessage::ForwardRefused { term, sequences, reason })
    };
    let message = match message {
        PeerMessage::Forward { term, commands } => {
            let ids = commands.iter().filter_map(|command| RequestId::of_encoded(command).ok());
            refused(*term, ids.map(|id| id.sequence).collect())
        }
        PeerMessage::ForwardChange { term, id, .. } => refused(*term, vec![id.sequence]),
        PeerMessage::Raft(raft::Message { body: Body::InstallSnapshot { .. }, .. }) => {
            return Some(Event::SnapshotFailed(to));
        }
        PeerMessage::LeaseRequest { nonce, .. } => {
            Some(PeerMessage::LeaseRefused { nonce: *nonce })
        }
        PeerMessage::Raft(_)
        | PeerMessage::Report(_)
        | PeerMessage::CheckResults(_)
        | PeerMessage::RecordsWanted(_)
        | PeerMessage::ShortOfSpace
        | PeerMessage::Records(_)
        | PeerMessage::ForwardRefused { .. }
        | PeerMessage::LeaseResponse { .. }
        | PeerMessage::LeaseRefused { .. } => None,
    };
    message.map(|message| Event::Peer { from: to, message })
}
