//! Computes the condition `AuthEnabled`.

use crate::crd::{AuthSpec, ConditionStatus, Reason};
use crate::decide;
use crate::decide::auth::denial;
use crate::observed::{AppliedPassword, Password, RootUser, View};

/// Returns status, reason and message of the condition `AuthEnabled`. `wait` is what the operator
/// is doing or waiting for.
pub(super) fn condition(view: &View<'_>, wait: &str) -> (ConditionStatus, Reason, String) {
    let Some(report) = view.observed.auth.report else {
        let text = "no member reports whether authentication is on";
        return (ConditionStatus::Unknown, Reason::NoLeader, text.to_owned());
    };
    let auth = view.spec.auth.as_ref();
    if decide::follow::owns_users(view)
        && auth.is_some_and(|auth| auth.enabled != report.is_enabled)
    {
        let state = if report.is_enabled { ConditionStatus::True } else { ConditionStatus::False };
        let text = "a standby has the users of its source: spec.auth applies after the promotion";
        return (state, Reason::Switching, text.to_owned());
    }
    if !report.is_enabled {
        let (reason, text) = match &view.observed.auth.password {
            _ if !auth.is_some_and(|auth| auth.enabled) => {
                (Reason::Disabled, "clients need not authenticate")
            }
            Some(Password::Missing(why)) => (Reason::PasswordMissing, why.as_str()),
            Some(Password::Digest(_)) | None => (Reason::Switching, wait),
        };
        return (ConditionStatus::False, reason, text.to_owned());
    }
    let (reason, text) = if report.root == RootUser::Hidden {
        (Reason::OperatorDenied, denial(view))
    } else if auth.is_some_and(|auth| !auth.enabled) {
        (Reason::Switching, wait.to_owned())
    } else if let Some(text) = auth.and_then(|auth| useless_password(view, auth)) {
        (Reason::PasswordMissing, text)
    } else {
        (Reason::Enabled, "clients must authenticate".to_owned())
    };
    (ConditionStatus::True, reason, text)
}

/// Describes why the password in the Secret is not that of the user `root`, while authentication is
/// on.
fn useless_password(view: &View<'_>, auth: &AuthSpec) -> Option<String> {
    auth.root_password_secret_ref.as_ref()?;
    match (view.observed.auth.password.as_ref()?, &view.observed.auth.token.as_ref()?.applied) {
        (Password::Missing(why), _) => {
            Some(format!("the user root keeps its password, if it has one: {why}"))
        }
        (Password::Digest(_), Some(AppliedPassword::NoPassword)) => Some(
            "the user root was added without a password, and cannot get one while authentication \
             is on: set spec.auth.enabled to false, wait until authentication is off, and set it \
             to true again"
                .to_owned(),
        ),
        (Password::Digest(_), Some(AppliedPassword::Digest(_)) | None) => None,
    }
}
