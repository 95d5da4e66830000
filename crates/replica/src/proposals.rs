//! The commands of this member's clients that are not executed yet.
//!
//! ```text
//!               sent: proposed here, or forwarded
//!      due ──────────────────────────────────────────► sent ──► executed, and answered
//!       ▲                                               │ │
//!       │  certain never to be executed: refused, or    │ │  a snapshot replaced the entries
//!       └── an entry of a later term was applied ◄──────┘ │  that may have included it
//!                                                         └──► unknown ──► timed out
//! ```
//!
//! A command whose fate is unknown is never sent again, because it could be executed twice. Two
//! facts prove that a command that was sent in term T will not be executed any more:
//!
//! 1. **An entry of a later term is applied here, and the command has not come back.** The command
//!    can only become an entry of term T: a leader proposes in its own term, and accepts a
//!    forwarded command only if it leads in the term that the message names. The terms of entries
//!    never decrease, so no entry of term T follows, and this member has applied all entries
//!    before. The forwarded message may still be in transit. If the leader of term T accepts it
//!    now, the new entry can never be committed.
//! 2. **It was refused.** A member that refuses a command has not proposed it. The command was sent
//!    to no other member in that term, and a message is delivered at most once. Refusals from an
//!    earlier term are ignored.
//!
//! A snapshot skips entries, and the command may have been in one of them. Rule 1 then proves
//! nothing.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use raft::membership::Change;
use raft::{MemberId, Term};
use store::{Command, Encoder, MembershipContext, RequestId};

use crate::event::Ticket;
use crate::output::Unavailable;

/// The request ID of commands that no client waits for.
pub(crate) const NO_CLIENT: RequestId = RequestId { origin: 0, sequence: 0 };

/// The commands of this member's clients that are not executed yet.
#[derive(Debug)]
pub(crate) struct Proposals {
    member: MemberId,
    /// The sequence number of the next command.
    next: u64,
    table: BTreeMap<u64, Proposal>,
    /// The commands to send, in order. Some may have been removed from the table.
    due: VecDeque<u64>,
    /// The commands that this member may only propose itself, each as the leader of a term. Some
    /// may have been removed from the table.
    bound: Vec<(u64, Term)>,
    /// The size of all commands in the table, in bytes.
    bytes: usize,
    /// The size of the commands that were sent over a connection that has not broken since, in
    /// bytes.
    sent_bytes: usize,
    retries: u64,
    encoder: Encoder,
}

#[derive(Debug)]
pub(crate) struct Proposal {
    /// The request that waits for it.
    pub(crate) ticket: Ticket,
    pub(crate) content: Content,
    fate: Fate,
}

/// The content of a proposal.
#[derive(Clone, Debug)]
pub(crate) enum Content {
    /// A command, encoded with its request ID.
    Command(Bytes),
    /// A membership change.
    Change {
        /// The changes, which take effect together.
        changes: Vec<Change>,
        /// The data about the change that every member stores.
        context: MembershipContext,
    },
}

/// The progress of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    /// It was not sent, or is certain not to be executed.
    Due,
    /// It was given to the leader of this term, and may be executed.
    Sent { term: Term, to: MemberId, link: Link },
    /// It may have been executed, and this member cannot find out.
    Unknown,
}

/// Whether the connection over which a command was sent has broken since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Link {
    Held,
    Broken,
}

impl Proposals {
    /// Returns an empty table. The sequence numbers start at a random value among 2^64, which
    /// follows from the seed, so that they differ from those before a restart.
    pub(crate) fn new(member: MemberId, seed: u64) -> Proposals {
        let (table, due, bound, bytes, sent_bytes, retries, encoder) = Default::default();
        let next = spread(seed);
        Proposals { member, next, table, due, bound, bytes, sent_bytes, retries, encoder }
    }

    pub(crate) fn len(&self) -> usize {
        self.table.len()
    }

