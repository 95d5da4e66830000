//! `holdfast backup revert`: puts the keys of a living cluster back to a moment.
//!
//! The difference is written as ordinary puts and deletions, so watchers see events, no member
//! restarts, and reverting can itself be reverted. All changes are found first, and only those are
//! written. A key that changes meanwhile is left alone.

mod changes;

use std::fs::File;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use backup::reader::{Audience, Reader};
use backup::scratch::TemporaryFiles;
use backup_core::choice::{self, Selector};
use backup_core::clock::{FUTURE_MIN, Millis, text};
use backup_core::history::Point;
use backup_core::listing::Depth;
use clap::Args;
use ctl::{Calling, Channel, Client, Printer, block_on};
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::holdfast::StateRequest;
use etcd_api::holdfast::admission_client::AdmissionClient;
use http::Uri;
use mvcc::Revision;
use serde_json::json;
use settings::{RepositoryConfig, escaped_path};
use store::{History, HistoryId};
use tokio::time::sleep;
use tonic::Code;

use self::changes::{Changes, Summary};
use super::{Moment, Source, TEMP_REMEDY, ask, restored, selector, warn};

#[derive(Args)]
pub(crate) struct Revert {
    /// Only keys that begin with this. Default: all.
    #[arg(long)]
    prefix: Option<String>,
    /// Only count what would change.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask. Without a terminal, the command never asks.
    #[arg(long)]
    yes: bool,
    /// Plan that --dry-run has printed. If the changes differ now, none is written.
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

/// How long a revert waits for the leader to upload the changes around its moment.
const UPLOAD_MAX: Duration = Duration::from_secs(20);

/// Reverts a cluster.
pub(super) fn run(flags: &Revert, out: &mut Printer<'_>) -> Result<()> {
    let (source, moment) = (&flags.source, Moment::of(&flags.source.moment)?);
    ensure!(
        moment != Moment::Latest,
        "give --time, --revision or --snapshot: the moment to return to"
    );
    let prefix = flags.prefix.clone().unwrap_or_default().into_bytes();
    let expected = flags.expect.as_deref().unwrap_or_default();
    let members = Client::new(flags.calling.clone(), None)?;
    // Before anything is written: the result must not get lost.
    let unwritable = |path: &PathBuf| format!("{} cannot be written", escaped_path(path));
    let create = |path| File::create(&path).with_context(|| unwritable(&path));
    let mut file = flags.output_file.clone().filter(|path| path != "-").map(create).transpose()?;
    let spill =
        source.spill(TemporaryFiles::new(&std::env::temp_dir(), TEMP_REMEDY).or_memory(warn))?;
    let report = block_on(async {
        let selector = own_history(source, &members, &moment).await?;
        let restored = restored(source, (selector, moment), (History::Forgotten, &spill)).await?;
        let (mut client, earlier) = (keys(&members).await?, restored.state_machine.view());
        let found = Changes::find(&mut client, &earlier, &prefix).await?;
        let plan = format!("{:016x}", found.fingerprint()?);
        let is_stale = !expected.is_empty() && expected != plan;
        let (point, summary) = (restored.point, found.summary());
        let report = Report { point, summary, plan, is_stale, is_written: false };
        if is_stale || flags.dry_run {
            return Ok(report);
        }
        if !flags.yes && expected.is_empty() && summary.put + summary.deleted > 0 {
            let answer = ask(&format!("{}\nRevert? [y/N]", report.sentence()))?;
            let is_refused =
                answer.is_some_and(|word| !["y", "yes"].contains(&&*word.to_lowercase()));
            ensure!(!is_refused, "nothing was changed");
        }
        Ok(Report { summary: found.write(&mut client).await?, is_written: true, ..report })
    })?;
    match &mut file {
        Some(file) => {
            let mut to_file = Printer::new(file);
            to_file.chosen = out.chosen;
            report.print(&mut to_file)?;
        }
        None => report.print(out)?,
    }
    ensure!(
        !report.is_stale,
        "nothing was changed: keys were written since the plan {expected}; the plan is {} now",
        report.plan
    );
    ensure!(
        report.summary.changed == 0,
        "{} keys were written meanwhile and are not reverted: run the command again",
        report.summary.changed
    );
    Ok(())
}

/// What was or would be changed.
struct Report {
    point: Point,
    summary: Summary,
    /// Fingerprint of the changes.
    plan: String,
    /// Whether other changes were expected.
    is_stale: bool,
    is_written: bool,
}

impl Report {
    fn sentence(&self) -> String {
        let Summary { put, deleted, leased, .. } = self.summary;
        let verb = if self.is_written { "were" } else { "would be" };
        format!(
            "As of {}: {put} keys {verb} put back and {deleted} deleted. {leased} keys with a \
             lease stay as they are.",
            self.point
        )
    }

