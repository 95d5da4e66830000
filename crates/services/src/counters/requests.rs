//! Durations of requests by kind.

use std::time::{Duration, Instant};

use bytes::Bytes;
use metrics::{Gauge, Histogram, Page, Type, Unit};
use tonic::{Code, Status};

use super::slow::{KEY_BYTES_MAX, SlowRequests, key_span};

/// Durations of requests by kind.
#[derive(Debug)]
pub struct RequestDurations {
    /// Duration above which a request is logged.
    slow_request: Duration,
    /// Time of the last log line about a slow request, in seconds since 1970.
    slow_logged_at: Gauge,
    /// Durations by kind and outcome.
    requests: [[Histogram; 2]; RequestKind::ALL.len()],
    pub(crate) slow: SlowRequests,
}

/// A request in progress. If it is slow, it is kept for the live page, even if its client gives up.
pub(crate) struct Timed<'m> {
    durations: &'m RequestDurations,
    kind: RequestKind,
    begun: Instant,
    /// Its key and range end. The key is empty if it has none.
    keys: (Bytes, Bytes),
    /// Its code and duration, once it has ended.
    ended: Option<(Code, Duration)>,
}

impl Timed<'_> {
    /// Sets the keys of the request.
    pub(crate) fn of_keys(mut self, key: &Bytes, range_end: &Bytes) -> Self {
        self.keys = (key.clone(), range_end.clone());
        self
    }

    /// Sets the key of a request with a value. It is copied, so that the request's memory can be
    /// used again while it is still in the processor's cache.
    pub(crate) fn of_written(mut self, key: &[u8]) -> Self {
        // One byte more shows that the key was cut.
        self.keys.0 = Bytes::copy_from_slice(&key[..key.len().min(KEY_BYTES_MAX + 1)]);
        self
    }

    /// Records the end of the request.
    pub(crate) fn end<T>(mut self, result: &Result<T, Status>) {
        let outcome = if result.is_ok() { Outcome::Success } else { Outcome::Failure };
        let duration = self.begun.elapsed();
        self.durations.on_request(self.kind, outcome, duration);
        self.ended = Some((result.as_ref().err().map_or(Code::Ok, Status::code), duration));
    }
}

impl Drop for Timed<'_> {
    fn drop(&mut self) {
        let (code, duration) =
            self.ended.unwrap_or_else(|| (Code::Cancelled, self.begun.elapsed()));
        if self.durations.slow_request < duration {
            let (key, range_end) = &self.keys;
            let keys = (!key.is_empty()).then(|| key_span(key, range_end));
            self.durations.slow.push(
                format!("{:?}", self.kind),
                keys,
                format!("{code:?}"),
                duration,
            );
        }
    }
}

/// Kinds of requests whose duration is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// A range.
    Range,
    /// A put.
    Put,
    /// A range deletion.
    DeleteRange,
    /// A transaction that may write.
    Txn,
    /// A transaction that only reads.
    ReadonlyTxn,
    /// A compaction.
    Compaction,
    /// A request to grant a lease.
    LeaseGrant,
    /// A request to revoke a lease.
    LeaseRevoke,
    /// A change of an alarm.
    Alarm,
    /// The name and client URLs that a member publishes when it starts.
    ClusterMemberAttrSet,
    /// A change of the cluster version.
    ClusterVersionSet,
    /// The start or the end of a downgrade.
    DowngradeInfoSet,
}

/// Outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The request succeeded.
    Success,
    /// The request failed.
    Failure,
}

impl RequestKind {
    /// All kinds in declaration order.
    const ALL: [RequestKind; 12] = [
        RequestKind::Range,
        RequestKind::Put,
        RequestKind::DeleteRange,
        RequestKind::Txn,
        RequestKind::ReadonlyTxn,
        RequestKind::Compaction,
        RequestKind::LeaseGrant,
        RequestKind::LeaseRevoke,
        RequestKind::Alarm,
        RequestKind::ClusterMemberAttrSet,
        RequestKind::ClusterVersionSet,
        RequestKind::DowngradeInfoSet,
    ];
}

impl RequestDurations {
    pub(super) fn new(slow_request: Duration) -> RequestDurations {
        let request = |_| Histogram::doubling(Unit::Seconds, 0.001, 14);
        RequestDurations {
            slow_request,
            slow_logged_at: Gauge::default(),
            requests: RequestKind::ALL.map(|_| [Outcome::Failure, Outcome::Success].map(request)),
            slow: SlowRequests::default(),
        }
    }

    /// Times a request that began at `begun`.
    pub(crate) fn time(&self, kind: RequestKind, begun: Instant) -> Timed<'_> {
        Timed { durations: self, kind, begun, keys: Default::default(), ended: None }
    }

    /// Returns the duration above which a request is slow.
    pub(crate) fn slow_request(&self) -> Duration {
        self.slow_request
    }

    /// Returns the durations of the failed and the successful requests of a kind.
    pub(crate) fn of_kind(&self, kind: RequestKind) -> &[Histogram; 2] {
        &self.requests[kind as usize]
    }

    /// Records a request that has ended.
    pub fn on_request(&self, kind: RequestKind, outcome: Outcome, duration: Duration) {
        self.requests[kind as usize][usize::from(outcome == Outcome::Success)].observe(duration);
        if self.slow_request < duration {
            self.on_slow_request(kind, duration);
        }
    }

    /// Logs a slow request, at most once per second, because there may be thousands of them.
    fn on_slow_request(&self, kind: RequestKind, duration: Duration) {
        let before = self.slow_logged_at.value();
        self.slow_logged_at.set_to_now();
        if before < self.slow_logged_at.value() {
            tracing::warn!(?kind, millis = duration.as_millis(), "slow request");
        }
    }

    pub(super) fn describe(&self, page: &mut Page) {
        let name = "etcd_server_request_duration_seconds";
        page.family(name, Type::Histogram, "Duration of requests in seconds, by kind.");
        for (kind, outcomes) in RequestKind::ALL.iter().zip(&self.requests) {
            for (outcome, histogram) in ["false", "true"].into_iter().zip(outcomes) {
                if histogram.read().1 > 0 {
                    let labels = [("success", outcome), ("type", &*format!("{kind:?}"))];
                    page.buckets(name, &labels, histogram);
                }
            }
        }
    }
}
