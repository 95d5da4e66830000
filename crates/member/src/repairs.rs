//! Lets a member finish the repairs without which it could not start again.
//!
//! A segment that was deleted can still be read while its file is open, and a truncated one is
//! described by the index in memory. Both end with the process.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use tracing::{error, info, warn};

use crate::Handle;

/// Longest wait for the next repaired segment.
const PATIENCE: Duration = Duration::from_secs(20);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns when a start could open all segments, or when their repair makes no progress. Call it
/// before the member stops.
pub async fn finish_repairs(handle: &Handle) {
    // The member's own check runs only every few seconds.
    let segments = handle.published().view.segments().to_vec();
    let check = move || segments.iter().for_each(|segment| segment.check_place());
    if timeout(PATIENCE, handle.readers().run(check)).await.is_err() {
        warn!("cannot check that all segments are in place: the disk does not answer");
    }
    let ruined_len =
        || handle.published().view.segments().iter().filter(|segment| segment.is_ruined()).count();
    let (mut segments, mut deadline) = (ruined_len(), Instant::now() + PATIENCE);
    if segments == 0 {
        return;
    }
    warn!(segments, "stopping after damaged segments are replaced: a start could not open them");
    while segments > 0 {
        if deadline <= Instant::now() {
            return error!(
                segments,
                "cannot replace damaged segments, so this member may not start again: replace it, \
                 or restore a backup"
            );
        }
        sleep(POLL_INTERVAL).await;
        let left = ruined_len();
        if left < segments {
            deadline = Instant::now() + PATIENCE;
        }
        segments = left;
    }
    info!("replaced the damaged segments");
}
