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
    let is_following = may_be_following(spec, status);
    if !is_following && spec.follow.is_none() {
        return None;
    }
    match survey.any_member()?.follow_report().await {
        // After the promotion, only a source that answers is news, and the end of that.
        Ok(report) => {
            let said = status.follow.iter().map(|it| &it.explanation).chain([&report.explanation]);
            let is_news = { said }.any(|text| planner::texts::tells_of_running_source(text));
            (is_following || is_news).then_some(report)
        }
        Err(error) => {
            tracing::debug!(error = describe(&*error), "no report about following");
            None
        }
    }
}
