//! Asks how far the cluster has followed another one.

use planner::crd::{RaftClusterSpec, RaftClusterStatus};
use planner::observed::{FollowReport, may_be_following};

use super::survey::Survey;
use crate::errors::describe;

/// Asks the leader if possible, because it reads the source. Clusters that follow nothing are not
/// asked.
pub(super) async fn report(
    spec: &RaftClusterSpec,
    status: &RaftClusterStatus,
    survey: &Survey,
) -> Option<FollowReport> {
    if !may_be_following(spec, status) {
        return None;
    }
    match survey.any_member()?.follow_report().await {
        Ok(report) => Some(report),
        Err(error) => {
            tracing::debug!(error = describe(&*error), "no report about following");
            None
        }
    }
}
