//! Sends commands to the leader's log.

use std::collections::VecDeque;

use bytes::Bytes;
use raft::{EntryId, MemberId, ProposeError, Term};
use store::{Applied, Command, FollowChange, Rejection, RequestId, TXN_DEPTH_MAX};

use super::Replica;
use super::change::Attempt;
use crate::clients::Waiting;
use crate::event::Ticket;
use crate::message::{ForwardRefusal, PeerMessage};
use crate::output::{Reply, Unavailable};
use crate::proposals::Content;

/// The maximum size of the commands in one message, in bytes. A larger command is sent alone.
const FORWARD_BYTES_MAX: usize = 1 << 20;

/// The maximum size of all waiting commands, as a multiple of the uncommitted commands that the
/// leader's log may hold. Beyond it, clients are refused to save memory.
const WAITING_FACTOR: usize = 8;

/// The divisor for the part of the leader's room for commands that one other member may fill.
const FORWARDED_SHARE: usize = 4;

/// The number of commands without room after which a turn stops trying. A small command may fit
/// where a large one does not, but a turn cannot try thousands.
const BUSY_MAX: usize = 16;

/// The result of an attempt to send a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sending {
    /// It was sent, or never will be.
    Done,
    /// It must be sent later.
    Later,
    /// It must be sent later, because the leader has no room for it.
    Busy,
}

/// Returns whether a command adds a piece to a file, or takes the file. Each leader of a cluster
/// that follows sends its own file. If an earlier leader's piece were sent again, it would become
/// a part of that one.
fn is_part_of_a_file(command: &Command) -> bool {
    use FollowChange::{Load, Piece, Reload, ReplayPieces};
    matches!(
        command,
        Command::Follow(Piece { .. } | Load { .. } | Reload { .. } | ReplayPieces { .. })
    )
}

impl Replica {
    /// Handles a client's command.
    pub(super) fn on_propose(&mut self, ticket: Ticket, command: &Command) {
        let encoded = self.proposals.encode(command);
        // A transaction that is nested too deeply can be encoded, but not decoded.
        let is_too_deep =
            matches!(command.content(), Command::Txn(txn) if TXN_DEPTH_MAX < txn.depth());
        if self.options.command_bytes_max < encoded.len() || is_too_deep {
            self.out.replies.push((ticket, Reply::Unavailable(Unavailable::TooLarge)));
            return;
        }
        if self.lead.is_some() && self.refuses(command) {
            let reply = self.no_space();
            self.out.replies.push((ticket, reply));
            return;
        }
        let waiting_bytes = self.proposals.bytes();
        let bytes_max = WAITING_FACTOR.saturating_mul(self.options.core.uncommitted_bytes_max);
        if waiting_bytes > 0 && bytes_max < waiting_bytes + encoded.len() {
            self.out.replies.push((ticket, Reply::Unavailable(Unavailable::Busy)));
            return;
        }
        let sequence = self.proposals.insert(ticket, Content::Command(encoded));
        self.clients.insert(ticket, Waiting::Command(sequence), self.deadline());
        if is_part_of_a_file(command) {
            self.proposals.bind(sequence, self.core.term());
        }
    }

    /// Returns whether there is no space to log this command. The alarm would refuse it too, but
    /// only after it is logged, and the remaining space is for commands that free space.
    fn refuses(&self, command: &Command) -> bool {
        self.is_out_of_space() && command.needs_space()
    }

    /// Like [`Replica::refuses`], for an encoded command that has waited.
    fn has_no_space_for(&self, command: &Bytes) -> bool {
        self.is_out_of_space() && Command::decode(command).is_ok_and(|(_, it)| it.needs_space())
    }

    /// Replies to the client of a command that the busy leader has refused, if the alarm about
    /// space would refuse it, too: the leader has no space for it.
    fn give_up_for_space(&mut self, sequence: u64) {
        let Some(Content::Command(command)) = self.proposals.due(sequence) else { return };
        let needs_space = || Command::decode(command).is_ok_and(|(_, it)| it.needs_space());
        if self.is_space_alarm_raised() && needs_space() {
            let reply = self.no_space();
            self.answer_proposal(sequence, reply);
        }
    }

