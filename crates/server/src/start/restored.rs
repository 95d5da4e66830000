//! Founding a cluster that begins with a backup of another one.
//!
//! Only the order to found the cluster says so. No setting does, so a member that is started later
//! on an empty volume never restores the backup again.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, Result, bail, ensure};
use backup::directory::{Directory, latest};
use backup::lost::LostBackups;
use backup::repository::Repository;
use backup::restore::{Moment, Restored, restore};
use etcd_api::holdfast::RestoredMoment;
use mvcc::Revision;
use replica::Bootstrap;
use settings::Config;
use store::History;
use tracing::info;

use super::join::NewMember;
use crate::bootstrap::{REVISIONS_SKIPPED_MIN, recovered_cluster_id, restored_cluster_id};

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
    let restored = if is_recovery {
        let revision = Revision(u64::try_from(wanted.revision)?);
        LostBackups::new(config).restore(wanted.cluster_id, revision).await?
    } else {
        restore(&directory(config, wanted).await?, moment(wanted)?, History::Forgotten).await?
    };
    let passed_over = restored.passed_over(REVISIONS_SKIPPED_MIN);
    let cluster_id = if is_recovery {
        recovered_cluster_id(wanted.cluster_id, &wanted.approval)
    } else {
        restored_cluster_id(cluster_id, &restored.hash(passed_over))
    };
    let Restored { mut state_machine, at, .. } = restored;
    info!(
        revision = state_machine.view().revision().0,
        at = %humantime::format_rfc3339_millis(at),
        "restored a backup"
    );
    state_machine.forget_source();
    state_machine.reset_for_new_cluster(passed_over, History::Forgotten);
    let bootstrap =
        Bootstrap::Restored { cluster_id, membership, members, snapshot: state_machine.snapshot() };
    Ok(NewMember { bootstrap, ..member })
}

/// Returns the backups of the other cluster.
async fn directory(config: &Config, wanted: &RestoredMoment) -> Result<Directory> {
    let backup = config.backup.as_ref();
    let backup = backup.context("this member has no --backup-url, which says where backups are")?;
    let repository = Repository::open(&backup.repository.with_prefix(&wanted.prefix)?)?;
    let directory = match wanted.cluster_id {
        0 => latest(&repository).await?,
        cluster_id => repository.directory(cluster_id),
    };
    info!(cluster = format!("{:x}", directory.cluster_id), "restoring a backup");
    Ok(directory)
}

fn moment(wanted: &RestoredMoment) -> Result<Moment> {
    Ok(match (wanted.time_milliseconds, wanted.revision) {
        (0, 0) => Moment::Latest,
        (0, revision) => Moment::Revision(Revision(u64::try_from(revision)?)),
        (milliseconds, 0) => Moment::Time(UNIX_EPOCH + Duration::from_millis(milliseconds)),
        (_, _) => bail!("time and revision name two moments: send one of them"),
    })
}
