//! Metrics of the services.

mod requests;
mod rpc;
mod slow;
mod watches;

use std::sync::Arc;

use metrics::Page;
use settings::{Config, MetricsDetail};

pub(crate) use requests::Timed;
pub use requests::{Outcome, RequestKind};
pub(crate) use rpc::MethodMetrics;
pub(crate) use slow::key_span;
pub(crate) use watches::{LAGGING_MAX, Watchers};

use requests::RequestDurations;
use rpc::RpcMetrics;
use watches::WatchMetrics;

/// Metrics of the services of all shards.
#[derive(Debug)]
pub struct Metrics {
    /// Metrics of the member, which also count reads, hashes and snapshots for clients.
    pub(crate) member: Arc<member::Metrics>,
    /// Requests by kind.
    pub requests: RequestDurations,
    /// Watches.
    pub(crate) watch: WatchMetrics,
    /// gRPC calls by method.
    pub(crate) rpc: RpcMetrics,
    /// Whether each call is also logged (`--audit-log`).
    pub(crate) audit_log: bool,
}

impl Metrics {
    /// Creates metrics that are all zero.
    #[must_use]
    pub fn new(config: &Config, member: Arc<member::Metrics>) -> Metrics {
        Metrics {
            member,
            requests: RequestDurations::new(config.warnings.unary_request),
            watch: WatchMetrics::default(),
            rpc: RpcMetrics::new(config.metrics == MetricsDetail::Extensive),
            audit_log: config.auth.audit_log,
        }
    }

    /// Adds the metrics to the page, without those of the member.
    pub fn describe(&self, page: &mut Page) {
        self.requests.describe(page);
        self.watch.describe(page);
        self.rpc.describe(page);
    }
}
