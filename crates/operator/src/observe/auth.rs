//! Observes the users, the operator's token, and the password for the user `root`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use kube::Client;
use planner::crd::RaftCluster;
use planner::observed::{AuthReport, LeaderReport, ObservedAuth, ObservedToken, Ordinal, Uid};

use crate::auth;
use crate::cache::Caches;
use crate::errors::describe;
use crate::members::Member;
use crate::names::Site;

/// Observes the Secrets. The members are asked by [`report`].
///
/// # Errors
///
/// If a Secret cannot be read.
pub(super) async fn observe(
    client: &Client,
    caches: &Caches,
    cluster: &RaftCluster,
    site: &Site,
) -> Result<ObservedAuth> {
    let token = caches.secrets.get(site, &site.token_secret()).map(|found| ObservedToken {
        uid: Uid(found.uid.into()),
        is_owned: found.is_owned,
        applied: found.root_password.as_deref().map(auth::applied),
    });
    let auth = cluster.spec.auth.as_ref().filter(|auth| auth.enabled);
    let password = match (auth.and_then(|auth| auth.root_password_secret_ref.as_ref()), &token) {
        (Some(from), Some(token)) => {
            Some(caches.passwords.ask(client, site, from, &token.uid).await?)
        }
        (Some(_), None) | (None, _) => None,
    };
    let has_raft_users = !caches.users.of_cluster(site).is_empty();
    Ok(ObservedAuth { token, password, has_raft_users, ..ObservedAuth::default() })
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
