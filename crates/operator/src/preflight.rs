//! Checks the requirements of a step with Kubernetes, before something that works is given up.

use std::fmt::Debug;

use anyhow::{Result, ensure};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, ResourceQuota, Secret};
use kube::api::{Api, ListParams, PostParams};
use kube::core::NamespaceResourceScope;
use kube::{Client, Resource, ResourceExt as _};
use planner::Plan;
use planner::crd::{RaftClusterSpec, in_bytes};
use planner::observed::{ExternalCertificate, Ordinal, Requirement};
use planner::replacement::{self, quota};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::cache::{Caches, ClaimRow, Row as _, one_line};
use crate::names::{ClusterContext, MANAGER};
use crate::observe::{Observer, View};
use crate::placement::{NO_NODE, Placement};

/// Plans until the requirements of the step are met, or there is no step.
///
/// # Errors
///
/// If the API server does not answer.
pub(crate) async fn plan(observer: &Observer<'_>, view: &mut View) -> Result<Plan> {
    let Observer { client, caches, cluster, context, .. } = *observer;
    'planning: loop {
        let plan = planner::plan(&cluster.spec, &view.observed);
        view.templates.falls_back = plan.falls_back;
        for requirement in &plan.requirements {
            let spec = match &view.observed.platform.working {
                Some(working) if plan.falls_back => &working.spec,
                Some(_) | None => &cluster.spec,
            };
            let preflight = Preflight { client, caches, context, spec, view };
            let Some(why) = preflight.check(*requirement).await? else { continue };
            let unmet = match &mut view.observed.platform.working {
                Some(working) if plan.falls_back => &mut working.unmet,
                Some(_) | None => &mut view.observed.platform.unmet,
            };
            let known = unmet.insert(*requirement, why);
            ensure!(known.is_none(), "the plan ignores that {requirement:?} is not met");
            continue 'planning;
        }
        return Ok(plan);
    }
}

struct Preflight<'a> {
    client: &'a Client,
    caches: &'a Caches,
    context: &'a ClusterContext,
    spec: &'a RaftClusterSpec,
    view: &'a View,
}

