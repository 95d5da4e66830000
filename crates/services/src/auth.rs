//! The service for users, roles and logins.

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use etcd_api::etcdserverpb::auth_server::Auth;
use etcd_api::{Refusal, authpb, etcdserverpb as api, unknown};
use member::{Capability, refused};
use prost::Message;
use replica::Published;
use store::{AlarmKind, AuthChange, Caller, Command, Permission, PermissionKind, ROOT, SecretKind};
use tonic::{Request, Response, Status};

use crate::admission::{Admission, Learner};
use crate::audit;
use crate::authentication::Sender;
use crate::authentication::secret::with_new_secret;
use crate::call::Method;
use crate::counters::Metrics;

const NAME: &str = "etcdserverpb.Auth";

/// Size of users and roles, in bytes, up to which they can be added in spite of the alarm
/// `NOSPACE`. etcd allows that, and an administrator may need it to make space.
const USERS_BYTES_ALLOWED: usize = 256 << 10;

type Header = Option<api::ResponseHeader>;

/// Manages users and roles, and logs users in.
#[derive(Clone, Debug)]
pub(crate) struct AuthService {
    admission: Admission,
    metrics: Arc<Metrics>,
}

impl AuthService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(admission: Admission, metrics: &Arc<Metrics>) -> AuthService {
        AuthService { admission, metrics: Arc::clone(metrics) }
    }

    fn method(&self, name: &'static str) -> Method {
        Method::new(&self.metrics, NAME, name)
    }

    /// Makes a change, and returns the header of the response.
    async fn change(
        &self,
        request: &Request<impl Message>,
        change: AuthChange,
    ) -> Result<Header, Status> {
        let sender = Sender::of(request);
        audit::note_change(&change);
        self.admission.admit_sized(request).await?;
        self.propose(&sender, change).await
    }

    async fn propose(&self, sender: &Sender, change: AuthChange) -> Result<Header, Status> {
        if !self.admission.handle().await_support(Capability::Users).await {
            return Err(Status::failed_precondition(
                "etcdserver: users and roles can be changed only while all members are connected \
                 and support them, as Holdfast 0.2.0 does",
            ));
        }
        check_space(&self.admission.handle().published(), &change)?;
        let done = self.admission.propose(sender, Command::Auth(change)).await?;
        let header = Some(self.admission.header_of(&done).message());
        done.applied.result.map_err(refused)?;
        Ok(header)
    }

    /// Hashes the password for a change that only administrators may make. So nobody else can keep
    /// the processors busy. Without a password, it takes the hash that the client has `given`.
    async fn hash(&self, sender: &Sender, password: String, given: &str) -> Result<String, Status> {
        let published = self.admission.read_index().await?;
        self.admission.check_admin(&published, sender)?;
        drop(published);
        if password.is_empty() && !given.is_empty() {
            let hash =
                BASE64_STANDARD.decode(given).ok().and_then(|hash| String::from_utf8(hash).ok());
            return hash.filter(|hash| hash.parse::<bcrypt::HashParts>().is_ok()).ok_or_else(|| {
                Status::invalid_argument(
                    "holdfast: hashedPassword is not a bcrypt hash in base64: correct it, or give \
                     the password",
                )
            });
        }
        self.admission.authenticator().hash(password).await.map_err(Status::from)
    }

    /// Returns the current state, for answering a request about users or roles. `is_own` tells
    /// whether the user asks about itself.
    async fn read<T: Sync>(
        &self,
        request: &Request<T>,
        is_own: impl FnOnce(&Published, &str) -> bool,
    ) -> Result<(Arc<Published>, Header), Status> {
        let sender = Sender::of(request);
        self.admission.admit(request.metadata(), Learner::Refuses).await?;
        let published = self.admission.read_index().await?;
        let caller = self.admission.caller(&published.auth, &sender)?;
        let is_own = match &caller {
            Some(Caller::User { name, .. }) => {
                published.auth.user(name).is_some() && is_own(&published, name)
            }
            Some(Caller::Operator) | None => false,
        };
        if !is_own {
            let caller = caller.as_ref().map(Caller::as_ref);
            published.auth.check_admin(caller).map_err(refused)?;
        }
        let header = Some(self.admission.header(&published).message());
        Ok((published, header))
    }
}

