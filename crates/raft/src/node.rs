//! The member: entry points, and the rules that apply in every role (paper, Figure 2: "All
//! Servers").

mod clock;
mod election;
mod inspect;
mod rollback;
mod timing;

use bytes::Bytes;

use crate::candidate::{Candidate, PreCandidate};
use crate::config::Config;
use crate::core::Core;
use crate::effects::{DropReason, Effects, Input, ReadId};
use crate::error::{MembershipError, ProposeError, ReadError, RestoreError, TransferError};
use crate::follower::Follower;
use crate::leader::{Leader, StepDown};
use crate::member::MemberId;
use crate::membership::Change;
use crate::message::{AppendOutcome, Ballot, Body, Campaign, Message, Round};
use crate::read::Reader;
use crate::types::{DurableState, EntryId, Index, Term};

/// Upper limit for terms and indexes in messages, so that counting on from them cannot overflow.
const NUMBER_MAX: u64 = 1 << 62;

/// One member of a cluster. See the crate's documentation.
///
/// Members with the same hash behave the same until the next tick: the hash leaves out only the
/// random numbers and the election timer.
#[derive(Clone, Debug, Hash)]
pub struct Raft {
    core: Core,
    role: Role,
}

/// The roles, each with the state that only it needs.
#[derive(Clone, Debug, Hash)]
enum Role {
    Follower(Follower),
    PreCandidate(PreCandidate),
    Candidate(Candidate),
    Leader(Box<Leader>),
}

impl Raft {
    /// Builds a member from the state on its disk. It starts as a follower.
    ///
    /// # Errors
    ///
    /// If the state cannot have been written by a member whose driver kept the contract.
    ///
    /// # Panics
    ///
    /// If the settings contradict each other.
    pub fn restore(config: Config, durable: DurableState) -> Result<Raft, RestoreError> {
        config.assert_valid();
        check_durable(&durable)?;
        Ok(Raft { core: Core::new(config, durable), role: Role::Follower(Follower::default()) })
    }

    // === Inputs and effects ===

    /// Handles one input and returns all pending effects: [`Raft::feed`] followed by
    /// [`Raft::flush`].
    pub fn step(&mut self, input: Input) -> Effects {
        self.feed(input);
        self.flush()
    }

    /// Handles one input. The next [`Raft::flush`] returns its effects.
    pub fn feed(&mut self, input: Input) {
        match input {
            Input::Tick => self.on_tick(),
            Input::Message(message) => self.on_message(message),
            Input::Durable(durable) => self.on_durable(durable),
            Input::Applied(index) => self.on_applied(index),
            Input::Snapshotted(index) => self.on_snapshotted(index),
            Input::SnapshotReady { to, snapshot } => {
                if let Role::Leader(leader) = &mut self.role {
                    leader.on_snapshot_ready(&mut self.core, to, snapshot);
                }
            }
            Input::SnapshotFailed { to } => {
                if let Role::Leader(leader) = &mut self.role {
                    leader.on_snapshot_failed(to);
                }
            }
            Input::Unreachable(member) => {
                if let Role::Leader(leader) = &mut self.role {
                    leader.on_unreachable(member);
                }
            }
            Input::Campaign => {
                // A lease depends on members not campaigning while they hear from the leader.
                let is_bound = self.core.has_leases() && self.protects_leader();
                if !is_bound && !self.core.has_promised() {
                    self.campaign();
                }
            }
            Input::ForgetLeader => {
                if let Role::Follower(follower) = &mut self.role
                    && !self.core.has_leases()
                {
                    follower.forget_leader();
                }
            }
            Input::Paused => {
                if let Role::Leader(leader) = &mut self.role {
                    leader.on_paused();
                }
            }
        }
    }

    /// Returns all pending effects.
    pub fn flush(&mut self) -> Effects {
        self.maybe_step_down();
        if let Role::Leader(leader) = &mut self.role {
            leader.flush(&mut self.core);
        }
        self.assert_role();
        self.core.take_effects()
    }

