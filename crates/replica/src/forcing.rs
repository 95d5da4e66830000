//! Decides whether a member may leave its cluster, and go on alone.

use std::collections::BTreeSet;

use raft::quorum::VoteResult;
use raft::{MemberId, Membership};

/// How long a repeated `--force-new-cluster` waits for the other members, in seconds.
pub const FORCE_WAIT_SECONDS: u64 = 20;

/// What a member knows that is told to go on alone.
#[derive(Clone, Debug)]
pub struct ForceFacts {
    /// The member.
    pub id: MemberId,
    /// The configuration at the end of its log.
    pub membership: Membership,
    /// See [`crate::SoleMember::is_stuck`].
    pub is_stuck: bool,
    /// Whether its last start had the flag too.
    pub is_repeated: bool,
    /// Whether it advertises a URL that the member list has for it. If not, it is a copy.
    pub is_listed: bool,
    /// The members that have answered at their addresses.
    pub answering: BTreeSet<MemberId>,
}

/// What `--force-new-cluster` does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Forcing {
    /// Nothing, because this is the only member already.
    Needless,
    /// Nothing, because the flag was left over, and the cluster has its majority or this
    /// member's data is in doubt.
    Ignored,
    /// It creates a new cluster, unless more members answer within [`FORCE_WAIT_SECONDS`].
    Delayed,
    /// It creates a new cluster at once.
    Forced,
}

impl ForceFacts {
    /// Returns whether the cluster would have its majority if this member simply started.
    #[must_use]
    pub fn has_majority(&self) -> bool {
        let vote =
            |voter| Some(self.answering.contains(&voter) || (voter == self.id && !self.is_stuck));
        self.membership.quorum().vote_result(vote) == VoteResult::Won
    }

    /// Decides about the flag.
    #[must_use]
    pub fn decide(&self) -> Forcing {
        if self.membership == Membership::of_voters([self.id]) && !self.is_stuck {
            Forcing::Needless
        } else if self.is_repeated && self.membership.members().is_empty() {
            // It has joined, and waits for its data.
            Forcing::Ignored
        } else if !self.is_repeated || !self.is_listed {
            Forcing::Forced
        } else if self.is_stuck || self.has_majority() {
            Forcing::Ignored
        } else {
            Forcing::Delayed
        }
    }
}
