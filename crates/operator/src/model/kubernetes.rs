//! The model's controllers: garbage collector, StatefulSet, scheduler, storage driver and kubelet.

use k8s_openapi::jiff::SignedDuration;
use serde_json::{Value, json};

use super::nodes::{HOSTNAME, ZONE};
use super::world::{
    CLAIMS, Disk, ORDINALS, PODS, SETS, Space, VOLUMES, World, claim_name, is_deleting, merge,
    owners, pod_name,
};
use crate::children::digest;

/// Returns the claim for backups that a pod mounts.
pub(super) fn backup_claim(pod: &Value) -> Option<&str> {
    let mut volumes = pod["spec"]["volumes"].as_array()?.iter();
    volumes.find_map(|it| it["persistentVolumeClaim"]["claimName"].as_str())
}

impl World {
    pub(super) fn install(&mut self) {
        for ordinal in ORDINALS {
            for pool in ["a", "b"] {
                self.add_node(pool, &ordinal.to_string());
            }
        }
        self.put("secrets", "root", json!({"data": {"password": "b25l"}}));
        for class in ["slow", "fast"] {
            let object = json!({"provisioner": "example.com/disk", "allowVolumeExpansion": true});
            self.put("storageclasses", class, object);
        }
        for claim in ["backups", "spare"] {
            self.put(CLAIMS, claim, json!({"spec": {"volumeName": claim}}));
        }
    }

    /// Lets ten seconds pass.
    pub(super) fn tick(&mut self) {
        self.now += SignedDuration::from_secs(10);
        self.run_nodes();
        self.collect_garbage();
        self.run_set();
        for ordinal in ORDINALS {
            self.schedule(ordinal);
            self.resize(ordinal, !self.platform.grows_offline && self.has_mounted(ordinal));
        }
        self.run_members();
        for ordinal in ORDINALS {
            self.report(ordinal);
        }
    }

    /// Returns whether the pod at an ordinal is on a node and stays. It then keeps its claims.
    pub(super) fn has_node(&self, ordinal: u32) -> bool {
        self.pod(ordinal).is_some_and(|it| !is_deleting(it) && it["spec"]["nodeName"].is_string())
    }

    /// Returns whether the pod at an ordinal has its volume, on a node that works.
    pub(super) fn has_mounted(&self, ordinal: u32) -> bool {
        self.has_node(ordinal)
            && !self.is_on_silent_node(ordinal)
            && !self.faults.unmounted.contains(&ordinal)
            && self.disks.get(&ordinal).is_some_and(|disk| !disk.is_gone)
    }

    pub(super) fn is_mounted(&self, claim: &str) -> bool {
        let mounts = |at| self.has_node(at) && self.pod(at).and_then(backup_claim) == Some(claim);
        ORDINALS.into_iter().any(mounts)
    }

    fn collect_garbage(&mut self) {
        let uids = Vec::from_iter(self.objects.values().map(|it| &it["metadata"]["uid"]));
        let orphaned = self.objects.iter().filter_map(|(key, object)| {
            let all = object["metadata"]["ownerReferences"].as_array()?;
            let left = Vec::from_iter(all.iter().filter(|it| uids.contains(&&it["uid"])));
            (left.len() < all.len())
                .then(|| (key.clone(), json!({"metadata": {"ownerReferences": left}})))
        });
        for ((kind, name), patch) in Vec::from_iter(orphaned) {
            match owners(&patch).is_empty() {
                true => self.delete(&kind, &name),
                false => self.patch(&kind, &name, &patch),
            }
        }
        for ordinal in ORDINALS {
            if self.pod(ordinal).is_some_and(is_deleting) && !self.is_on_silent_node(ordinal) {
                self.remove(PODS, &pod_name(ordinal));
            }
            if self.pod(ordinal).is_none() && self.faults.filling.remove(&ordinal) {
                self.disks.entry(ordinal).and_modify(|disk| disk.member = None);
            }
            if self.claim(ordinal).is_some_and(is_deleting) && self.node_of(ordinal).is_none() {
                self.remove_volume(ordinal);
            }
        }
        if self.get(CLAIMS, "backups").is_some_and(is_deleting) && !self.is_mounted("backups") {
            self.remove(CLAIMS, "backups");
        }
    }

    pub(super) fn remove_volume(&mut self, ordinal: u32) {
        let volume = self.volume_name(ordinal).unwrap_or_default().to_owned();
        self.remove(VOLUMES, &volume);
        self.remove(CLAIMS, &claim_name(ordinal));
        self.disks.remove(&ordinal);
    }

    fn run_set(&mut self) {
        let Some(set) = self.get(SETS, "demo") else { return };
        let generation = &set["metadata"]["generation"];
        if set["status"]["observedGeneration"] != *generation {
            let revision = digest(&set["spec"]["template"]);
            let status = json!({"observedGeneration": generation, "updateRevision": revision});
            self.patch(SETS, "demo", &json!({"status": status}));
        }
        for ordinal in ORDINALS {
            let set = self.get(SETS, "demo").unwrap();
            let is_wanted = Some(ordinal.into()) < set["spec"]["replicas"].as_u64();
            if !is_wanted || (self.pod(ordinal).is_some() && self.claim(ordinal).is_some()) {
                continue;
            }
            let mut pod = set["spec"]["template"].clone();
            let labels = json!({"controller-revision-hash": set["status"]["updateRevision"]});
            merge(&mut pod, &json!({"metadata": {"labels": labels}}));
            if self.claim(ordinal).is_none() {
                let claim = set["spec"]["volumeClaimTemplates"][0].clone();
                self.put(CLAIMS, &claim_name(ordinal), claim);
            }
            if self.pod(ordinal).is_none()
                && self.admits(&pod)
                && self.has_room(&pod_name(ordinal), &pod)
            {
                self.put(PODS, &pod_name(ordinal), pod);
            }
        }
    }