impl Preflight<'_> {
    /// Returns the cause if a requirement is not met.
    async fn check(&self, requirement: Requirement) -> Result<Option<String>> {
        let placement = Placement::of(self.set(), self.caches);
        Ok(match requirement {
            Requirement::Reach(ordinal) | Requirement::ReachNow(ordinal)
                if self.lacks_node_already(ordinal) =>
            {
                None
            }
            Requirement::Reach(ordinal) => placement.stranded(self.context, ordinal),
            Requirement::ReachNow(ordinal) => placement.lack_of_node(self.context, ordinal),
            Requirement::RoomForThree => self.lack_of_room().await?,
            Requirement::Node => (!placement.has_node()).then(|| NO_NODE.to_owned()),
            Requirement::StatefulSet => self.dry_run::<StatefulSet>(self.set().clone()).await?,
            Requirement::Pod(ordinal) => match self.missing_mount().await? {
                None => self.dry_run::<Pod>(self.pod(ordinal)).await?,
                missing => missing,
            },
            Requirement::Volume(ordinal) => match self.missing_volume(&placement, ordinal) {
                None => self.dry_run::<PersistentVolumeClaim>(self.claim(ordinal)).await?,
                missing => missing,
            },
        })
    }

    /// Returns whether a member has no node with the working template either, and so loses nothing.
    fn lacks_node_already(&self, ordinal: Ordinal) -> bool {
        let working = self.view.templates.working.as_ref();
        self.view.observed.pods.get(&ordinal).is_none_or(|pod| pod.node.is_none())
            && working.is_some_and(|it| {
                !Placement::of(&it.set, self.caches).reaches_member(self.context, ordinal)
            })
    }

    fn set(&self) -> &Value {
        &self.view.templates.planned().set
    }

    fn api<K: Resource<DynamicType = (), Scope = NamespaceResourceScope>>(&self) -> Api<K> {
        Api::namespaced(self.client.clone(), &self.context.namespace)
    }

    /// Returns why the API server would refuse an object, once the present one is gone.
    async fn dry_run<K>(&self, object: Value) -> Result<Option<String>>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
        K: Clone + Serialize + DeserializeOwned + Debug,
    {
        let object: K = serde_json::from_value(object)?;
        let parameters = PostParams { dry_run: true, field_manager: Some(MANAGER.into()) };
        let status = match self.api::<K>().create(&parameters, &object).await {
            Ok(_) => return Ok(None),
            Err(kube::Error::Api(status)) if status.code != 429 => status,
            Err(error) => return Err(error.into()),
        };
        if status.reason == "AlreadyExists" {
            return Ok(None);
        }
        // The role is that of version 0.2.0, or `rbac.dryRuns` is off.
        if replacement::lacks_right(status.code, &status.message) {
            tracing::warn!(error = status.message, "dry run skipped: the role does not allow it");
            return Ok(None);
        }
        let present = self.api::<K>().get_opt(&object.name_any()).await?.map(|it| json!(it));
        let why = match present.filter(|it| quota::fits_instead(&status.message, it)) {
            Some(present) => self.other_quota(&present, json!(object)).await?,
            None => Some(one_line(&status.message)),
        };
        Ok(why.map(|why| format!("Kubernetes would refuse the new {}: {why}", K::kind(&()))))
    }

    /// The API server names only the first quota that is exceeded, so the others are read.
    async fn other_quota(&self, present: &Value, wanted: Value) -> Result<Option<String>> {
        match self.api::<ResourceQuota>().list(&ListParams::default()).await {
            Ok(all) => Ok(all.iter().find_map(|it| quota::exceeded(it, present, &wanted))),
            Err(kube::Error::Api(status)) if status.code == 403 => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Says why three wanted pods may not fit into the quotas.
    async fn lack_of_room(&self) -> Result<Option<String>> {
        let quotas = match self.api::<ResourceQuota>().list(&ListParams::default()).await {
            Err(kube::Error::Api(status)) if status.code == 403 => {
                return Ok(Some(
                    "a third pod is refused, and the quotas cannot be read".to_owned(),
                ));
            }
            quotas => quotas?,
        };
        let mut present = Vec::new();
        for ordinal in self.view.observed.pods.keys() {
            let pod = self.api::<Pod>().get_opt(&ordinal.pod_name(&self.context.name)).await?;
            present.extend(pod.map(|pod| json!(pod)));
        }
        let present = Vec::from_iter(&present);
        let wanted = self.pod(Ordinal(0));
        let why = quotas.iter().find_map(|it| quota::exceeded_by_all(it, &present, &[&wanted; 3]));
        Ok(why.map(|why| format!("three pods do not fit, because {why}")))
    }

    fn pod(&self, ordinal: Ordinal) -> Value {
        let uid = self.view.observed.stateful_set.as_ref().map(|set| set.uid.0.as_str());
        replacement::pod(self.set(), uid, &ordinal.pod_name(&self.context.name))
    }

    /// Returns a claim as the StatefulSet would create it.
    fn claim(&self, ordinal: Ordinal) -> Value {
        let mut claim = self.set()["spec"]["volumeClaimTemplates"][0].clone();
        claim["metadata"]["name"] = json!(self.context.claim(ordinal));
        claim
    }

    /// Names what the wanted pods cannot mount or use. The API server accepts such pods.
    async fn missing_mount(&self) -> Result<Option<String>> {
        for certificate in self.view.observed.issued.values() {
            if let ExternalCertificate::Flawed(name, flaw) = certificate
                && replacement::secrets(self.set()).iter().any(|secret| secret.name == name)
            {
                return Ok(Some(format!("new pods cannot use Secret {name}: {flaw}")));
            }
        }
        for secret in replacement::secrets(self.set()) {
            if let Some(flaw) = secret.flaw(self.api::<Secret>().get_opt(secret.name).await?) {
                return Ok(Some(flaw));
            }
        }
        for name in replacement::shared_claims(self.set()) {
            let found = self.api::<PersistentVolumeClaim>().get_opt(name).await?;
            let state = match found.as_ref().and_then(ClaimRow::of) {
                None => "does not exist",
                Some(claim) if claim.is_deleting => "is being deleted",
                Some(claim) if self.is_unbound(&claim) => "has no volume",
                Some(_) => continue,
            };
            return Ok(Some(format!("new pods need the volume claim {name}, which {state}")));
        }
        Ok(None)
    }

    /// Returns whether a claim lacks its volume for another reason than that no pod uses it yet.
    fn is_unbound(&self, claim: &ClaimRow) -> bool {
        let classes = &self.caches.classes;
        let class = claim.storage.class.as_ref().and_then(|name| classes.named(name));
        claim.volume.is_none() && classes.is_complete() && class.is_none_or(|it| !it.waits_for_pod)
    }

    /// Says why a new claim would get no volume. The API server accepts such claims.
    fn missing_volume(&self, placement: &Placement<'_>, ordinal: Ordinal) -> Option<String> {
        let (Caches { classes, volumes, .. }, storage) = (self.caches, &self.spec.storage);
        if !classes.is_complete() || !volumes.is_complete() {
            return None;
        }
        let is_default = |name: &String| classes.named(name).is_some_and(|it| it.is_default);
        let default = || classes.keys().into_iter().find(is_default);
        let name = storage.storage_class_name.clone().or_else(default).unwrap_or_default();
        let class = classes.named(&name);
        let size = in_bytes(&storage.size.0)?;
        let is_offered = || {
            volumes.any(|_, volume| {
                volume.offer.as_ref().is_some_and(|(class, bytes)| *class == name && size <= *bytes)
                    && placement.reaches(volume)
            })
        };
        // A provisioner of local disks offers the member's own disk again.
        let old_class = self.view.observed.volumes.get(&ordinal).map(|it| &it.storage.class);
        let is_reused = class.is_some()
            && old_class.is_some_and(|old| old.as_ref() == Some(&name))
            && (placement.volume(self.context, ordinal))
                .is_some_and(|old| !old.is_retained && placement.reaches(&old));
        match class {
            Some(class) if !class.is_static => None,
            _ if is_reused || is_offered() => None,
            None if !name.is_empty() => Some(format!(
                "the StorageClass {name} of spec.storage.storageClassName does not exist (there \
                 are: {})",
                one_line(&classes.keys().join(", "))
            )),
            Some(_) | None => Some(format!(
                "no free PersistentVolume of StorageClass {name:?} has {} on a node that the pods \
                 may use",
                storage.size.0
            )),
        }
    }
}
