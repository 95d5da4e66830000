//! Requests about users and authentication.

use anyhow::Result;
use etcd_api::authpb::UserAddOptions;
use etcd_api::etcdserverpb::auth_client::AuthClient;
use etcd_api::etcdserverpb::{
    AuthDisableRequest, AuthEnableRequest, AuthStatusRequest, AuthUserAddRequest,
    AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGetRequest,
    AuthUserGrantRoleRequest, AuthenticateRequest,
};
use planner::observed::{AuthReport, RootUser};
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::{ASK_LIMIT, CHANGE_LIMIT, Member, TooEarly, is_denial, within};

/// Name of the user who manages all others, and of the role that allows everything.
const ROOT: &str = "root";

/// etcd's text if a user without password logs in.
pub(super) const NO_PASSWORD_USER: &str =
    "auth: authentication failed, password was given for no password user";

impl Member {
    pub(super) fn auth(&self) -> AuthClient<Channel> {
        AuthClient::new(self.channel.clone())
    }

    /// Returns whether authentication is on, and what the operator may know of the user `root`.
    ///
    /// # Errors
    ///
    /// If the member or a quorum does not answer.
    pub(crate) async fn auth_report(&self) -> Result<AuthReport> {
        let mut client = self.auth();
        let status = client.auth_status(self.request(AuthStatusRequest {}));
        let status = within(ASK_LIMIT, status).await?;
        let (is_enabled, revision) = (status.enabled, status.auth_revision);
        let root = async {
            let request = self.request(AuthUserGetRequest { name: ROOT.to_owned() });
            let found = self.auth().user_get(request).await;
            root_user(is_enabled, found.map(|found| found.into_inner().roles)).map(Response::new)
        };
        Ok(AuthReport { is_enabled, revision, root: within(ASK_LIMIT, root).await? })
    }

    /// Adds the user `root`. Without a password, it needs a client certificate.
    ///
    /// # Errors
    ///
    /// If the cluster refuses, or does not answer.
    pub(crate) async fn add_root(&self, password: Option<&str>) -> Result<()> {
        let request = AuthUserAddRequest {
            name: ROOT.to_owned(),
            password: password.unwrap_or_default().to_owned(),
            options: Some(UserAddOptions { no_password: password.is_none() }),
            ..AuthUserAddRequest::default()
        };
        change(self.auth().user_add(self.request(request))).await
    }

    /// Deletes the user `root`, which is only possible while authentication is off.
    ///
    /// # Errors
    ///
    /// If the cluster refuses, or does not answer.
    pub(crate) async fn delete_root(&self) -> Result<()> {
        let request = self.request(AuthUserDeleteRequest { name: ROOT.to_owned() });
        change(self.auth().user_delete(request)).await
    }

    /// Changes the password of the user `root`, and logs in with it. Returns whether the user now
    /// has that password: users who were added without one never get one.
    ///
    /// # Errors
    ///
    /// If the cluster refuses, or does not answer.
    pub(crate) async fn change_root_password(&self, password: &str) -> Result<bool> {
        let request = AuthUserChangePasswordRequest {
            name: ROOT.to_owned(),
            password: password.to_owned(),
            ..AuthUserChangePasswordRequest::default()
        };
        change(self.auth().user_change_password(self.request(request))).await?;
        let login = AuthenticateRequest { name: ROOT.to_owned(), password: password.to_owned() };
        let mut client = self.auth();
        let login = async {
            match client.authenticate(self.request(login)).await {
                Ok(_) => Ok(Response::new(true)),
                Err(status) if status.code() == Code::Unavailable => Err(status),
                // Other refusals do not concern the password: the member may issue no tokens.
                Err(status) => Ok(Response::new(status.message() != NO_PASSWORD_USER)),
            }
        };
        within(CHANGE_LIMIT, login).await
    }

    /// Grants the role `root` to the user `root`.
    ///
    /// # Errors
    ///
    /// If the cluster refuses, or does not answer.
    pub(crate) async fn grant_root(&self) -> Result<()> {
        let request = AuthUserGrantRoleRequest { user: ROOT.to_owned(), role: ROOT.to_owned() };
        change(self.auth().user_grant_role(self.request(request))).await
    }

    /// Turns authentication on.
    ///
    /// # Errors
    ///
    /// If the cluster refuses, or does not answer.
    pub(crate) async fn enable_auth(&self) -> Result<()> {
        change(self.auth().auth_enable(self.request(AuthEnableRequest {}))).await
    }

    /// Turns authentication off.
    ///
    /// # Errors
    ///
    /// If the cluster refuses, or does not answer.
    pub(crate) async fn disable_auth(&self) -> Result<()> {
        change(self.auth().auth_disable(self.request(AuthDisableRequest {}))).await
    }
}

