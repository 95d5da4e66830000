//! The model's user carries out the remedies in the status, and checks only what their texts ask.

use etcd_api::holdfast::FollowState;
use planner::crd::{REPLACE, Remedy, RemedyAction};
use planner::observed::Ordinal;
use serde_json::json;

use super::store::STORE_BYTES;
use super::world::{
    CLAIMS, Faults, ORDINALS, PODS, Space, World, claim_name, is_deleting, pod_name,
};

impl World {
    pub(super) fn remedies(&self) -> Vec<Remedy> {
        serde_json::from_value(self.cluster()["status"]["remedies"].clone()).unwrap_or_default()
    }

    /// Carries out the first remedy that applies, and judges the result. Returns whether one did.
    pub(super) fn follow_advice(&mut self) -> bool {
        for remedy in self.remedies() {
            let before = self.health();
            if self.carry_out(&remedy) {
                println!("user: follows {:?} {:?}", remedy.action, remedy.members);
                self.judge_remedy(&before, remedy.action);
                return true;
            }
        }
        false
    }

    /// Returns whether the member at an ordinal can never start with its data again.
    fn is_lost(&self, ordinal: u32) -> bool {
        !self.copies().contains(&ordinal)
            && (!self.runs(ordinal) || self.disks[&ordinal].member.is_none())
    }

    fn carry_out(&mut self, remedy: &Remedy) -> bool {
        let ordinals = remedy.members.iter().map(|pod| Ordinal::of_pod(pod, "demo").unwrap().0);
        let ordinals = Vec::from_iter(ordinals);
        let spec = self.cluster()["spec"].clone();
        let mut lost: Vec<String> =
            serde_json::from_value(spec["lost"].clone()).unwrap_or_default();
        match remedy.action {
            RemedyAction::CorrectSpec => self.take_back_changes(),
            RemedyAction::RetryChange => {
                // The user must remove the cause first, and cannot bring back a volume.
                let failed = self.cluster()["status"]["heldChange"]["ordinal"].as_u64().unwrap();
                if self
                    .disks
                    .get(&failed.try_into().unwrap())
                    .is_some_and(|it| it.is_gone || it.is_damaged)
                {
                    return false;
                }
                self.take_back_changes();
                self.happen("restart", &mut fastrand::Rng::with_seed(0));
            }
            RemedyAction::Resume => self.edit(&json!({"paused": false})),
            RemedyAction::ScaleOut => self.edit(&json!({"replicas": 3})),
            RemedyAction::AddAuth => self.edit(&json!({"auth": {}})),
            RemedyAction::GrowVolumes => {
                let mut claims = ordinals.iter().filter_map(|at| self.claim(*at));
                if claims.any(|it| it["status"]["capacity"]["storage"] == spec["storage"]["size"]) {
                    self.edit(&self.larger());
                }
            }
            RemedyAction::Approve => {
                self.edit(&json!({"approve": self.cluster()["status"]["proposal"]["id"]}));
            }
            RemedyAction::DeclareSourceLost => {
                self.store.follow = FollowState::CutOff;
                self.edit(&json!({"follow": {"promote": true, "sourceLost": true}}));
            }
            RemedyAction::RemoveFromLost => {
                lost.retain(|pod| !remedy.members.contains(pod));
                self.edit(&json!({"lost": lost}));
            }
            RemedyAction::DeclareLost => {
                let gone = ordinals.into_iter().filter(|at| self.is_lost(*at)).map(pod_name);
                let Some(new) = gone.into_iter().find(|pod| !lost.contains(pod)) else {
                    return self.delete_dead_node();
                };
                lost.push(new);
                self.edit(&json!({"lost": lost}));
            }
            RemedyAction::ChangeRepository => {
                self.edit(&json!({"backup": {"url": "pvc://spare"}}));
                return self.retain("backups");
            }
            RemedyAction::RetainVolume => {
                let is_stuck = self.cluster()["status"]["summary"] == "OperatorDenied"
                    || self.leader.is_none()
                    || !self.can_write()
                    || self.members.values().any(|it| it.is_learner);
                return is_stuck && self.retain(&claim_name(ordinals[0]));
            }
            RemedyAction::MakeRoom => {
                return std::mem::replace(&mut self.store.bytes, STORE_BYTES) != STORE_BYTES;
            }
            RemedyAction::SaveSnapshot => {
                if !std::mem::take(&mut self.store.is_log_lost) {
                    // The operator learns of the snapshot only from a member that accepts it.
                    if spec["auth"].is_null()
                        || self.cluster()["status"]["summary"] != "OperatorDenied"
                    {
                        return false;
                    }
                    self.delete(PODS, &remedy.members[0]);
                }
                return true;
            }
            RemedyAction::ReplaceMember => return self.try_replace(ordinals[0]),
            RemedyAction::StartOrDeleteNode | RemedyAction::StartMembers => {
                self.faults = Faults { drains: self.faults.drains, ..Faults::default() };
                return self.delete_dead_node();
            }
            RemedyAction::DeletePod | RemedyAction::AcceptDowntime => {
                self.delete(PODS, &remedy.members[0]);
                return true;
            }
            RemedyAction::DeleteVolumes => {
                if !ordinals.iter().all(|at| self.is_lost(*at) && self.is_lasting(*at)) {
                    return self.delete_dead_node();
                }
                for ordinal in ordinals {
                    self.delete(CLAIMS, &claim_name(ordinal));
                    self.delete(PODS, &pod_name(ordinal));
                }
                return true;
            }
            RemedyAction::Recreate => {
                self.recreate();
                return true;
            }
        }
        self.cluster()["spec"] != spec
    }

    /// Corrects the mistakes, and then takes back what only this Kubernetes cannot run.
    fn take_back_changes(&mut self) {
        let before = self.cluster()["spec"].clone();
        self.correct();
        if self.cluster()["status"]["summary"] == "InvalidSpec" {
            self.edit(&json!({"storage": {"format": "Segments"}}));
        } else if self.cluster()["spec"] == before {
            self.edit(&json!({"podTemplate": {"nodeSelector": null}}));
        }
    }

    /// Keeps the volume of a claim that is being deleted, and binds it to a claim of the same name.
    fn retain(&mut self, claim: &str) -> bool {
        let is_going = self.get(CLAIMS, claim).is_some_and(is_deleting);
        self.patch(CLAIMS, claim, &json!({"metadata": {"deletionTimestamp": null}}));
        is_going
    }

    /// Deletes a dead node that still has a pod.
    fn delete_dead_node(&mut self) -> bool {
        let mut nodes = ORDINALS.filter_map(|at| self.node_of(at));
        let dead = nodes.find(|node| self.dead_nodes.contains(*node)).map(str::to_owned);
        dead.map(|node| self.remove("nodes", &node)).is_some()
    }

    /// Asks for a replacement as the plugin does, which refuses if the cluster needs the member.
    fn try_replace(&mut self, ordinal: u32) -> bool {
        let others = self.connected(Space::Plenty).into_iter().filter(|it| it.1 != ordinal);
        let is_spare = self.quorum() <= others.count() || (self.can_write() && !self.runs(ordinal));
        let is_new =
            self.claim(ordinal).is_some_and(|it| it["metadata"]["annotations"][REPLACE].is_null());
        if is_spare && is_new {
            self.replace(ordinal);
        }
        is_spare && is_new
    }
}
