//! Computes the conditions of the status, with reasons and messages.

mod available;
mod tls;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::{
    adoption, alarm, auth, backup, data, follow, ignored, recover, restore, revert, spread, volumes,
};
use crate::crd::{
    Condition, ConditionStatus, ConditionType, MemberPhase, MemberRole, OperationType,
    RaftClusterStatus, Reason, RevertPhase, UpdateStrategy,
};
use crate::decide::refuse::Refusal;
use crate::decide::{self, Decision};
use crate::observed::{Ordinal, View};
use crate::step::Next;

/// Maximum number of pods whose problems are named in one message.
const PROBLEMS_MAX: usize = 3;

/// Status, reason and message of one condition.
#[derive(Clone)]
struct State(ConditionStatus, Reason, String);

/// Computes all conditions. The transition time of a condition changes only with its status.
pub(super) fn conditions(
    view: &View<'_>,
    decision: &Decision,
    status: &RaftClusterStatus,
) -> Vec<Condition> {
    let from_parts = |(state, reason, text)| State(state, reason, text);
    let State(state, reason, mut text) = available::condition(view, decision);
    if let Next::Suggest(restart) = decide::leaderless::next_pod(view) {
        text = format!("{text}; {}", restart.text);
    }
    let available = from_parts(recover::explain(view, status, (state, reason, text)));
    let ready = ready(view, decision, status, &available);
    let state_of = |kind| {
        Some(match kind {
            ConditionType::Ready => ready.clone(),
            ConditionType::Available => available.clone(),
            ConditionType::Progressing => progressing(view, decision, status),
            ConditionType::Degraded => degraded(view, status),
            ConditionType::MembersUpdated => updated(view, decision),
            ConditionType::ScaleComplete => scaled(view),
            ConditionType::StorageReady => from_parts(volumes::condition(view)),
            ConditionType::TLSReady => tls::condition(view),
            ConditionType::AuthEnabled => {
                let doing = status.operation.as_ref().map_or("", |operation| &operation.message);
                from_parts(auth::condition(view, doing))
            }
            ConditionType::Following => from_parts(follow::following(view, status)),
            ConditionType::Promoted => from_parts(follow::promoted(view, decision, status)),
            ConditionType::Adopted => from_parts(adoption::condition(view)?),
            ConditionType::BackupReady => from_parts(backup::condition(view, status)),
            ConditionType::Restored => from_parts(restore::condition(view, status)?),
            ConditionType::Reverted => from_parts(revert::condition(status)?),
            ConditionType::ClusterIDConsistent => consistent(decision),
            ConditionType::DataConsistent => from_parts(data::condition(view)?),
            ConditionType::Stalled => stalled(view, decision, status, (&available, &ready)),
            ConditionType::ApprovalNeeded => {
                yes(Reason::WaitingForUser, awaited_approval(view, status)?)
            }
            ConditionType::FieldsIgnored => yes(Reason::NoEffect, &ignored::message(view, status)?),
            ConditionType::NewerBackups => {
                yes(Reason::OtherBackups, &restore::newer_backups(view, status)?)
            }
            ConditionType::MajorityAtRisk => {
                spread::majority(view).map(|(reason, text)| yes(reason, &text))?
            }
        })
    };
    let before = &view.observed.cluster.status.conditions;
    let make = |kind: &ConditionType| {
        let State(state, reason, message) = state_of(*kind)?;
        let same = before.iter().find(|found| found.r#type == *kind && found.status == state);
        Some(Condition {
            r#type: *kind,
            status: state,
            observed_generation: view.observed.cluster.generation,
            last_transition_time: same
                .map_or(Time(view.observed.now), |found| found.last_transition_time.clone()),
            reason,
            message,
        })
    };
    let is_shown = |kind: &&ConditionType| {
        follow::is_shown(view, status, **kind) && backup::is_shown(view, **kind)
    };
    ConditionType::ALL.iter().filter(is_shown).filter_map(make).collect()
}

/// Describes what the user is asked to approve.
fn awaited_approval<'a>(view: &View<'_>, status: &'a RaftClusterStatus) -> Option<&'a str> {
    let revert = status.revert.as_ref().filter(|revert| {
        revert.phase == Some(RevertPhase::Proposed) && revert.id != view.spec.approve
    });
    let recovery = status.proposal.as_ref().map(|proposal| &*proposal.text);
    recovery.or(revert.map(|revert| &*revert.text))
}

fn yes(reason: Reason, message: &str) -> State {
    State(ConditionStatus::True, reason, message.to_owned())
}

fn no(reason: Reason, message: &str) -> State {
    State(ConditionStatus::False, reason, message.to_owned())
}

fn ready(
    view: &View<'_>,
    decision: &Decision,
    status: &RaftClusterStatus,
    State(is_available, why, text): &State,
) -> State {
    if let Some(refusal) = &decision.refusal {
        return no(refusal.reason(), refusal.message());
    }
    if let Some(text) = alarm::message(view) {
        return no(Reason::AlarmRaised, &text);
    }
    if decide::retention::is_pending(view) {
        return no(Reason::Updating, "storage.retention.whenDeleted: Retain is not in force yet");
    }
    let blocked = decision.objection.clone().or_else(|| {
        // With more members, the operator replaces them by itself.
        decide::last_copy::danger(view)
            .map(|remedy| remedy.text)
            .filter(|_| view.spec.replicas <= 1 || status.operation.is_none())
    });
    if let Some(text) = blocked.filter(|_| view.can_commit() || view.spec.replicas == 0) {
        return no(Reason::Blocked, &text);
    }
    let is_complete = view.spec.replicas == status.ready_members;
    if view.spec.paused {
        if let Some((_, text)) = adoption::shortfall(view) {
            return no(Reason::Paused, &text);
        }
        let text = "spec.paused is true: the operator changes nothing";
        return if is_complete { yes(Reason::Paused, text) } else { no(Reason::Paused, text) };
    }
    let operation = status.operation.as_ref();
    if view.spec.replicas == 0 {
        let text = "spec.replicas is 0: the cluster is hibernated, and its volumes are kept";
        return match operation {
            None => yes(Reason::Hibernated, text),
            Some(_) => no(Reason::Hibernated, "stopping all members; their volumes are kept"),
        };
    }
    let resumes = operation.is_some_and(|operation| {
        operation.r#type == OperationType::Resume && view.observed.now <= operation.deadline.0
    });
    // A restarted pod leads for a moment before its probe has run.
    let is_restarting = *why == Reason::NoEndpoints && operation.is_some();
    if *is_available != ConditionStatus::True && !is_restarting && *why != Reason::Copying {
        if resumes && *why != Reason::DataLost {
            let text = "waiting for the members to start on their volumes";
            return no(Reason::Bootstrapping, &format!("{text}{}", pod_problems(view)));
        }
        let doing = operation.filter(|_| *why == Reason::Bootstrapping);
        let text = doing.map_or(text, |operation| &operation.message);
        return State(ConditionStatus::False, *why, text.clone());
    }
    if let Some((reason, text)) = adoption::shortfall(view) {
        return no(reason, &text);
    }
    let Some(operation) = operation else {
        return match shortage(view) {
            _ if !is_complete => no(Reason::Repairing, &missing(view, status)),
            Some(text) => no(Reason::CannotStore, &text),
            None if let Some((reason, text)) = follow::shortfall(view, status) => no(reason, &text),
            None => yes(Reason::Healthy, "all members serve"),
        };
    };
    let reason = match operation.r#type {
        OperationType::Bootstrap | OperationType::Resume => Reason::Bootstrapping,
        OperationType::ScaleOut | OperationType::ScaleIn | OperationType::Hibernate => {
            Reason::Scaling
        }
        OperationType::Update => Reason::Updating,
        OperationType::Resize => Reason::Resizing,
        OperationType::Replace => Reason::Repairing,
    };
    no(reason, &operation.message)
}

