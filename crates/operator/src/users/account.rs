//! Observes and changes what belongs to the name of one `RaftUser`, until it is settled.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, Patch, PatchParams, PostParams};
use planner::crd::{RaftUser, UserReason};
use planner::users::{self, Facts, Login, Outcome, Record, Scope, SecretState, UserStep, Verdict};
use tracing::{debug, info, warn};

use super::{Comparison, RETRY, report};
use crate::auth::random;
use crate::cache::one_line;
use crate::certificates::text;
use crate::certificates::users::{PASSWORD, Trust, UserSecret};
use crate::errors::describe;
use crate::names::MANAGER;

/// Pause before a settled user is looked at again, for the age of its certificate.
const RENEWAL_CHECK: Duration = Duration::from_hours(6);

/// Credentials for the next rotation.
#[derive(Clone)]
pub(super) struct Candidate {
    /// UID of the `RaftUser`.
    owner: Option<String>,
    username: String,
    password: String,
}

/// A `RaftUser`, which may be gone, with its Secret and its users.
pub(super) struct Account {
    pub(super) name: String,
    /// Users that may exist, and whose names have the form of its users' names.
    pub(super) usernames: BTreeSet<String>,
    pub(super) candidate: Option<Candidate>,
    user: Result<Option<RaftUser>, String>,
    secret: Result<Option<Secret>, String>,
    is_fresh: bool,
}

impl Account {
    pub(super) fn new(name: String, user: Option<RaftUser>, secret: Option<Secret>) -> Account {
        let (user, secret, usernames) = (Ok(user), Ok(secret), BTreeSet::new());
        Account { name, usernames, candidate: None, user, secret, is_fresh: false }
    }

    /// Returns a key that sorts deleted objects first, then changed, new and unchanged ones.
    pub(super) fn urgency(&self) -> Option<(bool, bool)> {
        self.user().map(|user| (user.ready().is_some(), self.usernames.is_empty()))
    }

    pub(super) fn user(&self) -> Option<&RaftUser> {
        self.user.as_ref().ok()?.as_ref()
    }

    fn found(&self) -> Option<&Secret> {
        self.secret.as_ref().ok()?.as_ref()
    }

    /// Executes all steps, and writes the status. Returns when to look again.
    ///
    /// # Errors
    ///
    /// If a user may be left that should be gone.
    pub(super) async fn settle(
        &mut self,
        with: &Comparison<'_>,
        scope: &Scope,
        trust: &Trust,
    ) -> Result<Duration> {
        let mut done = Vec::new();
        let verdict = loop {
            if let Some(verdict) = self.advance((with, scope, trust), &mut done).await? {
                break verdict;
            }
        };
        if self.user.is_err() || self.secret.is_err() {
            bail!(verdict.message);
        }
        self.candidate.take_if(|_| verdict.is_settled());
        let Some(user) = self.user().filter(|user| user.spec.cluster == scope.cluster) else {
            return Ok(if verdict.is_settled() { RENEWAL_CHECK } else { RETRY });
        };
        if let Err(error) = report(with.client, user, &verdict).await {
            debug!(name = self.name, %error, "status of a RaftUser not written");
            return Ok(RETRY);
        }
        let previous = verdict.record.iter().flat_map(|record| &record.previous);
        let ends = previous.map(|it| users::overlap_end(user, it).duration_since(Timestamp::now()));
        let usual = if verdict.is_settled() { RENEWAL_CHECK } else { RETRY };
        Ok(ends.map(|left| left.try_into().unwrap_or_default()).fold(usual, Duration::min))
    }

