//! `holdfast snapshot`: saves and describes snapshot files.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Subcommand;
use ctl::failure::note;
use ctl::{Calling, Client, Format, Printer, block_on, receive_snapshot, table};
use etcd_api::holdfast::StateRequest;
use etcd_api::holdfast::admission_client::AdmissionClient;
use mvcc::Spill;
use serde_json::json;
use settings::escaped_path;

use super::restore::Restore;
use crate::cleanup::Cleanup;
use crate::import::{self, HashCheck, read_snapshot};

/// Exit code of a program that SIGPIPE has ended, as a shell reports it.
const PIPE_CLOSED: u8 = 141;

#[derive(Subcommand)]
pub(super) enum Snapshot {
    /// Save a snapshot of a cluster, from the endpoint with the newest data.
    Save {
        /// The file to write, or `-` for the standard output.
        file: PathBuf,
        #[command(flatten)]
        calling: Calling,
    },
    /// Restore a member of a new cluster from a snapshot.
    Restore(Restore),
    /// Verify a snapshot file, and show its revision, number of keys and size.
    Status {
        /// The snapshot file.
        file: PathBuf,
    },
}

impl Snapshot {
    pub(super) fn run(self, out: &mut Printer<'_>) -> Result<u8> {
        match self {
            Snapshot::Save { file, calling } => {
                let name = file.display();
                ensure!(!file.is_dir(), "{name} is a directory: name a file to write");
                let mut client = Client::new(calling, None)?;
                if client.each().len() > 1 {
                    client = block_on(ctl::newest(&client))?;
                    note(&format!("Taking the snapshot from {}.", client.endpoint()));
                }
                let code = match file.as_os_str() == "-" {
                    true => save_to_output(&client, out)?,
                    false => save(&client, &file, out).map(|()| 0)?,
                };
                // The snapshot is saved, whether the member still answers or not.
                if let Ok(Some(cause)) = block_on(quarantine(&client)) {
                    note(&format!("warning: {} reports: {cause}", client.endpoint()));
                }
                return Ok(code);
            }
            Snapshot::Restore(restore) => restore.run(out)?,
            Snapshot::Status { file } => status(&file, out)?,
        }
        Ok(0)
    }
}

/// Returns why the member serves no clients, if it has stopped. A snapshot has only one mark for
/// all causes.
async fn quarantine(client: &Client) -> Result<Option<String>> {
    let (channel, origin) = client.connect().await?;
    let mut admission =
        AdmissionClient::with_origin(channel.limited(client.command_timeout()), origin);
    let comparison = admission.state(StateRequest {}).await?.into_inner().comparison;
    Ok(comparison.filter(|it| it.is_quarantined).map(|it| it.text))
}

/// Saves a snapshot. The file gets its name only when it is complete and on disk.
fn save(client: &Client, path: &Path, out: &mut Printer<'_>) -> Result<()> {
    let part = path.with_added_extension("part");
    let unwritable = |path: &Path| format!("{} cannot be written", path.display());
    client.prepare()?;
    let (mut file, cleanup) = Cleanup::guard(|| {
        let mut options = OpenOptions::new();
        let file = options.create(true).truncate(true).write(true).mode(0o600).open(&part);
        let removed = part.clone();
        Ok((file.with_context(|| unwritable(&part))?, move || drop(fs::remove_file(removed))))
    })?;
    let write = |blob: &[u8]| file.write_all(blob).with_context(|| unwritable(&part));
    let (version, _) = block_on(receive_snapshot(client, write))?;
    file.sync_all().with_context(|| unwritable(&part))?;
    // Verify the file by reading it back.
    let import::Snapshot { state_machine, bytes, .. } =
        read_snapshot(&part, HashCheck::Done, Spill::nowhere())?;
    fs::rename(&part, path).with_context(|| unwritable(path))?;
    cleanup.keep();
    let (revision, keys) = (state_machine.view().revision().0, state_machine.view().sizes().keys);
    let text = format!(
        "Snapshot saved at {}\nServer version {version}, revision {revision}, {keys} keys, {}",
        escaped_path(path),
        table::size(bytes)
    );
    let json = json!({
        "file": path.to_string_lossy(), "version": version, "revision": revision,
        "totalKey": keys, "totalSize": bytes,
    });
    Ok(out.either(text, json)?)
}

/// Writes a snapshot to the standard output.
fn save_to_output(client: &Client, out: &mut Printer<'_>) -> Result<u8> {
    ensure!(
        !out.is_terminal(),
        "a snapshot is binary data: redirect the output, or give a file name"
    );
    let received = block_on(receive_snapshot(client, |blob| {
        out.write_all(blob).and_then(|()| out.flush()).context("the output cannot be written")?;
        ensure!(!out.is_closed(), "nobody reads the output");
        Ok(())
    }));
    if out.is_closed() {
        return Ok(PIPE_CLOSED);
    }
    let (version, bytes) = received?;
    note(&match out.format() == Format::Json {
        true => json!({ "file": "-", "version": version, "totalSize": bytes }).to_string(),
        false => format!("Snapshot written: server version {version}, {}", table::size(bytes)),
    });
    Ok(0)
}

// === Describing ===

/// Describes a snapshot.
fn status(path: &Path, out: &mut Printer<'_>) -> Result<()> {
    let import::Snapshot { state_machine, bytes, .. } =
        read_snapshot(path, HashCheck::IfPresent, Spill::nowhere())?;
    let revision = state_machine.view().revision().0;
    let keys = state_machine.view().sizes().keys;
    let digest = format!("{:016x}", state_machine.digest());
    let version = state_machine.cluster_version().and_then(|version| version.split('+').next());
    let version = version.unwrap_or_default().to_owned();
    match out.format() {
        Format::Json => {
            let described = json!({
                "hash": digest,
                "revision": revision,
                "totalKey": keys,
                "totalSize": bytes,
                "version": version,
            });
            writeln!(out, "{described}")?;
        }
        Format::Table => {
            let row =
                vec![digest, revision.to_string(), keys.to_string(), table::size(bytes), version];
            let headings = ["HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE", "VERSION"];
            out.table(table::print, &headings, &[row])?;
        }
        Format::Simple | Format::Fields => {
            writeln!(out, "{digest}, {revision}, {keys}, {}, {version}", table::size(bytes))?;
        }
    }
    Ok(())
}
