//! Notices that the files of the log were deleted while the member runs.
//!
//! Writes to the open file still succeed, but no start would find them.

use std::path::Path;
use std::time::Duration;

use member::Handle;
use store::{AlarmAction, AlarmKind, Command};
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::error;

use crate::layout::log_place::has_log;
use crate::layout::member_dir;

const INTERVAL: Duration = Duration::from_secs(1);

/// Returns when the member must stop, because it has lost its log and has peers.
///
/// A single member has the only copy of its data in memory and in open files. So it raises the
/// alarm `CORRUPT`, which refuses writes, and goes on so that a snapshot can be saved.
pub(crate) async fn watch(data_dir: &Path, handle: &Handle) {
    let log = member_dir(data_dir).join("wal");
    // A listing can miss a file that is renamed meanwhile.
    while !(is_missing(&log).await && is_missing(&log).await) {}
    let dir = log.display().to_string();
    if handle.published().members.len() > 1 {
        return error!(dir, "stopping: the files of the log were deleted; replace this member");
    }
    error!(
        dir,
        "the files of the log were deleted, so this member cannot start again: do not stop it \
         before `holdfast snapshot save`, and then restore that snapshot"
    );
    let member = handle.identity().member_id;
    let alarm = Command::Alarm { action: AlarmAction::Activate, kind: AlarmKind::Corrupt, member };
    while handle.propose(alarm.clone()).await.is_err() {
        sleep(INTERVAL).await;
    }
    std::future::pending().await
}

async fn is_missing(log: &Path) -> bool {
    sleep(INTERVAL).await;
    let log = log.to_owned();
    matches!(spawn_blocking(move || has_log(&log)).await, Ok(Ok(false)))
}
