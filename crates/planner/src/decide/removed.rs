//! Members that someone else has removed, such as the upgrade hook of an etcd chart.
//!
//! Their volumes are sound copies of the data, and a single member may be left. So each is given up
//! only after the one before it has a replacement.

use super::relocate;
use crate::crd::{MemberPhase, OperationType, RemedyAction};
use crate::observed::{Ordinal, View, has_former_data};
use crate::step::Next;

/// Returns the pods that still need a new member, in the order of their replacement.
pub(crate) fn by_others(view: &View<'_>) -> Vec<Ordinal> {
    let cluster = &view.observed.cluster;
    let known = cluster.status.removed_by_others.iter();
    let mut all = Vec::from_iter(known.filter_map(|pod| Ordinal::of_pod(pod, &cluster.name)));
    if view.leader_report().is_none() || view.spec.replicas == 0 {
        return all;
    }
    for ordinal in just_removed(view) {
        if !all.contains(&ordinal) {
            all.push(ordinal);
        }
    }
    let is_replaced =
        |at| view.member(at).is_some_and(|(_, it)| !it.is_learner && view.has_current_copy(it));
    all.retain(|ordinal| ordinal.0 < view.spec.replicas && !is_replaced(*ordinal));
    all
}

/// Returns the pods whose members have left the list since the last status, which did not announce
/// that. The operator writes the status before each of its own steps.
pub(crate) fn just_removed(view: &View<'_>) -> Vec<Ordinal> {
    let status = &view.observed.cluster.status;
    if view.leader_report().is_none() || status.recovery.is_some() {
        return Vec::new();
    }
    let operation = status.operation.as_ref().map(|operation| operation.r#type);
    let is_announced = |phase| match phase {
        MemberPhase::Replacing | MemberPhase::Leaving => true,
        // A status without a leader has this phase in the place of those.
        MemberPhase::Unhealthy => {
            matches!(operation, Some(OperationType::Replace | OperationType::ScaleIn))
        }
        MemberPhase::Pending | MemberPhase::Joining | MemberPhase::Syncing | MemberPhase::Ready => {
            false
        }
    };
    let listed =
        status.members.iter().filter(|it| it.member_id.is_some() && !is_announced(it.phase));
    let gone = listed.map(|member| Ordinal(member.ordinal)).filter(|at| view.member(*at).is_none());
    gone.filter(|at| !has_former_data(view, *at) && !relocate::is_due(view, *at)).collect()
}

/// Says why a volume stays, and how to give it up if the pod `first` cannot start.
pub(super) fn wait(view: &View<'_>, ordinal: Ordinal, first: Ordinal) -> Next {
    let name = view.pod_name(ordinal);
    let first = view.pod_name(first);
    let text = format!("keeping the volume of {name} until {first} has a new member");
    if !view.is_overdue() {
        return Next::WaitFor(text);
    }
    Next::Suggest(view.advise(RemedyAction::DeleteVolumes, &[ordinal], |delete| {
        format!("{text}; if {first} cannot start, abandon the data of {name} too: {delete}")
    }))
}

/// Returns the pod that needs its new member before the volume at `ordinal` is given up.
pub(super) fn awaited_by(view: &View<'_>, ordinal: Ordinal) -> Option<Ordinal> {
    let all = by_others(view);
    let (first, later) = all.split_first()?;
    later.contains(&ordinal).then_some(*first)
}
