//! Changes of the configuration, and transfers of leadership.

use std::collections::BTreeSet;

use bytes::Bytes;
use raft::membership::{Change, ChangeError};
use raft::{EntryId, MemberId, Membership, MembershipError, Term, TransferError};
use store::{MembershipContext, Rejection, RequestId};

use super::Replica;
use crate::clients::Waiting;
use crate::event::Ticket;
use crate::message::{ForwardRefusal, MembershipRefusal};
use crate::output::{Reply, TransferRefusal};
use crate::proposals::Content;
use crate::proposals::NO_CLIENT;

/// The part of the leader's log that a learner must hold to be promoted, in percent, as in etcd.
const READY_PERCENT: u64 = 90;

/// Clients whose membership change or transfer of leadership is in progress.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// Clients whose change is committed, while the configuration is still joint.
    joint: Vec<Ticket>,
    /// Clients that wait for another leader.
    transfers: Vec<Ticket>,
}

/// A change that another member has requested, and that must wait.
#[derive(Clone, Debug)]
pub(super) struct RemoteChange {
    /// The member that requested it.
    pub(super) from: MemberId,
    /// The ID of the request.
    pub(super) id: RequestId,
    changes: Vec<Change>,
    context: MembershipContext,
    /// The tick at which the request times out.
    deadline: u64,
}

/// The result of an attempt to change the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attempt {
    /// The change is in the log, as this entry.
    Taken(EntryId),
    /// The change is not possible.
    Refused(MembershipRefusal),
    /// The change is not possible yet.
    Later,
}

/// Encodes the context of a change for the log: the ID of the request, and the data that every
/// member stores.
///
/// ```text
/// 0            8              16
/// origin (8)   sequence (8)   context, as `store` encodes it
/// ```
pub(super) fn encode_context(id: RequestId, context: &MembershipContext) -> Bytes {
    let mut out = id.origin.to_le_bytes().to_vec();
    out.extend_from_slice(&id.sequence.to_le_bytes());
    out.extend_from_slice(&context.encode());
    out.into()
}

/// Decodes a context that [`encode_context`] has encoded.
pub(super) fn decode_context(bytes: &Bytes) -> Result<(RequestId, MembershipContext), String> {
    let number = |from: usize| {
        let bytes = bytes.get(from..from + 8)?.try_into().ok()?;
        Some(u64::from_le_bytes(bytes))
    };
    let (Some(origin), Some(sequence)) = (number(0), number(8)) else {
        return Err(format!("{} bytes, too few for an ID of 16 bytes", bytes.len()));
    };
    let context = MembershipContext::decode(&bytes.slice(16..));
    let context = context.map_err(|error| error.to_string())?;
    Ok((RequestId { origin, sequence }, context))
}

impl Replica {
    /// Queues a change that a client of this member has requested.
    pub(super) fn on_change_membership(
        &mut self,
        ticket: Ticket,
        changes: Vec<Change>,
        context: MembershipContext,
    ) {
        let sequence = self.proposals.insert(ticket, Content::Change { changes, context });
        self.clients.insert(ticket, Waiting::Change(sequence), self.deadline());
    }

    /// Queues a change that another member has forwarded.
    pub(super) fn on_forward_change(
        &mut self,
        from: MemberId,
        term: Term,
        id: RequestId,
        changes: Vec<Change>,
        context: MembershipContext,
    ) {
        if id.origin != from.0 {
            self.violations += 1;
            return;
        }
        let deadline = self.deadline();
        let leads = self.leads(term);
        self.follow_role();
        match &mut self.lead {
            Some(lead) if leads => {
                lead.changes.push(RemoteChange { from, id, changes, context, deadline });
            }
            Some(_) | None => self.refuse(from, term, id.sequence, ForwardRefusal::NotLeader),
        }
    }

    /// Attempts the changes of other members that had to wait.
    pub(super) fn try_changes(&mut self) {
        let Some(lead) = &mut self.lead else { return };
        let term = lead.term;
        for change in std::mem::take(&mut lead.changes) {
            let (from, sequence) = (change.from, change.id.sequence);
            match self.attempt(change.id, &change.changes, &change.context) {
                Attempt::Taken(id) => {
                    assert!(id.term == term, "a change of term {term} was proposed in {id}");
                }
                Attempt::Refused(refusal) => {
                    let reason = ForwardRefusal::Membership(refusal);
                    self.refuse(from, term, sequence, reason);
                }
                Attempt::Later if change.deadline <= self.now => {
                    let reason = ForwardRefusal::Membership(MembershipRefusal::Pending);
                    self.refuse(from, term, sequence, reason);
                }
                Attempt::Later => {
                    let lead = self.lead.as_mut().expect("this member leads");
                    lead.changes.push(change);
                }
            }
        }
    }

