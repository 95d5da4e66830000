//! The rules that must hold although disks are cloned and put back.

use std::collections::{BTreeMap, BTreeSet};

use raft::{AppendOutcome, Ballot, Body, EntryId, Index, MemberId, RoleKind, Term};
use replica::{PeerMessage, Replica, Reply, Status, Ticket};

use crate::checker::{Verdict, violation};

/// For each peer, the highest term and index that its votes and acknowledgements have promised.
pub(super) type Proofs = BTreeMap<MemberId, (Term, Index)>;

/// What has happened in a run, as far as later steps must agree with it.
#[derive(Debug, Default)]
pub(super) struct Oracle {
    leaders: BTreeMap<Term, MemberId>,
    /// The entry and the digest of the state at each index at which a member was seen.
    states: BTreeMap<Index, (EntryId, u64)>,
    acknowledged: BTreeSet<Ticket>,
}

/// Returns the key that a request puts.
pub(super) fn key(ticket: Ticket) -> Vec<u8> {
    ticket.0.to_le_bytes().to_vec()
}

impl Oracle {
    pub(super) fn note_replies(&mut self, replies: Vec<(Ticket, Reply)>) {
        let applied =
            replies.into_iter().filter(|(_, reply)| matches!(reply, Reply::Applied { .. }));
        self.acknowledged.extend(applied.map(|(ticket, _)| ticket));
    }

    /// Checks that a term has one leader, and that all members apply the same entries.
    pub(super) fn check_step(&mut self, status: &Status, state: (EntryId, u64)) -> Verdict {
        let (id, term) = (status.core.id, status.core.term);
        if status.core.role == RoleKind::Leader && *self.leaders.entry(term).or_insert(id) != id {
            return violation(
                "election",
                format!("{} and {id} lead term {term}", self.leaders[&term]),
            );
        }
        let known = *self.states.entry(state.0.index).or_insert(state);
        if known != state {
            return violation(
                "state machine",
                format!("{id} has {state:?}, and another one {known:?}"),
            );
        }
        Ok(())
    }

    /// Returns whether all members have a write after `first`, and all that were acknowledged
    /// before.
    pub(super) fn has_recovered(&self, first: Ticket, members: &[&Replica]) -> bool {
        let all_have = |ticket: &Ticket| {
            members.iter().all(|member| member.published().view.get(&key(*ticket)).is_some())
        };
        self.acknowledged.range(Ticket(first.0 + 1)..).any(all_have)
            && self.acknowledged.range(..=first).all(all_have)
    }
}

/// Records what a delivered message proves about its sender's disk.
pub(super) fn note_proof(proofs: &mut Proofs, message: &PeerMessage) {
    let PeerMessage::Raft(message) = message else { return };
    let index = match message.body {
        Body::AppendResponse { outcome: AppendOutcome::Accepted { matched }, .. } => matched,
        Body::VoteResponse { ballot: Ballot::Granted } | Body::AppendEntries { .. } => Index::ZERO,
        Body::PreVote { .. }
        | Body::PreVoteResponse { .. }
        | Body::RequestVote { .. }
        | Body::VoteResponse { .. }
        | Body::AppendResponse { .. }
        | Body::InstallSnapshot { .. }
        | Body::TimeoutNow
        | Body::ReadIndex { .. }
        | Body::ReadIndexResponse { .. } => return,
    };
    let proof = proofs.entry(message.from).or_default();
    *proof = (message.term, index).max(*proof);
}

pub(super) fn check_sender(id: MemberId, is_clone: bool) -> Verdict {
    if is_clone { violation("clones", format!("a clone of {id} takes part")) } else { Ok(()) }
}

/// Checks a member whose disk is sound.
pub(super) fn check_in_step(status: &Status) -> Verdict {
    match status.behind {
        Some(_) => {
            violation("rollbacks", format!("{} reports a rollback, and had none", status.core.id))
        }
        None => Ok(()),
    }
}

pub(super) fn unnoticed(status: &Status) -> Verdict {
    violation(
        "rollbacks",
        format!("{} has not noticed a rollback that a peer knows", status.core.id),
    )
}

pub(super) fn no_recovery(rounds: u64) -> Verdict {
    violation(
        "liveness",
        format!("a member lacks a new or an acknowledged write after {rounds} ticks"),
    )
}
