//! Executes steps that write records and owners to volume claims and Secrets.

use anyhow::Result;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
use kube::api::{ObjectMeta, Patch, PatchParams};
use planner::observed::{Mark, Ordinal, Uid};
use planner::step::RetentionStep;
use serde_json::{Value, json};

use super::{Executor, Kind};
use crate::children;
use crate::names::{MANAGER, ours};

impl Executor<'_> {
    pub(super) async fn mark_volume(&self, ordinal: Ordinal, uid: &Uid, mark: &Mark) -> Result<()> {
        if mark.is_founder {
            self.ensure_not_formed(Some(ordinal)).await?;
        }
        let mut owner = children::owner(self.context);
        owner["controller"] = json!(false);
        if mark.is_owned {
            // The user may have chosen `Retain` meanwhile.
            self.ensure_current().await?;
        }
        let fields = |found: &ObjectMeta| {
            json!({
                "labels": self.context.selector(),
                "ownerReferences": owners(found, "RaftCluster", mark.is_owned.then_some(owner)),
                "annotations": {
                    ours("cluster-id"): mark.cluster_id.map(|id| id.to_string()),
                    ours("member-id"): mark.member_id.map(|id| id.to_string()),
                    ours("founder"): mark.is_founder.then_some("true"),
                },
            })
        };
        self.amend::<PersistentVolumeClaim>(&self.context.claim(ordinal), Some(uid), fields).await
    }

    pub(super) async fn retain(&self, step: &RetentionStep) -> Result<()> {
        let claim = |ordinal: &Ordinal| self.context.claim(*ordinal);
        match step {
            RetentionStep::KeepVolume(ordinal, uid) => {
                let fields = |it: &_| json!({"ownerReferences": owners(it, "RaftCluster", None)});
                self.amend::<PersistentVolumeClaim>(&claim(ordinal), Some(uid), fields).await
            }
            RetentionStep::Record(ordinal, uid, record) => {
                let former = Vec::from_iter(record.former.iter().map(ToString::to_string));
                let fields = json!({"annotations": {
                    ours("former-cluster-ids"): (!former.is_empty()).then(|| former.join(",")),
                    ours("storage-format"): record.has_segments.then_some("Segments"),
                    ours("version-floor"): record.floor.map(|floor| floor.to_string()),
                    ours("status"): json!(record.saved).to_string(),
                    ours("needs-token"): record.has_token.then_some("true"),
                }});
                self.amend::<PersistentVolumeClaim>(&claim(ordinal), Some(uid), |_| fields).await
            }
            RetentionStep::KeepAuthorities(audience, claims) => {
                let kind = "PersistentVolumeClaim";
                let owner = |(ordinal, uid): &(Ordinal, Uid)| {
                    let name = claim(ordinal);
                    json!({"apiVersion": "v1", "kind": kind, "name": name, "uid": uid.0})
                };
                let claims: Vec<Value> = claims.iter().map(owner).collect();
                let fields = |it: &_| json!({"ownerReferences": owners(it, kind, claims)});
                self.amend::<Secret>(&self.context.authority_secret(*audience), None, fields).await
            }
        }
    }

    /// Changes fields of an object's metadata, if it exists, has this UID, and is as it was read.
    async fn amend<K: Kind>(
        &self,
        name: &str,
        uid: Option<&Uid>,
        fields: impl FnOnce(&ObjectMeta) -> Value,
    ) -> Result<()> {
        let found = self.api::<K>().get_metadata_opt(name).await?.map(|found| found.metadata);
        let is_meant = |it: &ObjectMeta| uid.is_none_or(|uid| it.uid.as_ref() == Some(&uid.0));
        let Some(found) = found.filter(is_meant) else { return Ok(()) };
        let mut patch = json!({"metadata": fields(&found)});
        patch["metadata"]["uid"] = json!(found.uid);
        patch["metadata"]["resourceVersion"] = json!(found.resource_version);
        let parameters =
            PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() };
        self.api::<K>().patch_metadata(name, &parameters, &Patch::Merge(&patch)).await?;
        Ok(())
    }
}

/// Returns the owners of an object, with `new` in place of those of one kind.
fn owners(found: &ObjectMeta, kind: &str, new: impl IntoIterator<Item = Value>) -> Value {
    let others = found.owner_references.iter().flatten().filter(|owner| owner.kind != kind);
    others.map(|owner| json!(owner)).chain(new).collect()
}
