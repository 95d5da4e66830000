//! Joins the decision, the status and the events into a plan.

use std::time::Duration;

use crate::crd::{
    Condition, ConditionStatus, ConditionType, Operation, RaftClusterSpec, RaftClusterStatus,
    Reason,
};
use crate::observed::{Observed, Requirement, View};
use crate::step::{Event, Step};
use crate::{decide, status};

/// Polling while a leader answers: members do not announce a change of leader.
const SERVED: Pause = Pause { first: Duration::from_secs(2), longest: Duration::from_secs(2) };

/// Polling while a leader answers and an operation is in progress.
const BUSY: Pause = Pause { first: Duration::from_secs(1), longest: Duration::from_secs(2) };

/// Polling while the members name a leader that does not answer: they are about to elect another.
const ELECTING: Pause =
    Pause { first: Duration::from_millis(100), longest: Duration::from_secs(2) };

/// Polling while processes run and no leader answers: members do not announce that they are ready
/// to answer.
const LEADERLESS: Pause =
    Pause { first: Duration::from_millis(500), longest: Duration::from_secs(8) };

/// Polling while a step waits for the user: each round repeats its dry runs.
const BLOCKED: Pause = Pause { first: Duration::from_secs(1), longest: Duration::from_secs(8) };

/// Polling while no process runs: changes of pods arrive as watch events, so only nodes, volumes
/// and time need polling.
const STOPPED: Pause = Pause { first: Duration::from_secs(1), longest: Duration::from_secs(30) };

/// Time until the next reconciliation if no watch event comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pause {
    /// Pause after the first observation of a state. It doubles with each observation of the same
    /// state.
    pub first: Duration,
    /// Upper limit of the pause.
    pub longest: Duration,
}

/// The result of planning.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The next step, if there is one. Everything is observed again after it.
    pub step: Option<Step>,
    /// What the caller must check first. If one is not met, it adds that to the observed state, and
    /// plans again.
    pub requirements: Vec<Requirement>,
    /// Whether the step and its requirements are about the last working template, and not the
    /// wanted one.
    pub falls_back: bool,
    /// The new status. If it equals the observed one, it is not written.
    pub status: RaftClusterStatus,
    /// Events to publish.
    pub events: Vec<Event>,
    /// Time until the next reconciliation if there is no step.
    pub again: Pause,
    /// Whether the cluster is idle, and nothing is to be written. It may then be polled less often.
    pub is_idle: bool,
}

/// Plans the next step, the status and the events for a cluster. Pure, total and deterministic.
#[must_use]
pub fn plan(spec: &RaftClusterSpec, observed: &Observed) -> Plan {
    let mut view = View::new(spec, observed);
    view.hold = decide::change::hold(&view);
    let decision = decide::decide(&view);
    let status = status::status(&view, &decision);
    let events = status::events(&view, decision.step.as_ref(), &status);
    let again = match decision.objection.is_some() || decision.delegated.is_some() {
        true => BLOCKED,
        false => pause(observed, status.operation.as_ref()),
    };
    let has_no_work = decision.step.is_none() && decision.waits.is_empty() && events.is_empty();
    let is_idle = has_no_work && status == observed.cluster.status && is_idle(&status);
    let mut requirements = decide::change::to_check(&view, decision.step.as_ref());
    for step in decision.step.iter().chain(&decision.delegated) {
        let mut more = decide::harm::requirements(&view, step);
        more.retain(|requirement| !requirements.contains(requirement));
        requirements.extend(more);
    }
    Plan {
        requirements,
        falls_back: view.hold.is_some(),
        step: decision.step,
        status,
        events,
        again,
        is_idle,
    }
}

/// Returns whether a status shows a cluster that is ready, and waits for nothing.
#[must_use]
pub fn is_idle(status: &RaftClusterStatus) -> bool {
    let is_settled = |condition: &Condition| {
        let holds = condition.status == ConditionStatus::True;
        match condition.r#type {
            ConditionType::Ready | ConditionType::TLSReady | ConditionType::Reverted => holds,
            ConditionType::BackupReady => holds || status.summary == Some(Reason::Hibernated),
            ConditionType::DataConsistent => condition.status != ConditionStatus::False,
            ConditionType::Following => condition.reason == Reason::Promoted,
            ConditionType::Adopted => condition.status != ConditionStatus::Unknown,
            ConditionType::Progressing | ConditionType::Stalled | ConditionType::ApprovalNeeded => {
                !holds
            }
            ConditionType::Available
            | ConditionType::Degraded
            | ConditionType::MembersUpdated
            | ConditionType::ScaleComplete
            | ConditionType::StorageReady
            | ConditionType::AuthEnabled
            | ConditionType::Promoted
            | ConditionType::Restored
            | ConditionType::ClusterIDConsistent
            | ConditionType::MajorityAtRisk
            | ConditionType::NewerBackups
            | ConditionType::FieldsIgnored => true,
        }
    };
    let is_busy = status.operation.is_some() || status.claim.is_some();
    !is_busy && !status.conditions.is_empty() && status.conditions.iter().all(is_settled)
}

fn pause(observed: &Observed, operation: Option<&Operation>) -> Pause {
    if let Some(report) = &observed.leader_report {
        if !report.has_serving_leader() {
            return ELECTING;
        }
        return if operation.is_some() { BUSY } else { SERVED };
    }
    if observed.pods.values().any(|pod| pod.state.is_running()) {
        return LEADERLESS;
    }
    // The status must change when the operation passes its deadline.
    let left = operation.map(|operation| operation.deadline.0.duration_since(observed.now));
    let left = left.and_then(|left| Duration::try_from(left).ok());
    let left = left.map(|left| left + Duration::from_secs(1));
    Pause { longest: left.map_or(STOPPED.longest, |left| left.min(STOPPED.longest)), ..STOPPED }
}
