//! The state of the model: the objects of Kubernetes, the disks, and the cluster of members.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use super::store::Store;

pub(super) const CLUSTERS: &str = "raftclusters";
pub(super) const SETS: &str = "statefulsets";
pub(super) const PODS: &str = "pods";
pub(super) const CLAIMS: &str = "persistentvolumeclaims";
pub(super) const BUDGETS: &str = "poddisruptionbudgets";
pub(super) const VOLUMES: &str = "persistentvolumes";

/// All ordinals that the user asks for.
pub(super) const ORDINALS: std::ops::Range<u32> = 0..5;

/// How much room a disk has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Space {
    Full,
    Short,
    #[default]
    Plenty,
}

/// The contents of a volume.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Disk {
    pub(super) member: Option<u64>,
    pub(super) space: Space,
    pub(super) is_damaged: bool,
    /// The lost cluster that `member` belongs to, if it is not the present one.
    pub(super) former: Option<u64>,
    /// Whether no pod can ever mount it again.
    pub(super) is_gone: bool,
}

impl Disk {
    /// Returns whether a member of the present cluster could start with it.
    pub(super) fn has(&self, id: u64) -> bool {
        self.member == Some(id) && self.former.is_none() && !self.is_damaged && !self.is_gone
    }
}

/// An entry of the member list.
#[derive(Clone, Copy, Debug)]
pub(super) struct Listed {
    pub(super) ordinal: u32,
    pub(super) is_learner: bool,
    pub(super) has_started: bool,
}

/// What a seed chooses once.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Platform {
    /// Whether only one node reaches each volume.
    pub(super) has_local_volumes: bool,
    /// Whether file systems grow only when a pod mounts them.
    pub(super) grows_offline: bool,
    /// Whether a quota has room for no further pod beside the wanted ones.
    pub(super) has_tight_quota: bool,
    /// Whether only the nodes of one zone reach each volume, unless it is local.
    pub(super) has_zones: bool,
    /// Whether volumes exist before their claims.
    pub(super) has_static_volumes: bool,
    /// Whether a policy refuses every change of the PodDisruptionBudget.
    pub(super) refuses_budgets: bool,
    /// Memory that all pods together may request, in bytes.
    pub(super) memory_quota: Option<u64>,
}

/// Faults that end by themselves.
#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    pub(super) crashing: BTreeSet<u32>,
    pub(super) unschedulable: BTreeSet<u32>,
    pub(super) refuses_pods: bool,
    pub(super) unmounted: BTreeSet<u32>,
    pub(super) silent_nodes: BTreeSet<String>,
    /// Ordinals whose files Velero still restores. They are lost if the pod goes.
    pub(super) filling: BTreeSet<u32>,
    /// Whether a sidecar keeps all pods from being ready.
    pub(super) has_crashed_sidecars: bool,
    /// Whether a node is drained whenever the operator is about to stop a pod.
    pub(super) drains: bool,
}

#[derive(Default)]
pub(super) struct World {
    pub(super) now: Timestamp,
    /// Objects by the plural of their kind, and their name.
    pub(super) objects: BTreeMap<(String, String), Value>,
    /// Changes that the caches have not seen: kind, object, and whether it is gone.
    pub(super) changes: Vec<(String, Value, bool)>,
    /// The disk of each ordinal whose claim is bound.
    pub(super) disks: BTreeMap<u32, Disk>,
    pub(super) members: BTreeMap<u64, Listed>,
    pub(super) leader: Option<u64>,
    pub(super) cluster_id: u64,
    pub(super) store: Store,
    /// Nodes that are off for good.
    pub(super) dead_nodes: BTreeSet<String>,
    /// The operator's token that each pod read when it started.
    pub(super) tokens: BTreeMap<u32, Option<String>>,
    pub(super) term: u64,
    pub(super) platform: Platform,
    pub(super) faults: Faults,
    counter: u64,
}

pub(super) fn pod_name(ordinal: u32) -> String {
    format!("demo-{ordinal}")
}