    /// Asserts the invariants of the current role.
    fn assert_role(&self) {
        let (id, term) = (self.core.id(), self.core.term());
        match &self.role {
            Role::Follower(follower) => {
                assert!(follower.leader() != Some(id), "{id} follows itself");
            }
            Role::PreCandidate(_) => {}
            Role::Candidate(_) => {
                assert!(self.core.vote() == Some(id), "{id} campaigns without its own vote");
            }
            Role::Leader(leader) => {
                assert!(self.core.vote() == Some(id), "{id} leads without its own vote");
                let last = self.core.log.last();
                assert!(last.term == term, "{id} leads term {term}, but its log ends with {last}");
                leader.assert_peers(&self.core);
            }
        }
    }

    /// Reports that the snapshot for a member is still being created or sent, so that
    /// [`Config::snapshot_ticks`] count from now. Without this, a
    /// snapshot that takes longer is requested again. Does nothing if no snapshot is awaited.
    pub fn extend_snapshot_timeout(&mut self, to: MemberId) {
        if let Role::Leader(leader) = &mut self.role {
            leader.extend_snapshot_timeout(to);
        }
    }

    /// Appends a command to the log, if this member is the leader. Returns the entry's index and
    /// term.
    ///
    /// The command has succeeded when [`Effects::apply`] returns an entry with this index and term.
    /// It has failed when an entry with this index and another term is returned.
    ///
    /// # Errors
    ///
    /// If the command was refused. It will never be executed.
    pub fn propose(&mut self, command: Bytes) -> Result<EntryId, ProposeError> {
        match &mut self.role {
            Role::Leader(leader) => leader.propose(&mut self.core, command),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                Err(ProposeError::NotLeader { leader: self.leader() })
            }
        }
    }

    /// Appends a new configuration to the log, if this member is the leader. It takes effect at
    /// once. The leader leaves a joint configuration by itself once it is committed. `context` is
    /// returned with the entry.
    ///
    /// # Errors
    ///
    /// If the change was refused: see [`MembershipError`].
    pub fn change_membership(
        &mut self,
        changes: &[Change],
        context: Bytes,
    ) -> Result<EntryId, MembershipError> {
        match &mut self.role {
            Role::Leader(leader) => leader.change_membership(&mut self.core, changes, context),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                Err(MembershipError::Propose(ProposeError::NotLeader { leader: self.leader() }))
            }
        }
    }

    /// Starts to transfer leadership to `to`, or to the most up-to-date voter if `None`, and
    /// returns the chosen member (thesis §3.10).
    ///
    /// Commands are refused until the transfer has finished. The leader gives up after
    /// [`Raft::patience_ticks`], plus the time that the other member's disk needs. Asking again for
    /// the same member changes nothing. A transfer to the leader itself cancels the current one.
    ///
    /// # Errors
    ///
    /// If leadership cannot be transferred: see [`TransferError`].
    pub fn transfer(&mut self, to: Option<MemberId>) -> Result<MemberId, TransferError> {
        match &mut self.role {
            Role::Leader(leader) => leader.transfer(&self.core, to),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                Err(TransferError::NotLeader { leader: self.leader() })
            }
        }
    }

    /// Stops leading at once and asks the most up-to-date voter to campaign. Does nothing if this
    /// member is not the leader. For drivers that know that their disk accepts no more writes, for
    /// example because it is full.
    pub fn resign(&mut self) {
        if let Role::Leader(leader) = &mut self.role {
            leader.hand_over(&mut self.core);
            self.become_follower(Follower::default());
        }
    }

    /// Asks from which index a linearizable read may be served. Works on the leader and on
    /// followers. [`Effects::reads`] returns the result.
    ///
    /// # Errors
    ///
    /// If the read was refused: see [`ReadError`].
    pub fn read(&mut self, id: ReadId) -> Result<(), ReadError> {
        match &mut self.role {
            Role::Leader(leader) => {
                let taken = leader.read(&mut self.core, Reader::Local(id));
                taken.then_some(()).ok_or(ReadError::Busy)
            }
            Role::Follower(follower) if follower.is_full() => Err(ReadError::Busy),
            Role::Follower(follower) => {
                follower.read(&mut self.core, id).then_some(()).ok_or(ReadError::NoLeader)
            }
            Role::PreCandidate(_) | Role::Candidate(_) => Err(ReadError::NoLeader),
        }
    }

    // === Messages ===

    fn on_message(&mut self, message: Message) {
        let Message { from, to, term, body } = message;
        if to != self.core.id() || from == self.core.id() {
            return self.core.drop_message(from, DropReason::Misaddressed);
        }
        if !is_plausible(term, &body) {
            return self.core.drop_message(from, DropReason::Malformed);
        }
        // Pre-votes and grants for them change no member's term, so the term rules below do not
        // apply.
        match body {
            Body::PreVote { last } => return self.on_pre_vote(from, term, last),
            Body::PreVoteResponse { ballot: Ballot::Granted } => {
                return self.on_pre_vote_granted(from, term);
            }
            Body::RequestVote { campaign: Campaign::Timeout, .. }
                if (term > self.core.term() && self.protects_leader())
                    || (term == self.core.term() && self.core.has_promised()) =>
            {
                return self.core.drop_message(from, DropReason::LeaderAlive);
            }
            Body::PreVoteResponse { ballot: Ballot::Refused }
            | Body::RequestVote { .. }
            | Body::VoteResponse { .. }
            | Body::AppendEntries { .. }
            | Body::AppendResponse { .. }
            | Body::InstallSnapshot { .. }
            | Body::TimeoutNow
            | Body::ReadIndex { .. }
            | Body::ReadIndexResponse { .. } => {}
        }
        if term > self.core.term() {
            self.enter_term(term);
            if body.is_answer() {
                // It answers a request from an earlier term. Only its term was useful.
                return;
            }
        }
        if term < self.core.term() {
            return self.on_stale_message(from, &body);
        }
        self.on_current_message(from, body);
    }

    /// Handles a message from an earlier term. Answers requests for votes and appends, so that
    /// their sender learns the current term, and drops the rest.
    fn on_stale_message(&mut self, from: MemberId, body: &Body) {
        match body {
            Body::AppendEntries { .. } | Body::InstallSnapshot { .. } => {
                let outcome = AppendOutcome::StaleTerm;
                let round = Round::ZERO;
                self.core.send_when_durable(from, Body::AppendResponse { round, outcome });
            }
            Body::RequestVote { .. } => {
                let ballot = Ballot::Refused;
                self.core.send_when_durable(from, Body::VoteResponse { ballot });
            }
            Body::PreVote { .. }
            | Body::PreVoteResponse { .. }
            | Body::VoteResponse { .. }
            | Body::AppendResponse { .. }
            | Body::TimeoutNow
            | Body::ReadIndex { .. }
            | Body::ReadIndexResponse { .. } => {
                self.core.drop_message(from, DropReason::StaleTerm);
            }
        }
    }

    fn on_current_message(&mut self, from: MemberId, body: Body) {
        match body {
            Body::PreVote { .. } => unreachable!("pre-votes are handled before the term rules"),
            Body::PreVoteResponse { ballot } => self.on_pre_vote_response(from, ballot),
            Body::RequestVote { last, .. } => self.on_request_vote(from, last),
            Body::VoteResponse { ballot } => self.on_vote_response(from, ballot),
            Body::AppendEntries { prev, entries, commit, round } => {
                if let Some((follower, core)) = self.follow(from) {
                    follower.on_append(core, from, prev, entries, commit, round);
                }
            }
            Body::InstallSnapshot { snapshot } => {
                if let Some((follower, core)) = self.follow(from) {
                    follower.on_snapshot(core, from, snapshot);
                }
            }
            Body::AppendResponse { round, outcome } => match &mut self.role {
                Role::Leader(leader) => {
                    leader.on_append_response(&mut self.core, from, round, outcome);
                }
                Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                    self.core.drop_message(from, DropReason::WrongRole);
                }
            },
            Body::TimeoutNow => self.on_timeout_now(from),
            Body::ReadIndex { nonce } => match &mut self.role {
                Role::Leader(leader) => {
                    // If there is no room for the read, the follower gets no response, and its read
                    // times out.
                    leader.read(&mut self.core, Reader::Remote { member: from, nonce });
                }
                Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                    self.core.drop_message(from, DropReason::WrongRole);
                }
            },
            Body::ReadIndexResponse { nonce, index } => match &mut self.role {
                Role::Follower(follower) => {
                    follower.on_read_index(&mut self.core, from, nonce, index);
                }
                Role::PreCandidate(_) | Role::Candidate(_) | Role::Leader(_) => {
                    self.core.drop_message(from, DropReason::WrongRole);
                }
            },
        }
    }

    /// Follows `leader`, from which a message of the current term has just arrived. Returns `None`
    /// if it cannot be the leader.
    fn follow(&mut self, leader: MemberId) -> Option<(&mut Follower, &mut Core)> {
        let rival = match &mut self.role {
            Role::Follower(follower) => !follower.hear_from(leader),
            Role::PreCandidate(_) | Role::Candidate(_) => {
                self.become_follower(Follower::of(leader));
                false
            }
            Role::Leader(_) => true,
        };
        if rival {
            self.core.drop_message(leader, DropReason::SecondLeader);
            return None;
        }
        self.core.reset_timer();
        self.core.stop_awaiting_winner();
        self.core.promise();
        match &mut self.role {
            Role::Follower(follower) => Some((follower, &mut self.core)),
            Role::PreCandidate(_) | Role::Candidate(_) | Role::Leader(_) => {
                unreachable!("every other role became a follower above")
            }
        }
    }

    // === Role changes ===

    fn maybe_step_down(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        match leader.must_step_down(&self.core) {
            None => return,
            Some(StepDown::Removed) => {
                // The others learn that the change is committed, and one of them takes over.
                leader.flush(&mut self.core);
                leader.hand_over(&mut self.core);
            }
            Some(StepDown::DiskHung) => leader.hand_over(&mut self.core),
            Some(StepDown::QuorumSilent) => {}
        }
        self.become_follower(Follower::default());
    }

    /// Enters a later term that another member has sent. A follower's election timer is not reset:
    /// a member that can raise terms but never win must not keep others from campaigning.
    fn enter_term(&mut self, term: Term) {
        self.core.enter_term(term);
        match self.role {
            Role::Follower(_) => self.replace_role(Role::Follower(Follower::default())),
            Role::PreCandidate(_) | Role::Candidate(_) | Role::Leader(_) => {
                self.become_follower(Follower::default());
            }
        }
    }

    fn become_follower(&mut self, follower: Follower) {
        self.core.reset_timer();
        self.replace_role(Role::Follower(follower));
    }

    fn replace_role(&mut self, role: Role) {
        match std::mem::replace(&mut self.role, role) {
            Role::Follower(follower) => follower.abandon(&mut self.core),
            Role::Leader(leader) => leader.abandon(&mut self.core),
            Role::PreCandidate(_) | Role::Candidate(_) => {}
        }
    }
}

