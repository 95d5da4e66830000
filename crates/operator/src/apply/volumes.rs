//! Executes steps that change volume claims or their template.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt as _;
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use planner::crd::{in_bytes, quantity_of};
use planner::observed::{MemberId, Ordinal, RefusedSize, Resize, Uid};
use planner::step::StorageStep;
use serde_json::json;
use tokio::time::sleep;

use super::{Executor, StaleObservation};
use crate::cache::{ClaimRow, Row as _, SetRow, one_line};
use crate::names::{MANAGER, ours};

/// Interval between requests while Kubernetes deletes the StatefulSet.
const DELETION_INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 1 } else { 100 });

/// Number of these requests. Afterwards, the operator observes the cluster again.
const DELETION_REQUESTS: usize = 50;

impl Executor<'_> {
    pub(super) async fn storage(&self, step: &StorageStep) -> Result<()> {
        match step {
            StorageStep::ReplaceStatefulSet { uid, replicas } => {
                self.ensure_current().await?;
                self.delete_set_alone(uid).await?;
                self.apply_stateful_set(*replicas).await
            }
            StorageStep::Grow { ordinal, uid, size } => {
                let is_due = |claim: &ClaimRow| claim.storage.requested < Some(*size);
                self.request_size(*ordinal, uid, *size, None, is_due).await
            }
            StorageStep::TakeBack { ordinal, uid, size, refused } => {
                let capacity = |claim: &ClaimRow| claim.size.as_deref().and_then(in_bytes);
                let is_due = |claim: &ClaimRow| match claim.storage.resize {
                    // Kubernetes accepts no request up to the capacity, which may have grown.
                    Resize::Infeasible(_) => {
                        claim.storage.requested == Some(refused.size)
                            && capacity(claim) < Some(*size)
                    }
                    Resize::Quiet | Resize::AwaitsNode(_) | Resize::Failing(_) => false,
                };
                self.request_size(*ordinal, uid, *size, Some(refused), is_due).await
            }
            StorageStep::Leave { ordinal, id, class } => self.leave(*ordinal, *id, class).await,
        }
    }

    /// Removes a member that leaves its volume, if the volume is still of another StorageClass, and
    /// all requested members vote.
    async fn leave(&self, ordinal: Ordinal, id: MemberId, class: &str) -> Result<()> {
        self.ensure_current().await?;
        let found =
            self.api::<PersistentVolumeClaim>().get_opt(&self.context.claim(ordinal)).await?;
        let claim = found.as_ref().and_then(ClaimRow::of);
        let is_old = claim.is_some_and(|claim| {
            claim.member_id == Some(id) && claim.storage.class.as_deref() != Some(class)
        });
        ensure!(is_old, StaleObservation("the volume was replaced"));
        let member = self.any()?;
        let list = member.list().await?;
        let wanted = usize::try_from(self.cluster.spec.replicas).unwrap_or(usize::MAX);
        let are_complete = list.members.len() == wanted
            && list.members.iter().all(|member| !member.is_learner && !member.name.is_empty())
            && list.members.iter().any(|member| member.id == id.0);
        ensure!(are_complete, StaleObservation("the members changed"));
        member.remove(id).await
    }

    /// Creates or updates the StatefulSet.
    pub(super) async fn apply_stateful_set(&self, replicas: u32) -> Result<()> {
        let before = self.view.observed.stateful_set.as_ref();
        if before.is_some_and(|before| replicas < before.replicas) {
            self.ensure_current().await?;
        }
        if crate::children::restore::pending(self.cluster).is_some() {
            self.ensure_new().await?;
        }
        let templates = &self.view.templates;
        self.write_stateful_set(replicas, templates.recorded.as_deref(), templates.is_on_trial())
            .await
    }

    /// Records the template of the StatefulSet as the last one that worked.
    pub(super) async fn record_template(&self) -> Result<()> {
        self.ensure_current().await?;
        let found = self.api::<StatefulSet>().get_opt(&self.context.name).await?;
        let found = found.as_ref().and_then(SetRow::of).map(|row| row.observed);
        let set = found.filter(|set| set.digest == self.view.templates.wanted.digest);
        let set = set.context(StaleObservation("the StatefulSet was changed"))?;
        self.write_stateful_set(set.replicas, self.view.templates.record().as_deref(), false).await
    }

    async fn write_stateful_set(
        &self,
        replicas: u32,
        working: Option<&str>,
        is_on_trial: bool,
    ) -> Result<()> {
        let template = self.view.templates.planned();
        let mut set = template.set.clone();
        set["spec"]["replicas"] = json!(replicas);
        let annotations = &mut set["metadata"]["annotations"];
        annotations[ours("claims")] = json!(template.claims);
        if let Some(working) = working {
            annotations[ours("working")] = json!(working);
        }
        if is_on_trial && let Some(record) = self.view.templates.record() {
            annotations[ours("on-trial")] = json!(record);
        }
        // Operators without this annotation could not grow volumes.
        annotations[ours("volumes-follow-size")] = json!("true");
        self.apply_signed::<StatefulSet>(set, &template.digest).await
    }

    /// Deletes the StatefulSet without its pods, and waits until it is gone: an object that is
    /// applied over it before would vanish with it.
    async fn delete_set_alone(&self, uid: &Uid) -> Result<()> {
        let (api, name) = (self.api::<StatefulSet>(), &self.context.name);
        for _ in 0..DELETION_REQUESTS {
            let Some(found) = api.get_metadata_opt(name).await? else { return Ok(()) };
            let is_same = found.metadata.uid.as_deref() == Some(&uid.0);
            ensure!(is_same, StaleObservation("the StatefulSet was replaced"));
            if found.metadata.deletion_timestamp.is_none() {
                let parameters = DeleteParams::orphan().preconditions(Preconditions {
                    uid: Some(uid.0.clone()),
                    resource_version: found.metadata.resource_version,
                });
                match api.delete(name, &parameters).await {
                    Ok(_) => {}
                    Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
                    Err(error) => return Err(error.into()),
                }
            }
            sleep(DELETION_INTERVAL).await;
        }
        Err(StaleObservation("the StatefulSet was being deleted").into())
    }

    /// Changes the size that a claim requests, if the claim as it is now still calls for that. If
    /// Kubernetes refuses, this is recorded on the claim, and not tried again.
    async fn request_size(
        &self,
        ordinal: Ordinal,
        uid: &Uid,
        size: u64,
        refused: Option<&RefusedSize>,
        is_due: impl Fn(&ClaimRow) -> bool,
    ) -> Result<()> {
        let name = self.context.claim(ordinal);
        let api = self.api::<PersistentVolumeClaim>();
        let Some(found) = api.get_opt(&name).await? else { return Ok(()) };
        if !ClaimRow::of(&found).is_some_and(|claim| claim.uid == *uid && is_due(&claim)) {
            return Ok(());
        }
        let metadata = |refused: Option<&RefusedSize>| {
            json!({
                "uid": uid.0,
                "resourceVersion": found.resource_version(),
                "annotations": {
                    ours("refused-size"): refused.map(|refused| quantity_of(refused.size)),
                    ours("refusal"): refused.map(|refused| &refused.why),
                },
            })
        };
        let parameters =
            PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() };
        let spec = json!({"resources": {"requests": {"storage": quantity_of(size)}}});
        let patch = json!({"metadata": metadata(refused), "spec": spec});
        match api.patch(&name, &parameters, &Patch::Merge(&patch)).await {
            Ok(_) => Ok(()),
            Err(kube::Error::Api(status)) if matches!(status.code, 403 | 422) => {
                let refused = RefusedSize { size, why: one_line(&status.message) };
                let patch = json!({"metadata": metadata(Some(&refused))});
                api.patch_metadata(&name, &parameters, &Patch::Merge(&patch)).await?;
                Ok(())
            }
            Err(error) => Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use planner::crd::{RaftCluster, RaftClusterSpec};
    use serde_json::Value;

    use super::*;
    use crate::apply::recheck::tests::view;
    use crate::fake_api::FakeApi;
    use crate::names::ClusterContext;

    const CLAIM: &str = "/api/v1/namespaces/shop/persistentvolumeclaims/data-demo-1";
    const SET: &str = "/apis/apps/v1/namespaces/shop/statefulsets/demo";

    /// Executes a step, and returns what it changed.
    async fn execute(api: FakeApi, step: StorageStep) -> Result<Vec<(String, Value)>> {
        let metadata = json!({"name": "demo", "uid": "u", "generation": 2});
        let cluster = json!({"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata",
            "metadata": metadata});
        let path = "/apis/raft.holdfast.dev/v1alpha1/namespaces/shop/raftclusters/demo";
        let api = api.with(path, cluster);
        let mut cluster = RaftCluster::new("demo", RaftClusterSpec::default());
        cluster.metadata = serde_json::from_value(metadata).unwrap();
        let mut view = view();
        view.templates.wanted.set = json!({"metadata": {"name": "demo"}, "spec": {}});
        let (client, context) = (api.client(), ClusterContext::demo());
        let executor =
            Executor { client: &client, cluster: &cluster, context: &context, view: &view };
        executor.storage(&step).await?;
        Ok(api.recorded())
    }

    fn claim(status: Value) -> Value {
        json!({"metadata": {"name": "data-demo-1", "uid": "c"}, "status": status,
            "spec": {"resources": {"requests": {"storage": "8Gi"}}}})
    }

    fn grow(uid: &str, size: u64) -> StorageStep {
        StorageStep::Grow { ordinal: Ordinal(1), uid: Uid(uid.to_owned()), size }
    }

    #[tokio::test]
    async fn claim_never_asks_for_less_than_before() {
        let api = || FakeApi::default().with(CLAIM, claim(json!({})));
        let grown = execute(api(), grow("c", 16 << 30)).await.unwrap();
        assert_eq!(grown[0].0, format!("PATCH {CLAIM}"));
        assert_eq!(grown[0].1["spec"]["resources"]["requests"]["storage"], "16Gi");
        assert_eq!(execute(api(), grow("c", 4 << 30)).await.unwrap(), []);
        assert_eq!(execute(api(), grow("another", 16 << 30)).await.unwrap(), []);
    }

    #[tokio::test]
    async fn refusal_of_kubernetes_is_recorded_on_the_claim() {
        let api = FakeApi::default().with(CLAIM, claim(json!({}))).refusing("no quota");
        let changed = execute(api, grow("c", 16 << 30)).await.unwrap();
        let recorded = &changed[1].1["metadata"]["annotations"];
        assert_eq!(recorded[ours("refused-size")], "16Gi");
        assert_eq!(recorded[ours("refusal")], "no quota");
    }

    #[tokio::test]
    async fn request_is_lowered_only_if_the_driver_cannot_provide_it() {
        let step = || StorageStep::TakeBack {
            ordinal: Ordinal(1),
            uid: Uid("c".to_owned()),
            size: 5 << 30,
            refused: RefusedSize { size: 8 << 30, why: "no space".to_owned() },
        };
        let with = |status: Value| execute(FakeApi::default().with(CLAIM, claim(status)), step());
        assert_eq!(with(json!({})).await.unwrap(), []);
        let infeasible =
            json!({"allocatedResourceStatuses": {"storage": "ControllerResizeInfeasible"}});
        let changed = with(infeasible).await.unwrap();
        assert_eq!(changed[0].1["spec"]["resources"]["requests"]["storage"], "5Gi");
        assert_eq!(changed[0].1["metadata"]["annotations"][ours("refused-size")], "8Gi");
    }

    #[tokio::test]
    async fn stateful_set_is_created_again_only_when_the_old_one_is_gone() {
        let step = || StorageStep::ReplaceStatefulSet { uid: Uid("s".to_owned()), replicas: 3 };
        let changed = execute(FakeApi::default(), step()).await.unwrap();
        assert_eq!(changed.len(), 1, "it is gone");
        assert!(changed[0].0.starts_with("PATCH") && changed[0].1["spec"]["replicas"] == 3);

        let set = |uid: &str| {
            json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
                "metadata": {"name": "demo", "uid": uid}})
        };
        let stays = execute(FakeApi::default().with(SET, set("s")), step()).await.unwrap_err();
        assert_eq!(stays.to_string(), "the StatefulSet was being deleted meanwhile");
        let other = execute(FakeApi::default().with(SET, set("t")), step()).await.unwrap_err();
        assert_eq!(other.to_string(), "the StatefulSet was replaced meanwhile");
    }
}
