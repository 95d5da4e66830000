//! Flags for operators: metrics, logging, tracing, maintenance, and unsafe flags.

use crate::flag::{Flag, Kind, flag, path, switch};

/// The `Profiling and Monitoring` group.
pub(super) const MONITORING: &[Flag] = &[
    switch("enable-pprof", "Serve Go's profiling pages.")
        .without_effect("there is no Go runtime to profile; use perf"),
    flag(
        "metrics",
        Kind::Choice(&["basic", "extensive"]),
        "basic",
        "Detail of /metrics; extensive adds histograms of RPC durations.",
    ),
    flag(
        "listen-metrics-urls",
        Kind::Urls,
        "",
        "Additional URLs that serve /metrics and the health checks.",
    ),
];

/// The `Logging` group.
pub(super) const LOGGING: &[Flag] = &[
    flag("logger", Kind::Choice(&["zap", "capnslog"]), "zap", "etcd's logging library.")
        .without_effect("log lines always have zap's format"),
    flag(
        "log-outputs",
        Kind::Paths,
        "default",
        "Outputs of the log: default, stderr, stdout, or paths of files.",
    ),
    flag(
        "log-level",
        Kind::Choice(&["debug", "info", "warn", "warning", "error", "panic", "fatal", ""]),
        "info",
        "Minimum level to log: debug, info, warn, error, panic, or fatal.",
    ),
    flag(
        "log-format",
        Kind::Choice(&["json", "console", ""]),
        "json",
        "Format of log lines: json or console.",
    ),
    switch("enable-log-rotation", "Rotate log files.")
        .without_effect("log files are not rotated; use logrotate with copytruncate"),
    flag(
        "log-rotation-config-json",
        Kind::Text,
        r#"{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}"#,
        "Settings of log rotation.",
    )
    .without_effect("log files are not rotated; use logrotate with copytruncate"),
    flag(
        "warning-unary-request-duration",
        Kind::Duration,
        "300ms",
        "RPC duration above which a warning is logged.",
    ),
];

/// The `Distributed tracing` group.
pub(super) const TRACING: &[Flag] = &[
    switch(
        "enable-distributed-tracing",
        "Send tracing spans of RPCs to a collector, with OTLP over gRPC.",
    ),
    flag(
        "distributed-tracing-address",
        Kind::Text,
        "localhost:4317",
        "Address of the collector, as host:port; without TLS.",
    ),
    flag("distributed-tracing-service-name", Kind::Text, "etcd", "Service name of the spans."),
    flag(
        "distributed-tracing-instance-id",
        Kind::Text,
        "",
        "Instance ID of the spans, different for each member.",
    ),
    flag(
        "distributed-tracing-sampling-rate",
        Kind::Number(0, 1_000_000),
        "0",
        "Number of sampled RPCs per million, unless the caller has decided.",
    ),
];

/// The `Backups` group.
pub(super) const BACKUPS: &[Flag] = &[
    flag(
        "backup-url",
        Kind::Text,
        "",
        "Where the leader stores backups: file:///DIRECTORY, s3://BUCKET/PATH, gs://BUCKET/PATH or \
         az://ACCOUNT/CONTAINER/PATH. All members need the same. Restore any moment with `holdfast \
         backup restore`. Holdfast only.",
    ),
    REPOSITORY_FLAGS[0],
    REPOSITORY_FLAGS[1],
    REPOSITORY_FLAGS[2],
    REPOSITORY_FLAGS[3],
    REPOSITORY_FLAGS[4],
    REPOSITORY_FLAGS[5],
    REPOSITORY_FLAGS[6],
    REPOSITORY_FLAGS[7],
    REPOSITORY_FLAGS[8],
    REPOSITORY_FLAGS[9],
    flag(
        "backup-max-loss",
        Kind::Duration,
        "10s",
        "Recovery point objective: the longest span of writes that a restore may lack. Changes are \
         uploaded at half this interval.",
    ),
    flag(
        "backup-snapshot-interval",
        Kind::Duration,
        "6h",
        "Interval of full backups, from which a restore begins.",
    ),
    flag(
        "backup-compression",
        Kind::Choice(&["none", "zstd"]),
        "none",
        "Compression of new backups. Versions before 0.3.0 cannot read compressed ones.",
    ),
    flag(
        "backup-retention",
        Kind::Duration,
        "168h",
        "How long every moment can be restored; 0 keeps everything.",
    ),
    flag(
        "backup-keep-daily",
        Kind::Number(0, 10_000),
        "0",
        "Number of days before --backup-retention of which one full backup is kept.",
    ),
    flag(
        "backup-keep-weekly",
        Kind::Number(0, 10_000),
        "0",
        "Number of weeks before --backup-retention of which one full backup is kept.",
    ),
    flag(
        "backup-keep-monthly",
        Kind::Number(0, 10_000),
        "0",
        "Number of months before --backup-retention of which one full backup is kept.",
    ),
];