/// Refuses to add users, roles, grants and permissions while the cluster is over its quota.
fn check_space(published: &Published, change: &AuthChange) -> Result<(), Refusal> {
    let adds = matches!(
        change,
        AuthChange::UserAdd { .. }
            | AuthChange::UserGrantRole { .. }
            | AuthChange::RoleAdd { .. }
            | AuthChange::RoleGrantPermission { .. }
    );
    let is_full = published.alarms.iter().any(|(_, kind)| *kind == AlarmKind::NoSpace);
    let is_refused = adds && is_full && USERS_BYTES_ALLOWED < published.auth.bytes();
    if is_refused { Err(Refusal::NoSpace) } else { Ok(()) }
}

/// Returns the change that a request to grant a permission asks for.
pub fn grant(request: api::AuthRoleGrantPermissionRequest) -> Result<AuthChange, Status> {
    let api::AuthRoleGrantPermissionRequest { name: role, perm } = request;
    let permission = perm.map(permission).transpose()?;
    Ok(AuthChange::RoleGrantPermission { role, permission })
}

/// Returns the permission in a request.
fn permission(message: authpb::Permission) -> Result<Permission, Status> {
    let authpb::Permission { perm_type, key, range_end } = message;
    let kind = match authpb::permission::Type::try_from(perm_type) {
        Ok(authpb::permission::Type::Read) => PermissionKind::Read,
        Ok(authpb::permission::Type::Write) => PermissionKind::Write,
        Ok(authpb::permission::Type::Readwrite) => PermissionKind::ReadWrite,
        Err(_) => {
            let known = "0 (READ), 1 (WRITE), 2 (READWRITE)";
            return Err(unknown("perm.permType", perm_type, known));
        }
    };
    Ok(Permission { kind, key, range_end })
}

fn message(permission: &Permission) -> authpb::Permission {
    let kind = match permission.kind {
        PermissionKind::Read => authpb::permission::Type::Read,
        PermissionKind::Write => authpb::permission::Type::Write,
        PermissionKind::ReadWrite => authpb::permission::Type::Readwrite,
    };
    let Permission { key, range_end, .. } = permission.clone();
    authpb::Permission { perm_type: kind.into(), key, range_end }
}

/// Returns the permissions that are shown for a role. The role `root` allows everything, whatever
/// was granted to it.
fn permissions(auth: &store::Auth, role: &str) -> Result<Vec<authpb::Permission>, Refusal> {
    let known = auth.role(role).ok_or(Refusal::RoleNotFound)?;
    if role == ROOT {
        return Ok(vec![authpb::Permission {
            perm_type: authpb::permission::Type::Readwrite.into(),
            key: bytes::Bytes::new(),
            range_end: bytes::Bytes::from_static(b"\0"),
        }]);
    }
    Ok(known.permissions.iter().map(message).collect())
}

#[tonic::async_trait]
impl Auth for AuthService {
    async fn auth_enable(
        &self,
        request: Request<api::AuthEnableRequest>,
    ) -> Result<Response<api::AuthEnableResponse>, Status> {
        let work = async {
            let change = with_new_secret(self.admission.handle(), SecretKind::Enabling)?;
            let header = self.change(&request, change).await?;
            Ok(api::AuthEnableResponse { header })
        };
        self.method("AuthEnable").answer(work).await
    }

    async fn auth_disable(
        &self,
        request: Request<api::AuthDisableRequest>,
    ) -> Result<Response<api::AuthDisableResponse>, Status> {
        let work = async {
            let header = self.change(&request, AuthChange::Disable).await?;
            Ok(api::AuthDisableResponse { header })
        };
        self.method("AuthDisable").answer(work).await
    }

    async fn auth_status(
        &self,
        request: Request<api::AuthStatusRequest>,
    ) -> Result<Response<api::AuthStatusResponse>, Status> {
        let work = async {
            let sender = Sender::of(&request);
            let published = self.admission.admit_own(request.metadata(), Learner::Refuses).await?;
            // Everybody may ask, but not with an invalid token.
            self.admission.caller(&published.auth, &sender)?;
            Ok(api::AuthStatusResponse {
                header: Some(self.admission.header(&published).message()),
                enabled: published.auth.is_enabled(),
                auth_revision: published.auth.revision(),
            })
        };
        self.method("AuthStatus").answer(work).await
    }

