//! Derives the events to publish from changes of the status and from the step.

use super::{adoption, notices, recover, restore, revert, volumes};
use crate::crd::{ConditionStatus, ConditionType, OperationType, RaftClusterStatus, Reason};
use crate::observed::View;
use crate::step::{AuthStep, Event, EventReason, PublishAfter, Severity, Step};

/// Reasons of conditions that are published as warnings, with the reason of the event.
const WARNINGS: &[(ConditionType, Reason, EventReason)] = &[
    (ConditionType::BackupReady, Reason::Late, EventReason::BackupFailing),
    (ConditionType::BackupReady, Reason::Denied, EventReason::BackupFailing),
    (ConditionType::BackupReady, Reason::NotRestorable, EventReason::BackupFailing),
    (ConditionType::BackupReady, Reason::Failing, EventReason::BackupFailing),
    (ConditionType::BackupReady, Reason::RehearsalBlocked, EventReason::BackupFailing),
    (ConditionType::Restored, Reason::RestoreFailed, EventReason::RestoreFailed),
    (ConditionType::Restored, Reason::VolumesKept, EventReason::NotRestored),
    (ConditionType::Restored, Reason::OtherBackups, EventReason::NotRestored),
    (ConditionType::NewerBackups, Reason::OtherBackups, EventReason::NotRestored),
    (ConditionType::Restored, Reason::Unsupported, EventReason::NotRestored),
    (ConditionType::Degraded, Reason::AlarmRaised, EventReason::AlarmRaised),
    (ConditionType::Degraded, Reason::CannotStore, EventReason::CannotStore),
    (ConditionType::MajorityAtRisk, Reason::SameNode, EventReason::MajorityAtRisk),
    (ConditionType::MajorityAtRisk, Reason::SameZone, EventReason::MajorityAtRisk),
    (ConditionType::StorageReady, Reason::VolumeLost, EventReason::VolumeLost),
    (ConditionType::Stalled, Reason::Blocked, EventReason::RefusedUnsafeAction),
    (ConditionType::Degraded, Reason::LearnerStuck, EventReason::LearnerStuck),
    (ConditionType::Degraded, Reason::SpreadViolated, EventReason::SpreadViolated),
    (ConditionType::DataConsistent, Reason::Diverged, EventReason::DataDiffers),
    (ConditionType::DataConsistent, Reason::Disputed, EventReason::DataDiffers),
    (ConditionType::TLSReady, Reason::Expiring, EventReason::CertificateExpiring),
    (ConditionType::TLSReady, Reason::Invalid, EventReason::CertificateInvalid),
    (ConditionType::AuthEnabled, Reason::PasswordMissing, EventReason::PasswordMissing),
    (ConditionType::AuthEnabled, Reason::OperatorDenied, EventReason::OperatorDenied),
    (ConditionType::Following, Reason::Parted, EventReason::FollowingParted),
    (ConditionType::StorageReady, Reason::ResizeRefused, EventReason::VolumeResizeRefused),
    (ConditionType::ClusterIDConsistent, Reason::Mismatch, EventReason::RefusedUnsafeAction),
    (ConditionType::Ready, Reason::UnsupportedVersion, EventReason::RefusedUnsafeAction),
    (ConditionType::Ready, Reason::DowngradeForbidden, EventReason::RefusedUnsafeAction),
    (ConditionType::Ready, Reason::InvalidSpec, EventReason::RefusedUnsafeAction),
    (ConditionType::Ready, Reason::DataLost, EventReason::RefusedUnsafeAction),
];

/// Returns the events for a plan.
pub(crate) fn events(
    view: &View<'_>,
    step: Option<&Step>,
    status: &RaftClusterStatus,
) -> Vec<Event> {
    let mut events = notices::changes(view, status);
    events.extend(changes(&view.observed.cluster.status, status));
    events.extend(recover::changes(view, status));
    events.extend(step.and_then(|step| step_event(view, step)));
    events
}

fn event(reason: EventReason, severity: Severity, message: String) -> Event {
    Event { reason, severity, message, publish_after: PublishAfter::Status }
}

