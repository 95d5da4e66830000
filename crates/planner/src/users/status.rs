//! The status and the events of a `RaftUser`.

use std::cmp::Ordering;

use k8s_openapi::jiff::Timestamp;

use super::{Facts, SecretState, UserStep, Verdict, overlap_end};
use crate::crd::{ConditionStatus, ObjectCondition, RaftUser, RaftUserStatus, UserReason};
use crate::step::{Event, EventReason, PublishAfter, Severity};

/// Returns the new status.
#[must_use]
pub fn status(user: &RaftUser, verdict: &Verdict, now: Timestamp) -> RaftUserStatus {
    let mut status = user.status.clone().unwrap_or_default();
    // An election changes no user, and would otherwise write every status twice.
    if verdict.reason == UserReason::NoLeader && is_settled(user) {
        return status;
    }
    if let Some(record) = verdict.record.clone() {
        status.username = Some(record.username);
        status.rotation_generation = Some(record.generation);
        status.previous = record.previous;
        status.secret_name = Some(user.secret_name());
    }
    let mut parts = vec![verdict.message.clone()];
    if verdict.is_settled() {
        parts.extend(remarks(user, &status));
    }
    // Helm and Flux wait for `Ready`, also in the upgrade that puts the cluster to sleep.
    let sleeps = verdict.reason == UserReason::Hibernated
        && user.ready().is_some_and(|ready| ready.status == ConditionStatus::True);
    let is_ready = verdict.reason == UserReason::Applied || sleeps;
    let ready = ("Ready", is_ready, format!("{:?}", verdict.reason), &*parts.join("; "));
    status.observed_generation = user.metadata.generation.unwrap_or_default();
    status.conditions =
        vec![ObjectCondition::after(&status.conditions, ready, status.observed_generation, now)];
    status
}

fn remarks(user: &RaftUser, status: &RaftUserStatus) -> Vec<String> {
    let overlaps = status.previous.iter().map(|previous| {
        format!("{} works until {:.0}", previous.username, overlap_end(user, previous))
    });
    let done = status.rotation_generation.unwrap_or_default();
    let waits = match user.spec.rotation.generation.cmp(&done) {
        Ordering::Greater => Some("the next rotation waits until then".to_owned()),
        Ordering::Less => Some(format!("the next rotation needs a generation above {done}")),
        Ordering::Equal => None,
    };
    let mut prefixes = user.spec.permissions.iter().filter_map(|it| it.prefix.as_ref());
    let open = prefixes.find(|prefix| !prefix.ends_with('/')).map(|prefix| {
        let longer = format!("{prefix}2/");
        format!("the prefix {prefix:?} has no final /, so it also covers {longer:?}")
    });
    overlaps.chain(waits).chain(open).collect()
}

/// Returns whether the store has been as the present specification asks.
#[must_use]
pub fn is_settled(user: &RaftUser) -> bool {
    let settled = [UserReason::Applied, UserReason::NotEnforced].map(|it| format!("{it:?}"));
    user.ready().is_some_and(|ready| settled.contains(&ready.reason))
}

/// Returns the event for a step that has succeeded, if it has one.
#[must_use]
pub fn event(facts: &Facts<'_>, step: &UserStep) -> Option<Event> {
    let user = facts.user.ok().flatten();
    let repair = |what: String| {
        let text = format!("{what} in the store differed, and the operator has corrected it");
        user.is_some_and(is_settled).then_some((EventReason::UserRepaired, Severity::Warning, text))
    };
    let (reason, severity, message) = match step {
        UserStep::DeleteUser(name) => {
            (EventReason::UserDeleted, Severity::Normal, format!("deleted the user {name}"))
        }
        UserStep::WriteSecret(record) if record.username == facts.candidate => {
            let (secret, name) = (user?.secret_name(), &record.username);
            let had_one = user?.status.as_ref().is_some_and(|status| status.username.is_some());
            if had_one && facts.secret == SecretState::Absent {
                let text = format!(
                    "Secret {secret} was deleted, and now has the new user {name}: applications \
                     must read it before the overlap ends"
                );
                (EventReason::SecretLost, Severity::Warning, text)
            } else {
                let text = format!("Secret {secret} has the new user {name}");
                (EventReason::CredentialsIssued, Severity::Normal, text)
            }
        }
        UserStep::AddUser(name) | UserStep::GrantRole(name) if name == facts.candidate => {
            return None;
        }
        UserStep::WriteSecret(_) | UserStep::DeleteRole => return None,
        UserStep::AddRole | UserStep::Grant(_) | UserStep::Revoke(_) => {
            repair("the permissions".to_owned())?
        }
        UserStep::SetPassword(name) => repair(format!("the password of {name}"))?,
        UserStep::AddUser(name) | UserStep::GrantRole(name) | UserStep::RevokeRole(name, _) => {
            repair(format!("the user {name}"))?
        }
    };
    Some(Event { reason, severity, message, publish_after: PublishAfter::Step })
}