    async fn authenticate(
        &self,
        request: Request<api::AuthenticateRequest>,
    ) -> Result<Response<api::AuthenticateResponse>, Status> {
        let work = async {
            self.admission.admit_own(request.metadata(), Learner::Refuses).await?;
            let mut published = self.admission.read_index().await?;
            if published.auth.is_enabled() && published.auth.secret().is_empty() {
                // Users that were imported from etcd have no secret for tokens yet.
                let change =
                    Command::Auth(with_new_secret(self.admission.handle(), SecretKind::Filling)?);
                let done = self.admission.handle().propose(change.by(Some(Caller::Operator))).await;
                done.map_err(refused)?.applied.result.map_err(refused)?;
                published = self.admission.read_index().await?;
            }
            let api::AuthenticateRequest { name, password } = request.into_inner();
            audit::note_user(&name);
            let authenticator = self.admission.authenticator();
            let header = Some(self.admission.header(&published).message());
            let auth = published.auth.clone();
            // Logins may queue for long, and an old state keeps all later writes in memory.
            drop(published);
            let token = authenticator.log_in(&auth, &name, password).await?;
            Ok(api::AuthenticateResponse { header, token })
        };
        self.method("Authenticate").answer(work).await
    }

    async fn user_add(
        &self,
        request: Request<api::AuthUserAddRequest>,
    ) -> Result<Response<api::AuthUserAddResponse>, Status> {
        let work = async {
            let sender = Sender::of(&request);
            audit::note_subject(Some(&request.get_ref().name), None);
            self.admission.admit_sized(&request).await?;
            let api::AuthUserAddRequest { name, password, options, hashed_password } =
                request.into_inner();
            let has_password = !options.is_some_and(|options| options.no_password);
            let password_hash = if has_password && !name.is_empty() {
                Some(self.hash(&sender, password, &hashed_password).await?)
            } else {
                None
            };
            let change = AuthChange::UserAdd { name, password_hash };
            let header = self.propose(&sender, change).await?;
            Ok(api::AuthUserAddResponse { header })
        };
        self.method("UserAdd").answer(work).await
    }

    async fn user_get(
        &self,
        request: Request<api::AuthUserGetRequest>,
    ) -> Result<Response<api::AuthUserGetResponse>, Status> {
        let work = async {
            let name = &request.get_ref().name;
            let (published, header) = self.read(&request, |_, own| own == name).await?;
            let user = published.auth.user(name).ok_or(Refusal::UserNotFound)?;
            let roles = user.roles.iter().map(ToString::to_string).collect();
            Ok(api::AuthUserGetResponse { header, roles })
        };
        self.method("UserGet").answer(work).await
    }

    async fn user_list(
        &self,
        request: Request<api::AuthUserListRequest>,
    ) -> Result<Response<api::AuthUserListResponse>, Status> {
        let work = async {
            let (published, header) = self.read(&request, |_, _| false).await?;
            let users = published.auth.users().map(str::to_owned).collect();
            Ok(api::AuthUserListResponse { header, users })
        };
        self.method("UserList").answer(work).await
    }

    async fn user_delete(
        &self,
        request: Request<api::AuthUserDeleteRequest>,
    ) -> Result<Response<api::AuthUserDeleteResponse>, Status> {
        let work = async {
            let name = request.get_ref().name.clone();
            let header = self.change(&request, AuthChange::UserDelete { name }).await?;
            Ok(api::AuthUserDeleteResponse { header })
        };
        self.method("UserDelete").answer(work).await
    }

    async fn user_change_password(
        &self,
        request: Request<api::AuthUserChangePasswordRequest>,
    ) -> Result<Response<api::AuthUserChangePasswordResponse>, Status> {
        let work = async {
            let sender = Sender::of(&request);
            audit::note_subject(Some(&request.get_ref().name), None);
            self.admission.admit_sized(&request).await?;
            let api::AuthUserChangePasswordRequest { name, password, hashed_password } =
                request.into_inner();
            let password_hash = self.hash(&sender, password, &hashed_password).await?;
            let change = AuthChange::UserChangePassword { name, password_hash };
            let header = self.propose(&sender, change).await?;
            Ok(api::AuthUserChangePasswordResponse { header })
        };
        self.method("UserChangePassword").answer(work).await
    }

