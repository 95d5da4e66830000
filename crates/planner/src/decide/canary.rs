//! Tries a change on one member, for `update.canarySeconds`, before a second pod changes.

use k8s_openapi::jiff::{SignedDuration, Timestamp};

use crate::crd::Operation;
use crate::observed::{ObservedPod, Ordinal, View};

/// Returns the message while the second restart waits for the first changed pod.
pub(super) fn trial(view: &View<'_>) -> Option<String> {
    let (ordinal, _, since) = canary(view)?;
    let seconds = view.spec.update.canary_seconds;
    if view.has_passed(since, seconds) {
        return None;
    }
    let (name, version) = (view.pod_name(ordinal), &view.spec.version);
    let served = view.observed.now.duration_since(since).as_secs().max(0) / 60;
    Some(format!("{name} has run {version} for {served} min of {}", seconds.div_ceil(60)))
}

/// Returns the deadline of an update, which includes the trial. It stays when the trial is over, or
/// the other restarts would begin late.
pub(crate) fn deadline(view: &View<'_>, before: Option<&Operation>, usual: Timestamp) -> Timestamp {
    let seconds = view.spec.update.canary_seconds;
    if seconds == 0 {
        return usual;
    }
    let seconds = seconds.saturating_add(view.spec.progress_deadline_seconds);
    let span = SignedDuration::from_secs(i64::from(seconds));
    let end = canary(view).and_then(|(_, _, since)| since.checked_add(span).ok());
    usual.max(end.unwrap_or(usual)).max(before.map_or(usual, |before| before.deadline.0))
}

/// Returns the only pod that has changed while others have not, and since when it is ready.
fn canary<'a>(view: &View<'a>) -> Option<(Ordinal, &'a ObservedPod, Timestamp)> {
    let wanted = view.specified_revision()?;
    let mut changed = view.observed.pods.iter().filter(|(_, pod)| pod.revision == wanted);
    let (ordinal, pod) = changed.next()?;
    let is_only = changed.next().is_none() && view.observed.pods.len() > 1;
    is_only.then_some((*ordinal, pod, pod.ready_since?))
}
