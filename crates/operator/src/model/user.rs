//! What the model's user does, and what happens to the cluster.

use fastrand::Rng;
use planner::crd::{REPLACE, in_bytes, quantity_of};
use serde_json::{Value, json};

use super::world::{
    CLAIMS, CLUSTERS, Faults, PODS, Space, World, claim_name, is_deleting, pod_name,
};

/// Kinds of edits and faults. Each seed draws its own subset.
pub(super) const KINDS: [&str; 24] = [
    "replicas",
    "sleep",
    "restart",
    "image",
    "network",
    "priority",
    "pool",
    "class",
    "size",
    "pause",
    "retention",
    "repair",
    "strategy",
    "version",
    "replace",
    "full",
    "damage",
    "crash",
    "unschedulable",
    "refusal",
    "pod-loss",
    "claim-loss",
    "backup-loss",
    "return",
];

/// More kinds, with their own random numbers, so that the known seeds stay what they are.
pub(super) const ADDITIONS: [&str; 8] =
    ["env", "volumes", "sidecars", "lifetimes", "source", "quota", "autoscaler", "auth"];

impl World {
    pub(super) fn create(&mut self, spec: &Value) {
        let object = json!({"apiVersion": "raft.holdfast.dev/v1alpha1", "kind": "RaftCluster",
            "spec": spec});
        self.put(CLUSTERS, "demo", object);
    }

    /// Creates a cluster with less memory than the storage format `Snapshots` would need.
    pub(super) fn create_first(&mut self, rng: &mut Rng) {
        let backup = json!({"url": "pvc://backups", "rehearsal": "Never"});
        self.create(&json!({
            "replicas": rng.choice([1, 3, 3, 3, 5]),
            "version": rng.choice(["0.2.0", "0.3.0", "0.3.0"]),
            "storage": {"size": "8Gi", "storageClassName": "slow",
                "retention": {"whenDeleted": rng.choice(["Retain", "Delete"])}},
            "resources": {"limits": {"memory": "1Gi"}},
            "backup": (rng.u8(..3) == 0).then_some(backup),
            "update": {"stabilizationSeconds": 0},
            "repair": {"replaceAfterSeconds": 20},
        }));
    }

    pub(super) fn edit(&mut self, spec: &Value) {
        println!("user: {spec}");
        self.patch(CLUSTERS, "demo", &json!({"spec": spec}));
    }

    pub(super) fn larger(&self) -> Value {
        let size = in_bytes(self.cluster()["spec"]["storage"]["size"].as_str().unwrap()).unwrap();
        json!({"storage": {"size": quantity_of(size + (1 << 30))}})
    }

    /// Lets something of this kind happen.
    pub(super) fn happen(&mut self, kind: &str, rng: &mut Rng) {
        let (typo, is_single) =
            (rng.bool().then_some("typo"), self.cluster()["spec"]["replicas"] == 1);
        let pods = |template: Value| json!({"podTemplate": template});
        let kept = rng.choice(["Retain", "Delete"]);
        let secret = typo.unwrap_or("proxy");
        let spec = match kind {
            "replicas" => json!({"replicas": rng.choice([1, 3, 5])}),
            "sleep" => json!({"replicas": rng.choice([0, 0, 1, 3])}),
            "restart" => pods(json!({"metadata": {"annotations": {"at": self.now.to_string()}}})),
            "image" => json!({"image": {"repository": typo}}),
            "network" => pods(json!({"metadata": {"labels": {"network": typo}}})),
            "priority" => pods(json!({"priorityClassName": typo})),
            "pool" => pods(json!({"nodeSelector": {"pool": rng.choice(["a", "b", "b", "typo"])}})),
            "class" if is_single => return,
            "class" => {
                json!({"storage": {"storageClassName": typo.or(rng.choice(["slow", "fast"]))}})
            }
            "size" => self.larger(),
            "pause" => json!({"paused": rng.bool()}),
            "retention" => {
                json!({"storage": {"retention": {"whenDeleted": kept, "whenScaled": kept}}})
            }
            "repair" => json!({"repair": {"enabled": rng.bool()}}),
            "strategy" => json!({"update": {"strategy": rng.choice(["Automatic", "Supervised"])}}),
            "version" => json!({"version": rng.choice(["0.2.0", "0.3.0"])}),
            "env" => {
                let from = json!({"secretKeyRef": {"name": secret, "key": "url"}});
                pods(json!({"env": [{"name": "HTTPS_PROXY", "valueFrom": from}]}))
            }
            "volumes" => {
                pods(json!({"volumes": [{"name": "own", "secret": {"secretName": secret}}],
                "volumeMounts": [{"name": "own", "mountPath": "/mnt"}]}))
            }
            "sidecars" => pods(json!({"sidecars": [{"name": "proxy", "image": secret}]})),
            "lifetimes" => {
                let auto = json!({"certificateDays": rng.u8(30..), "authorityDays": 365});
                json!({"tls": {"client": {"auto": auto}}})
            }
            "source" if self.cluster()["status"]["clusterID"].is_string() => return,
            "source" if !self.cluster()["spec"]["follow"].is_null() => return,
            "source" => {
                let file = json!({"snapshot": "pvc://spare/etcd.db", "repository": null});
                let other = json!({"snapshot": null, "repository": {"url": "pvc://spare"}});
                json!({"version": "0.3.0", "restore": rng.choice([file, other])})
            }
            "quota" => json!({"server": {"quotaBytes": rng.choice([64 << 20, 1 << 30])}}),
            "autoscaler" if self.platform.has_local_volumes => return,
            "autoscaler" => pods(json!({"nodeSelector": {"pool": super::nodes::AUTOSCALED}})),
            "auth" => json!({"auth": {"rootPasswordSecretRef": {"name": "root"}}}),
            fault => return self.suffer(fault, rng),
        };
        self.edit(&spec);
    }

