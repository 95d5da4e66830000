//! Keeps a change of the pods out of the StatefulSet if it cannot work, or has failed.
//!
//! ```text
//!  change ─► fits the data? ─► Kubernetes accepts? ─► first member serves? ─► working template
//!                 └─ no ─────────────┴─ no ─────────────────┴─ no ─► held back
//! ```
//!
//! A pod can be lost at any time, and returns with the template of the StatefulSet. So while a
//! change is held back, the last working template takes the place of the wanted one in all checks.

use super::refuse::{self, Refusal};
use super::{format, harm};
use crate::crd::{HeldChange, HoldReason, Remedy, RemedyAction};
use crate::observed::{Hold, Identity, ObservedPod, Ordinal, Requirement, View, WorkingTemplate};
use crate::step::{AuthStep, Next, Step};

/// Seconds for which the containers of a changed pod may fail. A kubelet tries three times by then.
const FAILURE_SECONDS: u32 = 45;

/// Returns the template to fall back to, if it differs from the wanted one and can run on the data.
fn working<'a>(view: &View<'a>) -> Option<&'a WorkingTemplate> {
    let working = view.observed.platform.working.as_deref()?;
    if working.pods == view.observed.wanted_pods || view.identity == Identity::NotFormed {
        return None;
    }
    // The StatefulSet may have a third template, with which a member has just begun to serve.
    let revision = view.observed.stateful_set.as_ref()?.revision.as_ref();
    let serves = |pod: &ObservedPod| pod.is_ready() && Some(&pod.revision) == revision;
    let is_outdated =
        !working.is_applied && !view.is_applied() && view.observed.pods.values().any(serves);
    let can_run = refuse::refusal(&View::new(&working.spec, view.observed)).is_none();
    (can_run && !is_outdated).then_some(working)
}

/// Returns why the pods must get the last working template.
pub(crate) fn hold(view: &View<'_>) -> Option<Hold> {
    working(view)?;
    if let Some(Refusal::Version(_, why)) = refuse::refusal(view) {
        return Some(Hold { change: held(view, HoldReason::Refused, why), remedy: None });
    }
    if let Some(change) = still_held(view).or_else(|| too_small(view)).or_else(|| failure(view)) {
        return Some(Hold { remedy: Some(remedy(view, &change)), change });
    }
    requirements(view).into_iter().find_map(|requirement| {
        let cause = view.observed.platform.unmet.get(&requirement)?;
        let remedy = Some(harm::remedy(view, requirement, cause));
        Some(Hold { change: held(view, HoldReason::Refused, cause.clone()), remedy })
    })
}

fn held(view: &View<'_>, reason: HoldReason, cause: String) -> HeldChange {
    HeldChange { digest: view.observed.wanted_pods.clone(), reason, cause, ordinal: None }
}

fn too_small(view: &View<'_>) -> Option<HeldChange> {
    format::misfit(view).map(|cause| held(view, HoldReason::TooSmall, cause))
}

/// Returns the earlier verdict about the same template, unless there are new facts.
fn still_held(view: &View<'_>) -> Option<HeldChange> {
    let before = view.observed.cluster.status.held_change.as_ref()?;
    let holds = match before.reason {
        HoldReason::Refused => false,
        HoldReason::TooSmall => view.observed.pods.values().all(|pod| pod.storage.needs.is_none()),
        HoldReason::Failed => true,
        HoldReason::NoNode => {
            view.observed.platform.without_node.contains(&Ordinal(before.ordinal?))
        }
    };
    (holds && before.digest == view.observed.wanted_pods).then(|| before.clone())
}

fn remedy(view: &View<'_>, change: &HeldChange) -> Remedy {
    let cause = &change.cause;
    match change.reason {
        HoldReason::Refused | HoldReason::TooSmall => harm::correction(view, cause),
        HoldReason::Failed | HoldReason::NoNode => {
            view.advise(RemedyAction::RetryChange, &[], |retry| {
                format!(
                    "{cause}. The last working template is put back: correct the specification, \
                 or remove the cause and {retry}"
                )
            })
        }
    }
}

/// Returns the pods that have the wanted template.
fn changed<'a>(view: &View<'a>) -> impl Iterator<Item = (Ordinal, &'a ObservedPod)> {
    let revision = view.specified_revision();
    let pods = view.observed.pods.iter().map(|(ordinal, pod)| (*ordinal, pod));
    pods.filter(move |(_, pod)| Some(&*pod.revision) == revision)
}

