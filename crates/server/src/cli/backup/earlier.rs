//! Restores a moment of the backups into temporary files, for commands that only read it.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use backup::scratch::TemporaryFiles;
use backup_core::choice::{self, Selector};
use backup_core::clock::{FUTURE_MIN, Millis, text};
use backup_core::listing::Depth;
use ctl::Client;
use etcd_api::holdfast::StateRequest;
use etcd_api::holdfast::admission_client::AdmissionClient;
use mvcc::{Revision, Spill};
use store::{History, HistoryId};
use tokio::time::sleep;
use tonic::Code;

use super::super::stored::State;
use super::{Moment, Source, TEMP_REMEDY, restored, selector, warn};

/// How long a command waits for the leader to upload the changes around its moment.
const UPLOAD_MAX: Duration = Duration::from_secs(20);

/// Returns where values go: to the directory of `--temp-dir`, or else to that of the system.
pub(super) fn spill(given: Option<&Path>) -> Result<Spill> {
    Ok(match given {
        Some(dir) => TemporaryFiles::new(dir, TEMP_REMEDY).checked()?.spill(),
        None => TemporaryFiles::new(&std::env::temp_dir(), TEMP_REMEDY).or_memory(warn).spill(),
    })
}

/// Reads a moment. If it is to be compared with a cluster, the backups must be that cluster's.
pub(super) async fn read(source: &Source, moment: Moment, of: Option<&Client>) -> Result<State> {
    let spill = spill(source.temp_dir.as_deref())?;
    let selector = match of {
        Some(members) => own_history(source, members, &moment).await?,
        None => selector(&source.history)?,
    };
    let restored = restored(source, (selector, moment), (History::Forgotten, &spill)).await?;
    let (view, point) = (restored.state_machine.view(), restored.point);
    Ok(State { view, revision: point.revision, point: Some(point) })
}

/// Selects the history of the cluster that is reverted, unless the flags name another one.
pub(super) async fn own_history(
    source: &Source,
    members: &Client,
    moment: &Moment,
) -> Result<Selector> {
    let given = selector(&source.history)?;
    let (channel, origin) = members.connect().await?;
    let channel = channel.limited(members.command_timeout());
    let state = AdmissionClient::with_origin(channel, origin).state(StateRequest {}).await;
    let state = match state {
        Ok(state) => state.into_inner(),
        Err(_) if given != Selector::default() => return Ok(given),
        Err(status) if status.code() == Code::Unimplemented => {
            bail!(
                "the cluster does not report its lineage: give --history, with an ID from \
                   `holdfast backup status`"
            )
        }
        Err(status) => return Err(status).context("the cluster cannot be asked for its lineage"),
    };
    // Without an ID of its own, a cluster continues backups of the first format.
    let id = HistoryId(if state.history == 0 { state.cluster_id } else { state.history });
    if given.history.is_some_and(|other| other != id)
        || given.cluster_id.is_some_and(|other| other != state.cluster_id)
    {
        return Ok(given);
    }
    let reader = source.list(Depth::Recent).await?;
    if reader.listing.histories.is_empty() {
        return Err(reader.empty().await.into());
    }
    let others = reader.listing.histories.iter().map(|one| choice::Summary::of(one).to_string());
    ensure!(
        reader.listing.get(id).is_some(),
        "these are not the backups of cluster {:x} at --endpoints, but of another lineage: {}; \
         check the URL. To use the keys of that lineage anyway, give its ID with --history",
        state.cluster_id,
        others.collect::<Vec<_>>().join(", ")
    );
    if let Moment::Time(time) = moment
        && !source.moment.accept_loss
    {
        let revision = Revision(u64::try_from(state.revision)?);
        until_stored(source, id, super::millis_of(*time, reader.now)?, revision).await?;
    }
    Ok(Selector { history: Some(id), cluster_id: None })
}

/// Waits until the backups reach a time, or the cluster's present revision. Otherwise the revert
/// would also undo writes from before that time.
async fn until_stored(
    source: &Source,
    id: HistoryId,
    time: Millis,
    revision: Revision,
) -> Result<()> {
    let began = Instant::now();
    loop {
        let reader = source.list(Depth::Recent).await?;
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