/// Returns whether the message's term and index are possible values.
fn is_plausible(term: Term, body: &Body) -> bool {
    // Only a refused pre-vote may have term zero: it comes from a member that has not seen an
    // election yet.
    let is_fresh = matches!(body, Body::PreVoteResponse { ballot: Ballot::Refused });
    if term == Term::ZERO && !is_fresh {
        return false;
    }
    let index = match body {
        Body::AppendEntries { prev, .. } => prev.index,
        Body::InstallSnapshot { snapshot } => {
            let id = snapshot.meta.id;
            if id.term > term || (id.index == Index::ZERO) != (id.term == Term::ZERO) {
                return false;
            }
            snapshot.meta.id.index
        }
        Body::PreVote { .. }
        | Body::PreVoteResponse { .. }
        | Body::RequestVote { .. }
        | Body::VoteResponse { .. }
        | Body::AppendResponse { .. }
        | Body::TimeoutNow
        | Body::ReadIndex { .. }
        | Body::ReadIndexResponse { .. } => Index::ZERO,
    };
    term.0 < NUMBER_MAX && index.0 < NUMBER_MAX
}

/// Checks that a member whose driver kept the contract can have written this state.
fn check_durable(durable: &DurableState) -> Result<(), RestoreError> {
    let DurableState { hard_state, snapshot, base, entries } = durable;
    let mut before = *base;
    for entry in entries {
        if entry.index != before.index.next() || entry.term < before.term {
            return Err(RestoreError::Disordered(entry.id()));
        }
        before = entry.id();
    }
    if base.index > snapshot.id.index {
        return Err(RestoreError::Gap { snapshot: snapshot.id, base: *base });
    }
    let holds_snapshot = *base == snapshot.id || entries.iter().any(|e| e.id() == snapshot.id);
    // A log that does not hold the snapshot's last entry is replaced by the snapshot.
    let last = if holds_snapshot { before.index } else { snapshot.id.index };
    if hard_state.commit > last {
        return Err(RestoreError::CommitBeyondLog { commit: hard_state.commit, last });
    }
    Ok(())
}
