//! The member list, as a leader reports it.

use std::collections::{BTreeMap, BTreeSet};

use super::id::{ClusterId, MemberId, Ordinal};
use crate::crd::Alarm;

/// The report of a leader that confirmed its role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderReport {
    /// Cluster ID.
    pub cluster_id: ClusterId,
    /// Member ID of the leader, which is a key of `members`.
    pub leader: MemberId,
    /// Term of the leader.
    pub term: u64,
    /// All members of the cluster.
    pub members: BTreeMap<MemberId, ObservedMember>,
    /// The most severe alarm that is raised.
    pub alarm: Option<Alarm>,
}

/// An entry of the member list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedMember {
    /// Ordinal in the member's peer address. `None` if the address does not belong to a pod of this
    /// cluster.
    pub ordinal: Option<Ordinal>,
    /// Whether the member has ever run: it has a name only after that.
    pub has_started: bool,
    /// Whether the member is a learner.
    pub is_learner: bool,
    /// Whether the member answers.
    pub health: Health,
}

/// Whether a member answers the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// It does not answer, or does not follow the leader.
    Silent,
    /// It answers and follows the leader.
    Serving {
        /// Number of log entries that the leader has and this member has not applied.
        lag_entries: u64,
        /// Version of the member.
        version: String,
    },
}

impl LeaderReport {
    /// Returns whether the leader itself has answered.
    #[must_use]
    pub fn has_serving_leader(&self) -> bool {
        self.members.get(&self.leader).is_some_and(|leader| leader.health.is_serving())
    }

    /// Returns the ordinals of the voters: first those that serve, among them those that know the
    /// operator's token, and among those the leader.
    #[must_use]
    pub fn voters_from_leader(&self, distrusting: &BTreeSet<Ordinal>) -> Vec<Ordinal> {
        let voters = self.members.iter().filter(|(_, member)| !member.is_learner);
        let mut ordinals: Vec<(MemberId, Ordinal)> =
            voters.filter_map(|(id, member)| Some((*id, member.ordinal?))).collect();
        ordinals.sort_by_key(|(id, ordinal)| {
            (
                !self.members[id].health.is_serving(),
                distrusting.contains(ordinal),
                *id != self.leader,
            )
        });
        ordinals.into_iter().map(|(_, ordinal)| ordinal).collect()
    }
}

impl Health {
    /// Returns whether the member answers and follows the leader.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        match self {
            Health::Serving { .. } => true,
            Health::Silent => false,
        }
    }

    /// Returns how many log entries the member is behind. `None` if it does not answer.
    #[must_use]
    pub fn lag_entries(&self) -> Option<u64> {
        match self {
            Health::Serving { lag_entries, .. } => Some(*lag_entries),
            Health::Silent => None,
        }
    }

    /// Returns the version of the member. `None` if it does not answer.
    #[must_use]
    pub fn version(&self) -> Option<&str> {
        match self {
            Health::Serving { version, .. } => Some(version),
            Health::Silent => None,
        }
    }
}
