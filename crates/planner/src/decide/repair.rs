//! Replaces members whose data is lost: removes the member, and frees its ordinal for the next one.

use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::{change, divergence, harm, recover, relocate, removed, versions};
use crate::crd::{Remedy, RemedyAction, in_bytes};
use crate::observed::{
    DataVerdict, Location, Loss, Mark, MemberId, Membership, ObservedMember, ObservedPod,
    ObservedVolume, Ordinal, StorageFault, View, has_former_data,
};
use crate::step::{Next, Step};

/// Seconds for which a pod is down before the status says how to replace its member.
const ADVICE_SECONDS: u32 = 60;

/// Removes a member whose data is lost, if the others form a quorum without it.
pub(super) fn lost_member(view: &View<'_>) -> Next {
    let mut members: Vec<_> = view.members().collect();
    members.sort_by_key(|(.., member)| view.stores(member));
    let lost = members.into_iter().rev().filter_map(|it| Some(removal(view, it, view.loss(it.0)?)));
    // A member that must wait holds up no other.
    let urgency = |next: &Next| match next {
        Next::Step(step) if harm::objection(view, step).is_none() => 3,
        Next::Step(_) | Next::WaitForUser(_) | Next::Delegate(..) => 2,
        Next::WaitFor(_) | Next::Suggest(_) => 1,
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
        && let Some(wait) = divergence::wait(view, ordinal, id)
    {
        return wait;
    }
    let wait = |text: &str| Next::WaitFor(format!("{}: {text}", finding(view, ordinal, loss)));
    let ask = |action, why: &str| {
        let sentence = |run: &str| format!("{}: {why}, {run}", finding(view, ordinal, loss));
        Next::WaitForUser(view.advise(action, &[ordinal], sentence))
    };
    if view.spec.replicas == 1 && view.voters().all(|(voter, _)| voter == id) && ordinal.0 == 0 {
        return ask(RemedyAction::ScaleOut, "to copy its data to other members");
    }
    if !view.spec.repair.enabled && loss != Loss::Requested {
        return ask(RemedyAction::ReplaceMember, "spec.repair.enabled is false; to replace it");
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
        return ask(RemedyAction::ReplaceMember, &format!("{doubt}; to replace it anyway"));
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

/// Returns when the wait before the last pending replacement ends.
pub(crate) fn due_at(view: &View<'_>) -> Option<Timestamp> {
    let waits = |at| matches!(view.loss(at), Some(Loss::Gone | Loss::Damaged | Loss::Diverged));
    let lost = view.members().filter(|(ordinal, ..)| waits(*ordinal));
    let since = lost.filter_map(|(ordinal, id, _)| view.silent_since(ordinal, id)).max()?;
    since.checked_add(SignedDuration::from_secs(view.spec.repair.replace_after_seconds.into())).ok()
}

/// Says how to replace pods that stay down. Only the user can tell a volume or a node that is late
/// from one that is lost.
pub(crate) fn advice(view: &View<'_>) -> Vec<Remedy> {
    let seconds = ADVICE_SECONDS.min(view.spec.repair.replace_after_seconds);
    let is_stuck = |ordinal: &Ordinal| {
        let Some(pod) = view.pod(*ordinal) else { return false };
        let since = match view.member(*ordinal) {
            Some((id, _)) => view.silent_since(*ordinal, id),
            None => pod.created,
        };
        let has_volume = view.volume(*ordinal).is_some_and(|volume| {
            volume.location == Location::Present && !volume.is_deleting && !volume.is_to_be_replaced
        });
        let has_other_cause = pod.is_ready()
            || (pod.is_being_filled && !pod.is_node_silent)
            || pod.state.is_misconfigured()
            || pod.tls_error.is_some()
            || view.loss(*ordinal).is_some()
            || change::symptom(view, *ordinal).is_some();
        pod.membership == Membership::Silent
            && has_volume
            && !has_other_cause
            && since.is_some_and(|since| view.has_passed(since, seconds))
    };
    if !view.can_commit() {
        return Vec::new();
    }
    let advise = |ordinal| {
        let name = view.pod_name(ordinal);
        view.advise(RemedyAction::ReplaceMember, &[ordinal], |replace| {
            format!(
                "if the node, the volume or the files of {name} are permanently lost, {replace}"
            )
        })
    };
    let ordinals = view.observed.pods.keys().copied();
    let needed = ordinals.filter(|at| at.0 < view.spec.replicas || view.member(*at).is_some());
    needed.filter(is_stuck).map(advise).collect()
}

/// Says how to end the pods that Kubernetes cannot delete, because their nodes do not answer.
pub(crate) fn stuck_pods(view: &View<'_>) -> Vec<Remedy> {
    let stuck = view.observed.pods.iter().filter(|(_, pod)| pod.is_deleting && pod.is_node_silent);
    let advise = |(ordinal, _): (&Ordinal, _)| {
        let name = view.pod_name(*ordinal);
        view.advise(RemedyAction::StartOrDeleteNode, &[*ordinal], |start| {
            format!("pod {name} cannot terminate while its node does not answer: {start}")
        })
    };
    stuck.map(advise).collect()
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
        return Some("the other members disagree about their data");
    }
    let version = &view.fallback().map_or(view.spec, |working| &working.spec).version;
    let is_changing = versions::running(view).iter().any(|it| it.to_string() != *version);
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
    let is_unbound = |(ordinal, volume): &(&Ordinal, &ObservedVolume)| {
        volume.location == Location::Unbound
            && !view.observed.platform.used_volumes.contains(ordinal)
    };
    // The next StatefulSet is created while claims are being deleted, so all others come first.
    let unbound = view.observed.volumes.iter().filter(is_unbound);
    let unbound = unbound.filter(|(ordinal, _)| !view.is_foreign(**ordinal));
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
    let mut steps = Vec::new();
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
            let waiting = pod.filter(|pod| !pod.is_deleting && !pod.state.is_running());
            steps.extend(waiting.map(|pod| Step::DeletePod(ordinal, pod.uid.clone())));
            continue;
        };
        let marked = volume.mark.member_id;
        let is_needed = marked.is_some_and(|id| leader_report.members.contains_key(&id))
            || held.is_some_and(|id| leader_report.members.contains_key(&id));
        let is_used = marked.is_some()
            || held.is_some()
            || has_former_data(view, ordinal)
            || is_unusable(view, ordinal, volume);
        if is_needed || !(is_used || volume.location == Location::Gone || volume.is_deleting) {
            continue;
        }
        if is_reusable(view, ordinal, volume) {
            let cluster_id = Some(leader_report.cluster_id);
            let mark = Mark { cluster_id, is_owned: volume.mark.is_owned, ..Mark::default() };
            steps.push(Step::MarkVolume { ordinal, uid: volume.uid.clone(), mark });
        } else if let Some(first) = removed::awaited_by(view, ordinal)
            && is_sound(view, ordinal, volume)
        {
            if matches!(wait, Next::Nothing) {
                wait = removed::wait(view, ordinal, first);
            }
        } else if !volume.is_deleting {
            steps.push(Step::DeleteVolume(ordinal, volume.uid.clone()));
        } else if let Some(pod) = pod.filter(|pod| !pod.is_deleting) {
            steps.push(Step::DeletePod(ordinal, pod.uid.clone()));
        } else {
            wait = deletion_awaited(view, ordinal);
        }
    }
    view.first_untried(steps.into_iter()).map_or(wait, Next::Step)
}

