//! Observes volumes.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use futures_util::future::try_join_all;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::Api;
use planner::observed::{
    Location, Mark, ObservedPlatform, ObservedStorage, ObservedVolume, Ordinal,
};

use super::Observer;
use crate::cache::{Caches, ClaimRow, Row as _, nodes_of};
use crate::names::ClusterContext;

/// Observes all claims with the cluster's label, and those of `ordinals` by name: a claim that has
/// lost its label still holds a member's data. While the status has no cluster ID, only the claims
/// can show that a cluster exists, so all are read without the cache.
///
/// # Errors
///
/// If the API server does not tell whether a claim exists.
pub(super) async fn observe(
    observer: &Observer<'_>,
    ordinals: &BTreeSet<Ordinal>,
    platform: &mut ObservedPlatform,
) -> Result<BTreeMap<Ordinal, ObservedVolume>> {
    let Observer { client, caches, cluster, context, .. } = *observer;
    let found = caches.claims.of_cluster(context).into_iter();
    let mut claims: BTreeMap<Ordinal, ClaimRow> =
        found.filter_map(|(name, claim)| Some((context.ordinal_of_claim(&name)?, claim))).collect();
    let api: Api<PersistentVolumeClaim> = Api::namespaced(client.clone(), &context.namespace);
    let is_new = cluster.status.as_ref().is_none_or(|status| status.cluster_id.is_none());
    let unknown = context
        .ordinals()
        .filter(|at| is_new || (ordinals.contains(at) && !claims.contains_key(at)));
    let api = &api;
    let read = unknown.map(|ordinal| async move {
        let name = context.claim(ordinal);
        let found = api.get_opt(&name).await;
        let found = found.with_context(|| format!("cannot read volume claim {name}"))?;
        anyhow::Ok((ordinal, found.as_ref().and_then(ClaimRow::of)))
    });
    for (ordinal, claim) in try_join_all(read).await? {
        if is_new {
            note_used_volume(observer, ordinal, claim.as_ref(), platform);
        }
        // Without the label or a pod, it may belong to another application.
        match claim
            .filter(|it| it.label.as_ref() == Some(&context.name) || ordinals.contains(&ordinal))
        {
            Some(claim) => claims.insert(ordinal, claim),
            None => claims.remove(&ordinal),
        };
    }
    Ok(claims
        .into_iter()
        .map(|(ordinal, claim)| (ordinal, observed(claim, caches, context)))
        .collect())
}

/// Records whether an ordinal has a volume that was not provisioned for this `RaftCluster`.
fn note_used_volume(
    observer: &Observer<'_>,
    ordinal: Ordinal,
    claim: Option<&ClaimRow>,
    platform: &mut ObservedPlatform,
) {
    let Observer { caches, cluster, context, .. } = *observer;
    let created = cluster.metadata.creation_timestamp.as_ref().map(|time| time.0);
    let is_used = match claim {
        Some(claim) if claim.has_source || claim.has_selector => true,
        Some(claim) if claim.volume.is_some() => {
            claim.storage.is_static || claim.storage.created < created
        }
        Some(_) | None => {
            let name = format!("{}/{}", context.namespace, context.claim(ordinal));
            let reserved = caches.volumes.find(|_, it| it.reserved_for.as_ref() == Some(&name));
            platform.reserved_volumes.extend(reserved.map(|volume| (ordinal, volume)));
            platform.reserved_volumes.contains_key(&ordinal)
        }
    };
    if is_used {
        platform.used_volumes.insert(ordinal);
    }
}

/// Marks the volumes that are nearly full, if volumes may grow by themselves.
pub(super) async fn ask_members(
    observer: &Observer<'_>,
    volumes: &mut BTreeMap<Ordinal, ObservedVolume>,
) {
    let Observer { caches, cluster, context, polled, .. } = *observer;
    if cluster.spec.storage.max_size.is_none() {
        return;
    }
    let pods = caches.pods.of_cluster(context).into_iter();
    let addresses = pods
        .filter_map(|(name, pod)| Some((Ordinal::of_pod(&name, &context.name)?, pod.address?)))
        .collect();
    for ordinal in polled.usage.nearly_full(&addresses).await {
        if let Some(volume) = volumes.get_mut(&ordinal) {
            volume.storage.is_nearly_full = true;
        }
    }
}

fn observed(claim: ClaimRow, caches: &Caches, context: &ClusterContext) -> ObservedVolume {
    ObservedVolume {
        is_labelled: claim.label.as_ref() == Some(&context.name),
        is_leftover: !claim.clusters.is_empty()
            && claim.clusters.iter().all(|cluster| cluster.0 != context.uid),
        mark: Mark {
            cluster_id: claim.cluster_id,
            member_id: claim.member_id,
            is_owned: claim.clusters.iter().any(|cluster| cluster.0 == context.uid),
            is_founder: claim.is_founder,
        },
        record: claim.record.clone(),
        is_to_be_replaced: claim.is_to_be_replaced,
        location: location(&claim, caches),
        storage: ObservedStorage {
            is_expandable: is_expandable(claim.storage.class.as_deref(), caches),
            is_class_missing: claim.storage.class.as_deref().is_some_and(|class| {
                !class.is_empty()
                    && caches.classes.is_complete()
                    && caches.classes.named(class).is_none()
            }),
            ..claim.storage
        },
        uid: claim.uid,
        is_deleting: claim.is_deleting,
        size: claim.size,
    }
}

/// Returns whether volumes of a class can grow, if that is known.
fn is_expandable(class: Option<&str>, caches: &Caches) -> Option<bool> {
    let find = |class: &str| caches.classes.named(class).is_some_and(|class| class.is_expandable);
    caches.classes.is_complete().then(|| class.is_some_and(find))
}

/// Returns whether the data of a claim can be reached. If that is unknown, the data does not count
/// as lost. Kubernetes itself marks claims whose volume no longer exists.
fn location(claim: &ClaimRow, caches: &Caches) -> Location {
    if claim.is_lost {
        return Location::Gone;
    }
    let Some(name) = &claim.volume else {
        // A claim that copies another volume has data, although the copy is only created when a pod
        // needs it.
        return if claim.has_source { Location::Present } else { Location::Unbound };
    };
    let volume = caches.volumes.named(name);
    let nodes = volume.and_then(|volume| nodes_of(&volume, claim.selected_node.as_deref()));
    match nodes {
        Some(nodes) if caches.nodes.is_complete() => {
            // Storage drivers may identify nodes by labels of their own.
            let is_one = |node: &str, labels: &BTreeMap<String, String>| {
                nodes.contains(node) || labels.values().any(|value| nodes.contains(value))
            };
            let is_there = nodes.iter().any(|name| caches.nodes.named(name).is_some())
                || caches.nodes.any(|name, node| is_one(name, &node.labels));
            if is_there { Location::Present } else { Location::Gone }
        }
        Some(_) | None => Location::Present,
    }
}
