//! Judges steps and the status by the truth of the model.

use etcd_api::holdfast::FollowState;
use planner::crd::{
    ConditionStatus, ConditionType, REPLACE, RaftClusterStatus, Reason, RemedyAction, Retention,
};
use planner::step::Step;
use serde_json::Value;

use super::members::quota;
use super::nodes::AUTOSCALED;
use super::world::{BUDGETS, CLAIMS, ORDINALS, SETS, Space, World, is_deleting, owners};
use crate::names::ours;

/// What a step must not make worse.
pub(super) struct Health {
    can_write: bool,
    /// Whether writes go on when the disks that are short of space are full.
    keeps_writing: bool,
    working: Vec<(u64, u32)>,
    voters: usize,
    copies: usize,
    can_return: bool,
    has_backups: bool,
    /// Number of pods that wait for their files.
    filling: usize,
    /// Ordinals whose pods run on an empty volume that nobody has given up.
    usable: Vec<u32>,
}

impl World {
    /// Returns the ordinals of the voters whose data exists, and is not about to go.
    pub(super) fn copies(&self) -> Vec<u32> {
        let sound =
            self.voters().filter(|(id, at)| self.disks.get(at).is_some_and(|disk| disk.has(*id)));
        sound.map(|(_, at)| at).filter(|at| self.is_lasting(*at) || self.has_node(*at)).collect()
    }

    pub(super) fn is_lasting(&self, ordinal: u32) -> bool {
        self.claim(ordinal).is_some_and(|claim| !is_deleting(claim))
    }

    pub(super) fn health(&self) -> Health {
        let is_kept = |claim| !is_deleting(claim) || self.is_mounted("backups");
        Health {
            can_write: self.can_write(),
            keeps_writing: self.quorum() <= self.connected(Space::Plenty).len(),
            working: self.connected(Space::Short),
            voters: self.voters().count(),
            copies: self.copies().len(),
            can_return: self.quorum() <= self.copies().len(),
            has_backups: self.get(CLAIMS, "backups").is_some_and(is_kept),
            filling: self
                .faults
                .filling
                .iter()
                .filter(|at| self.has_node(**at) && self.is_lasting(**at))
                .count(),
            usable: ORDINALS.filter(|at| self.is_usable(*at)).collect(),
        }
    }

    fn is_usable(&self, ordinal: u32) -> bool {
        let spec = &self.cluster()["spec"];
        let stays = |claim: &Value| {
            !is_deleting(claim)
                && claim["metadata"]["annotations"][REPLACE].is_null()
                && claim["spec"]["storageClassName"] == spec["storage"]["storageClassName"]
        };
        self.runs(ordinal)
            && self.disks[&ordinal].member.is_none()
            && self.claim(ordinal).is_some_and(stays)
            && Some(ordinal.into()) < spec["replicas"].as_u64()
    }

    /// Asserts that a remedy has done no other harm than its text names.
    pub(super) fn judge_remedy(&self, before: &Health, action: RemedyAction) {
        let after = self.health();
        assert!(before.copies == 0 || after.copies > 0, "the advice has cost the last copy");
        assert!(!before.can_return || after.can_return, "the advice has cost a majority");
        assert!(!before.has_backups || after.has_backups, "the advice has cost the backups");
        if before.voters > 1 && action != RemedyAction::AcceptDowntime {
            assert!(!before.can_write || after.can_write, "the advice has stopped writes");
        }
    }

    /// Asserts that the operator's last step has done no harm. `is_fresh` says whether its caches
    /// were up to date.
    pub(super) fn judge_step(&self, before: &Health, step: &Step, is_fresh: bool) {
        let after = self.health();
        let spec = &self.cluster()["spec"];
        assert!(before.copies == 0 || after.copies > 0, "the last copy of the data is lost");
        assert!(before.has_backups == after.has_backups, "the backups are lost");
        if !self.cluster()["status"]["recovery"].is_null() {
            return;
        }
        assert!(!before.can_return || after.can_return, "the data of a majority is lost");
        if let Step::DeleteVolume(ordinal, _) = step {
            let is_released = before.usable.contains(&ordinal.0) && !self.is_lasting(ordinal.0);
            assert!(
                !(is_released && self.platform.has_static_volumes && is_fresh),
                "an empty volume is given up"
            );
            let is_new = self
                .claim(ordinal.0)
                .is_some_and(|it| is_deleting(it) && it["metadata"]["annotations"].is_null());
            assert!(!(is_released && is_new), "a new claim is deleted");
        } else if is_fresh {
            assert_eq!(before.filling, after.filling, "a restore of files is interrupted");
        }
        if spec["replicas"] == 0 {
            return;
        }
        // A single member restarts with downtime, and so do two that make room for the third.
        let small = if self.platform.memory_quota.is_some() { 2 } else { 1 };
        if before.voters != after.voters || small < after.voters {
            assert!(!before.can_write || after.can_write, "writes have stopped");
            assert!(!before.keeps_writing || after.keeps_writing, "writes are about to stop");
        }
        for (id, ordinal) in before.working.iter().filter(|it| !after.working.contains(it)) {
            if Some((*ordinal).into()) < spec["replicas"].as_u64() {
                self.assert_replaceable(*ordinal, self.members.contains_key(id));
            }
        }
    }

