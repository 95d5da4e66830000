//! `holdfast backup restore`: creates the data directory of a member of a new cluster.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use backup::reader::{Audience, Reader};
use backup::scratch::TemporaryFiles;
use backup_core::choice::Selector;
use backup_core::clock::{Millis, SECOND, text};
use backup_core::listing::Depth;
use backup_core::restore::Restored;
use clap::Args;
use ctl::arguments::number;
use ctl::{Printer, block_on};
use mvcc::Spill;
use serde_json::json;
use store::HistoryId;
use tokio::time::sleep;

use super::super::restore::{NewCluster, Past, print, print_kept};
use super::{Moment, Source, TEMP_REMEDY, is_empty, restored, selector, warn};
use crate::bootstrap::{restored_cluster_id, restored_hash};
use crate::import::Snapshot;
use crate::start::restoration::Restoration;

#[derive(Args)]
pub(crate) struct Restore {
    /// Number to add to the revision, at least. Clients must never see a revision twice, so more is
    /// added to old backups.
    #[arg(long, value_name = "N", value_parser = number, default_value = "1000000000")]
    #[arg(hide_short_help = true)]
    bump_revision: u64,
    #[command(flatten)]
    past: Past,
    /// Do nothing if --data-dir holds a member already. For start scripts.
    #[arg(long)]
    if_no_data: bool,
    /// Do nothing if there certainly are no backups. For start scripts.
    #[arg(long)]
    if_backups_exist: bool,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    cluster: NewCluster,
}

/// Time after which a running leader has stored another file, even if nothing has changed.
const SILENCE_MAX: Millis = 70 * SECOND;

pub(super) fn run(flags: &Restore, out: &mut Printer<'_>) -> Result<()> {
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
    let restored = match block_on(restored(source, (selector, moment), kept)) {
        Err(error) if is_empty(&error) && flags.if_backups_exist => {
            return skip(&format!("Nothing is restored: {error}"));
        }
        restored => restored?,
    };
    let restored = match flags.if_no_data && !is_fixed {
        true => block_on(joining(source, &restoration, &spill, restored))?,
        false => Some(restored),
    };
    let Some(restored) = restored else {
        return skip("Nothing is restored: the other members run, and began without data");
    };
    let (point, history, head) = (restored.point, restored.history, restored.head);
    let mut lines = format!("As of {point}\nFrom history {history}\n");
    let mut json = json!({
        "time": text(point.time).to_string(), "sourceRevision": point.revision.0,
        "history": history.to_string(),
    });
    if restoration.founders.initial.members().count() > 1 && !is_fixed {
        let moment = match point.is_exact {
            true => format!("--time {}", text(point.time)),
            false => format!("--revision {}", point.revision),
        };
        // The old cluster may still store changes, and `10m ago` moves.
        lines += &format!("Restore the other members with: --history {head} {moment}\n");
        json["flagsForOthers"] = format!("--history {head} {moment}").into();
    }
    restoration.passed_over = restored.passed_over(restoration.passed_over);
    let state_machine = restored.into_state_machine();
    ensure!(
        point.revision.0.checked_add(restoration.passed_over).is_some(),
        "--bump-revision is too large for revision {}",
        point.revision
    );
    let hash = restored_hash(&state_machine, restoration.passed_over, restoration.history);
    let snapshot = Snapshot { state_machine, hash, bytes: 0, detached: 0 };
    print(&restoration, &restoration.carry_out(begun, snapshot)?, (lines, json), out)
}

/// Returns the state with which a start script must begin. If the other members run already and
/// have stored `found`, that is the state with which they were restored, or none if they were not.
async fn joining(
    source: &Source,
    restoration: &Restoration,
    spill: &Spill,
    found: Restored,
) -> Result<Option<Restored>> {
    let Some(founded) = restoration.running_cluster(&found.state_machine).await? else {
        return Ok(Some(found));
    };
    // The member that listens may just have been restored, like this one.
    if !is_written(source, found.head).await? {
        return Ok(Some(found));
    }
    let (origin, cluster_id) = (found.state_machine.lineage().origin, found.cluster_id);
    drop(found);
    // The others started empty, so this member does too. They refuse it if it has lost its data.
    if founded == cluster_id {
        return Ok(None);
    }
    if let Some(origin) = origin {
        let selector = Selector { history: Some(origin.history), cluster_id: None };
        let moment = Moment::Revision(origin.revision);
        let first = restored(source, (selector, moment), (restoration.history, spill)).await?;
        let passed_over = first.passed_over(restoration.passed_over);
        let mut state = first.state_machine.snapshot().into_state_machine();
        state.descend_from(first.history, first.point.time);
        let hash = restored_hash(&state, passed_over, restoration.history);
        if restored_cluster_id(founded, &hash) == cluster_id {
            return Ok(Some(first));
        }
    }
    bail!(
        "other members of cluster {cluster_id:x} are running, and would refuse a restored one: \
         remove this member from the cluster and add it again, or stop them all"
    )
}

/// Returns whether a leader still adds to a history. Waits until that is clear.
async fn is_written(source: &Source, id: HistoryId) -> Result<bool> {
    let (config, mut first) = (source.repository.config()?, None);
    loop {
        let reader = Reader::open(&config, Depth::Recent, Audience::Command).await?;
        let Some(history) = reader.listing.get(id) else { return Ok(false) };
        let end = history.files().iter().map(|file| file.time).max().unwrap_or(0);
        let (first_end, began) = *first.get_or_insert((end, reader.now));
        if first_end != end || end.min(began) + SILENCE_MAX < reader.now {
            return Ok(first_end != end);
        }
        if began == reader.now {
            warn("waiting for up to 70 s to see whether the cluster of these backups still runs");
        }
        sleep(Duration::from_secs(1)).await;
    }
}
