//! Lets commands of `ctl` read backups or a snapshot file instead of the cluster's history.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use async_trait::async_trait;
use backup::reader::Reader;
use backup_core::choice::{Selector, choose};
use backup_core::clock::{FUTURE_MIN, MINUTE, Millis};
use backup_core::history::Wanted;
use clap::builder::NonEmptyStringValueParser;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, ValueHint, value_parser};
use ctl::Client;
use ctl::moment::Typed;
use ctl::past::{Archive, Extent, Since, Stored, Visit, flag_text};
use etcd_api::mvccpb::KeyValue;
use mvcc::Revision;
use prost::Message;
use settings::REPOSITORY_FLAGS;
use store::Record;
use undo::{Event, Selection};

use super::super::stored::State;
use super::{
    Access, HistoryFlags, Moment, MomentFlags, Repository, Source, earlier, millis_of, selector,
    settle, warn, with_progress,
};
use crate::import::{HashCheck, read_snapshot};

/// The commands that get the flags.
const COMMANDS: [&str; 7] = ["get", "usage", "history", "diff", "undo", "revert", "dump"];

const HEADING: &str = "From backups or a snapshot";

/// A snapshot file of Holdfast or etcd.
struct SnapshotFile {
    path: PathBuf,
    temp_dir: Option<PathBuf>,
}

struct Backups {
    source: Source,
    /// The moment, unless the command names a revision.
    moment: Moment,
    /// Where `history` begins.
    since: Option<Typed>,
    flags: Vec<String>,
}

/// Adds the flags to a command, if it is one that takes them.
pub(in crate::cli) fn with_flags(command: Command) -> Command {
    if !COMMANDS.contains(&command.get_name()) {
        return command;
    }
    let flag = |id, name, help| Arg::new(id).long(name).help(help).help_heading(HEADING);
    let time = |name, help| flag(name, name, help).value_name("TIME").value_parser(Typed::parse);
    let moments = match command.get_name() {
        "history" => vec![time("since", "Show the changes since this time").default_value("1h")],
        "undo" => Vec::new(),
        _ => vec![
            time(
                "time",
                "Point in time: 2026-12-18T03:00:00Z, a local time like 03:00, or `10m ago`",
            ),
            (flag("snapshot", "snapshot", "Named backup to read").value_name("NAME"))
                .value_parser(NonEmptyStringValueParser::new())
                .conflicts_with("time"),
            flag(
                "accept_loss",
                "accept-loss",
                "If the backups lack that state, use the last earlier one",
            )
            .action(ArgAction::SetTrue)
            .hide_short_help(true),
        ],
    };
    let lineage = HistoryFlags::augment_args(Command::new(""));
    let lineage = lineage.get_arguments().map(|flag| flag.clone().help_heading(HEADING));
    let of_backups = moments.into_iter().chain(lineage).chain(Repository::flags());
    // With this hint, an empty value is an error, and not the same as none.
    let file = flag("file_of_snapshot", "snapshot-file", "Read this snapshot of Holdfast or etcd")
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .value_hint(ValueHint::FilePath);
    let dir =
        flag("temp_dir", "temp-dir", "Directory for temporary files. Default: $TMPDIR or /tmp")
            .value_name("DIR")
            .value_parser(value_parser!(PathBuf))
            .hide_short_help(true);
    let lacks_dir = command.get_arguments().all(|own| own.get_id() != dir.get_id());
    let url = flag("url", "backup-url", "Read the backups at this URL").value_name("URL");
    let all = [url].into_iter().chain(of_backups.map(|flag| flag.requires("url")));
    let command = command.next_help_heading(None).arg(file);
    command
        .args(all.map(|flag| flag.conflicts_with("file_of_snapshot")))
        .args(lacks_dir.then_some(dir))
}

/// Returns what the flags of a command name.
pub(in crate::cli) fn chosen(all: &ArgMatches) -> Result<Option<Box<dyn Archive>>> {
    let Some((_, matches)) = all.subcommand().filter(|(name, _)| COMMANDS.contains(name)) else {
        return Ok(None);
    };
    let temp_dir = value(matches, "temp_dir");
    if let Some(path) = value(matches, "file_of_snapshot") {
        return Ok(Some(Box::new(SnapshotFile { path, temp_dir })));
    }
    if !matches.contains_id("url") {
        return Ok(None);
    }
    let accept_loss = value(matches, "accept_loss").unwrap_or(false);
    let source = Source {
        repository: Repository::from_arg_matches(matches)?,
        history: HistoryFlags::from_arg_matches(matches)?,
        moment: MomentFlags { accept_loss, ..MomentFlags::default() },
        temp_dir,
        access: Access::default(),
    };
    let kept = value(matches, "snapshot").map_or(Moment::Latest, Moment::Kept);
    let names = [("url", "backup-url"), ("history", "history"), ("cluster_id", "cluster-id")];
    let flags = (names.into_iter().chain(REPOSITORY_FLAGS.iter().map(|it| (it.name, it.name))))
        .filter(|(id, _)| matches.value_source(id) == Some(ValueSource::CommandLine))
        .filter_map(|(id, name)| Some(flag_text(name, matches.get_raw(id)?.next()?)));
    let moment = value(matches, "time").map_or(kept, Moment::Time);
    let since = value(matches, "since");
    Ok(Some(Box::new(Backups { source, moment, since, flags: flags.collect() })))
}

