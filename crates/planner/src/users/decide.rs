//! Chooses the next step for one name.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::{Facts, Login, Outcome, Record, SecretState, UserStep, Verdict, owner_of, permissions};
use crate::crd::{PreviousUser, RaftUser, UserReason};

/// Returns what to do about one name.
#[must_use]
pub fn next(facts: &Facts<'_>) -> Outcome {
    let counts = |user: &&RaftUser| {
        user.spec.cluster == facts.scope.cluster && user.metadata.deletion_timestamp.is_none()
    };
    let outcome = match facts.user.map(|user| user.filter(counts)) {
        Err(error) => Outcome::Rest(Verdict::new(UserReason::Failing, error)),
        Ok(None) => remove(facts),
        Ok(Some(user)) => keep(facts, user),
    };
    match outcome {
        Outcome::Step(_) if !facts.is_fresh => Outcome::ReadAgain,
        Outcome::ReadAgain | Outcome::Step(_) | Outcome::Rest(_) => outcome,
    }
}

/// Returns when a replaced user is deleted.
#[must_use]
pub fn overlap_end(user: &RaftUser, previous: &PreviousUser) -> Timestamp {
    let overlap = SignedDuration::from_secs(user.spec.rotation.overlap_seconds.into());
    previous.replaced_at.0.checked_add(overlap).unwrap_or(Timestamp::MAX)
}

impl Facts<'_> {
    fn is_managed(&self, username: &str) -> bool {
        let has_role = |roles: &BTreeSet<String>| roles.contains(&self.scope.role(self.name));
        self.users.get(username).is_some_and(|it| has_role(it) || self.scope.has_drawn(username))
    }

    fn managed(&self) -> impl Iterator<Item = &String> {
        self.users.keys().filter(|username| self.is_managed(username))
    }

    /// Returns whether a Secret may name a user. One that was just added from it has no role yet.
    fn accepts(&self, username: &str) -> bool {
        let is_new = |roles: &BTreeSet<String>| roles.is_empty() && self.login == Login::NotRefused;
        owner_of(username) == Some(self.name)
            && (self.is_managed(username) || self.users.get(username).is_none_or(is_new))
    }

    /// Returns the next step after which a user exists, and has the role and no other.
    fn complete(&self, username: &str) -> Option<UserStep> {
        let (name, role) = (username.to_owned(), self.scope.role(self.name));
        let Some(roles) = self.users.get(username) else { return Some(UserStep::AddUser(name)) };
        match roles.iter().find(|other| **other != role) {
            Some(other) => Some(UserStep::RevokeRole(name, other.clone())),
            None => roles.is_empty().then_some(UserStep::GrantRole(name)),
        }
    }
}

/// Ends the access of a `RaftUser` that is gone. The role goes last, because it marks the users.
fn remove(facts: &Facts<'_>) -> Outcome {
    let step = facts.managed().next().cloned().map(UserStep::DeleteUser);
    match step.or(facts.role.map(|_| UserStep::DeleteRole)) {
        Some(step) => Outcome::Step(step),
        None => Outcome::Rest(Verdict::new(UserReason::Applied, "the access is revoked")),
    }
}

fn keep(facts: &Facts<'_>, user: &RaftUser) -> Outcome {
    let in_secret = match &facts.secret {
        SecretState::Unreadable(why) => {
            return Outcome::Rest(Verdict::new(UserReason::Failing, why));
        }
        SecretState::Own { record, .. } => {
            Some(record).filter(|it| facts.accepts(&it.username) && !is_older_copy(it, user))
        }
        SecretState::Absent | SecretState::Foreign(_) | SecretState::Incomplete => None,
    };
    let is_revoked = |username: &str| user.revoked().any(|it| it == username);
    let mut record = in_secret.cloned().or_else(|| in_status(user));
    if let Some(record) = &mut record {
        record.previous.retain(|it| facts.is_managed(&it.username) && !is_revoked(&it.username));
        record.previous.retain(|it| facts.now < overlap_end(user, it));
    }
    let current = record.as_ref().map(|it| it.username.as_str()).filter(|it| !is_revoked(it));
    let previous = record.as_ref().map_or(&[][..], |it| &it.previous);
    let obstacle = obstacle(facts, user, in_secret.is_some());
    let is_due = in_secret.is_none_or(|it| {
        current.is_none() || (it.generation < user.spec.rotation.generation && previous.is_empty())
    });
    let candidate = (is_due && obstacle.is_none() && facts.can_issue).then_some(facts.candidate);

    // Only the Secret has the password with which a missing user can be added.
    let with_password = current.filter(|_| in_secret.is_some() && obstacle.is_none());
    let current = with_password.or(current.filter(|it| facts.is_managed(it)));
    let valid = previous.iter().map(|it| it.username.as_str()).chain(current).chain(candidate);
    let step = store_step(facts, user, &valid.collect::<Vec<&str>>());
    let step = step.or_else(|| password_step(facts.login, with_password?.to_owned()));
    let step = step.or_else(|| match candidate {
        Some(_) => Some(UserStep::WriteSecret(rotated(facts, user, record.as_ref(), current))),
        None => {
            let record = record.clone().filter(|_| with_password.is_some())?;
            let wanted = SecretState::Own { record: record.clone(), is_current: true };
            (facts.secret != wanted).then_some(UserStep::WriteSecret(record))
        }
    });
    let (reason, message) = match (step, obstacle) {
        (Some(step), _) => return Outcome::Step(step),
        (None, Some(obstacle)) => obstacle,
        (None, None) if is_due => {
            (UserReason::Waiting, "waiting until the members' certificate is issued".to_owned())
        }
        (None, None) if facts.is_enforced => {
            (UserReason::Applied, format!("Secret {} works", user.secret_name()))
        }
        (None, None) => (
            UserReason::NotEnforced,
            "the Secret is written, but authentication is off (spec.auth.enabled of the cluster)"
                .to_owned(),
        ),
    };
    Outcome::Rest(Verdict { reason, message, record })
}

