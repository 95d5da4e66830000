//! Metrics of the results of requests to the member.

use std::time::Duration;

use metrics::{Counter, Histogram, Page, Unit};
use replica::{LeaseTtl, Unavailable};
use store::{Rejection, Response};

/// Time that a read may wait for its read index before it counts as slow.
const READ_SLOW: Duration = Duration::from_millis(500);

/// Metrics of the results of requests to the member.
#[derive(Debug)]
pub struct RequestMetrics {
    /// Commands that failed, or whose result is unknown.
    proposals_failed: Counter,
    /// Reads that waited longer than [`READ_SLOW`].
    reads_slow: Counter,
    /// Reads that got no read index.
    reads_failed: Counter,
    /// Keepalives of leases.
    leases_renewed: Counter,
    /// Times to live of granted leases, in seconds.
    lease_ttl: Histogram,
}

impl Default for RequestMetrics {
    fn default() -> RequestMetrics {
        RequestMetrics {
            proposals_failed: Counter::default(),
            reads_slow: Counter::default(),
            reads_failed: Counter::default(),
            leases_renewed: Counter::default(),
            lease_ttl: Histogram::doubling(Unit::Plain, 1.0, 24),
        }
    }
}

impl RequestMetrics {
    /// Records the result of a command.
    pub fn on_proposed(&self, result: Result<&Result<Response, Rejection>, Unavailable>) {
        match result {
            Ok(Ok(Response::LeaseGrant { ttl })) => {
                self.lease_ttl.observe_number(u64::try_from(*ttl).unwrap_or(0));
            }
            Ok(Ok(_) | Err(_)) => {}
            Err(_) => self.proposals_failed.increment(),
        }
    }

    /// Records the result of waiting for a read index.
    pub fn on_read(&self, result: Result<(), Unavailable>, waited: Duration) {
        if waited > READ_SLOW {
            self.reads_slow.increment();
        }
        if result.is_err() {
            self.reads_failed.increment();
        }
    }

    /// Records a keepalive of a lease.
    pub fn on_renewed(&self, ttl: &LeaseTtl) {
        if ttl.granted.is_some() {
            self.leases_renewed.increment();
        }
    }

    /// Adds the metrics to the page.
    pub fn describe(&self, page: &mut Page) {
        let counters = [
            ("etcd_server_proposals_failed_total", "Commands that failed.", &self.proposals_failed),
            (
                "etcd_server_slow_read_indexes_total",
                "Reads that waited long for a read index.",
                &self.reads_slow,
            ),
            (
                "etcd_server_read_indexes_failed_total",
                "Reads that got no read index.",
                &self.reads_failed,
            ),
            ("etcd_debugging_lease_renewed_total", "Keepalives of leases.", &self.leases_renewed),
        ];
        for (name, help, counter) in counters {
            page.counter(name, help, counter);
        }
        let help = "TTLs of granted leases, in seconds.";
        page.histogram("etcd_debugging_lease_ttl_total", help, &self.lease_ttl);
    }
}
