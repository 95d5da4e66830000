//! Replaces members whose data is lost: removes the member, and frees its ordinal for the next one.

use super::{divergence, harm, recover, versions};
use crate::crd::in_bytes;
use crate::observed::{
    DataVerdict, Location, Loss, MemberId, Membership, ObservedMember, ObservedPod, ObservedVolume,
    Ordinal, StorageFault, View,
};
use crate::step::{Next, Step};

/// Removes a member whose data is lost, if the others form a quorum without it.
pub(super) fn lost_member(view: &View<'_>) -> Next {
    let mut members: Vec<_> = view.members().collect();
    members.sort_by_key(|(.., member)| view.stores(member));
    let lost = members.into_iter().rev().filter_map(|it| Some(removal(view, it, view.loss(it.0)?)));
    // A member that must wait holds up no other.
    let urgency = |next: &Next| match next {
        Next::Step(step) if harm::objection(view, step).is_none() => 3,
        Next::Step(_) | Next::WaitForUser(_) | Next::Delegate(..) => 2,
        Next::WaitFor(_) => 1,
        Next::Nothing => 0,
    };
    lost.max_by_key(urgency).unwrap_or(Next::Nothing)
}

fn removal(
    view: &View<'_>,
    (ordinal, id, member): (Ordinal, MemberId, &ObservedMember),
    loss: Loss,
) -> Next {
    let is_unbound = view.volume(ordinal).is_some_and(|it| it.location == Location::Unbound);
    if !member.has_started && loss == Loss::Gone && !is_unbound {
        // The member never had data. The next pod with this ordinal takes over its ID.
        return Next::Nothing;
    }
    if loss == Loss::Diverged
        && let Some(reason) = divergence::wait(view, ordinal, id)
    {
        return Next::WaitFor(reason);
    }
    let wait = |text: &str| Next::WaitFor(format!("{}: {text}", finding(view, ordinal, loss)));
    let ask = |text: &str| Next::WaitForUser(format!("{}: {text}", finding(view, ordinal, loss)));
    if view.spec.replicas == 1 && view.voters().all(|(voter, _)| voter == id) && ordinal.0 == 0 {
        return ask(&format!("run {}, so that others have its data", view.scale_command()));
    }
    if !view.spec.repair.enabled && loss != Loss::Requested {
        let command = view.replace_command(ordinal);
        return ask(&format!("spec.repair.enabled is false, so run {command} to replace it"));
    }
    let seconds = view.spec.repair.replace_after_seconds;
    let is_due = match loss {
        Loss::BeingDeleted | Loss::Diverged | Loss::Requested => true,
        Loss::Gone | Loss::Damaged => {
            view.silent_since(ordinal, id).is_some_and(|since| view.has_passed(since, seconds))
        }
    };
    if member.is_learner {
        // It may be starting: its volume is empty until the leader has contacted it.
        return if is_due { Next::Step(Step::RemoveMember(ordinal, id)) } else { Next::Nothing };
    }
    if !is_due {
        return wait(&format!(
            "waiting until it has been missing for {seconds} s before replacing it"
        ));
    }
    if !view.can_spare_member(id) {
        return wait(&view.quorum_awaited(ordinal));
    }
    if loss == Loss::Damaged && !are_others_sound(view) {
        return wait("waiting until the other members are healthy");
    }
    if loss == Loss::Damaged
        && let Some(doubt) = doubt(view)
    {
        return ask(&format!(
            "{doubt}; to replace it anyway, run {}",
            view.replace_command(ordinal)
        ));
    }
    if member.health.is_serving() && !do_others_vote(view, ordinal) {
        return wait("waiting for the other members to become voters");
    }
    if member.health.is_serving() && view.revision().is_none() {
        return wait("waiting until the StatefulSet matches the specification");
    }
    let leads = view.leader_report().is_some_and(|leader_report| leader_report.leader == id);
    match view.successor(id).filter(|_| leads && !view.is_overdue()) {
        Some((to, successor)) => {
            Next::Step(Step::TransferLeadership { from: ordinal, to, successor })
        }
        None => Next::Step(Step::RemoveMember(ordinal, id)),
    }
}

fn finding(view: &View<'_>, ordinal: Ordinal, loss: Loss) -> String {
    let name = view.pod_name(ordinal);
    match loss {
        Loss::Gone | Loss::Diverged => format!("{name} lost its data"),
        Loss::BeingDeleted => format!("the volume of {name} is being deleted"),
        Loss::Damaged => format!("the data of {name} is damaged"),
        Loss::Requested => format!("{name} is to be replaced"),
    }
}

/// Says why files that are reported as damaged may still be needed.
fn doubt(view: &View<'_>) -> Option<&'static str> {
    let mut reports = view.observed.pods.values().filter_map(|pod| pod.data.as_ref());
    if reports.any(|data| data.verdict == DataVerdict::Disputed) {
        return Some("the others disagree about their data");
    }
    let is_changing = versions::running(view).iter().any(|it| it.to_string() != view.spec.version);
    is_changing.then_some("the change of the version may be the cause")
}

/// Returns whether every voter has the data, except those that are to be replaced. One that is
/// short of space counts: its volume may need a restart to grow, which waits for the replacement.
fn are_others_sound(view: &View<'_>) -> bool {
    let mut voters = view.members().filter(|(.., member)| !member.is_learner);
    voters.all(|(ordinal, _, member)| view.has_current_copy(member) || view.loss(ordinal).is_some())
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
        let is_used = marked.is_some() || held.is_some() || is_unusable(view, ordinal, volume);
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
        let remedy = match pod.is_some_and(|pod| pod.is_node_silent) {
            true => ": its node does not answer; start the node, or delete it",
            false => "",
        };
        wait = Next::WaitFor(format!("waiting until the volume of {name} is deleted{remedy}"));
    }
    wait
}

/// Returns whether no member can join on a volume: it is damaged, the user has given it up, or the
/// claim waits for a larger volume than the specification asks for now.
fn is_unusable(view: &View<'_>, ordinal: Ordinal, volume: &ObservedVolume) -> bool {
    let is_too_large = volume.location == Location::Unbound
        && in_bytes(&view.spec.storage.size.0) < volume.storage.requested
        && view.revision().is_some();
    volume.is_to_be_replaced || view.fault(ordinal) == Some(StorageFault::Damaged) || is_too_large
}
