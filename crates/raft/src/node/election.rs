//! Elections: who may campaign, who gets a vote, and who has won (paper §5.2, §5.4.1, thesis §9.6).

use crate::candidate::{Candidate, PreCandidate};
use crate::effects::DropReason;
use crate::follower::Follower;
use crate::leader::Leader;
use crate::member::MemberId;
use crate::message::{Ballot, Body, Campaign};
use crate::node::{Raft, Role};
use crate::quorum::VoteResult;
use crate::types::{EntryId, Term};

impl Raft {
    /// Returns whether this member hears from a leader, and so must not help to replace it.
    pub(super) fn protects_leader(&self) -> bool {
        let by_role = match &self.role {
            Role::Follower(follower) => follower.protects_leader(self.core.config.election_ticks),
            Role::PreCandidate(_) | Role::Candidate(_) => false,
            // A leader steps down when its quorum is silent. So as long as it leads, it is alive.
            Role::Leader(_) => true,
        };
        by_role || self.core.has_promised()
    }

    /// Starts a campaign with pre-votes, unless this member cannot win.
    pub(super) fn campaign(&mut self) {
        if self.core.is_election_under_way() {
            // The driver may ask for a campaign at any time. Now it would only disturb this
            // election.
            return;
        }
        // Also if this member cannot campaign: the wait would begin again with the timer, and with
        // a slow disk it would refuse pre-votes for ever.
        self.core.stop_awaiting_winner();
        self.core.reset_timer();
        if matches!(self.role, Role::Leader(_)) {
            return;
        }
        if !self.may_campaign() {
            // The leader is silent, so this member no longer names it. It cannot replace it either.
            return self.replace_role(Role::Follower(Follower::default()));
        }
        let candidacy = self.candidacy().cloned();
        let candidate = PreCandidate::campaign(&mut self.core, candidacy);
        self.replace_role(Role::PreCandidate(candidate));
        self.count_pre_votes();
    }

    /// Returns this member's candidacy in the current term, if it may still win.
    fn candidacy(&self) -> Option<&Candidate> {
        match &self.role {
            Role::Candidate(candidate) => Some(candidate),
            Role::PreCandidate(candidate) => candidate.candidacy(),
            Role::Follower(_) | Role::Leader(_) => None,
        }
    }

    pub(super) fn may_campaign(&self) -> bool {
        if !self.core.campaigns {
            return false;
        }
        self.core.log.may_campaign(self.core.id()) && !self.core.is_disk_stalled()
    }

    /// Starts an election in the next term, without pre-votes.
    pub(super) fn start_election(&mut self, campaign: Campaign) {
        let candidate = Candidate::campaign(&mut self.core, campaign);
        self.replace_role(Role::Candidate(candidate));
    }

    /// Answers whether this member would vote for `from` in `term`. It refuses while the election
    /// in which it voted may still be won. Otherwise, with slow disks, members would start the next
    /// election before this one is decided, again and again.
    pub(super) fn on_pre_vote(&mut self, from: MemberId, term: Term, last: EntryId) {
        let would_vote = term > self.core.term()
            && !self.protects_leader()
            && !self.core.is_election_under_way()
            && last.is_up_to_date_with(self.core.log.last());
        let ballot = if would_vote { Ballot::Granted } else { Ballot::Refused };
        // A grant carries the requested term. A refusal carries this member's term, so that a
        // sender which is behind learns it.
        let response_term = if would_vote { term } else { self.core.term() };
        self.core.send_now_in_term(from, response_term, Body::PreVoteResponse { ballot });
    }

    pub(super) fn on_pre_vote_granted(&mut self, from: MemberId, term: Term) {
        match &mut self.role {
            Role::PreCandidate(candidate) if term == self.core.term().next() => {
                candidate.record(from, true);
                self.count_pre_votes();
            }
            Role::PreCandidate(_) => self.core.drop_message(from, DropReason::StaleTerm),
            Role::Follower(_) | Role::Candidate(_) | Role::Leader(_) => {
                self.core.drop_message(from, DropReason::WrongRole);
            }
        }
    }

