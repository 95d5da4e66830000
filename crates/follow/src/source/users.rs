//! Asks the source for all its users and roles.

use std::sync::Arc;

use client::Channel;
use etcd_api::authpb::{self, permission};
use etcd_api::etcdserverpb::auth_client::AuthClient;
use etcd_api::{Refusal, etcdserverpb as api};
use futures_util::{StreamExt, TryStreamExt, stream};
use store::{Listing, Permission, PermissionKind, ROOT};
use tonic::{Response, Status};

/// Number of calls in flight. Each is an entry in etcd's log, and they share its syncs.
const CALLS_MAX: usize = 64;

pub(super) async fn list(mut client: AuthClient<Channel>) -> Result<Listing, Status> {
    let users = client.user_list(api::AuthUserListRequest {}).await?.into_inner().users;
    let roles = client.role_list(api::AuthRoleListRequest {}).await?.into_inner().roles;
    let (for_users, for_roles) = (client.clone(), client);
    let user = move |name: String| {
        let mut client = for_users.clone();
        async move {
            let user = client.user_get(api::AuthUserGetRequest { name: name.clone() }).await;
            let roles = unless_gone(user)?.map(|user| user.roles.into_iter().map(Arc::from));
            Ok::<_, Status>(roles.map(|roles| (Arc::from(name), roles.collect())))
        }
    };
    let role = move |name: String| {
        let mut client = for_roles.clone();
        async move {
            let role = client.role_get(api::AuthRoleGetRequest { role: name.clone() }).await;
            let shown = |all: Vec<authpb::Permission>| match name == ROOT {
                true => Vec::new(),
                false => all.into_iter().filter_map(permission).collect(),
            };
            Ok::<_, Status>(unless_gone(role)?.map(|role| (Arc::from(&*name), shown(role.perm))))
        }
    };
    let users: Vec<_> =
        stream::iter(users).map(user).buffer_unordered(CALLS_MAX).try_collect().await?;
    let roles: Vec<_> =
        stream::iter(roles).map(role).buffer_unordered(CALLS_MAX).try_collect().await?;
    Ok(Listing {
        users: users.into_iter().flatten().collect(),
        roles: roles.into_iter().flatten().collect(),
    })
}

fn unless_gone<T>(answer: Result<Response<T>, Status>) -> Result<Option<T>, Status> {
    let gone = [Refusal::UserNotFound.text(), Refusal::RoleNotFound.text()];
    match answer {
        Err(status) if gone.contains(&status.message()) => Ok(None),
        answer => answer.map(|answer| Some(answer.into_inner())),
    }
}

/// Converts a permission. `None` for an unknown kind, which allows nothing.
fn permission(message: authpb::Permission) -> Option<Permission> {
    let kind = match permission::Type::try_from(message.perm_type).ok()? {
        permission::Type::Read => PermissionKind::Read,
        permission::Type::Write => PermissionKind::Write,
        permission::Type::Readwrite => PermissionKind::ReadWrite,
    };
    Some(Permission { kind, key: message.key, range_end: message.range_end })
}
