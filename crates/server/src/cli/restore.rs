//! `holdfast snapshot restore`: creates the data directory of a member of a new cluster.

use std::path::PathBuf;

use anyhow::{Context, Result};
use backup::scratch::TemporaryFiles;
use clap::{ArgAction, Args};
use ctl::Printer;
use ctl::arguments::{number, switch};
use replica::StorageFormat;
use serde_json::{Value, json};
use settings::{InitialCluster, Url, escaped_path};
use store::History;

use super::output_file::OutputFile;
use crate::bootstrap::{Founders, hash_with_flags};
use crate::import::{HashCheck, read_snapshot};
use crate::start::restoration::{Restoration, Restored};

#[derive(Args)]
pub(super) struct Restore {
    /// The snapshot file.
    file: PathBuf,
    /// Number to add to the revision. It must exceed the number of writes since the snapshot was
    /// taken; otherwise clients of the old cluster mistake new changes for old ones.
    #[arg(long, value_name = "N", value_parser = number, default_value = "1000000000")]
    #[arg(hide_short_help = true)]
    bump_revision: u64,
    #[command(flatten)]
    past: Past,
    /// Accept a snapshot file whose SHA-256 checksum is wrong or missing.
    #[arg(long)]
    skip_hash_check: bool,
    /// Do nothing if --data-dir holds a member already. For start scripts.
    #[arg(long, hide_short_help = true)]
    if_no_data: bool,
    #[command(flatten)]
    output: OutputFile,
    #[command(flatten)]
    cluster: NewCluster,
}

// The flag that ends the history of the old cluster.
#[derive(Args)]
pub(super) struct Past {
    /// Mark all history as compacted, so that watchers of the old cluster get an error and read the
    /// current state.
    #[arg(long, value_name = "BOOL", value_parser = switch, action = ArgAction::Set)]
    #[arg(num_args = 0..=1, require_equals = true, hide_short_help = true)]
    #[arg(default_value = "true", default_missing_value = "true")]
    mark_compacted: bool,
}

impl Past {
    pub(super) fn history(&self) -> History {
        if self.mark_compacted { History::Forgotten } else { History::Kept }
    }
}

#[derive(Args)]
#[command(next_help_heading = "New cluster")]
pub(super) struct NewCluster {
    /// Name of this member, as in --initial-cluster.
    #[arg(long, default_value = "default")]
    name: String,
    /// Data directory to create. Default: NAME.etcd.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Directory for the write-ahead log. Default: inside --data-dir.
    #[arg(long, value_name = "DIR", hide_short_help = true)]
    wal_dir: Option<PathBuf>,
    /// All members of the new cluster, as name=peer-url,name=peer-url. Default: only this member.
    #[arg(long, value_name = "MEMBERS")]
    initial_cluster: Option<String>,
    /// Token from which the member IDs are derived. Give all members the same one.
    #[arg(long, value_name = "TOKEN", default_value = "etcd-cluster", hide_short_help = true)]
    initial_cluster_token: String,
    /// Peer URLs at which the other members reach this one.
    #[arg(long, value_name = "URLS", value_parser = urls, default_value = "http://localhost:2380")]
    initial_advertise_peer_urls: Box<[Url]>,
    /// Format of the data directory: `segments`, or `snapshots` for members that are started with
    /// that --storage-format or run an earlier release.
    #[arg(long, value_name = "FORMAT", value_parser = format, default_value = "segments")]
    #[arg(hide_short_help = true)]
    storage_format: StorageFormat,
}

fn format(text: &str) -> Result<StorageFormat, &'static str> {
    match text {
        "segments" => Ok(StorageFormat::Segments),
        "snapshots" => Ok(StorageFormat::Snapshots),
        _ => Err("expected `segments` or `snapshots`"),
    }
}

pub(super) fn urls(text: &str) -> Result<Box<[Url]>, String> {
    let urls = if text.is_empty() { Ok(Vec::new()) } else { Url::parse_list(text) };
    urls.map(Into::into).map_err(|error| format!("expected {}", error.expected()))
}

impl NewCluster {
    /// Returns the member to create.
    pub(super) fn restoration(&self, passed_over: u64, history: History) -> Result<Restoration> {
        let (name, advertised) = (self.name.clone(), self.initial_advertise_peer_urls.to_vec());
        let initial = match self.initial_cluster.as_deref() {
            None | Some("") => InitialCluster::alone(&name, &advertised),
            Some(text) => InitialCluster::parse(text).context("--initial-cluster")?,
        };
        let token = self.initial_cluster_token.clone();
        Ok(Restoration {
            data_dir: self.data_dir.clone().unwrap_or_else(|| format!("{name}.etcd").into()),
            wal_dir: self.wal_dir.clone(),
            founders: Founders { name, initial, advertised, token },
            passed_over,
            history,
            format: self.storage_format,
        })
    }
}

impl Restore {
    pub(super) fn run(self, out: &mut Printer<'_>) -> Result<()> {
        self.output.redirect(out, |out| self.restore(out))
    }

    fn restore(&self, out: &mut Printer<'_>) -> Result<()> {
        let restoration = self.cluster.restoration(self.bump_revision, self.past.history())?;
        if self.if_no_data && restoration.has_member()? {
            return print_kept(&restoration, out);
        }
        let check = if self.skip_hash_check { HashCheck::Skipped } else { HashCheck::Done };
        let begun = restoration.begin()?;
        let remedy = "a snapshot of this format needs twice its size on the volume of --data-dir";
        let spill = TemporaryFiles::beside(&restoration.data_dir, remedy).spill();
        let mut snapshot = read_snapshot(&self.file, check, spill)?;
        snapshot.hash = hash_with_flags(snapshot.hash, self.bump_revision, self.past.history());
        let restored = restoration.carry_out(begun, snapshot)?;
        print(&restoration, &restored, (String::new(), json!({})), out)
    }
}

/// Says that `--if-no-data` has found a member.
pub(super) fn print_kept(restoration: &Restoration, out: &mut Printer<'_>) -> Result<()> {
    let dir = escaped_path(&restoration.data_dir);
    let why = format!("{dir} holds a member, so nothing is restored");
    Ok(out.either(&why, json!({ "restored": false, "reason": why }))?)
}

/// Describes a restored member, after the lines or with the fields that describe its source.
pub(super) fn print(
    restoration: &Restoration,
    restored: &Restored,
    (mut text, mut json): (String, Value),
    out: &mut Printer<'_>,
) -> Result<()> {
    let Restored { cluster_id, member_id, revision, keys, detached } = *restored;
    if detached > 0 {
        text +=
            &format!("{detached} keys named a lease that does not exist, and no longer have one\n");
    }
    text += &format!(
        "{} holds member {member_id:x} of the new cluster {cluster_id:x}: revision {revision}, \
         {keys} keys",
        escaped_path(&restoration.data_dir),
    );
    for (name, value) in [
        ("restored", json!(true)),
        ("dataDir", json!(restoration.data_dir.to_string_lossy())),
        ("member", json!(format!("{member_id:x}"))),
        ("cluster", json!(format!("{cluster_id:x}"))),
        ("revision", json!(revision)),
        ("keys", json!(keys)),
        ("detachedKeys", json!(detached)),
    ] {
        json[name] = value;
    }
    Ok(out.either(text, json)?)
}
