//! Which members can store entries, and which ones the cluster can do without.
//!
//! A member that answers and follows the leader may still store nothing, so its own judgement
//! counts. Every decision about a quorum is made here.

use super::id::{MemberId, Ordinal};
use super::member::ObservedMember;
use super::pod::{ObservedPod, StorageFault};
use super::view::{View, quorum};
use crate::crd::Alarm;

/// What a voter does for its cluster. The operator and the plugin decide restarts by it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fitness {
    /// Whether it stores the leader's entries, has caught up, and its pod stays.
    pub has_current_copy: bool,
    /// Whether its pod is ready.
    pub is_ready: bool,
    /// Whether it may be doing something for the cluster.
    pub is_working: bool,
    /// What keeps it from storing entries, now or soon.
    pub fault: Option<StorageFault>,
}

impl Fitness {
    /// Returns whether this voter can do the work of `victim`. A weakness that both have does not
    /// count, or no cure could reach a cluster whose members all have it.
    #[must_use]
    pub fn can_stand_in(self, victim: Fitness) -> bool {
        self.has_current_copy
            && (self.fault.is_none() || victim.fault.is_some() || !victim.is_working)
            && (self.is_ready || !victim.is_ready)
    }

    /// Returns whether the other voters form a quorum while this one restarts. Waiting would not
    /// help a single member, nor one that stores nothing.
    #[must_use]
    pub fn can_restart(self, others: &[Fitness]) -> bool {
        let stand_ins = others.iter().filter(|other| other.can_stand_in(self)).count();
        others.is_empty()
            || self.fault == Some(StorageFault::Blocked)
            || quorum(others.len() + 1) <= stand_ins
    }
}

impl<'a> View<'a> {
    /// Returns what keeps the process at an ordinal from storing entries, now or soon.
    pub(crate) fn fault(&self, ordinal: Ordinal) -> Option<StorageFault> {
        self.pod(ordinal)?.storage.fault.as_ref().map(|(fault, _)| *fault)
    }

    fn fault_of(&self, member: &ObservedMember) -> Option<StorageFault> {
        self.fault(member.ordinal?)
    }

