//! Keeps a change of the pods out of the StatefulSet if it cannot work, or has failed.
//!
//! ```text
//!  change ─► fits the data? ─► Kubernetes accepts? ─► first member serves? ─► working template
//!                 └─ no ─────────────┴─ no ─────────────────┴─ no ─► held back
//! ```
//!
//! A pod can be lost at any time, and returns with the template of the StatefulSet. So while a
//! change is held back, the last working template takes the place of the wanted one in all checks.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::refuse::{self, Refusal};
use super::{auth, format, harm};
use crate::crd::{
    ConditionStatus, ConditionType, HeldChange, HoldReason, Remedy, RemedyAction, Symptom,
    TrialStatus,
};
use crate::observed::{
    Hold, Identity, Location, Loss, ObservedPod, Ordinal, Requirement, View, WorkingTemplate,
};
use crate::step::{AuthStep, Next, Step};

/// Seconds for which the containers of a changed pod may fail. A kubelet tries three times by then.
const FAILURE_SECONDS: u32 = 45;

/// Returns the template to fall back to, if it differs from the wanted one and can run on the data.
fn working<'a>(view: &View<'a>) -> Option<&'a WorkingTemplate> {
    let working = view.observed.platform.working.as_deref()?;
    if working.pods == view.observed.wanted_pods || view.identity == Identity::NotFormed {
        return None;
    }
    refuse::refusal(&View::new(&working.spec, view.observed)).is_none().then_some(working)
}

/// Returns whether the working template can take the place of the wanted one. The change may have
/// removed a Secret that it needs.
fn can_fall_back(view: &View<'_>) -> bool {
    working(view).is_some_and(|working| !view.is_applied() || working.unmet.is_empty())
}

