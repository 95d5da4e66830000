//! Executes one step of a plan.
//!
//! Objects are written with server-side apply under a single field manager, so repeating a step
//! changes nothing. Objects of other owners are changed only if they are marked for an adoption.
//! Before something is deleted, its state is read again without caches, and the deletion names UID
//! and version.

mod adoption;
mod auth;
mod clients;
mod evict;
mod follow;
mod jobs;
mod metadata;
mod recheck;
mod records;
mod recover;
mod restore;
mod volumes;

use std::fmt::Debug;
use std::time::SystemTime;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{Pod, Secret, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, DeleteParams, Patch, PatchParams, Preconditions};
use kube::core::NamespaceResourceScope;
use kube::{Client, Resource, ResourceExt as _};
use planner::crd::RaftCluster;
use planner::observed::{Audience, Child, MemberId, Ordinal, Uid};
use planner::step::{CertificateStep, Content, Step};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cert_manager::Certificate;
use crate::certificates::{self, Secrets};
use crate::children;
use crate::members::Member;
use crate::names::{ClusterContext, MANAGER, ours, source};
use crate::observe::View;

/// A namespaced kind of Kubernetes objects.
trait Kind:
    Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + DeserializeOwned + Debug
{
}

impl<K> Kind for K where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + DeserializeOwned
        + Debug
{
}

/// The observed state is out of date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0} meanwhile")]
pub(crate) struct StaleObservation(pub &'static str);

/// Executes plan steps for a cluster.
pub(crate) struct Executor<'a> {
    /// Client of the API server.
    pub(crate) client: &'a Client,
    /// The `RaftCluster` that the step was planned for.
    pub(crate) cluster: &'a RaftCluster,
    /// Names and addresses of the cluster.
    pub(crate) context: &'a ClusterContext,
    /// The observed state that the step was planned from.
    pub(crate) view: &'a View,
}

