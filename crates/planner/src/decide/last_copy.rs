//! Finds data and backups that only running pods keep.
//!
//! Kubernetes finishes the deletion of a volume claim when no pod on a node uses it any more. So
//! whoever stops such a pod deletes the data.

use crate::crd::{Reason, Remedy, RemedyAction};
use crate::observed::{Alarm, Location, ObservedPod, Ordinal, View, has_former_data, quorum};

fn holds_claims(pod: &ObservedPod) -> bool {
    pod.node.is_some() && !pod.is_deleting
}

/// Returns whether the data of a voter disappears with the pod at an ordinal.
fn holds_data(view: &View<'_>, ordinal: Ordinal) -> bool {
    let (Some(pod), Some(volume)) = (view.pod(ordinal), view.volume(ordinal)) else { return false };
    let may_vote = match view.leader_report() {
        Some(_) => view.member(ordinal).is_some_and(|(_, member)| !member.is_learner),
        // The first member may have stopped before its ID was recorded.
        None => {
            volume.mark.member_id.is_some()
                || volume.mark.is_founder
                || pod.membership.cluster_id().is_some()
        }
    };
    volume.is_deleting
        && volume.location == Location::Present
        && holds_claims(pod)
        && may_vote
        && !pod.membership.is_awaiting()
        && !has_former_data(view, ordinal)
        && !view.is_preceded
}

/// Returns cause and remedy if the cluster could not come back after all its pods have stopped.
pub(crate) fn danger(view: &View<'_>) -> Option<Remedy> {
    data_in_danger(view)
        .or_else(|| backups_in_danger(view))
        .or_else(|| Some(only_in_memory(view)?.1))
}

/// Returns why these pods must not stop.
pub(super) fn objection(view: &View<'_>, stopped: &[Ordinal]) -> Option<Remedy> {
    if stopped.is_empty() {
        return None;
    }
    let stops_all = backup_holders(view).all(|ordinal| stopped.contains(&ordinal));
    // An approved recovery has given up the members that it stops.
    let loses_data = view.observed.cluster.status.recovery.is_none()
        && stopped.iter().any(|ordinal| holds_data(view, *ordinal));
    let data = data_in_danger(view).filter(|_| loses_data);
    data.or_else(|| backups_in_danger(view).filter(|_| stops_all))
        .or_else(|| Some(only_in_memory(view).filter(|(at, _)| stopped.contains(at))?.1))
}

/// The part of [`danger`] that is about volume claims of members.
pub(super) fn data_in_danger(view: &View<'_>) -> Option<Remedy> {
    let holding = view.observed.pods.keys().filter(|ordinal| holds_data(view, **ordinal));
    let holding = Vec::from_iter(holding.copied());
    let names = view.pod_names(&holding);
    let lasting = view.voters().filter(|(_, it)| view.has_lasting_copy(it) && view.stores(it));
    if names.is_empty() || quorum(view.voters().count()) <= lasting.count() {
        return None;
    }
    let (action, aside) = match (view.leader_report(), view.spec.replicas) {
        (None, _) => (RemedyAction::RetainVolume, ""),
        (Some(_), _) if view.spec.paused => (RemedyAction::Resume, " first"),
        (Some(_), 0 | 1) => (RemedyAction::ScaleOut, ", which copies it to new volumes"),
        (Some(_), _) => (RemedyAction::RetainVolume, ", or let the operator replace the members"),
    };
    let claims = match names.as_slice() {
        [name] => format!("claim of {name} is"),
        _ => format!("claims of {} are", names.join(", ")),
    };
    Some(view.advise(action, &holding, |save| {
        format!(
            "the volume {claims} being deleted, and the data is lost when its pod stops. To save \
             the data, {save}{aside}; to abandon it, delete the pod"
        )
    }))
}

fn backup_holders(view: &View<'_>) -> impl Iterator<Item = Ordinal> {
    let mounting = view.observed.platform.deleted_backup_claim.iter().flat_map(|(_, pods)| pods);
    mounting.copied().filter(|ordinal| view.pod(*ordinal).is_some_and(holds_claims))
}

fn backups_in_danger(view: &View<'_>) -> Option<Remedy> {
    let (claim, _) = view.observed.platform.deleted_backup_claim.as_ref()?;
    let other_way = match Vec::from_iter(backup_holders(view))[..] {
        [] => return None,
        [last] => {
            format!(
                "; to abandon the backups, delete pod {} after that change",
                view.pod_name(last)
            )
        }
        _ => String::new(),
    };
    let retain = view.instruction(RemedyAction::RetainVolume, &[]);
    Some(view.advise(RemedyAction::ChangeRepository, &[], |change| {
        format!(
            "the volume claim {claim} is being deleted, and the backups are lost when the last pod \
             stops. To save them, {retain}. Then {change}{other_way}"
        )
    }))
}

/// Returns the single member whose log was deleted, with cause and remedy. That holds while its
/// process runs, also if it misses an answer.
fn only_in_memory(view: &View<'_>) -> Option<(Ordinal, Remedy)> {
    let status = &view.observed.cluster.status;
    let known =
        || status.members.iter().find(|it| it.member_id.is_some()).map(|it| Ordinal(it.ordinal));
    let ordinal = view.members().next().map(|(ordinal, ..)| ordinal).or_else(known)?;
    let cause = "was deleted, and the data is lost when its process stops";
    let is_lost = match view.leader_report() {
        Some(report) => report.alarm == Some(Alarm::LogLost),
        None => {
            view.pod(ordinal)
                .is_some_and(|it| it.state.is_running() && !it.membership.is_awaiting())
                && (status.alarm == Some(Alarm::LogLost) || is_log_lost_by_earlier_operator(view))
        }
    };
    let name = view.pod_name(ordinal);
    let sentence =
        |save: &str| format!("the log of {name} {cause}: {save} before you delete the pod");
    is_lost.then(|| (ordinal, view.advise(RemedyAction::SaveSnapshot, &[ordinal], sentence)))
}

/// Operator 0.3.0 has no `status.alarm`.
pub(crate) fn is_log_lost_by_earlier_operator(view: &View<'_>) -> bool {
    let status = &view.observed.cluster.status;
    let mut storage = status.conditions.iter().filter(|it| it.reason == Reason::VolumeLost);
    status.remedies.is_empty() && storage.any(|it| versions::texts::tells_of_lost_log(&it.message))
}
