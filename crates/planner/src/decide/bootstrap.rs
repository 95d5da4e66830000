//! Bootstraps a cluster, once it is certain that none exists.
//!
//! A volume that was not provisioned for this `RaftCluster` may hold a cluster, although its claim
//! has no record of one. Only its pod can tell, however long that takes.

use super::restore;
use crate::crd::{Remedy, RemedyAction};
use crate::observed::{Mark, Ordinal, StorageFault, View};
use crate::step::{Next, Step};

/// Seconds that a cluster waits for its first pod before another member may bootstrap it.
const FOUNDER_PATIENCE_SECONDS: u32 = 20;

/// Bootstraps the cluster with one member. This runs only if no volume and no member belongs to a
/// cluster. The chosen member is recorded on its volume first. No other member is chosen
/// afterwards, because the first one may have bootstrapped the cluster and be unable to report it.
pub(super) fn form(view: &View<'_>) -> Next {
    if view.spec.replicas == 0 || view.observed.stateful_set.is_none() {
        return Next::Nothing;
    }
    if let Some(&ordinal) = view.unchecked().first() {
        let is_starting = !is_late(view)
            || view
                .pod(ordinal)
                .is_some_and(|pod| pod.is_being_filled || pod.state.is_misconfigured());
        return match is_starting {
            true => Next::WaitFor(view.awaited(ordinal)),
            false => Next::Suggest(giving_up(view, ordinal)),
        };
    }
    if view.pending_source().is_some() || is_source_undecided(view) {
        return Next::WaitFor(view.awaited(Ordinal(0)));
    }
    match view.observed.volumes.iter().find(|(_, volume)| volume.mark.is_founder) {
        None => choose_founder(view),
        Some((ordinal, _)) => match view.pod(*ordinal) {
            Some(pod) if pod.is_restoring => {
                let doing = view.why_not_serving(*ordinal).unwrap_or("restoring a backup");
                Next::WaitFor(format!("waiting for pod {}: {doing}", view.pod_name(*ordinal)))
            }
            Some(pod) if view.can_join(*ordinal) => {
                restore::preparation(view).unwrap_or_else(|| {
                    Next::Step(Step::Form {
                        ordinal: *ordinal,
                        pod: pod.uid.clone(),
                        token: view.observed.cluster.token(),
                        content: restore::content(view),
                    })
                })
            }
            Some(_) if view.fault(*ordinal) == Some(StorageFault::Damaged) => {
                Next::Suggest(giving_up(view, *ordinal))
            }
            // Releases before 0.3.0 do not say that their data is damaged.
            Some(pod)
                if view.is_overdue()
                    && !pod.state.is_running()
                    && !pod.state.is_misconfigured() =>
            {
                Next::Suggest(giving_up(view, *ordinal))
            }
            Some(_) | None => Next::WaitFor(view.awaited(*ordinal)),
        },
    }
}

/// Chooses the first member that waits on an empty volume. For a short time only ordinal 0 is
/// considered, so that it is usually the first member.
fn choose_founder(view: &View<'_>) -> Next {
    let mut candidates = view.wanted().take(if is_late(view) { usize::MAX } else { 1 });
    let founder = candidates.find(|ordinal| view.can_join(*ordinal));
    match founder.and_then(|ordinal| Some((ordinal, view.volume(ordinal)?))) {
        Some((ordinal, volume)) => Next::Step(Step::MarkVolume {
            ordinal,
            uid: volume.uid.clone(),
            mark: Mark { is_founder: true, ..volume.mark.clone() },
        }),
        None => Next::WaitFor(view.awaited(Ordinal(0))),
    }
}

fn is_late(view: &View<'_>) -> bool {
    let operation = view.observed.cluster.status.operation.as_ref();
    operation.is_some_and(|it| view.has_passed(it.started_at.0, FOUNDER_PATIENCE_SECONDS))
}

/// Says how to give up a volume that does not answer.
fn giving_up(view: &View<'_>, ordinal: Ordinal) -> Remedy {
    let awaited = view.awaited(ordinal);
    view.advise(RemedyAction::DeleteVolumes, &[ordinal], |delete| {
        format!(
            "{awaited}; its volume may hold the data of an earlier cluster, so the operator does \
             not bootstrap a new one. Only if that volume is lost or has nothing that you need, \
             {delete}"
        )
    })
}

/// Returns whether the wanted template is out of date. It is built from the status, and its first
/// pod restores a source, and so begins a cluster, as soon as no volume is unchecked there.
pub(super) fn is_source_undecided(view: &View<'_>) -> bool {
    let recorded = &view.observed.cluster.status.volumes.unchecked;
    view.spec.restore.as_ref().is_some_and(|restore| restore.outside_source().is_some())
        && recorded.is_empty() != view.unchecked().is_empty()
}
