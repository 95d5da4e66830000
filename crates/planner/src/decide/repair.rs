//! Replaces members whose data is lost: removes the member, and frees its ordinal for the next one.

use super::{divergence, recover};
use crate::observed::{Location, Loss, Membership, ObservedPod, ObservedVolume, Ordinal, View};
use crate::step::{Next, Step};

/// Removes a member whose data is lost, if the others form a quorum without it.
pub(super) fn lost_member(view: &View<'_>) -> Next {
    let mut wait = Next::Nothing;
    for (ordinal, id, member) in view.members() {
        let Some(loss) = view.loss(ordinal) else { continue };
        let name = view.pod_name(ordinal);
        if !member.has_started && loss == Loss::Gone {
            // The member never had data. The next pod with this ordinal takes over its ID.
            continue;
        }
        if loss == Loss::Diverged
            && let Some(reason) = divergence::wait(view, ordinal, id)
        {
            wait = Next::WaitFor(reason);
            continue;
        }
        if !view.spec.repair.enabled {
            wait = Next::WaitFor(format!(
                "{name} lost its data and is not replaced: spec.repair.enabled is false"
            ));
            continue;
        }
        let is_due = match loss {
            Loss::BeingDeleted | Loss::Diverged => true,
            Loss::Gone => view.silent_since(ordinal, id).is_some_and(|since| {
                view.has_passed(since, view.spec.repair.replace_after_seconds)
            }),
        };
        if !is_due && member.is_learner {
            // It may be starting: its volume is empty until the leader has contacted it.
            continue;
        }
        if !is_due {
            let seconds = view.spec.repair.replace_after_seconds;
            wait = Next::WaitFor(format!(
                "{name} lost its data: waiting until it has been missing for {seconds} s before \
                 replacing it"
            ));
            continue;
        }
        if !member.is_learner && !view.can_spare_member(id) {
            wait = Next::WaitFor(format!(
                "{name} lost its data: waiting until the other members form a quorum without it"
            ));
            continue;
        }
        if !member.is_learner && member.health.is_serving() && !do_others_vote(view, ordinal) {
            wait = Next::WaitFor(format!(
                "the volume of {name} is being deleted: waiting for the other members to become \
                 voters"
            ));
            continue;
        }
        let leads = view.leader_report().is_some_and(|leader_report| leader_report.leader == id);
        if let (true, Some((to, successor)), false) = (leads, view.successor(id), view.is_overdue())
        {
            return Next::Step(Step::TransferLeadership { from: ordinal, to, successor });
        }
        return Next::Step(Step::RemoveMember(ordinal, id));
    }
    wait
}

/// Returns whether all other requested ordinals have a voter. A member that still serves is a copy
/// of the data, and is given up only when its replacement can start at once.
fn do_others_vote(view: &View<'_>, ordinal: Ordinal) -> bool {
    let votes = |other| view.member(other).is_some_and(|(_, member)| !member.is_learner);
    view.wanted().all(|other| other == ordinal || votes(other))
}

/// Deletes unbound volume claims if the cluster was never created and has no StatefulSet. They may
/// ask for a volume that cannot be provisioned; the next StatefulSet creates new ones.
pub(super) fn unbound_volume(view: &View<'_>) -> Next {
    if view.observed.stateful_set.is_some() {
        return Next::Nothing;
    }
    let is_unbound =
        |(_, volume): &(&Ordinal, &ObservedVolume)| volume.location == Location::Unbound;
    // The next StatefulSet is created while claims are being deleted, so all others come first.
    let unbound = view.observed.volumes.iter().filter(is_unbound);
    match unbound.min_by_key(|(_, volume)| volume.is_deleting) {
        Some((ordinal, volume)) if volume.is_deleting => {
            let name = view.pod_name(*ordinal);
            Next::WaitFor(format!("waiting until the volume of {name} is deleted"))
        }
        Some((ordinal, volume)) => Next::Step(Step::DeleteVolume(*ordinal, volume.uid.clone())),
        None => Next::Nothing,
    }
}

/// If the cluster was never created, deletes a pod that waits on an empty volume while that volume
/// is being deleted: Kubernetes keeps the volume as long as the pod uses it.
pub(super) fn pod_without_volume(view: &View<'_>) -> Next {
    let loses_its_volume = |(ordinal, pod): &(&Ordinal, &ObservedPod)| {
        let is_going = view.volume(**ordinal).is_some_and(|volume| volume.is_deleting);
        is_going && pod.membership.is_awaiting() && !pod.is_deleting
    };
    match view.observed.pods.iter().find(loses_its_volume) {
        Some((ordinal, pod)) => Next::Step(Step::DeletePod(*ordinal, pod.uid.clone())),
        None => Next::Nothing,
    }
}

/// Frees requested ordinals that have no member but still hold the volume of a removed one.
pub(super) fn leftover_volume(view: &View<'_>) -> Next {
    let Some(leader_report) = view.leader_report() else { return Next::Nothing };
    let mut wait = Next::Nothing;
    let mut ordinals: Vec<Ordinal> = view.wanted().collect();
    ordinals.sort_by_key(|ordinal| !recover::is_declared(view, *ordinal));
    for ordinal in ordinals {
        if view.member(ordinal).is_some() || recover::keeps_volume(view, ordinal) {
            continue;
        }
        let pod = view.pod(ordinal);
        let held = pod.and_then(|pod| match &pod.membership {
            Membership::Member { member_id, .. } => Some(*member_id),
            Membership::Silent | Membership::Awaiting(_) => None,
        });
        let Some(volume) = view.volume(ordinal) else {
            // The StatefulSet creates a volume claim only together with a pod.
            match pod {
                Some(pod) if !pod.is_deleting && !pod.state.is_running() => {
                    return Next::Step(Step::DeletePod(ordinal, pod.uid.clone()));
                }
                Some(_) | None => continue,
            }
        };
        let marked = volume.mark.member_id;
        let is_needed = marked.is_some_and(|id| leader_report.members.contains_key(&id))
            || held.is_some_and(|id| leader_report.members.contains_key(&id));
        let is_used = marked.is_some() || held.is_some();
        if is_needed || !(is_used || volume.location == Location::Gone || volume.is_deleting) {
            continue;
        }
        if !volume.is_deleting {
            return Next::Step(Step::DeleteVolume(ordinal, volume.uid.clone()));
        }
        if let Some(pod) = pod.filter(|pod| !pod.is_deleting) {
            return Next::Step(Step::DeletePod(ordinal, pod.uid.clone()));
        }
        let name = view.pod_name(ordinal);
        wait = Next::WaitFor(format!("waiting until the volume of {name} is deleted"));
    }
    wait
}
