//! Events that announce consequences which users may not expect, before they happen.

use crate::crd::{ConditionStatus, ConditionType, ImageStatus, RaftClusterStatus, Reason};
use crate::decide::format::small_memory;
use crate::decide::refuse::beyond_version;
use crate::decide::removed::just_removed;
use crate::observed::View;
use crate::step::{Event, EventReason, PublishAfter, Severity};

/// Returns the notices that a change of the status calls for.
pub(super) fn changes(view: &View<'_>, after: &RaftClusterStatus) -> Vec<Event> {
    let (before, name) = (&view.observed.cluster.status, &view.observed.cluster.name);
    let has_begun = |holds: fn(&RaftClusterStatus) -> bool| !holds(before) && holds(after);
    let mut notices = Vec::new();
    if has_begun(is_enabling_auth) {
        let mut text = "spec.auth: the members get the operator's token in a rolling restart, \
                        unless they have it already, and then clients must authenticate"
            .to_owned();
        let client = &view.spec.tls.client;
        if client.auto.is_some() || client.cert_manager.is_some() {
            text += &format!(
                ". Clients with the certificate in Secret {name}-client-tls are refused unless \
                 there is a user {name}"
            );
        }
        notices.push((EventReason::AuthPending, Severity::Warning, text));
    }
    let can_restart = view.leader_report().is_some() && beyond_version(view).is_none();
    if can_restart && before.cluster_id.is_some() && has_begun(has_backups) {
        let text = "spec.backup was added, which causes a rolling restart".to_owned();
        notices.push((EventReason::RestartPending, Severity::Normal, text));
    }
    if view.spec.image.digest.is_none() && has_begun(has_unpublished_image) {
        let text = format!(
            "the members run {}, an image name that Holdfast does not own: a node without the \
             image pulls whatever somebody has published there. Set spec.version to 0.2.0, or \
             spec.image.repository to a registry of yours",
            ImageStatus::UNPUBLISHED
        );
        notices.push((EventReason::ImageNotPublished, Severity::Warning, text));
    }
    if before.versions.target != after.versions.target {
        let text = small_memory(view);
        notices.extend(text.map(|text| (EventReason::MemoryMayNotFit, Severity::Warning, text)));
    }
    if let (Some(claim), Some(own)) = (&before.claim, &after.operator)
        && before.operator == after.operator
    {
        let text = format!(
            "the operator {own} manages this cluster, and the scope of {} includes it too: \
             uninstall one of them, or give each its own namespace with scope=Namespace",
            claim.operator
        );
        notices.push((EventReason::SecondOperator, Severity::Warning, text));
    }
    for pod in view.pod_names(&just_removed(view)) {
        let mut text = format!(
            "someone else has removed the member of {pod}: the operator replaces such members one \
             at a time"
        );
        if !view.spec.protects_membership(after) {
            text += ". To refuse such removals, set spec.protectMembership to true";
        }
        notices.push((EventReason::MemberRemovedByOthers, Severity::Warning, text));
    }
    let event = |(reason, severity, message)| Event {
        reason,
        severity,
        message,
        publish_after: PublishAfter::Status,
    };
    notices.into_iter().map(event).collect()
}

fn is_enabling_auth(status: &RaftClusterStatus) -> bool {
    status.conditions.iter().any(|found| {
        (found.r#type, found.status) == (ConditionType::AuthEnabled, ConditionStatus::False)
            && matches!(found.reason, Reason::Switching | Reason::PasswordMissing)
    })
}

fn has_backups(status: &RaftClusterStatus) -> bool {
    status.conditions.iter().any(|found| found.r#type == ConditionType::BackupReady)
}

fn has_unpublished_image(status: &RaftClusterStatus) -> bool {
    let image = status.image.as_ref();
    image.is_some_and(|it| it.repository == ImageStatus::UNPUBLISHED)
}
