//! `holdfast backup`: shows and verifies what backups hold, restores a member from them or reverts
//! a living cluster, and orders snapshots that are kept for long.

pub(super) mod pins;
pub(super) mod revert;
pub(super) mod verify;

use std::io::Write;
use std::process::ExitCode;
use std::time::SystemTime;

use anyhow::{Context, Result, bail, ensure};
use backup::directory::Directory;
use backup::repository::Repository;
use backup::restore::{Moment, Restored, restore};
use mvcc::Revision;
use serde_json::json;
use settings::flag::{Flag, Kind, flag};
use settings::{Group, REPOSITORY_FLAGS, RepositoryConfig};

use super::options::{OUTPUT, Options, Output};
use super::restore::{MARK_COMPACTED, NEW_CLUSTER_FLAGS, print};
use super::{Command, block_on, only_word, table};
use crate::import::Snapshot;
use crate::start::restoration::Restoration;

pub(super) const STATUS: Command = Command {
    name: "backup status",
    arguments: "URL [-w table|json|simple]",
    summary: "Show what the backups in a repository hold.",
    flags: DESCRIBING,
    run: status,
};

pub(super) const RESTORE: Command = Command {
    name: "backup restore",
    arguments: "URL [--time TIME] --data-dir DIR --name NAME --initial-cluster MEMBERS",
    summary: "Restore a member of a new cluster as of any moment.",
    flags: RESTORING,
    run: restore_member,
};

const REPOSITORY: Group = Group { title: "Repository", flags: REPOSITORY_FLAGS };

const DESCRIBING: &[Group] = &[REPOSITORY, OUTPUT];

const RESTORING: &[Group] = &[
    REPOSITORY,
    Group { title: "Restore", flags: RESTORE_FLAGS },
    Group { title: "New cluster", flags: NEW_CLUSTER_FLAGS },
];

const CLUSTER_ID: Flag = flag(
    "cluster-id",
    Kind::Text,
    "",
    "ID of the cluster, as `holdfast backup status` shows it. Needed if there are several.",
);

/// Flags that select a moment.
const MOMENT: [Flag; 2] = [
    flag(
        "time",
        Kind::Text,
        "",
        "Moment to restore, as 2026-12-18T03:00:00Z. Default: the latest.",
    ),
    flag("revision", Kind::Number(0, i64::MAX as u64), "0", "Revision to restore instead."),
];

const RESTORE_FLAGS: &[Flag] = &[
    CLUSTER_ID,
    MOMENT[0],
    MOMENT[1],
    flag(
        "bump-revision",
        Kind::Number(0, i64::MAX as u64),
        "1000000000",
        "Number to add to the revision, at least. Clients must never see a revision twice, so more \
         is added to old backups.",
    ),
    MARK_COMPACTED,
];

const HEADINGS: [&str; 6] =
    ["CLUSTER", "FROM", "UNTIL", "LAST REVISION", "SNAPSHOTS", "TOTAL SIZE"];

fn repository(options: &Options) -> Result<Repository> {
    let url = only_word(options, "the URL of the backups")?;
    let url = url.to_str().context("the URL of the backups is not valid text")?;
    Repository::open(&RepositoryConfig::of(options.settings(), url.to_owned())?)
}