    fn suffer(&mut self, fault: &str, rng: &mut Rng) {
        let used = self.disks.iter().filter(|(_, disk)| disk.member.is_some());
        let Some(ordinal) = rng.choice(Vec::from_iter(used.map(|(at, _)| *at))) else { return };
        let disk = self.disks.get_mut(&ordinal).unwrap();
        match fault {
            "replace" => self.replace(ordinal),
            "full" => disk.space = rng.choice([Space::Full, Space::Short]).unwrap(),
            "damage" => disk.is_damaged = true,
            "crash" | "unschedulable" | "refusal" if rng.u8(..3) == 0 => {
                self.faults = Faults::default()
            }
            "crash" => drop(self.faults.crashing.insert(ordinal)),
            "unschedulable" => {
                self.faults.unschedulable.insert(ordinal);
                self.delete(PODS, &pod_name(ordinal));
            }
            "refusal" => self.faults.refuses_pods = true,
            "pod-loss" if rng.bool() => self.stop_pods_from(0),
            "pod-loss" => self.delete(PODS, &pod_name(ordinal)),
            "claim-loss" => self.delete(CLAIMS, &claim_name(ordinal)),
            "backup-loss" => self.delete(CLAIMS, "backups"),
            other => self.have_accident(other, ordinal, rng),
        }
        println!("fault: {fault} at {ordinal}: {:?} {:?}", self.disks.get(&ordinal), self.faults);
    }

    pub(super) fn replace(&mut self, ordinal: u32) {
        let patch = json!({"metadata": {"annotations": {REPLACE: "true"}}});
        self.patch(CLAIMS, &claim_name(ordinal), &patch);
    }

    /// Corrects every mistake in the specification.
    pub(super) fn correct(&mut self) {
        let spec = self.cluster()["spec"].clone();
        let pods = json!({"priorityClassName": null, "metadata": {"labels": null}});
        self.edit(&json!({"paused": false, "image": null, "server": null, "podTemplate": pods}));
        for field in ["env", "volumes", "sidecars"] {
            if spec["podTemplate"][field].to_string().contains("typo") {
                self.edit(&json!({"podTemplate": {field: null, "volumeMounts": null}}));
            }
        }
        if !spec["restore"].is_null() {
            self.edit(&json!({"version": "0.3.0"}));
        }
        if spec["replicas"] == 0 {
            self.edit(&json!({"replicas": 3}));
        }
        if spec["storage"]["storageClassName"] == "typo" {
            self.edit(&json!({"replicas": 3, "storage": {"storageClassName": "fast"}}));
        }
        if spec["podTemplate"]["nodeSelector"]["pool"] == "typo" {
            self.edit(&json!({"podTemplate": {"nodeSelector": null}}));
        }
        if !spec["backup"].is_null() && self.get(CLAIMS, "backups").is_none_or(is_deleting) {
            self.edit(&json!({"backup": {"url": "pvc://spare"}}));
        }
    }

    /// Returns whether a volume that is in use is smaller than the specification asks.
    pub(super) fn is_growing(&self, ordinal: u32) -> bool {
        let spec = &self.cluster()["spec"];
        let is_small = |it: &Value| it["status"]["capacity"]["storage"] != spec["storage"]["size"];
        self.has_mounted(ordinal)
            && Some(ordinal.into()) < spec["replicas"].as_u64()
            && self.claim(ordinal).is_some_and(|it| !is_deleting(it) && is_small(it))
    }
}