    pub(super) fn on_pre_vote_response(&mut self, from: MemberId, ballot: Ballot) {
        assert!(ballot == Ballot::Refused, "grants are handled before the term rules");
        match &mut self.role {
            Role::PreCandidate(candidate) => {
                candidate.record(from, false);
                self.count_pre_votes();
            }
            Role::Follower(_) | Role::Candidate(_) | Role::Leader(_) => {
                self.core.drop_message(from, DropReason::WrongRole);
            }
        }
    }

    pub(super) fn count_pre_votes(&mut self) {
        let Role::PreCandidate(candidate) = &self.role else { return };
        match candidate.result(&self.core) {
            VoteResult::Won => self.start_election(Campaign::Timeout),
            VoteResult::Lost => match self.candidacy().cloned() {
                // Late votes may still win the current term.
                Some(candidacy) => self.replace_role(Role::Candidate(candidacy)),
                None => self.become_follower(Follower::default()),
            },
            VoteResult::Pending => {}
        }
    }

    /// Votes at most once per term, and only for a candidate whose log is at least as up to date as
    /// this member's (paper §5.2, §5.4.1). Learners vote too when asked, because they may have been
    /// promoted without knowing it yet (thesis §4.2.1).
    pub(super) fn on_request_vote(&mut self, from: MemberId, last: EntryId) {
        let free = match self.core.vote() {
            Some(candidate) => candidate == from,
            // If this member knows the leader of the term, the election is over.
            None => self.leader().is_none(),
        };
        if free && last.is_up_to_date_with(self.core.log.last()) {
            self.core.vote_for(from);
            self.core.reset_timer();
            if let Role::PreCandidate(_) = self.role {
                self.become_follower(Follower::default());
            }
            let ballot = Ballot::Granted;
            self.core.send_when_durable(from, Body::VoteResponse { ballot });
        } else {
            let ballot = Ballot::Refused;
            self.core.send_when_durable(from, Body::VoteResponse { ballot });
        }
    }

    pub(super) fn on_vote_response(&mut self, from: MemberId, ballot: Ballot) {
        match &mut self.role {
            Role::Candidate(candidate) => {
                candidate.record(from, ballot == Ballot::Granted);
                self.count_votes();
            }
            Role::PreCandidate(candidate) => {
                match candidate.record_vote(&self.core, from, ballot == Ballot::Granted) {
                    Some(VoteResult::Won) => self.become_leader(),
                    Some(VoteResult::Lost | VoteResult::Pending) => {}
                    None => self.core.drop_message(from, DropReason::WrongRole),
                }
            }
            Role::Follower(_) | Role::Leader(_) => {
                self.core.drop_message(from, DropReason::WrongRole);
            }
        }
    }

    pub(super) fn count_votes(&mut self) {
        let Role::Candidate(candidate) = &self.role else { return };
        match candidate.result(&self.core) {
            VoteResult::Won => self.become_leader(),
            VoteResult::Lost => {
                self.replace_role(Role::Follower(Follower::default()));
                // Another candidate may win this term.
                self.core.reset_timer_for_votes();
            }
            VoteResult::Pending => {}
        }
    }

    pub(super) fn become_leader(&mut self) {
        let leader = Leader::begin(&mut self.core);
        self.core.stop_awaiting_winner();
        self.replace_role(Role::Leader(Box::new(leader)));
    }

    /// Starts an election because the leader asks this member to take over.
    pub(super) fn on_timeout_now(&mut self, from: MemberId) {
        match &self.role {
            Role::Follower(follower) if follower.leader() == Some(from) && self.may_campaign() => {
                self.start_election(Campaign::Transfer);
            }
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) | Role::Leader(_) => {
                self.core.drop_message(from, DropReason::WrongRole);
            }
        }
    }
}
