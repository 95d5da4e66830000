//! Computes `status.adoptedSource` and the condition `Adopted`.

use crate::adopt::objects::{MARK, Objects};
use crate::adopt::upkeep::{self, AdoptionStep, Answer, Evidence};
use crate::adopt::{Mark, SourceState};
use crate::crd::{AdoptedSource, AdoptionSpec, ConditionStatus, Reason};
use crate::decide::adoption::observed;
use crate::decide::follow::is_promotion_wanted;
use crate::observed::View;
use crate::step::{EventReason, Step};

/// Returns the new `status.adoptedSource`.
pub(super) fn source(view: &View<'_>) -> Option<AdoptedSource> {
    match view.observed.adoption.as_ref()? {
        Ok(it) => Some(upkeep::verdict(&it.objects.state(), it.evidence.as_ref()?)),
        Err(_) => view.observed.cluster.status.adopted_source,
    }
}

/// Returns the new `status.foundAdoption`. It outlasts an upgrade that replaces the marked objects.
pub(super) fn found(view: &View<'_>) -> Option<AdoptionSpec> {
    match view.observed.adoption.as_ref()? {
        _ if view.spec.adoption.is_some() => None,
        Ok(it) => (!it.objects.state().is_given_up()).then(|| it.objects.spec.clone()),
        Err(_) => view.observed.cluster.status.found_adoption.clone(),
    }
}

/// Returns the new `status.markedServices`. Before the promotion, `--cancel` takes the marks back.
pub(super) fn marked_services(view: &View<'_>) -> Vec<String> {
    match &view.observed.adoption {
        Some(Ok(it)) if it.evidence.is_some() => it.objects.marked_uids(),
        Some(Err(_)) => view.observed.cluster.status.marked_services.clone(),
        Some(Ok(_)) | None => Vec::new(),
    }
}

/// Returns status, reason and message of the condition `Adopted`.
pub(super) fn condition(view: &View<'_>) -> Option<(ConditionStatus, Reason, String)> {
    let adoption = match view.observed.adoption.as_ref()? {
        Ok(adoption) => adoption,
        Err(cause) => {
            let text = format!("the objects of the adopted etcd cannot be read: {cause}");
            return Some((ConditionStatus::Unknown, Reason::Unreachable, text));
        }
    };
    let objects = &adoption.objects;
    let state = objects.state();
    let reason = match &adoption.evidence {
        Some(evidence) => {
            let reason = upkeep::reason(&state, evidence);
            let is_unrecorded = reason == Reason::TakenOver && view.spec.adoption.is_none();
            if is_unrecorded { Reason::NotRecorded } else { reason }
        }
        None if view.spec.follow.is_none() && state.set == Some(Mark::Removed) => Reason::Released,
        None if view.spec.follow.is_none() && state.source == SourceState::Running => {
            Reason::SourceReturned
        }
        None if !is_promotion_wanted(view) => Reason::NotRequested,
        None if !state.is_marked() => Reason::NotMarked,
        None => Reason::Adopting,
    };
    let mut text = message(view, objects, adoption.evidence.as_ref(), reason);
    if reason == Reason::TakenOver {
        return Some((ConditionStatus::True, reason, text));
    }
    if let Some(slice) = objects.shared_slice() {
        let delete = view.kubectl(&format!("delete endpointslice {slice}"));
        text += &format!(
            ". The DNS names of etcd's pods point to both etcd and this cluster: {delete} points \
             them to etcd only"
        );
    }
    let pending = match &adoption.evidence {
        Some(evidence) => upkeep::after_promotion(&state, evidence),
        None => vec![AdoptionStep::Redirect],
    };
    for step in pending {
        let error = view.error_of(&Step::Adoption(step));
        text.extend(error.map(|error| format!("; cannot {step}: {error}")));
    }
    Some((ConditionStatus::False, reason, text))
}

