//! The init container that fills the first volume from a snapshot file or another repository.
//!
//! The pod template has it only until the cluster's ID is in the status, and the StatefulSet has
//! one pod until then. So the source is read once, and no member gets its credentials.

use planner::Capability;
use planner::crd::{RaftCluster, RestoreSpec};
use planner::observed::{Audience, Ordinal};
use serde_json::{Value, json};

use super::additions::{add_to_container, append};
use super::backup;
use super::revert::RESULT_PATH;
use crate::names::{ClusterContext, source};

/// Mount path of the volume with a snapshot file.
const SNAPSHOT_PATH: &str = "/var/lib/holdfast-backups";

/// The flags of the member that the restore needs too.
const SHARED_FLAGS: [&str; 5] = [
    "--name=",
    "--data-dir=",
    "--initial-advertise-peer-urls=",
    "--initial-cluster-token=",
    "--storage-format=",
];

/// Returns `spec.restore` if the first pod has yet to restore it.
pub(crate) fn pending(cluster: &RaftCluster) -> Option<&RestoreSpec> {
    // It would begin a cluster, so all volumes that may hold one must have answered.
    let is_due = cluster
        .status
        .as_ref()
        .is_none_or(|status| status.cluster_id.is_none() && status.volumes.unchecked.is_empty());
    cluster.spec.restore.as_ref().filter(|it| it.outside_source().is_some() && is_due)
}

/// Adds the container to the specification of a member's pod, after its sidecars.
pub(super) fn add_to_pod(cluster: &RaftCluster, context: &ClusterContext, pod: &mut Value) {
    let Some(restore) = pending(cluster) else { return };
    let member = pod["containers"][0].clone();
    let mut container = json!({
        "name": "restore",
        "terminationMessagePolicy": "FallbackToLogsOnError",
        // The pod's name, and its volume.
        "env": [member["env"][0]],
        "volumeMounts": [member["volumeMounts"][0]],
    });
    for field in ["image", "imagePullPolicy", "resources", "securityContext"] {
        container[field] = member[field].clone();
    }
    for (volume, mut mount) in read_source(restore, context, &mut container) {
        (mount["name"], mount["readOnly"]) = (add_volume(pod, volume), json!(true));
        append(&mut container, "volumeMounts", [mount]);
    }
    // With this list, the command fails in every other pod.
    let url = context.peer_url(Ordinal(0), source(cluster, Audience::Peer));
    let first = format!("--initial-cluster={}={url}", Ordinal(0).pod_name(&context.name));
    let flags = member["args"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let shared = flags.filter(|flag| SHARED_FLAGS.iter().any(|start| flag.starts_with(start)));
    append(&mut container, "args", shared.chain([&first, "--if-no-data"]));
    if !Capability::RestoreReports.is_missing_in(&cluster.spec.version) {
        append(&mut container, "args", [&format!("--output-file={RESULT_PATH}"), "-o=json"]);
    }
    add_to_container(&cluster.spec.pod_template, &mut container);
    append(pod, "initContainers", [container]);
}

/// Gives the container the command that reads the source. Returns its volumes with their mounts.
fn read_source(
    restore: &RestoreSpec,
    context: &ClusterContext,
    container: &mut Value,
) -> Vec<(Value, Value)> {
    let Some(repository) = restore.repository.as_ref().map(|it| it.as_backup()) else {
        let url = restore.snapshot.as_deref().unwrap_or_default();
        let (claim, path) = url.trim_start_matches("pvc://").split_once('/').unwrap_or_default();
        append(container, "args", ["snapshot", "restore", &format!("{SNAPSHOT_PATH}/{path}")]);
        let volume = json!({"name": "snapshot", "persistentVolumeClaim": {"claimName": claim}});
        return vec![(volume, json!({"mountPath": SNAPSHOT_PATH}))];
    };
    let other = ClusterContext {
        name: restore.cluster.clone().unwrap_or_else(|| context.name.clone()),
        namespace: restore.namespace.clone().unwrap_or_else(|| context.namespace.clone()),
        ..context.clone()
    };
    let selection = [
        ("history", restore.history.clone()),
        ("cluster-id", restore.cluster_id.clone()),
        ("time", restore.time.as_ref().map(|time| time.0.to_string())),
        ("revision", restore.revision.clone()),
        ("snapshot", restore.backup.clone()),
        ("accept-loss", restore.accept_loss.then(|| "true".to_owned())),
    ];
    let flags = selection.into_iter().filter_map(|(flag, it)| Some(format!("--{flag}={}", it?)));
    append(container, "args", ["backup", "restore"]);
    append(container, "args", backup::repository_arguments(&repository, &other));
    append(container, "args", flags);
    append(container, "env", backup::environment(&repository));
    backup::volumes(&repository)
}

/// Adds a volume beside those of the cluster's own backups, and returns its name.
fn add_volume(pod: &mut Value, mut volume: Value) -> Value {
    if let Some(claim) = volume.get_mut("persistentVolumeClaim") {
        // The kubelet does not start a pod that has the same claim twice.
        let is_same = |it: &&Value| it["persistentVolumeClaim"]["claimName"] == claim["claimName"];
        if let Some(same) = pod["volumes"].as_array().into_iter().flatten().find(is_same) {
            return same["name"].clone();
        }
        // It then leaves the owners of the files alone.
        claim["readOnly"] = json!(true);
    }
    let name = json!(format!("holdfast-source-{}", volume["name"].as_str().unwrap_or_default()));
    volume["name"] = name.clone();
    append(pod, "volumes", [volume]);
    name
}
