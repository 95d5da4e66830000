//! The leader: replicates its log to all followers (paper §5.3) and decides which entries are
//! committed.

mod clock;
mod send;

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::core::Core;
use crate::effects::{DropReason, ReadFailure, ReadOutcome};
use crate::error::{MembershipError, ProposeError, TransferError};
use crate::member::MemberId;
use crate::membership::{Change, ChangeError, Membership};
use crate::message::{AppendOutcome, Body, Round};
use crate::progress::Progress;
use crate::read::{Reader, Reads};
use crate::status::ProgressKind;
use crate::types::{Entry, EntryId, Index, MembershipChange, Payload};

pub(crate) use self::clock::StepDown;

/// The state of a leader.
///
/// Message handlers only record what happened. [`Leader::flush`] then decides once what to send.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Leader {
    /// All other members of the configuration.
    peers: BTreeMap<MemberId, Peer>,
    /// Index of the first entry of this term, a no-op.
    opening: Index,
    reads: Reads,
    transfer: Option<Transfer>,
    /// Size of this leader's own uncommitted entries, in bytes.
    uncommitted_bytes: usize,
    /// Ticks since the term began.
    ticks: u64,
    /// Ticks since the last heartbeat.
    heartbeat_ticks: u32,
    /// Whether the next flush must send a heartbeat to all members.
    heartbeat_due: bool,
    /// Whether too many bytes of entries are waiting for this member's disk.
    is_backlog_full: bool,
}

/// What the leader knows about another member.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Peer {
    pub(crate) progress: Progress,
    /// Ticks since the member last answered, or since the start of the term if it has not.
    pub(crate) contact_ticks: u32,
    /// Latest round that the member has answered.
    answered: Round,
    /// Latest round in which the member has promised to vote for no other candidate for an election
    /// timeout.
    promised: Round,
    /// Latest round that was sent to the member.
    sent_round: Round,
    /// Highest commit index that was sent to the member.
    sent_commit: Index,
}

impl Peer {
    fn new(last: Index) -> Peer {
        Peer {
            progress: Progress::new(last),
            contact_ticks: 0,
            answered: Round::ZERO,
            promised: Round::ZERO,
            sent_round: Round::ZERO,
            sent_commit: Index::ZERO,
        }
    }
}

/// A leadership transfer that is under way (thesis §3.10).
#[derive(Clone, Copy, Debug, Hash)]
struct Transfer {
    to: MemberId,
    /// Ticks since the transfer was requested.
    ticks: u32,
    /// Whether the member has been asked to campaign.
    asked: bool,
}

impl Leader {
    /// Starts a term with a no-op. Committing it also commits all earlier entries (paper §8).
    pub(crate) fn begin(core: &mut Core) -> Leader {
        assert!(core.vote() == Some(core.id()), "{} leads without its own vote", core.id());
        let last = core.log.last().index;
        let mut leader = Leader {
            peers: BTreeMap::new(),
            opening: last.next(),
            reads: Reads::new(core.config.read_confirmation, core.config.election_ticks),
            transfer: None,
            uncommitted_bytes: 0,
            ticks: 0,
            heartbeat_ticks: 0,
            heartbeat_due: false,
            is_backlog_full: false,
        };
        leader.follow_membership(core, last);
        let first = core.first_command.clone().map_or(Payload::Noop, Payload::Command);
        leader.append(core, first);
        leader
    }

    /// Asserts the invariants of what the leader knows about other members.
    pub(crate) fn assert_peers(&self, core: &Core) {
        assert!(!self.peers.contains_key(&core.id()), "the leader is among its own peers");
        let last = core.log.last().index;
        for (id, peer) in &self.peers {
            let matched = peer.progress.matched();
            assert!(matched <= last, "{id} matches up to {matched}, but the log ends at {last}");
            assert!(
                peer.answered <= peer.sent_round && peer.sent_round <= self.reads.round(),
                "{id} answered a round that was not sent to it"
            );
            assert!(
                peer.promised <= peer.answered,
                "{id} promised in a round without answering it"
            );
        }
    }

