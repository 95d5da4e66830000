//! `endpoint` and `defrag`: calls to each member.

use std::io::Write;
use std::time::Instant;

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{
    DefragmentRequest, HashKvRequest, HashKvResponse, RangeRequest, StatusRequest, StatusResponse,
};
use futures_util::future::join_all;
use settings::escaped;
use tonic::{Code, Status};

use super::keys::Consistency;
use super::{alarm, member};
use crate::client::retry::Effect;
use crate::client::{Client, rpc};
use crate::failure::{describe_all, note};
use crate::output::fields::Fields;
use crate::output::json::{self, Object};
use crate::output::{Format, Printer};
use crate::table::short_size;

const STATUS_HEADINGS: [&str; 16] = [
    "ENDPOINT",
    "ID",
    "VERSION",
    "STORAGE VERSION",
    "DB SIZE",
    "IN USE",
    "PERCENTAGE NOT IN USE",
    "QUOTA",
    "IS LEADER",
    "IS LEARNER",
    "RAFT TERM",
    "RAFT INDEX",
    "RAFT APPLIED INDEX",
    "ERRORS",
    "DOWNGRADE TARGET VERSION",
    "DOWNGRADE ENABLED",
];

#[derive(Args, Debug)]
pub(super) struct Members {
    /// Call all members of the cluster, not only those in --endpoints.
    #[arg(long)]
    cluster: bool,
}

#[derive(Debug, Subcommand)]
pub(super) enum Endpoint {
    /// Check that each member can serve a read, and has no alarm.
    Health(Members),
    /// Show the status of each member, in the columns of etcdctl.
    Status(Members),
    /// Show a hash of each member's keys and history.
    Hashkv {
        #[command(flatten)]
        members: Members,
        /// Hash up to this revision. Default: the latest.
        #[arg(long, value_name = "REVISION")]
        rev: Option<i64>,
    },
}

impl Endpoint {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<u8> {
        match self {
            Endpoint::Health(members) => health(members.clients(client).await?, out).await,
            Endpoint::Status(members) => {
                let ask = async |one: &mut Client| {
                    rpc!(one, Local, MaintenanceClient.status(StatusRequest {}))
                };
                let (answers, code) = members.ask(client, "get the status of", ask).await?;
                let rows = Vec::from_iter(answers.iter().map(status_row));
                let json = answers.iter().map(|(at, status)| status_json(at, status));
                out.rows((&STATUS_HEADINGS, &rows), json::list(json), |fields| {
                    answers.iter().fold(fields, |fields, (at, one)| status_fields(fields, at, one))
                })?;
                Ok(code)
            }
            Endpoint::Hashkv { members, rev } => {
                let request = HashKvRequest { revision: rev.unwrap_or(0) };
                let ask =
                    async |one: &mut Client| rpc!(one, Local, MaintenanceClient.hash_kv(request));
                let (answers, code) = members.ask(client, "get the hash of", ask).await?;
                print_hashes(&answers, out)?;
                Ok(code)
            }
        }
    }
}

impl Members {
    async fn clients(&self, client: &mut Client) -> Result<Vec<Client>> {
        client.prepare()?;
        if !self.cluster {
            return Ok(client.each());
        }
        let members = member::list(client, Consistency::Serializable).await?.members;
        let started = members.iter().filter(|member| !member.client_ur_ls.is_empty());
        let one = |member: &etcd_api::etcdserverpb::Member| {
            let found = client.of_member(&member.client_ur_ls);
            found.map_err(|error| error.context(format!("cannot call member {}", member.name)))
        };
        started.map(one).collect()
    }

