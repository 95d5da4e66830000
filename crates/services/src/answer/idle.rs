//! Decides when a response that is not read is aborted to free its memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use member::Pool;
use tokio::time::sleep;

/// Number of seconds for which a client may take nothing while other responses wait.
const IDLE_SECONDS_MAX: u32 = 3;

/// For how many seconds a response has waited for its client.
#[derive(Debug, Default)]
pub(super) struct Idle {
    seconds: Arc<AtomicU32>,
    /// Each [`Loading`] holds a clone.
    loads: Arc<()>,
}

/// Keeps a response from counting as idle, because it may be waiting for the disk.
pub(super) struct Loading {
    _load: Arc<()>,
}

impl Idle {
    /// Records that the client has taken a version.
    pub(super) fn on_taken(&self) {
        self.seconds.store(0, Ordering::Relaxed);
    }

    /// Returns a guard to hold while values are read.
    pub(super) fn loading(&self) -> Loading {
        Loading { _load: Arc::clone(&self.loads) }
    }

    /// Returns a future that is ready once the response is idle and another waits for memory.
    pub(super) fn in_the_way(&self, pool: Pool) -> impl Future<Output = ()> + Send + use<> {
        let (seconds, loads) = (Arc::clone(&self.seconds), Arc::downgrade(&self.loads));
        async move {
            loop {
                sleep(Duration::from_secs(1)).await;
                if 1 < loads.strong_count() {
                    seconds.store(0, Ordering::Relaxed);
                } else if IDLE_SECONDS_MAX <= seconds.fetch_add(1, Ordering::Relaxed)
                    && pool.is_wanted()
                {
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
        let (bulk, idle, minute) = (Bulk::default(), Idle::default(), Duration::from_secs(60));
        let pool = bulk.long().clone();
        let _held = pool.reserve(0, usize::MAX).await.unwrap();
        let mut end = pin!(idle.in_the_way(pool.clone()));
        assert!(timeout(minute, &mut end).await.is_err(), "it ends although nobody waits");

        let loading = idle.loading();
        tokio::spawn(async move { pool.reserve(0, 1).await });
        assert!(timeout(minute, &mut end).await.is_err(), "it ends while it waits for the disk");
        drop(loading);
        for _ in 0..10 {
            idle.on_taken();
            assert!(timeout(Duration::from_secs(2), &mut end).await.is_err(), "it is being read");
        }
        assert!(timeout(Duration::from_secs(3), end).await.is_ok(), "it keeps its memory");
    }

    /// Another stream may use up the window of the connection while the values are read.
    #[tokio::test(start_paused = true)]
    async fn response_gives_way_if_it_is_never_asked_again_after_a_load() {
        let (bulk, idle) = (Bulk::default(), Idle::default());
        let pool = bulk.long().clone();
        let _held = pool.reserve(0, usize::MAX).await.unwrap();
        let end = idle.in_the_way(pool.clone());
        tokio::spawn(async move { pool.reserve(0, 1).await });
        drop(idle.loading());
        assert!(timeout(Duration::from_secs(5), end).await.is_ok(), "it keeps its memory");
    }
}
