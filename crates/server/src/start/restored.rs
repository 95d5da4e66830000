//! Founding a cluster that begins with a backup of another one.
//!
//! Only the order to found the cluster says so. No setting does, so a member that is started later
//! on an empty volume never restores the backup again.

use anyhow::{Context, Result, bail, ensure};
use backup::lost::{LostBackups, LostCluster};
use backup::reader::{Audience, ReadError, Reader};
use backup::scratch::spill_of_member;
use backup_core::choice::Selector;
use backup_core::history::Wanted;
use backup_core::listing::Depth;
use backup_core::restore::{Request, Restored};
use etcd_api::holdfast::RestoredMoment;
use mvcc::{Revision, Spill};
use replica::Bootstrap;
use settings::{Config, StorageFormat};
use store::{History, HistoryId};
use tracing::{info, warn};

use super::join::NewMember;
use super::restoration::check_room;
use crate::bootstrap::{
    REVISIONS_SKIPPED_MIN, recovered_cluster_id, restored_cluster_id, restored_hash,
};

/// Fills the cluster that a member is about to found.
///
/// # Errors
///
/// If the backup cannot be read. Nothing has been written then, so the order can be repeated.
pub(super) async fn fill(
    config: &Config,
    member: NewMember,
    wanted: &RestoredMoment,
) -> Result<NewMember> {
    let Bootstrap::NewCluster { cluster_id, membership, members } = member.bootstrap else {
        bail!("only a new cluster can begin with a backup");
    };
    ensure!(members.len() == 1, "only a single first member can restore a backup: name one");
    let is_recovery = !wanted.approval.is_empty();
    let has_segments = config.storage.format != Some(StorageFormat::Snapshots);
    let spill = spill_of_member(&config.data_dir, has_segments);
    let restored = if is_recovery {
        let lost = LostCluster { cluster_id: wanted.cluster_id, history: selector(wanted).history };
        let revision = Revision(u64::try_from(wanted.revision)?);
        LostBackups::new(config).restore(lost, revision, spill).await?
    } else if let Some(restored) = restore(config, wanted, spill).await? {
        restored
    } else {
        info!("there are no backups, so the cluster begins empty");
        let bootstrap = Bootstrap::NewCluster { cluster_id, membership, members };
        return Ok(NewMember { bootstrap, ..member });
    };
    for warning in &restored.warnings {
        warn!(warning, "restoring a backup");
    }
    info!(history = %restored.history, moment = %restored.point, "restored a backup");
    let passed_over = restored.known.to_skip(restored.source(REVISIONS_SKIPPED_MIN));
    check_room(&restored, passed_over)?;
    let mut state_machine = restored.into_state_machine();
    let cluster_id = if is_recovery {
        recovered_cluster_id(wanted.cluster_id, &wanted.approval)
    } else {
        let hash = restored_hash(&state_machine, passed_over, History::Forgotten);
        restored_cluster_id(cluster_id, &hash)
    };
    state_machine.forget_source();
    state_machine.reset_for_new_cluster(passed_over, History::Forgotten);
    let bootstrap =
        Bootstrap::Restored { cluster_id, membership, members, snapshot: state_machine.snapshot() };
    Ok(NewMember { bootstrap, ..member })
}

fn selector(wanted: &RestoredMoment) -> Selector {
    let given = |id: u64| (id != 0).then_some(id);
    Selector { history: given(wanted.history).map(HistoryId), cluster_id: given(wanted.cluster_id) }
}

/// Restores a state of another cluster. Returns `None` if there are no backups, and need be none.
async fn restore(
    config: &Config,
    wanted: &RestoredMoment,
    spill: Option<Spill>,
) -> Result<Option<Restored>> {
    let backup = config.backup.as_ref();
    let backup = backup.context("this member has no --backup-url, which says where backups are")?;
    let (repository, selector) = (backup.repository.with_prefix(&wanted.prefix)?, selector(wanted));
    let reader = Reader::open(&repository, selector.depth(), Audience::Manifest).await?;
    let moment = match (wanted.time_milliseconds, wanted.revision, wanted.snapshot.as_str()) {
        (0, 0, "") => Wanted::Latest,
        (0, revision, "") => Wanted::Revision(Revision(u64::try_from(revision)?)),
        (time, 0, "") => Wanted::Time(time),
        (0, 0, name) => reader.kept(selector, name).await?,
        (_, _, _) => bail!("time, revision and snapshot exclude each other: give only one"),
    };
    let (accepts_loss, past) = (wanted.accept_loss, History::Forgotten);
    match reader.restore(&Request { selector, wanted: moment, accepts_loss, past, spill }).await {
        Ok(mut restored) => {
            // A cluster that is created again must not repeat the revisions of its own backups.
            if repository != backup.repository {
                let own = Reader::open(&backup.repository, Depth::Recent, Audience::Manifest);
                restored.known.add(&own.await?.listing);
            }
            Ok(Some(restored))
        }
        Err(ReadError::Empty { .. }) if wanted.or_empty => Ok(None),
        Err(error) => Err(error.into()),
    }
}
