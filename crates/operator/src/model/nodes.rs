//! The model's nodes and its autoscaler. Each ordinal has a zone, with a node in each pool.

use serde_json::{Value, json};

use super::world::{ORDINALS, PODS, VOLUMES, World, pod_name};

pub(super) const HOSTNAME: &str = "kubernetes.io/hostname";
pub(super) const ZONE: &str = "topology.kubernetes.io/zone";

/// The pool that gets a node only for a pod that waits.
pub(super) const AUTOSCALED: &str = "auto";

/// Seconds until the autoscaler has added a node. A failing container gets less time.
const SCALING_SECONDS: i64 = 90;

impl World {
    pub(super) fn add_node(&mut self, pool: &str, zone: &str) {
        let name = format!("{pool}{zone}-{}", self.number());
        let labels = json!({HOSTNAME: name, ZONE: zone, "pool": pool, "kubernetes.io/os": "linux"});
        self.put("nodes", &name, json!({"metadata": {"labels": labels}}));
    }

    fn nodes(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.objects.iter().filter(|((kind, _), _)| kind == "nodes").map(|(key, it)| (&key.1, it))
    }

    pub(super) fn node_of(&self, ordinal: u32) -> Option<&str> {
        self.pod(ordinal)?["spec"]["nodeName"].as_str()
    }

    pub(super) fn is_silent(&self, node: &str) -> bool {
        self.dead_nodes.contains(node) || self.faults.silent_nodes.contains(node)
    }

    pub(super) fn is_on_silent_node(&self, ordinal: u32) -> bool {
        self.node_of(ordinal).is_some_and(|node| self.is_silent(node))
    }

    /// Returns the only node that reaches the volume of an ordinal, if it is local.
    pub(super) fn tie(&self, ordinal: u32) -> Option<&str> {
        self.get(VOLUMES, self.volume_name(ordinal)?)?["metadata"]["labels"][HOSTNAME].as_str()
    }

    /// Returns a node for a pod. With `is_tied`, the node must reach the present volume.
    pub(super) fn node_for(&self, ordinal: u32, pod: &Value, is_tied: bool) -> Option<String> {
        let pool = &pod["spec"]["nodeSelector"]["pool"];
        let tie = if is_tied { self.tie(ordinal) } else { None };
        let is_zonal = self.platform.has_zones
            && !self.platform.has_local_volumes
            && is_tied
            && self.volume_name(ordinal).is_some();
        let zone = ordinal.to_string();
        let is_home = |node: &Value| node["metadata"]["labels"][ZONE] == zone;
        let fitting = self.nodes().filter(|(name, node)| {
            (pool.is_null() || node["metadata"]["labels"]["pool"] == *pool)
                && tie.is_none_or(|tie| tie == *name)
                && (!is_zonal || is_home(node))
        });
        fitting
            .min_by_key(|(name, node)| (self.is_silent(name), !is_home(node)))
            .map(|(name, _)| name.clone())
    }

    /// Reports the nodes, removes the pods of those that are given up, and runs the autoscaler.
    pub(super) fn run_nodes(&mut self) {
        let changed = self.nodes().filter_map(|(name, node)| {
            let status = if self.is_silent(name) { "Unknown" } else { "True" };
            (node["status"]["conditions"][0]["status"] != status).then(|| (name.clone(), status))
        });
        for (name, status) in Vec::from_iter(changed) {
            let ready = json!({"type": "Ready", "status": status});
            self.patch("nodes", &name, &json!({"status": {"conditions": [ready]}}));
        }
        for ordinal in ORDINALS {
            let Some(pod) = self.pod(ordinal) else { continue };
            if let Some(node) = self.node_of(ordinal) {
                if self.get("nodes", node).is_none_or(|node| node["spec"]["taints"].is_array()) {
                    self.remove(PODS, &pod_name(ordinal));
                }
            } else if pod["spec"]["nodeSelector"]["pool"] == AUTOSCALED
                && SCALING_SECONDS <= self.age(pod)
                && self.tie(ordinal).is_none()
                && self.node_for(ordinal, pod, true).is_none_or(|node| self.is_silent(&node))
            {
                self.add_node(AUTOSCALED, &ordinal.to_string());
            }
        }
    }

    pub(super) fn take_out_of_service(&mut self, node: &str) {
        let taint = json!({"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"});
        self.patch("nodes", node, &json!({"spec": {"taints": [taint]}}));
    }

    /// Switches a node off for good, and adds another one in its place.
    pub(super) fn kill_node(&mut self, node: &str) {
        let Some(labels) = self.get("nodes", node).map(|it| it["metadata"]["labels"].clone())
        else {
            return;
        };
        self.add_node(labels["pool"].as_str().unwrap(), labels[ZONE].as_str().unwrap());
        self.dead_nodes.insert(node.to_owned());
        for ordinal in ORDINALS {
            if self.tie(ordinal) == Some(node) {
                self.disks.get_mut(&ordinal).unwrap().is_gone = true;
            }
        }
    }
}
