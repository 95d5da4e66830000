//! `holdfast backup verify`: checks that a cluster could be restored.

use std::io::Write;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::Result;
use backup::verify::{Verified, verify};
use serde_json::json;
use settings::Group;

use super::super::options::{OUTPUT, Options, Output};
use super::super::{block_on, table};
use super::{CLUSTER_ID, REPOSITORY, directory, repository};
use crate::cli::Command;

pub(crate) const COMMAND: Command = Command {
    name: "backup verify",
    arguments: "URL [-o json]",
    summary: "Restore the latest moment in memory, and compare every digest on the way.",
    flags: FLAGS,
    run,
};

const FLAGS: &[Group] = &[REPOSITORY, Group { title: "Cluster", flags: &[CLUSTER_ID] }, OUTPUT];

/// Verifies the backups of a cluster. With JSON as output, the error is part of it.
fn run(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    let began = Instant::now();
    let verified = repository(options).and_then(|repository| {
        block_on(async {
            let directory = directory(&repository, &options.settings().text("cluster-id")).await?;
            Ok((directory.cluster_id, verify(&directory).await?))
        })
    });
    let seconds = began.elapsed().as_secs_f64();
    match (options.output(Output::Simple), verified) {
        (Output::Json, Ok((cluster, verified))) => {
            writeln!(out, "{}", to_json(cluster, &verified, seconds))?;
            Ok(ExitCode::SUCCESS)
        }
        (Output::Json, Err(error)) => {
            writeln!(out, "{}", json!({ "error": format!("{error:#}"), "seconds": seconds }))?;
            Ok(ExitCode::FAILURE)
        }
        (Output::Simple | Output::Table, Ok((cluster, verified))) => {
            writeln!(out, "{}", to_text(cluster, &verified, seconds))?;
            Ok(ExitCode::SUCCESS)
        }
        (Output::Simple | Output::Table, Err(error)) => Err(error),
    }
}

fn to_text(cluster: u64, verified: &Verified, seconds: f64) -> String {
    format!(
        "Cluster {cluster:x} can be restored as of {}, revision {}, with {} keys.\nVerified {} \
         files ({}) since {} in {seconds:.1} s.",
        humantime::format_rfc3339_millis(verified.until),
        verified.revision,
        verified.keys,
        verified.files,
        table::size(verified.bytes),
        humantime::format_rfc3339_millis(verified.from),
    )
}

fn to_json(cluster: u64, verified: &Verified, seconds: f64) -> serde_json::Value {
    json!({
        "cluster": format!("{cluster:x}"),
        "from": humantime::format_rfc3339_millis(verified.from).to_string(),
        "until": humantime::format_rfc3339_millis(verified.until).to_string(),
        "lastRevision": verified.revision.0,
        "keys": verified.keys,
        "files": verified.files,
        "totalSize": verified.bytes,
        "seconds": seconds,
    })
}