/// Flags with which a backup repository is reached.
pub const REPOSITORY_FLAGS: &[Flag] = &[
    flag(
        "backup-prefix",
        Kind::Text,
        "",
        "Path below the URL, such as the cluster's name, if several clusters share the repository.",
    ),
    flag(
        "backup-region",
        Kind::Text,
        "",
        "Region of an S3 bucket. Default: AWS_REGION of the environment, or us-east-1.",
    ),
    flag(
        "backup-endpoint",
        Kind::Text,
        "",
        "URL of the object store, if it is not the cloud's own. For az://, the URL of the account. \
         Default for s3://: AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL of the environment.",
    ),
    flag(
        "backup-bucket-lookup",
        Kind::Choice(&["auto", "host", "path"]),
        "auto",
        "Where requests to S3 name the bucket. `auto` is `path`, except at Alibaba and Tencent.",
    ),
    flag(
        "backup-checksums",
        Kind::Switch,
        "true",
        "Send the headers x-amz-checksum-* with uploads to S3. Object Lock needs them.",
    ),
    flag(
        "backup-sse",
        Kind::Choice(&["", "AES256", "aws:kms", "aws:kms:dsse"]),
        "",
        "Server-side encryption that uploads to S3 ask for. Default: that of the bucket.",
    ),
    flag("backup-sse-kms-key-id", Kind::Text, "", "KMS key for --backup-sse aws:kms."),
    path("backup-cacert", "CA certificates that verify the object store, beside the public ones."),
    path(
        "backup-credentials",
        "Directory with a file for each of the cloud's variables, such as AWS_ACCESS_KEY_ID, or \
         `platform` for what the cloud gives to machines and pods. Default: the environment.",
    ),
    path(
        "backup-encryption-key-file",
        "File with the key that encrypts backups: 32 bytes, or their hexadecimal or base64 text. \
         Without it, the backups are lost. Further lines hold earlier keys. Changes take effect at \
         once.",
    ),
];

/// The `Maintenance` group.
pub(super) const MAINTENANCE: &[Flag] = &[
    flag(
        "auto-compaction-mode",
        Kind::Choice(&["periodic", "revision"]),
        "periodic",
        "Whether --auto-compaction-retention is a duration or a number of revisions.",
    ),
    flag(
        "auto-compaction-retention",
        Kind::Text,
        "0",
        "History to keep: a number of hours, a duration such as 5m, or a number of revisions; 0 \
         turns automatic compaction off.",
    ),
    flag(
        "corrupt-check-time",
        Kind::Duration,
        "0s",
        "Interval at which members compare all their data; 0 means one hour. If it is set, a \
         difference without a majority also raises the alarm CORRUPT.",
    ),
    flag(
        "compare-members",
        Kind::Choice(&["enforce", "report"]),
        "enforce",
        "What a member does whose data differs from the majority's: stop serving clients, or only \
         report it. Holdfast only.",
    ),
    flag(
        "compact-hash-check-time",
        Kind::Duration,
        "1m",
        "Interval at which hashes from compactions are compared.",
    )
    .without_effect("members always compare their data; see --compare-members"),
    flag(
        "compaction-batch-limit",
        Kind::Integer,
        "1000",
        "Number of revisions that one step of a compaction removes.",
    )
    .without_effect("compaction chooses the size of its steps itself"),
    flag(
        "compaction-sleep-interval",
        Kind::Duration,
        "10ms",
        "Pause between the steps of a compaction.",
    )
    .without_effect("compaction chooses the size of its steps itself"),
    flag(
        "watch-progress-notify-interval",
        Kind::Duration,
        "10m",
        "Interval of progress notifications for idle watches that asked for them, at least 100ms; \
         0 means 10m.",
    ),
    flag(
        "warning-apply-duration",
        Kind::Duration,
        "100ms",
        "Duration of applying a command above which a warning is logged.",
    ),
    flag(
        "bootstrap-defrag-threshold-megabytes",
        Kind::Number(0, u64::MAX),
        "0",
        "Defragment at start if it frees at least this much.",
    )
    .without_effect("space is reclaimed without defragmentation"),
    flag(
        "downgrade-check-time",
        Kind::Duration,
        "5s",
        "Interval at which the state of a downgrade is checked.",
    )
    .without_effect("a downgrade does not change any data"),
    flag(
        "v2-deprecation",
        Kind::Choice(&[
            "not-yet",
            "write-only",
            "write-only-skip-check",
            "write-only-drop-data",
            "gone",
        ]),
        "write-only",
        "Handling of etcd 2's data.",
    )
    .without_effect("there is no v2 API"),
];

/// The `Unsafe` group.
pub(super) const UNSAFE: &[Flag] = &[
    switch(
        "force-new-cluster",
        "Start as the only member of a new cluster, with the data of the old one. Prefer \
         `holdfast recover`. If the last start had this flag too, it is ignored when a majority \
         answers within 20 s.",
    ),
    switch(
        "unsafe-no-fsync",
        "Acknowledge writes before they are on disk. A crash of the machine then loses them.",
    ),
];
