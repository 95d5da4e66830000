//! Leaves clusters alone that another operator manages. [`planner::Contest`] decides.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use planner::crd::{Claim, RaftCluster, RaftClusterStatus};
use planner::{CLAIM_PATIENCE, ContestStep};
use tracing::warn;

use super::{ClusterState, Context, Failure, write_status};
use crate::names::Site;

/// Returns how long to wait, if another operator manages the cluster.
pub(super) async fn wait(
    context: &Context,
    cluster: &RaftCluster,
    site: &Site,
    state: &ClusterState,
) -> Result<Option<Duration>, Failure> {
    let Some(status) = &cluster.status else { return Ok(None) };
    let Site { namespace, name, .. } = site;
    let step = state.contest.lock().step(status, &context.installation, context.started.elapsed());
    let pause = match step {
        ContestStep::Manage => return Ok(None),
        ContestStep::Wait(pause) => pause,
        ContestStep::Claim => {
            warn!(namespace, name, other = status.operator, "another operator manages the cluster");
            let claim =
                Claim { operator: context.installation.clone(), time: Time(Timestamp::now()) };
            let status = RaftClusterStatus { claim: Some(claim), ..status.clone() };
            write_status(&context.client, cluster, namespace, status).await?;
            CLAIM_PATIENCE
        }
    };
    context.metrics.forget(namespace, name);
    state.polled.dialer.disconnect();
    Ok(Some(pause))
}
