//! Observes pods, and asks each process for its state.

use std::collections::BTreeMap;

use anyhow::Result;
use etcd_api::holdfast::StateResponse;
use futures_util::future::join_all;
use kube::Client;
use planner::crd::RaftCluster;
use planner::observed::{ClusterId, Domain, LogReport, MemberId, Membership, ObservedPod, Ordinal};

use super::credentials;
use crate::cache::{Caches, error_line};
use crate::errors::describe;
use crate::members::recover::log_report;
use crate::members::{Dialer, Member, TlsFailure};
use crate::names::Site;

/// The observed pods.
#[derive(Default)]
pub(super) struct Pods {
    pub(super) observed: BTreeMap<Ordinal, ObservedPod>,
    /// Connections to the pods that answer.
    pub(super) members: BTreeMap<Ordinal, Member>,
    /// Version of each pod.
    pub(super) versions: BTreeMap<Ordinal, String>,
    /// What members with data report about their logs.
    pub(super) reports: BTreeMap<Ordinal, LogReport>,
}

/// Observes the pods, and asks those that can be reached.
///
/// # Errors
///
/// If the credentials for the members cannot be read.
pub(super) async fn observe(
    client: &Client,
    caches: &Caches,
    dialer: &Dialer,
    cluster: &RaftCluster,
    site: &Site,
) -> Result<Pods> {
    let mut pods = Pods::default();
    let mut addresses = BTreeMap::new();
    for (name, row) in caches.pods.of_cluster(site) {
        let Some(ordinal) = Ordinal::of_pod(&name, &site.name) else { continue };
        let domain = domain(caches, cluster, row.observed.node.as_deref());
        pods.observed.insert(ordinal, ObservedPod { domain, ..row.observed });
        if let Some(version) = row.version {
            pods.versions.insert(ordinal, version);
        }
        if let Some(address) = row.address {
            addresses.insert(ordinal, address);
        }
    }
    let access = credentials::needed(caches, cluster, site);
    let fetch = credentials::fetch(client, &access, site);
    let reached = dialer.dial(site, &addresses, &access, fetch).await?;
    let asked = reached.into_iter().map(|(ordinal, member)| async move {
        let state = member.state().await;
        (ordinal, member, state)
    });
    for (ordinal, member, state) in join_all(asked).await {
        let Some(observed) = pods.observed.get_mut(&ordinal) else { continue };
        match state {
            Ok(state) => {
                observed.is_restoring = state.is_restoring;
                pods.reports.extend(log_report(&state).map(|report| (ordinal, report)));
                observed.membership = membership(state);
                pods.members.insert(ordinal, member);
            }
            Err(error) => {
                tracing::debug!(error = describe(&*error), "member state request failed");
                observed.tls_error = error.downcast_ref::<TlsFailure>().map(TlsFailure::to_string);
            }
        }
    }
    Ok(pods)
}

fn membership(state: StateResponse) -> Membership {
    if state.member_id == 0 {
        return Membership::Awaiting(error_line(&state.awaiting));
    }
    Membership::Member {
        cluster_id: ClusterId(state.cluster_id),
        member_id: MemberId(state.member_id),
    }
}

/// Returns the topology domain of a node.
fn domain(caches: &Caches, cluster: &RaftCluster, node: Option<&str>) -> Domain {
    let Some(node) = node.and_then(|node| caches.nodes.named(node)) else { return Domain::Unknown };
    match node.labels.get(&cluster.spec.scheduling.topology_key) {
        Some(value) => Domain::Is(value.clone()),
        None => Domain::Unlabelled,
    }
}
