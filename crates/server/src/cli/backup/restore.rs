//! `holdfast backup restore`: creates the data directory of a member of a new cluster.

mod late_member;

use anyhow::Result;
use backup::scratch::TemporaryFiles;
use backup_core::clock::text;
use clap::Args;
use ctl::arguments::number;
use ctl::failure::note;
use ctl::{Printer, block_on};
use serde_json::json;

use super::super::output_file::OutputFile;
use super::super::restore::{NewCluster, Past, print, print_kept};
use super::{Access, Moment, Source, TEMP_REMEDY, empty_url, restored, selector};
use crate::bootstrap::restored_hash;
use crate::import::Snapshot;
use crate::start::restoration::check_room;
use late_member::{Beginning, Member};

#[derive(Args)]
pub(crate) struct Restore {
    /// Minimum number to add to the revision. Clients must never see a revision twice, so more is
    /// added if any lineage in the repository has higher revisions.
    #[arg(long, value_name = "N", value_parser = number, default_value = "1000000000")]
    #[arg(hide_short_help = true)]
    bump_revision: u64,
    #[command(flatten)]
    past: Past,
    /// Do nothing if --data-dir holds a member already. For start scripts.
    #[arg(long)]
    if_no_data: bool,
    /// Do nothing if the repository is readable and has no backups. For start scripts.
    #[arg(long)]
    if_backups_exist: bool,
    #[command(flatten)]
    output: OutputFile,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    cluster: NewCluster,
}

pub(super) fn run(mut flags: Restore, access: Access, out: &mut Printer<'_>) -> Result<()> {
    flags.source.access = access;
    flags.output.redirect(out, |out| restore(&flags, out))
}

fn restore(flags: &Restore, out: &mut Printer<'_>) -> Result<()> {
    let source = &flags.source;
    let (selector, moment) = (selector(&source.history)?, Moment::of(&source.moment)?);
    source.repository.config()?;
    let mut restoration = flags.cluster.restoration(flags.bump_revision, flags.past.history())?;
    if flags.if_no_data && restoration.has_member()? {
        return print_kept(&restoration, out);
    }
    let mut skip = |why: &str| Ok(out.either(why, json!({ "restored": false, "reason": why }))?);
    let begun = restoration.begin()?;
    let is_fixed = matches!(moment, Moment::Kept(_));
    let spill = source.spill(TemporaryFiles::beside(&restoration.data_dir, TEMP_REMEDY))?;
    let kept = (restoration.history, &spill);
    let restored = block_on(restored(source, (selector, moment), kept));
    if let Some(url) = restored.as_ref().err().and_then(empty_url)
        && flags.if_backups_exist
    {
        return skip(&format!("Nothing is restored: there are no backups at {url}"));
    }
    let restored = restored?;
    let member = Member::new(source, &restoration)?;
    let beginning = match flags.if_no_data && !is_fixed {
        true => block_on(member.beginning_in_start_script(restored, &spill))?,
        false => Ok(block_on(member.beginning(restored))?),
    };
    let Beginning { restored, skipped, is_late } = match beginning {
        Ok(beginning) => beginning,
        Err(reason) => return skip(&format!("Nothing is restored: {reason}")),
    };
    let (point, history, head) = (restored.point, restored.history, restored.head);
    let mut lines = format!("As of {point}\nFrom history {history}\n");
    let mut json = json!({
        "time": text(point.time).to_string(), "sourceRevision": point.revision.0,
        "history": history.to_string(),
    });
    if is_late {
        note("The other members already run: do not restore them again.");
    } else if restoration.founders.initial.members().count() > 1 && !is_fixed {
        let moment = match point.is_exact {
            true => format!("--time {}", text(point.time)),
            false => format!("--revision {}", point.revision),
        };
        // The old cluster may still store changes, and `10m ago` moves.
        lines += &format!("Restore the other members with: --history {head} {moment}\n");
        json["flagsForOthers"] = format!("--history {head} {moment}").into();
    }
    check_room(&restored, skipped)?;
    restoration.passed_over = skipped;
    let state_machine = restored.into_state_machine();
    let hash = restored_hash(&state_machine, restoration.passed_over, restoration.history);
    let snapshot = Snapshot { state_machine, hash, bytes: 0, detached: 0 };
    print(&restoration, &restoration.carry_out(begun, snapshot)?, (lines, json), out)
}
