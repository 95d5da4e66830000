//! The StatefulSet. It starts pods in parallel, because no pod becomes ready before a quorum runs,
//! and its update strategy is `OnDelete`, because the operator decides which pod restarts.

use planner::crd::RaftCluster;
use serde_json::{Value, json};

use super::{inherited, metadata, pod};
use crate::names::ClusterContext;

/// Returns the StatefulSet, without the number of pods, which depends on the members.
#[must_use]
pub(crate) fn stateful_set(cluster: &RaftCluster, context: &ClusterContext, token: &str) -> Value {
    let storage = &cluster.spec.storage;
    let mut claim = json!({
        "accessModes": ["ReadWriteOnce"],
        "volumeMode": "Filesystem",
        "resources": {"requests": {"storage": storage.size}},
    });
    if let Some(class) = &storage.storage_class_name {
        claim["storageClassName"] = json!(class);
    }
    let mut claim_metadata = json!({"name": "data", "labels": context.selector()});
    inherited::add(context, &mut claim_metadata);
    json!({
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": metadata(context, &context.name),
        "spec": {
            "serviceName": context.peer_service(),
            "podManagementPolicy": "Parallel",
            "updateStrategy": {"type": "OnDelete"},
            "revisionHistoryLimit": 3,
            // The operator deletes volumes after their member has been removed, or Kubernetes with
            // their owner.
            "persistentVolumeClaimRetentionPolicy": {
                "whenDeleted": "Retain",
                "whenScaled": "Retain",
            },
            "selector": {"matchLabels": context.selector()},
            "template": pod::template(cluster, context, token),
            "volumeClaimTemplates": [{
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "metadata": claim_metadata,
                "spec": claim,
            }],
        },
    })
}
