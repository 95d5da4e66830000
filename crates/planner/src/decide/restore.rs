//! Decides what a new cluster begins with.

use super::versions;
use crate::observed::{Identity, View};
use crate::step::{Content, Next, Step};

/// Returns what the cluster begins with. It may begin empty only if `spec.restore` asks for nothing
/// but the latest state of its own name. A mistyped name must never give an empty cluster.
pub(super) fn content(view: &View<'_>) -> Content {
    let Some(restore) = &view.spec.restore else { return Content::Empty };
    let own = &view.observed.cluster;
    let names_other = restore.cluster.as_ref().is_some_and(|name| *name != own.name)
        || restore.namespace.as_ref().is_some_and(|name| *name != own.namespace);
    let selectors = [&restore.revision, &restore.backup, &restore.history, &restore.cluster_id];
    let names_state = restore.time.is_some() || selectors.iter().any(|one| one.is_some());
    if names_other || names_state { Content::Backup } else { Content::BackupOrEmpty }
}

/// Returns a field of `spec.restore` that members before 0.2.0 ignore. They would restore another
/// state.
fn new_field(view: &View<'_>) -> Option<&'static str> {
    let restore = view.spec.restore.as_ref().filter(|_| view.identity == Identity::NotFormed)?;
    let fields = [
        (restore.backup.is_some(), "backup"),
        (restore.history.is_some(), "history"),
        (restore.accept_loss, "acceptLoss"),
    ];
    fields.into_iter().find_map(|(is_set, field)| is_set.then_some(field))
}

/// Describes a field of `spec.restore` that the requested version would ignore.
pub(super) fn beyond_version(view: &View<'_>) -> Option<String> {
    let field = new_field(view).filter(|_| versions::is_before_0_2(&view.spec.version))?;
    Some(format!(
        "the members of version {} ignore spec.restore.{field}, so nothing is restored: set \
         spec.version to 0.2.0",
        view.spec.version
    ))
}

/// Returns what must happen before a member may be told to restore: all pods must run a version
/// that understands `spec.restore`. They have no data yet.
pub(super) fn preparation(view: &View<'_>) -> Option<Next> {
    new_field(view)?;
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
