//! Observes the Secrets for `spec.clients`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt as _};
use planner::crd::RaftCluster;
use planner::observed::{Audience, ObservedClientSecret};

use crate::cache::Caches;
use crate::certificates::clients;
use crate::names::{CertificateSource, ClusterContext, source};

/// Returns whether the servers have their own Secret. Those that already serve with the clients'
/// Secret keep it, so that an upgrade of the operator restarts no member.
pub(crate) fn has_server_secret(
    caches: &Caches,
    cluster: &RaftCluster,
    context: &ClusterContext,
) -> bool {
    if source(cluster, Audience::Client) != CertificateSource::Auto {
        return false;
    }
    if let Some(set) = caches.sets.get(context, &context.name) {
        return set.mounts_server_secret;
    }
    match caches.secrets.get(context, &context.shared_secret()) {
        Some(shared) => shared.is_for_client(),
        None => {
            caches.secrets.get(context, &context.server_secret()).is_some()
                || caches.pods.of_cluster(context).is_empty()
        }
    }
}

/// Returns the Secrets that were created for clients, and those of others that have a wanted name.
pub(super) async fn observe(
    client: &Client,
    caches: &Caches,
    cluster: &RaftCluster,
    context: &ClusterContext,
) -> Result<BTreeMap<String, ObservedClientSecret>> {
    let wanted = context.client_secrets(cluster);
    let authority = caches.secrets.get(context, &context.authority_secret(Audience::Client));
    let mut observed = BTreeMap::new();
    for (name, found) in caches.secrets.of_cluster(context) {
        let secret = wanted.iter().find(|secret| secret.name == name);
        observed.extend(
            clients::observed(context, &found, secret, authority.as_ref()).map(|it| (name, it)),
        );
    }
    let api: Api<Secret> = Api::namespaced(client.clone(), &context.namespace);
    for name in wanted.into_iter().map(|secret| secret.name) {
        if observed.contains_key(&name) {
            continue;
        }
        let found = api.get_metadata_opt(&name).await;
        let found = found.with_context(|| format!("cannot read Secret {name}"))?;
        // One of our own is not in the cache yet, or has lost its label.
        if found
            .is_some_and(|it| it.owner_references().iter().all(|owner| owner.uid != context.uid))
        {
            observed.insert(name, ObservedClientSecret::Foreign);
        }
    }
    Ok(observed)
}
