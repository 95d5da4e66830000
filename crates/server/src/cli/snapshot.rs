//! `holdfast snapshot save` and `status`.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use etcd_api::etcdserverpb::SnapshotRequest;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use serde_json::json;
use settings::escaped_path;
use tokio::time::timeout;

use super::options::{CALLING, Options, Output, PRINTING};
use super::{Command, block_on, only_word, table};
use crate::import::{HashCheck, Snapshot, read_snapshot};

pub(super) const SAVE: Command = Command {
    name: "snapshot save",
    arguments: "FILE --endpoints URL",
    summary: "Save a snapshot of a cluster, taken from one of its members.",
    flags: CALLING,
    run: save,
};

pub(super) const STATUS: Command = Command {
    name: "snapshot status",
    arguments: "FILE [-w table|json|simple]",
    summary: "Verify and describe a snapshot.",
    flags: PRINTING,
    run: status,
};

/// Saves a snapshot. The file gets its name only when it is complete and on disk.
fn save(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    let path = PathBuf::from(only_word(options, "the file to write")?);
    ensure!(!path.is_dir(), "{} is a directory: name a file to write", path.display());
    let mut part = path.clone().into_os_string();
    part.push(".part");
    let part = PathBuf::from(part);
    let saved = block_on(receive(options, &part)).and_then(|version| {
        // Verify the file by reading it back.
        let snapshot = read_snapshot(&part, HashCheck::Done)?;
        fs::rename(&part, &path)
            .with_context(|| format!("{} cannot be written", path.display()))?;
        Ok((version, snapshot))
    });
    let (version, snapshot) = match saved {
        Ok(saved) => saved,
        Err(error) => {
            // The file may not exist.
            drop(fs::remove_file(&part));
            return Err(error);
        }
    };
    writeln!(out, "Snapshot saved at {}", escaped_path(&path))?;
    writeln!(
        out,
        "Server version {version}, revision {}, {} keys, {}",
        snapshot.state_machine.view().revision(),
        snapshot.state_machine.view().sizes().keys,
        table::size(snapshot.bytes)
    )?;
    Ok(ExitCode::SUCCESS)
}

/// Writes the snapshot that a member sends to a file. Returns the member's version.
async fn receive(options: &Options, path: &Path) -> Result<String> {
    let endpoints = options.endpoints()?;
    let [endpoint] = endpoints.as_slice() else {
        bail!(
            "--endpoints holds {} URLs: name only one member to take the snapshot from",
            endpoints.len()
        );
    };
    let (_, wait) = options.timeouts();
    let (channel, origin) = options.connect(endpoint).await?;
    let mut client = MaintenanceClient::with_origin(channel.limited(wait), origin);
    let unwritable = || format!("{} cannot be written", path.display());
    let mut file = OpenOptions::new()
        .create(true)
        .truncate(true)
        .write(true)
        .mode(0o600)
        .open(path)
        .with_context(unwritable)?;
    let mut parts = client.snapshot(SnapshotRequest {}).await?.into_inner();
    let mut version = String::new();
    loop {
        let part = timeout(wait, parts.message()).await;
        let Some(part) = part.context("receiving the snapshot timed out")?? else { break };
        file.write_all(&part.blob).with_context(unwritable)?;
        version = part.version;
    }
    file.sync_all().with_context(unwritable)?;
    Ok(version)
}

// === Describing ===

/// Describes a snapshot.
fn status(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    let path = Path::new(only_word(options, "a snapshot file")?);
    let Snapshot { state_machine, bytes, .. } = read_snapshot(path, HashCheck::IfPresent)?;
    let revision = state_machine.view().revision().0;
    let keys = state_machine.view().sizes().keys;
    let digest = format!("{:016x}", state_machine.digest());
    let version = state_machine.cluster_version().and_then(|version| version.split('+').next());
    let version = version.unwrap_or_default().to_owned();
    match options.output(Output::Simple) {
        Output::Json => {
            let described = json!({
                "hash": digest,
                "revision": revision,
                "totalKey": keys,
                "totalSize": bytes,
                "version": version,
            });
            writeln!(out, "{described}")?;
        }
        Output::Table => {
            let row =
                vec![digest, revision.to_string(), keys.to_string(), table::size(bytes), version];
            let headings = ["HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE", "VERSION"];
            table::print(out, &headings, &[row])?;
        }
        Output::Simple => {
            writeln!(out, "{digest}, {revision}, {keys}, {}, {version}", table::size(bytes))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}
