//! The model's members: who runs, leads and stores entries.

use etcd_api::holdfast::FollowState;
use planner::observed::ClusterId;
use serde_json::{Value, json};

use super::store::{STORE_BYTES, Store};
use super::world::{Listed, ORDINALS, Space, World};
use crate::names::ours;

/// Returns the quota with which a pod runs, in bytes.
pub(super) fn quota(pod: &Value) -> u64 {
    let mut flags = pod["spec"]["containers"][0]["args"].as_array().unwrap().iter();
    flags.find_map(|it| it.as_str()?.strip_prefix("--quota-backend-bytes=")?.parse().ok()).unwrap()
}

impl World {
    /// Returns whether a pod runs a version that does not judge its own storage.
    pub(super) fn is_older(&self, ordinal: u32) -> bool {
        self.pod(ordinal)
            .is_some_and(|it| it["metadata"]["annotations"][ours("version")] == "0.2.0")
    }

    /// Returns the status of a container that has a node and does not run.
    pub(super) fn failure(&self, ordinal: u32) -> Option<Value> {
        let (pod, disk) = (self.pod(ordinal)?, self.disks.get(&ordinal)?);
        if !self.has_mounted(ordinal) || self.faults.filling.contains(&ordinal) {
            return Some(json!({"state": {"waiting": {"reason": "ContainerCreating"}}}));
        }
        let has_typo = |list: &str| {
            pod["spec"][list][0]["image"].as_str().is_some_and(|it| it.starts_with("typo"))
        };
        if has_typo("containers") || has_typo("initContainers") {
            return Some(
                json!({"state": {"waiting": {"reason": "ErrImagePull", "message": "no"}}}),
            );
        }
        let end = if self.faults.crashing.contains(&ordinal) {
            json!({"exitCode": 137, "reason": "OOMKilled"})
        } else if disk.is_damaged {
            let message = format!("{}a checksum differs", etcd_api::DAMAGE_MARKER);
            json!({"exitCode": 1, "message": (!self.is_older(ordinal)).then_some(message)})
        } else if disk.former.is_none()
            && disk.member.is_some_and(|id| !self.members.contains_key(&id))
        {
            json!({"exitCode": 0})
        } else {
            return None;
        };
        Some(json!({"state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": end}}))
    }

    pub(super) fn runs(&self, ordinal: u32) -> bool {
        self.has_node(ordinal) && self.failure(ordinal).is_none()
    }

    /// Returns whether a pod has the label without which a NetworkPolicy keeps it from its peers.
    fn has_network(&self, ordinal: u32) -> bool {
        self.pod(ordinal).is_some_and(|pod| pod["metadata"]["labels"]["network"] != "typo")
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = (u64, u32)> {
        self.members.iter().filter(|(_, it)| !it.is_learner).map(|(id, it)| (*id, it.ordinal))
    }

    pub(super) fn quorum(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// Returns the voters that reach each other, and have at least this much space.
    pub(super) fn connected(&self, space: Space) -> Vec<(u64, u32)> {
        let is_up = |(id, at): &(u64, u32)| {
            self.disks.get(at).is_some_and(|it| it.has(*id) && space <= it.space)
                && self.runs(*at)
                && (self.has_network(*at) || self.quorum() == 1)
        };
        self.voters().filter(is_up).collect()
    }

    pub(super) fn can_write(&self) -> bool {
        self.quorum() <= self.connected(Space::Short).len()
    }

    /// Returns whether the process at an ordinal leads, or reaches the leader.
    pub(super) fn has_leader(&self, ordinal: u32) -> bool {
        let Some(leader) = self.leader.and_then(|id| self.members.get(&id)) else { return false };
        let is_linked = self.has_network(ordinal) && self.has_network(leader.ordinal);
        self.runs(ordinal)
            && self.disks[&ordinal].former.is_none()
            && (leader.ordinal == ordinal || is_linked)
    }

    /// A follower with a full disk cannot apply what is committed, so its probe fails.
    pub(super) fn is_ready(&self, ordinal: u32) -> bool {
        let disk = self.disks[&ordinal];
        let is_current =
            disk.space != Space::Full || (disk.member == self.leader && !self.is_older(ordinal));
        self.has_leader(ordinal)
            && is_current
            && !self.faults.has_crashed_sidecars
            && self.voters().any(|it| Some(it.0) == disk.member)
    }

    /// Members with a full disk keep a leader in office, but elect none.
    pub(super) fn elect(&mut self) {
        let electors = self.connected(if self.can_write() { Space::Short } else { Space::Full });
        if electors.len() < self.quorum() || !electors.iter().any(|it| Some(it.0) == self.leader) {
            self.leader = electors.last().map(|it| it.0).filter(|_| self.can_write());
            self.term += 1;
        }
    }

    fn restores(&self, ordinal: u32) -> bool {
        let first = self.pod(ordinal).and_then(|pod| pod["spec"]["initContainers"].as_array());
        first.into_iter().flatten().any(|container| container["name"] == "restore")
    }

    /// Begins a cluster. The user may have deleted both the RaftCluster and all data before.
    pub(super) fn found(&mut self, ordinal: u32) {
        let is_known = self.cluster()["status"]["clusterID"].is_string();
        assert!(!is_known && self.copies().is_empty(), "a second cluster is founded");
        let follows = !self.cluster()["spec"]["follow"].is_null();
        let follow = if follows { FollowState::Following } else { FollowState::NotFollowing };
        self.store = Store { bytes: STORE_BYTES, follow, ..Store::default() };
        let cluster_id = self.number();
        self.begin(cluster_id, ordinal);
    }

    /// Continues a lost cluster with the survivor or the backups at an ordinal.
    pub(super) fn recover(&mut self, ordinal: u32, approval: &str) {
        let others = self.copies().into_iter().filter(|at| *at != ordinal).count();
        assert!(others < self.quorum(), "the lost cluster can return beside the new one");
        self.begin(ClusterId(self.cluster_id).recovered(approval).0, ordinal);
    }

    fn begin(&mut self, cluster_id: u64, ordinal: u32) {
        for (_, disk) in
            self.disks.iter_mut().filter(|(at, it)| **at != ordinal && it.member.is_some())
        {
            disk.former.get_or_insert(self.cluster_id);
        }
        let new = self.number();
        let id = *self.disks.get_mut(&ordinal).unwrap().member.get_or_insert(new);
        self.members = [(id, Listed { ordinal, is_learner: false, has_started: true })].into();
        self.cluster_id = cluster_id;
    }

    pub(super) fn run_members(&mut self) {
        self.store.is_log_lost &= self.members.len() == 1 && self.can_write();
        self.elect();
        for ordinal in ORDINALS {
            let is_empty = self.disks.get(&ordinal).is_some_and(|disk| disk.member.is_none());
            if is_empty && ordinal == 0 && self.runs(ordinal) && self.restores(ordinal) {
                self.found(ordinal);
                self.elect();
                continue;
            }
            let is_free = |it: &Listed| it.ordinal == ordinal && !it.has_started;
            if is_empty
                && self.has_leader(ordinal)
                && self.can_write()
                && let Some((id, listed)) = self.members.iter_mut().find(|(_, it)| is_free(it))
            {
                listed.has_started = true;
                self.disks.get_mut(&ordinal).unwrap().member = Some(*id);
            }
        }
    }
}
