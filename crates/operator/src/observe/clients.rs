//! Observes the Secrets for `spec.clients`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt as _};
use planner::crd::{RaftCluster, client_secrets};
use planner::observed::{Audience, ObservedClientSecret};

use crate::cache::Caches;
use crate::certificates::clients;
use crate::names::Site;

/// Returns the Secrets that were created for clients, and those of others that have a wanted name.
pub(super) async fn observe(
    client: &Client,
    caches: &Caches,
    cluster: &RaftCluster,
    site: &Site,
) -> Result<BTreeMap<String, ObservedClientSecret>> {
    let mut wanted = client_secrets(&site.name, &cluster.spec.clients);
    wanted.retain(|secret| !secret.is_duplicate);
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