/// Returns why the pods must get the last working template.
pub(crate) fn hold(view: &View<'_>) -> Option<Hold> {
    if !can_fall_back(view) {
        return None;
    }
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
                    "{cause}. The pods are rolled back to the last working template: correct the \
                     specification, or remove the cause and {retry}"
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

/// Returns the verdict that the wanted template has failed.
fn failure(view: &View<'_>) -> Option<HeldChange> {
    let trial = trial(view)?;
    let ordinal = Ordinal(trial.ordinal);
    let deadline = view.spec.progress_deadline_seconds;
    // An autoscaler takes minutes. Only a cluster that has lost its quorum cannot wait for it.
    let has_lost_quorum = view.leader_report().is_none()
        && !auth::may_serve_clients(view)
        && view.outdated().any(|(_, pod)| pod.membership.cluster_id().is_some());
    let patience = match trial.symptom {
        Symptom::Refused | Symptom::Crashing => FAILURE_SECONDS.min(deadline),
        Symptom::Unscheduled if has_lost_quorum => FAILURE_SECONDS.min(deadline),
        Symptom::Unscheduled | Symptom::NotStarted | Symptom::NotReady => deadline,
    };
    // After a crash, the process may be reading a long log.
    let is_starting = view.pod(ordinal).is_some_and(|it| it.state.is_running() && !it.has_started);
    if is_starting || !view.has_passed(trial.since.0, patience) {
        return None;
    }
    let lacks_node = trial.symptom == Symptom::Unscheduled
        && view.observed.platform.without_node.contains(&ordinal);
    let reason = if lacks_node { HoldReason::NoNode } else { HoldReason::Failed };
    let problem = view.problem(ordinal).unwrap_or("it does not become ready");
    let cause = format!(
        "the change failed on {}: {}",
        view.pod_name(ordinal),
        problem.trim_end_matches('.')
    );
    Some(HeldChange { ordinal: Some(ordinal.0), ..held(view, reason, cause) })
}

/// Returns why the wanted template does not work yet, if no pod is ready with it.
pub(crate) fn trial(view: &View<'_>) -> Option<TrialStatus> {
    let replicas = view.observed.stateful_set.as_ref()?.replicas;
    let symptoms = (0..replicas).filter_map(|at| Some((symptom(view, Ordinal(at))?, at)));
    let (symptom, ordinal) = symptoms.min()?;
    let digest = view.observed.wanted_pods.clone();
    let before = view.observed.cluster.status.trial.as_ref();
    let same =
        before.filter(|it| it.digest == digest && it.ordinal == ordinal && it.symptom == symptom);
    let since = same.map_or(Time(view.observed.now), |same| same.since.clone());
    Some(TrialStatus { digest, ordinal, symptom, since })
}

/// Returns what is wrong with the pod of a member, if a template on trial may be the cause.
pub(super) fn symptom(view: &View<'_>, ordinal: Ordinal) -> Option<Symptom> {
    let revision = view.specified_revision()?;
    view.before(ordinal)?.member_id.as_ref()?;
    working(view)?;
    if view.spec.paused || changed(view).any(|(_, pod)| pod.is_ready()) {
        return None;
    }
    let Some(pod) = view.pod(ordinal) else {
        let is_refused = view.problem(ordinal).is_some() && !was_down_before(view, ordinal);
        return is_refused.then_some(Symptom::Refused);
    };
    let has_other_cause = pod.is_deleting
        || pod.is_node_silent
        || pod.is_being_filled
        || pod.membership.is_awaiting()
        || view.fault(ordinal).is_some()
        || view.loss(ordinal).is_some_and(|loss| loss != Loss::Requested);
    // Without a quorum, no pod becomes ready.
    let awaits_quorum = pod.has_started && view.leader_report().is_none();
    if pod.revision != revision || has_other_cause || awaits_quorum {
        None
    } else if pod.node.is_some() && pod.problem.is_some() {
        Some(Symptom::Crashing)
    } else if was_down_before(view, ordinal) {
        None
    } else if pod.node.is_none() {
        Some(Symptom::Unscheduled)
    } else if !pod.state.is_running() {
        Some(Symptom::NotStarted)
    } else {
        pod.has_started.then_some(Symptom::NotReady)
    }
}

/// Returns whether a member was missing before the pods became outdated. Its node or its volume may
/// be gone.
fn was_down_before(view: &View<'_>, ordinal: Ordinal) -> bool {
    let mut conditions = view.observed.cluster.status.conditions.iter();
    let updated = conditions.find(|it| {
        it.r#type == ConditionType::MembersUpdated && it.status == ConditionStatus::False
    });
    let last_seen = view.before(ordinal).and_then(|before| before.last_seen.as_ref());
    view.volume(ordinal).is_none_or(|volume| volume.location == Location::Gone)
        || updated.zip(last_seen).is_some_and(|(it, seen)| *seen < it.last_transition_time)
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
    if view.hold.is_some() || view.spec.paused || prepares || !can_fall_back(view) {
        return Vec::new();
    }
    requirements(view)
}

/// Records the wanted template as working, once its first member has passed its trial.
pub(super) fn record(view: &View<'_>) -> Next {
    // The next change has ended the trial of the template that the StatefulSet has.
    if view.fallback().is_some_and(|working| !working.is_applied)
        && view.is_applied()
        && let Some(set) = &view.observed.stateful_set
    {
        return Next::Step(Step::ApplyStatefulSet { replicas: set.replicas });
    }
    let platform = &view.observed.platform;
    let is_recorded = platform.working.as_ref().map_or(!platform.lacks_working, |working| {
        working.pods == view.observed.wanted_pods && working.is_applied
    });
    let trial = view.spec.update.canary_seconds.max(view.spec.update.stabilization_seconds);
    let is_rolled_out =
        view.are_pods_current() && (platform.working.is_none() || changed(view).count() > 1);
    let has_passed = |pod: &ObservedPod| {
        is_rolled_out || pod.ready_since.is_some_and(|since| view.has_passed(since, trial))
    };
    let works = changed(view).any(|(ordinal, pod)| serves(view, ordinal, pod) && has_passed(pod));
    if works && !is_recorded { Next::Step(Step::RecordTemplate) } else { Next::Nothing }
}
