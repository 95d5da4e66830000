//! The guard against two clusters: a new one begins only if the voters that may return are no
//! quorum of the old one. So they can never elect a leader. A member that does not answer may
//! return, unless it is certainly gone.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::{Obstacle, is_declared};
use crate::crd::{ObstacleReason, RemedyAction};
use crate::observed::{
    Location, MemberId, NodeState, ObservedVolume, Ordinal, StorageFault, View, quorum,
};

/// Why a member certainly does not return with its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gone {
    Declared,
    Empty,
    NodeDeleted,
    OutOfService,
    ClaimDeleted,
}

/// The members of a lost cluster that take no part in its recovery.
pub(super) struct Guard {
    pub(super) gone: BTreeMap<Ordinal, Gone>,
    /// Members that may return.
    missing: Vec<(MemberId, Option<Ordinal>)>,
    /// The members that a leader last reported to the operator. There may be a learner among them.
    known: BTreeSet<MemberId>,
    /// The voters in the log of the survivor that continues.
    voters: BTreeSet<MemberId>,
    /// Whether no leader has reported since the status began. Any member may be the only voter.
    is_unconfirmed: bool,
}

impl Guard {
    /// Collects the facts. `survivors` will retire or begin the new cluster.
    pub(super) fn of(view: &View<'_>, voters: BTreeSet<MemberId>, survivors: &[MemberId]) -> Guard {
        let (mut gone, mut missing) = (BTreeMap::new(), Vec::new());
        let known = view.observed.cluster.status.members.iter();
        let known = known.filter_map(|member| MemberId::parse(member.member_id.as_ref()?));
        let is_copy = view.observed.recover.is_copy();
        let known: BTreeSet<MemberId> = if is_copy { BTreeSet::new() } else { known.collect() };
        let is_unconfirmed = view.observed.cluster.status.quorum.is_none() && !is_copy;
        for id in known.union(&voters).filter(|id| !survivors.contains(id)) {
            let ordinal = ordinal_of(view, *id);
            match ordinal.and_then(|ordinal| Some((ordinal, gone_for(view, ordinal, *id)?))) {
                Some((ordinal, why)) => drop(gone.insert(ordinal, why)),
                None => missing.push((*id, ordinal)),
            }
        }
        Guard { gone, missing, known, voters, is_unconfirmed }
    }

    /// Returns how many of the missing members must be certainly gone, so that the others can never
    /// elect a leader without a survivor.
    ///
    /// The survivors may have missed the last changes of the configuration, so the members that the
    /// operator knows count too. If their number is even, one of them may be a learner.
    fn surplus(&self) -> usize {
        if self.is_unconfirmed {
            return self.missing.len();
        }
        let surplus = |members: &BTreeSet<MemberId>, quorum: usize| {
            let missing = self.missing.iter().filter(|(id, _)| members.contains(id)).count();
            (missing + 1).saturating_sub(quorum)
        };
        let voters = &self.voters;
        // The operator knows no members of a copy, which has never had a leader.
        let known = surplus(&self.known, self.known.len().div_ceil(2).max(1));
        surplus(voters, quorum(voters.len())).max(known)
    }

    /// Returns whether the members that may return could elect a leader without any survivor.
    pub(super) fn could_return(&self) -> bool {
        self.surplus() > 0
    }

    /// Returns whether every member has lost its volume, or what was on it.
    pub(super) fn are_all_empty(&self) -> bool {
        let is_empty = |why: &Gone| matches!(why, Gone::Empty | Gone::ClaimDeleted);
        self.missing.is_empty() && !self.gone.is_empty() && self.gone.values().all(is_empty)
    }

    /// Returns the ordinals that count as gone because of cached objects, which may be stale.
    pub(super) fn to_recheck(&self) -> Vec<Ordinal> {
        let relies_on_cache = |why: &Gone| matches!(why, Gone::NodeDeleted | Gone::ClaimDeleted);
        self.gone.iter().filter(|(_, why)| relies_on_cache(why)).map(|(at, _)| *at).collect()
    }

    /// Returns the end of a proposal's text: who is lost, who loses data, and how to approve it.
    pub(super) fn consequences(&self, view: &View<'_>, retiring: &[Ordinal], id: &str) -> String {
        let mut text = String::new();
        for (ordinal, why) in &self.gone {
            text.push_str(&format!(" {} counts as lost: {why}.", view.pod_name(*ordinal)));
        }
        let missing = self.missing.iter().filter_map(|(_, at)| *at);
        let others: BTreeSet<Ordinal> = retiring.iter().copied().chain(missing).collect();
        if !others.is_empty() {
            let others: Vec<String> = others.into_iter().map(|at| view.pod_name(at)).collect();
            text.push_str(&format!(
                " These members lose their data and rejoin: {}.",
                others.join(", ")
            ));
        }
        text + &format!(" To start this, {} to {id}", view.instruction(RemedyAction::Approve, &[]))
    }

