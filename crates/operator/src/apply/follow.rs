//! Executes steps that end following another cluster.

use anyhow::Result;
use kube::api::{Patch, PatchParams};
use planner::crd::RaftCluster;
use planner::step::FollowStep;
use serde_json::json;

use super::Executor;
use crate::names::MANAGER;

impl Executor<'_> {
    pub(super) async fn follow(&self, step: FollowStep) -> Result<()> {
        let member = self.any()?;
        match step {
            FollowStep::Promote => {
                self.try_adoption().await?;
                member.check_promotion().await?;
                // The user may have withdrawn it meanwhile.
                self.ensure_current().await?;
                self.record_promotion(true).await?;
                member.promote_cluster().await
            }
            FollowStep::PromoteAlone => {
                self.ensure_current().await?;
                member.promote_without_source().await
            }
            FollowStep::CallOff => {
                member.cancel_promotion().await?;
                self.record_promotion(false).await
            }
        }
    }

    /// Records whether the source may have stopped taking writes for a promotion.
    async fn record_promotion(&self, promoting: bool) -> Result<()> {
        let patch = json!({"status": {"follow": {"promoting": promoting}}});
        let parameters =
            PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() };
        let clusters = self.api::<RaftCluster>();
        clusters.patch_status(&self.context.name, &parameters, &Patch::Merge(&patch)).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use planner::crd::RaftClusterSpec;
    use tonic::Code;

    use super::*;
    use crate::apply::recheck::tests::view_of_one;
    use crate::fake_api::FakeApi;
    use crate::fake_member::{Answer, start};
    use crate::names::ClusterContext;

    const PATH: &str = "/apis/raft.holdfast.dev/v1alpha1/namespaces/shop/raftclusters/demo";

    /// Executes a step on a cluster of one member, which refuses all requests after `answers`.
    /// Returns the requests to the member, and what was recorded in the status.
    async fn execute(step: FollowStep, answers: usize) -> (Vec<String>, Vec<bool>) {
        execute_for(2, step, answers).await
    }

    /// Executes a step that was planned for generation 2 of the specification.
    async fn execute_for(
        generation: i64,
        step: FollowStep,
        answers: usize,
    ) -> (Vec<String>, Vec<bool>) {
        let metadata = |generation| json!({"name": "demo", "uid": "u", "generation": generation});
        let found = json!({"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata",
            "metadata": metadata(generation)});
        let mut cluster = RaftCluster::new("demo", RaftClusterSpec::default());
        cluster.metadata = serde_json::from_value(metadata(2)).unwrap();
        let api = FakeApi::default()
            .with(PATH, found)
            .with(&format!("{PATH}/status"), serde_json::to_value(&cluster).unwrap());
        let asked = std::sync::Arc::new(std::sync::atomic::AtomicUsize::new(0));
        let answer = move |_: &str| -> Answer {
            let before = asked.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            if before < answers { Ok(&[]) } else { Err((Code::FailedPrecondition, "wait")) }
        };
        let (member, recorded) = start(None, answer).await;
        let view = view_of_one(member);
        let context = ClusterContext::demo();
        let client = api.client();
        let executor =
            Executor { client: &client, cluster: &cluster, context: &context, view: &view };
        let is_done = executor.follow(step).await.is_ok();
        let asked: Vec<String> = recorded.lock().iter().map(|(method, _)| method.clone()).collect();
        assert_eq!(is_done, asked.len() == answers, "{asked:?}");
        let recorded = api.recorded().into_iter().map(|(request, body)| {
            assert_eq!(request, format!("PATCH {PATH}/status"));
            body["status"]["follow"]["promoting"].as_bool().unwrap()
        });
        (asked, recorded.collect())
    }

    #[tokio::test]
    async fn promotion_is_recorded_before_the_source_is_touched() {
        let promote = || "Promote".to_owned();
        let refused = execute(FollowStep::Promote, 0).await;
        assert_eq!(refused, (vec![promote()], vec![]), "the source was not touched");
        let failed = execute(FollowStep::Promote, 1).await;
        assert_eq!(failed, (vec![promote(), promote()], vec![true]));
        assert_eq!(execute(FollowStep::Promote, 2).await, failed);
    }

    #[tokio::test]
    async fn promotion_that_was_withdrawn_does_not_touch_the_source() {
        let checked = vec!["Promote".to_owned()];
        assert_eq!(execute_for(3, FollowStep::Promote, 2).await, (checked, vec![]));
    }

    #[tokio::test]
    async fn source_that_is_lost_is_not_asked() {
        let promoted = vec!["Promote".to_owned()];
        assert_eq!(execute(FollowStep::PromoteAlone, 1).await, (promoted, vec![]));
        assert_eq!(execute_for(3, FollowStep::PromoteAlone, 1).await, (vec![], vec![]));
    }

    #[tokio::test]
    async fn record_stays_until_the_source_takes_writes_again() {
        let canceled = vec!["CancelPromotion".to_owned()];
        assert_eq!(execute(FollowStep::CallOff, 0).await, (canceled.clone(), vec![]));
        assert_eq!(execute(FollowStep::CallOff, 1).await, (canceled, vec![false]));
    }
}