    /// Returns the reply to a command that the alarm about space refuses.
    fn no_space(&self) -> Reply {
        let revision = self.state_machine.view_now().revision();
        let applied = Applied { revision, result: Err(Rejection::NoSpace) };
        Reply::Applied { applied, at: self.applied, anonymous: None }
    }

    // === Sending ===

    /// Sends the commands that are due to the leader, if one is known.
    pub(super) fn send_due(&mut self) {
        if !self.proposals.has_due() {
            return;
        }
        let led = (self.core.leader() == Some(self.id)).then(|| self.core.term());
        for sequence in self.proposals.outdated(led) {
            self.answer_proposal(sequence, Reply::Unavailable(Unavailable::NoLeader));
        }
        match self.leader_to_ask() {
            None => {}
            Some(leader) if leader == self.id => self.propose_due(),
            Some(leader) => self.forward_due(leader),
        }
    }

    fn propose_due(&mut self) {
        let (mut later, mut due) = (VecDeque::new(), self.proposals.take_due());
        let mut busy = 0;
        while busy < BUSY_MAX
            && let Some(sequence) = due.pop_front()
        {
            match self.propose_one(sequence) {
                Sending::Done => continue,
                Sending::Later => {}
                Sending::Busy => busy += 1,
            }
            later.push_back(sequence);
        }
        later.append(&mut due);
        self.proposals.put_back(later);
    }

    /// Proposes a client's command, unless there is no memory for it.
    fn propose_command(&mut self, command: Bytes) -> Result<EntryId, ProposeError> {
        let growth = store::growth_of(&command);
        if !self.has_memory_for(&command, growth) {
            return Err(ProposeError::Busy);
        }
        let id = self.core.propose(command)?;
        if let Some(lead) = &mut self.lead {
            lead.growth.on_proposed(id.index, growth);
        }
        Ok(id)
    }

    fn propose_one(&mut self, sequence: u64) -> Sending {
        let Some(content) = self.proposals.due(sequence) else { return Sending::Done };
        match content.clone() {
            Content::Command(command) if self.has_no_space_for(&command) => {
                let reply = self.no_space();
                self.answer_proposal(sequence, reply);
                Sending::Done
            }
            Content::Command(command) => match self.propose_command(command) {
                Ok(id) => {
                    self.proposals.sent(sequence, id.term, self.id);
                    Sending::Done
                }
                Err(ProposeError::Busy) => Sending::Busy,
                Err(ProposeError::NotLeader { .. } | ProposeError::Transferring { .. }) => {
                    Sending::Later
                }
            },
            Content::Change { changes, context } => {
                match self.attempt(self.proposals.id(sequence), &changes, &context) {
                    Attempt::Taken(id) => self.proposals.sent(sequence, id.term, self.id),
                    Attempt::Refused(refusal) => {
                        self.answer_proposal(sequence, Reply::Membership(Err(refusal)));
                    }
                    Attempt::Later => return Sending::Later,
                }
                Sending::Done
            }
        }
    }

    /// Forwards the commands that are due to the leader, but only as many as it probably has room
    /// for.
    fn forward_due(&mut self, leader: MemberId) {
        let term = self.core.term();
        if self.busy_leader == Some((term, leader)) {
            return;
        }
        let room = self.options.core.uncommitted_bytes_max / FORWARDED_SHARE;
        let mut commands: Vec<Bytes> = Vec::new();
        let mut bytes = 0;
        let (mut later, mut due) = (VecDeque::new(), self.proposals.take_due());
        while later.len() < BUSY_MAX
            && let Some(sequence) = due.pop_front()
        {
            let Some(content) = self.proposals.due(sequence) else { continue };
            let sent_bytes = self.proposals.sent_bytes();
            if sent_bytes > 0 && room < sent_bytes + content.bytes() {
                later.push_back(sequence);
                continue;
            }
            match content.clone() {
                Content::Command(command) => {
                    if bytes > 0 && bytes + command.len() > FORWARD_BYTES_MAX {
                        let commands = std::mem::take(&mut commands);
                        self.send(leader, PeerMessage::Forward { term, commands });
                        bytes = 0;
                    }
                    bytes += command.len();
                    commands.push(command);
                }
                Content::Change { changes, context } => {
                    let id = self.proposals.id(sequence);
                    let message = PeerMessage::ForwardChange { term, id, changes, context };
                    self.send(leader, message);
                }
            }
            self.proposals.sent(sequence, term, leader);
        }
        if !commands.is_empty() {
            self.send(leader, PeerMessage::Forward { term, commands });
        }
        later.append(&mut due);
        self.proposals.put_back(later);
    }

