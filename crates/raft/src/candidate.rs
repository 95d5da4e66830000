//! Campaigns: first pre-votes, to find out whether this member could win, then the election (paper
//! §5.2, thesis §9.6).

use crate::core::Core;
use crate::member::MemberId;
use crate::membership::Ballots;
use crate::message::{Body, Campaign};
use crate::quorum::VoteResult;

/// A member that asks whether it could win an election. It stays in its current term, so that it
/// disturbs no other member if it cannot win.
#[derive(Clone, Debug, Hash)]
pub(crate) struct PreCandidate {
    ballots: Ballots,
    /// This member's candidacy in the current term, which late votes may still win.
    candidacy: Option<Candidate>,
}

impl PreCandidate {
    /// Asks all other voters for a pre-vote, whether they are reachable or not. `candidacy` is this
    /// member's candidacy in the current term, if it has one.
    pub(crate) fn campaign(core: &mut Core, candidacy: Option<Candidate>) -> PreCandidate {
        core.reset_timer();
        let mut ballots = Ballots::default();
        ballots.record(core.id(), true);
        let last = core.log.last();
        for voter in other_voters(core) {
            core.send_now_in_term(voter, core.term().next(), Body::PreVote { last });
        }
        PreCandidate { ballots, candidacy }
    }

    /// Returns the candidacy in the current term, if it is not lost.
    pub(crate) fn candidacy(&self) -> Option<&Candidate> {
        self.candidacy.as_ref()
    }

    /// Records a vote in the current term. Returns the state of that election, or `None` if this
    /// member is not a candidate in it.
    pub(crate) fn record_vote(
        &mut self,
        core: &Core,
        voter: MemberId,
        granted: bool,
    ) -> Option<VoteResult> {
        let candidacy = self.candidacy.as_mut()?;
        candidacy.record(voter, granted);
        let result = candidacy.result(core);
        if result == VoteResult::Lost {
            self.candidacy = None;
        }
        Some(result)
    }

    pub(crate) fn record(&mut self, voter: MemberId, granted: bool) {
        self.ballots.record(voter, granted);
    }

    pub(crate) fn result(&self, core: &Core) -> VoteResult {
        self.ballots.result(core.log.membership())
    }
}

/// A member that asks for votes in the current term.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Candidate {
    ballots: Ballots,
}

impl Candidate {
    /// Enters the next term, votes for itself, and asks all other voters, whether they are
    /// reachable or not.
    ///
    /// Unlike the paper, the candidate asks for votes, and counts its own, only once its own vote
    /// is on disk. Otherwise it could crash, restart in the same term with a shorter log, and win
    /// with votes that were given to the longer log.
    pub(crate) fn campaign(core: &mut Core, campaign: Campaign) -> Candidate {
        core.enter_term(core.term().next());
        core.vote_for(core.id());
        assert!(!core.is_term_durable(), "a new term is durable before it was written");
        core.reset_timer();
        let last = core.log.last();
        for voter in other_voters(core) {
            core.send_when_durable(voter, Body::RequestVote { last, campaign });
        }
        Candidate { ballots: Ballots::default() }
    }

    pub(crate) fn record(&mut self, voter: MemberId, granted: bool) {
        self.ballots.record(voter, granted);
    }

    pub(crate) fn result(&self, core: &Core) -> VoteResult {
        self.ballots.result(core.log.membership())
    }
}

fn other_voters(core: &Core) -> Vec<MemberId> {
    core.log.membership().voters().filter(|voter| *voter != core.id()).collect()
}
