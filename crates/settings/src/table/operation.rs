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
        "Number of RPCs per million to trace. A sampling decision of the caller overrides it.",
    ),
];

/// The `Backups` group.
pub(super) const BACKUPS: &[Flag] = &[
    flag(
        "backup-url",
        Kind::Text,
        "",
        "Where the leader stores backups: file:///DIRECTORY, s3://BUCKET/PATH, gs://BUCKET/PATH \
         or az://ACCOUNT/CONTAINER/PATH. All members need the same URL. Backups are continuous, \
         so `holdfast backup restore` can do a point-in-time recovery. Holdfast only.",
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
        "Recovery point objective (RPO): how far the backups may lag behind the cluster. Changes \
         are uploaded at half this interval.",
    ),
    flag(
        "backup-snapshot-interval",
        Kind::Duration,
        "6h",
        "Interval between full backups. A restore loads a full backup, and replays the changes \
         after it.",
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
        "How far back a point-in-time recovery can go; 0 keeps everything.",
    ),
    flag(
        "backup-keep-daily",
        Kind::Number(0, 10_000),
        "0",
        "Beyond --backup-retention, keep one full backup per day for this many days.",
    ),
    flag(
        "backup-keep-weekly",
        Kind::Number(0, 10_000),
        "0",
        "Beyond --backup-retention, keep one full backup per week for this many weeks.",
    ),
    flag(
        "backup-keep-monthly",
        Kind::Number(0, 10_000),
        "0",
        "Beyond --backup-retention, keep one full backup per month for this many months.",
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
        "Addressing style of S3 requests: `host` is virtual-hosted style, and `path` is path \
         style. `auto` means `path`, except at Alibaba and Tencent.",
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
    path(
        "backup-cacert",
        "CA certificates that verify the object store, in addition to the public CAs.",
    ),
    path(
        "backup-credentials",
        "Credentials for the object store: a directory with one file per variable, such as \
         AWS_ACCESS_KEY_ID, or the word `platform` for the cloud identity of the machine or pod. \
         Default: environment variables.",
    ),
    path(
        "backup-encryption-key-file",
        "File with the key that encrypts backups: 32 bytes, or their hexadecimal or base64 text. \
         Keep a copy: without the key, the backups cannot be restored. After a key rotation, list \
         the old keys on further lines. Changes take effect at once.",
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
        "Interval at which members compare all their data; 0 means one hour. If this flag is set, \
         and the members differ so that no majority agrees, they also raise the alarm CORRUPT.",
    ),
    flag(
        "compare-members",
        Kind::Choice(&["enforce", "report"]),
        "enforce",
        "What a member does if its data differs from the majority's. With enforce, it stops \
         serving clients. With report, it only reports the difference. Holdfast only.",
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
         `holdfast recover`. Remove the flag after one start. If it stays, the next start ignores \
         it only if a majority of the members answers within 20 s.",
    ),
    switch(
        "unsafe-no-fsync",
        "Acknowledge writes before they are on disk. A crash of the machine then loses them.",
    ),
];
