//! Computes the condition `StorageReady` and the events about volumes.

use crate::crd::{ConditionStatus, RaftClusterStatus, Reason, in_bytes, quantity_of};
use crate::decide::last_copy;
use crate::decide::volumes::{Progress, progress};
use crate::observed::{Location, ObservedVolume, View};
use crate::step::{Event, EventReason, PublishAfter, Severity, Step, StorageStep};

/// Returns the event when members begin to move.
fn move_event(
    before: &RaftClusterStatus,
    after: &RaftClusterStatus,
) -> Option<(EventReason, String)> {
    let is_new = before.volumes.moving_since.is_none() && after.volumes.moving_since.is_some();
    let class = after.volumes.storage_class_name.as_ref().filter(|_| is_new)?;
    let voters = after.quorum.as_ref().map_or(0, |quorum| quorum.voters);
    let text = format!("the members move to volumes of StorageClass {class}, one at a time");
    let text = match voters {
        1 => format!(
            "the volume keeps its StorageClass, because a single member has nowhere to copy its \
             data from: set replicas to 3 to move to {class}"
        ),
        3 => format!(
            "{text}: if another member fails meanwhile, writes stop until one is back; five \
             replicas would avoid that risk"
        ),
        _ => text,
    };
    Some((EventReason::StorageClassChanged, text))
}

/// Returns the condition `StorageReady`.
pub(super) fn condition(view: &View<'_>) -> (ConditionStatus, Reason, String) {
    let no = |reason, text| (ConditionStatus::False, reason, text);
    if let Some(remedy) = last_copy::danger(view) {
        return no(Reason::VolumeLost, remedy.text);
    }
    let members = view.members().map(|(ordinal, _, member)| (ordinal, member.has_started));
    let lost = members.filter(|(ordinal, has_started)| {
        let volume = view.volume(*ordinal);
        *has_started
            && volume.is_none_or(|volume| volume.is_deleting || volume.location == Location::Gone)
    });
    let lost: Vec<String> = lost.map(|(ordinal, _)| view.pod_name(ordinal)).collect();
    if !lost.is_empty() {
        let text = format!("volumes are lost or being deleted: {}", lost.join(", "));
        return no(Reason::VolumeLost, text);
    }
    let is_bound =
        |volume: Option<&ObservedVolume>| volume.is_some_and(|it| it.location != Location::Unbound);
    let pending = view.wanted().filter(|ordinal| !is_bound(view.volume(*ordinal)));
    let pending: Vec<String> = pending
        .map(|ordinal| match view.observed.problems.get(&ordinal) {
            Some(problem) => format!("{} ({problem})", view.pod_name(ordinal)),
            None => view.pod_name(ordinal),
        })
        .collect();
    if !pending.is_empty() {
        let text = format!("waiting for the volumes of {}", pending.join(", "));
        return no(Reason::VolumePending, text);
    }
    match progress(view) {
        Some(Progress::Step(step)) => {
            no(Reason::Resizing, super::progress::line(view, &Step::Storage(step)))
        }
        Some(Progress::Growing(text)) => no(Reason::Resizing, text),
        Some(Progress::Refused(text)) => no(Reason::ResizeRefused, text),
        None => {
            let text = "every member has its volume".to_owned();
            (ConditionStatus::True, Reason::Bound, text)
        }
    }
}

/// Returns the size of the largest volume, below which the requested size cannot be lowered.
pub(super) fn largest(view: &View<'_>) -> Option<String> {
    let sizes = view.observed.volumes.values().filter_map(|volume| volume.size.as_ref());
    sizes.max_by_key(|size| in_bytes(size)).cloned()
}

/// Returns an event for each volume that has grown, and when members begin to move.
pub(super) fn events(before: &RaftClusterStatus, after: &RaftClusterStatus) -> Vec<Event> {
    let grown = after.volumes.actual.iter().filter_map(|(name, size)| {
        let old = before.volumes.actual.get(name)?;
        (in_bytes(old) < in_bytes(size)).then(|| Event {
            reason: EventReason::VolumeResized,
            severity: Severity::Normal,
            message: format!("the volume of {name} grew from {old} to {size}"),
            publish_after: PublishAfter::Status,
        })
    });
    let moved = move_event(before, after).map(|(reason, message)| Event {
        reason,
        severity: Severity::Normal,
        message,
        publish_after: PublishAfter::Status,
    });
    grown.chain(moved).collect()
}

/// Returns reason and text of the event for a step.
pub(super) fn storage_event(step: &StorageStep, view: &View<'_>) -> Option<(EventReason, String)> {
    match step {
        StorageStep::ReplaceStatefulSet { .. } | StorageStep::Grow { .. } => None,
        StorageStep::TakeBack { ordinal, refused, .. } => {
            let (name, size) = (view.pod_name(*ordinal), quantity_of(refused.size));
            let text = format!(
                "the volume of {name} does not grow: its storage driver cannot provide {size} \
                 ({})",
                refused.why
            );
            Some((EventReason::VolumeResizeRefused, text))
        }
        StorageStep::Leave { ordinal, id, class } => {
            let name = view.pod_name(*ordinal);
            let text = format!(
                "removed member {id} ({name}), to move it to a volume of StorageClass {class}"
            );
            Some((EventReason::MemberReplaced, text))
        }
    }
}
