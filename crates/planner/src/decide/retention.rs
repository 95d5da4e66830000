//! Keeps what a cluster needs to return after its `RaftCluster` is deleted.
//!
//! There is no finalizer, so all of it must be in place before the deletion. These steps therefore
//! come first, and also run while the cluster is paused or its specification is refused.

use crate::crd::Retention;
use crate::observed::{ClusterId, Identity, ObservedVolume, Ordinal, View};
use crate::step::{RetentionStep, Step};

/// Returns the next step.
pub(super) fn step(view: &View<'_>) -> Option<Step> {
    let steps = volume(view).into_iter().chain(authorities(view)).chain(record(view));
    view.first_untried(steps.map(Step::Retention))
}

/// Returns what happens to the volumes if the `RaftCluster` is deleted now.
pub(crate) fn in_force(view: &View<'_>) -> Retention {
    let is_owned = staying(view).any(|(_, volume)| volume.mark.is_owned);
    if is_owned { Retention::Delete } else { Retention::Retain }
}

/// Returns whether the specification asks for `Retain`, and that is not in force.
pub(crate) fn is_pending(view: &View<'_>) -> bool {
    volume(view).is_some()
}

fn staying<'a>(view: &View<'a>) -> impl Iterator<Item = (Ordinal, &'a ObservedVolume)> {
    let volumes = view.observed.volumes.iter().map(|(ordinal, volume)| (*ordinal, volume));
    volumes.filter(|(at, it)| !it.is_deleting && (it.mark.is_owned || !view.is_foreign(*at)))
}

/// Returns the volumes that stay, and hold data of this cluster.
fn own<'a>(view: &View<'a>) -> impl Iterator<Item = (Ordinal, &'a ObservedVolume)> {
    staying(view)
        .filter(|(_, it)| it.mark.cluster_id.is_some_and(|id| view.identity == Identity::Known(id)))
}

fn volume(view: &View<'_>) -> Option<RetentionStep> {
    let (ordinal, volume) = staying(view).find(|(_, volume)| volume.mark.is_owned)?;
    (view.spec.storage.retention.when_deleted == Retention::Retain)
        .then(|| RetentionStep::KeepVolume(ordinal, volume.uid.clone()))
}

/// Clients trust the authorities, so those live as long as the data, and no longer.
fn authorities(view: &View<'_>) -> Option<RetentionStep> {
    // The first member has data before its claim is marked. Until then, every claim counts.
    let is_new = !view.is_preceded && staying(view).all(|(_, it)| it.mark.cluster_id.is_none());
    let holders = || own(view).chain(staying(view).filter(|_| is_new));
    let (audience, _) = view.observed.certificates.iter().find(|(_, pki)| {
        !pki.authorities.is_empty() && holders().any(|(_, it)| !pki.claims.contains(&it.uid))
    })?;
    let claims = staying(view).map(|(ordinal, volume)| (ordinal, volume.uid.clone()));
    Some(RetentionStep::KeepAuthorities(*audience, claims.collect()))
}

fn record(view: &View<'_>) -> Option<RetentionStep> {
    let status = &view.observed.cluster.status;
    // A new status must first take over what the claims have saved.
    let id = ClusterId::parse(status.cluster_id.as_ref()?)?;
    if view.identity != Identity::Known(id) {
        return None;
    }
    let record = view.record();
    // A recovery may restore the backups to a volume that has no mark.
    let restoring = staying(view).filter(|(ordinal, volume)| {
        status.recovery.as_ref().is_some_and(|it| it.member == view.pod_name(*ordinal))
            || volume.record.saved.recovery().is_some_and(|(lost, _)| lost == id)
    });
    let (ordinal, volume) =
        restoring.chain(own(view)).find(|(_, volume)| volume.record != record)?;
    Some(RetentionStep::Record(ordinal, volume.uid.clone(), Box::new(record)))
}