/// Returns the value of a flag that only some commands have.
fn value<T: Clone + Send + Sync + 'static>(matches: &ArgMatches, id: &str) -> Option<T> {
    matches.try_get_one(id).ok().flatten().cloned()
}

impl SnapshotFile {
    fn read(&self, revision: Option<i64>) -> Result<State> {
        let spill = earlier::spill(self.temp_dir.as_deref())?;
        let snapshot = read_snapshot(&self.path, HashCheck::IfPresent, spill)?;
        State::of_snapshot(snapshot.state_machine.view(), revision)
    }
}

#[async_trait(?Send)]
impl Archive for SnapshotFile {
    fn flags(&self) -> Vec<String> {
        vec![flag_text("snapshot-file", self.path.as_os_str())]
    }

    fn has_moment(&self) -> bool {
        true
    }

    async fn open(&self, revision: Option<i64>, _: Option<&Client>) -> Result<Box<dyn Stored>> {
        Ok(Box::new(self.read(revision)?))
    }

    async fn changes(
        &self,
        selection: &Selection,
        _: Since<'_>,
        visit: Visit<'_>,
    ) -> Result<Extent> {
        self.read(None)?.changes(selection, visit)
    }
}

/// Returns a time before the first change after a revision. The clocks of two leaders may differ.
fn time_before(reader: &Reader, selector: Selector, revision: i64) -> Option<Millis> {
    let history = reader.listing.get(choose(&reader.listing, selector, &Wanted::Latest).ok()?)?;
    let files = history.files();
    let later = files.partition_point(|file| file.last.revision.0.cast_signed() <= revision);
    files[later.checked_sub(1)?..].iter().map(|file| file.time).min()?.checked_sub(MINUTE)
}

#[async_trait(?Send)]
impl Archive for Backups {
    fn flags(&self) -> Vec<String> {
        self.flags.clone()
    }

    fn has_moment(&self) -> bool {
        self.moment != Moment::Latest
    }

    async fn open(&self, revision: Option<i64>, of: Option<&Client>) -> Result<Box<dyn Stored>> {
        ensure!(
            revision.is_none() || !self.has_moment(),
            "--time, --revision and --snapshot exclude each other: give only one of them"
        );
        let revision = revision.map(|revision| Revision(revision.cast_unsigned()));
        let moment = revision.map_or(self.moment.clone(), Moment::Revision);
        Ok(Box::new(earlier::read(&self.source, moment, of).await?))
    }

    async fn connect(&self, members: &Client) {
        self.source.access.set_members(members);
    }

    async fn changes(
        &self,
        selection: &Selection,
        since: Since<'_>,
        visit: Visit<'_>,
    ) -> Result<Extent> {
        let given = match since {
            Since::Flags => selector(&self.source.history)?,
            Since::Revision(_, of) => {
                earlier::own_history(&self.source, of, &Moment::Latest).await?
            }
        };
        let reader = with_progress(self.source.list(given.depth()).await?);
        let since = match since {
            Since::Flags => millis_of(self.since.expect("--since has a default"), reader.now)?,
            Since::Revision(revision, _) => time_before(&reader, given, revision).unwrap_or(0),
        };
        ensure!(since <= reader.now + FUTURE_MIN, "--since is in the future: check the time zone");
        let mut decoded = Ok(());
        let add = |record: &Record, time: Millis| match KeyValue::decode(record.message.clone()) {
            Ok(pair) if !selection.spans().iter().any(|span| span.contains(&pair.key)) => {}
            Ok(KeyValue { ref key, ref value, version, lease, .. }) => {
                let revision = record.change.revision.0.cast_signed();
                visit(Event {
                    revision,
                    key,
                    value,
                    version,
                    is_leased: lease != 0,
                    time: Some(time),
                });
            }
            Err(error) => decoded = Err(error),
        };
        let read = reader.changes(settle(&reader, given, &Wanted::Latest)?, since, add).await?;
        drop(reader);
        decoded.context(
            "a file with changes is damaged: `holdfast backup verify --all` shows which",
        )?;
        read.damage.iter().for_each(|damage| warn(damage));
        if let Some(earlier) = read.predecessor {
            warn(&format!(
                "this lineage began with a restore: for earlier changes, give --history {earlier}"
            ));
        }
        let mut gaps = Vec::new();
        for (first, last) in read.gaps {
            gaps.push((first.0.cast_signed(), last.0.cast_signed()));
            warn(&format!(
                "the backups lack the changes of revisions {first} to {last}, so a revert \
                 to these or later revisions may fail: `holdfast backup status` shows what can be \
                 restored"
            ));
        }
        let [first, last] = [read.first, read.last].map(|(revision, _)| revision.0.cast_signed());
        Ok(Extent { first, last, times: Some([read.first.1, read.last.1]), gaps })
    }
}
