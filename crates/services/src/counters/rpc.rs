//! Metrics of gRPC calls by method, with the names of Go's `grpc-prometheus`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics::{Counter, Histogram, Page, Type, Unit};
use tonic::Code;

/// Bounds of the duration histograms in seconds.
const HANDLING_BOUNDS: [f64; 11] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// All methods that are served, sorted by service and name.
const METHODS: [(&str, &str, &str); 71] = [
    ("etcdserverpb.Auth", "AuthDisable", "unary"),
    ("etcdserverpb.Auth", "AuthEnable", "unary"),
    ("etcdserverpb.Auth", "AuthStatus", "unary"),
    ("etcdserverpb.Auth", "Authenticate", "unary"),
    ("etcdserverpb.Auth", "RoleAdd", "unary"),
    ("etcdserverpb.Auth", "RoleDelete", "unary"),
    ("etcdserverpb.Auth", "RoleGet", "unary"),
    ("etcdserverpb.Auth", "RoleGrantPermission", "unary"),
    ("etcdserverpb.Auth", "RoleList", "unary"),
    ("etcdserverpb.Auth", "RoleRevokePermission", "unary"),
    ("etcdserverpb.Auth", "UserAdd", "unary"),
    ("etcdserverpb.Auth", "UserChangePassword", "unary"),
    ("etcdserverpb.Auth", "UserDelete", "unary"),
    ("etcdserverpb.Auth", "UserGet", "unary"),
    ("etcdserverpb.Auth", "UserGrantRole", "unary"),
    ("etcdserverpb.Auth", "UserList", "unary"),
    ("etcdserverpb.Auth", "UserRevokeRole", "unary"),
    ("etcdserverpb.Cluster", "MemberAdd", "unary"),
    ("etcdserverpb.Cluster", "MemberList", "unary"),
    ("etcdserverpb.Cluster", "MemberPromote", "unary"),
    ("etcdserverpb.Cluster", "MemberRemove", "unary"),
    ("etcdserverpb.Cluster", "MemberUpdate", "unary"),
    ("etcdserverpb.KV", "Compact", "unary"),
    ("etcdserverpb.KV", "DeleteRange", "unary"),
    ("etcdserverpb.KV", "Put", "unary"),
    ("etcdserverpb.KV", "Range", "unary"),
    ("etcdserverpb.KV", "RangeStream", "server_stream"),
    ("etcdserverpb.KV", "Txn", "unary"),
    ("etcdserverpb.Lease", "LeaseGrant", "unary"),
    ("etcdserverpb.Lease", "LeaseKeepAlive", "bidi_stream"),
    ("etcdserverpb.Lease", "LeaseLeases", "unary"),
    ("etcdserverpb.Lease", "LeaseRevoke", "unary"),
    ("etcdserverpb.Lease", "LeaseTimeToLive", "unary"),
    ("etcdserverpb.Maintenance", "Alarm", "unary"),
    ("etcdserverpb.Maintenance", "Defragment", "unary"),
    ("etcdserverpb.Maintenance", "Downgrade", "unary"),
    ("etcdserverpb.Maintenance", "Hash", "unary"),
    ("etcdserverpb.Maintenance", "HashKV", "unary"),
    ("etcdserverpb.Maintenance", "MoveLeader", "unary"),
    ("etcdserverpb.Maintenance", "Snapshot", "server_stream"),
    ("etcdserverpb.Maintenance", "Status", "unary"),
    ("etcdserverpb.Watch", "Watch", "bidi_stream"),
    ("grpc.health.v1.Health", "Check", "unary"),
    ("grpc.health.v1.Health", "Watch", "server_stream"),
    ("holdfast.v1.BackupFiles", "List", "unary"),
    ("holdfast.v1.BackupFiles", "Probe", "unary"),
    ("holdfast.v1.BackupFiles", "Read", "unary"),
    ("holdfast.v1.Backups", "Create", "unary"),
    ("holdfast.v1.Backups", "List", "unary"),
    ("holdfast.v1.Backups", "Release", "unary"),
    ("holdfast.v1.Backups", "Status", "unary"),
    ("holdfast.v1.Backups", "Verify", "unary"),
    ("holdfast.v1.Checks", "Check", "unary"),
    ("holdfast.v1.Following", "CancelPromotion", "unary"),
    ("holdfast.v1.Following", "Promote", "unary"),
    ("holdfast.v1.Following", "Restart", "unary"),
    ("holdfast.v1.Following", "Status", "unary"),
    ("holdfast.v1.Inspection", "Changes", "unary"),
    ("holdfast.v1.Inspection", "Delays", "unary"),
    ("holdfast.v1.Inspection", "History", "unary"),
    ("holdfast.v1.Inspection", "Keys", "unary"),
    ("holdfast.v1.Inspection", "Overview", "unary"),
    ("holdfast.v1.Inspection", "Timeline", "unary"),
    ("holdfast.v1.Usage", "Prefixes", "unary"),
    ("v3electionpb.Election", "Campaign", "unary"),
    ("v3electionpb.Election", "Leader", "unary"),
    ("v3electionpb.Election", "Observe", "server_stream"),
    ("v3electionpb.Election", "Proclaim", "unary"),
    ("v3electionpb.Election", "Resign", "unary"),
    ("v3lockpb.Lock", "Lock", "unary"),
    ("v3lockpb.Lock", "Unlock", "unary"),
];