    fn assert_replaceable(&self, ordinal: u32, keeps_volume: bool) {
        let set = &self.get(SETS, "demo").expect("nothing creates the new pod")["spec"];
        let pod = &set["template"];
        assert!(self.admits(pod) && self.can_mount(pod), "the new pod is refused");
        let present = self.pod(ordinal).map_or(0, quota);
        let is_asked =
            self.leader.is_some() && self.cluster()["status"]["summary"] != "OperatorDenied";
        assert!(
            !is_asked || present <= self.store.bytes || self.store.bytes < quota(pod),
            "the new quota is too small"
        );
        let has_volume = keeps_volume || self.can_provision(&set["volumeClaimTemplates"][0]);
        assert!(has_volume, "the new claim gets no volume");
        // One of several members may wait for an autoscaler.
        let may_wait = keeps_volume && self.quorum() > 1 && self.tie(ordinal).is_none();
        assert!(may_wait || self.node_for(ordinal, pod, keeps_volume).is_some(), "no node fits");
    }

    /// Asserts that a status from fresh caches is true.
    pub(super) fn judge_status(&self, status: &RaftClusterStatus) {
        let mut conditions = status.conditions.iter();
        let available = conditions.find(|it| it.r#type == ConditionType::Available).unwrap();
        let is_served = self.can_write()
            && !self.store.is_log_lost
            && self.get("services", "demo").is_some()
            && ORDINALS.into_iter().any(|at| self.is_endpoint(at) && self.has_leader(at));
        // The alarm refuses writes, and does not say whether the quota or the disks have raised it.
        let is_full = status.alarm.is_some() && self.connected(Space::Plenty).len() < self.quorum();
        if !is_full && !matches!(available.reason, Reason::OperatorDenied | Reason::Hibernated) {
            assert_eq!(available.status == ConditionStatus::True, is_served, "{available:?}");
        }
        // Without a leader, the operator may have missed the last membership change.
        let known = status.quorum.as_ref().and_then(|it| usize::try_from(it.voters).ok());
        if available.reason == Reason::DataLost && known == Some(self.voters().count()) {
            assert!(self.copies().len() < self.quorum(), "a majority has its data");
        }
        let working = self.connected(Space::Short);
        if status.summary == Some(Reason::Healthy) {
            assert_eq!(self.cluster()["spec"]["replicas"], working.len(), "it is not healthy");
            assert!(working.iter().all(|it| self.is_lasting(it.1)), "a volume is going");
            assert_ne!(self.store.follow, FollowState::CutOff, "the copy is getting old");
        }
        for member in &status.members {
            let is_full = self.disks.get(&member.ordinal).is_some_and(|it| it.space == Space::Full);
            assert!(!is_full || member.lag.is_none(), "{member:?} stores nothing");
            let said = self.failure(member.ordinal).filter(|_| self.has_node(member.ordinal));
            let is_damaged = said.is_some_and(|it| it.to_string().contains("damaged"));
            let is_told = member.problem.as_ref().is_some_and(|it| it.contains("damaged"));
            assert!(!is_damaged || is_told, "{member:?} has reported damage");
        }
        let failed = status.held_change.as_ref().and_then(|change| change.ordinal);
        if let Some(ordinal) = failed
            && let Some(pod) = self.pod(ordinal)
            && self.can_write()
            && self.cluster()["status"]["heldChange"].is_null()
        {
            let waits = pod["spec"]["nodeSelector"]["pool"] == AUTOSCALED
                && self.node_for(ordinal, pod, true).is_none();
            assert!(!waits, "a pod that waits for the autoscaler counts as failed");
        }
        let is_retained = status.volumes.when_deleted == Some(Retention::Retain);
        assert_eq!(is_retained, !self.owns_claims(), "whenDeleted is not as shown");
    }

    pub(super) fn owns_claims(&self) -> bool {
        let mut claims = ORDINALS.filter_map(|ordinal| self.claim(ordinal));
        claims.any(|claim| !is_deleting(claim) && !owners(claim).is_empty())
    }

    /// Asserts what must hold whenever the operator has nothing to do.
    pub(super) fn judge_rest(&self) {
        let spec = &self.cluster()["spec"];
        let is_retained = spec["storage"]["retention"]["whenDeleted"] == "Retain";
        assert!(!is_retained || !self.owns_claims(), "Retain is not in force");
        if self.is_managed() {
            self.judge_template();
        }
        let Some(budget) = self.get(BUDGETS, "demo") else { return };
        let ready = ORDINALS.filter(|at| self.has_node(*at) && self.is_ready(*at)).count();
        if self.is_managed()
            && self.cluster()["status"]["summary"] != "OperatorDenied"
            && budget["spec"]["minAvailable"].as_u64() < ready.try_into().ok()
        {
            let is_spare = self.quorum() < self.connected(Space::Plenty).len();
            assert!(is_spare, "the budget allows an eviction that stops writes");
        }
    }

    fn is_managed(&self) -> bool {
        self.cluster()["spec"]["paused"] != true
            && self.cluster()["status"]["summary"] != "Mismatch"
    }

    /// Asserts that a pod that is lost now would not get a template that is known to be bad.
    fn judge_template(&self) {
        let Some(set) = self.get(SETS, "demo") else { return };
        let template = &set["spec"]["template"];
        if set["metadata"]["annotations"][ours("working")].is_null()
            || set["metadata"]["annotations"][ours("on-trial")].is_null()
        {
            return;
        }
        let is_single = self.cluster()["spec"]["replicas"] == 1 && self.members.len() == 1;
        for (id, ordinal) in
            self.voters().filter(|(_, at)| self.is_lasting(*at) && self.has_mounted(*at))
        {
            let pod = self.pod(ordinal).unwrap();
            let is_changed = pod["metadata"]["labels"]["controller-revision-hash"]
                == set["status"]["updateRevision"];
            let is_sound = self.disks[&ordinal].has(id)
                && self.claim(ordinal).unwrap()["metadata"]["annotations"][REPLACE].is_null();
            let has_no_image = self
                .failure(ordinal)
                .is_some_and(|it| it["state"]["waiting"]["reason"] == "ErrImagePull");
            assert!(
                !(is_sound
                    && is_changed
                    && has_no_image
                    && self.cluster()["status"]["trial"]["since"].as_str().map_or(
                        self.age(pod),
                        |since| self.now.duration_since(since.parse().unwrap()).as_secs()
                    ) > 60
                    && !self.faults.refuses_pods
                    && self.get(CLAIMS, "backups").is_some_and(|it| !is_deleting(it))),
                "a failed change stays"
            );
            let has_no_node = self.node_for(ordinal, template, true).is_none();
            assert!(
                !(is_single && is_sound && ordinal == 0 && self.is_ready(0) && has_no_node),
                "a blocked change is in the StatefulSet"
            );
        }
    }

    /// Returns whether no member has the operator's token, and the pods that would bring it wait
    /// for a correction of the specification.
    pub(super) fn is_token_held_back(&self) -> bool {
        let token = self.secret("demo-operator-token", "token");
        self.cluster()["status"]["summary"] == "InvalidSpec"
            && self.tokens.values().all(|it| *it != token)
    }

    /// Asserts what must hold after the operator has had all the time that it needs.
    pub(super) fn judge_users(&self) {
        let spec = &self.cluster()["spec"];
        let is_reachable =
            self.can_write() && self.is_managed() && spec["tls"]["client"]["disabled"].is_null();
        let is_own = matches!(self.store.follow, FollowState::NotFollowing | FollowState::Promoted);
        if !is_reachable
            || !is_own
            || !self.store.is_auth_enabled
            || spec["auth"]["rootPasswordSecretRef"].is_null()
            || spec["replicas"] == 0
        {
            return;
        }
        assert!(
            !self.store.has_user || self.get("raftusers", "app").is_some(),
            "a deleted user still writes"
        );
        let password = self.store.root.as_ref().map(|(password, _)| password.clone());
        assert_eq!(password, self.secret("root", "password"), "the Secret's password is refused");
    }

    /// Returns the authorities that clients trust.
    pub(super) fn authorities(&self) -> Option<Value> {
        self.get("secrets", "demo-client-ca").map(|secret| secret["data"]["ca.crt"].clone())
    }
}