impl Executor<'_> {
    /// Executes a step.
    ///
    /// # Errors
    ///
    /// If the step is refused, or there is no answer. The next observation shows whether it was
    /// executed.
    pub(crate) async fn execute(&self, step: &Step) -> Result<()> {
        match step {
            Step::ApplyChild(child) => self.apply_child(*child).await,
            Step::DeleteChild(child, uid) => self.delete_child(*child, uid).await,
            Step::ApplyBudget { available_min } => {
                let budget = children::budget(self.context, *available_min);
                self.apply::<PodDisruptionBudget>(&budget).await
            }
            Step::DeleteBudget(uid) => {
                self.delete::<PodDisruptionBudget>(&self.context.name, uid).await
            }
            Step::Certificate(step) => self.certificate(*step).await,
            Step::Client(step) => self.client_secret(step).await,
            Step::UpdateMetadata => self.update_metadata().await,
            Step::Auth(step) => self.auth(*step).await,
            Step::Follow(step) => self.follow(*step).await,
            Step::Adoption(step) => self.adopt(*step).await,
            Step::Recover(step) => self.recover(step).await,
            Step::Storage(step) => self.storage(step).await,
            Step::Retention(step) => self.retain(step).await,
            Step::EndJob { name, has_succeeded } => self.end_job(name, *has_succeeded).await,
            Step::ApplyStatefulSet { replicas } => self.apply_stateful_set(*replicas).await,
            Step::DeleteStatefulSet(uid) => {
                self.ensure_current().await?;
                self.ensure_not_formed(None).await?;
                self.delete::<StatefulSet>(&self.context.name, uid).await
            }
            Step::MarkVolume { ordinal, uid, mark } => self.mark_volume(*ordinal, uid, mark).await,
            Step::Form { ordinal, pod, token, content } => {
                self.form(*ordinal, pod, token, *content).await
            }
            Step::AddLearner(ordinal) => self.any()?.add_learner(self.peer_url(*ordinal)).await,
            Step::Promote(_, id) => self.any()?.promote(*id).await,
            Step::RemoveMember(ordinal, id) => self.remove_member(*ordinal, *id).await,
            Step::TransferLeadership { from, successor, .. } => {
                self.member(*from)?.transfer(*successor).await
            }
            Step::DeletePod(ordinal, uid) => {
                self.ensure_current().await?;
                self.delete::<Pod>(&ordinal.pod_name(&self.context.name), uid).await
            }
            Step::EvictPod(ordinal, uid) => self.evict(*ordinal, uid).await,
            Step::RecordTemplate => self.record_template().await,
            Step::DeleteVolume(ordinal, uid) => self.delete_volume(*ordinal, uid).await,
        }
    }

    fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), &self.context.namespace)
    }

    async fn apply<K: Kind>(&self, object: &Value) -> Result<()> {
        self.patch::<K>(object, self.found::<K>(object).await?.as_ref()).await
    }

    /// Applies an object together with the digest of the specification that it was built from.
    async fn apply_signed<K: Kind>(&self, mut object: Value, digest: &str) -> Result<()> {
        let found = self.found::<K>(&object).await?;
        children::sign(&mut object, digest, found.as_ref());
        self.patch::<K>(&object, found.as_ref()).await
    }

    /// Returns the metadata of the existing object with the same name.
    async fn found<K: Kind>(&self, object: &Value) -> Result<Option<ObjectMeta>> {
        let found = self.api::<K>().get_metadata_opt(name_of(object)).await?;
        Ok(found.map(|found| found.metadata))
    }

    async fn patch<K: Kind>(&self, object: &Value, found: Option<&ObjectMeta>) -> Result<()> {
        if let Some(found) = found {
            ensure_ours(&K::kind(&()), found, self.context)?;
            let is_going = found.deletion_timestamp.is_some();
            ensure!(!is_going, StaleObservation("an object was deleted"));
        }
        let parameters = PatchParams::apply(MANAGER).force();
        self.api::<K>().patch(name_of(object), &parameters, &Patch::Apply(object)).await?;
        Ok(())
    }

    async fn delete<K: Kind>(&self, name: &str, uid: &Uid) -> Result<()> {
        let Some(found) = self.api::<K>().get_metadata_opt(name).await? else { return Ok(()) };
        if found.metadata.uid.as_deref() != Some(&uid.0)
            || found.metadata.deletion_timestamp.is_some()
        {
            return Ok(());
        }
        let parameters = DeleteParams::background().preconditions(Preconditions {
            uid: Some(uid.0.clone()),
            resource_version: found.metadata.resource_version,
        });
        match self.api::<K>().delete(name, &parameters).await {
            Ok(_) => Ok(()),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    async fn apply_child(&self, child: Child) -> Result<()> {
        let object =
            self.view.wanted.get(&child).context("no object was built for this child")?.clone();
        let digest =
            self.view.observed.wanted.get(&child).context("no object was built for this child")?;
        match child {
            Child::ServiceAccount => self.apply_signed::<ServiceAccount>(object, digest).await,
            Child::PeerService | Child::ClientService => {
                self.apply_signed::<Service>(object, digest).await
            }
            Child::ClientCertificate | Child::PeerCertificate => {
                self.apply_signed::<Certificate>(object, digest).await
            }
            Child::PullSecret => self.apply_signed::<Secret>(object, digest).await,
            Child::NetworkPolicy | Child::JobNetworkPolicy => {
                self.apply_signed::<NetworkPolicy>(object, digest).await
            }
            Child::Rehearsal => self.apply_signed::<CronJob>(object, digest).await,
            Child::Revert => {
                // The approval may have been withdrawn.
                self.ensure_current().await?;
                self.apply_signed::<Job>(object, digest).await
            }
        }
    }

    async fn delete_child(&self, child: Child, uid: &Uid) -> Result<()> {
        let name = children::child_name(self.context, child);
        match child {
            Child::ServiceAccount => self.delete::<ServiceAccount>(&name, uid).await,
            Child::PeerService | Child::ClientService => self.delete::<Service>(&name, uid).await,
            Child::ClientCertificate | Child::PeerCertificate => {
                self.delete::<Certificate>(&name, uid).await
            }
            Child::PullSecret => self.delete::<Secret>(&name, uid).await,
            Child::NetworkPolicy | Child::JobNetworkPolicy => {
                self.delete::<NetworkPolicy>(&name, uid).await
            }
            Child::Rehearsal => self.delete::<CronJob>(&name, uid).await,
            Child::Revert => self.delete::<Job>(&name, uid).await,
        }
    }

    async fn certificate(&self, step: CertificateStep) -> Result<()> {
        let (CertificateStep::AddAuthority(audience)
        | CertificateStep::IssueLeaf(audience)
        | CertificateStep::ShareBundle(audience)
        | CertificateStep::RetireAuthorities(audience)
        | CertificateStep::OwnAuthorities(audience)) = step;
        let read = async |name: String| self.api::<Secret>().get_opt(&name).await;
        let authority = read(self.context.authority_secret(audience)).await?;
        let leaf = read(self.context.leaf_secret(audience)).await?;
        // Check again with fresh Secrets whether the step is due. A step from an outdated
        // observation could add a second authority, or replace a new key. Secrets that have lost
        // their label are ignored in this check, as they are by the caches; writing them restores
        // the label.
        let followed = |secret: &&Secret| is_labelled(&secret.metadata, self.context);
        let secrets = Secrets {
            authority: authority.as_ref().filter(followed),
            leaf: leaf.as_ref().filter(followed),
        };
        let observed = secrets.observed(self.context, audience);
        ensure!(
            planner::certificate_step(audience, &observed, Timestamp::now()) == Some(step),
            StaleObservation("the certificates were changed")
        );
        let secrets = Secrets { authority: authority.as_ref(), leaf: leaf.as_ref() };
        let made = certificates::make(self.context, step, secrets, SystemTime::now())?;
        self.apply::<Secret>(&made).await
    }

    /// Bootstraps the cluster. This must never happen twice, so everything that could show an
    /// existing cluster is read again first.
    async fn form(&self, ordinal: Ordinal, pod: &Uid, token: &str, content: Content) -> Result<()> {
        let context = self.context;
        self.ensure_new().await?;
        self.ensure_not_formed(Some(ordinal)).await?;
        let name = ordinal.pod_name(&context.name);
        let found = self.api::<Pod>().get_metadata(&name).await?;
        ensure!(
            found.metadata.uid.as_deref() == Some(&pod.0),
            StaleObservation("the pod was replaced")
        );
        let url = self.peer_url(ordinal);
        let restore = self.restored_moment(content).await?;
        self.member(ordinal)?.form(token.to_owned(), (name, url), restore).await
    }

    /// Fails unless the cluster is still to be created, with the same `spec.restore`.
    async fn ensure_new(&self) -> Result<()> {
        let now = self.api::<RaftCluster>().get(&self.context.name).await?;
        let is_same = now.uid().as_deref() == Some(&self.context.uid);
        ensure!(is_same, StaleObservation("the RaftCluster was replaced"));
        let resolved = crate::restore_source::resolve(self.client, &now).await?;
        let is_wanted =
            resolved.as_deref().unwrap_or(&now).spec.restore == self.cluster.spec.restore;
        ensure!(is_wanted, StaleObservation("spec.restore was changed"));
        let latched = now.status.and_then(|status| status.cluster_id);
        ensure!(latched.is_none(), StaleObservation("a cluster was written into the status"));
        Ok(())
    }

    async fn remove_member(&self, ordinal: Ordinal, id: MemberId) -> Result<()> {
        self.ensure_current().await?;
        let member = self.any()?;
        let list = member.list().await?;
        let Some(found) = list.members.iter().find(|member| member.id == id.0) else {
            return Ok(());
        };
        let is_there =
            found.peer_ur_ls.iter().any(|url| self.context.ordinal_of(url) == Some(ordinal));
        ensure!(is_there, "member {id} is not at {}", ordinal.pod_name(&self.context.name));
        // A voter with a requested ordinal is only removed because its data is lost or differs.
        let data = self.view.observed.pods.get(&ordinal).and_then(|pod| pod.data.as_ref());
        let differs = data.is_some_and(|data| data.is_quarantined);
        if ordinal.0 < self.cluster.spec.replicas && !found.is_learner && !differs {
            self.ensure_lost(ordinal).await?;
        }
        member.remove(id).await
    }

    fn peer_url(&self, ordinal: Ordinal) -> String {
        self.context.peer_url(ordinal, source(self.cluster, Audience::Peer))
    }

    fn member(&self, ordinal: Ordinal) -> Result<&Member> {
        let found = self.view.members.get(&ordinal);
        found.ok_or_else(|| anyhow!("{} does not answer", ordinal.pod_name(&self.context.name)))
    }

    fn any(&self) -> Result<&Member> {
        self.view.observed.leader_report.as_ref().context("no leader answers")?;
        self.view.any_member().context("no member answers")
    }
}

fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

/// Returns whether an object has the label of the cluster.
fn is_labelled(metadata: &ObjectMeta, context: &ClusterContext) -> bool {
    let label = metadata.labels.as_ref().and_then(|labels| labels.get(&ours("cluster")));
    label == Some(&context.name)
}

/// Fails if an existing object belongs to another owner: changing it would break that owner, and
/// deleting the cluster would delete it.
fn ensure_ours(kind: &str, found: &ObjectMeta, context: &ClusterContext) -> Result<()> {
    let owners = found.owner_references.iter().flatten();
    let owner = owners.into_iter().find(|owner| owner.controller == Some(true));
    match owner {
        Some(owner) if owner.uid == context.uid => Ok(()),
        Some(owner) if owner.kind == "RaftCluster" && owner.name == context.name => {
            // The object belongs to a deleted RaftCluster of the same name, and Kubernetes is about
            // to delete it.
            Err(StaleObservation("the RaftCluster was replaced").into())
        }
        None if is_labelled(found, context) => Ok(()),
        Some(_) | None => bail!(
            "{kind} {} already exists and belongs to {}: give the RaftCluster another name, or \
             remove that object",
            found.name.as_deref().unwrap_or_default(),
            owner.map_or("another application".into(), |owner| format!(
                "{} {}",
                owner.kind, owner.name
            ))
        ),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_what_is_ours_is_taken() {
        let context = ClusterContext {
            name: "demo".into(),
            namespace: "shop".into(),
            uid: "u2".into(),
            ..ClusterContext::demo()
        };
        let found = |metadata: Value| -> ObjectMeta { serde_json::from_value(metadata).unwrap() };
        let owned = |kind: &str, name: &str, uid: &str| {
            found(json!({"name": "demo", "ownerReferences": [{"apiVersion": "v1", "kind": kind,
                "name": name, "uid": uid, "controller": true}]}))
        };
        let labels = json!({ ours("cluster"): "demo" });
        assert!(ensure_ours("Service", &owned("RaftCluster", "demo", "u2"), &context).is_ok());
        assert!(ensure_ours("Secret", &found(json!({"labels": labels})), &context).is_ok());

        let former = ensure_ours("Service", &owned("RaftCluster", "demo", "u1"), &context);
        assert!(former.expect_err("it is going").downcast_ref::<StaleObservation>().is_some());

        let of = |found: &ObjectMeta| {
            ensure_ours("Service", found, &context).expect_err("it is not ours").to_string()
        };
        let theirs = of(&owned("RaftCluster", "demo-peers", "u3"));
        assert!(theirs.contains("belongs to RaftCluster demo-peers: give"), "{theirs}");
        let theirs = of(&found(json!({"name": "demo"})));
        assert!(
            theirs.starts_with("Service demo already exists and belongs to another application")
        );
    }
}
