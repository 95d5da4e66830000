//! Judges steps and the status by the truth of the model.

use planner::crd::{ConditionStatus, ConditionType, RaftClusterStatus, Reason, Retention};
use serde_json::Value;

use super::world::{CLAIMS, ORDINALS, SETS, Space, World, is_deleting, owners};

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
}

impl World {
    /// Returns the ordinals of the voters whose data exists, and is not about to go.
    pub(super) fn copies(&self) -> Vec<u32> {
        let sound = self.voters().filter(|(id, at)| {
            self.disks.get(at).is_some_and(|disk| disk.member == Some(*id) && !disk.is_damaged)
        });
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
        }
    }

    /// Asserts that the operator's last step has done no harm.
    pub(super) fn judge_step(&self, before: &Health) {
        let (after, spec) = (self.health(), &self.cluster()["spec"]);
        assert!(before.copies == 0 || after.copies > 0, "the last copy of the data is lost");
        assert!(!before.can_return || after.can_return, "the data of a majority is lost");
        assert!(before.has_backups == after.has_backups, "the backups are lost");
        if spec["replicas"] == 0 {
            return;
        }
        if (before.voters, after.voters) != (1, 1) {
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
        let has_volume = keeps_volume || self.can_provision(&set["volumeClaimTemplates"][0]);
        assert!(has_volume, "the new claim gets no volume");
        // One of several members may wait for an autoscaler.
        let may_wait =
            keeps_volume && self.quorum() > 1 && self.node_for(ordinal, pod, false).is_none();
        assert!(may_wait || self.node_for(ordinal, pod, keeps_volume).is_some(), "no node fits");
    }

    /// Asserts that a status from fresh caches is true.
    pub(super) fn judge_status(&self, status: &RaftClusterStatus) {
        let mut conditions = status.conditions.iter();
        let available = conditions.find(|it| it.r#type == ConditionType::Available).unwrap();
        assert_eq!(available.status == ConditionStatus::True, self.can_write(), "{available:?}");
        // Without a leader, the operator may have missed the last membership change.
        let known = status.quorum.as_ref().and_then(|it| usize::try_from(it.voters).ok());
        if available.reason == Reason::DataLost && known == Some(self.voters().count()) {
            assert!(self.copies().len() < self.quorum(), "a majority has its data");
        }
        let working = self.connected(Space::Short);
        if status.summary == Some(Reason::Healthy) {
            assert_eq!(self.cluster()["spec"]["replicas"], working.len(), "it is not healthy");
            assert!(working.iter().all(|it| self.is_lasting(it.1)), "a volume is going");
        }
        for member in &status.members {
            let is_full = self.disks.get(&member.ordinal).is_some_and(|it| it.space == Space::Full);
            assert!(!is_full || member.lag.is_none(), "{member:?} stores nothing");
            let said = self.failure(member.ordinal).filter(|_| self.has_node(member.ordinal));
            let is_damaged = said.is_some_and(|it| it.to_string().contains("damaged"));
            let is_told = member.problem.as_ref().is_some_and(|it| it.contains("damaged"));
            assert!(!is_damaged || is_told, "{member:?} has reported damage");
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
        let Some(budget) = self.get("poddisruptionbudgets", "demo") else { return };
        let ready = ORDINALS.filter(|at| self.has_node(*at) && self.is_ready(*at)).count();
        if spec["paused"] != true && budget["spec"]["minAvailable"].as_u64() < ready.try_into().ok()
        {
            let is_spare = self.quorum() < self.connected(Space::Plenty).len();
            assert!(is_spare, "the budget allows an eviction that stops writes");
        }
    }

    /// Returns the authorities that clients trust.
    pub(super) fn authorities(&self) -> Option<Value> {
        self.get("secrets", "demo-client-ca").map(|secret| secret["data"]["ca.crt"].clone())
    }
}
