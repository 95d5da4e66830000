//! `auth`: turns authentication on and off.

use anyhow::Result;
use clap::Subcommand;
use etcd_api::Refusal;
use etcd_api::etcdserverpb::auth_client::AuthClient;
use etcd_api::etcdserverpb::{
    AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthStatusRequest,
    AuthUserGrantRoleRequest,
};
use tonic::Status;

use crate::client::{Client, rpc};
use crate::output::Printer;
use crate::output::json::Object;

#[derive(Debug, Subcommand)]
pub(super) enum Auth {
    /// Turn authentication on. The user `root` must exist, and gets the role `root`.
    Enable,
    /// Turn authentication off.
    Disable,
    /// Show whether authentication is on.
    Status,
}

impl Auth {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        match self {
            Auth::Enable => {
                let mut done = rpc!(client, Write, AuthClient.auth_enable(AuthEnableRequest {}));
                if is_refused(&done, Refusal::RootRoleNotGranted) {
                    grant_root(client).await?;
                    done = rpc!(client, Write, AuthClient.auth_enable(AuthEnableRequest {}));
                }
                out.either("Authentication Enabled", Object::after(done?.header))?;
            }
            Auth::Disable => {
                let done = rpc!(client, Write, AuthClient.auth_disable(AuthDisableRequest {}))?;
                out.either("Authentication Disabled", Object::after(done.header))?;
            }
            Auth::Status => {
                let status = rpc!(client, Read, AuthClient.auth_status(AuthStatusRequest {}))?;
                let (header, is_on, at) = (status.header, status.enabled, status.auth_revision);
                out.answer(
                    |out| out.line(format!("Authentication Status: {is_on}\nAuthRevision: {at}")),
                    || Object::after(header).value("enabled", is_on).value("authRevision", at),
                    |fields| {
                        fields.header(header).value("Enabled", is_on).value("AuthRevision", at)
                    },
                )?;
            }
        }
        Ok(())
    }
}

async fn grant_root(client: &mut Client) -> Result<()> {
    let added =
        rpc!(client, Write, AuthClient.role_add(AuthRoleAddRequest { name: "root".into() }));
    if !is_refused(&added, Refusal::RoleExists) {
        added?;
    }
    let request = AuthUserGrantRoleRequest { user: "root".into(), role: "root".into() };
    rpc!(client, Write, AuthClient.user_grant_role(request)).map(drop)
}

fn is_refused<T>(result: &Result<T>, refusal: Refusal) -> bool {
    let status = result.as_ref().err().and_then(anyhow::Error::downcast_ref::<Status>);
    status.is_some_and(|status| status.message() == refusal.text())
}
