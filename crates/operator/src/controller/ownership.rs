//! Leaves clusters alone that another operator manages. [`planner::Contest`] decides.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use planner::crd::{Claim, RaftCluster, RaftClusterStatus};
use planner::{CLAIM_PATIENCE, ContestStep};
use tracing::warn;

use super::{ClusterState, Failure, Shared, write_status};
use crate::names::ClusterContext;

/// Returns how long to wait, if another operator manages the cluster.
pub(super) async fn wait(
    shared: &Shared,
    cluster: &RaftCluster,
    context: &ClusterContext,
    state: &ClusterState,
) -> Result<Option<Duration>, Failure> {
    let Some(status) = &cluster.status else { return Ok(None) };
    let ClusterContext { namespace, name, .. } = context;
    let step = state.contest.lock().step(status, &shared.installation, shared.started.elapsed());
    let pause = match step {
        ContestStep::Manage => return Ok(None),
        ContestStep::Wait(pause) => pause,
        ContestStep::Claim => {
            warn!(namespace, name, other = status.operator, "another operator manages the cluster");
            let claim =
                Claim { operator: shared.installation.clone(), time: Time(Timestamp::now()) };
            let status = RaftClusterStatus { claim: Some(claim), ..status.clone() };
            write_status(&shared.client, cluster, namespace, status).await?;
            CLAIM_PATIENCE
        }
    };
    shared.metrics.forget(namespace, name);
    state.polled.dialer.disconnect();
    Ok(Some(pause))
}