/// Returns status, reason and message of a condition.
fn state(
    status: &RaftClusterStatus,
    kind: ConditionType,
) -> Option<(ConditionStatus, Reason, &str)> {
    let found = status.conditions.iter().find(|found| found.r#type == kind)?;
    Some((found.status, found.reason, &found.message))
}

fn changes(before: &RaftClusterStatus, after: &RaftClusterStatus) -> Vec<Event> {
    let mut events = Vec::new();
    if let (None, Some(id)) = (&before.cluster_id, &after.cluster_id) {
        let (reason, text) = match before.operation.as_ref().map(|operation| operation.r#type) {
            Some(OperationType::Bootstrap) => (EventReason::ClusterBootstrapped, "was created"),
            Some(_) | None => (EventReason::ClusterAdopted, "was found on existing volumes"),
        };
        events.push(event(reason, Severity::Normal, format!("cluster {id} {text}")));
    }
    if let (Some(old), Some(new)) = (&before.leader, &after.leader)
        && old.member_id != new.member_id
    {
        let text = format!("leader changed from {} to {} in term {}", old.name, new.name, new.term);
        events.push(event(EventReason::LeaderChanged, Severity::Normal, text));
    }
    let turned = |kind| (state(before, kind), state(after, kind));
    events.extend(quorum_change(before, turned(ConditionType::Available)));
    if let (Some(old), Some(new)) = turned(ConditionType::Promoted)
        && old.0 != ConditionStatus::True
        && new.0 == ConditionStatus::True
    {
        let text = "the cluster was promoted, and takes writes".to_owned();
        events.push(event(EventReason::ClusterPromoted, Severity::Normal, text));
    }
    if let (Some((_, was, _)), Some((ConditionStatus::False, reason, text))) =
        turned(ConditionType::Adopted)
        && adoption::is_setback(was, reason)
    {
        events.push(event(EventReason::AdoptionUndone, Severity::Warning, text.to_owned()));
    }
    events.extend(backup_resumed(turned(ConditionType::BackupReady)));
    let warning = |status: &RaftClusterStatus| status.backup.as_ref()?.warning.clone();
    if let (None, Some(text)) = (warning(before), warning(after)) {
        events.push(event(EventReason::BackupWarning, Severity::Warning, text));
    }
    events.extend(restore::changes(before, after));
    events.extend(revert::changes(before, after));
    for (kind, why, reason) in WARNINGS.iter().copied() {
        let (old, new) = turned(kind);
        if let Some((_, found, text)) = new
            && found == why
            && old.is_none_or(|(_, was, said)| was != why || said != text)
        {
            events.push(event(reason, Severity::Warning, text.to_owned()));
        }
    }
    events.extend(volumes::events(before, after));
    operations(before, after, &mut events);
    events
}

type State<'a> = Option<(ConditionStatus, Reason, &'a str)>;