/// Names the members that do not serve, and why, if that is known.
fn missing(view: &View<'_>, status: &RaftClusterStatus) -> String {
    let missing = status.members.iter().filter(|member| !member.ready || !is_fit(member.phase));
    let names = missing.map(|member| match view.problem(Ordinal(member.ordinal)) {
        Some(problem) => format!("{} ({problem})", member.name),
        None => member.name.clone(),
    });
    let serving = status.members.iter().filter(|member| member.ready && is_fit(member.phase));
    let others = serving.filter_map(|it| Some(format!("; {}: {}", it.name, it.problem.as_ref()?)));
    let advice = decide::repair::advice(view).into_iter().take(1);
    let others = others.chain(advice.map(|remedy| format!("; {}", remedy.text)));
    format!("not serving: {}{}", Vec::from_iter(names).join(", "), String::from_iter(others))
}

/// Names the members that cannot store entries, now or soon.
fn shortage(view: &View<'_>) -> Option<String> {
    let is_short = view.members().any(|(ordinal, ..)| view.fault(ordinal).is_some());
    is_short.then(|| format!("not all members can keep storing entries{}", pod_problems(view)))
}

/// Lists the known problems of pods, to be appended to a message.
fn pod_problems(view: &View<'_>) -> String {
    let problems = view.wanted().chain(view.surplus()).filter_map(|ordinal| {
        let problem = view.problem(ordinal)?;
        Some(format!("; {}: {problem}", view.pod_name(ordinal)))
    });
    problems.take(PROBLEMS_MAX).collect()
}