/// Interprets the answer to a request for the roles of the user `root`. While authentication is on,
/// that user always exists.
fn root_user(is_enabled: bool, roles: Result<Vec<String>, Status>) -> Result<RootUser, Status> {
    match roles {
        Ok(roles) if roles.iter().any(|role| role == ROOT) => Ok(RootUser::Administrator),
        Ok(_) => Ok(RootUser::Ordinary),
        Err(status) if is_denial(&status) => Ok(RootUser::Hidden),
        Err(status) if status.code() == Code::Unimplemented => Ok(RootUser::Unsupported),
        // Either the user `root` does not exist, or the user in the operator's certificate.
        Err(status) if status.code() == Code::FailedPrecondition => {
            Ok(if is_enabled { RootUser::Hidden } else { RootUser::Absent })
        }
        Err(status) => Err(status),
    }
}

/// Waits for the answer to a change.
pub(super) async fn change<T>(
    answer: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<()> {
    let answer = async {
        match answer.await {
            Ok(_) => Ok(Response::new(Ok(()))),
            // Members that have not connected since the leader started count as old ones.
            Err(status) if status.code() == Code::FailedPrecondition => {
                Ok(Response::new(Err(TooEarly(status.message().to_owned()))))
            }
            Err(status) => Err(status),
        }
    };
    Ok(within(CHANGE_LIMIT, answer).await??)
}

#[cfg(test)]
mod tests {
    use planner::observed::MemberId;

    use super::*;
    use crate::fake_member::{Answer, start};

    #[tokio::test]
    async fn token_goes_with_every_request() {
        let (member, recorded) = start(Some("t0ken"), |_| Ok(&[])).await;
        member.state().await.unwrap();
        member.status().await.unwrap();
        member.list().await.unwrap();
        member.list_known().await.unwrap();
        member.form(String::new(), Default::default(), None).await.unwrap();
        member.add_learner(String::new()).await.unwrap();
        member.promote(MemberId(1)).await.unwrap();
        member.remove(MemberId(1)).await.unwrap();
        member.transfer(MemberId(1)).await.unwrap();
        member.auth_report().await.unwrap();
        member.add_root(None).await.unwrap();
        member.delete_root().await.unwrap();
        member.change_root_password("secret").await.unwrap();
        member.grant_root().await.unwrap();
        member.enable_auth().await.unwrap();
        member.disable_auth().await.unwrap();
        let requests = std::mem::take(&mut *recorded.lock());
        assert_eq!(requests.len(), 18, "{requests:?}");
        let is_shown = |(_, token): &(_, Option<String>)| token.as_deref() == Some("t0ken");
        assert!(requests.iter().all(is_shown), "{requests:?}");

        member.without_token().state().await.unwrap();
        assert_eq!(*recorded.lock(), [("State".to_owned(), None)]);
    }

    #[tokio::test]
    async fn answers_tell_whether_the_operator_has_rights() {
        // Field 2 of each message: whether authentication is on, and the name of a role.
        const ON: Answer = Ok(&[0x10, 1]);
        const OFF: Answer = Ok(&[]);
        let unknown: Answer = Err((Code::FailedPrecondition, "etcdserver: user name not found"));
        for (status, user, root) in [
            (OFF, Err((Code::Unimplemented, "")), Some(RootUser::Unsupported)),
            (OFF, unknown, Some(RootUser::Absent)),
            (OFF, Ok(&[][..]), Some(RootUser::Ordinary)),
            (ON, Ok(b"\x12\x04root"), Some(RootUser::Administrator)),
            (ON, unknown, Some(RootUser::Hidden)),
            (ON, Err((Code::PermissionDenied, "")), Some(RootUser::Hidden)),
            (ON, Err((Code::Unauthenticated, "")), Some(RootUser::Hidden)),
            (
                ON,
                Err((Code::InvalidArgument, "etcdserver: user name is empty")),
                Some(RootUser::Hidden),
            ),
            (ON, Err((Code::Unavailable, "etcdserver: no leader")), None),
        ] {
            let answer = move |method: &str| if method == "AuthStatus" { status } else { user };
            let (member, _) = start(None, answer).await;
            let report = member.auth_report().await.ok();
            assert_eq!(report.map(|report| report.root), root, "{user:?}");
            assert!(report.is_none_or(|report| report.is_enabled == (status == ON)));
        }
    }

    #[tokio::test]
    async fn user_without_password_is_noticed() {
        let of = async |login: Answer| {
            let answer = move |method: &str| match method {
                "Authenticate" => login,
                _ => Ok(&[][..]),
            };
            let (member, _) = start(None, answer).await;
            member.change_root_password("secret").await.ok()
        };
        assert_eq!(of(Ok(&[])).await, Some(true));
        assert_eq!(of(Err((Code::Unknown, NO_PASSWORD_USER))).await, Some(false));
        assert_eq!(of(Err((Code::Unknown, "auth: no key to sign with"))).await, Some(true));
        assert_eq!(of(Err((Code::Unavailable, ""))).await, None, "it is tried again");
    }

    #[tokio::test]
    async fn members_that_have_not_connected_are_waited_for() {
        let (member, _) = start(None, |_| Err((Code::FailedPrecondition, "old member"))).await;
        let error = member.enable_auth().await.unwrap_err();
        assert!(error.is::<TooEarly>(), "{error:#}");
    }
}
