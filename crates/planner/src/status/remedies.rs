//! Collects `status.remedies`.

use super::alarm;
use crate::crd::{Remedy, RemedyAction};
use crate::decide::refuse::Refusal;
use crate::decide::{Decision, auth, last_copy, repair};
use crate::observed::View;

/// Returns the remedies for all present problems. Those that save data come first, and those that
/// give it up last.
pub(super) fn all(view: &View<'_>, decision: &Decision, recovery: Option<Remedy>) -> Vec<Remedy> {
    let mut found = Vec::from_iter(last_copy::danger(view));
    found.extend(decision.refusal.as_ref().map(Refusal::remedy));
    found.extend(alarm::remedy(view).or_else(|| full_disks(view)));
    if auth::is_denied(view) {
        found.extend(auth::missing_token(view));
    }
    found.extend(decision.remedies.iter().cloned());
    found.extend(repair::advice(view));
    found.extend(recovery);
    let mut remedies = Vec::new();
    for remedy in found {
        if !remedies.contains(&remedy) {
            remedies.push(remedy);
        }
    }
    remedies
}

fn full_disks(view: &View<'_>) -> Option<Remedy> {
    let full = view.observed.pods.iter().filter(|(_, pod)| pod.storage.lacks_space);
    let full = Vec::from_iter(full.map(|(ordinal, _)| *ordinal));
    let names = view.pod_names(&full).join(", ");
    let sentence = |grow: &str| format!("the disk is full on {names}: {grow}");
    (!full.is_empty()).then(|| view.advise(RemedyAction::GrowVolumes, &full, sentence))
}
