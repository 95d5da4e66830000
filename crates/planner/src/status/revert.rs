//! Reports the progress of `spec.revert`, which puts keys back to an earlier moment.
//!
//! ```text
//!  spec.revert ─► Job counts differences ─► status.revert.id ─► spec.approve ─► Job writes them
//! ```

use crate::crd::{RaftClusterStatus, RevertStatus};
use crate::observed::{ObservedRevert, RevertOutcome, View, hash};
use crate::step::{Event, EventReason, PublishAfter, Severity};

/// Returns the new `status.revert`.
pub(super) fn status(view: &View<'_>) -> Option<RevertStatus> {
    view.spec.revert.as_ref()?;
    let ObservedRevert { request, outcome } = &view.observed.revert;
    let before = view.observed.cluster.status.revert.as_ref();
    let before = before.filter(|before| before.request == *request);
    if let Some(before) = before.filter(|before| before.finished) {
        return Some(before.clone());
    }
    let status = |id, text, finished| RevertStatus { request: request.clone(), id, text, finished };
    let id = before.and_then(|before| before.id.clone());
    Some(match outcome {
        None => match before {
            Some(before) => before.clone(),
            None => status(None, "counting the differences to that moment".to_owned(), false),
        },
        Some(RevertOutcome::Failed(error)) => status(id, format!("trying again: {error}"), false),
        Some(RevertOutcome::Written(counts)) => status(id, format!("{counts}"), true),
        Some(RevertOutcome::Counted(counts)) => {
            let facts = format!("{request} {counts:?}");
            let id = format!("revert-{:08x}", hash(&[facts.as_bytes()]) >> 32);
            let text =
                format!("waiting for approval: {counts}. To start this, set spec.approve to {id}");
            status(Some(id), text, false)
        }
    })
}

/// Returns the events for changes of the status.
pub(super) fn changes(before: &RaftClusterStatus, after: &RaftClusterStatus) -> Option<Event> {
    let (old, new) = (before.revert.as_ref(), after.revert.as_ref()?);
    let event = |reason, message: &str| Event {
        reason,
        severity: Severity::Normal,
        message: message.to_owned(),
        publish_after: PublishAfter::Status,
    };
    if new.finished && old.is_none_or(|old| !old.finished) {
        return Some(event(EventReason::RevertFinished, &new.text));
    }
    let is_news = new.id.is_some() && old.is_none_or(|old| old.id != new.id);
    is_news.then(|| event(EventReason::RevertProposed, &new.text))
}