    fn print(&self, out: &mut Printer<'_>) -> Result<()> {
        let Summary { put, deleted, leased, changed } = self.summary;
        let json = json!({
            "time": text(self.point.time).to_string(), "revision": self.point.revision.0,
            "dryRun": !self.is_written, "put": put, "deleted": deleted, "leased": leased,
            "changedMeanwhile": changed, "plan": self.plan, "stale": self.is_stale,
        });
        let mut lines = self.sentence();
        if !self.is_written {
            lines += &format!("\nTo write exactly these changes, give --expect {}", self.plan);
        }
        Ok(out.either(lines, json)?)
    }
}

/// Selects the history of the cluster that is reverted, unless the flags name another one.
async fn own_history(source: &Source, members: &Client, moment: &Moment) -> Result<Selector> {
    let (given, config) = (selector(&source.history)?, source.repository.config()?);
    let (channel, origin) = connect(members).await?;
    let state = AdmissionClient::with_origin(channel, origin).state(StateRequest {}).await;
    let state = match state {
        Ok(state) => state.into_inner(),
        Err(_) if given != Selector::default() => return Ok(given),
        Err(status) if status.code() == Code::Unimplemented => {
            bail!("the cluster does not tell its history: give --history")
        }
        Err(status) => return Err(status).context("the cluster does not tell its history"),
    };
    // Without an ID of its own, a cluster continues backups of the first format.
    let id = HistoryId(if state.history == 0 { state.cluster_id } else { state.history });
    if given.history.is_some_and(|other| other != id)
        || given.cluster_id.is_some_and(|other| other != state.cluster_id)
    {
        return Ok(given);
    }
    let reader = Reader::open(&config, Depth::Recent, Audience::Command).await?;
    if reader.listing.histories.is_empty() {
        return Err(reader.empty().await.into());
    }
    let others = reader.listing.histories.iter().map(|one| choice::Summary::of(one).to_string());
    ensure!(
        reader.listing.get(id).is_some(),
        "these are not the backups of cluster {:x} at --endpoints, but of another history: {}; \
         check the URL, or give --history to replace the keys by those of that one",
        state.cluster_id,
        others.collect::<Vec<_>>().join(", ")
    );
    if let Moment::Time(time) = moment
        && !source.moment.accept_loss
    {
        let revision = Revision(u64::try_from(state.revision)?);
        until_stored(&config, id, super::millis_of(*time, reader.now)?, revision).await?;
    }
    Ok(Selector { history: Some(id), cluster_id: None })
}

/// Waits until the backups reach a time, or the cluster's present revision. Otherwise the revert
/// would also undo writes from before that time.
async fn until_stored(
    config: &RepositoryConfig,
    id: HistoryId,
    time: Millis,
    revision: Revision,
) -> Result<()> {
    let began = Instant::now();
    loop {
        let reader = Reader::open(config, Depth::Recent, Audience::Command).await?;
        let history = reader.listing.get(id).context("the backups have just been deleted")?;
        let end = history.lifetime().1;
        // The restore refuses a time in the future.
        if time <= end
            || reader.now + FUTURE_MIN < time
            || revision <= history.newest().last.revision
        {
            return Ok(());
        }
        ensure!(
            began.elapsed() < UPLOAD_MAX,
            "the backups end at {}, and later writes are not stored yet: try again when they are, \
             or set --accept-loss to undo all of them",
            text(end)
        );
        sleep(Duration::from_secs(1)).await;
    }
}

async fn connect(members: &Client) -> Result<(Channel, Uri)> {
    let (channel, origin) = members.connect().await?;
    Ok((channel.limited(members.command_timeout()), origin))
}

async fn keys(members: &Client) -> Result<KvClient<Channel>> {
    let (channel, origin) = connect(members).await?;
    Ok(KvClient::with_origin(channel, origin).max_decoding_message_size(usize::MAX))
}