    /// Returns whether the claim and the Secrets of a pod exist.
    pub(super) fn can_mount(&self, pod: &Value) -> bool {
        let users = [&pod["spec"]["volumes"], &pod["spec"]["containers"][0]["env"]];
        !users.iter().any(|it| it.to_string().contains("typo"))
            && backup_claim(pod)
                .is_none_or(|it| self.get(CLAIMS, it).is_some_and(|it| !is_deleting(it)))
    }

    pub(super) fn can_provision(&self, claim: &Value) -> bool {
        self.get("storageclasses", claim["spec"]["storageClassName"].as_str().unwrap()).is_some()
    }

    fn schedule(&mut self, ordinal: u32) {
        let (Some(pod), Some(claim)) = (self.pod(ordinal), self.claim(ordinal)) else { return };
        if self.node_of(ordinal).is_some()
            || self.faults.unschedulable.contains(&ordinal)
            || !self.can_provision(claim)
            || !self.can_mount(pod)
        {
            return;
        }
        let Some(node) = self.node_for(ordinal, pod, true).filter(|node| !self.is_silent(node))
        else {
            return;
        };
        let has_token =
            pod["metadata"]["annotations"][crate::names::ours("operator-token")].is_string();
        let token = if has_token { self.secret("demo-operator-token", "token") } else { None };
        if has_token && token.is_none() {
            return;
        }
        let uid = claim["metadata"]["uid"].as_str().unwrap().to_owned();
        self.tokens.insert(ordinal, token);
        if !self.disks.contains_key(&ordinal) {
            let name = if self.platform.has_static_volumes {
                format!("disk{uid}")
            } else {
                format!("pvc-{uid}")
            };
            let tied = |key: &str, value: &str| {
                let only = json!({"key": key, "operator": "In", "values": [value]});
                let term = json!({"matchExpressions": [only]});
                json!({"metadata": {"labels": {key: value}},
                    "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}})
            };
            let volume = if self.platform.has_local_volumes {
                tied(HOSTNAME, &node)
            } else if self.platform.has_zones {
                tied(ZONE, &ordinal.to_string())
            } else {
                json!({})
            };
            self.put(VOLUMES, &name, volume);
            self.patch(CLAIMS, &claim_name(ordinal), &json!({"spec": {"volumeName": name}}));
            self.disks.insert(ordinal, Disk::default());
        }
        self.patch(PODS, &pod_name(ordinal), &json!({"spec": {"nodeName": node}}));
        self.resize(ordinal, true);
    }

    fn resize(&mut self, ordinal: u32, is_possible: bool) {
        let Some(claim) = self.claim(ordinal) else { return };
        let asked = &claim["spec"]["resources"]["requests"];
        if !self.disks.contains_key(&ordinal) || *asked == claim["status"]["capacity"] {
            return;
        }
        if is_possible {
            let grown = json!({"status": {"capacity": asked, "conditions": null}});
            self.patch(CLAIMS, &claim_name(ordinal), &grown);
            self.disks.get_mut(&ordinal).unwrap().space = Space::Plenty;
        } else if claim["status"]["conditions"].is_null() {
            let pending = json!({"type": "FileSystemResizePending", "status": "True",
                "lastTransitionTime": self.now.to_string()});
            self.patch(CLAIMS, &claim_name(ordinal), &json!({"status": {"conditions": [pending]}}));
        }
    }

    /// Writes the status of a pod.
    fn report(&mut self, ordinal: u32) {
        let Some(pod) = self.pod(ordinal) else { return };
        let status = if self.is_on_silent_node(ordinal) {
            json!({"conditions": [{"type": "Ready", "status": "False"},
                {"type": "ContainersReady", "status": "True"}]})
        } else if self.has_node(ordinal) {
            let is_ready = self.is_ready(ordinal);
            let mut container =
                self.failure(ordinal).unwrap_or(json!({"state": {"running": {}}, "started": true}));
            merge(&mut container, &json!({"name": "holdfast", "ready": is_ready}));
            let helper = match self.faults.filling.contains(&ordinal) {
                true => json!({"running": {}}),
                false => json!({"terminated": {"exitCode": 0}}),
            };
            let helpers = json!([{"name": "restore-wait", "state": helper}]);
            let before = &pod["status"];
            if before["containerStatuses"][0] == container
                && before["initContainerStatuses"] == helpers
                && before["conditions"][1].is_null()
            {
                return;
            }
            let ready = json!({"type": "Ready", "status": if is_ready { "True" } else { "False" },
                "lastTransitionTime": self.now.to_string()});
            json!({"podIP": "127.0.0.1", "containerStatuses": [container], "conditions": [ready],
                "initContainerStatuses": helpers})
        } else {
            json!({"conditions": [{"type": "PodScheduled", "status": "False",
                "reason": "Unschedulable", "message": "no node fits"}]})
        };
        self.patch(PODS, &pod_name(ordinal), &json!({"status": status}));
    }
}
