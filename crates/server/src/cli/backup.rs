//! `holdfast backup`: shows and verifies what backups hold, restores a member from them or reverts
//! a living cluster, and orders snapshots that are kept for long.
//!
//! This file has what these commands share: how a history and a moment are chosen.

pub(super) mod access;
pub(super) mod archive;
mod earlier;
mod pins;
pub(super) mod relay;
mod restore;
mod revert;
mod status;
mod verify;

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use backup::reader::{ReadError, Reader, Reading};
use backup::scratch::TemporaryFiles;
use backup_core::choice::{ChoiceError, Selector, choose};
use backup_core::history::Wanted;
use backup_core::listing::Depth;
use backup_core::restore::{Request, Restored};
use clap::{Args, Subcommand};
use ctl::Printer;
use ctl::Progress;
use ctl::arguments::number;
use ctl::failure::note;
use ctl::moment::{Timestamp, Typed};
use ctl::question::ask;
use mvcc::{Revision, Spill};
use settings::Environment;
use store::{History, HistoryId};

use self::access::Access;
use super::member_flags::Repository;

#[derive(Subcommand)]
pub(super) enum Backup {
    /// Store a full backup now, and keep it under a name.
    Create(pins::Create),
    /// Stop keeping a named backup. It then expires like any other backup.
    Release(pins::Release),
    /// Restore a member of a new cluster, to the latest state or a point in time.
    ///
    /// Use this for disaster recovery and point-in-time recovery. Run it once for each member.
    Restore(Box<restore::Restore>),
    /// Roll the keys of a running cluster back to a point in time, with normal writes.
    Revert(Box<revert::Revert>),
    /// List the time ranges and named backups that can be restored.
    Status(Repository),
    /// Test that the latest state can be restored, by reading and checking its files.
    Verify(verify::Verify),
}

impl Backup {
    pub(super) fn run(self, environment: &Environment, out: &mut Printer<'_>) -> Result<u8> {
        let access = || Access::new(relay::named_members(environment));
        match self {
            Backup::Create(create) => pins::create(create, out)?,
            Backup::Release(release) => pins::release(release, out)?,
            Backup::Restore(flags) => restore::run(*flags, access(), out)?,
            Backup::Revert(flags) => revert::run(&flags, out)?,
            Backup::Status(repository) => status::run(&repository.config()?, &access(), out)?,
            Backup::Verify(flags) => return verify::run(&flags, &access(), out),
        }
        Ok(0)
    }
}

// Flags that select a history.
#[derive(Args)]
#[command(next_help_heading = "Lineage")]
pub(super) struct HistoryFlags {
    /// ID of the lineage (one cluster's series of backups) to use, if the repository has several.
    /// `holdfast backup status` shows it in the column HISTORY.
    #[arg(long, value_name = "ID", hide_short_help = true)]
    history: Option<String>,
    /// Use the lineage of the cluster with this ID.
    #[arg(long, value_name = "ID", hide_short_help = true)]
    cluster_id: Option<String>,
}

// Flags that select a moment.
#[derive(Args, Default)]
#[command(next_help_heading = "Point in time")]
pub(super) struct MomentFlags {
    /// Point in time to restore: 2026-12-18T03:00:00Z, a local time like 03:00, or `10m ago`.
    #[arg(long)]
    time: Option<String>,
    /// Revision to restore, instead of a time.
    #[arg(long, value_parser = number)]
    revision: Option<u64>,
    /// Named backup to restore, instead of a time.
    #[arg(long, value_name = "NAME")]
    snapshot: Option<String>,
    /// If the requested state cannot be restored, use the last earlier one that can.
    #[arg(long)]
    accept_loss: bool,
}

// What to read of a repository.
#[derive(Args)]
struct Source {
    #[command(flatten)]
    repository: Repository,
    #[command(flatten)]
    history: HistoryFlags,
    #[command(flatten)]
    moment: MomentFlags,
    /// Directory for temporary files, which hold the values of a large store. Default: beside the
    /// data directory for a restore, $TMPDIR or /tmp for a revert.
    #[arg(long, value_name = "DIR", hide_short_help = true, help_heading = "Temporary files")]
    temp_dir: Option<PathBuf>,
    #[arg(skip)]
    access: Access,
}

/// What to do if temporary files cannot be written.
const TEMP_REMEDY: &str = "give --temp-dir a writable directory with space for all keys";

impl Source {
    async fn list(&self, depth: Depth) -> Result<Reader> {
        self.access.open(&self.repository.config()?, depth).await
    }

    /// Returns where values go: to the directory of the flag, or else to the given files.
    fn spill(&self, default: TemporaryFiles) -> Result<Spill> {
        let given =
            self.temp_dir.as_deref().map(|dir| TemporaryFiles::new(dir, TEMP_REMEDY).checked());
        Ok(given.transpose()?.unwrap_or(default).spill())
    }
}

/// A moment as the flags name it.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Moment {
    Latest,
    Time(Typed),
    Revision(Revision),
    Kept(String),
}

