//! Tests of the table of flags.

use std::collections::BTreeSet;

use super::*;
use crate::flag::Effect;
use crate::values::default;

/// Flags of etcd 3.7.1 with the defaults in its program.
const ETCD: &[(&str, &str)] = &[
    ("advertise-client-urls", "http://localhost:2379"),
    ("auth-token", "simple"),
    ("auth-token-ttl", "300"),
    ("auto-compaction-mode", "periodic"),
    ("auto-compaction-retention", "0"),
    ("auto-tls", "false"),
    ("backend-batch-interval", "0s"),
    ("backend-batch-limit", "0"),
    ("backend-bbolt-freelist-type", ""),
    ("bcrypt-cost", "10"),
    ("bootstrap-defrag-threshold-megabytes", "0"),
    ("cert-file", ""),
    ("cipher-suites", ""),
    ("client-cert-allowed-hostname", ""),
    ("client-cert-auth", "false"),
    ("client-cert-file", ""),
    ("client-crl-file", ""),
    ("client-key-file", ""),
    ("compact-hash-check-time", "1m0s"),
    ("compaction-batch-limit", "0"),
    ("compaction-sleep-interval", "0s"),
    ("config-file", ""),
    ("corrupt-check-time", "0s"),
    ("cors", "*"),
    ("data-dir", ""),
    ("discovery-cacert", ""),
    ("discovery-cert", ""),
    ("discovery-dial-timeout", "2s"),
    ("discovery-endpoints", ""),
    ("discovery-fallback", "exit"),
    ("discovery-insecure-skip-tls-verify", "false"),
    ("discovery-insecure-transport", "true"),
    ("discovery-keepalive-time", "2s"),
    ("discovery-keepalive-timeout", "6s"),
    ("discovery-key", ""),
    ("discovery-password", ""),
    ("discovery-request-timeout", "5s"),
    ("discovery-srv", ""),
    ("discovery-srv-name", ""),
    ("discovery-token", ""),
    ("discovery-user", ""),
    ("distributed-tracing-address", "localhost:4317"),
    ("distributed-tracing-instance-id", ""),
    ("distributed-tracing-sampling-rate", "0"),
    ("distributed-tracing-service-name", "etcd"),
    ("downgrade-check-time", "5s"),
    ("election-timeout", "1000"),
    ("enable-distributed-tracing", "false"),
    ("enable-grpc-gateway", "true"),
    ("enable-log-rotation", "false"),
    ("enable-pprof", "false"),
    ("feature-gates", ""),
    ("force-new-cluster", "false"),
    ("grpc-keepalive-interval", "2h0m0s"),
    ("grpc-keepalive-min-time", "5s"),
    ("grpc-keepalive-timeout", "20s"),
    ("heartbeat-interval", "100"),
    ("host-whitelist", "*"),
    ("initial-advertise-peer-urls", "http://localhost:2380"),
    ("initial-cluster", "default=http://localhost:2380"),
    ("initial-cluster-state", "new"),
    ("initial-cluster-token", "etcd-cluster"),
    ("initial-election-tick-advance", "true"),
    ("key-file", ""),
    ("listen-client-http-urls", ""),
    ("listen-client-urls", "http://localhost:2379"),
    ("listen-metrics-urls", ""),
    ("listen-peer-urls", "http://localhost:2380"),
    ("log-format", "json"),
    ("log-level", "info"),
    ("log-outputs", "default"),
    (
        "log-rotation-config-json",
        r#"{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}"#,
    ),
    ("logger", "zap"),
    ("max-concurrent-streams", "4294967295"),
    ("max-learners", "1"),
    ("max-request-bytes", "1572864"),
    ("max-snapshots", "5"),
    ("max-txn-ops", "128"),
    ("max-wals", "5"),
    ("memory-mlock", "false"),
    ("metrics", "basic"),
    ("name", "default"),
    ("peer-auto-tls", "false"),
    ("peer-cert-allowed-cn", ""),
    ("peer-cert-allowed-hostname", ""),
    ("peer-cert-file", ""),
    ("peer-client-cert-auth", "false"),
    ("peer-client-cert-file", ""),
    ("peer-client-key-file", ""),
    ("peer-crl-file", ""),
    ("peer-key-file", ""),
    ("peer-skip-client-san-verification", "false"),
    ("peer-trusted-ca-file", ""),
    ("pre-vote", "true"),
    ("quota-backend-bytes", "0"),
    ("raft-read-timeout", "5s"),
    ("raft-write-timeout", "5s"),
    ("self-signed-cert-validity", "1"),
    ("snapshot-catchup-entries", "5000"),
    ("snapshot-count", "10000"),
    ("socket-reuse-address", "false"),
    ("socket-reuse-port", "false"),
    ("strict-reconfig-check", "true"),
    ("tls-max-version", ""),
    ("tls-min-version", "TLS1.2"),
    ("trusted-ca-file", ""),
    ("unsafe-no-fsync", "false"),
    ("v2-deprecation", "write-only"),
    ("wal-dir", ""),
    ("warning-apply-duration", "100ms"),
    ("warning-unary-request-duration", "300ms"),
    ("watch-progress-notify-interval", "0s"),
];

/// Flags where etcd's program has a zero that stands for another default, which our help shows.
const SPELLED_OUT: &[(&str, &str)] = &[
    ("backend-batch-interval", "100ms"),
    ("backend-batch-limit", "10000"),
    ("backend-bbolt-freelist-type", "map"),
    ("compaction-batch-limit", "1000"),
    ("compaction-sleep-interval", "10ms"),
    // Only this member, with its own name and URLs.
    ("initial-cluster", ""),
    ("watch-progress-notify-interval", "10m"),
];

