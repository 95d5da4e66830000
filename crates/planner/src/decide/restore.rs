//! Decides what a new cluster begins with.

use crate::Capability;
use crate::observed::{Identity, View};
use crate::step::{Content, Next, Step};

/// Returns what the cluster begins with. It may begin empty only if `spec.restore` asks for nothing
/// but the latest state of its own name. A mistyped name must never give an empty cluster.
pub(crate) fn content(view: &View<'_>) -> Content {
    let Some(restore) = &view.spec.restore else { return Content::Empty };
    let selectors = [&restore.revision, &restore.backup, &restore.history, &restore.cluster_id];
    let names_state = restore.time.is_some() || selectors.iter().any(|one| one.is_some());
    if names_other(view) || names_state { Content::Backup } else { Content::BackupOrEmpty }
}

/// Returns whether `spec.restore` reads the backups of another cluster.
pub(crate) fn names_other(view: &View<'_>) -> bool {
    let Some(restore) = &view.spec.restore else { return false };
    let own = &view.observed.cluster;
    restore.cluster.as_ref().is_some_and(|name| *name != own.name)
        || restore.namespace.as_ref().is_some_and(|name| *name != own.namespace)
        || restore.outside_source().is_some()
}

/// Returns the given fields of `spec.restore` that older members ignore. They would restore another
/// state.
fn new_fields(view: &View<'_>) -> impl Iterator<Item = (&'static str, Capability)> {
    let restore = view.spec.restore.as_ref().filter(|_| view.identity == Identity::NotFormed);
    let fields = restore.into_iter().flat_map(|restore| {
        [
            (restore.backup.is_some(), "backup", Capability::RestoreByName),
            (restore.history.is_some(), "history", Capability::Histories),
            (restore.accept_loss, "acceptLoss", Capability::AcceptLoss),
            (restore.repository.is_some(), "repository", Capability::OutsideSources),
            (restore.snapshot.is_some(), "snapshot", Capability::OutsideSources),
        ]
    });
    fields.filter_map(|(is_set, field, needed)| is_set.then_some((field, needed)))
}

/// Describes a field of `spec.restore` that the requested version would ignore.
pub(super) fn beyond_version(view: &View<'_>) -> Option<String> {
    let version = &view.spec.version;
    let (field, needed) = new_fields(view).find(|(_, needed)| needed.is_missing_in(version))?;
    Some(format!(
        "the members of version {version} ignore spec.restore.{field}, so nothing is restored: set \
         spec.version to {}",
        needed.since()
    ))
}

/// Returns what must happen before a member may be told to restore: all pods must run a version
/// that understands `spec.restore`. They have no data yet.
pub(super) fn preparation(view: &View<'_>) -> Option<Next> {
    new_fields(view).next()?;
    if let Some(text) = beyond_version(view) {
        return Some(Next::WaitFor(text));
    }
    if view.revision().is_none() {
        let text = "waiting for Kubernetes to process the changed StatefulSet";
        return Some(Next::WaitFor(text.to_owned()));
    }
    let (ordinal, pod) = view.outdated().find(|(_, pod)| !pod.is_deleting)?;
    Some(Next::Step(Step::DeletePod(ordinal, pod.uid.clone())))
}