    pub(crate) fn peers(&self) -> impl Iterator<Item = (MemberId, &Peer)> {
        self.peers.iter().map(|(id, peer)| (*id, peer))
    }

    pub(crate) fn transferring_to(&self) -> Option<MemberId> {
        self.transfer.map(|transfer| transfer.to)
    }

    // === Proposing ===

    /// Appends a command.
    pub(crate) fn propose(
        &mut self,
        core: &mut Core,
        command: Bytes,
    ) -> Result<EntryId, ProposeError> {
        self.check_may_propose()?;
        // A single command may exceed the limit. Otherwise it could never be accepted.
        if self.uncommitted_bytes > 0
            && self.uncommitted_bytes + command.len() > core.config.uncommitted_bytes_max
        {
            return Err(ProposeError::Busy);
        }
        Ok(self.append(core, Payload::Command(command)))
    }

    fn check_may_propose(&self) -> Result<(), ProposeError> {
        match self.transfer {
            Some(Transfer { to, .. }) => Err(ProposeError::Transferring { to }),
            None => Ok(()),
        }
    }

    /// Appends a new configuration.
    ///
    /// Only one change may be uncommitted at a time, and the leader must have committed an entry of
    /// its own term. Otherwise two leaders could change the configuration in such a way that their
    /// quorums have no member in common (thesis §4.1 as corrected in 2015).
    pub(crate) fn change_membership(
        &mut self,
        core: &mut Core,
        changes: &[Change],
        context: Bytes,
    ) -> Result<EntryId, MembershipError> {
        self.check_may_propose().map_err(MembershipError::Propose)?;
        if !self.has_committed_in_term(core) {
            return Err(MembershipError::TermTooYoung);
        }
        let from = core.log.membership_index();
        if from > core.log.committed() {
            let term = core.log.term_at(from).expect("uncommitted entries are in the log");
            return Err(MembershipError::Pending(EntryId::new(from, term)));
        }
        if core.log.membership().is_joint() {
            return Err(MembershipError::Change(ChangeError::Joint));
        }
        let membership = core.log.membership().change(changes).map_err(MembershipError::Change)?;
        Ok(self.append_membership(core, membership, context))
    }

    fn append_membership(
        &mut self,
        core: &mut Core,
        membership: Membership,
        context: Bytes,
    ) -> EntryId {
        assert!(
            core.log.membership_index() <= core.log.committed(),
            "a configuration was changed before the previous change was committed"
        );
        let last = core.log.last().index;
        let change = MembershipChange { membership, context };
        let id = self.append(core, Payload::Membership(change));
        self.follow_membership(core, last);
        // The lease was confirmed by a quorum of the previous configuration.
        self.reads.void_lease();
        id
    }

    fn append(&mut self, core: &mut Core, payload: Payload) -> EntryId {
        let id = core.log.append(core.term(), payload);
        assert!(id.index >= self.opening, "{id} was appended before the no-op of the term");
        let entry_size = core.log.iter().last().map_or(0, Entry::size);
        self.uncommitted_bytes += entry_size;
        id
    }

    /// Updates `peers` to the configuration in force. The logs of new members are assumed to end at
    /// `last`.
    fn follow_membership(&mut self, core: &Core, last: Index) {
        let members = core.log.membership().members();
        self.peers.retain(|id, _| members.contains(id));
        for id in members {
            if id != core.id() {
                self.peers.entry(id).or_insert_with(|| Peer::new(last));
            }
        }
        let others = core.log.membership().members().len()
            - usize::from(core.log.membership().contains(core.id()));
        assert!(self.peers.len() == others, "the peers differ from the configuration");
        if let Some(Transfer { to, .. }) = self.transfer
            && !core.log.membership().will_vote(to)
        {
            self.transfer = None;
        }
    }

    fn has_committed_in_term(&self, core: &Core) -> bool {
        core.log.committed() >= self.opening
    }

    // === Responses ===

