//! `auth`: turns authentication on and off.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::Subcommand;
use etcd_api::Refusal;
use etcd_api::authpb::UserAddOptions;
use etcd_api::etcdserverpb::auth_client::AuthClient;
use etcd_api::etcdserverpb::{
    AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthStatusRequest,
    AuthUserAddRequest, AuthUserGrantRoleRequest,
};
use etcd_api::holdfast::CheckRequest;
use etcd_api::holdfast::checks_client::ChecksClient;
use tokio::time::sleep;
use tonic::Status;

use super::keys::Consistency;
use super::member;
use crate::client::{Client, PAUSE, rpc};
use crate::output::Printer;
use crate::output::json::Object;

/// How long `--add-root` waits for the members.
const START_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Subcommand)]
pub(super) enum Auth {
    /// Turn authentication on. The user `root` must exist, and gets the role `root`.
    Enable {
        /// For a new cluster: wait until all members have started, and add the user `root` without
        /// a password. Needs a client certificate with the common name `root`.
        #[arg(long)]
        add_root: bool,
    },
    /// Turn authentication off.
    Disable,
    /// Show whether authentication is on.
    Status,
}

impl Auth {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        match self {
            Auth::Enable { add_root: is_wanted } => {
                if is_wanted {
                    add_root(client).await?;
                }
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

/// Adds `root` without a password, unless that would lock the caller out.
async fn add_root(client: &mut Client) -> Result<()> {
    client.prepare()?;
    let began = Instant::now();
    while let Err(error) = ensure_all_started(client).await {
        if START_MAX < began.elapsed() {
            return Err(error);
        }
        sleep(5 * PAUSE).await;
    }
    let user = rpc!(client, Read, ChecksClient.check(CheckRequest {}))?.user_of_certificate;
    ensure!(
        user == "root",
        "authentication stays off, because nobody could log in afterwards: --add-root needs \
         members with --client-cert-auth, and a --cert with the common name root. To use a \
         password instead, run `holdfast user add root`, and then `holdfast auth enable`"
    );
    let options = Some(UserAddOptions { no_password: true });
    let request = AuthUserAddRequest { name: "root".into(), options, ..Default::default() };
    let added = rpc!(client, Write, AuthClient.user_add(request));
    if is_refused(&added, Refusal::UserExists) { Ok(()) } else { added.map(drop) }
}

async fn ensure_all_started(client: &mut Client) -> Result<()> {
    let members = member::list(client, Consistency::Linearizable).await?.members;
    ensure!(
        members.iter().all(|it| !it.client_ur_ls.is_empty()),
        "not all members have started: see `holdfast status`"
    );
    Ok(())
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