/// All codes in numerical order, with Go's names.
const CODES: [(Code, &str); 17] = [
    (Code::Ok, "OK"),
    (Code::Cancelled, "Canceled"),
    (Code::Unknown, "Unknown"),
    (Code::InvalidArgument, "InvalidArgument"),
    (Code::DeadlineExceeded, "DeadlineExceeded"),
    (Code::NotFound, "NotFound"),
    (Code::AlreadyExists, "AlreadyExists"),
    (Code::PermissionDenied, "PermissionDenied"),
    (Code::ResourceExhausted, "ResourceExhausted"),
    (Code::FailedPrecondition, "FailedPrecondition"),
    (Code::Aborted, "Aborted"),
    (Code::OutOfRange, "OutOfRange"),
    (Code::Unimplemented, "Unimplemented"),
    (Code::Internal, "Internal"),
    (Code::Unavailable, "Unavailable"),
    (Code::DataLoss, "DataLoss"),
    (Code::Unauthenticated, "Unauthenticated"),
];

/// Metrics of all methods.
#[derive(Debug)]
pub(crate) struct RpcMetrics {
    /// Metrics in the order of [`METHODS`].
    methods: Vec<Arc<MethodMetrics>>,
    show_durations: bool,
}

/// Metrics of one method.
#[derive(Debug)]
pub(crate) struct MethodMetrics {
    started: Counter,
    received: Counter,
    sent: Counter,
    /// Calls that succeeded.
    succeeded: Counter,
    /// Failed calls by code, in the order of [`CODES`]. The entry for OK stays zero.
    failed: [AtomicU64; CODES.len()],
    durations: Histogram,
}

impl RpcMetrics {
    /// Creates metrics that are all zero. `show_durations` adds histograms, which are many series.
    pub(super) fn new(show_durations: bool) -> RpcMetrics {
        let methods = METHODS.iter().map(|_| Arc::new(MethodMetrics::new())).collect();
        RpcMetrics { methods, show_durations }
    }

    /// Returns the metrics of a method, such as `Range` of `etcdserverpb.KV`; `None` if it is not
    /// served. Look it up once, not for each call.
    #[must_use]
    pub(crate) fn method(&self, service: &str, name: &str) -> Option<&Arc<MethodMetrics>> {
        let at = METHODS
            .binary_search_by(|(known, method, _)| (*known, *method).cmp(&(service, name)))
            .ok()?;
        self.methods.get(at)
    }

