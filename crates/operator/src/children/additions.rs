//! The variables, volumes and sidecars of `spec.podTemplate`.

use planner::crd::PodTemplateSpec;
use serde::Serialize;
use serde_json::{Value, json};

/// Adds them to the specification of a pod, whose first container is Holdfast's.
pub(super) fn add_to_pod(given: &PodTemplateSpec, pod: &mut Value) {
    add_to_container(given, &mut pod["containers"][0]);
    append(pod, "volumes", &given.volumes);
    // As native sidecars, they keep no Job from ending, and a proxy outlives the last backup.
    for sidecar in &given.sidecars {
        let mut sidecar = json!(sidecar);
        sidecar["restartPolicy"] = json!("Always");
        append(pod, "initContainers", [sidecar]);
    }
}

/// Adds variables and mounts to a container that runs Holdfast.
pub(super) fn add_to_container(given: &PodTemplateSpec, container: &mut Value) {
    append(container, "env", &given.env);
    append(container, "volumeMounts", &given.volume_mounts);
}

/// Appends to a list. Without items the object stays as it is, and so does its digest.
pub(super) fn append(object: &mut Value, list: &str, items: impl IntoIterator<Item: Serialize>) {
    for item in items {
        match object[list].as_array_mut() {
            Some(list) => list.push(json!(item)),
            None => object[list] = json!([item]),
        }
    }
}
