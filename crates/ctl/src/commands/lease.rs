//! `lease`: grants, renews, shows and revokes leases.

use std::io::{self, Write};
use std::time::Duration;

use anyhow::Result;
use clap::Subcommand;
use etcd_api::Refusal;
use etcd_api::etcdserverpb::lease_client::LeaseClient;
use etcd_api::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseLeasesRequest,
    LeaseRevokeRequest, LeaseTimeToLiveRequest,
};
use futures_util::stream;
use serde_json::Value;
use tokio::time::sleep;
use tonic::Status;

use crate::client::retry::Effect;
use crate::client::{Client, PAUSE, is_transient, rpc};
use crate::failure::{BAD_CONNECTION, describe_all, exit, note, with_code};
use crate::output::fields::lease_id;
use crate::output::json::{self, Object, base64};
use crate::output::{Format, Printer};

#[derive(Debug, Subcommand)]
pub(super) enum Lease {
    /// Create a lease.
    Grant {
        /// Its time to live, in seconds.
        ttl: i64,
    },
    /// Revoke a lease, and delete its keys.
    Revoke {
        /// Hexadecimal ID of the lease.
        #[arg(value_parser = parse_id)]
        id: i64,
    },
    /// Show the time that a lease has left.
    Timetolive {
        /// Hexadecimal ID of the lease.
        #[arg(value_parser = parse_id)]
        id: i64,
        /// Also show its keys.
        #[arg(long)]
        keys: bool,
    },
    /// List all leases.
    List,
    /// Keep renewing a lease until you stop the command. Any member that answers is used.
    KeepAlive {
        /// Hexadecimal ID of the lease.
        #[arg(value_parser = parse_id)]
        id: i64,
        /// Renew it once, and exit.
        #[arg(long)]
        once: bool,
    },
}

pub(super) fn parse_id(text: &str) -> Result<i64, &'static str> {
    i64::from_str_radix(text, 16)
        .map_err(|_| "expected a hexadecimal ID, as `holdfast lease list` shows it")
}

impl Lease {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        match self {
            Lease::Grant { ttl } => {
                let request = LeaseGrantRequest { ttl, id: 0 };
                let lease = rpc!(client, Write, LeaseClient.lease_grant(request))?;
                let (header, id, ttl) = (lease.header, lease.id, lease.ttl);
                out.answer(
                    |out| writeln!(out, "lease {} granted with TTL({ttl}s)", lease_id(id)),
                    || {
                        let json = Object::of_header(header).always("ID", id).always("TTL", ttl);
                        json.always("Error", lease.error)
                    },
                    |fields| fields.header(header).lease("ID", id).value("TTL", ttl),
                )?;
            }
            Lease::Revoke { id } => {
                let done =
                    rpc!(client, Write, LeaseClient.lease_revoke(LeaseRevokeRequest { id }))?;
                out.done(done.header, format!("lease {} revoked", lease_id(id)))?;
            }
            Lease::Timetolive { id, keys } => {
                time_to_live(LeaseTimeToLiveRequest { id, keys }, client, out).await?;
            }
            Lease::List => list(client, out).await?,
            Lease::KeepAlive { id, once: true } => {
                let renewed = renew(id, client.command_timeout(), client).await;
                match renewed.map_err(with_code(BAD_CONNECTION))? {
                    renewed if renewed.ttl > 0 => print_renewal(&renewed, out)?,
                    _ => return Err(exit(BAD_CONNECTION, Refusal::LeaseNotFound.text())),
                }
            }
            Lease::KeepAlive { id, once: false } => keep_alive(id, client, out).await?,
        }
        Ok(())
    }
}

