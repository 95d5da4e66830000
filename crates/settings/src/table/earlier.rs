//! Flags of etcd 3.4 to 3.6 that etcd 3.7 no longer has. The help omits them.

use crate::flag::{Flag, Kind, alias, flag, switch};

/// Reason for flags of the v2 API.
const NO_V2: &str = "there is no v2 API";

/// Reason for flags of the v2 proxy.
const NO_PROXY: &str = "there is no v2 proxy";

/// Reason for flags of lease checkpoints.
const LEASES: &str = "a new leader resets each lease to its full TTL";

/// Old names of current flags.
pub(super) const RENAMED: &[Flag] = &[
    alias(
        "experimental-backend-bbolt-freelist-type",
        Kind::Choice(&["map", "array", ""]),
        "backend-bbolt-freelist-type",
    ),
    alias(
        "experimental-bootstrap-defrag-threshold-megabytes",
        Kind::Number(0, u64::MAX),
        "bootstrap-defrag-threshold-megabytes",
    ),
    alias("experimental-compact-hash-check-time", Kind::Duration, "compact-hash-check-time"),
    alias("experimental-compaction-batch-limit", Kind::Integer, "compaction-batch-limit"),
    alias("experimental-compaction-sleep-interval", Kind::Duration, "compaction-sleep-interval"),
    alias("experimental-corrupt-check-time", Kind::Duration, "corrupt-check-time"),
    alias("experimental-distributed-tracing-address", Kind::Text, "distributed-tracing-address"),
    alias(
        "experimental-distributed-tracing-instance-id",
        Kind::Text,
        "distributed-tracing-instance-id",
    ),
    alias(
        "experimental-distributed-tracing-sampling-rate",
        Kind::Number(0, 1_000_000),
        "distributed-tracing-sampling-rate",
    ),
    alias(
        "experimental-distributed-tracing-service-name",
        Kind::Text,
        "distributed-tracing-service-name",
    ),
    alias("experimental-downgrade-check-time", Kind::Duration, "downgrade-check-time"),
    alias("experimental-enable-distributed-tracing", Kind::Switch, "enable-distributed-tracing"),
    alias("experimental-max-learners", Kind::Number(0, 1000), "max-learners"),
    alias("experimental-memory-mlock", Kind::Switch, "memory-mlock"),
    alias(
        "experimental-peer-skip-client-san-verification",
        Kind::Switch,
        "peer-skip-client-san-verification",
    ),
    // The first is the flag's name, the second is etcd's key in the configuration file.
    alias(
        "experimental-snapshot-catchup-entries",
        Kind::Number(0, u64::MAX),
        "snapshot-catchup-entries",
    ),
    alias(
        "experimental-snapshot-catch-up-entries",
        Kind::Number(0, u64::MAX),
        "snapshot-catchup-entries",
    ),
    alias("experimental-warning-apply-duration", Kind::Duration, "warning-apply-duration"),
    alias(
        "experimental-warning-unary-request-duration",
        Kind::Duration,
        "warning-unary-request-duration",
    ),
    alias(
        "experimental-watch-progress-notify-interval",
        Kind::Duration,
        "watch-progress-notify-interval",
    ),
    alias("log-output", Kind::Paths, "log-outputs"),
];

/// Flags without a successor.
pub(super) const REMOVED: &[Flag] = &[
    switch("debug", ""),
    flag("log-package-levels", Kind::Text, "", "")
        .without_effect("--log-level applies to the whole process"),
    switch("enable-v2", "").without_effect(NO_V2),
    flag("experimental-enable-v2v3", Kind::Text, "", "").without_effect(NO_V2),
    switch("next-cluster-version-compatible", "").without_effect("it applies only to etcd 3.4"),
    flag("proxy", Kind::Choice(&["off", "readonly", "on"]), "off", "")
        .refused("there is no v2 proxy; point clients at the members, or run `etcd grpc-proxy`"),
    flag("proxy-dial-timeout", Kind::Number(0, u64::MAX), "1000", "").without_effect(NO_PROXY),
    flag("proxy-failure-wait", Kind::Number(0, u64::MAX), "5000", "").without_effect(NO_PROXY),
    flag("proxy-read-timeout", Kind::Number(0, u64::MAX), "0", "").without_effect(NO_PROXY),
    flag("proxy-refresh-interval", Kind::Number(0, u64::MAX), "30000", "").without_effect(NO_PROXY),
    flag("proxy-write-timeout", Kind::Number(0, u64::MAX), "5000", "").without_effect(NO_PROXY),
    switch("experimental-compact-hash-check-enabled", "")
        .without_effect("members always compare their data; see --compare-members"),
    switch("experimental-enable-lease-checkpoint", "").without_effect(LEASES),
    switch("experimental-enable-lease-checkpoint-persist", "").without_effect(LEASES),
    switch("experimental-initial-corrupt-check", "")
        .without_effect("checksums of all data are verified at every start"),
    switch("experimental-stop-grpc-service-on-defrag", "")
        .without_effect("there is no defragmentation"),
    flag("experimental-txn-mode-write-with-shared-buffer", Kind::Switch, "true", "")
        .without_effect("transactions copy no buffers"),
    flag("experimental-wait-cluster-ready-timeout", Kind::Duration, "5s", "")
        .without_effect("a member serves as soon as it knows its cluster"),
    flag("wait-cluster-ready-timeout", Kind::Duration, "5s", "")
        .without_effect("a member serves as soon as it knows its cluster"),
];