fn is_fit(phase: MemberPhase) -> bool {
    match phase {
        MemberPhase::Ready => true,
        MemberPhase::Pending
        | MemberPhase::Joining
        | MemberPhase::Syncing
        | MemberPhase::Unhealthy
        | MemberPhase::Replacing
        | MemberPhase::Leaving => false,
    }
}

fn progressing(view: &View<'_>, decision: &Decision, status: &RaftClusterStatus) -> State {
    if let Some(refusal) = &decision.refusal {
        return no(refusal.reason(), refusal.message());
    }
    if view.spec.paused {
        return no(Reason::Paused, "spec.paused is true");
    }
    if let (Some(text), None) = (&decision.objection, &decision.step) {
        return no(Reason::Blocked, text);
    }
    let Some(operation) = &status.operation else {
        return no(Reason::Reconciled, "the cluster matches its specification");
    };
    if operation.deadline.0 < view.observed.now {
        return no(Reason::DeadlineExceeded, &operation.message);
    }
    let reason = match operation.r#type {
        OperationType::Bootstrap | OperationType::Resume => Reason::Bootstrapping,
        OperationType::ScaleOut => Reason::ScalingOut,
        OperationType::ScaleIn | OperationType::Hibernate => Reason::ScalingIn,
        OperationType::Update => Reason::Updating,
        OperationType::Resize => Reason::Resizing,
        OperationType::Replace => Reason::Repairing,
    };
    yes(reason, &operation.message)
}

fn degraded(view: &View<'_>, status: &RaftClusterStatus) -> State {
    if view.leader_report().is_none() && decide::auth::is_denied(view) {
        return State(ConditionStatus::Unknown, Reason::OperatorDenied, decide::auth::denial(view));
    }
    if view.leader_report().is_none() {
        return no(Reason::NoLeader, "clients are not served: there is no leader");
    }
    if let Some(text) = alarm::message(view) {
        return yes(Reason::AlarmRaised, &text);
    }
    if view.voters().any(|(_, member)| !member.health.is_serving()) {
        return yes(Reason::MemberDown, &missing(view, status));
    }
    if let Some(text) = shortage(view) {
        return yes(Reason::CannotStore, &text);
    }
    let overdue =
        status.operation.as_ref().is_some_and(|operation| operation.deadline.0 < view.observed.now);
    let learner = status.members.iter().find(|member| member.role == MemberRole::Learner);
    if let Some(learner) = learner.filter(|_| overdue) {
        let why = view.why_not_serving(Ordinal(learner.ordinal));
        let why = why.map(|why| format!(": {why}")).unwrap_or_default();
        return yes(Reason::LearnerStuck, &format!("{} does not catch up{why}", learner.name));
    }
    // A requested voter that cannot start counts as missing too.
    let votes = |ordinal| view.member(ordinal).is_some_and(|(_, member)| !member.is_learner);
    let mut absent = view.wanted().filter(|ordinal| !votes(*ordinal));
    if absent.any(|ordinal| overdue || view.problem(ordinal).is_some()) {
        return yes(Reason::MemberDown, &missing(view, status));
    }
    if let Some((reason @ (Reason::CutOff | Reason::Parted | Reason::SourceWrites), text)) =
        follow::shortfall(view, status)
    {
        return yes(reason, &text);
    }
    if let Some((reason, text)) = adoption::degradation(view) {
        return yes(reason, &text);
    }
    match spread::violation(view) {
        Some(text) => yes(Reason::SpreadViolated, &text),
        None => no(Reason::AllMembersServe, "all voters serve"),
    }
}