    fn pod_of(&self, member: &ObservedMember) -> Option<&'a ObservedPod> {
        self.pod(member.ordinal?)
    }

    /// Returns whether a member follows the leader and stores its entries.
    pub(crate) fn stores(&self, member: &ObservedMember) -> bool {
        member.health.is_serving() && self.fault_of(member) != Some(StorageFault::Blocked)
    }

    /// Returns whether a member stores entries, and is at most `maxLearnerLagEntries` behind.
    pub(crate) fn is_caught_up(&self, member: &ObservedMember) -> bool {
        let lag_max = u64::from(self.spec.update.max_learner_lag_entries);
        self.stores(member) && member.health.lag_entries().is_some_and(|lag| lag <= lag_max)
    }

    /// Returns whether a member has caught up, and its pod stays. It may be short of space.
    pub(crate) fn has_current_copy(&self, member: &ObservedMember) -> bool {
        self.is_caught_up(member) && self.pod_of(member).is_none_or(|pod| !pod.is_deleting)
    }

    /// Returns whether a member has caught up, and is not about to stop.
    pub(crate) fn is_healthy(&self, member: &ObservedMember) -> bool {
        self.has_current_copy(member) && self.fault_of(member).is_none()
    }

    /// Returns whether the pod at an ordinal does something for the cluster. One that the operator
    /// cannot reach may, if its probe succeeds.
    pub(crate) fn is_working(&self, ordinal: Ordinal) -> bool {
        self.member(ordinal).is_some_and(|(_, member)| self.stores(member))
            || self.pod(ordinal).is_some_and(ObservedPod::is_ready)
    }

    /// Returns whether there is a leader, and a majority that stores its entries. A majority has
    /// just confirmed the leader, so only members that store nothing leave a doubt.
    pub(crate) fn can_commit(&self) -> bool {
        let mut serving = self.voters().filter(|(_, member)| member.health.is_serving());
        let storing = self.voters().filter(|(_, member)| self.stores(member)).count();
        self.leader_report().is_some()
            && (serving.all(|(_, it)| self.stores(it)) || quorum(self.voters().count()) <= storing)
    }

    /// Returns whether the leader refuses writes because no majority has space on its disks.
    pub(crate) fn is_out_of_space(&self) -> bool {
        let serving = || self.voters().filter(|(_, member)| member.health.is_serving());
        let short = serving().filter(|(_, member)| self.fault_of(member).is_some()).count();
        self.leader_report().is_some_and(|report| report.alarm == Some(Alarm::NoSpace))
            && short > 0
            && serving().count() - short < quorum(self.voters().count())
    }

    fn fitness(&self, member: &ObservedMember) -> Fitness {
        Fitness {
            has_current_copy: self.has_current_copy(member),
            is_ready: self.pod_of(member).is_some_and(ObservedPod::is_ready),
            is_working: member.ordinal.is_some_and(|ordinal| self.is_working(ordinal)),
            fault: self.fault_of(member),
        }
    }

    fn listed(&self, id: MemberId) -> Option<&'a ObservedMember> {
        self.leader_report()?.members.get(&id)
    }

    /// Returns the other voters that can do the work of `victim`.
    fn stand_ins(&self, victim: MemberId) -> impl Iterator<Item = (MemberId, &'a ObservedMember)> {
        let leaving = self.listed(victim).map(|member| self.fitness(member));
        let others = self.voters().filter(move |(id, _)| *id != victim);
        others.filter(move |(_, other)| {
            leaving.is_some_and(|it| self.fitness(other).can_stand_in(it))
        })
    }

    /// Returns whether a member serves from a volume that outlives its pod.
    pub(crate) fn has_lasting_copy(&self, member: &ObservedMember) -> bool {
        let volume = member.ordinal.and_then(|ordinal| self.volume(ordinal));
        member.health.is_serving() && volume.is_some_and(|volume| !volume.is_deleting)
    }

    /// Returns whether the other voters still form a quorum after `victim` has been removed for
    /// good. A volume that stays is not given up for volumes that are being deleted.
    pub(crate) fn can_spare_member(&self, victim: MemberId) -> bool {
        let others = self.voters().filter(|(id, _)| *id != victim).count();
        let is_lasting = self.listed(victim).and_then(|it| it.ordinal).is_some_and(|at| {
            (self.loss(at).is_none() || self.is_working(at))
                && self.volume(at).is_some_and(|volume| !volume.is_deleting)
        });
        let fit = self.stand_ins(victim).filter(|(_, it)| !is_lasting || self.has_lasting_copy(it));
        others > 0 && quorum(others) <= fit.count()
    }

    /// Returns whether a member may restart: see [`Fitness::can_restart`].
    pub(crate) fn can_restart(&self, victim: MemberId) -> bool {
        let others = self.voters().filter(|(id, _)| *id != victim);
        let others = Vec::from_iter(others.map(|(_, member)| self.fitness(member)));
        self.listed(victim).is_some_and(|it| it.is_learner || self.fitness(it).can_restart(&others))
    }

    /// Returns the next leader if `leader` must go: a voter that can do its work, and stays in the
    /// cluster.
    pub(crate) fn successor(&self, leader: MemberId) -> Option<(Ordinal, MemberId)> {
        let placed = self.stand_ins(leader).filter_map(|(id, member)| Some((member.ordinal?, id)));
        placed.filter(|(ordinal, _)| ordinal.0 < self.spec.replicas).min()
    }

    /// Returns the message while the cluster cannot do without a member, with the first known
    /// problem of another pod.
    pub(crate) fn quorum_awaited(&self, victim: Ordinal) -> String {
        let others = self.members().map(|(ordinal, ..)| ordinal).chain(self.wanted());
        let cause = others.filter(|other| *other != victim).find_map(|other| {
            Some(format!("; {}: {}", self.pod_name(other), self.problem(other)?))
        });
        let (name, cause) = (self.pod_name(victim), cause.unwrap_or_default());
        format!("waiting until the other members form a quorum without {name}{cause}")
    }
}
