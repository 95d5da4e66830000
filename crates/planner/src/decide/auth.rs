//! Decides how authentication is turned on and off.
//!
//! ```text
//!  spec.auth ─► token in a Secret ─► its UID in the status ─► pods with the token, one at a time
//!                                                                            │
//!            authentication on ◄─ role `root` granted ◄─ user `root` added ◄─┘
//! ```
//!
//! The token gives the operator all rights, whatever users there are. It stays when `spec.auth` is
//! removed, because authentication may still be on.
//!
//! Users can also turn authentication on themselves. Without a token, the operator then cannot
//! change members any more. `spec.auth` gives it a token: the pods restart although the members
//! refuse the operator, and as long as their probes show that the others serve.

use super::follow;
use crate::crd::{ConditionStatus, ConditionType, Remedy, RemedyAction};
use crate::observed::{AppliedPassword, AuthReport, Ordinal, Password, RootUser, View, quorum};
use crate::step::{AuthStep, Next, Step};

/// What the operator cannot do without rights, for the status.
const DENIED: &str = "authentication is on, and the members refuse the operator";

/// Creates the operator's token for clusters with `spec.auth`, and restores it for those that had
/// it.
pub(super) fn token(view: &View<'_>) -> Next {
    match &view.observed.auth.token {
        Some(token) if token.is_owned => Next::Nothing,
        Some(_) => Next::Step(Step::Auth(AuthStep::ApplyToken)),
        None if is_token_wanted(view) => Next::Step(Step::Auth(AuthStep::ApplyToken)),
        None => Next::Nothing,
    }
}

/// Returns whether members must have a token: because of `spec.auth`, because users may come from a
/// source, to protect the membership, or because they had one.
fn is_token_wanted(view: &View<'_>) -> bool {
    view.spec.auth.is_some()
        || view.spec.follow.is_some()
        || view.spec.protects_membership(&view.observed.cluster.status)
        || view.record().has_token
}

/// Returns whether the wanted pods do not yet have the operator's token, because they are built
/// from the status.
pub(super) fn is_token_new(view: &View<'_>) -> bool {
    let known = view.observed.cluster.status.operator_token.as_ref();
    view.observed.auth.token.as_ref().is_some_and(|token| Some(&token.uid.0) != known)
}

/// Returns whether all pods have the operator's token. Otherwise the operator would lose its rights
/// when authentication is turned on.
fn has_every_pod_the_token(view: &View<'_>) -> bool {
    view.observed.auth.token.is_some()
        && !is_token_new(view)
        && view.revision().is_some()
        && view.outdated().next().is_none()
}

/// Turns authentication on or off as the specification asks. This is the last check, because a
/// member that cannot start may delay it for long.
pub(super) fn switch(view: &View<'_>) -> Next {
    let Some(auth) = &view.spec.auth else { return Next::Nothing };
    if follow::owns_users(view) {
        return Next::Nothing;
    }
    let Some(report) = view.observed.auth.report else {
        return if is_pending(view) {
            Next::WaitFor("waiting for a member to report its users".to_owned())
        } else {
            Next::Nothing
        };
    };
    match report.root {
        RootUser::Unsupported if auth.enabled => {
            return Next::WaitFor(format!(
                "waiting for all members to run version 0.2.0 or later, which supports users \
                 (spec.version is {})",
                view.spec.version
            ));
        }
        RootUser::Hidden => return Next::WaitFor(format!("{DENIED} until they have its token")),
        RootUser::Unsupported | RootUser::Absent | RootUser::Ordinary | RootUser::Administrator => {
        }
    }
    match (auth.enabled, report.is_enabled) {
        (false, false) => Next::Nothing,
        (false, true) => Next::Step(Step::Auth(AuthStep::Disable)),
        (true, false) if !has_every_pod_the_token(view) => {
            Next::WaitFor("waiting until all pods have the operator's token".to_owned())
        }
        (true, _) => root(view, report),
    }
}

/// Prepares the user `root`, and then turns authentication on.
fn root(view: &View<'_>, report: AuthReport) -> Next {
    let auth = &view.observed.auth;
    let step = |step| Next::Step(Step::Auth(step));
    let applied = auth.token.as_ref().and_then(|token| token.applied.as_ref());
    let is_current = match (&auth.password, applied) {
        (Some(Password::Missing(_)), _) if report.is_enabled => true,
        (Some(Password::Missing(why)), _) => return Next::WaitFor(why.clone()),
        (Some(Password::Digest(wanted)), Some(AppliedPassword::Digest(applied))) => {
            wanted == applied
        }
        (Some(Password::Digest(_)), Some(AppliedPassword::NoPassword) | None) => false,
        (None, _) => true,
    };
    match report.root {
        RootUser::Unsupported | RootUser::Hidden => Next::Nothing,
        RootUser::Absent => step(AuthStep::AddRoot),
        RootUser::Ordinary | RootUser::Administrator if !is_current => {
            match (report.is_enabled, applied) {
                // A user without password never gets one, so the user is added again. That is
                // impossible while authentication is on: the condition then says what to do.
                (false, _) => step(AuthStep::DeleteRoot),
                (true, Some(AppliedPassword::NoPassword)) => Next::Nothing,
                (true, Some(AppliedPassword::Digest(_)) | None) => step(AuthStep::ChangePassword),
            }
        }
        RootUser::Ordinary => step(AuthStep::GrantRoot),
        RootUser::Administrator if !report.is_enabled => step(AuthStep::Enable),
        RootUser::Administrator => Next::Nothing,
    }
}

