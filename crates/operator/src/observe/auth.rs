//! Observes the users, the operator's token, and the password for the user `root`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use kube::Api;
use planner::crd::PasswordRef;
use planner::observed::{
    AppliedPassword, AuthReport, LeaderReport, ObservedAuth, ObservedToken, Ordinal, Password, Uid,
};
use planner::users::Login;

use super::Observer;
use super::password::Attempt;
use super::survey::Survey;
use crate::auth;
use crate::errors::describe;
use crate::members::Member;

/// Observes the Secrets, and whether the store has their password.
///
/// # Errors
///
/// If a Secret cannot be read.
pub(super) async fn observe(observer: &Observer<'_>, survey: &Survey) -> Result<ObservedAuth> {
    let Observer { client, caches, cluster, context, polled, .. } = *observer;
    let mut token =
        caches.secrets.get(context, &context.token_secret()).map(|found| ObservedToken {
            uid: Uid(found.uid.into()),
            is_owned: found.is_owned,
            applied: found.root_password.as_deref().map(auth::applied),
        });
    let auth = cluster.spec.auth.as_ref().filter(|auth| auth.enabled);
    let mut password = None;
    if let Some(from) = auth.and_then(|auth| auth.root_password_secret_ref.as_ref())
        && let Some(token) = &mut token
    {
        password = Some(polled.password.ask(client, context, from, &token.uid).await?);
        if let Some(Password::Digest(digest)) = &password {
            // The record may be older or newer than the store, if either was restored.
            match try_login(observer, survey, from, digest).await {
                Some(Login::Refused) => token.applied = None,
                Some(Login::NoPassword) => token.applied = Some(AppliedPassword::NoPassword),
                Some(Login::NotRefused) => {
                    drop(token.applied.take_if(|it| *it == AppliedPassword::NoPassword))
                }
                None => {}
            }
        }
    }
    Ok(ObservedAuth {
        token,
        password,
        report: survey.auth,
        distrusting: survey.distrusting.clone(),
        has_raft_users: !caches.users.of_cluster(context).is_empty(),
        comparison: None,
    })
}

async fn try_login(
    observer: &Observer<'_>,
    survey: &Survey,
    from: &PasswordRef,
    digest: &str,
) -> Option<Login> {
    let attempt = Attempt {
        cluster_id: survey.leader_report.as_ref()?.cluster_id,
        auth_revision: survey.auth.filter(|report| report.is_enabled)?.revision,
        digest: digest.to_owned(),
    };
    let secrets = Api::namespaced(observer.client.clone(), &observer.context.namespace);
    observer.polled.password.try_login(&secrets, from, survey.any_member()?, attempt).await
}

/// Asks about the users: the leader if possible, and first members that know the operator's token.
pub(super) async fn report(
    members: &BTreeMap<Ordinal, Member>,
    leader_report: Option<&LeaderReport>,
    distrusting: &BTreeSet<Ordinal>,
) -> Option<AuthReport> {
    let ordinals = match leader_report {
        Some(leader_report) => leader_report.voters_from_leader(distrusting),
        // Without a leader nobody knows the users. But members that refuse the operator may have
        // one.
        None => distrusting.iter().copied().collect(),
    };
    let member = ordinals.iter().find_map(|ordinal| members.get(ordinal))?;
    match member.auth_report().await {
        Ok(report) => Some(report),
        Err(error) => {
            tracing::debug!(error = describe(&*error), "no report about users");
            None
        }
    }
}
