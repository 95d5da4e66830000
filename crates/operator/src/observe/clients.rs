//! Observes the Secrets for `spec.clients`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt as _};
use planner::crd::RaftCluster;
use planner::observed::{Audience, ObservedClientSecret};

use crate::cache::Caches;
use crate::certificates::clients;
use crate::names::{CertificateSource, Site, source};

/// Returns whether the servers have their own Secret. Those that already serve with the clients'
/// Secret keep it, so that an upgrade of the operator restarts no member.
pub(crate) fn has_server_secret(caches: &Caches, cluster: &RaftCluster, site: &Site) -> bool {
    if source(cluster, Audience::Client) != CertificateSource::Auto {
        return false;
    }
    if let Some(set) = caches.sets.get(site, &site.name) {
        return set.mounts_server_secret;
    }
    match caches.secrets.get(site, &site.shared_secret()) {
        Some(shared) => shared.is_for_client(),
        None => {
            caches.secrets.get(site, &site.server_secret()).is_some()
                || caches.pods.of_cluster(site).is_empty()
        }
    }
}

/// Returns the Secrets that were created for clients, and those of others that have a wanted name.
pub(super) async fn observe(
    client: &Client,
    caches: &Caches,
    cluster: &RaftCluster,
    site: &Site,
) -> Result<BTreeMap<String, ObservedClientSecret>> {
    let wanted = site.client_secrets(cluster);
    let authority = caches.secrets.get(site, &site.authority_secret(Audience::Client));
    let mut observed = BTreeMap::new();
    for (name, found) in caches.secrets.of_cluster(site) {
        let secret = wanted.iter().find(|secret| secret.name == name);
        observed.extend(
            clients::observed(site, &found, secret, authority.as_ref()).map(|it| (name, it)),
        );
    }
    let api: Api<Secret> = Api::namespaced(client.clone(), &site.namespace);
    for name in wanted.into_iter().map(|secret| secret.name) {
        if observed.contains_key(&name) {
            continue;
        }
        let found = api.get_metadata_opt(&name).await;
        let found = found.with_context(|| format!("cannot read Secret {name}"))?;
        // One of our own is not in the cache yet, or has lost its label.
        if found.is_some_and(|it| it.owner_references().iter().all(|owner| owner.uid != site.uid)) {
            observed.insert(name, ObservedClientSecret::Foreign);
        }
    }
    Ok(observed)
}
