//! Accidents beyond single pods: to nodes, to the status, to Secrets, and to the store.

use etcd_api::holdfast::FollowState;
use fastrand::Rng;
use serde_json::{Value, json};

use super::world::{CLAIMS, CLUSTERS, Disk, ORDINALS, PODS, World, claim_name, owners, pod_name};
use crate::names::ours;

/// Kinds of accidents. Each seed from 1,000 on draws its own subset.
pub(super) const ACCIDENTS: [&str; 21] = [
    "wipe",
    "majority",
    "late-mount",
    "no-mount",
    "silent-node",
    "dead-node",
    "drain",
    "budget",
    "sidecar-crash",
    "status-loss",
    "uid-loss",
    "new-claims",
    "velero",
    "swap",
    "token-loss",
    "old-password",
    "own-auth",
    "source-loss",
    "growth",
    "log-loss",
    "advice",
];

impl World {
    pub(super) fn have_accident(&mut self, kind: &str, ordinal: u32, rng: &mut Rng) {
        let node = self.node_of(ordinal).map(str::to_owned);
        match kind {
            "wipe" => self.wipe(ordinal),
            "majority" => {
                let kind = rng.choice(["wipe", "no-mount", "dead-node", "silent-node"]).unwrap();
                for (_, ordinal) in Vec::from_iter(self.voters().take(self.quorum())) {
                    self.have_accident(kind, ordinal, rng);
                }
            }
            "late-mount" => {
                self.faults.unmounted.insert(ordinal);
                self.delete(PODS, &pod_name(ordinal));
            }
            "no-mount" => {
                self.disks.entry(ordinal).and_modify(|disk| disk.is_gone = true);
                self.delete(PODS, &pod_name(ordinal));
            }
            "silent-node" => self.faults.silent_nodes.extend(node),
            "dead-node" => {
                let Some(node) = node else { return };
                self.kill_node(&node);

                match rng.u8(..3) {
                    0 => self.take_out_of_service(&node),
                    1 => self.remove("nodes", &node),
                    _ => {}
                }
            }
            "drain" => {
                self.faults.drains = true;
                self.happen("restart", rng);
            }
            "budget" => {
                self.platform.refuses_budgets = true;
                self.remove(super::world::BUDGETS, "demo");
            }
            "sidecar-crash" => self.faults.has_crashed_sidecars ^= true,
            "status-loss" => self.lose_status(),
            "uid-loss" => self.recreate(),
            "new-claims" if self.is_whole() => self.bind_new_claims(rng),
            "velero" if self.is_whole() => self.restore_files(),
            "swap" if self.is_whole() => self.swap_cluster(),
            "new-claims" | "velero" | "swap" => {}
            "token-loss" => {
                self.remove("secrets", "demo-operator-token");
                self.remove("raftusers", "app");
            }
            "old-password" | "own-auth" => {
                self.store.is_auth_enabled |= kind == "own-auth";
                self.store.root = Some(("old".to_owned(), true));
                self.store.auth_revision += 1;
            }
            "source-loss" if self.store.follow == FollowState::Following => {
                self.store.follow = FollowState::CutOff
            }
            "source-loss" => {}
            "growth" => self.store.bytes = 3 << 30,
            "log-loss" => self.store.is_log_lost = self.members.len() == 1,

            other => panic!("no such accident: {other}"),
        }
    }

    pub(super) fn wipe(&mut self, ordinal: u32) {
        self.disks
            .entry(ordinal)
            .and_modify(|it| *it = Disk { is_gone: it.is_gone, ..Disk::default() });
        self.delete(PODS, &pod_name(ordinal));
    }

    pub(super) fn lose_status(&mut self) {
        self.patch(CLUSTERS, "demo", &json!({"status": null}));
    }

    /// Returns whether all disks are those of voters that serve.
    fn is_whole(&self) -> bool {
        self.disks.keys().all(|at| self.is_lasting(*at) && self.is_ready(*at))
            && self.disks.len() == self.members.len()
    }

    /// Deletes the RaftCluster with `--cascade=orphan`, and applies its manifest again.
    pub(super) fn recreate(&mut self) {
        for ((kind, name), object) in self.objects.clone() {
            let mut left = owners(&object);
            if left.extract_if(.., |owner| owner["kind"] == "RaftCluster").count() > 0 {
                self.patch(&kind, &name, &json!({"metadata": {"ownerReferences": left}}));
            }
        }
        let spec = self.cluster()["spec"].clone();
        self.remove(CLUSTERS, "demo");
        self.create(&spec);
    }

    /// Creates an object again, with a new UID.
    fn renew(&mut self, kind: &str, name: &str, change: impl FnOnce(&mut Value)) {
        let Some(mut object) = self.get(kind, name).cloned() else { return };
        self.remove(kind, name);
        change(&mut object);
        self.put(kind, name, object);
    }

    /// The namespace is deleted. An administrator binds most retained volumes to new claims, which
    /// have no records, and applies the manifest. Some of them are mounted late.
    fn bind_new_claims(&mut self, rng: &mut Rng) {
        self.recreate();
        self.remove(super::world::SETS, "demo");
        for ordinal in ORDINALS {
            self.remove(PODS, &pod_name(ordinal));
            self.renew(CLAIMS, &claim_name(ordinal), |claim| claim["metadata"] = json!({}));
            if ordinal > 0 && rng.u8(..4) > 0 {
                self.faults.unmounted.insert(ordinal);
            }
        }
        if self.members.len() > 1 {
            self.remove_volume(0);
        }
    }

    /// Velero restores the namespace: pods that wait for their files, Secrets, and the RaftCluster.
    fn restore_files(&mut self) {
        self.recreate();
        self.renew("secrets", "demo-operator-token", |_| ());
        for ordinal in Vec::from_iter(self.disks.keys().copied()) {
            self.faults.filling.insert(ordinal);
            self.renew(PODS, &pod_name(ordinal), |pod| {
                pod["spec"]["initContainers"] = json!([{"name": "restore-wait"}]);
                pod["status"] = json!({});
            });
        }
    }

    /// All volumes are replaced by those of another cluster.
    fn swap_cluster(&mut self) {
        self.cluster_id = self.number();
        let id = format!("{:x}", self.cluster_id);
        let notes = json!({ours("cluster-id"): id, ours("status"): null});
        for ordinal in ORDINALS {
            self.patch(CLAIMS, &claim_name(ordinal), &json!({"metadata": {"annotations": notes}}));
        }
    }
}