async fn time_to_live(
    request: LeaseTimeToLiveRequest,
    client: &mut Client,
    out: &mut Printer<'_>,
) -> Result<()> {
    let lease = rpc!(client, Read, LeaseClient.lease_time_to_live(request))
        .map_err(with_code(BAD_CONNECTION))?;
    let (id, ttl, granted) = (lease_id(lease.id), lease.ttl, lease.granted_ttl);
    let text = format!("lease {id} granted with TTL({granted}s), remaining({ttl}s)");
    let text = match (granted, ttl) {
        (0, -1) => format!("lease {id} already expired").into_bytes(),
        _ if request.keys => {
            [text.as_bytes(), b", attached keys([", &lease.keys.join(&b' '), b"])"].concat()
        }
        _ => text.into_bytes(),
    };
    let keys = (!lease.keys.is_empty()).then(|| Value::from_iter(lease.keys.iter().map(base64)));
    Ok(out.answer(
        |out| out.line(text),
        || {
            let json = Object::of_header(lease.header).always("id", lease.id).always("ttl", ttl);
            json.always("granted-ttl", granted).always("keys", keys)
        },
        |fields| {
            let fields = fields.header(lease.header).lease("ID", lease.id).value("TTL", ttl);
            fields.value("GrantedTTL", granted).texts("Key", &lease.keys)
        },
    )?)
}

async fn list(client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
    let all = rpc!(client, Read, LeaseClient.lease_leases(LeaseLeasesRequest {}))
        .map_err(with_code(BAD_CONNECTION))?;
    let ids = || all.leases.iter().map(|lease| lease.id);
    let leases = json::array(ids().map(|id| Object::default().always("id", id)));
    Ok(out.answer(
        |out| {
            writeln!(out, "found {} leases", all.leases.len())?;
            ids().try_for_each(|id| out.line(lease_id(id)))
        },
        || Object::of_header(all.header).raw("leases", leases),
        |fields| ids().fold(fields.header(all.header), |fields, id| fields.lease("ID", id)),
    )?)
}

/// Renews a lease three times in each time to live, until a member says that it is gone.
async fn keep_alive(id: i64, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
    let mut renewed =
        renew(id, client.command_timeout(), client).await.map_err(with_code(BAD_CONNECTION))?;
    while renewed.ttl > 0 {
        print_renewal(&renewed, out)?;
        if out.is_closed() {
            return Ok(());
        }
        let interval = Duration::from_secs(renewed.ttl.unsigned_abs()) / 3;
        sleep(interval).await;
        // A member that hangs must leave time for the others.
        let (limit, mut has_warned) = (client.command_timeout().min(interval), false);
        renewed = loop {
            match renew(id, limit, client).await {
                Err(error) if is_transient(&error) && has_warned => sleep(PAUSE).await,
                Err(error) if is_transient(&error) => {
                    let why = describe_all(error);
                    note(&format!("warning: the lease is not renewed yet, and may expire: {why}"));
                    has_warned = true;
                }
                renewed => break renewed.map_err(with_code(BAD_CONNECTION))?,
            }
        };
    }
    if out.format() == Format::Simple {
        writeln!(out, "lease {} expired or revoked.", lease_id(id))?;
    }
    Ok(())
}

async fn renew(id: i64, limit: Duration, client: &mut Client) -> Result<LeaseKeepAliveResponse> {
    let send = async |channel, origin| {
        let requests = stream::iter([LeaseKeepAliveRequest { id }]);
        let mut service = LeaseClient::with_origin(channel, origin);
        let answers = service.lease_keep_alive(Effect::Read.request(requests)).await?;
        let answer = answers.into_inner().message().await?;
        answer.ok_or_else(|| Status::unavailable("the member has not renewed the lease"))
    };
    client.call_within(limit, Effect::Read, send).await
}

fn print_renewal(renewed: &LeaseKeepAliveResponse, out: &mut Printer<'_>) -> io::Result<()> {
    let LeaseKeepAliveResponse { header, id, ttl } = *renewed;
    out.answer(
        |out| writeln!(out, "lease {} keepalived with TTL({ttl})", lease_id(id)),
        || Object::of_header(header).always("ID", id).always("TTL", ttl),
        |fields| fields.header(header).lease("ID", id).value("TTL", ttl),
    )
}
