//! Collects `status.remedies`.

use super::alarm;
use crate::crd::{Remedy, RemedyAction, Symptom};
use crate::decide::refuse::Refusal;
use crate::decide::{Decision, auth, change, last_copy, repair};
use crate::observed::{Location, ObservedPod, Ordinal, View};

/// Returns the remedies for all present problems. Those that save data come first.
pub(super) fn all(view: &View<'_>, decision: &Decision, recovery: Option<Remedy>) -> Vec<Remedy> {
    let mut found = Vec::from_iter(last_copy::danger(view));
    found.extend(decision.refusal.as_ref().map(Refusal::remedy));
    found.extend(alarm::remedy(view));
    found.extend(full_disks(view));
    // Without a leader, members cannot say whether authentication is on.
    let mut refusing = view.observed.auth.distrusting.iter().filter_map(|at| view.pod(*at));
    if auth::is_denied(view)
        || (view.leader_report().is_none() && refusing.any(|pod| pod.tls_error.is_none()))
    {
        found.extend(auth::missing_token(view));
    }
    found.extend(decision.remedies.iter().cloned());
    found.extend(repair::advice(view));
    found.extend(lack_of_nodes(view));
    found.extend(failing_pods(view));
    found.extend(recovery);
    found.extend(repair::stuck_pods(view));
    let mut remedies = Vec::new();
    for remedy in found {
        let is_same = |it: &Remedy| {
            it.action == remedy.action
                && it.members == remedy.members
                && (!it.members.is_empty() || it.text == remedy.text)
        };
        if !remedies.iter().any(is_same) {
            remedies.push(remedy);
        }
    }
    remedies
}

/// Without a leader, or while the data is in danger, no member can move to the nodes that the
/// specification allows.
fn lack_of_nodes(view: &View<'_>) -> Option<Remedy> {
    let can_move = view.leader_report().is_some() && last_copy::danger(view).is_none();
    if can_move || view.hold.is_some() {
        return None;
    }
    let ordinal = view.observed.platform.without_node.iter().copied().find(|at| {
        view.pod(*at).is_some_and(|pod| pod.node.is_none())
            && view.volume(*at).is_some_and(|volume| volume.location == Location::Present)
    })?;
    let name = view.pod_name(ordinal);
    Some(view.advise(RemedyAction::CorrectSpec, &[], |correct| {
        format!("no node that spec.podTemplate allows can reach the volume of {name}: {correct}")
    }))
}

/// No client is served, and the template of the pods is the likely cause.
fn failing_pods(view: &View<'_>) -> Option<Remedy> {
    let pods = &view.observed.pods;
    let ordinal = if view.leader_report().is_none() {
        Ordinal(change::trial(view).filter(|trial| trial.symptom == Symptom::Crashing)?.ordinal)
    } else if view.can_commit() && !pods.values().any(ObservedPod::is_ready) {
        *pods.iter().find(|(at, pod)| pod.problem.is_some() && view.fault(**at).is_none())?.0
    } else {
        return None;
    };
    let (name, problem) = (view.pod_name(ordinal), view.problem(ordinal)?.trim_end_matches('.'));
    Some(view.advise(RemedyAction::CorrectSpec, &[], |correct| {
        format!("{name} fails ({problem}): {correct}")
    }))
}

fn full_disks(view: &View<'_>) -> Option<Remedy> {
    let full = view.observed.pods.iter().filter(|(_, pod)| pod.storage.lacks_space);
    let full = Vec::from_iter(full.map(|(ordinal, _)| *ordinal));
    let names = view.pod_names(&full).join(", ");
    let sentence = |grow: &str| format!("the disk is full on {names}: {grow}");
    (!full.is_empty()).then(|| view.advise(RemedyAction::GrowVolumes, &full, sentence))
}