    /// Says which members must return or be declared lost.
    pub(super) fn uncertainty(&self, view: &View<'_>, possibility: &str) -> Obstacle {
        let reason = ObstacleReason::MembersMayReturn;
        let missing = Vec::from_iter(self.missing.iter().filter_map(|(_, at)| *at));
        let is_stale = |at: &&Ordinal| {
            view.spec.lost.contains(&view.pod_name(**at)) && !is_declared(view, **at)
        };
        if let Some(&ordinal) = missing.iter().find(is_stale) {
            let name = view.pod_name(ordinal);
            let remedy = view.advise(RemedyAction::RemoveFromLost, &[ordinal], |remove| {
                format!(
                    "{possibility}, but {name} may return. Its entry in spec.lost may be left over \
                     from an earlier loss: {remove}, and add it again only if this member is lost"
                )
            });
            return Obstacle::new(reason, remedy);
        }
        let is_damaged = |at: &Ordinal| view.fault(*at) == Some(StorageFault::Damaged);
        let damaged = Vec::from_iter(missing.iter().copied().filter(is_damaged));
        if self.surplus().max(1) <= damaged.len() {
            let remedy = view.advise(RemedyAction::DeclareLost, &damaged, |declare| {
                format!("{possibility}, if you abandon the damaged members: {declare}")
            });
            return Obstacle::new(reason, remedy);
        }
        let members = self.missing.iter().map(|(id, ordinal)| {
            let Some(ordinal) = ordinal else { return format!("member {id}") };
            let node = view.before(*ordinal).and_then(|before| before.data_node.as_ref());
            let node = node.map(|node| format!(" (last on node {node})")).unwrap_or_default();
            format!("{}{node}", view.pod_name(*ordinal))
        });
        let surplus = self.surplus();
        let mut members = Vec::from_iter(members).join(", ");
        if self.missing.len() > 1 {
            members = format!("{surplus} of {members}");
        }
        // The instruction names no pod, because only the user knows which one is lost.
        let mut remedy = view.advise(RemedyAction::DeclareLost, &[], |declare| {
            format!(
                "{possibility}, but the members that do not answer may still form a quorum: start \
                 them again; or make sure that {members} cannot return, and delete \
                 the node, taint it with node.kubernetes.io/out-of-service, or {declare}"
            )
        });
        remedy.members = view.pod_names(&missing);
        let is_cut_off = |ordinal: &Ordinal| {
            let node = view.before(*ordinal).and_then(|before| before.data_node.as_ref());
            let state = node.and_then(|node| view.observed.recover.nodes.get(node));
            state.is_some_and(|state| *state != NodeState::Ready)
        };
        let mut obstacle = Obstacle::new(reason, remedy);
        obstacle.status.members =
            view.pod_names(&Vec::from_iter(missing.into_iter().filter(is_cut_off)));
        obstacle
    }
}

/// Returns the ordinal of a member of a lost cluster.
pub(super) fn ordinal_of(view: &View<'_>, id: MemberId) -> Option<Ordinal> {
    let text = id.to_string();
    let mut known = view.observed.cluster.status.members.iter();
    let known = known.find(|member| member.member_id.as_ref() == Some(&text));
    let is_marked = |(_, volume): &(&Ordinal, &ObservedVolume)| volume.mark.member_id == Some(id);
    let marked = || view.observed.volumes.iter().find(is_marked).map(|(ordinal, _)| *ordinal);
    known.map(|member| Ordinal(member.ordinal)).or_else(marked)
}

/// Returns why a silent member is certainly gone, if it is. A pod that was deleted by force from a
/// node that is cut off still runs, so a missing pod says nothing.
pub(super) fn gone_for(view: &View<'_>, ordinal: Ordinal, id: MemberId) -> Option<Gone> {
    if view.observed.recover.reports.contains_key(&ordinal) {
        // It runs on its data, whatever `spec.lost` says.
        return None;
    }
    if is_declared(view, ordinal) {
        return Some(Gone::Declared);
    }
    let is_empty = view.pod(ordinal).is_some_and(|pod| pod.membership.is_awaiting());
    match view.volume(ordinal) {
        Some(volume) if volume.mark.member_id == Some(id) => {
            if is_empty {
                return Some(Gone::Empty);
            }
            if volume.location == Location::Gone {
                return Some(Gone::NodeDeleted);
            }
            view.observed.recover.out_of_service.contains(&ordinal).then_some(Gone::OutOfService)
        }
        // The record may have been removed by hand, and the volume hold the data.
        Some(volume) if volume.mark.member_id.is_none() && !is_empty => None,
        Some(_) | None => {
            let node = view.before(ordinal)?.data_node.as_ref()?;
            without_claim(view, node)
        }
    }
}

/// Returns whether a process is gone that ran on this node, on a volume claim that was deleted.
pub(super) fn without_claim(view: &View<'_>, node: &str) -> Option<Gone> {
    match view.observed.recover.nodes.get(node)? {
        NodeState::Ready | NodeState::Absent => Some(Gone::ClaimDeleted),
        NodeState::Silent => None,
    }
}

impl fmt::Display for Gone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Gone::Declared => "spec.lost lists it",
            Gone::Empty => "its volume is empty",
            Gone::NodeDeleted => "its node was deleted",
            Gone::OutOfService => "its node is out of service",
            Gone::ClaimDeleted => "its volume claim was deleted",
        })
    }
}
