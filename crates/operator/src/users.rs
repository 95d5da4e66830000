//! One comparison of a cluster's users with its `RaftUser`s. [`planner::users`] decides.

mod account;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, ListParams, PostParams};
use kube::{Client, ResourceExt as _};
use planner::crd::{RaftCluster, RaftUser, UserReason, UsersStatus};
use planner::observed::Audience;
use planner::users::{self, Scope, Verdict, owner_of};

use crate::apply::StaleObservation;
use crate::cache::one_line;
use crate::certificates::users::{Trust, USER_LABEL};
use crate::errors::describe;
use crate::members::Member;
use crate::names::{CertificateSource, ClusterContext, MANAGER, ours, source};
use crate::recorder::Recorder;
use account::{Account, Candidate};

/// Pause before a `RaftUser` that is not settled is looked at again.
pub(crate) const RETRY: Duration = Duration::from_secs(10);

/// What one comparison leaves to the next. Losing it costs only time.
#[derive(Default)]
pub(crate) struct Notes {
    /// When each name must be looked at again, although nothing changes.
    pub(crate) due: BTreeMap<String, Instant>,
    /// Credentials that are not in their Secrets yet, by name. If a Secret cannot be written, each
    /// attempt would otherwise add and delete a user.
    candidates: BTreeMap<String, Candidate>,
}

/// A comparison.
pub(crate) struct Comparison<'a> {
    pub(crate) client: &'a Client,
    pub(crate) recorder: &'a Recorder,
    pub(crate) cluster: &'a RaftCluster,
    pub(crate) context: &'a ClusterContext,
    pub(crate) member: &'a Member,
    /// Whether authentication is on.
    pub(crate) is_enforced: bool,
    /// Returns whether to go on. A pause of the cluster, or a changed `RaftUser`, comes first.
    pub(crate) is_current: &'a (dyn Fn() -> bool + Sync),
}

