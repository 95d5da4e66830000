//! Moves the members to volumes of another StorageClass, one at a time, the leader last.
//!
//! A volume cannot change its StorageClass. So a member is removed while all others are healthy,
//! its volume is deleted, and a new member copies the data to a volume of the new class.
//! [`super::repair`] and [`super::scale`] do everything after the removal.

use k8s_openapi::jiff::Timestamp;

use crate::observed::{Location, ObservedVolume, Ordinal, View};
use crate::step::{Next, Step, StorageStep};

/// Returns the StorageClass that the specification names. Empty if it names none.
pub(crate) fn wanted_class<'a>(view: &View<'a>) -> &'a str {
    view.spec.storage.storage_class_name.as_deref().unwrap_or_default()
}

/// Returns when the specification named another StorageClass, if members may still have to move.
/// Volumes of another class that the cluster already had before stay as they are.
pub(crate) fn since(view: &View<'_>) -> Option<Timestamp> {
    let known = &view.observed.cluster.status.volumes;
    let since = match &known.storage_class_name {
        Some(class) if class != wanted_class(view) => Some(view.observed.now),
        Some(_) => known.moving_since.as_ref().map(|since| since.0),
        None => None,
    }?;
    let is_pending = |(ordinal, volume): (&Ordinal, &ObservedVolume)| {
        is_misplaced(view, *ordinal, volume, since) || is_stuck(view, *ordinal, volume, since)
    };
    // Volumes of a hibernated cluster can only be replaced when it runs again.
    (view.spec.replicas == 0 || view.observed.volumes.iter().any(is_pending)).then_some(since)
}

/// Returns whether members are being moved.
pub(crate) fn is_pending(view: &View<'_>) -> bool {
    view.spec.replicas != 1 && since(view).is_some()
}

/// Returns whether a member must leave its volume.
pub(super) fn is_due(view: &View<'_>, ordinal: Ordinal) -> bool {
    let (Some(since), Some(volume)) = (since(view), view.volume(ordinal)) else { return false };
    view.spec.replicas != 1 && is_misplaced(view, ordinal, volume, since)
}

fn is_misplaced(
    view: &View<'_>,
    ordinal: Ordinal,
    volume: &ObservedVolume,
    since: Timestamp,
) -> bool {
    let class = wanted_class(view);
    ordinal.0 < view.spec.replicas
        && volume.location == Location::Present
        && volume.storage.created.is_none_or(|created| created < since)
        && !class.is_empty()
        && volume.storage.class.as_deref() != Some(class)
}

/// Returns whether a claim waits for a volume of a StorageClass that is no longer wanted.
fn is_stuck(view: &View<'_>, ordinal: Ordinal, volume: &ObservedVolume, since: Timestamp) -> bool {
    ordinal.0 < view.spec.replicas
        && volume.location == Location::Unbound
        && !volume.is_deleting
        && volume.storage.created.is_none_or(|created| created < since)
        && view.member(ordinal).is_none()
}

/// Removes the next member whose volume has another StorageClass than requested.
pub(super) fn next_member(view: &View<'_>) -> Next {
    // New claims have the new class only once Kubernetes has processed the StatefulSet.
    let (Some(since), Some(_)) = (since(view), view.specified_revision()) else {
        return Next::Nothing;
    };
    let stuck =
        view.observed.volumes.iter().find(|(at, volume)| is_stuck(view, **at, volume, since));
    if let Some((ordinal, volume)) = stuck {
        return Next::Step(Step::DeleteVolume(*ordinal, volume.uid.clone()));
    }
    let leader = view.leader_report().map(|leader_report| leader_report.leader);
    let misplaced = view.members().rev().filter(|(ordinal, ..)| is_due(view, *ordinal));
    // The move may be the cure for a member in trouble, and the others wait for it.
    let next = misplaced.min_by_key(|(at, id, _)| (view.fault(*at).is_none(), Some(*id) == leader));
    let Some((ordinal, id, member)) = next else { return Next::Nothing };
    let (name, class) = (view.pod_name(ordinal), wanted_class(view).to_owned());
    if member.is_learner || !view.can_spare_member(id) || !are_others_healthy(view, ordinal) {
        return Next::WaitFor(format!(
            "waiting until all other members are healthy, to move {name} to a volume of \
             StorageClass {class}"
        ));
    }
    if Some(id) == leader {
        return match view.successor(id) {
            Some((to, successor)) => {
                Next::Step(Step::TransferLeadership { from: ordinal, to, successor })
            }
            None => Next::WaitFor(format!("waiting for a member that can lead instead of {name}")),
        };
    }
    Next::Step(Step::Storage(StorageStep::Leave { ordinal, id, class }))
}

/// Returns whether every other requested ordinal has a voter that serves, is ready and has caught
/// up.
fn are_others_healthy(view: &View<'_>, ordinal: Ordinal) -> bool {
    let is_healthy = |other: Ordinal| {
        let pod = view.pod(other);
        view.member(other).is_some_and(|(_, member)| !member.is_learner && view.is_healthy(member))
            && pod.is_some_and(|pod| pod.ready_since.is_some() && !pod.is_deleting)
            && view.loss(other).is_none()
    };
    view.learners().next().is_none()
        && view.outdated().next().is_none()
        && view.wanted().all(|other| other == ordinal || is_healthy(other))
}