pub(super) fn claim_name(ordinal: u32) -> String {
    format!("data-demo-{ordinal}")
}

pub(super) fn is_deleting(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

pub(super) fn owners(object: &Value) -> Vec<Value> {
    object["metadata"]["ownerReferences"].as_array().cloned().unwrap_or_default()
}

/// Applies a JSON merge patch.
pub(super) fn merge(target: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else { return *target = patch.clone() };
    if !target.is_object() {
        *target = json!({});
    }
    for (name, value) in fields {
        match value.is_null() {
            true => drop(target.as_object_mut().unwrap().remove(name)),
            false => merge(&mut target[name], value),
        }
    }
}

impl World {
    pub(super) fn number(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    pub(super) fn get(&self, kind: &str, name: &str) -> Option<&Value> {
        self.objects.get(&(kind.to_owned(), name.to_owned()))
    }

    pub(super) fn pod(&self, ordinal: u32) -> Option<&Value> {
        self.get(PODS, &pod_name(ordinal))
    }

    pub(super) fn claim(&self, ordinal: u32) -> Option<&Value> {
        self.get(CLAIMS, &claim_name(ordinal))
    }

    pub(super) fn volume_name(&self, ordinal: u32) -> Option<&str> {
        self.claim(ordinal)?["spec"]["volumeName"].as_str()
    }

    /// Returns how many seconds ago an object was created.
    pub(super) fn age(&self, object: &Value) -> i64 {
        let created = object["metadata"]["creationTimestamp"].as_str().unwrap();
        self.now.duration_since(created.parse().unwrap()).as_secs()
    }

    /// Returns a text in a Secret.
    pub(super) fn secret(&self, name: &str, key: &str) -> Option<String> {
        let secret = serde_json::from_value(self.get("secrets", name)?.clone()).unwrap();
        crate::certificates::text(&secret, key)
    }

    pub(super) fn cluster(&self) -> &Value {
        self.get(CLUSTERS, "demo").unwrap()
    }

    /// Creates or replaces an object, and keeps the metadata that the API server owns.
    pub(super) fn put(&mut self, kind: &str, name: &str, mut object: Value) {
        let number = self.number().to_string();
        let before = self.get(kind, name);
        let mut own = json!({"name": name, "uid": number, "resourceVersion": number,
            "creationTimestamp": self.now.to_string(), "generation": 1});
        if let Some(before) = before {
            if *before == object {
                return;
            }
            let (old, is_edited) = (&before["metadata"], before["spec"] != object["spec"]);
            own["generation"] = json!(old["generation"].as_u64().unwrap() + u64::from(is_edited));
            for field in ["uid", "creationTimestamp"] {
                own[field] = old[field].clone();
            }
        }
        if !["nodes", "storageclasses", VOLUMES].contains(&kind) {
            own["namespace"] = json!("shop");
        }
        merge(&mut object["metadata"], &own);
        if kind != CLUSTERS {
            self.changes.push((kind.to_owned(), object.clone(), false));
        }
        self.objects.insert((kind.to_owned(), name.to_owned()), object);
    }

    pub(super) fn patch(&mut self, kind: &str, name: &str, patch: &Value) {
        if let Some(mut object) = self.get(kind, name).cloned() {
            merge(&mut object, patch);
            self.put(kind, name, object);
        }
    }

    /// Deletes an object. Pods and claims stay until their controllers remove them.
    pub(super) fn delete(&mut self, kind: &str, name: &str) {
        if ![PODS, CLAIMS].contains(&kind) {
            return self.remove(kind, name);
        }
        if !self.get(kind, name).is_some_and(is_deleting) {
            let now = self.now.to_string();
            self.patch(kind, name, &json!({"metadata": {"deletionTimestamp": now}}));
        }
    }

    pub(super) fn remove(&mut self, kind: &str, name: &str) {
        let object = self.objects.remove(&(kind.to_owned(), name.to_owned()));
        if kind == "nodes" {
            self.faults.silent_nodes.remove(name);
        }
        self.changes.extend(object.map(|object| (kind.to_owned(), object, true)));
    }
}
