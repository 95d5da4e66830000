//! `holdfast backup revert`: puts the keys of a living cluster back to a moment.
//!
//! It has the steps of `holdfast revert`, but keeps the defaults and the output that scripts and
//! the operator rely on: all keys, no question without a terminal, and warnings for refusals.

use std::fs::File;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use backup_core::clock::text;
use backup_core::history::Point;
use clap::Args;
use ctl::failure::note;
use ctl::past::{Kubernetes, Only, PreparedRevert};
use ctl::question::confirm;
use ctl::{Calling, Client, Printer, block_on};
use serde_json::Value;
use settings::escaped_path;
use undo::{NAMED_MAX, Selection};

use super::{Moment, Source, earlier, warn};

/// Longest JSON in `--output-file`, in bytes. The operator reads it from a pod's status, where
/// Kubernetes cuts it at 4,096 bytes, or less if the pod has more than three containers.
const FILE_BYTES_MAX: usize = 2_000;

#[derive(Args)]
pub(crate) struct Revert {
    /// Revert only keys with this prefix. If it is empty or not given, ALL keys are reverted.
    #[arg(long)]
    prefix: Option<String>,
    #[command(flatten)]
    kubernetes: Kubernetes,
    #[command(flatten)]
    only: Only,
    /// Only show what would change.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation. Without a terminal as input, the command never asks.
    #[arg(long)]
    yes: bool,
    /// ID of the plan that --dry-run printed. If the changes differ now, nothing is written.
    #[arg(long, value_name = "PLAN")]
    expect: Option<String>,
    /// File for the output. Default: `-`, the standard output.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    output_file: Option<PathBuf>,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    calling: Calling,
}

/// Reverts a cluster.
pub(super) fn run(flags: &Revert, out: &mut Printer<'_>) -> Result<()> {
    let (source, moment) = (&flags.source, Moment::of(&flags.source.moment)?);
    ensure!(
        moment != Moment::Latest,
        "give --time, --revision or --snapshot: the point in time to return to"
    );
    let (prefix, namespace) =
        (flags.prefix.clone().unwrap_or_default(), flags.kubernetes.selection()?);
    let is_all = prefix.is_empty() && namespace.is_none();
    let selection = namespace.unwrap_or_else(|| Selection::of_prefixes(vec![prefix.into()]));
    let selection = flags.only.for_revert(selection);
    let expected = flags.expect.as_deref().unwrap_or_default();
    let members = &mut Client::new(flags.calling.clone(), None)?;
    // Before anything is written: the result must not get lost.
    let unwritable = |path: &PathBuf| format!("{} cannot be written", escaped_path(path));
    let create = |path| File::create(&path).with_context(|| unwritable(&path));
    let mut file = flags.output_file.clone().filter(|path| path != "-").map(create).transpose()?;
    let report = block_on(async {
        source.access.set_members(members);
        let earlier = Box::new(earlier::read(source, moment, Some(members)).await?);
        let (point, dir) = (earlier.point.expect("it is of backups"), source.temp_dir.as_deref());
        let mut reverting = PreparedRevert::of_stored(members, earlier, &selection, dir).await?;
        if is_all {
            let text = "the prefix is empty, so this reverts all keys of the whole store";
            reverting.warnings.insert(0, text.to_owned());
        }
        reverting.lines(out).iter().for_each(|line| note(line));
        reverting.warnings.iter().for_each(|warning| warn(warning));
        let is_stale = !expected.is_empty() && expected != reverting.fingerprint();
        let mut report = Report { point, reverting, is_stale, is_written: false };
        if is_stale || flags.dry_run {
            return Ok(report);
        }
        if !flags.yes && expected.is_empty() && !report.reverting.kinds().is_empty() {
            confirm(&format!("{}\nRevert?", report.sentence()))?;
        }
        report.reverting.write(members).await?;
        Ok(Report { is_written: true, ..report })
    })?;
    match &mut file {
        Some(file) => {
            let mut to_file = Printer::new(file);
            to_file.chosen = out.chosen;
            to_file.either(report.text(), report.short_json())?;
        }
        None => out.either(report.text(), report.json(usize::MAX))?,
    }
    ensure!(
        !report.is_stale,
        "nothing was changed: keys were written since the plan {expected}; the plan is {} now",
        report.reverting.fingerprint()
    );
    report.reverting.ensure_complete()
}

/// What was or would be changed.
struct Report {
    point: Point,
    reverting: PreparedRevert,
    /// Whether other changes were expected.
    is_stale: bool,
    is_written: bool,
}

impl Report {
    fn sentence(&self) -> String {
        let [put, deleted, leased] = self.reverting.counts();
        let verb = if self.is_written { "were" } else { "would be" };
        format!(
            "As of {}: {put} keys {verb} put back and {deleted} deleted. {leased} keys with a \
             lease stay as they are.",
            self.point
        )
    }

    fn text(&self) -> String {
        let (mut lines, plan) = (self.sentence(), self.reverting.fingerprint());
        if !self.is_written {
            lines += &format!("\nTo write exactly these changes, give --expect {plan}");
        }
        lines
    }

    /// Returns the JSON with lists of up to `len` keys.
    fn json(&self, len: usize) -> Value {
        let mut json = self.reverting.json(len);
        json["time"] = text(self.point.time).to_string().into();
        (json["revision"], json["stale"]) = (self.point.revision.0.into(), self.is_stale.into());
        json
    }

    /// Returns the JSON with as many keys, and as much of each warning, as fit into the file.
    fn short_json(&self) -> Value {
        let warnings = &self.reverting.warnings;
        let share = FILE_BYTES_MAX / 2 / warnings.len().max(1);
        let short = Vec::from_iter(warnings.iter().map(|warning| {
            let mut kept = warning[..warning.floor_char_boundary(share)].to_owned();
            kept.extend((share < warning.len()).then_some('…'));
            // JSON would double these.
            kept.replace(['"', '\\'], "?")
        }));
        let with = |len| {
            let mut json = self.json(len);
            json["warnings"] = short.clone().into();
            let keys = json["keys"].as_array_mut().into_iter().flatten();
            keys.filter_map(Value::as_object_mut).for_each(|key| drop(key.remove("object")));
            json
        };
        let fits = |json: &Value| json.to_string().len() <= FILE_BYTES_MAX;
        (1..=NAMED_MAX).rev().map(with).find(fits).unwrap_or_else(|| with(0))
    }
}
