//! Asks how far the cluster has followed another one.

use std::collections::{BTreeMap, BTreeSet};

use planner::crd::{RaftClusterSpec, RaftClusterStatus};
use planner::observed::{FollowReport, LeaderReport, Ordinal, may_be_following};

use crate::errors::describe;
use crate::members::Member;

/// Asks the leader if possible, because it reads the source. Clusters that follow nothing are not
/// asked.
pub(super) async fn report(
    (spec, status): (&RaftClusterSpec, &RaftClusterStatus),
    members: &BTreeMap<Ordinal, Member>,
    leader_report: Option<&LeaderReport>,
    distrusting: &BTreeSet<Ordinal>,
) -> Option<FollowReport> {
    if !may_be_following(spec, status) {
        return None;
    }
    let ordinals = leader_report?.voters_from_leader(distrusting);
    let member = ordinals.iter().find_map(|ordinal| members.get(ordinal))?;
    match member.follow_report().await {
        Ok(report) => Some(report),
        Err(error) => {
            tracing::debug!(error = describe(&*error), "no report about following");
            None
        }
    }
}
