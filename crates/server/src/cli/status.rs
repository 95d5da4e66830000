//! `holdfast status`: shows the status of members.

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{StatusRequest, StatusResponse};
use serde_json::{Value, json};
use settings::escaped;
use tls::CallerTls;
use tokio::time::timeout;
use transport::channel::{Channel, Credentials, Endpoint};

use super::options::{CALLING, Options, Output};
use super::{Command, block_on, table};

pub(super) const COMMAND: Command = Command {
    name: "status",
    arguments: "--endpoints URLS [-w table|json|simple]",
    summary: "Show the status of the members at these URLs.",
    flags: CALLING,
    run,
};

const HEADINGS: [&str; 12] = [
    "ENDPOINT", "ID", "VERSION", "DB SIZE", "IN USE", "LEADER", "LEARNER", "TERM", "INDEX",
    "APPLIED", "REVISION", "ERRORS",
];

/// Asks each member for its status and prints the answers. Fails if a member does not answer.
fn run(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    super::no_words(options)?;
    let endpoints = options.endpoints()?;
    let tls = options.tls(&endpoints)?;
    let credentials = options.credentials()?;
    let timeouts = options.timeouts();
    let answers = block_on(async {
        let mut answers = Vec::new();
        for endpoint in &endpoints {
            let answer = ask(endpoint, tls.as_ref(), &credentials, timeouts).await;
            answers.push((endpoint.text.as_str(), answer));
        }
        Ok(answers)
    })?;
    print(&answers, options.output(Output::Table), out)?;
    let all_answered = answers.iter().all(|(_, answer)| answer.is_ok());
    Ok(if all_answered { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn ask(
    endpoint: &Endpoint,
    tls: Option<&CallerTls>,
    credentials: &Credentials,
    (dial, command): (Duration, Duration),
) -> Result<StatusResponse> {
    let connected = timeout(dial, Channel::connect(endpoint, tls, credentials)).await;
    let (channel, origin) = connected.context("connecting timed out")??;
    let mut client = MaintenanceClient::with_origin(channel, origin);
    let answered = timeout(command, client.status(StatusRequest {})).await;
    Ok(answered.context("the request timed out")??.into_inner())
}

fn print(
    answers: &[(&str, Result<StatusResponse>)],
    output: Output,
    out: &mut dyn Write,
) -> Result<()> {
    match output {
        Output::Json => {
            let all: Vec<Value> =
                answers.iter().map(|(endpoint, answer)| to_json(endpoint, answer)).collect();
            writeln!(out, "{}", Value::from(all))?;
        }
        Output::Table => {
            let rows: Vec<_> = answers.iter().map(|(of, answer)| row(of, answer)).collect();
            table::print(out, &HEADINGS, &rows)?;
        }
        Output::Simple => {
            for (endpoint, answer) in answers {
                writeln!(out, "{}", escaped(&row(endpoint, answer).join(", ")))?;
            }
        }
    }
    Ok(())
}

fn row(endpoint: &str, answer: &Result<StatusResponse>) -> Vec<String> {
    let status = match answer {
        Ok(status) => status,
        Err(error) => {
            let mut row = vec![String::new(); HEADINGS.len()];
            endpoint.clone_into(&mut row[0]);
            row[HEADINGS.len() - 1] = format!("{error:#}");
            return row;
        }
    };
    let header = status.header.unwrap_or_default();
    let bytes = |number: i64| table::size(u64::try_from(number).unwrap_or(0));
    vec![
        endpoint.to_owned(),
        format!("{:x}", header.member_id),
        status.version.clone(),
        bytes(status.db_size),
        bytes(status.db_size_in_use),
        (status.leader == header.member_id).to_string(),
        status.is_learner.to_string(),
        status.raft_term.to_string(),
        status.raft_index.to_string(),
        status.raft_applied_index.to_string(),
        header.revision.to_string(),
        status.errors.join("; "),
    ]
}

/// Returns the JSON of etcdctl's `endpoint status`, or an error if the member did not answer.
fn to_json(endpoint: &str, answer: &Result<StatusResponse>) -> Value {
    match answer {
        Ok(status) => {
            let header = status.header.unwrap_or_default();
            json!({
                "Endpoint": endpoint,
                "Status": {
                    "header": {
                        "cluster_id": header.cluster_id,
                        "member_id": header.member_id,
                        "revision": header.revision,
                        "raft_term": header.raft_term,
                    },
                    "version": status.version,
                    "dbSize": status.db_size,
                    "leader": status.leader,
                    "raftIndex": status.raft_index,
                    "raftTerm": status.raft_term,
                    "raftAppliedIndex": status.raft_applied_index,
                    "errors": status.errors,
                    "dbSizeInUse": status.db_size_in_use,
                    "isLearner": status.is_learner,
                },
            })
        }
        Err(error) => json!({ "Endpoint": endpoint, "Error": format!("{error:#}") }),
    }
}