    /// Promotes a member that was added as a voter, once its log has caught up. Promotes one at a
    /// time, under the same conditions as for a client's request.
    pub(super) fn promote_ready(&mut self) {
        if self.lead.is_none() {
            return;
        }
        let members = self.state_machine.members();
        let mut waiting = members.iter().filter(|(_, known)| known.becomes_voter);
        let ready = waiting.find_map(|(id, _)| {
            let change = [Change::Promote(MemberId(*id))];
            self.check_promoted(&change).is_ok().then_some((*id, change))
        });
        let Some((member, change)) = ready else { return };
        match self.attempt(NO_CLIENT, &change, &MembershipContext::Promoted { member }) {
            // If it was not accepted, the next tick tries again.
            Attempt::Taken(_) | Attempt::Refused(_) | Attempt::Later => {}
        }
    }

    /// Changes the configuration, if this member leads and the change is possible.
    pub(super) fn attempt(
        &mut self,
        id: RequestId,
        changes: &[Change],
        context: &MembershipContext,
    ) -> Attempt {
        // The checks below need the state after all earlier changes.
        if self.applied.index < self.core.committed()
            || *self.core.membership() != self.applied_membership
        {
            return Attempt::Later;
        }
        if let Err(refusal) = self.check_change(changes, context) {
            return Attempt::Refused(refusal);
        }
        match self.core.change_membership(changes, encode_context(id, context)) {
            Ok(id) => Attempt::Taken(id),
            Err(
                MembershipError::Propose(_)
                | MembershipError::TermTooYoung
                | MembershipError::Pending(_)
                | MembershipError::Change(ChangeError::Joint),
            ) => Attempt::Later,
            Err(MembershipError::Change(error)) => Attempt::Refused(refusal_of(error)),
        }
    }

    /// Checks that a change is possible, and safe for the cluster.
    fn check_change(
        &self,
        changes: &[Change],
        context: &MembershipContext,
    ) -> Result<(), MembershipRefusal> {
        let removed = self.state_machine.removed();
        for change in changes {
            if removed.contains(&change.member().0) {
                return Err(MembershipRefusal::Removed);
            }
        }
        let before = self.core.membership();
        let after = match before.change(changes) {
            Ok(after) => after.leave(),
            // The change must wait until the joint configuration is left, and is checked again
            // then.
            Err(ChangeError::Joint) => return Ok(()),
            Err(error) => return Err(refusal_of(error)),
        };
        match self.state_machine.check_membership(context) {
            Ok(()) => {}
            Err(Rejection::MemberExists) => return Err(MembershipRefusal::Exists),
            Err(Rejection::PeerUrlExists) => return Err(MembershipRefusal::PeerUrlExists),
            Err(_) => return Err(MembershipRefusal::NotFound),
        }
        let learners = self.learners_len(&after, context)?;
        if self.learners_len(before, context)? < learners && self.options.learners_max < learners {
            return Err(MembershipRefusal::TooManyLearners);
        }
        self.check_promoted(changes)?;
        self.check_survival(before, &after)
    }

    /// Returns the number of learners that stay learners. Those that become voters automatically do
    /// not count.
    fn learners_len(
        &self,
        membership: &Membership,
        context: &MembershipContext,
    ) -> Result<usize, MembershipRefusal> {
        let mut stay = membership.learners().clone();
        for (id, known) in &**self.state_machine.members() {
            if known.becomes_voter {
                stay.remove(&MemberId(*id));
            }
        }
        if let MembershipContext::Added { member, attributes } = context
            && attributes.becomes_voter
            && membership.contains(MemberId(*member))
        {
            // Only a learner can become a voter.
            let is_learner = stay.remove(&MemberId(*member));
            is_learner.then_some(()).ok_or(MembershipRefusal::Contradictory)?;
        }
        Ok(stay.len())
    }

    /// Checks that the learners to be promoted have caught up, and do not differ.
    fn check_promoted(&self, changes: &[Change]) -> Result<(), MembershipRefusal> {
        let status = self.core.status();
        let is_ready = |id: MemberId| {
            status.members.iter().any(|member| {
                member.id == id
                    && member.last_contact_ticks < self.core.patience_ticks()
                    && !self.integrity.checks().differs(id)
                    && status.last.index.0 * READY_PERCENT <= member.matched.0 * 100
            })
        };
        let mut promoted = changes.iter().filter_map(|change| match change {
            Change::Promote(id) => Some(*id),
            Change::AddVoter(_) | Change::AddLearner(_) | Change::Demote(_) | Change::Remove(_) => {
                None
            }
        });
        if promoted.all(is_ready) { Ok(()) } else { Err(MembershipRefusal::LearnerNotReady) }
    }

