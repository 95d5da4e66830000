//! Executes the steps of a recovery.

use anyhow::{Context as _, Result, ensure};
use etcd_api::holdfast::RestoredMoment;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use planner::crd::RaftCluster;
use planner::observed::Ordinal;
use planner::step::RecoverStep;

use super::{Executor, StaleObservation};

impl Executor<'_> {
    pub(super) async fn recover(&self, step: &RecoverStep) -> Result<()> {
        self.ensure_current().await?;
        match step {
            RecoverStep::Retire(other) => self.member(other.ordinal)?.retire(*other).await,
            RecoverStep::Begin { survivor, approval, last, gone, backup } => {
                self.ensure_may_begin(approval, gone).await?;
                let member = self.member(survivor.ordinal)?;
                member.recover(*survivor, approval.clone(), *last, *backup).await
            }
            RecoverStep::Restore { ordinal, claim, cluster_id, approval, revision, gone } => {
                self.ensure_may_begin(approval, gone).await?;
                let claims = self.api::<PersistentVolumeClaim>();
                let found = claims.get_metadata(&self.context.claim(*ordinal)).await?;
                let is_same = found.metadata.uid.as_ref() == Some(&claim.0);
                ensure!(is_same, StaleObservation("the volume claim was replaced"));
                let reported_time = RestoredMoment {
                    cluster_id: cluster_id.0,
                    revision: *revision,
                    approval: approval.clone(),
                    ..RestoredMoment::default()
                };
                let first = (ordinal.pod_name(&self.context.name), self.peer_url(*ordinal));
                let token = self.view.observed.cluster.token();
                self.member(*ordinal)?.form(token, first, Some(reported_time)).await
            }
        }
    }

    /// Reads again what allows a new cluster, because the caches may be stale: the recovery is not
    /// called off, and the members at `gone` cannot return.
    async fn ensure_may_begin(&self, approval: &str, gone: &[Ordinal]) -> Result<()> {
        let status = self.api::<RaftCluster>().get(&self.context.name).await?.status;
        let recovery = status.and_then(|status| status.recovery);
        let is_started = recovery.is_some_and(|found| found.id == approval && found.started);
        ensure!(is_started, StaleObservation("the recovery has ended"));
        for ordinal in gone {
            self.ensure_lost(*ordinal).await.context("a lost member may return")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use planner::crd::{RaftClusterSpec, RaftClusterStatus, RecoveryStatus};
    use planner::observed::{ClusterId, MemberId};
    use planner::step::Survivor;
    use serde_json::{Value, json};

    use super::*;
    use crate::apply::recheck::tests::view_of_one;
    use crate::fake_api::FakeApi;
    use crate::fake_member::start;
    use crate::names::ClusterContext;

    /// Executes a step on a cluster of one member, for which a member must still be gone. Returns
    /// the requests to the member.
    async fn execute(generation: i64, started: bool, claim: Option<Value>) -> Vec<String> {
        let metadata = |generation| json!({"name": "demo", "uid": "u", "generation": generation});
        let id = "recover-00000001".to_owned();
        let recovery = Some(RecoveryStatus { id, started, ..RecoveryStatus::default() });
        let status = RaftClusterStatus { recovery, ..RaftClusterStatus::default() };
        let found = json!({"apiVersion": "raft.holdfast.dev/v1alpha1", "kind": "RaftCluster",
            "metadata": metadata(generation), "spec": {}, "status": status});
        let path = "/apis/raft.holdfast.dev/v1alpha1/namespaces/shop/raftclusters/demo";
        let mut api = FakeApi::default().with(path, found);
        if let Some(claim) = claim {
            let path = "/api/v1/namespaces/shop/persistentvolumeclaims/data-demo-1";
            api = api.with(path, claim);
        }
        let mut cluster = RaftCluster::new("demo", RaftClusterSpec::default());
        cluster.metadata = serde_json::from_value(metadata(2)).unwrap();
        let (member, recorded) = start(Some("t0ken"), |_| Ok(&[])).await;
        let (client, context, view) = (api.client(), ClusterContext::demo(), view_of_one(member));
        let executor =
            Executor { client: &client, cluster: &cluster, context: &context, view: &view };
        let survivor =
            Survivor { ordinal: Ordinal(0), cluster_id: ClusterId(1), member_id: MemberId(1) };
        let (approval, gone) = ("recover-00000001".to_owned(), vec![Ordinal(1)]);
        let step = RecoverStep::Begin { survivor, approval, last: (1, 1), gone, backup: None };
        let is_done = executor.recover(&step).await.is_ok();
        let asked: Vec<String> = recorded.lock().iter().map(|(method, _)| method.clone()).collect();
        assert_eq!(is_done, !asked.is_empty(), "{asked:?}");
        asked
    }

    #[tokio::test]
    async fn survivor_is_not_told_to_continue_if_a_lost_member_may_return() {
        assert_eq!(execute(2, true, None).await, ["Recover"], "the claim is gone");
        assert_eq!(execute(2, false, None).await, [""; 0], "the recovery was called off");
        assert_eq!(execute(3, true, None).await, [""; 0], "the specification has changed");
        let claim = json!({"metadata": {"name": "data-demo-1", "namespace": "shop", "uid": "c"},
            "spec": {"volumeName": "pv-1"}});
        assert_eq!(execute(2, true, Some(claim)).await, [""; 0], "the claim is there");
    }
}
