//! Decides when a response that is not read is aborted to free its memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use member::Pool;
use tokio::time::sleep;

/// Number of seconds for which a client may take nothing while other responses wait.
const IDLE_SECONDS_MAX: u32 = 3;

/// Stands for a response that waits for the disk, and not for its client.
const LOADING: u32 = u32::MAX;

/// For how many seconds the client of a response has taken no version.
#[derive(Debug, Default)]
pub(super) struct Idle(Arc<AtomicU32>);

impl Idle {
    /// Records that the client wants a version, and whether it gets one now.
    pub(super) fn on_asked(&self, is_given: bool) {
        self.0.store(if is_given { 0 } else { LOADING }, Ordering::Relaxed);
    }

    /// Returns a future that is ready once the response is idle and another waits for memory.
    pub(super) fn in_the_way(&self, pool: Pool) -> impl Future<Output = ()> + Send + use<> {
        let seconds = Arc::clone(&self.0);
        async move {
            loop {
                sleep(Duration::from_secs(1)).await;
                let counted = seconds
                    .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |it| it.checked_add(1));
                if counted.is_ok_and(|idle| IDLE_SECONDS_MAX <= idle) && pool.is_wanted() {
                    return;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use member::Bulk;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_response_that_is_not_read_gives_way_and_only_if_another_waits() {
        let (bulk, idle, minute) = (Bulk::new(0), Idle::default(), Duration::from_secs(60));
        let pool = bulk.long().clone();
        let _held = pool.reserve(usize::MAX).await.unwrap();
        let mut end = pin!(idle.in_the_way(pool.clone()));
        assert!(timeout(minute, &mut end).await.is_err(), "it ends although nobody waits");

        idle.on_asked(false);
        tokio::spawn(async move { pool.reserve(0).await });
        assert!(timeout(minute, &mut end).await.is_err(), "it ends while it waits for the disk");
        for _ in 0..10 {
            idle.on_asked(true);
            assert!(timeout(Duration::from_secs(2), &mut end).await.is_err(), "it is being read");
        }
        assert!(timeout(Duration::from_secs(3), end).await.is_ok(), "it keeps its memory");
    }
}
