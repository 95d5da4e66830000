//! Rows about storage: what a volume claim reports about its size, and what a StorageClass allows.

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, PersistentVolumeClaimStatus};
use k8s_openapi::api::storage::v1::StorageClass;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt as _;
use planner::crd::in_bytes;
use planner::observed::{ObservedStorage, RefusedSize, Resize};

use super::row::{Row, one_line};
use crate::names::ours;

/// A StorageClass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClassRow {
    /// Whether its volumes can grow.
    pub(crate) is_expandable: bool,
    /// Whether someone creates its volumes beforehand, and no driver does on demand.
    pub(crate) is_static: bool,
    /// Whether claims that name no class get this one.
    pub(crate) is_default: bool,
    /// Whether a claim gets its volume only when a pod uses it.
    pub(crate) waits_for_pod: bool,
}

impl Row<StorageClass> for ClassRow {
    fn of(class: &StorageClass) -> Option<ClassRow> {
        let is_true = |key: &str| class.annotations().get(key).is_some_and(|it| it == "true");
        Some(ClassRow {
            is_expandable: class.allow_volume_expansion.unwrap_or_default(),
            waits_for_pod: class.volume_binding_mode.as_deref() == Some("WaitForFirstConsumer"),
            is_static: class.provisioner == "kubernetes.io/no-provisioner",
            is_default: is_true("storageclass.kubernetes.io/is-default-class")
                || is_true("storageclass.beta.kubernetes.io/is-default-class"),
        })
    }
}

/// Returns what a claim reports about its size. It does not know whether its class allows growth.
pub(super) fn storage_of(claim: &PersistentVolumeClaim) -> ObservedStorage {
    let spec = claim.spec.as_ref();
    let requests = spec.and_then(|spec| spec.resources.as_ref()?.requests.as_ref());
    let note = |key: &str| claim.annotations().get(&ours(key));
    let refused = note("refused-size")
        .and_then(|size| in_bytes(size))
        .map(|size| RefusedSize { size, why: note("refusal").cloned().unwrap_or_default() });
    // Provisioners name a volume after the UID of the claim for which they create it.
    let volume = spec.and_then(|spec| spec.volume_name.as_ref()).filter(|name| !name.is_empty());
    let uid = claim.uid().unwrap_or_default();
    ObservedStorage {
        is_static: volume.is_some_and(|name| !name.ends_with(&format!("-{uid}"))),
        requested: requests.and_then(|sizes| in_bytes(&sizes.get("storage")?.0)),
        class: spec.and_then(|spec| spec.storage_class_name.clone()),
        created: claim.metadata.creation_timestamp.as_ref().map(|created| created.0),
        is_expandable: None,
        is_class_missing: false,
        is_nearly_full: false,
        resize: claim.status.as_ref().map(resize).unwrap_or_default(),
        refused,
    }
}

fn resize(status: &PersistentVolumeClaimStatus) -> Resize {
    let condition = |kinds: &[&str]| {
        let mut found = status.conditions.iter().flatten();
        found.find(|found| found.status == "True" && kinds.contains(&found.type_.as_str()))
    };
    let error = condition(&["ControllerResizeError", "NodeResizeError"]);
    let why = error.and_then(|error| error.message.as_deref()).map(one_line);
    let allocated = status.allocated_resource_statuses.as_ref();
    let state = allocated.and_then(|states| states.get("storage")).map(String::as_str);
    if matches!(state, Some("ControllerResizeInfeasible" | "NodeResizeInfeasible")) {
        let unknown = || "the storage driver gives no reason".to_owned();
        return Resize::Infeasible(why.unwrap_or_else(unknown));
    }
    let pending = condition(&["FileSystemResizePending"]);
    match pending.and_then(|pending| pending.last_transition_time.as_ref()) {
        Some(Time(since)) => Resize::AwaitsNode(*since),
        None => why.map_or(Resize::Quiet, Resize::Failing),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn observed(status: Value) -> Resize {
        let claim = json!({"metadata": {}, "status": status});
        storage_of(&serde_json::from_value(claim).unwrap()).resize
    }

    #[test]
    fn progress_of_a_claim_is_read_from_its_status() {
        let condition = |kind: &str| {
            json!([{"type": kind, "status": "True", "message": "no\nspace",
                "lastTransitionTime": "2026-01-01T00:00:00Z"}])
        };
        assert_eq!(observed(json!({})), Resize::Quiet);
        assert_eq!(observed(json!({"conditions": condition("Resizing")})), Resize::Quiet);
        let failing = observed(json!({"conditions": condition("ControllerResizeError")}));
        assert_eq!(failing, Resize::Failing("no space".to_owned()));
        let since = "2026-01-01T00:00:00Z".parse().unwrap();
        let pending = observed(json!({"conditions": condition("FileSystemResizePending")}));
        assert_eq!(pending, Resize::AwaitsNode(since));
        let infeasible = observed(json!({"conditions": condition("ControllerResizeError"),
            "allocatedResourceStatuses": {"storage": "ControllerResizeInfeasible"}}));
        assert_eq!(infeasible, Resize::Infeasible("no space".to_owned()));
    }

    #[test]
    fn refused_size_is_read_from_the_annotations() {
        let claim = json!({"metadata": {"annotations": {
                ours("refused-size"): "16Gi", ours("refusal"): "full"}},
            "spec": {"storageClassName": "fast", "resources": {"requests": {"storage": "8Gi"}}}});
        let observed = storage_of(&serde_json::from_value(claim).unwrap());
        assert_eq!((observed.requested, observed.class.as_deref()), (Some(8 << 30), Some("fast")));
        assert_eq!(observed.refused, Some(RefusedSize { size: 16 << 30, why: "full".to_owned() }));
    }
}