    pub(super) fn describe(&self, page: &mut Page) {
        type Read = fn(&MethodMetrics) -> u64;
        let families: [(&str, &str, Read); 3] = [
            ("grpc_server_started_total", "RPCs that were started.", |method| {
                method.started.value()
            }),
            ("grpc_server_msg_received_total", "Messages received from clients.", |method| {
                method.received.value()
            }),
            ("grpc_server_msg_sent_total", "Messages sent to clients.", |method| {
                method.sent.value()
            }),
        ];
        for (name, help, value) in families {
            page.family(name, Type::Counter, help);
            for (labels, method) in self.labelled() {
                page.series(name, &labels, value(method));
            }
        }
        let name = "grpc_server_handled_total";
        page.family(name, Type::Counter, "Completed RPCs, by status code.");
        for (labels, method) in self.labelled() {
            for (at, (_, code)) in CODES.iter().enumerate() {
                let labels = [&[("grpc_code", *code)], labels.as_slice()].concat();
                page.series(name, &labels, method.handled_as(at));
            }
        }
        if self.show_durations {
            let name = "grpc_server_handling_seconds";
            page.family(name, Type::Histogram, "Duration of RPCs in seconds.");
            for (labels, method) in self.labelled() {
                page.buckets(name, &labels, &method.durations);
            }
        }
    }

    fn labelled(
        &self,
    ) -> impl Iterator<Item = ([(&'static str, &'static str); 3], &MethodMetrics)> {
        METHODS.iter().zip(&self.methods).map(|((service, name, kind), method)| {
            (
                [("grpc_method", *name), ("grpc_service", *service), ("grpc_type", *kind)],
                method.as_ref(),
            )
        })
    }
}

impl MethodMetrics {
    fn new() -> MethodMetrics {
        MethodMetrics {
            started: Counter::default(),
            received: Counter::default(),
            sent: Counter::default(),
            succeeded: Counter::default(),
            failed: Default::default(),
            durations: Histogram::with_bounds(Unit::Seconds, &HANDLING_BOUNDS),
        }
    }

    /// Records the start of a call.
    pub(crate) fn on_start(&self) {
        self.started.increment();
    }

    /// Records a message from the client.
    pub(crate) fn on_received(&self) {
        self.received.increment();
    }

    /// Records a message to the client.
    pub(crate) fn on_sent(&self) {
        self.sent.increment();
    }

    /// Records the end of a call, with its code and duration.
    pub(crate) fn on_end(&self, code: Code, duration: Duration) {
        if code == Code::Ok {
            self.succeeded.increment();
        } else {
            self.failed[code as usize].fetch_add(1, Ordering::Relaxed);
        }
        self.durations.observe(duration);
    }

    fn handled_as(&self, at: usize) -> u64 {
        self.failed[at].load(Ordering::Relaxed) + if at == 0 { self.succeeded.value() } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn methods_and_codes_are_in_order() {
        assert!(METHODS.is_sorted());
        for (at, (code, _)) in CODES.iter().enumerate() {
            assert_eq!(*code as usize, at);
        }
    }

    #[test]
    fn calls_are_counted_by_method_and_code() {
        let rpc = RpcMetrics::new(true);
        assert!(rpc.method("etcdserverpb.KV", "Rang").is_none());
        let range = rpc.method("etcdserverpb.KV", "Range").unwrap();
        range.on_start();
        range.on_end(Code::Ok, Duration::from_millis(7));
        range.on_end(Code::Unavailable, Duration::from_secs(20));
        let mut page = Page::default();
        rpc.describe(&mut page);
        let text = page.into_text();
        let labels = "grpc_method=\"Range\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"";
        for line in [
            format!("grpc_server_started_total{{{labels}}} 1\n"),
            format!("grpc_server_handled_total{{grpc_code=\"OK\",{labels}}} 1\n"),
            format!("grpc_server_handled_total{{grpc_code=\"Unavailable\",{labels}}} 1\n"),
            format!("grpc_server_handled_total{{grpc_code=\"NotFound\",{labels}}} 0\n"),
            format!("grpc_server_handling_seconds_bucket{{{labels},le=\"0.01\"}} 1\n"),
            format!("grpc_server_handling_seconds_count{{{labels}}} 2\n"),
        ] {
            assert!(text.contains(&line), "{line}");
        }
    }

    #[test]
    fn durations_are_shown_only_with_extensive_metrics() {
        let mut page = Page::default();
        RpcMetrics::new(false).describe(&mut page);
        assert!(!page.into_text().contains("handling_seconds"));
    }
}
