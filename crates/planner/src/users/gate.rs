//! Decides whether the users of a cluster are compared with its `RaftUser`s.

use super::Verdict;
use crate::crd::{
    ConditionStatus, ConditionType, RaftClusterSpec, RaftClusterStatus, UserReason, UsersStatus,
    client_secrets, own_secrets,
};
use crate::decide::{auth, follow};
use crate::observed::{Observed, RootUser, View};

/// What may happen to the users of a cluster.
#[derive(Clone, Debug, PartialEq)]
pub enum Gate {
    /// The cluster has never had a `RaftUser`.
    Unused,
    /// The roles are listed, to find out whether any is managed.
    Count,
    /// Users are compared and changed.
    Open,
    /// Nothing is written to the store or to Secrets.
    Closed(Verdict),
}

/// Returns what may happen to the users of a cluster.
#[must_use]
pub fn gate(spec: &RaftClusterSpec, observed: &Observed) -> Gate {
    let (view, status) = (View::new(spec, observed), &observed.cluster.status);
    let known = status.users.clone().unwrap_or_default();
    match closure(&view) {
        Some(verdict) if observed.auth.has_raft_users => Gate::Closed(verdict),
        Some(_) => Gate::Unused,
        // The status must say so first. Otherwise the next operator would not look for the users of
        // objects that were deleted in between.
        None if known.managed => Gate::Open,
        None if known.cluster_id != status.cluster_id => Gate::Count,
        None => Gate::Unused,
    }
}

fn closure(view: &View<'_>) -> Option<Verdict> {
    let Observed { cluster, auth: observed, .. } = view.observed;
    let (name, root) = (&cluster.name, observed.report.map(|report| report.root));
    let id = view.leader_report().map(|report| report.cluster_id.to_string());
    let (reason, text) = if view.spec.auth.is_none() && observed.token.is_none() {
        (UserReason::NoAuth, no_auth(name))
    } else if view.spec.paused {
        (UserReason::Paused, format!("waiting until RaftCluster {name} is resumed"))
    } else if view.spec.replicas == 0 {
        (UserReason::Hibernated, format!("waiting until RaftCluster {name} is awake"))
    } else if follow::owns_users(view) {
        (UserReason::Following, format!("waiting until RaftCluster {name} is promoted"))
    } else if auth::is_denied(view) {
        (UserReason::Waiting, auth::denial(view))
    } else if root == Some(RootUser::Unsupported) {
        (UserReason::Waiting, format!("waiting until {name} runs version 0.2.0 or later"))
    } else if root.is_none() || id.is_none() || id != cluster.status.cluster_id {
        let compared = cluster.status.users.as_ref().and_then(|users| users.cluster_id.as_ref());
        let is_same = compared.is_some() && compared == cluster.status.cluster_id.as_ref();
        let reason = if is_same { UserReason::NoLeader } else { UserReason::Waiting };
        (reason, format!("waiting for a leader of RaftCluster {name}"))
    } else {
        return None;
    };
    Some(Verdict::new(reason, text))
}

pub(super) fn no_auth(cluster: &str) -> String {
    format!(
        "RaftCluster {cluster} has no spec.auth: add it; `enabled: false` is enough to create \
         users"
    )
}

/// Returns the new `status.users`.
pub(crate) fn cluster_status(view: &View<'_>) -> Option<UsersStatus> {
    let (auth, before) = (&view.observed.auth, &view.observed.cluster.status.users);
    let mut status = auth.comparison.clone().or_else(|| before.clone());
    if auth.has_raft_users || before.as_ref().is_some_and(|before| before.managed) {
        status.get_or_insert_default().managed = true;
    }
    status
}

/// Says that a copy has users that belong to the `RaftUser`s of its original.
pub(crate) fn foreign_warning(status: &RaftClusterStatus) -> Option<String> {
    let foreign = status.users.as_ref()?.foreign;
    (foreign > 0).then(|| {
        format!(
            "the passwords of {foreign} RaftUsers of the original cluster also work in this one"
        )
    })
}

/// Returns whether a restore may have brought back users that are still to be deleted.
pub(crate) fn awaits_comparison(view: &View<'_>, status: &RaftClusterStatus) -> bool {
    let before = &view.observed.cluster.status;
    let compared = status.users.as_ref().and_then(|users| users.cluster_id.as_ref());
    let mut held = before.conditions.iter().filter(|it| it.status == ConditionStatus::True);
    // An operator without RaftUsers may have reported this restore long ago.
    let is_reported = before.cluster_id == status.cluster_id
        && held.any(|it| it.r#type == ConditionType::Restored);
    view.observed.auth.token.is_some() && compared != status.cluster_id.as_ref() && !is_reported
}

/// Returns whether a cluster uses a Secret of this name, which may not exist yet.
#[must_use]
pub fn is_reserved(cluster: &str, spec: &RaftClusterSpec, secret: &str) -> bool {
    let root = spec.auth.as_ref().and_then(|auth| auth.root_password_secret_ref.as_ref());
    let clients = client_secrets(cluster, &spec.clients).into_iter().map(|it| it.name);
    own_secrets(cluster).chain(clients).chain(root.map(|it| it.name.clone())).any(|it| it == secret)
}
