//! Observes what depends on the platform: the image and its credentials, NetworkPolicies,
//! StorageClasses and inherited metadata.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::Api;
use planner::crd::ImageStatus;
use planner::observed::{
    Audience, Child, Location, Observed, ObservedChild, ObservedPlatform, ObservedPod,
    ObservedVolume, Ordinal, PodState, Uid,
};
use serde::Deserialize;
use serde_json::Value;

use super::Observer;
use crate::cache::{Caches, ClaimRow, DOCKER_CONFIG, Row as _, resources_of};
use crate::certificates;
use crate::children::{self, inherited};
use crate::image;
use crate::names::{CertificateSource, ClusterContext, source};
use crate::placement::{Placement, ZONE};

const POLICIES: [Child; 2] = [Child::NetworkPolicy, Child::JobNetworkPolicy];

/// A kind of objects that are not built again when `spec.inheritedMetadata` changes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Inheritor {
    Secret,
    Claim,
    Budget,
}

/// Returns the observed state, and the children that depend on the platform. Adds those that are
/// wanted to `wanted`, and takes out those that the operator may not create.
pub(super) async fn observe(
    observer: &Observer<'_>,
    image: ImageStatus,
    wanted: &mut BTreeMap<Child, Value>,
) -> kube::Result<(ObservedPlatform, BTreeMap<Child, ObservedChild>)> {
    let Observer { client, caches, cluster, context, default_image: default, .. } = *observer;
    let mut without_effect = Vec::from_iter(default.without_effect(cluster));
    let mut children = BTreeMap::new();
    for child in POLICIES {
        let found = caches.policies.get(context, &children::child_name(context, child));
        children.extend(found.map(|found| (child, found)));
    }
    if cluster.spec.network_policy.enabled && caches.policies.is_denied() {
        wanted.retain(|child, _| !POLICIES.contains(child));
        without_effect.push(
            "spec.networkPolicy has no effect: allow the operator's role to manage networkpolicies"
                .to_owned(),
        );
    }
    let mut copy = caches.secrets.get(context, &context.pull_secret());
    if default.shares_credentials(cluster) {
        match caches.pull_secrets.get(client, default).await {
            Ok(config) => {
                let (kind, data) = ("kubernetes.io/dockerconfigjson", [(DOCKER_CONFIG, config)]);
                let secret =
                    certificates::secret(context, &context.pull_secret(), kind, &data, &[]);
                wanted.insert(Child::PullSecret, secret);
            }
            // An existing copy stays as it is.
            Err(_) => copy = None,
        }
    }
    children.extend(copy.map(|copy| {
        let digest = if copy.is_owned { copy.digest.into() } else { String::new() };
        (Child::PullSecret, ObservedChild { uid: Uid(copy.uid.into()), digest })
    }));
    if let CertificateSource::Secret(secret) = source(cluster, Audience::Client)
        && let Some(name) = caches.given.get(context, secret).and_then(|given| given.missing_name)
    {
        without_effect.push(format!(
            "spec.service.extraNames has {name}, but the certificate in Secret {secret} does not"
        ));
    }
    let first_pod = caches.pods.get(context, &Ordinal(0).pod_name(&context.name));
    let platform = ObservedPlatform {
        restore_result: first_pod.and_then(|pod| pod.restore_result).map(|result| *result),
        image: Some(image),
        without_effect,
        zones: zones(caches, context),
        deleted_backup_claim: deleted_backup_claim(observer).await?,
        has_server_secret: context.has_server_secret,
        ..Default::default()
    };
    Ok((platform, children))
}

fn zones(caches: &Caches, context: &ClusterContext) -> BTreeMap<Ordinal, String> {
    let zoned = caches.pods.of_cluster(context).into_iter().filter_map(|(name, pod)| {
        let mut labels = caches.nodes.named(&pod.observed.node?)?.labels;
        Some((Ordinal::of_pod(&name, &context.name)?, labels.remove(ZONE)?))
    });
    zoned.collect()
}

/// The claim for backups is the user's, and lacks the label by which claims are watched.
async fn deleted_backup_claim(
    observer: &Observer<'_>,
) -> kube::Result<Option<(String, Vec<Ordinal>)>> {
    let Observer { client, caches, cluster, context, .. } = *observer;
    let mut mounted: BTreeMap<String, Vec<Ordinal>> = BTreeMap::new();
    for (name, pod) in caches.pods.of_cluster(context) {
        if let Some(claim) = pod.backup_claim {
            mounted.entry(claim).or_default().extend(Ordinal::of_pod(&name, &context.name));
        }
    }
    let wanted = cluster.spec.backup.as_ref().and_then(children::backup::claim);
    let claims: Api<PersistentVolumeClaim> = Api::namespaced(client.clone(), &context.namespace);
    for (name, pods) in mounted {
        let Some(claim) = claims.get_opt(&name).await?.as_ref().and_then(ClaimRow::of) else {
            continue;
        };
        let volume = claim.volume.and_then(|volume| caches.volumes.named(&volume));
        let is_saved =
            volume.is_some_and(|it| it.is_retained) && wanted.is_none_or(|it| it.0 != name);
        if claim.is_deleting && !is_saved {
            return Ok(Some((name, pods)));
        }
    }
    Ok(None)
}

