//! Metrics of watches.

use std::fmt;

use metrics::{Counter, Gauge, Page};
use parking_lot::Mutex;

/// Metrics of watches. Groups of watchers register a function with [`WatchMetrics::follow`] that
/// updates the numbers before they are read.
#[derive(Debug, Default)]
pub(crate) struct WatchMetrics {
    refreshers: Refreshers,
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

/// Functions that update the metrics of watches.
#[derive(Default)]
struct Refreshers(Mutex<Vec<Box<dyn Fn() + Send + Sync>>>);

impl fmt::Debug for Refreshers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Refreshers({})", self.0.lock().len())
    }
}

impl WatchMetrics {
    /// Calls `refresh` before the metrics are read.
    pub(crate) fn follow(&self, refresh: impl Fn() + Send + Sync + 'static) {
        self.refreshers.0.lock().push(Box::new(refresh));
    }

    pub(super) fn describe(&self, page: &mut Page) {
        self.refreshers.0.lock().iter().for_each(|refresh| refresh());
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