/// Returns the event for a quorum that is lost or back. If the operator cannot tell, there is none.
fn quorum_change(before: &RaftClusterStatus, (old, new): (State<'_>, State<'_>)) -> Option<Event> {
    let ((was, why_before, _), (is, why, text)) = (old?, new?);
    // These reasons keep clients from a cluster that has its quorum.
    let quorum = |state, why| {
        if matches!(
            why,
            Reason::Copying | Reason::NoEndpoints | Reason::AlarmRaised | Reason::Mismatch
        ) {
            ConditionStatus::True
        } else {
            state
        }
    };
    let was = quorum(was, why_before);
    let is = quorum(is, why);
    let is_alone = before.quorum.as_ref().is_some_and(|quorum| quorum.voters == 1);
    let operation = before.operation.as_ref().map(|operation| operation.r#type);
    if is_alone && operation == Some(OperationType::Update) {
        // The operator restarts the only member. `UpdateBlocked` reports if it does not return.
        return None;
    }
    if was != ConditionStatus::False && is == ConditionStatus::False && why != Reason::Hibernated {
        return Some(event(EventReason::QuorumLost, Severity::Warning, text.to_owned()));
    }
    let is_back = was == ConditionStatus::False && is == ConditionStatus::True;
    (is_back && why_before != Reason::Bootstrapping)
        .then(|| event(EventReason::QuorumRestored, Severity::Normal, text.to_owned()))
}

/// Returns the event for backups that work again.
fn backup_resumed((old, new): (State<'_>, State<'_>)) -> Option<Event> {
    let was = (ConditionType::BackupReady, old?.1, EventReason::BackupFailing);
    let failed = WARNINGS.contains(&was);
    let (_, reason, text) = new?;
    let is_back = failed && reason == Reason::Current;
    is_back.then(|| event(EventReason::BackupResumed, Severity::Normal, text.to_owned()))
}

/// Adds the events of operations that began, finished or stalled.
fn operations(before: &RaftClusterStatus, after: &RaftClusterStatus, events: &mut Vec<Event>) {
    let old = before.operation.as_ref().map(|operation| operation.r#type);
    let new = after.operation.as_ref().map(|operation| operation.r#type);
    let failure =
        |status: &RaftClusterStatus| status.held_change.clone().filter(|it| it.ordinal.is_some());
    if let (None, Some(change)) = (failure(before), failure(after)) {
        events.push(event(EventReason::UpdateBlocked, Severity::Warning, change.cause));
    }
    let is_taken_back = old == Some(OperationType::Update) && after.held_change.is_some();
    if old != new && !is_taken_back {
        if let Some(reason) = old.and_then(|kind| edge(kind, EventReason::ScaleFinished)) {
            let voters = after.quorum.as_ref().map_or(0, |quorum| quorum.voters);
            let text = if reason == EventReason::ScaleFinished {
                // The last member to join may not have been seen ready yet.
                format!("the cluster has {voters} voters")
            } else {
                format!("{} members are ready", after.ready)
            };
            events.push(event(reason, Severity::Normal, text));
        }
        if let Some(reason) = new.and_then(|kind| edge(kind, EventReason::ScaleStarted)) {
            let text = after.operation.as_ref().map_or("", |operation| &operation.message);
            events.push(event(reason, Severity::Normal, text.to_owned()));
        }
    }
    let is_stuck = |status: &RaftClusterStatus| {
        state(status, ConditionType::Progressing)
            .is_some_and(|(_, reason, _)| reason == Reason::DeadlineExceeded)
    };
    if !is_stuck(before) && is_stuck(after) && new == Some(OperationType::Update) {
        let text = after.operation.as_ref().map_or("", |operation| &operation.message);
        events.push(event(EventReason::UpdateBlocked, Severity::Warning, text.to_owned()));
    }
}

/// Returns the reason of the event for the start or the end of an operation. `scale` is the reason
/// for scaling, and says which of the two is meant.
fn edge(kind: OperationType, scale: EventReason) -> Option<EventReason> {
    match kind {
        OperationType::ScaleOut | OperationType::ScaleIn => Some(scale),
        OperationType::Update if scale == EventReason::ScaleStarted => {
            Some(EventReason::UpdateStarted)
        }
        OperationType::Update => Some(EventReason::UpdateFinished),
        OperationType::Bootstrap
        | OperationType::Replace
        | OperationType::Resize
        | OperationType::Hibernate
        | OperationType::Resume => None,
    }
}

/// Returns the event for a step, to be published when it has succeeded.
fn step_event(view: &View<'_>, step: &Step) -> Option<Event> {
    let (reason, text) = match step {
        Step::AddLearner(ordinal) => {
            (EventReason::MemberAdded, format!("added learner {}", view.pod_name(*ordinal)))
        }
        Step::Promote(ordinal, id) => {
            let text = format!("promoted member {id} ({}) to a voter", view.pod_name(*ordinal));
            (EventReason::MemberPromoted, text)
        }
        Step::RemoveMember(ordinal, id) => {
            let text = format!("removed member {id} ({})", view.pod_name(*ordinal));
            let is_wanted = ordinal.0 < view.spec.replicas;
            let reason =
                if is_wanted { EventReason::MemberReplaced } else { EventReason::MemberRemoved };
            (reason, text)
        }
        Step::TransferLeadership { from, to, .. } => {
            let (from, to) = (view.pod_name(*from), view.pod_name(*to));
            (
                EventReason::LeadershipTransferred,
                format!("transferred leadership from {from} to {to}"),
            )
        }
        Step::DeletePod(ordinal, _) | Step::EvictPod(ordinal, _) => {
            let text = format!("deleted pod {} to replace it", view.pod_name(*ordinal));
            (EventReason::PodRecreated, text)
        }
        Step::DeleteVolume(ordinal, _) => {
            let old = recover::old_data(view, *ordinal);
            let text = format!("deleted the volume of {}{old}", view.pod_name(*ordinal));
            (EventReason::VolumeDeleted, text)
        }
        Step::Auth(step) => auth_event(*step)?,
        Step::Adoption(step) => adoption::step_event(view, *step)?,
        Step::Storage(step) => volumes::storage_event(step, view)?,
        Step::Follow(_)
        | Step::Recover(_)
        | Step::ApplyChild(_)
        | Step::DeleteChild(..)
        | Step::ApplyBudget { .. }
        | Step::DeleteBudget(_)
        | Step::Certificate(_)
        | Step::Client(_)
        | Step::UpdateMetadata
        | Step::RecordTemplate
        | Step::Retention(_)
        | Step::EndJob { .. }
        | Step::ApplyStatefulSet { .. }
        | Step::DeleteStatefulSet(_)
        | Step::MarkVolume { .. }
        | Step::Form { .. } => return None,
    };
    Some(Event {
        reason,
        severity: Severity::Normal,
        message: text,
        publish_after: PublishAfter::Step,
    })
}

/// Returns reason and text of the event for a step that changes authentication.
fn auth_event(step: AuthStep) -> Option<(EventReason, String)> {
    let (reason, text) = match step {
        AuthStep::ApplyToken => return None,
        AuthStep::AddRoot => (EventReason::RootUserChanged, "added user root"),
        AuthStep::DeleteRoot => {
            (EventReason::RootUserChanged, "deleted user root, to add it with a password")
        }
        AuthStep::ChangePassword => {
            (EventReason::RootUserChanged, "changed the password of user root")
        }
        AuthStep::GrantRoot => (EventReason::RootUserChanged, "granted the role root to user root"),
        AuthStep::Enable => (EventReason::AuthEnabled, "clients must authenticate now"),
        AuthStep::Disable => (EventReason::AuthDisabled, "clients need not authenticate any more"),
    };
    Some((reason, text.to_owned()))
}