fn deletion_awaited(view: &View<'_>, ordinal: Ordinal) -> Next {
    let text = format!("waiting until the volume of {} is deleted", view.pod_name(ordinal));
    if !view.pod(ordinal).is_some_and(|pod| pod.is_node_silent) {
        return Next::WaitFor(text);
    }
    Next::Suggest(view.advise(RemedyAction::StartOrDeleteNode, &[ordinal], |start| {
        format!("{text}: its node does not answer; {start}")
    }))
}

/// Returns whether the next member takes the volume of a removed one: it is empty, and a new claim
/// might get no other.
fn is_reusable(view: &View<'_>, ordinal: Ordinal, volume: &ObservedVolume) -> bool {
    let is_empty = view.pod(ordinal).is_some_and(|pod| pod.membership.is_awaiting());
    let stays = is_sound(view, ordinal, volume) && !relocate::is_due(view, ordinal);
    volume.storage.is_static && is_empty && stays
}

fn is_sound(view: &View<'_>, ordinal: Ordinal, volume: &ObservedVolume) -> bool {
    volume.location == Location::Present
        && !volume.is_deleting
        && !is_unusable(view, ordinal, volume)
}

/// Returns whether no member can join on a volume: it is damaged, the user has given it up, or the
/// claim waits for a larger volume or an unknown class, which the specification no longer asks for.
fn is_unusable(view: &View<'_>, ordinal: Ordinal, volume: &ObservedVolume) -> bool {
    let (storage, class) = (&volume.storage, &view.spec.storage.storage_class_name);
    let has_unknown_class = storage.is_class_missing
        && storage.class != *class
        && view.problem(ordinal).is_some()
        && !view.observed.platform.used_volumes.contains(&ordinal);
    let is_outdated = volume.location == Location::Unbound
        && (in_bytes(&view.spec.storage.size.0) < storage.requested || has_unknown_class)
        && view.specified_revision().is_some();
    // The cache may still show the pod that had the previous claim.
    let is_damaged = view.fault(ordinal) == Some(StorageFault::Damaged)
        && volume.location == Location::Present
        && view.pod(ordinal).is_some_and(|pod| !pod.is_deleting);
    let is_switched_off = view.observed.recover.out_of_service.contains(&ordinal);
    volume.is_to_be_replaced || is_damaged || is_outdated || is_switched_off
}