    pub(crate) fn contains(&self, sequence: u64) -> bool {
        self.table.contains_key(&sequence)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the size of the commands that are probably on their way to the log, in bytes.
    pub(crate) fn sent_bytes(&self) -> usize {
        self.sent_bytes
    }

    /// Returns how many commands were sent again.
    pub(crate) fn retries(&self) -> u64 {
        self.retries
    }

    /// Encodes a command with the next request ID.
    pub(crate) fn encode(&mut self, command: &Command) -> Bytes {
        self.encoder.encode(command, self.id(self.next))
    }

    /// Returns the request ID of a command of this member.
    pub(crate) fn id(&self, sequence: u64) -> RequestId {
        RequestId { origin: self.member.0, sequence }
    }

    /// Adds a command, which must come from [`Proposals::encode`], and returns its sequence number.
    pub(crate) fn insert(&mut self, ticket: Ticket, content: Content) -> u64 {
        let sequence = self.next;
        self.next = self.next.wrapping_add(1);
        self.bytes += content.bytes();
        let before = self.table.insert(sequence, Proposal { ticket, content, fate: Fate::Due });
        assert!(before.is_none(), "two commands have the sequence number {sequence:x}");
        self.due.push_back(sequence);
        sequence
    }

    /// Allows a command to be sent only while this member leads in this term.
    pub(crate) fn bind(&mut self, sequence: u64, term: Term) {
        self.bound.push((sequence, term));
    }

    /// Returns the due commands that are bound to a term other than `led`. That is the term in
    /// which this member leads; `None` if it does not.
    pub(crate) fn outdated(&mut self, led: Option<Term>) -> Vec<u64> {
        self.bound.retain(|(sequence, _)| self.table.contains_key(sequence));
        let outdated = self.bound.iter().filter(|(_, term)| Some(*term) != led);
        outdated
            .map(|(sequence, _)| *sequence)
            .filter(|it| self.table[it].fate == Fate::Due)
            .collect()
    }

    /// Removes a command.
    pub(crate) fn remove(&mut self, sequence: u64) -> Option<Proposal> {
        let removed = self.table.remove(&sequence)?;
        self.bytes -= removed.content.bytes();
        self.sent_bytes -= removed.sent_bytes();
        Some(removed)
    }

    /// Takes the sequence numbers of all commands to send, in order.
    pub(crate) fn take_due(&mut self) -> VecDeque<u64> {
        std::mem::take(&mut self.due)
    }

    /// Returns whether there may be commands to send.
    pub(crate) fn has_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// Returns the numbers of commands that could not be sent. They are the first to be sent next
    /// time.
    pub(crate) fn put_back(&mut self, mut due: VecDeque<u64>) {
        due.append(&mut self.due);
        self.due = due;
    }

    /// Returns the command to send under this number; `None` if it was removed.
    pub(crate) fn due(&self, sequence: u64) -> Option<&Content> {
        let proposal = self.table.get(&sequence)?;
        assert!(proposal.fate == Fate::Due, "command {sequence:x} is sent a second time");
        Some(&proposal.content)
    }

    /// Records that a command was given to the leader of this term.
    pub(crate) fn sent(&mut self, sequence: u64, term: Term, to: MemberId) {
        let proposal = self.table.get_mut(&sequence).expect("a sent command is in the table");
        assert!(proposal.fate == Fate::Due, "command {sequence:x} was sent twice");
        proposal.fate = Fate::Sent { term, to, link: Link::Held };
        self.sent_bytes += proposal.sent_bytes();
    }

    /// Records that the connection to a member broke.
    pub(crate) fn unreachable(&mut self, member: MemberId) {
        for proposal in self.table.values_mut() {
            let sent_bytes = proposal.sent_bytes();
            if let Fate::Sent { to, link, .. } = &mut proposal.fate
                && *to == member
            {
                *link = Link::Broken;
                self.sent_bytes -= sent_bytes;
            }
        }
    }

    /// Queues the commands again that were sent before the term `applied`. Since an entry of that
    /// term is applied, they will never be executed.
    pub(crate) fn on_term_applied(&mut self, applied: Term) {
        let is_lost = |fate: Fate| match fate {
            Fate::Sent { term, .. } => term < applied,
            Fate::Due | Fate::Unknown => false,
        };
        for (sequence, proposal) in &mut self.table {
            if is_lost(proposal.fate) {
                self.sent_bytes -= proposal.sent_bytes();
                proposal.fate = Fate::Due;
                self.due.push_back(*sequence);
                self.retries += 1;
            }
        }
    }

    /// Marks the fate of the commands as unknown that were sent in terms up to `to`, because a
    /// snapshot has skipped entries.
    pub(crate) fn on_skipped(&mut self, to: Term) {
        for proposal in self.table.values_mut() {
            if let Fate::Sent { term, .. } = proposal.fate
                && term <= to
            {
                self.sent_bytes -= proposal.sent_bytes();
                proposal.fate = Fate::Unknown;
            }
        }
    }

    /// Returns whether a refusal from this member and term is for the command's last sending. Only
    /// then is it certain that the command will not be executed.
    pub(crate) fn is_refused(&self, sequence: u64, refused_in: Term, by: MemberId) -> bool {
        self.table.get(&sequence).is_some_and(|proposal| match proposal.fate {
            Fate::Sent { term, to, .. } => (term, to) == (refused_in, by),
            Fate::Due | Fate::Unknown => false,
        })
    }

    /// Queues a refused command to be sent again.
    pub(crate) fn send_again(&mut self, sequence: u64) {
        let proposal = self.table.get_mut(&sequence).expect("a refused command is in the table");
        self.sent_bytes -= proposal.sent_bytes();
        proposal.fate = Fate::Due;
        self.due.push_back(sequence);
        self.retries += 1;
    }
}

impl Proposal {
    /// Returns why there was no reply in time. `now` and `leader` are the current term and its
    /// leader.
    pub(crate) fn reason(&self, now: Term, leader: Option<MemberId>) -> Unavailable {
        match self.fate {
            // The leader had no room for it all the time.
            Fate::Due if leader.is_some() => Unavailable::Timeout,
            Fate::Due => Unavailable::NoLeader,
            Fate::Unknown => Unavailable::TimeoutLeaderLost,
            Fate::Sent { term, to, .. } if term < now || leader != Some(to) => {
                Unavailable::TimeoutLeaderLost
            }
            Fate::Sent { link: Link::Broken, .. } => Unavailable::TimeoutConnectionLost,
            Fate::Sent { link: Link::Held, .. } => Unavailable::Timeout,
        }
    }

    /// Returns the size of the command in bytes if it is probably on its way to the log, otherwise
    /// zero.
    fn sent_bytes(&self) -> usize {
        match self.fate {
            Fate::Sent { link: Link::Held, .. } => self.content.bytes(),
            Fate::Sent { link: Link::Broken, .. } | Fate::Due | Fate::Unknown => 0,
        }
    }

    /// Returns whether the command was not executed, and cannot be unless it is sent again.
    pub(crate) fn is_certain(&self) -> bool {
        self.fate == Fate::Due
    }
}

impl Content {
    /// Returns the size of the command in bytes. A membership change counts as zero.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Content::Command(command) => command.len(),
            Content::Change { .. } => 0,
        }
    }
}

/// Maps seeds that are close together to numbers all over the range (splitmix64).
pub(crate) fn spread(seed: u64) -> u64 {
    let mut z = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}