/// Returns the users that this very object has published. One that is created again has none.
fn in_status(user: &RaftUser) -> Option<Record> {
    let status = user.status.clone()?;
    let generation = status.rotation_generation?;
    Some(Record { username: status.username?, generation, previous: status.previous })
}

/// Returns whether a Secret from before a rotation was put back. Its user must not return.
fn is_older_copy(record: &Record, user: &RaftUser) -> bool {
    in_status(user).is_some_and(|known| record.generation < known.generation)
}

/// Says why no credentials can be written. Access can still be taken away.
fn obstacle(facts: &Facts<'_>, user: &RaftUser, is_usable: bool) -> Option<(UserReason, String)> {
    if !facts.has_auth {
        return Some((UserReason::NoAuth, super::gate::no_auth(&facts.scope.cluster)));
    }
    let name = user.secret_name();
    let flaw = match &facts.secret {
        SecretState::Foreign(owner) => {
            let remedy = match in_status(user) {
                None => "choose another spec.secret.name",
                Some(_) => "rename it",
            };
            let text = format!("Secret {name} belongs to {owner}: {remedy}");
            return Some((UserReason::SecretConflict, text));
        }
        SecretState::Incomplete => "lacks the username or the password",
        SecretState::Own { record, .. } if is_older_copy(record, user) => {
            "is from before a rotation"
        }
        SecretState::Own { .. } if !is_usable => "holds a user that this RaftUser does not manage",
        SecretState::Own { .. } | SecretState::Absent | SecretState::Unreadable(_) => return None,
    };
    let text = format!(
        "Secret {name} {flaw}: restore its last content, or delete it to get new credentials"
    );
    Some((UserReason::InvalidSecret, text))
}

/// Returns the next step after which exactly the `valid` users have exactly the permissions.
fn store_step(facts: &Facts<'_>, user: &RaftUser, valid: &[&str]) -> Option<UserStep> {
    // First, so that a former user never gets new permissions.
    if let Some(unnamed) = facts.managed().find(|it| !valid.contains(&it.as_str())) {
        return Some(UserStep::DeleteUser(unnamed.clone()));
    }
    let Some(role) = facts.role else { return (!valid.is_empty()).then_some(UserStep::AddRole) };
    let step = permissions::step(&user.spec.permissions, role);
    step.or_else(|| valid.iter().find_map(|username| facts.complete(username)))
}

/// Setting a password ends the user's tokens, so it needs a refused login.
fn password_step(login: Login, username: String) -> Option<UserStep> {
    match login {
        Login::NotRefused => None,
        Login::Refused => Some(UserStep::SetPassword(username)),
        Login::NoPassword => Some(UserStep::DeleteUser(username)),
    }
}

/// Returns the record in which the candidate has replaced the current user.
fn rotated(
    facts: &Facts<'_>,
    user: &RaftUser,
    before: Option<&Record>,
    current: Option<&str>,
) -> Record {
    // Kubernetes stores whole seconds. Rounding down would shorten the overlap.
    let second = facts.now.as_second() + i64::from(facts.now.subsec_nanosecond() > 0);
    let replaced_at = Time(Timestamp::from_second(second).unwrap_or(facts.now));
    let replaced = current.map(|it| PreviousUser { username: it.to_owned(), replaced_at });
    Record {
        username: facts.candidate.to_owned(),
        generation: user.spec.rotation.generation.max(before.map_or(0, |it| it.generation)),
        previous: before.iter().flat_map(|it| it.previous.clone()).chain(replaced).collect(),
    }
}