impl Comparison<'_> {
    fn scope(&self) -> Scope {
        Scope { namespace: self.context.namespace.clone(), cluster: self.context.name.clone() }
    }

    fn secrets(&self) -> Api<Secret> {
        Api::namespaced(self.client.clone(), &self.context.namespace)
    }

    /// Only lists the roles. That is the whole comparison if none is managed.
    pub(crate) async fn count(&self) -> Result<UsersStatus> {
        let mut status = self.summary(&self.member.roles().await?);
        status.cluster_id.take_if(|_| status.managed);
        Ok(status)
    }

    fn summary(&self, roles: &[String]) -> UsersStatus {
        let scope = self.scope();
        let foreign = roles.iter().filter(|role| scope.is_foreign(role)).count();
        UsersStatus {
            cluster_id: self.cluster.status.as_ref().and_then(|status| status.cluster_id.clone()),
            managed: roles.iter().any(|role| scope.name_in(role).is_some()),
            foreign: u32::try_from(foreign).unwrap_or(u32::MAX),
        }
    }

    /// Settles all names that have no time in `notes`, or whose time has come.
    ///
    /// # Errors
    ///
    /// If a user may be left that should be gone. Other failures are in the status of their
    /// `RaftUser`.
    pub(crate) async fn run(&self, notes: &mut Notes) -> Result<UsersStatus> {
        let (scope, roles) = (self.scope(), self.member.roles().await?);
        let mut accounts = self.accounts(&roles).await?;
        notes.due.retain(|name, at| accounts.contains_key(name) && Instant::now() < *at);
        notes.candidates.retain(|name, _| accounts.contains_key(name));
        accounts.retain(|name, _| !notes.due.contains_key(name));
        let mut accounts = Vec::from_iter(accounts.into_values());
        accounts.sort_by_key(Account::urgency);
        let (trust, mut failure) = (self.trust().await?, None);
        for mut account in accounts {
            ensure!((self.is_current)(), StaleObservation("the objects were changed"));
            account.candidate = notes.candidates.remove(&account.name);
            let settled = account.settle(self, &scope, &trust).await;
            notes.candidates.extend(account.candidate.take().map(|it| (account.name.clone(), it)));
            match settled {
                Ok(pause) => drop(notes.due.insert(account.name, Instant::now() + pause)),
                Err(error) => {
                    // If the leader is gone, every other name would wait for a timeout too.
                    self.member.roles().await?;
                    if let Some(user) = account.user() {
                        let verdict =
                            Verdict::new(UserReason::Failing, one_line(&describe(&*error)));
                        // The name is looked at again anyway.
                        drop(report(self.client, user, &verdict).await);
                    }
                    failure = Some(error.context(format!("RaftUser {}", account.name)));
                }
            }
        }
        failure.map_or_else(|| Ok(self.summary(&roles)), Err)
    }

    /// Lists everything that belongs to each name.
    async fn accounts(&self, roles: &[String]) -> Result<BTreeMap<String, Account>> {
        let (scope, usernames) = (self.scope(), self.member.users().await?);
        let selector = format!("{}={},{}", ours("cluster"), self.context.name, ours(USER_LABEL));
        let secrets = self.secrets().list(&ListParams::default().labels(&selector)).await?;
        let secrets: BTreeMap<_, _> = secrets.into_iter().map(|it| (it.name_any(), it)).collect();
        let mut accounts = BTreeMap::new();
        let drawn = usernames.iter().filter(|it| scope.has_drawn(it)).filter_map(|it| owner_of(it));
        let drawn: BTreeSet<String> = drawn.map(|name| scope.role(name)).collect();
        for name in roles.iter().chain(&drawn).filter_map(|role| scope.name_in(role)) {
            accounts.insert(name.to_owned(), Account::new(name.to_owned(), None, None));
        }
        for user in list(self.client, &scope).await? {
            let (name, secret) = (user.name_any(), secrets.get(&user.secret_name()).cloned());
            accounts.insert(name.clone(), Account::new(name, Some(user), secret));
        }
        for username in usernames {
            if let Some(account) = owner_of(&username).and_then(|name| accounts.get_mut(name)) {
                account.usernames.insert(username);
            }
        }
        Ok(accounts)
    }

    async fn trust(&self) -> Result<Trust> {
        let (api, audience) = (self.secrets(), Audience::Client);
        let (leaf, authority) = match source(self.cluster, audience) {
            CertificateSource::Off => return Ok(Trust::Off),
            CertificateSource::Secret(name) => (name.to_owned(), None),
            CertificateSource::Issuer(_) => (self.context.leaf_secret(audience), None),
            CertificateSource::Auto => {
                match api.get_opt(&self.context.authority_secret(audience)).await? {
                    None => return Ok(Trust::Missing),
                    found => (self.context.leaf_secret(audience), found),
                }
            }
        };
        let leaf = api.get_opt(&leaf).await?;
        Ok(leaf.map_or(Trust::Missing, |leaf| Trust::of(&leaf, authority.as_ref())))
    }
}

/// Returns the `RaftUser`s of a cluster.
async fn list(client: &Client, scope: &Scope) -> Result<Vec<RaftUser>> {
    let api: Api<RaftUser> = Api::namespaced(client.clone(), &scope.namespace);
    let all = api.list(&ListParams::default()).await.context(
        "cannot list RaftUsers, which need the definitions and the role of version 0.3.0",
    )?;
    Ok(all.into_iter().filter(|user| user.spec.cluster == scope.cluster).collect())
}

/// Writes the same verdict to all `RaftUser`s of a cluster.
pub(crate) async fn report_to_all(client: &Client, scope: &Scope, verdict: &Verdict) -> Result<()> {
    let mut result = Ok(());
    for user in list(client, scope).await? {
        result = result.and(report(client, &user, verdict).await);
    }
    Ok(result?)
}

/// Writes the status if it differs, on the condition that the object has not changed.
async fn report(client: &Client, user: &RaftUser, verdict: &Verdict) -> kube::Result<()> {
    let status = Some(users::status(user, verdict, Timestamp::now()));
    if status == user.status || user.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    let api: Api<RaftUser> = Api::namespaced(client.clone(), &user.namespace().unwrap_or_default());
    let parameters = PostParams { field_manager: Some(MANAGER.into()), ..PostParams::default() };
    let changed = RaftUser { status, ..user.clone() };
    api.replace_status(&user.name_any(), &parameters, &changed).await.map(drop)
}

#[cfg(test)]
mod tests;
