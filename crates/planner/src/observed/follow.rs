//! Observed state of a cluster that follows another one.

use std::time::Duration;

use crate::crd::{FollowState, RaftClusterSpec, RaftClusterStatus};

/// A member's report about following.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FollowReport {
    /// State of the cluster.
    pub state: FollowState,
    /// The state in a sentence, with the reason if something does not work.
    pub explanation: String,
    /// Revision of the member.
    pub revision: i64,
    /// Revision of the source, if it ever answered.
    pub source_revision: Option<i64>,
    /// Age of the member's data, if it is known.
    pub lag: Option<Duration>,
}

/// Returns whether members must be asked how far they have followed: the cluster follows another
/// one, or may do so, and has not been promoted.
#[must_use]
pub fn may_be_following(spec: &RaftClusterSpec, status: &RaftClusterStatus) -> bool {
    let state = status.follow.as_ref().map(|follow| follow.state);
    (spec.follow.is_some() || state.is_some()) && state != Some(FollowState::Promoted)
}
