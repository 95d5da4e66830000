//! Elects a leader without waiting for a timeout, when the last one is known to be gone.
//!
//! All members learn of that at about the same time. If all campaigned at once, the votes would
//! split, so they take turns in the order of their IDs. But if only two are left, and one has
//! refused the pre-vote of the other, no campaign can win. That one then campaigns at once.

use raft::{Ballot, Body, Input, MemberId, Message, RoleKind};

use super::Replica;

/// Ticks per turn. In the first tick, the others may not know yet that the leader is gone.
const TURN_TICKS: u64 = 2;

#[derive(Debug, Default)]
pub(super) struct Succession {
    /// `None` unless the leader is known to be gone.
    turns: Option<Turns>,
    /// The tick of the last pre-vote that this member refused, unless it has campaigned since.
    refused_at: Option<u64>,
}

/// The ticks in which this member may campaign.
#[derive(Clone, Copy, Debug)]
struct Turns {
    /// The first tick.
    from: u64,
    /// The last tick.
    until: u64,
    /// The number of ticks from one turn to the next.
    period: u64,
    /// Whether only one other voter is left. With more, two could campaign at the same time.
    is_one_of_two: bool,
}

impl Succession {
    /// Takes the messages that this member sends. It refuses a pre-vote mostly because it has the
    /// better log, or does not know yet that the leader is gone.
    pub(super) fn note_refusals(&mut self, messages: &[Message], now: u64) {
        let refusal = Body::PreVoteResponse { ballot: Ballot::Refused };
        if messages.iter().any(|message| message.body == refusal) {
            self.refused_at = Some(now);
        }
    }
}

impl Replica {
    pub(super) fn on_leader_gone(&mut self) {
        if self.core.role() != RoleKind::Follower {
            return;
        }
        let gone = self.core.leader();
        self.core.feed(Input::ForgetLeader);
        let voters = self.core.membership().voters().filter(|voter| Some(*voter) != gone);
        let voters: Vec<MemberId> = voters.collect();
        let Some(rank) = voters.iter().position(|voter| *voter == self.id) else { return };
        self.succession.turns = Some(Turns {
            from: self.now + TURN_TICKS * rank as u64,
            until: self.now + 2 * u64::from(self.options.core.election_ticks),
            period: TURN_TICKS * voters.len() as u64,
            is_one_of_two: voters.len() == 2,
        });
        self.campaign_after_refusal();
        self.maybe_campaign();
    }

    /// Campaigns if it is this member's turn.
    pub(super) fn maybe_campaign(&mut self) {
        let Some(Turns { from, period, .. }) = self.turns() else { return };
        let is_turn = from <= self.now && (self.now - from) % period < TURN_TICKS;
        if is_turn && self.core.role() == RoleKind::Follower {
            self.core.feed(Input::Campaign);
        }
    }

    /// Campaigns if this member's refusal has just ended the campaign of another.
    pub(super) fn campaign_after_refusal(&mut self) {
        if self.turns().is_some_and(|turns| turns.is_one_of_two)
            && self.succession.refused_at.take().is_some_and(|at| self.now < at + TURN_TICKS)
            && self.core.role() != RoleKind::Candidate
        {
            self.core.feed(Input::Campaign);
        }
    }

    fn turns(&mut self) -> Option<Turns> {
        self.succession.turns.take_if(|it| self.core.leader().is_some() || it.until < self.now);
        self.succession.turns
    }
}
