//! Shares the memory for watches among the hubs of all threads.

use std::sync::Weak;
use std::time::Duration;

use member::Handle;
use mvcc::View;
use tokio::time::{sleep, timeout};

use super::hub::Hub;
use crate::answer::outgrown;

/// Time after which a hub without memory looks whether others have freed some.
pub(super) const STARVED_INTERVAL: Duration = Duration::from_millis(20);

/// Time between two checks of a view that events hold.
const VIEW_INTERVAL: Duration = Duration::from_millis(250);

/// Why a watch is refused if watchers fill their memory.
pub(super) const TOO_MANY: &str =
    "holdfast: too many watches: close some, or raise the member's memory limit";

/// Tells a hub what the others leave to it. `noted` is what it took at the last call. Returns
/// whether there is room for more watchers, which leave a quarter to the events.
pub(super) fn share_memory(handle: &Handle, hub: &mut Hub, noted: &mut [usize; 2]) -> bool {
    let (bulk, now) = (handle.bulk(), [hub.bytes(), hub.watchers_bytes()]);
    let [all, watchers] = bulk.note_watches(std::mem::replace(noted, now), now);
    let share = bulk.plan().watches;
    hub.set_bytes_max(share.saturating_sub(all - hub.bytes()));
    if hub.is_starved() {
        bulk.clients().reclaim();
    }
    for view in hub.drain_views() {
        tokio::spawn(watch_view(handle.clone(), view));
    }
    watchers < share / 4 * 3
}

/// Has unread answers aborted once a view keeps too much alive, until no event holds it.
async fn watch_view(handle: Handle, view: Weak<View>) {
    let mut outgrown = std::pin::pin!(outgrown(&handle));
    while 0 < view.strong_count() && timeout(VIEW_INTERVAL, &mut outgrown).await.is_err() {}
    while 0 < view.strong_count() {
        handle.bulk().clients().reclaim();
        sleep(VIEW_INTERVAL).await;
    }
}
