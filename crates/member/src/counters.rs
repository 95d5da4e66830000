//! Metrics of the member: elections, disk, keys and peers.

mod cold;
mod network;
mod requests;
mod storage;

use std::time::Duration;

use metrics::{Counter, Page};
use settings::Config;

pub use cold::ColdMetrics;
pub(crate) use network::PeerMetrics;
pub use requests::RequestMetrics;

use network::NetworkMetrics;
use storage::{DiskMetrics, MvccMetrics};

/// Metrics of the events in a member.
#[derive(Debug)]
pub struct Metrics {
    /// The log and snapshot files.
    pub disk: DiskMetrics,
    /// Keys and their history.
    pub mvcc: MvccMetrics,
    /// Traffic with other members.
    pub network: NetworkMetrics,
    /// Number of leader changes that this member has seen.
    pub(crate) leader_changes: Counter,
    /// Number of batches that took longer to apply than `slow_apply`.
    slow_applies: Counter,
    slow_apply: Duration,
}

impl Metrics {
    /// Creates metrics that are all zero.
    #[must_use]
    pub fn new(config: &Config) -> Metrics {
        Metrics {
            disk: DiskMetrics::new(),
            mvcc: MvccMetrics::new(),
            network: NetworkMetrics::default(),
            leader_changes: Counter::default(),
            slow_applies: Counter::default(),
            slow_apply: config.warnings.apply,
        }
    }

    /// Records a batch of commands that was applied and published.
    pub fn on_apply(&self, duration: Duration) {
        self.disk.on_apply(duration);
        if duration > self.slow_apply {
            self.slow_applies.increment();
            tracing::warn!(millis = duration.as_millis(), "slow apply");
        }
    }

    /// Adds the metrics of the member with this ID to the page.
    pub fn describe(&self, page: &mut Page, member_id: u64) {
        let help = "Leader changes that this member has seen.";
        page.counter("etcd_server_leader_changes_seen_total", help, &self.leader_changes);
        let help = "Batches of commands that were slow to apply.";
        page.counter("etcd_server_slow_apply_total", help, &self.slow_applies);
        self.disk.describe(page);
        self.mvcc.describe(page);
        self.network.describe(page, member_id);
    }
}
