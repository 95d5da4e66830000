//! Holds back steps that would make things worse, whichever check has chosen them.
//!
//! No step releases the last copy of data or backups, and none gives up something that works
//! before its replacement is known to be possible.

use super::{last_copy, relocate};
use crate::observed::{Loss, Ordinal, Requirement, View};
use crate::step::{Step, StorageStep};

/// Returns why a step must wait for the user.
pub(super) fn objection(view: &View<'_>, step: &Step) -> Option<String> {
    last_copy::objection(view, &stopped_pods(view, step)).or_else(|| {
        let unmet = &view.observed.platform.unmet;
        requirements(view, step).iter().find_map(|it| unmet.get(it)).cloned()
    })
}

/// Returns the number of pods that a step gives the StatefulSet.
fn replicas(step: &Step) -> Option<u32> {
    let (Step::ApplyStatefulSet { replicas }
    | Step::Storage(StorageStep::ReplaceStatefulSet { replicas, .. })) = step
    else {
        return None;
    };
    Some(*replicas)
}

fn stopped_pods(view: &View<'_>, step: &Step) -> Vec<Ordinal> {
    let stops = |ordinal: &Ordinal| {
        matches!(step, Step::DeletePod(at, _) if at == ordinal)
            || replicas(step).is_some_and(|replicas| replicas <= ordinal.0)
    };
    view.observed.pods.keys().copied().filter(stops).collect()
}

/// Returns what the operator must check with Kubernetes before a step.
pub(crate) fn requirements(view: &View<'_>, step: &Step) -> Vec<Requirement> {
    if let Step::DeletePod(ordinal, _) = step {
        return for_restart(view, *ordinal);
    }
    if let Step::RemoveMember(ordinal, _) | Step::Storage(StorageStep::Leave { ordinal, .. }) = step
    {
        return for_removal(view, *ordinal);
    }
    // Otherwise members that are all to be replaced would pass the leadership around.
    if let Step::TransferLeadership { from, .. } = step {
        return view.loss(*from).map(|_| for_removal(view, *from)).unwrap_or_default();
    }
    replicas(step).map(|replicas| for_stateful_set(view, replicas)).unwrap_or_default()
}

fn for_restart(view: &View<'_>, ordinal: Ordinal) -> Vec<Requirement> {
    let is_member = match view.leader_report() {
        Some(_) => view.member(ordinal).is_some(),
        None => view.before(ordinal).is_some_and(|before| before.member_id.is_some()),
    };
    let has_node = view.pod(ordinal).is_some_and(|pod| pod.node.is_some());
    if !is_member || !has_node || view.observed.cluster.status.recovery.is_some() {
        return Vec::new();
    }
    let mut needed = vec![Requirement::Pod(ordinal), Requirement::Reach(ordinal)];
    // An autoscaler adds a node only for a pod that waits. A single member cannot afford to try.
    needed.extend((view.voters().count() == 1).then_some(Requirement::Node));
    needed
}

fn for_removal(view: &View<'_>, ordinal: Ordinal) -> Vec<Requirement> {
    let votes = view.member(ordinal).is_some_and(|(_, member)| !member.is_learner);
    let has_data =
        view.is_working(ordinal) || matches!(view.loss(ordinal), None | Some(Loss::Requested));
    if votes && has_data && ordinal.0 < view.spec.replicas {
        vec![Requirement::Volume(ordinal), Requirement::Pod(ordinal), Requirement::Node]
    } else {
        Vec::new()
    }
}

/// A pod can be lost at any time, so the StatefulSet never gets a template that cannot replace it.
fn for_stateful_set(view: &View<'_>, replicas: u32) -> Vec<Requirement> {
    let set = view.observed.stateful_set.as_ref();
    if set.is_none_or(|set| set.digest == view.observed.wanted_pods) {
        return Vec::new();
    }
    let mut needed = vec![Requirement::StatefulSet];
    let Some(ordinal) = (0..replicas).rev().map(Ordinal).find(|at| view.is_working(*at)) else {
        return needed;
    };
    needed.push(Requirement::Pod(ordinal));
    needed.extend(relocate::is_pending(view).then_some(Requirement::Volume(ordinal)));
    needed
}
