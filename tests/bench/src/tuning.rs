//! Settings with which etcd is at its best. None of them weakens durability: etcd still syncs its
//! log before it answers.

/// Flag that gives HTTP a port of its own. On a port that serves both, etcd passes gRPC with TLS
/// through Go's HTTP server, which is much slower than that of gRPC.
pub(super) const HTTP_URLS: &str = "--listen-client-http-urls";

/// Each snapshot and each commit of the database costs syncs; the defaults are 10,000 entries and
/// 100 ms. After a crash, etcd replays from its log what the database lacks.
pub(super) const FLAGS: &[&str] = &["--snapshot-count=100000", "--backend-batch-interval=1s"];

/// Go collects garbage when the heap has grown by this percentage; the default is 100.
pub(super) const VARIABLES: [(&str, &str); 1] = [("GOGC", "400")];

/// Returns all settings, for reports.
pub(super) fn describe() -> String {
    let variables = VARIABLES.map(|(name, value)| format!("{name}={value}"));
    format!("{} {HTTP_URLS}=… {}", variables.join(" "), FLAGS.join(" "))
}
