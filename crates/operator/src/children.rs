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

use crate::names::{
    CLIENT_PORT, CertificateSource, ClusterContext, METRICS_PORT, PEER_PORT, source,
};

pub(crate) use pod::generation;
#[cfg(test)]
pub(crate) use signature::digest_key;
pub(crate) use signature::{digest, is_owned, others, sign, signed};
pub(crate) use stateful_set::stateful_set;

/// Returns the wanted children, except for the StatefulSet and the PodDisruptionBudget.
#[must_use]
pub(crate) fn wanted(cluster: &RaftCluster, context: &ClusterContext) -> BTreeMap<Child, Value> {
    let mut wanted = BTreeMap::from([
        (Child::PeerService, peer_service(context)),
        (Child::ClientService, client_service(cluster, context)),
    ]);
    if cluster.spec.pod_template.service_account_name.is_none() {
        wanted.insert(Child::ServiceAccount, service_account(context));
    }
    for (audience, child) in
        [(Audience::Client, Child::ClientCertificate), (Audience::Peer, Child::PeerCertificate)]
    {
        if let CertificateSource::Issuer(issuer) = source(cluster, audience) {
            let (addresses, names): (Vec<String>, Vec<String>) = context
                .hosts(audience)
                .into_iter()
                .partition(|host| host.parse::<IpAddr>().is_ok());
            let mut spec = json!({
                "secretName": context.leaf_secret(audience),
                "secretTemplate": {"labels": context.secret_labels()},
                "issuerRef": {"name": issuer.name, "kind": issuer.kind, "group": "cert-manager.io"},
                "commonName": context.name,
                "dnsNames": names,
                "usages": ["digital signature", "key encipherment", "server auth", "client auth"],
            });
            // Many issuers refuse addresses, so only those that the user has asked for are named.
            let asked: Vec<&String> =
                addresses.iter().filter(|address| context.extra_names.contains(address)).collect();
            if !asked.is_empty() {
                spec["ipAddresses"] = json!(asked);
            }
            if !context.inherited.annotations.is_empty() {
                spec["secretTemplate"]["annotations"] = json!(context.inherited.annotations);
            }
            let name = context.leaf_secret(audience);
            let object =
                object(context, "cert-manager.io/v1", "Certificate", &name, ("spec", spec));
            wanted.insert(child, object);
        }
    }
    wanted.extend(network_policy::policies(cluster, context));
    wanted.extend(revert::job(cluster, context).map(|job| (Child::Revert, job)));
    wanted.extend(rehearsal::cron_job(cluster, context).map(|job| (Child::Rehearsal, job)));
    wanted
}

/// Returns the PodDisruptionBudget.
#[must_use]
pub(crate) fn budget(context: &ClusterContext, available_min: u32) -> Value {
    let spec = json!({
        "minAvailable": available_min,
        "selector": {"matchLabels": context.selector()},
        "unhealthyPodEvictionPolicy": "IfHealthyBudget",
    });
    object(context, "policy/v1", "PodDisruptionBudget", &context.name, ("spec", spec))
}

/// Returns the name of a child.
#[must_use]
pub(crate) fn child_name(context: &ClusterContext, child: Child) -> String {
    match child {
        Child::ServiceAccount | Child::ClientService | Child::NetworkPolicy => context.name.clone(),
        Child::JobNetworkPolicy => format!("{}.jobs", context.name),
        Child::PullSecret => context.pull_secret(),
        Child::PeerService => context.peer_service(),
        Child::ClientCertificate => context.shared_secret(),
        Child::PeerCertificate => context.leaf_secret(Audience::Peer),
        Child::Rehearsal => format!("{}-rehearsal", context.name),
        Child::Revert => format!("{}-revert", context.name),
    }
}

fn object(
    context: &ClusterContext,
    api_version: &str,
    kind: &str,
    name: &str,
    (key, body): (&str, Value),
) -> Value {
    json!({
        "apiVersion": api_version,
        "kind": kind,
        "metadata": metadata(context, name),
        key: body,
    })
}

/// Returns the metadata of an object that is deleted with the cluster.
#[must_use]
pub(crate) fn metadata(context: &ClusterContext, name: &str) -> Value {
    let mut metadata = json!({
        "name": name,
        "namespace": context.namespace,
        "labels": context.labels(),
        "ownerReferences": [owner(context)],
    });
    inherited::add(context, &mut metadata);
    metadata
}

/// Returns an owner reference to the `RaftCluster`.
#[must_use]
pub(crate) fn owner(context: &ClusterContext) -> Value {
    json!({
        "apiVersion": "raft.holdfast.dev/v1alpha1",
        "kind": "RaftCluster",
        "name": context.name,
        "uid": context.uid,
        "controller": true,
        "blockOwnerDeletion": true,
    })
}

fn service_account(context: &ClusterContext) -> Value {
    object(
        context,
        "v1",
        "ServiceAccount",
        &context.name,
        ("automountServiceAccountToken", json!(false)),
    )
}

fn port(name: &str, port: u16) -> Value {
    json!({"name": name, "port": port, "targetPort": name, "protocol": "TCP"})
}

fn peer_service(context: &ClusterContext) -> Value {
    let spec = json!({
        "clusterIP": "None",
        // Members must find each other before they are ready.
        "publishNotReadyAddresses": true,
        "selector": context.selector(),
        "ports": [
            port("peer", PEER_PORT),
            port("client", CLIENT_PORT),
            port("metrics", METRICS_PORT),
        ],
    });
    object(context, "v1", "Service", &context.peer_service(), ("spec", spec))
}

fn client_service(cluster: &RaftCluster, context: &ClusterContext) -> Value {
    let given = &cluster.spec.service;
    let mut spec = json!({
        "type": given.r#type,
        "selector": context.selector(),
        "ports": [port("client", CLIENT_PORT)],
    });
    if !given.load_balancer_source_ranges.is_empty() {
        spec["loadBalancerSourceRanges"] = json!(given.load_balancer_source_ranges);
    }
    let mut service = object(context, "v1", "Service", &context.name, ("spec", spec));
    for (field, pairs) in [("labels", &given.labels), ("annotations", &given.annotations)] {
        for (name, value) in pairs {
            service["metadata"][field][name] = json!(value);
        }
    }
    service
}