    /// Checks that the voters that respond and store entries would be a quorum after the change.
    /// Otherwise nothing could be committed any more, not even a change that undoes this one.
    fn check_survival(
        &self,
        before: &Membership,
        after: &Membership,
    ) -> Result<(), MembershipRefusal> {
        let (voters_before, voters): (&BTreeSet<MemberId>, _) =
            (before.incoming(), after.incoming());
        // A second member cannot respond before it is added. It is permitted, as in etcd.
        let is_second = voters_before.len() == 1 && voters.is_superset(voters_before);
        if !self.options.strict_reconfiguration || voters == voters_before || is_second {
            return Ok(());
        }
        let status = self.core.status();
        let answers = |id: MemberId| {
            let heard = status.members.iter().any(|member| {
                member.id == id && member.last_contact_ticks < self.core.patience_ticks()
            });
            let is_stalled = self.lead.as_ref().is_some_and(|lead| lead.stalls.is_stalled(id));
            Some(!is_stalled && (id == self.id || heard && !self.unreachable.contains(&id)))
        };
        // A member that has diverged still votes, but another one must lead.
        if voters
            .iter()
            .all(|id| self.integrity.checks().has_diverged(*id) || answers(*id) == Some(false))
        {
            return Err(MembershipRefusal::Unhealthy);
        }
        match after.quorum().vote_result(answers) {
            raft::quorum::VoteResult::Won => Ok(()),
            raft::quorum::VoteResult::Lost | raft::quorum::VoteResult::Pending => {
                Err(MembershipRefusal::Unhealthy)
            }
        }
    }

    /// Handles an applied change. Its client gets the reply once the configuration is not joint any
    /// more.
    pub(super) fn on_changed(&mut self, id: Option<RequestId>, membership: &Membership) {
        if let Some(id) = id
            && id.origin == self.id.0
            && let Some(proposal) = self.proposals.remove(id.sequence)
        {
            self.changes.joint.push(proposal.ticket);
        }
        if !membership.is_joint() {
            for ticket in std::mem::take(&mut self.changes.joint) {
                self.answer(ticket, Reply::Membership(Ok(())));
            }
        }
    }

    // === The leader ===

    /// Transfers leadership to this voter or the best one, but to none that has diverged.
    pub(super) fn hand_over(&mut self, to: Option<MemberId>) -> Result<MemberId, TransferError> {
        let (core, has_diverged) = (&self.core, |id| self.integrity.checks().has_diverged(id));
        let to = match to {
            Some(to) if has_diverged(to) => return Err(TransferError::NotVoter(to)),
            None if self.lead.is_some() && core.membership().voters().any(has_diverged) => {
                let others = core.status().members.into_iter().filter(|it| {
                    let answers = it.last_contact_ticks < core.patience_ticks();
                    let may_lead = core.membership().is_voter(it.id) && !has_diverged(it.id);
                    it.id != self.id && answers && may_lead
                });
                Some(others.max_by_key(|it| it.matched).ok_or(TransferError::NoCandidate)?.id)
            }
            Some(_) | None => to,
        };
        self.core.transfer(to)
    }

    /// Starts a transfer of leadership.
    pub(super) fn on_transfer(&mut self, ticket: Ticket, to: Option<MemberId>) {
        let outcome = match self.hand_over(to) {
            Ok(successor) if successor == self.id => Ok(()),
            Ok(_) => {
                self.clients.insert(ticket, Waiting::Transfer, self.deadline());
                self.changes.transfers.push(ticket);
                return;
            }
            Err(TransferError::NotLeader { .. }) => Err(TransferRefusal::NotLeader),
            Err(TransferError::NotVoter(_)) => Err(TransferRefusal::NotVoter),
            Err(TransferError::NoCandidate) => Err(TransferRefusal::NoCandidate),
        };
        self.out.replies.push((ticket, Reply::Transferred(outcome)));
    }

    /// Replies to the clients that requested a transfer, once another member leads or the transfer
    /// has failed.
    pub(super) fn follow_transfers(&mut self) {
        if self.changes.transfers.is_empty() {
            return;
        }
        let outcome = match self.core.leader() {
            Some(leader) if leader != self.id => Ok(()),
            Some(_) if self.core.status().transferring_to.is_none() => {
                Err(TransferRefusal::Timeout)
            }
            Some(_) | None => return,
        };
        for ticket in std::mem::take(&mut self.changes.transfers) {
            self.answer(ticket, Reply::Transferred(outcome));
        }
    }
}

fn refusal_of(error: ChangeError) -> MembershipRefusal {
    match error {
        ChangeError::Exists(_) => MembershipRefusal::Exists,
        ChangeError::Unknown(_) => MembershipRefusal::NotFound,
        ChangeError::Votes(_) => MembershipRefusal::NotLearner,
        ChangeError::NoVoters => MembershipRefusal::LastVoter,
        ChangeError::Joint => MembershipRefusal::Pending,
        ChangeError::Empty | ChangeError::Twice(_) | ChangeError::Learns(_) => {
            MembershipRefusal::Contradictory
        }
    }
}