    async fn user_grant_role(
        &self,
        request: Request<api::AuthUserGrantRoleRequest>,
    ) -> Result<Response<api::AuthUserGrantRoleResponse>, Status> {
        let work = async {
            let api::AuthUserGrantRoleRequest { user, role } = request.get_ref().clone();
            let header = self.change(&request, AuthChange::UserGrantRole { user, role }).await?;
            Ok(api::AuthUserGrantRoleResponse { header })
        };
        self.method("UserGrantRole").answer(work).await
    }

    async fn user_revoke_role(
        &self,
        request: Request<api::AuthUserRevokeRoleRequest>,
    ) -> Result<Response<api::AuthUserRevokeRoleResponse>, Status> {
        let work = async {
            let api::AuthUserRevokeRoleRequest { name: user, role } = request.get_ref().clone();
            let header = self.change(&request, AuthChange::UserRevokeRole { user, role }).await?;
            Ok(api::AuthUserRevokeRoleResponse { header })
        };
        self.method("UserRevokeRole").answer(work).await
    }

    async fn role_add(
        &self,
        request: Request<api::AuthRoleAddRequest>,
    ) -> Result<Response<api::AuthRoleAddResponse>, Status> {
        let work = async {
            let name = request.get_ref().name.clone();
            let header = self.change(&request, AuthChange::RoleAdd { name }).await?;
            Ok(api::AuthRoleAddResponse { header })
        };
        self.method("RoleAdd").answer(work).await
    }

    async fn role_get(
        &self,
        request: Request<api::AuthRoleGetRequest>,
    ) -> Result<Response<api::AuthRoleGetResponse>, Status> {
        let work = async {
            let role = &request.get_ref().role;
            let has_role = |published: &Published, own: &str| {
                published.auth.user(own).is_some_and(|user| user.roles.contains(role.as_str()))
            };
            let (published, header) = self.read(&request, has_role).await?;
            let perm = permissions(&published.auth, role)?;
            Ok(api::AuthRoleGetResponse { header, perm })
        };
        self.method("RoleGet").answer(work).await
    }

    async fn role_list(
        &self,
        request: Request<api::AuthRoleListRequest>,
    ) -> Result<Response<api::AuthRoleListResponse>, Status> {
        let work = async {
            let (published, header) = self.read(&request, |_, _| false).await?;
            let roles = published.auth.roles().map(str::to_owned).collect();
            Ok(api::AuthRoleListResponse { header, roles })
        };
        self.method("RoleList").answer(work).await
    }

    async fn role_delete(
        &self,
        request: Request<api::AuthRoleDeleteRequest>,
    ) -> Result<Response<api::AuthRoleDeleteResponse>, Status> {
        let work = async {
            let name = request.get_ref().role.clone();
            let header = self.change(&request, AuthChange::RoleDelete { name }).await?;
            Ok(api::AuthRoleDeleteResponse { header })
        };
        self.method("RoleDelete").answer(work).await
    }

    async fn role_grant_permission(
        &self,
        request: Request<api::AuthRoleGrantPermissionRequest>,
    ) -> Result<Response<api::AuthRoleGrantPermissionResponse>, Status> {
        let work = async {
            let header = self.change(&request, grant(request.get_ref().clone())?).await?;
            Ok(api::AuthRoleGrantPermissionResponse { header })
        };
        self.method("RoleGrantPermission").answer(work).await
    }

    async fn role_revoke_permission(
        &self,
        request: Request<api::AuthRoleRevokePermissionRequest>,
    ) -> Result<Response<api::AuthRoleRevokePermissionResponse>, Status> {
        let work = async {
            let api::AuthRoleRevokePermissionRequest { role, key, range_end } =
                request.get_ref().clone();
            let change = AuthChange::RoleRevokePermission { role, key, range_end };
            let header = self.change(&request, change).await?;
            Ok(api::AuthRoleRevokePermissionResponse { header })
        };
        self.method("RoleRevokePermission").answer(work).await
    }
}