    /// Observes, and executes at most one step. Returns the verdict if it was the last.
    async fn advance(
        &mut self,
        (with, scope, trust): (&Comparison<'_>, &Scope, &Trust),
        done: &mut Vec<UserStep>,
    ) -> Result<Option<Verdict>> {
        let role = with.member.permissions(scope.role(&self.name)).await?;
        let mut users = BTreeMap::new();
        for name in &self.usernames {
            users.extend(with.member.roles_of(name.clone()).await?.map(|it| (name.clone(), it)));
        }
        let secret = self.secret_state(with, trust);
        let candidate = self.draw(scope, &secret)?;
        let mut login = Login::NotRefused;
        if let SecretState::Own { record: Record { username, .. }, .. } = &secret
            && with.is_enforced
            && users.contains_key(username)
        {
            login = with.member.login(username.clone(), self.password(username)?).await?;
        }
        let facts = Facts {
            now: Timestamp::now(),
            scope,
            name: &self.name,
            user: self.user.as_ref().map(Option::as_ref).map_err(String::as_str),
            secret,
            is_fresh: self.is_fresh,
            role: role.as_deref(),
            users: &users,
            login,
            candidate: &candidate,
            has_auth: with.cluster.spec.auth.is_some(),
            is_enforced: with.is_enforced,
            can_issue: trust.can_issue(),
        };
        let failing = |text: String| Ok(Some(Verdict::new(UserReason::Failing, one_line(&text))));
        match users::next(&facts) {
            Outcome::Rest(verdict) => return Ok(Some(verdict)),
            Outcome::ReadAgain => {}
            Outcome::Step(step) if is_undone(&step, done) => {
                return failing("something else undoes the operator's changes".to_owned());
            }
            Outcome::Step(step) => {
                match self.execute(with, trust, &step).await {
                    Ok(()) => announce(with, &facts, &step).await,
                    Err(error) if may_leave_access(&step) => return Err(error),
                    Err(error) => return failing(describe(&*error)),
                }
                if let UserStep::AddUser(username) = &step {
                    self.usernames.insert(username.clone());
                }
                done.push(step);
            }
        }
        self.read_again(with).await;
        Ok(None)
    }

    async fn read_again(&mut self, with: &Comparison<'_>) {
        let api: Api<RaftUser> = Api::namespaced(with.client.clone(), &with.context.namespace);
        self.user = api.get_opt(&self.name).await.map_err(|error| describe(&error));
        self.secret = match self.user().map(RaftUser::secret_name) {
            Some(name) => with.secrets().get_opt(&name).await.map_err(|error| describe(&error)),
            None => Ok(None),
        };
        self.is_fresh = true;
    }

    fn secret_state(&self, with: &Comparison<'_>, trust: &Trust) -> SecretState {
        let (Some(user), context) = (self.user(), with.context) else { return SecretState::Absent };
        match &self.secret {
            Err(error) => SecretState::Unreadable(error.clone()),
            Ok(_) if users::is_reserved(&context.name, &with.cluster.spec, &user.secret_name()) => {
                SecretState::Foreign(format!("RaftCluster {}", context.name))
            }
            Ok(found) => UserSecret { context, trust, user, found: found.as_ref() }.state(),
        }
    }

    /// Returns the name of the candidate. It is a new one if the last has reached the Secret.
    fn draw(&mut self, scope: &Scope, secret: &SecretState) -> Result<String> {
        let owner = self.user().and_then(|user| user.metadata.uid.clone());
        if let SecretState::Own { record, .. } = secret {
            self.candidate.take_if(|it| it.username == record.username);
        }
        if let Some(kept) = self.candidate.as_ref().filter(|it| it.owner == owner) {
            return Ok(kept.username.clone());
        }
        let [a, b, c, d, e, rest @ ..] = random().context("the system has no random numbers")?;
        let (username, password) =
            (scope.new_user(&self.name, [a, b, c, d, e]), hex::encode(&rest[..20]));
        self.candidate = Some(Candidate { owner, username: username.clone(), password });
        Ok(username)
    }

    /// Returns the password of the candidate, or of the user in the Secret.
    fn password(&self, username: &str) -> Result<String> {
        let drawn = self.candidate.clone().filter(|it| it.username == username);
        let password = drawn.map(|it| it.password).or_else(|| text(self.found()?, PASSWORD));
        password.context("the Secret has no password")
    }

    async fn execute(&self, with: &Comparison<'_>, trust: &Trust, step: &UserStep) -> Result<()> {
        let password = match step {
            UserStep::WriteSecret(record) => return self.write_secret(with, trust, record).await,
            UserStep::AddUser(name) | UserStep::SetPassword(name) => self.password(name)?,
            UserStep::AddRole
            | UserStep::DeleteRole
            | UserStep::Grant(_)
            | UserStep::Revoke(_)
            | UserStep::DeleteUser(_)
            | UserStep::GrantRole(_)
            | UserStep::RevokeRole(..) => String::new(),
        };
        let role = with.scope().role(&self.name);
        with.member
            .change_users(step.clone(), role, password)
            .await
            .context("cannot change the user")
    }

    async fn write_secret(
        &self,
        with: &Comparison<'_>,
        trust: &Trust,
        record: &Record,
    ) -> Result<()> {
        let (user, found) = (self.user().context("the RaftUser is gone")?, self.found());
        let secret = UserSecret { context: with.context, trust, user, found };
        let made = secret.build(record, &self.password(&record.username)?)?;
        let (api, name, field_manager) = (with.secrets(), user.secret_name(), Some(MANAGER.into()));
        let written = if found.is_some() {
            let parameters = PatchParams { field_manager, ..PatchParams::default() };
            api.patch(&name, &parameters, &Patch::Merge(made)).await
        } else {
            let parameters = PostParams { field_manager, dry_run: false };
            api.create(&parameters, &serde_json::from_value(made)?).await
        };
        written.map(drop).with_context(|| format!("cannot write Secret {name}"))
    }
}

/// Returns whether somebody may have too much access if a step fails.
fn may_leave_access(step: &UserStep) -> bool {
    use UserStep::{DeleteUser, Grant, Revoke, RevokeRole};
    matches!(step, DeleteUser(_) | Grant(_) | Revoke(_) | RevokeRole(..))
}

/// Returns whether a step comes too often, as when a webhook changes every Secret.
fn is_undone(step: &UserStep, done: &[UserStep]) -> bool {
    let is_alike = |earlier: &&UserStep| match (earlier, step) {
        (UserStep::WriteSecret(_), UserStep::WriteSecret(_)) => true,
        _ => *earlier == step,
    };
    done.iter().filter(is_alike).count() >= 3
}

/// Logs a step, and publishes its event: at the cluster if the `RaftUser` is gone.
async fn announce(with: &Comparison<'_>, facts: &Facts<'_>, step: &UserStep) {
    let Some(event) = users::event(facts, step) else { return };
    let (namespace, name) = (&with.context.namespace, &with.context.name);
    info!(namespace, name, user = facts.name, change = event.message, "user changed");
    let published = match facts.user {
        Ok(Some(user)) => with.recorder.publish(&event, user).await,
        Ok(None) | Err(_) => with.recorder.publish(&event, with.cluster).await,
    };
    if let Err(error) = published {
        warn!(%error, reason = %event.reason, "event not published");
    }
}