    /// Handles the response to an append or a snapshot.
    pub(crate) fn on_append_response(
        &mut self,
        core: &mut Core,
        from: MemberId,
        round: Round,
        outcome: AppendOutcome,
    ) {
        let (last, base) = (core.log.last().index, core.log.base().index);
        let Some(peer) = self.peers.get_mut(&from) else {
            return core.drop_message(from, DropReason::NotMember);
        };
        let (number, asked) = (round.number(), core.ask_in(round.number()));
        let has_promised = round == asked.promised();
        let is_answer = number <= peer.sent_round && (round == asked || has_promised);
        if !is_answer || !is_possible(&outcome, last) {
            return core.drop_message(from, DropReason::ImpossibleAck);
        }
        peer.contact_ticks = 0;
        peer.answered = peer.answered.max(number);
        if has_promised {
            peer.promised = peer.promised.max(number);
        }
        match outcome {
            AppendOutcome::Accepted { matched } => {
                if peer.progress.on_accepted(matched, base) {
                    self.maybe_commit(core);
                }
            }
            AppendOutcome::Rejected { prev, hint } => {
                // The leader's own log may differ at `hint` too, and then it looks further back.
                let agreement = core.log.agreement_hint(hint).index;
                peer.progress.on_rejected(prev, agreement);
            }
            // The response is for this member as the leader of an earlier term.
            AppendOutcome::StaleTerm => core.drop_message(from, DropReason::Unexpected),
        }
        if self.reads.wants_confirmation() {
            self.maybe_confirm(core);
        }
    }

    /// Records that appends to a member may have been lost, and stops handing leadership to it: it
    /// may be dead, and commands wait meanwhile.
    pub(crate) fn on_unreachable(&mut self, member: MemberId) {
        if self.transferring_to() == Some(member) {
            self.transfer = None;
        }
        if let Some(peer) = self.peers.get_mut(&member)
            && peer.progress.kind() == ProgressKind::Replicate
        {
            peer.progress.become_probe();
        }
    }

    /// Starts again to find out where a member's log matches this one, which ends at `last`.
    pub(crate) fn forget_progress(&mut self, member: MemberId, last: Index) {
        if let Some(peer) = self.peers.get_mut(&member) {
            peer.progress = Progress::new(last);
        }
    }

    // === Committing ===

    /// Commits the entries that a quorum has on disk, if the last of them is of the current term.
    /// Entries of earlier terms are committed only together with it, never by counting copies
    /// (paper §5.4.2).
    pub(crate) fn maybe_commit(&mut self, core: &mut Core) {
        let (id, durable) = (core.id(), core.log.durable());
        let reached = core.log.membership().quorum().reached(core.log.last().index, |member| {
            if member == id {
                // The leader's own copy counts like any other: only once it is on disk.
                Some(durable)
            } else {
                self.peers.get(&member).map(|peer| peer.progress.matched())
            }
        });
        let Some(index) = reached else { return };
        if index <= core.log.committed() || core.log.term_at(index) != Some(core.term()) {
            return;
        }
        // Entries of earlier leaders were never added to `uncommitted_bytes`.
        let counted = core.log.committed().max(self.opening.previous());
        self.uncommitted_bytes -= core.log.bytes_between(counted, index);
        core.log.commit_to(index);
        self.on_committed(core);
    }

    fn on_committed(&mut self, core: &mut Core) {
        let index = core.log.committed();
        for reader in self.reads.take_early() {
            self.reads.add(reader, index);
        }
        // The current leader leaves a joint configuration as soon as it is committed, even if an
        // earlier leader started the change.
        if core.log.membership().is_joint() && core.log.membership_index() <= index {
            let membership = core.log.membership().leave();
            self.append_membership(core, membership, Bytes::new());
        }
    }

    // === Reading ===

    /// Adds a read, or answers it at once if the lease allows that. Returns whether there was room.
    pub(crate) fn read(&mut self, core: &mut Core, reader: Reader) -> bool {
        if self.reads.is_full() {
            return false;
        }
        if !self.has_committed_in_term(core) {
            self.reads.add_early(reader);
        } else if self.reads.holds_lease(self.ticks) && self.transfer.is_none() {
            release(core, reader, core.log.committed());
        } else {
            self.reads.add(reader, core.log.committed());
        }
        true
    }