/// Shows what the backups of each cluster hold.
fn status(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    let repository = repository(options)?;
    let rows = block_on(async {
        let mut rows = Vec::new();
        for directory in repository.clusters().await? {
            rows.extend(Described::of(&directory).await?);
        }
        Ok(rows)
    })?;
    match options.output(Output::Table) {
        Output::Json => {
            let objects: Vec<_> = rows.iter().map(Described::json).collect();
            writeln!(out, "{}", json!(objects))?;
        }
        Output::Table => {
            let rows: Vec<_> = rows.iter().map(Described::cells).collect();
            table::print(out, &HEADINGS, &rows)?;
        }
        Output::Simple => {
            for row in rows {
                writeln!(out, "{}", row.cells().join(", "))?;
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The backups of a cluster.
struct Described {
    cluster_id: u64,
    from: SystemTime,
    until: SystemTime,
    last: Revision,
    snapshots: usize,
    bytes: u64,
}

impl Described {
    /// Describes backups; `None` if there are none.
    async fn of(directory: &Directory) -> Result<Option<Described>> {
        let snapshots = directory.snapshots().await?;
        let Some(first) = snapshots.first() else { return Ok(None) };
        let changes = directory.changes_since(first.until).await?;
        let files = || snapshots.iter().chain(&changes);
        let newest = files().max_by_key(|file| (file.until, file.last.revision)).unwrap_or(first);
        Ok(Some(Described {
            cluster_id: directory.cluster_id,
            from: first.until,
            until: newest.until,
            last: newest.last.revision,
            snapshots: snapshots.len(),
            bytes: files().map(|file| file.bytes).sum(),
        }))
    }

    fn cells(&self) -> Vec<String> {
        vec![
            format!("{:x}", self.cluster_id),
            humantime::format_rfc3339_seconds(self.from).to_string(),
            humantime::format_rfc3339_seconds(self.until).to_string(),
            self.last.to_string(),
            self.snapshots.to_string(),
            table::size(self.bytes),
        ]
    }

    fn json(&self) -> serde_json::Value {
        json!({
            "cluster": format!("{:x}", self.cluster_id),
            "from": humantime::format_rfc3339_millis(self.from).to_string(),
            "until": humantime::format_rfc3339_millis(self.until).to_string(),
            "lastRevision": self.last.0,
            "snapshots": self.snapshots,
            "totalSize": self.bytes,
        })
    }
}

/// Returns the moment that the flags select.
fn moment(options: &Options) -> Result<Moment> {
    let settings = options.settings();
    let (time, revision) = (settings.text("time"), settings.number("revision"));
    Ok(match (time.is_empty(), revision) {
        (true, 0) => Moment::Latest,
        (true, revision) => Moment::Revision(Revision(revision)),
        (false, 0) => Moment::Time(humantime::parse_rfc3339_weak(&time).with_context(|| {
            format!("--time {time} is no time: write it as 2026-12-18T03:00:00Z, in UTC")
        })?),
        (false, _) => bail!("--time and --revision name two moments: give one of them"),
    })
}

/// Restores a member.
fn restore_member(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    let settings = options.settings();
    let moment = moment(options)?;
    let repository = repository(options)?;
    let mut restoration = Restoration::of(options)?;
    restoration.check()?;
    let restored = block_on(async {
        let directory = directory(&repository, &settings.text("cluster-id")).await?;
        restore(&directory, moment, restoration.history).await
    })?;
    restoration.passed_over = restored.passed_over(restoration.passed_over);
    let hash = restored.hash(restoration.passed_over);
    let Restored { state_machine, at, .. } = restored;
    writeln!(
        out,
        "As of {}, revision {}",
        humantime::format_rfc3339_millis(at),
        state_machine.view().revision()
    )?;
    let snapshot = Snapshot { state_machine, hash, bytes: 0, detached: 0 };
    print(&restoration, &restoration.carry_out(snapshot)?, out)?;
    Ok(ExitCode::SUCCESS)
}

/// Returns the backups to restore from.
async fn directory(repository: &Repository, id: &str) -> Result<Directory> {
    if !id.is_empty() {
        let id = u64::from_str_radix(id, 16);
        return Ok(repository.directory(id.context("--cluster-id is no hexadecimal number")?));
    }
    let mut found = repository.clusters().await?;
    ensure!(
        found.len() < 2,
        "there are backups of {} clusters: choose one with --cluster-id; `holdfast backup status` \
         lists them",
        found.len()
    );
    found.pop().context("there are no backups")
}
