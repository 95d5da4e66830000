//! Derives `status.operation`, which spans many steps.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::SignedDuration;

use crate::crd::{Operation, OperationType};
use crate::decide::{self, Decision};
use crate::observed::{Identity, Ordinal, View};
use crate::step::Step;

/// Returns the operation in progress, if there is one.
pub(super) fn operation(view: &View<'_>, decision: &Decision) -> Option<Operation> {
    let before = view.observed.cluster.status.operation.as_ref();
    if view.spec.paused || matches!(view.identity, Identity::Mixed(_)) {
        return before.cloned();
    }
    let kind = kind(view, decision, before.map(|before| before.r#type))?;
    let doing = decision.step.as_ref().map(|step| super::progress::line(view, step));
    let message = doing.or_else(|| decision.objection.as_ref().or(decision.waits.first()).cloned());
    let message = message.or_else(|| Some(decide::repair::stuck_pods(view).pop()?.text));
    let same = before.filter(|before| before.r#type == kind);
    let started_at = same.map_or(Time(view.observed.now), |before| before.started_at.clone());
    let span = SignedDuration::from_secs(i64::from(view.spec.progress_deadline_seconds));
    let mut deadline = started_at.0.checked_add(span).unwrap_or(started_at.0);
    if kind == OperationType::Update {
        deadline = decide::canary::deadline(view, same, deadline);
    }
    if kind == OperationType::Replace {
        // The wait before a replacement is no part of it.
        let after_wait = decide::repair::due_at(view).and_then(|due| due.checked_add(span).ok());
        deadline =
            after_wait.into_iter().chain(same.map(|it| it.deadline.0)).fold(deadline, Ord::max);
    }
    Some(Operation {
        r#type: kind,
        message: message.unwrap_or_else(|| "waiting for the members to answer".to_owned()),
        member: decision.step.as_ref().and_then(of).map(|ordinal| view.pod_name(ordinal)),
        deadline: Time(deadline),
        started_at,
    })
}

fn kind(
    view: &View<'_>,
    decision: &Decision,
    before: Option<OperationType>,
) -> Option<OperationType> {
    let asked = view.spec.replicas;
    if asked == 0 {
        let sleeps = view.observed.stateful_set.as_ref().is_some_and(|set| set.replicas == 0);
        return (!sleeps || !view.observed.pods.is_empty()).then_some(OperationType::Hibernate);
    }
    if view.identity == Identity::NotFormed {
        return Some(OperationType::Bootstrap);
    }
    if view.observed.cluster.status.recovery.is_some() {
        return Some(OperationType::Replace);
    }
    if view.leader_report().is_none() {
        // Without a StatefulSet, pods are there while it is being replaced.
        let slept = match &view.observed.stateful_set {
            Some(set) => set.replicas == 0,
            None => view.observed.pods.is_empty(),
        };
        return if slept { Some(OperationType::Resume) } else { before };
    }
    // A learner may report an empty volume just before the member list shows that it has started,
    // so learners do not count.
    let is_lost = view.wanted().any(|ordinal| {
        let member = view.member(ordinal).map(|(_, member)| member);
        view.loss(ordinal).is_some()
            && member.is_some_and(|member| member.has_started && !member.is_learner)
    });
    if is_lost || decide::relocate::is_pending(view) {
        return Some(OperationType::Replace);
    }
    let votes =
        |ordinal: Ordinal| view.member(ordinal).is_some_and(|(_, member)| !member.is_learner);
    if !view.wanted().all(votes) {
        return Some(match before {
            Some(kind @ (OperationType::Bootstrap | OperationType::Replace)) => kind,
            Some(
                OperationType::ScaleOut
                | OperationType::ScaleIn
                | OperationType::Update
                | OperationType::Resize
                | OperationType::Hibernate
                | OperationType::Resume,
            )
            | None => {
                // A new cluster first has one member, and grows to the requested size.
                if view.observed.cluster.status.cluster_id.is_none() {
                    OperationType::Bootstrap
                } else {
                    OperationType::ScaleOut
                }
            }
        });
    }
    let is_beyond = view.members().any(|(ordinal, ..)| asked <= ordinal.0)
        || view.observed.pods.keys().any(|ordinal| asked <= ordinal.0);
    if is_beyond {
        return Some(OperationType::ScaleIn);
    }
    if view.outdated().next().is_some() {
        return Some(OperationType::Update);
    }
    if decide::volumes::is_growing(view) {
        return Some(OperationType::Resize);
    }
    if !is_compared(view) {
        return Some(OperationType::Update);
    }
    if decide::auth::is_pending(view) {
        return Some(OperationType::Update);
    }
    // The last change has not settled yet.
    match (before, decision.waits.is_empty()) {
        (Some(kind), false) => Some(kind),
        (Some(_), true) | (None, _) => None,
    }
}

/// Returns whether the outdated pods are known: Kubernetes has processed the wanted StatefulSet.
fn is_compared(view: &View<'_>) -> bool {
    view.observed.stateful_set.is_none() || view.revision().is_some()
}

/// Returns the pod that a step is about.
fn of(step: &Step) -> Option<Ordinal> {
    match step {
        Step::MarkVolume { ordinal, .. } | Step::Form { ordinal, .. } => Some(*ordinal),
        Step::AddLearner(ordinal)
        | Step::Promote(ordinal, _)
        | Step::RemoveMember(ordinal, _)
        | Step::DeletePod(ordinal, _)
        | Step::EvictPod(ordinal, _)
        | Step::DeleteVolume(ordinal, _) => Some(*ordinal),
        Step::TransferLeadership { from, .. } => Some(*from),
        Step::Storage(step) => step.ordinal(),
        Step::ApplyChild(_)
        | Step::DeleteChild(..)
        | Step::ApplyBudget { .. }
        | Step::DeleteBudget(_)
        | Step::Certificate(_)
        | Step::Client(_)
        | Step::UpdateMetadata
        | Step::RecordTemplate
        | Step::Retention(_)
        | Step::EndJob { .. }
        | Step::Auth(_)
        | Step::Follow(_)
        | Step::Adoption(_)
        | Step::Recover(_)
        | Step::ApplyStatefulSet { .. }
        | Step::DeleteStatefulSet(_) => None,
    }
}
