//! Leaves clusters alone that another operator manages. [`Contest`] decides.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use parking_lot::Mutex;
use planner::crd::{Claim, RaftCluster, RaftClusterStatus};
use planner::{CLAIM_PATIENCE, Contest, ContestStep};
use tracing::warn;

use super::{Context, Failure, write_status};
use crate::names::Site;

/// This operator, and the clusters that it covers and another one manages.
pub(super) struct Ownership {
    /// Name of this operator in `status.operator`.
    pub(super) name: String,
    started: Instant,
    contests: Mutex<BTreeMap<(String, String), Contest>>,
}

impl Ownership {
    pub(super) fn new(name: String) -> Ownership {
        Ownership { name, started: Instant::now(), contests: Mutex::default() }
    }

    fn step(&self, site: &Site, status: &RaftClusterStatus) -> ContestStep {
        let (key, mut contests) =
            ((site.namespace.clone(), site.name.clone()), self.contests.lock());
        let mut contest = contests.remove(&key).unwrap_or_default();
        let step = contest.step(status, &self.name, self.started.elapsed());
        if contest.is_open() {
            contests.insert(key, contest);
        }
        step
    }

    /// Forgets a deleted cluster.
    pub(super) fn forget(&self, namespace: &str, name: &str) {
        self.contests.lock().remove(&(namespace.to_owned(), name.to_owned()));
    }
}

/// Returns how long to wait, if another operator manages the cluster.
pub(super) async fn wait(
    context: &Context,
    cluster: &RaftCluster,
    site: &Site,
) -> Result<Option<Duration>, Failure> {
    let Some(status) = &cluster.status else { return Ok(None) };
    let Site { namespace, name, .. } = site;
    let pause = match context.ownership.step(site, status) {
        ContestStep::Manage => return Ok(None),
        ContestStep::Wait(pause) => pause,
        ContestStep::Claim => {
            warn!(namespace, name, other = status.operator, "another operator manages the cluster");
            let claim =
                Claim { operator: context.ownership.name.clone(), time: Time(Timestamp::now()) };
            let status = RaftClusterStatus { claim: Some(claim), ..status.clone() };
            write_status(&context.client, cluster, namespace, status).await?;
            CLAIM_PATIENCE
        }
    };
    context.metrics.forget(namespace, name);
    context.dialer.forget(namespace, name);
    Ok(Some(pause))
}
