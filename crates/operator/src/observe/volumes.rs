//! Observes volumes.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::{NodeSelectorTerm, PersistentVolumeClaim};
use kube::{Api, Client};
use planner::crd::RaftCluster;
use planner::observed::{Location, Mark, ObservedStorage, ObservedVolume, Ordinal};

use crate::cache::{Caches, ClaimRow, Row as _, VolumeRow};
use crate::names::Site;

/// Label with a node's own hostname.
pub(super) const HOSTNAME: &str = "kubernetes.io/hostname";

/// Observes all claims with the cluster's label, and those of `ordinals` by name: a claim that has
/// lost its label still holds a member's data.
///
/// # Errors
///
/// If the API server does not tell whether a claim exists.
pub(super) async fn observe(
    client: &Client,
    caches: &Caches,
    site: &Site,
    ordinals: &BTreeSet<Ordinal>,
) -> Result<BTreeMap<Ordinal, ObservedVolume>> {
    let found = caches.claims.of_cluster(site).into_iter();
    let mut claims: BTreeMap<Ordinal, ClaimRow> =
        found.filter_map(|(name, claim)| Some((site.ordinal_of_claim(&name)?, claim))).collect();
    let api: Api<PersistentVolumeClaim> = Api::namespaced(client.clone(), &site.namespace);
    for ordinal in ordinals {
        if !claims.contains_key(ordinal) {
            let name = site.claim(*ordinal);
            let found = api.get_opt(&name).await;
            let found = found.with_context(|| format!("cannot read volume claim {name}"))?;
            claims.extend(found.as_ref().and_then(ClaimRow::of).map(|claim| (*ordinal, claim)));
        }
    }
    Ok(claims
        .into_iter()
        .map(|(ordinal, claim)| (ordinal, observed(claim, caches, site)))
        .collect())
}

/// Marks the volumes that are nearly full, if volumes may grow by themselves.
pub(super) async fn ask_members(
    caches: &Caches,
    cluster: &RaftCluster,
    site: &Site,
    volumes: &mut BTreeMap<Ordinal, ObservedVolume>,
) {
    if cluster.spec.storage.max_size.is_none() {
        return;
    }
    let pods = caches.pods.of_cluster(site).into_iter();
    let addresses = pods
        .filter_map(|(name, pod)| Some((Ordinal::of_pod(&name, &site.name)?, pod.address?)))
        .collect();
    for ordinal in caches.usage.nearly_full(site, &addresses).await {
        if let Some(volume) = volumes.get_mut(&ordinal) {
            volume.storage.is_nearly_full = true;
        }
    }
}

fn observed(claim: ClaimRow, caches: &Caches, site: &Site) -> ObservedVolume {
    ObservedVolume {
        is_labelled: claim.label.as_ref() == Some(&site.name),
        is_leftover: !claim.clusters.is_empty()
            && claim.clusters.iter().all(|cluster| cluster.0 != site.uid),
        mark: Mark {
            cluster_id: claim.cluster_id,
            member_id: claim.member_id,
            is_owned: claim.clusters.iter().any(|cluster| cluster.0 == site.uid),
            is_founder: claim.is_founder,
        },
        record: claim.record.clone(),
        is_to_be_replaced: claim.is_to_be_replaced,
        location: location(&claim, caches),
        storage: ObservedStorage {
            is_expandable: is_expandable(claim.storage.class.as_deref(), caches),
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

/// Returns the names of the nodes that a volume is bound to. `None` if other nodes can reach it as
/// well, like a volume in a zone, which a new node of that zone can use.
pub(crate) fn nodes_of(volume: &VolumeRow, selected: Option<&str>) -> Option<BTreeSet<String>> {
    let mut nodes = BTreeSet::new();
    // A node needs to match only one of the terms.
    for term in volume.terms.as_ref()? {
        nodes.extend(nodes_of_term(term, selected)?);
    }
    (!nodes.is_empty()).then_some(nodes)
}

fn nodes_of_term(term: &NodeSelectorTerm, selected: Option<&str>) -> Option<Vec<String>> {
    let by_field = term.match_fields.iter().flatten().filter(|asked| asked.key == "metadata.name");
    let by_label = term.match_expressions.iter().flatten().filter(|asked| {
        let values = asked.values.as_deref().unwrap_or_default();
        let is_selected = values.len() == 1 && values.first().map(String::as_str) == selected;
        asked.key == HOSTNAME || is_selected
    });
    let mut named = by_field.chain(by_label).filter(|asked| asked.operator == "In");
    named.next().and_then(|asked| asked.values.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn nodes(terms: Value, selected: Option<&str>) -> Option<Vec<String>> {
        let volume =
            VolumeRow { terms: serde_json::from_value(terms).unwrap(), ..VolumeRow::default() };
        nodes_of(&volume, selected).map(|nodes| nodes.into_iter().collect())
    }

    fn label(key: &str, values: &[&str]) -> Value {
        json!({"matchExpressions": [{"key": key, "operator": "In", "values": values}]})
    }

    #[test]
    fn volume_of_a_zone_lies_on_no_node() {
        let zone = label("topology.kubernetes.io/zone", &["eu-1a"]);
        let region = label("topology.kubernetes.io/region", &["eu-1"]);
        assert_eq!(nodes(json!([zone]), Some("node-1")), None);
        assert_eq!(nodes(json!([region]), None), None);
        assert_eq!(nodes(Value::Null, Some("node-1")), None);
        assert_eq!(nodes(json!([]), Some("node-1")), None);
    }

    #[test]
    fn local_volume_lies_on_its_node() {
        let local = label(HOSTNAME, &["node-1"]);
        assert_eq!(nodes(json!([local]), None), Some(vec!["node-1".to_owned()]));
        let field = json!({"matchFields":
            [{"key": "metadata.name", "operator": "In", "values": ["node-2"]}]});
        assert_eq!(nodes(json!([field]), None), Some(vec!["node-2".to_owned()]));
        let driver = label("topology.topolvm.io/node", &["node-3"]);
        assert_eq!(nodes(json!([driver]), Some("node-3")), Some(vec!["node-3".to_owned()]));
        assert_eq!(nodes(json!([driver]), None), None, "nothing says that this is a node");
    }

    #[test]
    fn volume_that_one_term_lets_others_reach_lies_on_no_node() {
        let either = json!([label(HOSTNAME, &["node-1"]), label("zone", &["eu-1a"])]);
        assert_eq!(nodes(either, None), None);
        let both = json!([{"matchExpressions": [
            {"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["eu-1a"]},
            {"key": HOSTNAME, "operator": "In", "values": ["node-1"]},
        ]}]);
        assert_eq!(nodes(both, None), Some(vec!["node-1".to_owned()]), "both must match");
    }
}
