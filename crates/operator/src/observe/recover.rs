//! Observes what is needed to decide about members that stay away: their nodes, and the backups.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use k8s_openapi::api::core::v1::Node;

use kube::{Api, Client, ResourceExt as _};
use planner::crd::RaftClusterStatus;
use planner::observed::{ClusterId, NodeState, ObservedRecovery, is_recovery_due};

use super::Observer;
use super::survey::Survey;
use crate::cache::{HOSTNAME, nodes_of};

/// Taint of a node that somebody has switched off for good.
const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

/// Asks about the backups and reads the nodes of the members without a cache, if that can matter. A
/// node that cannot be read is unknown, and its members may return.
pub(super) async fn observe(
    observer: &Observer<'_>,
    status: &RaftClusterStatus,
    survey: &Survey,
) -> ObservedRecovery {
    let Observer { client, caches, cluster, context, now, .. } = *observer;
    let members = &survey.pods.members;
    let mut observed =
        ObservedRecovery { reports: survey.pods.reports.clone(), ..ObservedRecovery::default() };
    let is_lost = (status.recovery.is_some() || is_recovery_due(&cluster.spec, status, now))
        && !observed.reports.values().any(|report| report.has_leader);
    if !is_lost && survey.leader_report.is_none() {
        return observed;
    }
    let mut local_volumes = BTreeMap::new();
    for (name, claim) in caches.claims.of_cluster(context) {
        let Some(ordinal) = context.ordinal_of_claim(&name) else { continue };
        let pod = survey.pods.observed.get(&ordinal);
        let is_up = members.contains_key(&ordinal) || pod.is_some_and(|pod| pod.is_ready());
        if is_lost || (!is_up && status.members.iter().any(|it| it.ordinal == ordinal.0)) {
            let volume = claim.volume.as_ref().and_then(|volume| caches.volumes.named(volume));
            let lies_on =
                volume.and_then(|volume| nodes_of(&volume, claim.selected_node.as_deref()));
            local_volumes.extend(lies_on.map(|nodes| (ordinal, nodes)));
        }
    }
    let mut names = BTreeSet::from_iter(local_volumes.values().flatten());
    let silent = status.members.iter().filter(|member| member.last_seen.is_some());
    names.extend(silent.filter_map(|member| member.data_node.as_ref()));
    names.extend(status.recovery.iter().flat_map(|it| &it.empty_volume).map(|volume| &volume.node));
    let (nodes, out_of_service) = nodes(client, names).await;
    observed.nodes = nodes;
    local_volumes.retain(|_, lies_on| lies_on.is_subset(&out_of_service));
    observed.out_of_service = local_volumes.into_keys().collect();
    if is_lost
        && cluster.spec.backup.is_some()
        && let Some(cluster_id) = status.cluster_id.as_deref().and_then(ClusterId::parse)
    {
        let asked = members.values().map(|member| member.latest_backup(cluster_id));
        observed.backups = members.keys().copied().zip(join_all(asked).await).collect();
    }
    observed
}

/// Returns the states of these nodes, and the names and hostnames of those that are out of service.
async fn nodes(
    client: &Client,
    names: BTreeSet<&String>,
) -> (BTreeMap<String, NodeState>, BTreeSet<String>) {
    let nodes: Api<Node> = Api::all(client.clone());
    let (mut states, mut out_of_service) = (BTreeMap::new(), BTreeSet::new());
    for name in names {
        let state = match nodes.get_opt(name).await {
            Ok(Some(node)) => {
                // A node that has come back may still have the taint.
                if is_out_of_service(&node) && !is_ready(&node) {
                    out_of_service.extend(node.labels().get(HOSTNAME).cloned());
                    out_of_service.insert(name.clone());
                }
                if is_ready(&node) { NodeState::Ready } else { NodeState::Silent }
            }
            Ok(None) => NodeState::Absent,
            Err(error) => {
                tracing::debug!(%error, name, "node cannot be read");
                continue;
            }
        };
        states.insert(name.clone(), state);
    }
    (states, out_of_service)
}

fn is_ready(node: &Node) -> bool {
    let conditions = node.status.as_ref().and_then(|status| status.conditions.as_ref());
    let mut conditions = conditions.into_iter().flatten();
    conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

fn is_out_of_service(node: &Node) -> bool {
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_ref());
    taints.into_iter().flatten().any(|taint| taint.key == OUT_OF_SERVICE)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::fake_api::FakeApi;

    #[tokio::test]
    async fn only_a_node_that_reports_or_is_deleted_says_that_its_pods_are_gone() {
        let node = |name: &str, ready: &str, taints: Value| {
            json!({"apiVersion": "v1", "kind": "Node",
                "metadata": {"name": name, "labels": {HOSTNAME: format!("{name}.local")}},
                "spec": {"taints": taints},
                "status": {"conditions": [{"type": "Ready", "status": ready}]}})
        };
        let taint = json!([{"key": OUT_OF_SERVICE, "effect": "NoExecute"}]);
        let api = FakeApi::default()
            .with("/api/v1/nodes/a", node("a", "True", json!([])))
            .with("/api/v1/nodes/b", node("b", "Unknown", json!([])))
            .with("/api/v1/nodes/c", node("c", "Unknown", taint));
        let names = ["a", "b", "c", "d"].map(str::to_owned);
        let (states, out_of_service) = nodes(&api.client(), names.iter().collect()).await;
        let states: Vec<NodeState> = states.into_values().collect();
        let silent = NodeState::Silent;
        assert_eq!(states, [NodeState::Ready, silent, silent, NodeState::Absent]);
        assert_eq!(out_of_service, ["c", "c.local"].map(str::to_owned).into());
    }
}