impl Moment {
    fn of(flags: &MomentFlags) -> Result<Moment> {
        // A script whose variable is empty has asked for some moment, not for the latest.
        for (name, value) in [("time", &flags.time), ("snapshot", &flags.snapshot)] {
            ensure!(
                value.as_deref() != Some(""),
                "--{name} is empty: give a value, or leave it out"
            );
        }
        let time = flags.time.clone().unwrap_or_default();
        let name = flags.snapshot.clone().unwrap_or_default();
        Ok(match (time.as_str(), flags.revision.unwrap_or(0), name.as_str()) {
            ("", 0, "") => Moment::Latest,
            ("", revision, "") => Moment::Revision(Revision(revision)),
            (time, 0, "") => Moment::Time(
                Typed::parse_strictly(time).with_context(|| format!("--time `{time}`"))?,
            ),
            ("", 0, _) => Moment::Kept(name),
            (_, _, _) => {
                bail!("--time, --revision and --snapshot exclude each other: give only one of them")
            }
        })
    }
}

/// Returns flags that name the same moment on every machine, in any zone and at any time.
pub(super) fn fixed_flags(history: &HistoryFlags, moment: &MomentFlags) -> Result<String> {
    let mut words = Vec::new();
    match Moment::of(moment)? {
        Moment::Latest => {}
        Moment::Time(typed) => words.push(format!("--time {:.3}", typed.at(Timestamp::now())?)),
        Moment::Revision(revision) => words.push(format!("--revision {revision}")),
        Moment::Kept(name) => words.push(format!("--snapshot {}", ctl::shell_word(&name))),
    }
    let Selector { history, cluster_id } = selector(history)?;
    words.extend(history.map(|id| format!("--history {id}")));
    words.extend(cluster_id.map(|id| format!("--cluster-id {id:x}")));
    if moment.accept_loss {
        words.push("--accept-loss".to_owned());
    }
    Ok(words.join(" "))
}

/// Returns the time of `--time` in milliseconds since 1970, if the present one is `now`.
fn millis_of(typed: Typed, now: u64) -> Result<u64> {
    let time = typed.at(Timestamp::from_millisecond(now.try_into()?)?).context("--time")?;
    time.as_millisecond().try_into().context("--time is before 1970")
}

pub(super) fn selector(flags: &HistoryFlags) -> Result<Selector> {
    let id = |name: &str, text: &Option<String>| {
        let text = text.as_deref().unwrap_or_default();
        let id = (!text.is_empty()).then(|| u64::from_str_radix(text, 16)).transpose();
        id.with_context(|| {
            format!("--{name} is not a hexadecimal number: `holdfast backup status` lists the IDs")
        })
    };
    let history = id("history", &flags.history)?.map(HistoryId);
    Ok(Selector { history, cluster_id: id("cluster-id", &flags.cluster_id)? })
}

/// Makes a reader show its progress until it is dropped.
fn with_progress(mut reader: Reader) -> Reader {
    let progress = Progress::new("Reading backups", 0);
    reader.observe(move |reading| match reading {
        Reading::Planned(bytes) => progress.expect_more(bytes),
        Reading::Received(bytes) if progress.is_begun() => progress.advance(bytes),
        Reading::Received(_) => {}
    });
    reader
}

/// Lists the repository, and restores a moment. Warnings go to the standard error.
async fn restored(
    source: &Source,
    (selector, moment): (Selector, Moment),
    (past, spill): (History, &Spill),
) -> Result<Restored> {
    let reader = with_progress(source.list(selector.depth()).await?);
    let wanted = match moment {
        Moment::Latest => Wanted::Latest,
        Moment::Time(typed) => Wanted::Time(millis_of(typed, reader.now)?),
        Moment::Revision(revision) => Wanted::Revision(revision),
        Moment::Kept(name) => reader.kept(selector, &name).await?,
    };
    let selector = settle(&reader, selector, &wanted)?;
    let accepts_loss = source.moment.accept_loss;
    let request = Request { selector, wanted, accepts_loss, past, spill: Some(spill.clone()) };
    let restored = reader.restore(&request).await?;
    drop(reader);
    restored.warnings.iter().for_each(|warning| warn(warning));
    Ok(restored)
}

/// Asks which history is meant, if there are several and somebody can answer.
fn settle(reader: &Reader, selector: Selector, wanted: &Wanted) -> Result<Selector> {
    let Err(ChoiceError::Several(histories)) = choose(&reader.listing, selector, wanted) else {
        return Ok(selector);
    };
    let lines =
        histories.iter().zip(1..).map(|(history, number)| format!("  {number}: {history}\n"));
    let question =
        format!("The repository has several lineages:\n{}Which one?", lines.collect::<String>());
    let Some(answer) = ask(&question)? else { return Ok(selector) };
    let numbered =
        answer.parse::<usize>().ok().and_then(|number| histories.get(number.checked_sub(1)?));
    let chosen = numbered.or(histories.iter().find(|history| history.id.to_string() == answer));
    let chosen =
        chosen.context("no lineage was chosen: answer with its number, or give --history")?;
    Ok(Selector { history: Some(chosen.id), cluster_id: None })
}

fn warn(warning: &str) {
    note(&format!("warning: {warning}"));
}

/// Returns the URL of the repository, if an error says that it certainly has no backups.
fn empty_url(error: &anyhow::Error) -> Option<&str> {
    match error.downcast_ref()? {
        ReadError::Empty { url, .. } => Some(url),
        ReadError::Failed(_) => None,
    }
}
