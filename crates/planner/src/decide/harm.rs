//! Holds back steps that would make things worse, whichever check has chosen them.
//!
//! No step releases the last copy of data or backups, and none gives up something that works
//! before its replacement is known to be possible.

use super::{format, last_copy, relocate, scale};
use crate::crd::{Remedy, RemedyAction};
use crate::observed::{Loss, ObservedPod, Ordinal, Requirement, View};
use crate::step::{Step, StorageStep};

/// Returns why a step must wait for the user.
pub(super) fn objection(view: &View<'_>, step: &Step) -> Option<Remedy> {
    if let Some(remedy) = last_copy::objection(view, &stopped_pods(view, step)) {
        return Some(remedy);
    }
    let requirements = requirements(view, step);
    if !requirements.is_empty()
        && view.hold.is_none()
        && let Some(cause) = format::misfit(view)
    {
        return Some(correction(view, &cause));
    }
    let unmet = view.fallback().map_or(&view.observed.platform.unmet, |working| &working.unmet);
    requirements.into_iter().find_map(|it| Some(remedy(view, it, unmet.get(&it)?)))
}

/// Returns why a step must wait for a restore of files. The next pod would not wait for them.
pub(super) fn interruption(view: &View<'_>, step: &Step) -> Option<Remedy> {
    let is_filled = |ordinal: &Ordinal| {
        view.pod(*ordinal).is_some_and(|pod| pod.is_being_filled && !pod.is_deleting)
            && view.volume(*ordinal).is_some_and(|volume| !volume.is_deleting)
    };
    let ordinal = stopped_pods(view, step).into_iter().find(is_filled)?;
    let name = view.pod_name(ordinal);
    Some(view.advise(RemedyAction::DeleteVolumes, &[ordinal], |delete| {
        format!("waiting until the files of {name} are restored; only if that has failed, {delete}")
    }))
}

/// Returns what the user can do about a requirement that is not met.
pub(super) fn remedy(view: &View<'_>, requirement: Requirement, cause: &str) -> Remedy {
    // Only a leader can copy the data to another node.
    if view.leader_report().is_none() {
        return correction(view, cause);
    }
    match requirement {
        Requirement::Reach(ordinal) | Requirement::ReachNow(ordinal) if view.spec.replicas == 1 => {
            view.advise(RemedyAction::ScaleOut, &[ordinal], |scale| {
                format!("{cause}: correct that, or add such a node; to move the member, {scale}")
            })
        }
        Requirement::Reach(ordinal) if is_irreplaceable(view, ordinal) => correction(view, cause),
        Requirement::Reach(ordinal) => {
            view.advise(RemedyAction::ReplaceMember, &[ordinal], |replace| {
                format!(
                    "{cause}: correct that, add such a node, or {replace}, which deletes its \
                     volume claim and copies the data from the other members"
                )
            })
        }
        Requirement::StatefulSet
        | Requirement::Pod(_)
        | Requirement::Node
        | Requirement::RoomForThree
        | Requirement::ReachNow(_)
        | Requirement::Volume(_) => correction(view, cause),
    }
}

/// Returns whether nobody could take the place of a member.
fn is_irreplaceable(view: &View<'_>, ordinal: Ordinal) -> bool {
    if view.voters().count() == 1 {
        return view.members().any(|it| scale::is_stuck(view, it));
    }
    // With its fault, it cannot stand in for the repair of another member either.
    view.fault(ordinal).is_some()
        && view.member(ordinal).is_some_and(|(id, _)| !view.can_spare_member(id))
}

pub(super) fn correction(view: &View<'_>, cause: &str) -> Remedy {
    view.advise(RemedyAction::CorrectSpec, &[], |correct| {
        format!("{cause}. The members keep running unchanged until you {correct}")
    })
}

/// Returns the number of pods that a step gives the StatefulSet.
fn replicas(step: &Step) -> Option<u32> {
    let (Step::ApplyStatefulSet { replicas }
    | Step::Storage(StorageStep::ReplaceStatefulSet { replicas, .. })) = step
    else {
        return None;
    };
    Some(*replicas)
}

fn stopped_pods(view: &View<'_>, step: &Step) -> Vec<Ordinal> {
    let stops = |ordinal: &Ordinal| {
        matches!(step, Step::DeletePod(at, _) if at == ordinal)
            || replicas(step).is_some_and(|replicas| replicas <= ordinal.0)
    };
    view.observed.pods.keys().copied().filter(stops).collect()
}