/// Returns whether authentication is not yet as the specification asks.
pub(crate) fn is_pending(view: &View<'_>) -> bool {
    let Some(auth) = &view.spec.auth else { return false };
    if follow::owns_users(view) {
        return false;
    }
    let before = view.observed.cluster.status.conditions.iter();
    let mut before = before.filter(|found| found.r#type == ConditionType::AuthEnabled);
    let was_enabled = || before.next().is_some_and(|found| found.status == ConditionStatus::True);
    let is_enabled = view.observed.auth.report.map_or_else(was_enabled, |report| report.is_enabled);
    is_enabled != auth.enabled
}

/// Returns whether authentication is on and the operator has no rights.
pub(crate) fn is_denied(view: &View<'_>) -> bool {
    view.observed.auth.report.is_some_and(|report| report.root == RootUser::Hidden)
}

/// Returns whether the members would refuse a step, because the operator lacks the right to it.
pub(super) fn is_refused(view: &View<'_>, step: &Step) -> bool {
    match step {
        Step::AddLearner(_) | Step::Promote(..) => is_denied(view),
        // The last member that accepts the operator stays until another one does.
        Step::RemoveMember(ordinal, _) => {
            let accepting =
                view.members().filter(|(at, _, it)| view.stores(it) && !refuses(view, *at));
            is_denied(view) || accepting.map(|(at, ..)| at).eq([*ordinal])
        }
        Step::TransferLeadership { from, .. } => refuses(view, *from),
        Step::Follow(_) | Step::Recover(_) => is_denied(view),
        Step::Storage(step) => step.changes_members() && is_denied(view),
        Step::Auth(_)
        | Step::ApplyChild(_)
        | Step::Adoption(_)
        | Step::DeleteChild(..)
        | Step::ApplyBudget { .. }
        | Step::DeleteBudget(_)
        | Step::Certificate(_)
        | Step::Client(_)
        | Step::UpdateMetadata
        | Step::Retention(_)
        | Step::EndJob { .. }
        | Step::ApplyStatefulSet { .. }
        | Step::DeleteStatefulSet(_)
        | Step::MarkVolume { .. }
        | Step::Form { .. }
        | Step::DeletePod(..)
        | Step::EvictPod(..)
        | Step::RecordTemplate
        | Step::DeleteVolume(..) => false,
    }
}

/// Returns whether a member refuses requests that only administrators may make.
pub(crate) fn refuses(view: &View<'_>, ordinal: Ordinal) -> bool {
    is_denied(view) || view.observed.auth.distrusting.contains(&ordinal)
}

/// Returns whether a member may serve clients although it refuses the operator.
pub(crate) fn may_serve_clients(view: &View<'_>) -> bool {
    view.observed.pods.iter().any(|(at, pod)| pod.is_ready() && refuses(view, *at))
}

/// Returns whether the quorum depends on a voter that refuses the operator and is not ready.
/// Nothing shows whether it stores entries.
pub(crate) fn hides_quorum(view: &View<'_>) -> bool {
    let storing = view.voters().filter(|(_, member)| view.stores(member)).count();
    let mut silent = view.voters().filter(|(_, member)| !member.health.is_serving());
    storing < quorum(view.voters().count())
        && silent.any(|(_, it)| {
            it.ordinal.is_some_and(|at| view.observed.auth.distrusting.contains(&at))
        })
}

/// Returns whether no member can be replaced before pods have restarted with the token.
pub(super) fn blocks_repairs(view: &View<'_>) -> bool {
    is_denied(view) || hides_quorum(view)
}

/// Describes why the operator has no rights, and what to do.
pub(crate) fn denial(view: &View<'_>) -> String {
    let restart = || format!("{DENIED} until their pods have restarted with its token");
    missing_token(view).map_or_else(restart, |remedy| remedy.text)
}

/// Returns how to give the operator a token, unless it is to have one.
pub(crate) fn missing_token(view: &View<'_>) -> Option<Remedy> {
    let sentence = |add: &str| format!("{DENIED}: {add}, which gives it a token with all rights");
    (!is_token_wanted(view)).then(|| view.advise(RemedyAction::AddAuth, &[], sentence))
}