fn updated(view: &View<'_>, decision: &Decision) -> State {
    if let Some(Refusal::Version(reason, text)) = &decision.refusal {
        return no(*reason, text);
    }
    if view.are_pods_current() || (view.revision().is_none() && view.spec.replicas == 0) {
        return yes(Reason::AllUpdated, "all pods match the specification");
    }
    let outdated: Vec<String> =
        view.outdated().map(|(ordinal, _)| view.pod_name(ordinal)).collect();

    let text = match (outdated.is_empty(), view.is_applied()) {
        (true, true) => "waiting for Kubernetes to process the changed StatefulSet".to_owned(),
        (true, false) => "waiting for the operator to apply the StatefulSet".to_owned(),
        (false, _) => format!("pods that need a restart: {}", outdated.join(", ")),
    };
    match view.spec.update.strategy {
        _ if let Some(why) = &decision.objection => no(Reason::Blocked, why),
        UpdateStrategy::Supervised => {
            let wait = decision.waits.first().map(|wait| format!("; {wait}")).unwrap_or_default();
            no(Reason::WaitingForUser, &(text + &wait))
        }
        UpdateStrategy::Automatic if decision.step.is_none() => {
            let wait = decision.waits.first().map_or("", String::as_str);
            let text =
                if wait == text || wait.is_empty() { text } else { format!("{text}; {wait}") };
            no(Reason::WaitingForQuorum, &text)
        }
        UpdateStrategy::Automatic => no(Reason::Updating, &text),
    }
}

fn scaled(view: &View<'_>) -> State {
    let asked = usize::try_from(view.spec.replicas).unwrap_or(usize::MAX);
    if asked == 0 {
        return yes(Reason::Hibernated, "spec.replicas is 0: the cluster is hibernated");
    }
    if view.leader_report().is_none() {
        let text = "the number of voters is unknown, because no leader answers".to_owned();
        return State(ConditionStatus::Unknown, Reason::NoLeader, text);
    }
    let voters = view.voters().count();
    let text = format!("{voters} of {asked} voters");
    let has_learner = view.learners().next().is_some();
    if voters < asked {
        no(Reason::ScalingOut, &text)
    } else if asked < voters || has_learner {
        no(Reason::ScalingIn, &text)
    } else {
        yes(Reason::AsRequested, &text)
    }
}

fn stalled(
    view: &View<'_>,
    decision: &Decision,
    status: &RaftClusterStatus,
    (State(_, why, text), ready): (&State, &State),
) -> State {
    if let Some(refusal) = &decision.refusal {
        return yes(refusal.reason(), refusal.message());
    }
    if *why == Reason::DataLost {
        return yes(*why, text);
    }
    if let Some(text) = &decision.objection {
        return yes(Reason::Blocked, text);
    }
    match &status.operation {
        Some(operation) if operation.deadline.0 < view.observed.now && !view.spec.paused => {
            yes(Reason::DeadlineExceeded, &operation.message)
        }
        // A copy takes as long as the size of the source needs.
        None if ready.0 == ConditionStatus::False
            && !matches!(ready.1, Reason::Copying | Reason::CopyingAgain)
            && is_long_unready(view) =>
        {
            yes(Reason::DeadlineExceeded, &ready.2)
        }
        Some(_) | None => no(Reason::Reconciled, "the operator can continue"),
    }
}

/// Returns whether a managed cluster has not been ready for `progressDeadlineSeconds`.
fn is_long_unready(view: &View<'_>) -> bool {
    let is_old = |it: &Condition| {
        (it.r#type, it.status) == (ConditionType::Ready, ConditionStatus::False)
            && view.has_passed(it.last_transition_time.0, view.spec.progress_deadline_seconds)
    };
    !view.spec.paused && view.observed.cluster.status.conditions.iter().any(is_old)
}

fn consistent(decision: &Decision) -> State {
    match &decision.refusal {
        Some(Refusal::Mismatch(remedy)) => no(Reason::Mismatch, &remedy.text),
        Some(Refusal::Contradiction(_) | Refusal::Version(..)) | None => {
            yes(Reason::Consistent, "all members and volumes belong to the same cluster")
        }
    }
}
