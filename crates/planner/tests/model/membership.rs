//! Changes of the members in the model, with the refusals of the server.

use planner::observed::MemberId;
use planner::step::Step;

use super::world::{World, serving};

impl World {
    fn fresh_member(&mut self) -> MemberId {
        self.next += 1;
        MemberId(0xa0 + self.next)
    }

    pub(super) fn change_members(&mut self, step: &Step) -> bool {
        let report = self.heard_report().filter(|_| self.has_rights());
        let Some(cluster) = report.map(|report| report.cluster_id) else { return false };
        let up = self.up_voters(&self.rafts[&cluster]);
        // Only the leader itself can transfer leadership.
        let leader = self.rafts[&cluster].leader.and_then(|id| {
            let members = &self.rafts[&cluster].members;
            members.get(&id)?.ordinal
        });
        let is_refused = leader.is_some_and(|leader| self.distrusting().contains(&leader));
        let fresh = self.fresh_member();
        let raft = self.rafts.get_mut(&cluster).unwrap();
        match step {
            Step::AddLearner(ordinal) => {
                if raft.members.values().any(|member| member.ordinal == Some(*ordinal)) {
                    return false;
                }
                assert!(raft.members.values().all(|member| !member.is_learner), "two learners");
                raft.members.insert(fresh, serving(*ordinal, true, false));
            }
            Step::Promote(_, id) => {
                let Some(member) = raft.members.get_mut(id) else { return false };
                assert!(member.has_started, "a learner votes that never ran");
                member.is_learner = false;
            }
            Step::RemoveMember(_, id) => {
                let Some(member) = raft.members.remove(id) else { return false };
                let left = up.iter().filter(|up| *up != id).count();
                let is_wanted = member.ordinal.is_some_and(|at| at.0 < self.spec.replicas);
                let voters = raft.members.values().filter(|member| !member.is_learner).count();
                assert!(
                    member.is_learner
                        || !is_wanted
                        || !up.contains(id)
                        || self.spec.replicas as usize <= voters + 1,
                    "{id} serves, and is given up before another one is replaced"
                );
                assert!(
                    member.is_learner || World::quorum_of(raft) <= left,
                    "no quorum is left by removing {id}"
                );
                assert!(raft.leader != Some(*id), "the leader {id} is removed before it is moved");
            }
            Step::TransferLeadership { successor, .. } => {
                if !up.contains(successor) || is_refused {
                    return false;
                }
                raft.leader = Some(*successor);
                raft.term += 1;
            }
            Step::ApplyChild(_)
            | Step::DeleteChild(..)
            | Step::ApplyBudget { .. }
            | Step::DeleteBudget(_)
            | Step::Certificate(_)
            | Step::Client(_)
            | Step::UpdateMetadata
            | Step::Retention(_)
            | Step::EndJob { .. }
            | Step::Auth(_)
            | Step::Follow(_)
            | Step::Adoption(_)
            | Step::Storage(_)
            | Step::Recover(_)
            | Step::ApplyStatefulSet { .. }
            | Step::DeleteStatefulSet(_)
            | Step::MarkVolume { .. }
            | Step::Form { .. }
            | Step::DeletePod(..)
            | Step::EvictPod(..)
            | Step::RecordTemplate
            | Step::DeleteVolume(..) => unreachable!("not about members"),
        }
        true
    }
}
