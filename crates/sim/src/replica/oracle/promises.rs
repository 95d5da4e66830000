//! Everything that a member has promised about its disk is true, even after a power failure.

use std::collections::BTreeMap;

use raft::{AppendOutcome, Ballot, Body, Index, MemberId, Message, Term};
use replica::Status;

use crate::checker::{Verdict, violation};

/// Promises of all members.
#[derive(Debug, Default)]
pub(crate) struct Promises {
    /// Votes that each member has given in a term.
    votes: BTreeMap<(u64, Term), MemberId>,
    /// Latest term in which each member has promised anything.
    terms: BTreeMap<u64, Term>,
    /// Last entry that each member has acknowledged in that term.
    acknowledged: BTreeMap<u64, (Term, Index)>,
    /// The term up to which a rollback has taken the votes from each member's disk.
    forgotten: BTreeMap<u64, Term>,
}

impl Promises {
    /// Records the promises in a message.
    pub(crate) fn says(&mut self, message: &Message) -> Verdict {
        let (id, term) = (message.from.0, message.term);
        match &message.body {
            Body::VoteResponse { ballot: Ballot::Granted } => {
                self.promise(id, term);
                self.vote(id, term, message.to)
            }
            Body::RequestVote { .. } => {
                self.promise(id, term);
                self.vote(id, term, message.from)
            }
            Body::AppendResponse { outcome: AppendOutcome::Accepted { matched }, .. } => {
                self.promise(id, term);
                let acknowledged = self.acknowledged.entry(id).or_insert((term, *matched));
                if acknowledged.0 < term {
                    *acknowledged = (term, *matched);
                }
                acknowledged.1 = acknowledged.1.max(*matched);
                Ok(())
            }
            Body::VoteResponse { ballot: Ballot::Refused }
            | Body::PreVote { .. }
            | Body::PreVoteResponse { .. }
            | Body::AppendEntries { .. }
            | Body::AppendResponse { .. }
            | Body::InstallSnapshot { .. }
            | Body::TimeoutNow
            | Body::ReadIndex { .. }
            | Body::ReadIndexResponse { .. } => Ok(()),
        }
    }

    /// Records that a member's disk was put back. It must still not vote for two others.
    pub(crate) fn roll_back(&mut self, id: u64) {
        self.acknowledged.remove(&id);
        self.votes.retain(|(voter, _), candidate| (*voter, candidate.0) != (id, id));
        let forgotten = self.forgotten.entry(id).or_default();
        *forgotten = self.terms.remove(&id).unwrap_or_default().max(*forgotten);
    }

    fn promise(&mut self, id: u64, term: Term) {
        let last = self.terms.entry(id).or_default();
        *last = (*last).max(term);
    }

    fn vote(&mut self, id: u64, term: Term, candidate: MemberId) -> Verdict {
        let given = *self.votes.entry((id, term)).or_insert(candidate);
        if given != candidate {
            let text =
                format!("m{id} votes for {candidate} in term {term} after a vote for {given}");
            return violation("promises", text);
        }
        Ok(())
    }

    /// Checks that a member which started from its disk has kept its promises.
    pub(crate) fn started(&self, id: u64, status: &Status) -> Verdict {
        let core = &status.core;
        let term = self.terms.get(&id).copied().unwrap_or_default();
        if core.term < term {
            let text = format!("m{id} is in term {}, but made a promise in {term}", core.term);
            return violation("promises", text);
        }
        if let Some(vote) = self.votes.get(&(id, core.term))
            && core.vote != Some(*vote)
            && self.forgotten.get(&id).is_none_or(|upto| *upto < core.term)
        {
            let text = format!("m{id} has forgotten its vote for {vote} in term {}", core.term);
            return violation("promises", text);
        }
        if let Some((term, matched)) = self.acknowledged.get(&id)
            && *term == core.term
            && core.last.index < *matched
        {
            let text = format!(
                "m{id} has acknowledged entry {matched} in term {term}, but has only {}",
                core.last
            );
            return violation("promises", text);
        }
        Ok(())
    }
}