/// Returns whether a pod is ready, and the operator sees its member serve.
fn serves(view: &View<'_>, ordinal: Ordinal, pod: &ObservedPod) -> bool {
    pod.is_ready()
        && pod.tls_error.is_none()
        && view.member(ordinal).is_some_and(|(_, member)| view.stores(member))
}

/// Returns the verdict that the wanted template has failed, if no pod is ready with it.
fn failure(view: &View<'_>) -> Option<HeldChange> {
    if view.spec.paused || changed(view).any(|(_, pod)| pod.is_ready()) {
        return None;
    }
    let (ordinal, pod) = changed(view).find(|(at, pod)| has_failed(view, *at, pod))?;
    let lacks_node = pod.node.is_none() && view.observed.platform.without_node.contains(&ordinal);
    let reason = if lacks_node { HoldReason::NoNode } else { HoldReason::Failed };
    let problem = view.problem(ordinal).unwrap_or("it does not reach the other members");
    let cause = format!(
        "the change failed on {}: {}",
        view.pod_name(ordinal),
        problem.trim_end_matches('.')
    );
    Some(HeldChange { ordinal: Some(ordinal.0), ..held(view, reason, cause) })
}

/// Returns whether the pod of a member has had its time, and the template may be the cause.
fn has_failed(view: &View<'_>, ordinal: Ordinal, pod: &ObservedPod) -> bool {
    let is_member = view.before(ordinal).is_some_and(|before| before.member_id.is_some());
    let has_other_cause = pod.is_deleting
        || pod.is_node_silent
        || pod.is_being_filled
        || pod.membership.is_awaiting()
        || view.fault(ordinal).is_some()
        || view.loss(ordinal).is_some();
    if !is_member || has_other_cause {
        return false;
    }
    let has_leader = view.leader_report().is_some();
    let deadline = view.spec.progress_deadline_seconds;
    let soon = FAILURE_SECONDS.min(deadline);
    let patience = if pod.node.is_none() {
        // An autoscaler takes minutes. Only a cluster that has lost its quorum cannot wait for it.
        let others_run = view.outdated().any(|(_, pod)| pod.membership.cluster_id().is_some());
        if !has_leader && others_run { soon } else { deadline }
    } else if pod.problem.is_some() && (has_leader || pod.membership.cluster_id().is_none()) {
        soon
    } else if !pod.state.is_running() || (has_leader && pod.membership.cluster_id().is_some()) {
        deadline
    } else {
        // It reads a long log, or waits for a quorum.
        return false;
    };
    pod.created.is_some_and(|created| view.has_passed(created, patience))
}

/// Returns what the wanted template must meet until a pod has it.
fn requirements(view: &View<'_>) -> Vec<Requirement> {
    let replicas = view.observed.stateful_set.as_ref().map_or(0, |set| set.replicas);
    // A dry run says little while a pod is being replaced: both may count against a quota.
    let is_replacing = (0..replicas).any(|at| {
        view.pod(Ordinal(at)).is_none_or(|it| it.is_deleting) && view.problem(Ordinal(at)).is_none()
    });
    let is_tried = view.revision().is_none() || is_replacing || changed(view).next().is_some();
    if view.is_applied() && is_tried {
        return Vec::new();
    }
    harm::for_template(view, view.pods_wanted())
}

/// Returns what the operator must check for [`hold`], before it executes `step`.
pub(crate) fn to_check(view: &View<'_>, step: Option<&Step>) -> Vec<Requirement> {
    // The wanted pods may need the result of such a step.
    let prepares = step.is_some_and(|step| {
        matches!(
            step,
            Step::ApplyChild(_) | Step::Certificate(_) | Step::Auth(AuthStep::ApplyToken)
        ) && view.error_of(step).is_none()
    });
    if view.hold.is_some() || view.spec.paused || prepares || working(view).is_none() {
        return Vec::new();
    }
    requirements(view)
}

/// Records the wanted template as working, once its first member has passed its trial.
pub(super) fn record(view: &View<'_>) -> Next {
    let platform = &view.observed.platform;
    let is_recorded = platform.working.as_ref().map_or(!platform.lacks_working, |working| {
        working.pods == view.observed.wanted_pods && working.is_applied
    });
    let trial = view.spec.update.canary_seconds.max(view.spec.update.stabilization_seconds);
    let has_passed = |pod: &ObservedPod| {
        view.are_pods_current()
            || pod.ready_since.is_some_and(|since| view.has_passed(since, trial))
    };
    let works = changed(view).any(|(ordinal, pod)| serves(view, ordinal, pod) && has_passed(pod));
    if works && !is_recorded { Next::Step(Step::RecordTemplate) } else { Next::Nothing }
}