fn message(
    view: &View<'_>,
    objects: &Objects,
    evidence: Option<&Evidence>,
    reason: Reason,
) -> String {
    let set = &objects.spec.stateful_set;
    let adopt = view.kubectl(&format!("raft adopt statefulset/{set} {}", objects.cluster));
    let scale = view.kubectl(&format!("scale statefulset/{set} --replicas 0"));
    let unmarked = objects.unmarked().join(", ");
    if reason == Reason::TakenOver {
        format!("{set} is stopped, and its DNS names point to this cluster")
    } else if reason == Reason::NotRecorded {
        format!(
            "the DNS names of {set} point to this cluster, but spec.adoption is absent: run \
             {adopt}"
        )
    } else if reason == Reason::NotRequested && view.spec.follow.is_some() {
        format!("the promotion is not requested: run {adopt} to continue, or add --cancel")
    } else if reason == Reason::NotRequested {
        format!("waiting until a member reports whether this cluster has replaced {set}")
    } else if reason == Reason::SourceReturned && evidence.is_none() {
        format!(
            "{set} is running, and no member reports that this cluster has replaced it, as \
             happens after a restore. If this cluster should get etcd's DNS names, save etcd's \
             keys, and run {scale}"
        )
    } else if reason == Reason::SourceWrites {
        format!(
            "{set} is running, and may have taken writes that this cluster lacks. Clients that \
             are connected to etcd stay connected: save etcd's keys before its probes restart it, \
             and then run {scale}"
        )
    } else if reason == Reason::SourceReturned {
        let mut pods = objects.pod_names().zip(evidence.iter().flat_map(|it| &it.answers));
        let silent = pods.find_map(|(pod, answer)| {
            let Answer::Silent(cause) = answer else { return None };
            Some(format!(" ({pod}: {cause})"))
        });
        format!(
            "{set} is running again, and the operator cannot rule out that it has taken writes{}. \
             If this lasts, save etcd's keys or one of its data directories, and then run {scale}",
            silent.unwrap_or_default()
        )
    } else if reason == Reason::NotMarked {
        let has_names = objects.services.iter().any(|it| objects.service_mark(it) == Mark::Present);
        let release = ". If etcd should keep these objects, give them that label with an empty \
                       value";
        format!(
            "the DNS names of {set} may not point to this cluster, and the operator cannot change \
             {unmarked} without the label {MARK}: run {adopt}. Do not stop etcd before that, \
             because it may have taken writes{}",
            if has_names { "" } else { release }
        )
    } else if reason == Reason::Released {
        format!(
            "the operator does not change {unmarked} without the label {MARK}: {adopt} sets the \
             label"
        )
    } else if reason == Reason::ServiceDeleted {
        let missing = objects.missing_services().join(", ");
        format!(
            "these Services of {set} are gone: {missing}. Run {adopt}, and apply its output. If \
             no client needs the old names, then remove the labels {MARK} and spec.adoption"
        )
    } else if view.spec.paused {
        let resume = view.kubectl(&format!("raft resume {}", objects.cluster));
        format!("clients may still reach {set}, and the operator is paused: run {resume}")
    } else if evidence.is_none() {
        format!("taking over from {set}: see the condition Promoted")
    } else {
        format!("pointing the DNS names of {set} to this cluster, and stopping etcd")
    }
}

/// The reasons for which clients may not reach this cluster until the user acts.
const NEEDS_THE_USER: [Reason; 3] =
    [Reason::SourceReturned, Reason::SourceWrites, Reason::NotMarked];

/// Returns reason and message if clients of the adopted etcd may not reach this cluster.
pub(super) fn shortfall(view: &View<'_>) -> Option<(Reason, String)> {
    let (_, reason, text) = condition(view)?;
    if reason == Reason::Unreachable {
        return Some((Reason::Adopting, text));
    }
    (reason == Reason::Adopting || NEEDS_THE_USER.contains(&reason)).then_some((reason, text))
}

/// Returns reason and message if the adoption needs the user.
pub(super) fn degradation(view: &View<'_>) -> Option<(Reason, String)> {
    let (_, reason, text) = condition(view)?;
    (NEEDS_THE_USER.contains(&reason) || reason == Reason::ServiceDeleted).then_some((reason, text))
}

/// Returns whether a new reason of the false condition deserves a warning.
pub(super) fn is_setback(before: Reason, after: Reason) -> bool {
    let is_usual = matches!(after, Reason::Adopting | Reason::NotRequested);
    before != after && (matches!(before, Reason::TakenOver | Reason::NotRecorded) || !is_usual)
}

/// Returns reason and text of the event for a step.
pub(super) fn step_event(view: &View<'_>, step: AdoptionStep) -> Option<(EventReason, String)> {
    let set = &observed(view)?.objects.spec.stateful_set;
    Some(match step {
        AdoptionStep::Redirect => {
            (EventReason::NamesRedirected, format!("pointed the Services of {set} to this cluster"))
        }
        AdoptionStep::KeepNames => (
            EventReason::NamesRedirected,
            format!("pointed the pod names of {set} to this cluster"),
        ),
        AdoptionStep::Fence => (EventReason::SourceFenced, format!("blocked writes at {set}")),
        AdoptionStep::Stop => (EventReason::SourceStopped, format!("scaled {set} to 0")),
    })
}