    /// Calls one member after the other, and reports those that fail. Returns the answers by
    /// endpoint, and the exit code.
    async fn ask<T>(
        &self,
        client: &mut Client,
        action: &str,
        call: impl AsyncFn(&mut Client) -> Result<T>,
    ) -> Result<(Vec<(String, T)>, u8)> {
        let (mut answers, mut code) = (Vec::new(), 0);
        for mut one in self.clients(client).await? {
            match call(&mut one).await {
                Ok(answer) => answers.push((one.endpoint().to_owned(), answer)),
                Err(error) => {
                    let (at, why) = (one.endpoint(), describe_all(error));
                    note(&format!("Failed to {action} endpoint {at} ({why})"));
                    code = 1;
                }
            }
        }
        Ok((answers, code))
    }

    pub(super) async fn defragment(
        &self,
        client: &mut Client,
        out: &mut Printer<'_>,
    ) -> Result<u8> {
        let call = async |one: &mut Client| {
            let began = Instant::now();
            rpc!(one, Local, MaintenanceClient.defragment(DefragmentRequest {}))?;
            Ok(format!("{:?}", began.elapsed()))
        };
        let (answers, code) = self.ask(client, "defragment", call).await?;
        if out.format() == Format::Json {
            let one = |(at, took): (String, String)| {
                Object::default().always("endpoint", at).always("took", took)
            };
            writeln!(out, "{}", json::list(answers.into_iter().map(one)))?;
            return Ok(code);
        }
        for (at, took) in answers {
            out.line(format!("Finished defragmenting etcd member[{at}]. took {took}"))?;
        }
        Ok(code)
    }
}

/// The result of a check of health.
struct Health {
    endpoint: String,
    took: String,
    /// Empty if the member is healthy.
    error: String,
}

async fn check(mut client: Client) -> Health {
    let began = Instant::now();
    let request = RangeRequest { key: "health".into(), ..RangeRequest::default() };
    // Without the demand for a leader, a member waits for an election that is under way.
    let read =
        async |channel, origin| KvClient::with_origin(channel, origin).range(request.clone()).await;
    let read = client.call(Effect::Local, read).await;
    let took = format!("{:?}", began.elapsed());
    // A refusal proves as much as an answer.
    let is_denied = |status: &Status| status.code() == Code::PermissionDenied;
    let alarms = match read {
        Err(error) if !error.downcast_ref().is_some_and(is_denied) => Err(error),
        Ok(_) | Err(_) => alarm::list(&mut client).await,
    };
    let error = match alarms {
        Ok(list) if list.alarms.is_empty() => String::new(),
        Ok(list) => list.alarms.iter().fold("Active Alarm(s): ".to_owned(), |text, one| {
            text + one.alarm().as_str_name() + " "
        }),
        Err(error) => describe_all(error),
    };
    Health { endpoint: client.endpoint().to_owned(), took, error }
}

async fn health(clients: Vec<Client>, out: &mut Printer<'_>) -> Result<u8> {
    let all = join_all(clients.into_iter().map(check)).await;
    let json = all.iter().map(|Health { endpoint, took, error }| {
        let json = Object::default().always("endpoint", &**endpoint);
        json.always("health", error.is_empty()).always("took", &**took).value("error", &**error)
    });
    let rows = Vec::from_iter(all.iter().map(|Health { endpoint, took, error }| {
        vec![endpoint.clone(), error.is_empty().to_string(), took.clone(), error.clone()]
    }));
    if out.format() == Format::Simple {
        for Health { endpoint, took, error } in &all {
            match error.is_empty() {
                true => out.line(format!(
                    "{endpoint} is healthy: successfully committed proposal: took = {took}"
                ))?,
                false => {
                    note(&format!("{endpoint} is unhealthy: failed to commit proposal: {error}"))
                }
            }
        }
    } else {
        out.rows((&["ENDPOINT", "HEALTH", "TOOK", "ERROR"], &rows), json::list(json), |fields| {
            all.iter().fold(fields, |fields, Health { endpoint, took, error }| {
                let fields = fields.text("Endpoint", endpoint).value("Health", error.is_empty());
                fields.value("Took", took).value("Error", escaped(error)).end()
            })
        })?;
    }
    ensure!(all.iter().all(|one| one.error.is_empty()), "unhealthy cluster");
    Ok(0)
}

