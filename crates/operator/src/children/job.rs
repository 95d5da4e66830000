//! What the Jobs of rehearsals and reverts have in common.
//!
//! Their pods get `spec.podTemplate` like the members, because policies apply to all pods. They
//! lack the label by which the PodDisruptionBudget, the Services and the operator count members.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Affinity, WeightedPodAffinityTerm};
use planner::crd::{InheritedMetadata, RaftCluster, RaftClusterStatus};
use planner::observed::JOB_DEADLINE_SECONDS;
use serde_json::{Value, json};

use super::{additions, backup, network_policy, pod};
use crate::names::{ClusterContext, ours};

/// What the pod has in common with that of a member.
const POD: [&str; 8] = [
    "serviceAccountName",
    "automountServiceAccountToken",
    "enableServiceLinks",
    "securityContext",
    "nodeSelector",
    "tolerations",
    "priorityClassName",
    "imagePullSecrets",
];

/// The same for its container.
const CONTAINER: [&str; 5] = ["name", "image", "imagePullPolicy", "resources", "securityContext"];

/// What the pod of a Job needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    /// Only the backups.
    Backups,
    /// Also the members.
    Members,
}

/// Returns the labels of a Job or a CronJob: those of the pod template, those of all objects of the
/// cluster, and its own.
pub(super) fn labels(
    cluster: &RaftCluster,
    context: &ClusterContext,
    own: &[(&str, &str)],
) -> BTreeMap<String, String> {
    let mut labels = context.inherited.labels.clone();
    labels.extend(cluster.spec.pod_template.metadata.labels.clone());
    labels.extend(context.labels());
    labels.extend(own.iter().map(|(name, value)| (ours(name), (*value).to_owned())));
    labels
}

/// Returns the specification of a Job that runs `holdfast` with these arguments.
pub(super) fn spec(
    (cluster, context): (&RaftCluster, &ClusterContext),
    own_labels: &[(&str, &str)],
    access: Access,
    arguments: &[String],
) -> Value {
    let given = cluster.spec.pod_template.metadata.clone();
    let InheritedMetadata { mut labels, mut annotations } = context.inherited.clone();
    labels.extend(given.labels);
    annotations.extend(given.annotations);
    if cluster.spec.network_policy.enabled {
        labels.insert(ours(network_policy::JOB_LABEL), context.name.clone());
    }
    // The proxy of a service mesh would keep the pod from ending.
    let (mesh_labels, mesh_annotations) = pod::outside_the_mesh(RaftClusterStatus::TEMPLATE);
    labels.extend(mesh_labels);
    labels.extend(own_labels.iter().map(|(name, value)| (ours(name), (*value).to_owned())));
    annotations.extend(mesh_annotations);
    let mut pod = pod(cluster, context, access);
    pod["containers"][0]["args"] = json!(arguments);
    json!({
        "activeDeadlineSeconds": JOB_DEADLINE_SECONDS,
        "template": {"metadata": {"labels": labels, "annotations": annotations}, "spec": pod},
    })
}

/// Returns the specification of a pod that runs once, beside the members.
fn pod(cluster: &RaftCluster, context: &ClusterContext, access: Access) -> Value {
    let member = pod::pod(cluster, context, "");
    let (mut pod, mut container) =
        (picked(&member, &POD), picked(&member["containers"][0], &CONTAINER));
    let is_needed = |name: &Value| match name.as_str() {
        Some("client-tls" | "operator-token") => access == Access::Members,
        Some(name) => name.starts_with("backup"),
        None => false,
    };
    let kept = |all: &Value| -> Value {
        all.as_array()
            .into_iter()
            .flatten()
            .filter(|one| is_needed(&one["name"]))
            .cloned()
            .collect()
    };
    if let Some(affinity) = &cluster.spec.pod_template.affinity {
        pod["affinity"] = json!(relaxed(affinity.clone()));
    }
    pod["restartPolicy"] = json!("Never");
    pod["volumes"] = kept(&member["volumes"]);
    container["volumeMounts"] = kept(&member["containers"][0]["volumeMounts"]);
    container["env"] = json!(cluster.spec.backup.as_ref().map(backup::environment));
    container["terminationMessagePolicy"] = json!("FallbackToLogsOnError");
    pod["containers"] = json!([container]);
    additions::add_to_pod(&cluster.spec.pod_template, &mut pod);
    pod
}

/// Turns required anti-affinity into a preference. It keeps the members apart, and would leave no
/// node for a Job where each node has a member.
fn relaxed(mut affinity: Affinity) -> Affinity {
    if let Some(apart) = &mut affinity.pod_anti_affinity {
        let required = apart.required_during_scheduling_ignored_during_execution.take();
        let terms = required.into_iter().flatten();
        apart.preferred_during_scheduling_ignored_during_execution.get_or_insert_default().extend(
            terms.map(|term| WeightedPodAffinityTerm { pod_affinity_term: term, weight: 100 }),
        );
    }
    affinity
}

/// Returns an object with some fields of another one.
fn picked(from: &Value, fields: &[&str]) -> Value {
    let there =
        fields.iter().filter_map(|field| Some(((*field).to_owned(), from.get(*field)?.clone())));
    Value::Object(there.collect())
}

#[cfg(test)]
mod tests;
