//! Builds the Kubernetes objects of a cluster. All functions are pure.
//!
//! Each object has a digest of its specification in an annotation. The digest depends on the
//! RaftCluster alone, so another operator of the same version changes nothing. If someone changes
//! an object, the operator restores it.

mod additions;
pub(crate) mod backup;
mod follow;
pub(crate) mod inherited;
mod job;
mod network_policy;
mod pod;
mod rehearsal;
pub(crate) mod restore;
pub(crate) mod revert;
mod signature;
mod stateful_set;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;

use planner::crd::RaftCluster;
use planner::observed::{Audience, Child};
use serde_json::{Value, json};

use crate::names::{CLIENT_PORT, CertificateSource, METRICS_PORT, PEER_PORT, Site, source};

pub(crate) use pod::generation;
#[cfg(test)]
pub(crate) use signature::digest_key;
pub(crate) use signature::{digest, is_owned, others, sign, signed};
pub(crate) use stateful_set::stateful_set;

/// Returns the wanted children, except for the StatefulSet and the PodDisruptionBudget.
#[must_use]
pub(crate) fn wanted(cluster: &RaftCluster, site: &Site) -> BTreeMap<Child, Value> {
    let mut wanted = BTreeMap::from([
        (Child::PeerService, peer_service(site)),
        (Child::ClientService, client_service(cluster, site)),
    ]);
    if cluster.spec.pod_template.service_account_name.is_none() {
        wanted.insert(Child::ServiceAccount, service_account(site));
    }
    for (audience, child) in
        [(Audience::Client, Child::ClientCertificate), (Audience::Peer, Child::PeerCertificate)]
    {
        if let CertificateSource::Issuer(issuer) = source(cluster, audience) {
            let (addresses, names): (Vec<String>, Vec<String>) =
                site.hosts(audience).into_iter().partition(|host| host.parse::<IpAddr>().is_ok());
            let mut spec = json!({
                "secretName": site.leaf_secret(audience),
                "secretTemplate": {"labels": site.secret_labels()},
                "issuerRef": {"name": issuer.name, "kind": issuer.kind, "group": "cert-manager.io"},
                "commonName": site.name,
                "dnsNames": names,
                "usages": ["digital signature", "key encipherment", "server auth", "client auth"],
            });
            // Many issuers refuse addresses, so only those that the user has asked for are named.
            let asked: Vec<&String> =
                addresses.iter().filter(|address| site.extra_names.contains(address)).collect();
            if !asked.is_empty() {
                spec["ipAddresses"] = json!(asked);
            }
            if !site.inherited.annotations.is_empty() {
                spec["secretTemplate"]["annotations"] = json!(site.inherited.annotations);
            }
            let name = site.leaf_secret(audience);
            let object = object(site, "cert-manager.io/v1", "Certificate", &name, ("spec", spec));
            wanted.insert(child, object);
        }
    }
    wanted.extend(network_policy::policies(cluster, site));
    wanted.extend(revert::job(cluster, site).map(|job| (Child::Revert, job)));
    wanted.extend(rehearsal::cron_job(cluster, site).map(|job| (Child::Rehearsal, job)));
    wanted
}

/// Returns the PodDisruptionBudget.
#[must_use]
pub(crate) fn budget(site: &Site, available_min: u32) -> Value {
    let spec = json!({
        "minAvailable": available_min,
        "selector": {"matchLabels": site.selector()},
        "unhealthyPodEvictionPolicy": "IfHealthyBudget",
    });
    object(site, "policy/v1", "PodDisruptionBudget", &site.name, ("spec", spec))
}

/// Returns the name of a child.
#[must_use]
pub(crate) fn child_name(site: &Site, child: Child) -> String {
    match child {
        Child::ServiceAccount | Child::ClientService | Child::NetworkPolicy => site.name.clone(),
        Child::JobNetworkPolicy => format!("{}.jobs", site.name),
        Child::PullSecret => site.pull_secret(),
        Child::PeerService => site.peer_service(),
        Child::ClientCertificate => site.shared_secret(),
        Child::PeerCertificate => site.leaf_secret(Audience::Peer),
        Child::Rehearsal => format!("{}-rehearsal", site.name),
        Child::Revert => format!("{}-revert", site.name),
    }
}

fn object(
    site: &Site,
    api_version: &str,
    kind: &str,
    name: &str,
    (key, body): (&str, Value),
) -> Value {
    json!({
        "apiVersion": api_version,
        "kind": kind,
        "metadata": metadata(site, name),
        key: body,
    })
}

/// Returns the metadata of an object that is deleted with the cluster.
#[must_use]
pub(crate) fn metadata(site: &Site, name: &str) -> Value {
    let mut metadata = json!({
        "name": name,
        "namespace": site.namespace,
        "labels": site.labels(),
        "ownerReferences": [owner(site)],
    });
    inherited::add(site, &mut metadata);
    metadata
}

/// Returns an owner reference to the `RaftCluster`.
#[must_use]
pub(crate) fn owner(site: &Site) -> Value {
    json!({
        "apiVersion": "raft.holdfast.dev/v1alpha1",
        "kind": "RaftCluster",
        "name": site.name,
        "uid": site.uid,
        "controller": true,
        "blockOwnerDeletion": true,
    })
}

fn service_account(site: &Site) -> Value {
    object(site, "v1", "ServiceAccount", &site.name, ("automountServiceAccountToken", json!(false)))
}

fn port(name: &str, port: u16) -> Value {
    json!({"name": name, "port": port, "targetPort": name, "protocol": "TCP"})
}

fn peer_service(site: &Site) -> Value {
    let spec = json!({
        "clusterIP": "None",
        // Members must find each other before they are ready.
        "publishNotReadyAddresses": true,
        "selector": site.selector(),
        "ports": [
            port("peer", PEER_PORT),
            port("client", CLIENT_PORT),
            port("metrics", METRICS_PORT),
        ],
    });
    object(site, "v1", "Service", &site.peer_service(), ("spec", spec))
}

fn client_service(cluster: &RaftCluster, site: &Site) -> Value {
    let given = &cluster.spec.service;
    let mut spec = json!({
        "type": given.r#type,
        "selector": site.selector(),
        "ports": [port("client", CLIENT_PORT)],
    });
    if !given.load_balancer_source_ranges.is_empty() {
        spec["loadBalancerSourceRanges"] = json!(given.load_balancer_source_ranges);
    }
    let mut service = object(site, "v1", "Service", &site.name, ("spec", spec));
    for (field, pairs) in [("labels", &given.labels), ("annotations", &given.annotations)] {
        for (name, value) in pairs {
            service["metadata"][field][name] = json!(value);
        }
    }
    service
}
