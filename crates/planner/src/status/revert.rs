//! Reports the progress of `spec.revert`, in the condition `Reverted` and in events.

use crate::crd::{ConditionStatus, RaftClusterStatus, Reason, RevertPhase};
use crate::step::{Event, EventReason, PublishAfter, Severity};

/// Returns status, reason and message of the condition `Reverted`. `None` without `spec.revert`.
pub(super) fn condition(status: &RaftClusterStatus) -> Option<(ConditionStatus, Reason, String)> {
    let revert = status.revert.as_ref()?;
    if revert.finished && revert.problem.is_some() {
        return Some((ConditionStatus::False, Reason::DeletedAgain, revert.text.clone()));
    }
    if revert.finished {
        return Some((ConditionStatus::True, Reason::Reverted, revert.text.clone()));
    }
    let reason = match revert.phase? {
        _ if revert.problem.is_some() => Reason::JobFailing,
        RevertPhase::Counting => Reason::Counting,
        RevertPhase::Proposed => Reason::WaitingForUser,
        RevertPhase::Rechecking | RevertPhase::Writing => Reason::Reverting,
    };
    Some((ConditionStatus::False, reason, revert.text.clone()))
}

/// Returns the events for changes of the status.
pub(super) fn changes(before: &RaftClusterStatus, after: &RaftClusterStatus) -> Option<Event> {
    let (old, new) = (before.revert.as_ref(), after.revert.as_ref()?);
    let (reason, severity) = if new.finished && old.is_none_or(|old| !old.finished) {
        match new.problem {
            None => (EventReason::RevertFinished, Severity::Normal),
            Some(_) => (EventReason::RevertFailing, Severity::Warning),
        }
    } else if new.id.is_some() && old.is_none_or(|old| old.id != new.id) {
        (EventReason::RevertProposed, Severity::Normal)
    } else if new.problem.is_some() && old.is_none_or(|old| old.problem.is_none()) {
        (EventReason::RevertFailing, Severity::Warning)
    } else {
        return None;
    };
    Some(Event { reason, severity, message: new.text.clone(), publish_after: PublishAfter::Status })
}