/// Returns what the operator must check with Kubernetes before a step.
pub(crate) fn requirements(view: &View<'_>, step: &Step) -> Vec<Requirement> {
    if let Step::DeletePod(ordinal, _) | Step::EvictPod(ordinal, _) = step {
        return for_restart(view, *ordinal);
    }
    if let Step::RemoveMember(ordinal, _) | Step::Storage(StorageStep::Leave { ordinal, .. }) = step
    {
        return for_removal(view, *ordinal);
    }
    // Otherwise members that are all to be replaced would pass the leadership around.
    if let Step::TransferLeadership { from, .. } = step {
        return view.loss(*from).map(|_| for_removal(view, *from)).unwrap_or_default();
    }
    let Some(replicas) = replicas(step) else { return Vec::new() };
    let set = view.observed.stateful_set.as_ref();
    if view.is_applied() || (set.is_none() && !view.wanted().any(|at| view.is_working(at))) {
        Vec::new()
    } else if let Some(hold) = &view.hold {
        let is_taken_back = set.is_some_and(|set| set.digest == hold.change.digest);
        let failed = hold.change.ordinal.map(|ordinal| Requirement::Pod(Ordinal(ordinal)));
        if is_taken_back { Vec::from_iter(failed) } else { Vec::new() }
    } else {
        for_template(view, replicas)
    }
}

fn for_restart(view: &View<'_>, ordinal: Ordinal) -> Vec<Requirement> {
    let is_member = match view.leader_report() {
        Some(_) => view.member(ordinal).is_some(),
        None => view.before(ordinal).is_some_and(|before| before.member_id.is_some()),
    };
    let has_node = view.pod(ordinal).is_some_and(|pod| pod.node.is_some());
    if !is_member || !has_node || view.observed.cluster.status.recovery.is_some() {
        return Vec::new();
    }
    let mut needed = vec![Requirement::Pod(ordinal), Requirement::Reach(ordinal)];
    // Otherwise the third pod could take the place of a voter in a quota, and keep it.
    if view.voters().count() == 2
        && view.is_working(ordinal)
        && view.wanted().take(3).any(|at| view.pod(at).is_none())
    {
        needed.push(Requirement::RoomForThree);
    }
    // An autoscaler adds a node only for a pod that waits. That needs a quorum without the pod.
    let voters = match view.leader_report() {
        None if view.pod(ordinal).is_some_and(ObservedPod::is_ready) => view.last_voters_len(),
        Some(_) | None => view.voters().count(),
    };
    if matches!(voters, 1 | 2) {
        needed.push(Requirement::ReachNow(ordinal));
    }
    needed
}

fn for_removal(view: &View<'_>, ordinal: Ordinal) -> Vec<Requirement> {
    let votes = view.member(ordinal).is_some_and(|(_, member)| !member.is_learner);
    let has_data =
        view.is_working(ordinal) || matches!(view.loss(ordinal), None | Some(Loss::Requested));
    if votes && has_data && ordinal.0 < view.spec.replicas {
        vec![Requirement::Volume(ordinal), Requirement::Pod(ordinal), Requirement::Node]
    } else {
        Vec::new()
    }
}

/// A pod can be lost at any time, so the StatefulSet never gets a template that cannot replace it.
pub(super) fn for_template(view: &View<'_>, replicas: u32) -> Vec<Requirement> {
    let mut needed = vec![Requirement::StatefulSet];
    // Without a template to fall back to, the change may be the cure for members that are down.
    let can_fall_back = view
        .observed
        .platform
        .working
        .as_ref()
        .is_some_and(|it| it.pods != view.observed.wanted_pods);
    let has_data = |at: Ordinal| view.volume(at).is_some_and(|it| it.mark.member_id.is_some());
    let ordinals = (0..replicas).rev().map(Ordinal);
    let mut members = Vec::from_iter(
        ordinals.filter(|at| view.is_working(*at) || (can_fall_back && has_data(*at))),
    );
    members.sort_by_key(|ordinal| !view.is_working(*ordinal));
    let Some(&first) = members.first() else { return needed };
    needed.push(Requirement::Pod(first));
    needed.extend(relocate::is_pending(view).then_some(Requirement::Volume(first)));
    // Members that move to other nodes or volumes need the new template, one after the other.
    let is_going = |at: Ordinal| view.is_working(at) && view.loss(at).is_some();
    if relocate::is_pending(view) || view.wanted().any(is_going) {
        needed.push(Requirement::Node);
        return needed;
    }
    let is_vacant = |at: Ordinal| view.member(at).is_none_or(|(_, member)| member.is_learner);
    if view.leader_report().is_some() && view.wanted().any(is_vacant) {
        return needed;
    }
    members.retain(|ordinal| ordinal.0 < view.spec.replicas);
    needed.extend(members.into_iter().map(match view.spec.replicas {
        1 => Requirement::ReachNow,
        _ => Requirement::Reach,
    }));
    needed
}
