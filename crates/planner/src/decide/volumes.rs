//! Grows the volumes to the requested size, one member after the other.
//!
//! ```text
//!  claim asks for more ─► storage driver ─► node grows the file system ─► next member
//!                           │                └─ not while it is in use: the pod restarts
//!                           └─ cannot: the claim asks for less again
//! ```

use super::autogrow;
use crate::crd::{in_bytes, ours, quantity_of};
use crate::observed::{Location, ObservedVolume, Ordinal, RefusedSize, Resize, View};
use crate::step::{Next, Step, StorageStep};

/// Bytes above the capacity to which a request is lowered. Kubernetes accepts no less than that.
const ABOVE_CAPACITY: u64 = 1 << 20;

/// How far a volume is from the requested size.
pub(crate) enum Progress {
    Step(StorageStep),
    /// The storage driver or the node works on it.
    Growing(String),
    /// The volume stays as it is until the user changes something.
    Refused(String),
}

/// Returns the step that brings the StatefulSet in line with the specification.
pub(super) fn apply_stateful_set(view: &View<'_>, replicas: u32) -> Step {
    let set = view.observed.stateful_set.as_ref();
    let wanted = view.fallback().map_or(&view.observed.wanted_claims, |working| &working.claims);
    let differs = |claims: &String| claims != wanted;
    match set.filter(|set| set.claims.as_ref().is_some_and(differs)) {
        Some(set) => {
            let uid = set.uid.clone();
            Step::Storage(StorageStep::ReplaceStatefulSet { uid, replicas })
        }
        None => Step::ApplyStatefulSet { replicas },
    }
}

/// Grows the next volume that is smaller than requested.
pub(super) fn growth(view: &View<'_>) -> Next {
    match progress(view) {
        Some(Progress::Step(step)) => Next::Step(Step::Storage(step)),
        Some(Progress::Growing(text)) => Next::WaitFor(text),
        Some(Progress::Refused(_)) | None => Next::Nothing,
    }
}

/// Returns whether a volume is growing, or is about to.
pub(crate) fn is_growing(view: &View<'_>) -> bool {
    match progress(view) {
        Some(Progress::Step(_) | Progress::Growing(_)) => true,
        Some(Progress::Refused(_)) | None => false,
    }
}

/// Returns the progress of the first volume that is smaller than requested. `None` if there is
/// none. The next volume grows only afterwards, so that a size that the driver cannot provide, or a
/// file system that breaks, concerns one healthy member.
pub(crate) fn progress(view: &View<'_>) -> Option<Progress> {
    // Volumes that were adopted by an operator that could not grow them stay as they are until the
    // specification changes.
    let is_asked = view.observed.stateful_set.as_ref().is_some_and(|set| set.follows_size)
        || view.spec.storage.max_size.is_some();
    let size = autogrow::wanted_size(view).filter(|_| is_asked && !view.is_preceded)?;
    let known = view.observed.cluster.status.leader.as_ref().map(|leader| &leader.name);
    let leader = view.leader_report().map(|leader_report| leader_report.leader);
    let leads = |ordinal: Ordinal| match leader {
        Some(leader) => view.member(ordinal).is_some_and(|(id, _)| id == leader),
        None => known == Some(&view.pod_name(ordinal)),
    };
    // A member that is to leave may have to store its own removal.
    let mut ordinals: Vec<Ordinal> =
        view.wanted().rev().chain(view.surplus().filter(|at| view.fault(*at).is_some())).collect();
    // Members in trouble come first: more space may be their cure.
    let is_well = |ordinal: Ordinal| view.fault(ordinal).is_none() && !view.is_absent(ordinal);
    ordinals.sort_by_key(|ordinal| (is_well(*ordinal), leads(*ordinal)));
    let volumes = ordinals.into_iter().filter_map(|ordinal| Some((ordinal, view.volume(ordinal)?)));
    let usable =
        volumes.filter(|(_, volume)| volume.location == Location::Present && !volume.is_deleting);
    let pending = usable.filter_map(|(ordinal, volume)| {
        let progress = progress_of(view, ordinal, volume, size)?;
        // A file system grows only on a node that mounts it, and each class has its own rules.
        let is_passed = match progress {
            Progress::Step(_) => false,
            Progress::Growing(_) => !is_well(ordinal),
            Progress::Refused(_) => volume.storage.is_expandable == Some(false),
        };
        Some((is_passed, progress))
    });
    pending.min_by_key(|(is_passed, _)| *is_passed).map(|(_, progress)| progress)
}

fn progress_of(
    view: &View<'_>,
    ordinal: Ordinal,
    volume: &ObservedVolume,
    size: u64,
) -> Option<Progress> {
    let name = view.pod_name(ordinal);
    let ObservedVolume { uid, storage, .. } = volume;
    let capacity = in_bytes(volume.size.as_ref()?)?;
    let requested = storage.requested?;
    let (from, to) = (quantity_of(capacity), quantity_of(requested.max(size)));
    let smaller = capacity.saturating_add(ABOVE_CAPACITY);
    if let Resize::Infeasible(why) = &storage.resize
        && smaller < requested
    {
        let refused = RefusedSize { size: requested, why: why.clone() };
        let (uid, size) = (uid.clone(), smaller);
        return Some(Progress::Step(StorageStep::TakeBack { ordinal, uid, size, refused }));
    }
    if size <= capacity {
        return None;
    }
    if size <= requested {
        return Some(Progress::Growing(match &storage.resize {
            Resize::Quiet => {
                let why = view.observed.problems.get(&ordinal).map(|why| format!(": {why}"));
                let why = why.unwrap_or_default();
                format!("waiting for the volume of {name} to grow from {from} to {to}{why}")
            }
            Resize::AwaitsNode(_) => format!(
                "waiting for the node of {name} to grow the file system from {from} to {to}"
            ),
            Resize::Failing(why) | Resize::Infeasible(why) => {
                format!("waiting for the volume of {name} to grow from {from} to {to}: {why}")
            }
        }));
    }
    if let Some(RefusedSize { why, .. }) =
        storage.refused.as_ref().filter(|refused| refused.size <= size)
    {
        return Some(Progress::Refused(format!(
            "the volume of {name} stays at {from}, because {to} was refused ({why}): lower \
             storage.size, or remove the cause and then the annotation {} of the volume claim",
            ours("refused-size")
        )));
    }
    if storage.is_expandable == Some(false) {
        let class = storage.class.as_deref().unwrap_or_default();
        return Some(Progress::Refused(format!(
            "the volume of {name} stays at {from}, because its StorageClass {class:?} does not \
             allow volumes to grow: if its driver can do that, set allowVolumeExpansion of the \
             StorageClass to true"
        )));
    }
    Some(Progress::Step(StorageStep::Grow { ordinal, uid: uid.clone(), size }))
}
