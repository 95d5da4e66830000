//! Checks that run before a step deletes something. They read the relevant state again, without
//! caches.
//!
//! Plans are based on cached objects, which may be stale. That is harmless for steps that can be
//! repeated, but a member or a volume that was deleted by mistake cannot be restored.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};
use k8s_openapi::api::core::v1::{Node, PersistentVolume, PersistentVolumeClaim, Pod};
use kube::Api;
use kube::api::ListParams;
use planner::crd::RaftCluster;
use planner::observed::{ObservedPod, Ordinal, StorageFault, Uid};

use super::{Executor, StaleObservation};
use crate::cache::{ClaimRow, Row as _, VolumeRow, nodes_of};

impl Executor<'_> {
    /// Fails if the specification has changed since the step was planned, or if the deletion of a
    /// volume claim has begun since.
    pub(super) async fn ensure_current(&self) -> Result<()> {
        let found = self.api::<RaftCluster>().get_metadata_opt(&self.context.name).await?;
        let planned_for = &self.cluster.metadata;
        let is_current = found.is_some_and(|found| {
            found.metadata.uid == planned_for.uid
                && found.metadata.generation == planned_for.generation
                && found.metadata.deletion_timestamp.is_none()
        });
        ensure!(is_current, StaleObservation("the RaftCluster was changed"));
        let claims = self.api::<PersistentVolumeClaim>();
        for (ordinal, _) in self.view.observed.volumes.iter().filter(|(_, it)| !it.is_deleting) {
            let found = claims.get_metadata_opt(&self.context.claim(*ordinal)).await?;
            let stays = found.is_some_and(|found| found.metadata.deletion_timestamp.is_none());
            ensure!(stays, StaleObservation("a volume claim was deleted"));
        }
        Ok(())
    }

    /// Fails if a volume belongs to a cluster, or if a member other than `founder` was chosen to
    /// bootstrap one. Claims are read by name, so that those without the label count as well.
    pub(super) async fn ensure_not_formed(&self, founder: Option<Ordinal>) -> Result<()> {
        let claims = self.api::<PersistentVolumeClaim>();
        for ordinal in self.context.ordinals() {
            let name = self.context.claim(ordinal);
            let found = claims.get_opt(&name).await?;
            let Some(claim) = found.as_ref().and_then(ClaimRow::of) else { continue };
            if claim.cluster_id.is_some() {
                bail!("volume claim {name} already belongs to a cluster");
            }
            let is_other = claim.is_founder && founder != Some(ordinal);
            ensure!(
                !is_other,
                StaleObservation("another member was chosen to bootstrap the cluster")
            );
        }
        Ok(())
    }

    /// Fails unless the data at an ordinal is lost: the claim or the node is gone, the user has
    /// given it up, or the process has reported an empty volume or damage.
    pub(super) async fn ensure_lost(&self, ordinal: Ordinal) -> Result<()> {
        let pod = self.view.observed.pods.get(&ordinal);
        let is_damaged =
            |pod: &ObservedPod| matches!(pod.storage.fault, Some((StorageFault::Damaged, _)));
        if pod.is_some_and(|pod| pod.membership.is_awaiting() || is_damaged(pod)) {
            // A later pod may have another volume, or have started with its files.
            let found =
                self.api::<Pod>().get_metadata_opt(&ordinal.pod_name(&self.context.name)).await?;
            let is_same = found.and_then(|it| it.metadata.uid).as_ref() == pod.map(|it| &it.uid.0);
            ensure!(is_same, StaleObservation("the pod was replaced"));
            return Ok(());
        }
        // The nodes were read without a cache.
        if self.view.observed.recover.out_of_service.contains(&ordinal) {
            return Ok(());
        }
        let claims = self.api::<PersistentVolumeClaim>();
        let found = claims.get_opt(&self.context.claim(ordinal)).await?;
        let Some(claim) = found.as_ref().and_then(ClaimRow::of) else { return Ok(()) };
        if claim.is_deleting || claim.is_lost || claim.is_to_be_replaced {
            return Ok(());
        }
        let Some(volume) = &claim.volume else { return Ok(()) };
        let volumes: Api<PersistentVolume> = Api::all(self.client.clone());
        let found = volumes.get_opt(volume).await?;
        let found = found.as_ref().and_then(VolumeRow::of);
        let nodes = found.and_then(|found| nodes_of(&found, claim.selected_node.as_deref()));
        let nodes = nodes.ok_or(StaleObservation("the volume was found"))?;
        ensure!(
            !self.is_any_there(&nodes).await?,
            StaleObservation("the node of the volume came back")
        );
        Ok(())
    }

    async fn is_any_there(&self, names: &BTreeSet<String>) -> Result<bool> {
        let nodes: Api<Node> = Api::all(self.client.clone());
        for name in names {
            let by_label = ListParams::default().labels(&format!("kubernetes.io/hostname={name}"));
            if nodes.get_metadata_opt(name).await?.is_some()
                || !nodes.list_metadata(&by_label.limit(1)).await?.items.is_empty()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Deletes a volume claim after a leader has confirmed that no member needs its data.
    pub(super) async fn delete_volume(&self, ordinal: Ordinal, uid: &Uid) -> Result<()> {
        self.ensure_current().await?;
        let name = self.context.claim(ordinal);
        let found = self.api::<PersistentVolumeClaim>().get_opt(&name).await?;
        let Some(claim) = found.as_ref().and_then(ClaimRow::of) else { return Ok(()) };
        if claim.volume.is_none() && !claim.has_source && claim.cluster_id.is_none() {
            // The claim was never bound to a volume.
            return self.delete::<PersistentVolumeClaim>(&name, uid).await;
        }
        let list = self.any()?.list().await?;
        let needs = list.members.iter().find(|member| {
            let is_there = |url: &String| self.context.ordinal_of(url) == Some(ordinal);
            claim.member_id.is_some_and(|id| member.id == id.0)
                || member.peer_ur_ls.iter().any(is_there)
        });
        if let Some(member) = needs {
            bail!("{name} belongs to member {:x}, which is in the cluster", member.id);
        }
        let is_beyond = self.cluster.spec.replicas <= ordinal.0;
        let pod = self.view.observed.pods.get(&ordinal);
        let status = &self.view.observed.cluster.status;
        let holds_removed = claim.member_id.is_some()
            || claim.cluster_id.is_some_and(|id| planner::observed::is_former(status, id))
            || pod.is_some_and(|pod| pod.membership.cluster_id().is_some());
        if !is_beyond && !holds_removed {
            self.ensure_lost(ordinal).await.with_context(|| format!("{name} is kept"))?;
        }
        self.delete::<PersistentVolumeClaim>(&name, uid).await
    }
}

#[cfg(test)]
pub(super) mod tests;
