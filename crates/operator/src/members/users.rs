//! Requests about the users and roles of `RaftUser`s.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use etcd_api::authpb::Permission;
use etcd_api::authpb::permission::Type;
use etcd_api::etcdserverpb as api;
use planner::crd::Access;
use planner::users::{Grant, Keys, Login, UserStep};
use tonic::{Code, Response, Status};

use super::auth::{NO_PASSWORD_USER, change};
use super::{CHANGE_LIMIT, Member, within};

// etcd's texts. Their codes have other meanings too.
const NO_USER: &str = "etcdserver: user name not found";
const NO_ROLE: &str = "etcdserver: role name not found";
const WRONG_PASSWORD: &str = "etcdserver: authentication failed, invalid user ID or password";

impl Member {
    /// Returns the names of all roles.
    pub(crate) async fn roles(&self) -> Result<Vec<String>> {
        let request = self.request(api::AuthRoleListRequest {});
        Ok(within(CHANGE_LIMIT, self.auth().role_list(request)).await?.roles)
    }

    /// Returns the names of all users.
    pub(crate) async fn users(&self) -> Result<Vec<String>> {
        let request = self.request(api::AuthUserListRequest {});
        Ok(within(CHANGE_LIMIT, self.auth().user_list(request)).await?.users)
    }

    /// Returns the permissions of a role, if it exists.
    pub(crate) async fn permissions(&self, role: String) -> Result<Option<Vec<Grant>>> {
        let request = self.request(api::AuthRoleGetRequest { role });
        let grant = |found: Permission| {
            let access = match found.perm_type() {
                Type::Read => Access::Read,
                Type::Write => Access::Write,
                Type::Readwrite => Access::ReadWrite,
            };
            (Keys { key: found.key.to_vec(), end: found.range_end.to_vec() }, access)
        };
        let found = unless(NO_ROLE, self.auth().role_get(request)).await?;
        Ok(found.map(|found| found.perm.into_iter().map(grant).collect()))
    }

    /// Returns the roles of a user, if it exists.
    pub(crate) async fn roles_of(&self, name: String) -> Result<Option<BTreeSet<String>>> {
        let request = self.request(api::AuthUserGetRequest { name });
        let found = unless(NO_USER, self.auth().user_get(request)).await?;
        Ok(found.map(|found| found.roles.into_iter().collect()))
    }

    /// Tries a password.
    pub(crate) async fn login(&self, name: String, password: String) -> Result<Login> {
        let request = self.request(api::AuthenticateRequest { name, password });
        let login = async {
            Ok(Response::new(match self.auth().authenticate(request).await {
                Ok(_) => Login::NotRefused,
                Err(status) if status.message() == WRONG_PASSWORD => Login::Refused,
                Err(status) if status.message() == NO_PASSWORD_USER => Login::NoPassword,
                // Authentication is off, or the member issues no tokens.
                Err(status) if status.code() == Code::FailedPrecondition => Login::NotRefused,
                Err(status) if status.message().starts_with("auth: ") => Login::NotRefused,
                Err(status) => return Err(status),
            }))
        };
        within(CHANGE_LIMIT, login).await
    }

    /// Executes a step for a role. `password` is that of the user whom the step names.
    pub(crate) async fn change_users(
        &self,
        step: UserStep,
        role: String,
        password: String,
    ) -> Result<()> {
        let mut auth = self.auth();
        match step {
            UserStep::AddRole => {
                change(auth.role_add(self.request(api::AuthRoleAddRequest { name: role }))).await
            }
            UserStep::DeleteRole => {
                change(auth.role_delete(self.request(api::AuthRoleDeleteRequest { role }))).await
            }
            UserStep::Grant((keys, access)) => {
                let kind = match access {
                    Access::Read => Type::Read,
                    Access::Write => Type::Write,
                    Access::ReadWrite => Type::Readwrite,
                };
                let (key, range_end) = (keys.key.into(), keys.end.into());
                let perm = Some(Permission { perm_type: kind.into(), key, range_end });
                let request = api::AuthRoleGrantPermissionRequest { name: role, perm };
                change(auth.role_grant_permission(self.request(request))).await
            }
            UserStep::Revoke(keys) => {
                let (key, range_end) = (keys.key.into(), keys.end.into());
                let request = api::AuthRoleRevokePermissionRequest { role, key, range_end };
                change(auth.role_revoke_permission(self.request(request))).await
            }
            UserStep::AddUser(name) => {
                let request = api::AuthUserAddRequest { name, password, ..Default::default() };
                change(auth.user_add(self.request(request))).await
            }
            UserStep::DeleteUser(name) => {
                change(auth.user_delete(self.request(api::AuthUserDeleteRequest { name }))).await
            }
            UserStep::SetPassword(name) => {
                let request =
                    api::AuthUserChangePasswordRequest { name, password, ..Default::default() };
                change(auth.user_change_password(self.request(request))).await
            }
            UserStep::GrantRole(user) => {
                let request = api::AuthUserGrantRoleRequest { user, role };
                change(auth.user_grant_role(self.request(request))).await
            }
            UserStep::RevokeRole(name, role) => {
                let request = api::AuthUserRevokeRoleRequest { name, role };
                change(auth.user_revoke_role(self.request(request))).await
            }
            UserStep::WriteSecret(_) => bail!("members do not write Secrets"),
        }
    }
}

/// Waits for an answer. `None` if it is the refusal `absent`.
async fn unless<T>(
    absent: &str,
    answer: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<Option<T>> {
    let answer = async {
        match answer.await {
            Err(status) if status.message() == absent => Ok(Response::new(None)),
            answer => answer.map(|answer| answer.map(Some)),
        }
    };
    within(CHANGE_LIMIT, answer).await
}