/// Flags that etcd no longer has, or never had.
const OTHERS: &[&str] = &[
    "audit-log",
    "backup-bucket-lookup",
    "backup-cacert",
    "backup-checksums",
    "backup-compression",
    "backup-credentials",
    "backup-encryption-key-file",
    "backup-endpoint",
    "backup-keep-daily",
    "backup-keep-monthly",
    "backup-keep-weekly",
    "backup-max-loss",
    "backup-prefix",
    "backup-region",
    "backup-retention",
    "backup-snapshot-interval",
    "backup-sse",
    "backup-sse-kms-key-id",
    "backup-url",
    "client-cert-allowed-cn",
    "client-threads",
    "compare-members",
    "discovery",
    "discovery-proxy",
    "follow",
    "follow-cacert",
    "follow-cert",
    "follow-forwards-writes",
    "follow-key",
    "follow-password-file",
    "follow-user",
    "join",
    "leader-lease-reads",
    "memory-budget-bytes",
    "operator-token-file",
    "protect-membership",
    "require-catch-up",
    "settings",
    "storage-format",
    "ui",
];

/// Flags of etcd 3.4 to 3.6 that 3.7 no longer has.
const EARLIER: &[&str] = &[
    "debug",
    "enable-v2",
    "experimental-backend-bbolt-freelist-type",
    "experimental-bootstrap-defrag-threshold-megabytes",
    "experimental-compact-hash-check-enabled",
    "experimental-compact-hash-check-time",
    "experimental-compaction-batch-limit",
    "experimental-compaction-sleep-interval",
    "experimental-corrupt-check-time",
    "experimental-distributed-tracing-address",
    "experimental-distributed-tracing-instance-id",
    "experimental-distributed-tracing-sampling-rate",
    "experimental-distributed-tracing-service-name",
    "experimental-downgrade-check-time",
    "experimental-enable-distributed-tracing",
    "experimental-enable-lease-checkpoint",
    "experimental-enable-lease-checkpoint-persist",
    "experimental-enable-v2v3",
    "experimental-initial-corrupt-check",
    "experimental-max-learners",
    "experimental-memory-mlock",
    "experimental-peer-skip-client-san-verification",
    "experimental-snapshot-catch-up-entries",
    "experimental-snapshot-catchup-entries",
    "experimental-stop-grpc-service-on-defrag",
    "experimental-txn-mode-write-with-shared-buffer",
    "experimental-wait-cluster-ready-timeout",
    "experimental-warning-apply-duration",
    "experimental-warning-unary-request-duration",
    "experimental-watch-progress-notify-interval",
    "log-output",
    "log-package-levels",
    "next-cluster-version-compatible",
    "proxy",
    "proxy-dial-timeout",
    "proxy-failure-wait",
    "proxy-read-timeout",
    "proxy-refresh-interval",
    "proxy-write-timeout",
    "wait-cluster-ready-timeout",
];

#[test]
fn every_flag_of_etcd_is_known_with_its_default() {
    for (name, default_text) in ETCD {
        let flag = find(name).unwrap_or_else(|| panic!("--{name} is missing"));
        let spelled_out = SPELLED_OUT.iter().find(|(other, _)| other == name);
        let expected = spelled_out.map_or(*default_text, |(_, text)| text);
        assert_eq!(Ok(default(flag)), flag.read(expected.as_ref()), "the default of --{name}");
    }
}

#[test]
fn every_flag_is_etcds_or_listed() {
    let known: BTreeSet<&str> =
        flags().filter(|flag| flag.effect != Effect::Past).map(|flag| flag.name).collect();
    let others = OTHERS.iter().chain(EARLIER).copied();
    let expected: BTreeSet<&str> = ETCD.iter().map(|(name, _)| *name).chain(others).collect();
    assert_eq!(known, expected);
}

#[test]
fn aliases_have_the_kind_of_their_flag() {
    for flag in flags().filter(|flag| flag.target() != flag.name) {
        let target = find(flag.target()).unwrap_or_else(|| panic!("{} is missing", flag.target()));
        assert_eq!(flag.kind, target.kind, "--{}", flag.name);
        assert_eq!(target.target(), target.name, "--{} is an alias of an alias", flag.name);
    }
}

#[test]
fn names_and_places_in_a_file_are_used_once() {
    let names: BTreeSet<&str> = flags().map(|flag| flag.name).collect();
    assert_eq!(names.len(), flags().count());
    let places: Vec<_> = flags().filter_map(|flag| flag.file_key).collect();
    let once: BTreeSet<_> = places.iter().collect();
    assert_eq!(once.len(), places.len());
    for (section, _) in places {
        assert!(find(section).is_none(), "{section} is a section and a flag");
    }
}

#[test]
fn help_texts_are_sentences_and_reasons_are_not() {
    for flag in flags().filter(|flag| !flag.help.is_empty()) {
        assert!(flag.help.ends_with('.'), "--{}: {}", flag.name, flag.help);
        assert!(!flag.help.contains("  "), "--{}: {}", flag.name, flag.help);
        match flag.effect {
            Effect::Used | Effect::Past | Effect::Alias(_) => {}
            Effect::Nothing(text) | Effect::Refused(text) => {
                assert!(!text.ends_with('.'), "--{}: {text}", flag.name);
                assert!(!text.contains("  "), "--{}: {text}", flag.name);
            }
        }
    }
}