    // === For other members ===

    /// Proposes the commands of another member's clients, if this member leads in the given term.
    pub(super) fn on_forward(&mut self, from: MemberId, term: Term, commands: Vec<Bytes>) {
        let mut refused: Vec<u64> = Vec::new();
        let mut busy: Vec<u64> = Vec::new();
        let leads = self.leads(term);
        for command in commands {
            let Some((sequence, decoded)) = self.check_forwarded(from, &command) else {
                self.violations += 1;
                continue;
            };
            if !leads {
                refused.push(sequence);
                continue;
            }
            if self.refuses(&decoded) {
                busy.push(sequence);
                continue;
            }
            match self.propose_command(command) {
                Ok(id) => assert!(id.term == term, "a command of term {term} was proposed in {id}"),
                Err(ProposeError::Busy) => busy.push(sequence),
                Err(ProposeError::NotLeader { .. } | ProposeError::Transferring { .. }) => {
                    refused.push(sequence);
                }
            }
        }
        self.refuse_all(from, term, refused, ForwardRefusal::NotLeader);
        self.refuse_all(from, term, busy, ForwardRefusal::Busy);
    }

    /// Returns a forwarded command with its sequence number; `None` if it violates the protocol.
    /// Commands that cannot be decoded must not get into the log.
    fn check_forwarded(&self, from: MemberId, command: &Bytes) -> Option<(u64, Command)> {
        let (id, decoded) = Command::decode(command).ok()?;
        let fits = command.len() <= self.options.command_bytes_max;
        (id.origin == from.0 && fits).then_some((id.sequence, decoded))
    }

    /// Returns whether this member leads in this term.
    pub(super) fn leads(&self, term: Term) -> bool {
        self.core.leader() == Some(self.id) && self.core.term() == term
    }

    pub(super) fn refuse(
        &mut self,
        from: MemberId,
        term: Term,
        sequence: u64,
        reason: ForwardRefusal,
    ) {
        self.refuse_all(from, term, vec![sequence], reason);
    }

    fn refuse_all(
        &mut self,
        from: MemberId,
        term: Term,
        sequences: Vec<u64>,
        reason: ForwardRefusal,
    ) {
        if !sequences.is_empty() {
            self.send(from, PeerMessage::ForwardRefused { term, sequences, reason });
        }
    }

    /// Queues commands again that another member has refused, or replies to their clients.
    pub(super) fn on_forward_refused(
        &mut self,
        from: MemberId,
        term: Term,
        sequences: &[u64],
        reason: ForwardRefusal,
    ) {
        for sequence in sequences {
            if !self.proposals.is_refused(*sequence, term, from) {
                self.dropped += 1;
                continue;
            }
            match reason {
                ForwardRefusal::NotLeader => {
                    self.refused_by = Some((term, from));
                    self.proposals.send_again(*sequence);
                }
                ForwardRefusal::Busy => {
                    self.busy_leader = Some((term, from));
                    self.proposals.send_again(*sequence);
                    self.give_up_for_space(*sequence);
                }
                ForwardRefusal::Membership(refusal) => {
                    self.answer_proposal(*sequence, Reply::Membership(Err(refusal)));
                }
            }
        }
    }

    // === Answers ===

    /// Replies to the client of an executed command, if it is a client of this member.
    pub(super) fn on_executed(&mut self, id: RequestId, applied: Applied, at: raft::EntryId) {
        if id.origin == self.id.0
            && let Some(proposal) = self.proposals.remove(id.sequence)
        {
            let anonymous = match (proposal.content, &applied.result) {
                (Content::Command(command), Err(Rejection::UserNameEmpty)) => Some(command),
                (Content::Command(_) | Content::Change { .. }, _) => None,
            };
            self.answer(proposal.ticket, Reply::Applied { applied, at, anonymous });
        }
    }

    pub(super) fn answer_proposal(&mut self, sequence: u64, reply: Reply) {
        if let Some(proposal) = self.proposals.remove(sequence) {
            self.answer(proposal.ticket, reply);
        }
    }
}
