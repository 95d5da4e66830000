//! Watches `RaftUser`s. Their rows only show that something has changed.

use std::sync::Arc;

use kube::ResourceExt as _;
use kube::runtime::watcher;
use planner::crd::{REVOKE, RaftUser};

use super::{Row, Scope, Table, follow};

/// What makes a new comparison of users necessary.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct UserRow {
    uid: String,
    /// It also rises when the deletion begins.
    generation: Option<i64>,
    revoked: Option<String>,
}

impl Row<RaftUser> for UserRow {
    fn of(user: &RaftUser) -> Option<UserRow> {
        let revoked = user.annotations().get(REVOKE).cloned();
        Some(UserRow { uid: user.uid()?, generation: user.metadata.generation, revoked })
    }
}

pub(super) fn watch(scope: &Scope) -> Arc<Table<UserRow>> {
    let key = |user: &RaftUser| {
        Some(format!("{}/{}/{}", user.namespace()?, user.spec.cluster, user.name_any()).into())
    };
    let table = follow(scope.api(), watcher::Config::default(), key, scope.notifier());
    // The controller does not wait for the first list, and its clusters may not exist.
    let (listed, notify) = (Arc::clone(&table), scope.notifier());
    tokio::spawn(async move {
        if listed.ready().await.is_ok() {
            listed.keys().iter().for_each(|key| notify(key));
        }
    });
    table
}