    /// Extends the lease, and releases the reads whose round a quorum has answered.
    fn maybe_confirm(&mut self, core: &mut Core) {
        if let Some(promised) = self.reached_round(core, |peer| peer.promised) {
            self.reads.extend_lease(promised);
        }
        let Some(confirmed) = self.reached_round(core, |peer| peer.answered) else { return };
        for (reader, index) in self.reads.confirm(confirmed) {
            release(core, reader, index);
        }
    }

    /// Returns the latest round that a quorum has reached, if `round_of` tells how far a follower
    /// is. The leader itself is always in the current round.
    fn reached_round(&self, core: &Core, round_of: impl Fn(&Peer) -> Round) -> Option<Round> {
        let (id, current) = (core.id(), self.reads.round());
        core.log.membership().quorum().reached(current, |member| {
            if member == id { Some(current) } else { self.peers.get(&member).map(&round_of) }
        })
    }

    /// Ends the lease until a quorum confirms it again.
    pub(crate) fn on_paused(&mut self) {
        self.reads.void_lease();
    }

    // === Leadership transfer ===

    /// Starts a leadership transfer. Returns the member that takes over.
    pub(crate) fn transfer(
        &mut self,
        core: &Core,
        to: Option<MemberId>,
    ) -> Result<MemberId, TransferError> {
        let to = match to {
            Some(to) if !core.log.membership().will_vote(to) => {
                return Err(TransferError::NotVoter(to));
            }
            Some(to) => to,
            None => self.best_successor(core).ok_or(TransferError::NoCandidate)?,
        };
        if to == core.id() {
            self.transfer = None;
        } else if self.transferring_to() != Some(to) {
            self.transfer = Some(Transfer { to, ticks: 0, asked: false });
        }
        Ok(to)
    }

    /// Picks the reachable voter with the longest matching log. Prefers voters that accept a stream
    /// of appends. If a voter is being probed instead, its connection may just have broken, and it
    /// may be down even though its log is complete.
    fn best_successor(&self, core: &Core) -> Option<MemberId> {
        self.peers
            .iter()
            .filter(|(id, peer)| {
                core.log.membership().will_vote(**id) && peer.contact_ticks < core.patience_ticks()
            })
            .max_by_key(|(id, peer)| {
                let is_following = peer.progress.kind() == ProgressKind::Replicate;
                (is_following, peer.progress.matched(), std::cmp::Reverse(**id))
            })
            .map(|(id, _)| *id)
    }

    /// Asks the best successor to campaign, because this member is about to stop leading.
    pub(crate) fn hand_over(&mut self, core: &mut Core) {
        if let Some(to) = self.best_successor(core) {
            core.send_now(to, Body::TimeoutNow);
        }
    }

    fn notify_successor(&mut self, core: &mut Core) {
        let Some(transfer) = &mut self.transfer else { return };
        let matched = self.peers.get(&transfer.to).map(|peer| peer.progress.matched());
        if transfer.asked || matched != Some(core.log.last().index) {
            return;
        }
        transfer.asked = true;
        self.reads.forbid_lease();
        core.send_now(transfer.to, Body::TimeoutNow);
    }

    // === Ending ===

    /// Fails the reads that wait for this leader.
    pub(crate) fn abandon(self, core: &mut Core) {
        for reader in self.reads.abandon() {
            match reader {
                Reader::Local(id) => core.fail_read(id, ReadFailure::LeaderChanged),
                // The follower notices when it sees the new term, or when its read times out.
                Reader::Remote { .. } => {}
            }
        }
    }
}

/// Returns whether the outcome is possible for a follower, if the leader's log ends at `last`.
fn is_possible(outcome: &AppendOutcome, last: Index) -> bool {
    match outcome {
        AppendOutcome::Accepted { matched } => *matched <= last,
        AppendOutcome::Rejected { prev, hint } => *prev <= last && hint.index <= *prev,
        AppendOutcome::StaleTerm => true,
    }
}

/// Reports the index from which the read may be served.
fn release(core: &mut Core, reader: Reader, index: Index) {
    match reader {
        Reader::Local(id) => core.outbox.reads.push(ReadOutcome::Ready { id, index }),
        Reader::Remote { member, nonce } => {
            core.send_now(member, Body::ReadIndexResponse { nonce, index });
        }
    }
}