fn status_row((endpoint, status): &(String, StatusResponse)) -> Vec<String> {
    let id = status.header.unwrap_or_default().member_id;
    let size = |bytes: i64| short_size(bytes.unsigned_abs());
    let used = status.db_size_in_use.saturating_mul(100).checked_div(status.db_size);
    let downgrade = status.downgrade_info.clone().unwrap_or_default();
    vec![
        endpoint.clone(),
        format!("{id:x}"),
        status.version.clone(),
        status.storage_version.clone(),
        size(status.db_size),
        size(status.db_size_in_use),
        format!("{}%", 100 - used.unwrap_or(100)),
        size(status.db_size_quota),
        (status.leader == id).to_string(),
        status.is_learner.to_string(),
        status.raft_term.to_string(),
        status.raft_index.to_string(),
        status.raft_applied_index.to_string(),
        status.errors.join(", "),
        downgrade.target_version,
        downgrade.enabled.to_string(),
    ]
}

fn status_json(endpoint: &str, status: &StatusResponse) -> Object {
    let downgrade = status.downgrade_info.as_ref().map(|info| {
        Object::default()
            .value("enabled", info.enabled)
            .value("targetVersion", &*info.target_version)
    });
    let status = Object::after(status.header)
        .value("version", &*status.version)
        .value("dbSize", status.db_size)
        .value("leader", status.leader)
        .value("raftIndex", status.raft_index)
        .value("raftTerm", status.raft_term)
        .value("raftAppliedIndex", status.raft_applied_index)
        .value("errors", &*status.errors)
        .value("dbSizeInUse", status.db_size_in_use)
        .value("isLearner", status.is_learner)
        .value("storageVersion", &*status.storage_version)
        .value("dbSizeQuota", status.db_size_quota)
        .object("downgradeInfo", downgrade);
    Object::default().always("Endpoint", endpoint).raw("Status", status)
}

pub(super) fn status_fields(fields: Fields, endpoint: &str, status: &StatusResponse) -> Fields {
    let downgrade = status.downgrade_info.clone().unwrap_or_default();
    fields
        .header(status.header)
        .text("Version", &status.version)
        .text("StorageVersion", &status.storage_version)
        .value("DBSize", status.db_size)
        .value("DBSizeInUse", status.db_size_in_use)
        .value("DBSizeQuota", status.db_size_quota)
        .value("Leader", status.leader)
        .value("IsLearner", status.is_learner)
        .value("RaftIndex", status.raft_index)
        .value("RaftAppliedIndex", status.raft_applied_index)
        .value("Errors", format!("[{}]", escaped(&status.errors.join(" "))))
        .text("Endpoint", endpoint)
        .text("DowngradeTargetVersion", downgrade.target_version)
        .value("DowngradeEnabled", downgrade.enabled)
        .end()
}

fn print_hashes(answers: &[(String, HashKvResponse)], out: &mut Printer<'_>) -> Result<()> {
    let rows = Vec::from_iter(answers.iter().map(|(endpoint, one)| {
        vec![endpoint.clone(), one.hash.to_string(), one.hash_revision.to_string()]
    }));
    let json = answers.iter().map(|(endpoint, one)| {
        let hash = Object::after(one.header)
            .value("hash", one.hash)
            .value("compact_revision", one.compact_revision)
            .value("hash_revision", one.hash_revision);
        Object::default().always("Endpoint", &**endpoint).raw("HashKV", hash)
    });
    Ok(out.rows((&["ENDPOINT", "HASH", "HASH REVISION"], &rows), json::list(json), |fields| {
        answers.iter().fold(fields, |fields, (endpoint, one)| {
            let fields = fields.header(one.header).text("Endpoint", endpoint);
            fields.value("Hash", one.hash).value("HashRevision", one.hash_revision).end()
        })
    })?)
}