/// Returns kind, name and record of the objects that lack `spec.inheritedMetadata`.
pub(super) fn outdated_metadata(
    caches: &Caches,
    context: &ClusterContext,
) -> Vec<(Inheritor, String, Option<String>)> {
    // cert-manager keeps the metadata of its Secrets up to date.
    let secrets = caches.secrets.of_cluster(context).into_iter().filter(|(_, row)| !row.is_issued);
    let secrets = secrets.map(|(name, row)| (Inheritor::Secret, name, row.inherited));
    let claims = caches.claims.of_cluster(context).into_iter();
    let claims = claims.filter(|(name, _)| context.ordinal_of_claim(name).is_some());
    let claims = claims.map(|(name, row)| (Inheritor::Claim, name, row.inherited));
    let budget = caches.budgets.get(context, &context.name);
    let budget = budget.map(|row| (Inheritor::Budget, context.name.clone(), row.inherited));
    let wanted = inherited::wanted(context);
    secrets.chain(claims).chain(budget).filter(|(_, _, found)| *found != wanted).collect()
}

/// Adds what the wanted StatefulSet means for each pod.
pub(super) fn compare_with_template(observer: &Observer<'_>, set: &Value, observed: &mut Observed) {
    let Observer { caches, context, .. } = *observer;
    let placement = Placement::of(set, caches);
    if observed.leader_report.is_none()
        || observed.platform.working.as_ref().is_some_and(|it| it.pods != observed.wanted_pods)
    {
        let ordinals = observed.volumes.keys().copied();
        observed.platform.without_node =
            ordinals.filter(|at| !placement.reaches_member(context, *at)).collect();
    }
    let wanted =
        Deserialize::deserialize(&set["spec"]["template"]["spec"]["containers"][0]["resources"]);
    let wanted = resources_of(&wanted.unwrap_or_default());
    for (name, pod) in caches.pods.of_cluster(context) {
        if wanted.iter().zip(pod.resources).any(|(wanted, present)| *wanted < present) {
            observed.platform.shrinking.extend(Ordinal::of_pod(&name, &context.name));
        }
    }
    for (ordinal, pod) in &observed.pods {
        let platform = &mut observed.platform;
        if pod.node.as_ref().is_some_and(|node| placement.is_tied_to_node(context, *ordinal, node))
        {
            platform.tied_to_node.insert(*ordinal);
        }
        let zone = platform.zones.get(ordinal);
        if zone.is_some_and(|zone| placement.is_tied_to_zone(context, *ordinal, zone)) {
            platform.tied_to_zone.insert(*ordinal);
        }
    }
    explain(observer, &placement, observed);
}

/// Names the causes of pods that do not start, where Kubernetes' own words do not.
fn explain(observer: &Observer<'_>, placement: &Placement<'_>, observed: &mut Observed) {
    let Observer { caches, context, .. } = *observer;
    let is_applied =
        observed.stateful_set.as_ref().is_some_and(|set| set.digest == observed.wanted_pods);
    for (ordinal, pod) in &observed.pods {
        let volume = observed.volumes.get(ordinal).filter(|volume| lacks_class(volume));
        let image = || image::missing(pod, observed.platform.image.as_ref()?);
        let login = || {
            let why = caches.pull_secrets.failure().filter(|_| cannot_pull(pod))?;
            let said = pod.problem.as_deref().unwrap_or_default();
            Some(format!("the operator has no credentials for its registry ({why}); {said}"))
        };
        let class = volume.map(|_| no_default_class(&caches.classes.keys()));
        let stranded =
            || (is_applied && pod.node.is_none()).then(|| placement.stranded(context, *ordinal))?;
        let problem = class.or_else(image).or_else(login).or_else(stranded);
        observed.problems.extend(problem.map(|problem| (*ordinal, problem)));
    }
}

fn cannot_pull(pod: &ObservedPod) -> bool {
    let PodState::Waiting(reason) = &pod.state else { return false };
    matches!(reason.as_str(), "ErrImagePull" | "ImagePullBackOff")
}

/// Kubernetes writes its default class into every claim that names none.
fn lacks_class(volume: &ObservedVolume) -> bool {
    volume.location == Location::Unbound && volume.storage.class.is_none()
}

fn no_default_class(classes: &[String]) -> String {
    let choice = match classes {
        [] => String::new(),
        classes => format!(" to one of {}", classes.join(", ")),
    };
    format!(
        "its volume is not provisioned, because this Kubernetes has no default StorageClass: set \
         spec.storage.storageClassName{choice}, or mark a StorageClass as the default"
    )
}
