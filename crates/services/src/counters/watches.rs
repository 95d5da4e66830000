//! Metrics of watches.

use std::cmp::Reverse;
use std::sync::{Arc, Weak};

use etcd_api::holdfast::LaggingWatcher;
use metrics::{Counter, Gauge, Page};
use parking_lot::Mutex;

/// Metrics of watches. Shards register with [`WatchMetrics::follow`], and update the numbers before
/// they are read.
#[derive(Debug, Default)]
pub(crate) struct WatchMetrics {
    shards: Mutex<Vec<Weak<dyn Watchers>>>,
    /// Open streams.
    pub(crate) streams: Gauge,
    /// Watchers on all streams.
    pub(crate) watchers: Gauge,
    /// Watchers that are behind the newest revision.
    pub(crate) slow_watchers: Gauge,
    /// Events waiting to be sent.
    pub(crate) pending_events: Gauge,
    /// Events that were sent.
    pub(crate) events: Counter,
    /// Watchers that were cancelled because the revisions that they still needed were compacted.
    pub(crate) cancelled_compacted: Counter,
}

/// Maximum number of lagging watchers that a member reports.
pub(crate) const LAGGING_MAX: usize = 50;

/// The watchers of one shard.
pub(crate) trait Watchers: Send + Sync {
    /// Updates the numbers in the metrics.
    fn update_metrics(&self);

    /// Returns the watchers that are furthest behind.
    fn lagging(&self) -> Vec<LaggingWatcher>;
}

impl WatchMetrics {
    /// Adds the watchers of a shard.
    pub(crate) fn follow(&self, shard: Weak<dyn Watchers>) {
        self.shards.lock().push(shard);
    }

    fn shards(&self) -> Vec<Arc<dyn Watchers>> {
        self.shards.lock().iter().filter_map(Weak::upgrade).collect()
    }

    /// Returns the watchers that are furthest behind, in that order.
    pub(crate) fn lagging(&self) -> Vec<LaggingWatcher> {
        let mut all: Vec<_> = self.shards().iter().flat_map(|shard| shard.lagging()).collect();
        all.sort_by_key(|watcher| Reverse(watcher.revisions));
        all.truncate(LAGGING_MAX);
        all
    }

    pub(super) fn describe(&self, page: &mut Page) {
        self.shards().iter().for_each(|shard| shard.update_metrics());
        let gauges = [
            ("etcd_debugging_mvcc_watch_stream_total", "Streams of watches.", &self.streams),
            ("etcd_debugging_mvcc_watcher_total", "Watchers.", &self.watchers),
            (
                "etcd_debugging_mvcc_slow_watcher_total",
                "Watchers that are behind the newest revision.",
                &self.slow_watchers,
            ),
            (
                "etcd_debugging_mvcc_pending_events_total",
                "Events waiting to be sent.",
                &self.pending_events,
            ),
        ];
        for (name, help, gauge) in gauges {
            page.gauge(name, help, gauge);
        }
        page.counter("etcd_debugging_mvcc_events_total", "Events sent.", &self.events);
        page.counter(
            "holdfast_watchers_cancelled_total",
            "Watchers cancelled because of compaction.",
            &self.cancelled_compacted,
        );
    }
}
