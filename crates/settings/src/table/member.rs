//! Flags of a member: directories, addresses, timing, limits.

use crate::flag::{Flag, Kind, flag, path, switch};

/// The `Member` group.
pub(super) const MEMBER: &[Flag] = &[
    flag(
        "name",
        Kind::Text,
        "default",
        "Human-readable name of this member. It must be unique in the cluster.",
    ),
    flag(
        "settings",
        Kind::Path,
        "",
        "Settings to read: a machine's directory that `holdfast setup` has created, or a file \
         with lines like HOLDFAST_NAME=m1. Flags and environment variables override them. \
         Commands such as `holdfast status` take this flag too. Holdfast only.",
    ),
    flag("data-dir", Kind::Path, "", "Data directory."),
    path(
        "wal-dir",
        "Directory for the write-ahead log, to put it on a separate disk. Default: inside \
         --data-dir.",
    ),
    path(
        "config-file",
        "YAML or JSON file with settings, whose keys are names of flags. All other flags and \
         environment variables are then ignored.",
    ),
    flag(
        "snapshot-count",
        Kind::Number(0, u64::MAX),
        "10000",
        "How often a checkpoint (etcd's snapshot) is written. By default, that happens after 64 \
         MiB of log. A number N from 1 to 9999 lowers this size to N times 256 bytes.",
    ),
    flag(
        "snapshot-catchup-entries",
        Kind::Number(0, u64::MAX),
        "5000",
        "Number of log entries to keep from before the latest checkpoint, so that a slow member \
         can catch up without a snapshot. At most 32 MiB are kept. The default works differently, \
         unless checkpoints are less than 32 MiB apart: it keeps the newest 5000 entries, and \
         older ones until all members have them.",
    ),
    flag(
        "heartbeat-interval",
        Kind::Number(1, 50_000),
        "100",
        "Interval between a leader's heartbeats, in milliseconds.",
    ),
    flag(
        "election-timeout",
        Kind::Number(1, u64::MAX),
        "1000",
        "Longest time without a leader before an election starts, in milliseconds: at least five \
         heartbeat intervals, at most 50000.",
    ),
    flag(
        "initial-election-tick-advance",
        Kind::Switch,
        "true",
        "Shorten the first election timeout after a start, so that a leader is elected sooner.",
    ),
    switch(
        "leader-lease-reads",
        "Let the leader serve linearizable reads without asking a majority each time. It takes \
         effect when a majority of the members has this flag. A read may return stale data if the \
         clocks of two members drift apart by more than 10 %, or if a member's process is paused \
         without noticing. A leader that crashes is replaced up to an election timeout later. \
         Holdfast only.",
    ),
    switch(
        "require-catch-up",
        "After a start, refuse serializable reads and watches until this member has caught up, as \
         etcd does. Without this flag, a member that finds no leader serves the data that it had \
         when it stopped. Status and snapshot requests are always served. Holdfast only.",
    ),
    flag(
        "listen-peer-urls",
        Kind::Urls,
        "http://localhost:2380",
        "URLs to listen on for other members.",
    ),
    flag(
        "listen-client-urls",
        Kind::Urls,
        "http://localhost:2379",
        "URLs to listen on for clients: gRPC, and also HTTP unless --listen-client-http-urls is \
         given.",
    ),
    flag(
        "listen-client-http-urls",
        Kind::Urls,
        "",
        "URLs to listen on for HTTP only; --listen-client-urls then serves only gRPC.",
    ),
    flag("max-snapshots", Kind::Number(0, u64::MAX), "5", "Number of checkpoints to keep.")
        .without_effect("the two newest checkpoints are kept, or one while the disk is full"),
    flag("max-wals", Kind::Number(0, u64::MAX), "5", "Number of log files to keep.")
        .without_effect("log files are recycled when no member needs them"),
    switch("memory-mlock", "Lock the process's memory, so that it is not swapped out.")
        .without_effect("turn swap off instead, or limit it with a cgroup"),
    flag(
        "quota-backend-bytes",
        Kind::Integer,
        "0",
        "Maximum size of live data in bytes, above which writes are refused; 0 means 2 GiB, -1 \
         means no limit.",
    ),
    flag(
        "memory-budget-bytes",
        Kind::Number(0, i64::MAX as u64),
        "0",
        "Memory for the key index and for cached values, in bytes. Values that do not fit are \
         read from the disk. 0 means half of the container's memory limit. If there is no limit, \
         0 means 4 GiB or half of the machine's memory, whichever is less. Needs \
         --storage-format=segments. Holdfast only.",
    ),
    flag(
        "storage-format",
        Kind::Choice(&["segments", "snapshots", ""]),
        "",
        "Format of the data on disk. With segments, values can exceed the memory. With snapshots, \
         all data must fit into memory. If it is not set, new clusters use segments, existing \
         members keep their format, and a member that joins takes the leader's. Releases without \
         this flag cannot read segments. Holdfast only.",
    ),
    flag(
        "backend-bbolt-freelist-type",
        Kind::Choice(&["map", "array", ""]),
        "map",
        "Free page management of etcd's database.",
    )
    .without_effect("there is no bbolt database"),
    flag(
        "backend-batch-interval",
        Kind::Duration,
        "100ms",
        "Longest time that etcd's database collects writes.",
    )
    .without_effect("there is no backend database; the log alone makes writes durable"),
    flag(
        "backend-batch-limit",
        Kind::Integer,
        "10000",
        "Number of writes that etcd's database collects.",
    )
    .without_effect("there is no backend database; the log alone makes writes durable"),
    flag(
        "max-txn-ops",
        Kind::Number(0, u32::MAX as u64),
        "128",
        "Maximum number of operations in a transaction.",
    ),
    flag(
        "max-request-bytes",
        Kind::Number(1, i32::MAX as u64),
        "1572864",
        "Maximum size of a client's request in bytes.",
    ),
    flag(
        "max-concurrent-streams",
        Kind::Number(0, u32::MAX as u64),
        "4294967295",
        "Maximum number of concurrent streams per client connection; 0 means no limit.",
    ),
    flag(
        "client-threads",
        Kind::Text,
        "auto",
        "Number of threads that serve clients, up to 1024. With 0, the Raft thread also serves \
         the clients. auto means 0 on one or two CPUs, and otherwise the number of CPUs minus 1. \
         Memory caps the number: one thread per 64 MiB with auto, and one per 32 MiB with an \
         explicit number.",
    ),
    flag(
        "grpc-keepalive-min-time",
        Kind::Duration,
        "5s",
        "Shortest interval between a client's pings before it is disconnected.",
    )
    .without_effect("only floods of pings are refused"),
    flag(
        "grpc-keepalive-interval",
        Kind::Duration,
        "2h",
        "Idle time after which a client is pinged, at least 1s; 0 means never.",
    ),
    flag(
        "grpc-keepalive-timeout",
        Kind::Duration,
        "20s",
        "Time that a client has to answer a ping; 0 means no limit.",
    ),
    switch("socket-reuse-port", "Set SO_REUSEPORT on listening sockets.")
        .in_file("socket-options", "reuse-port"),
    switch("socket-reuse-address", "Set SO_REUSEADDR on listening sockets.")
        .in_file("socket-options", "reuse-address")
        .without_effect("SO_REUSEADDR is always set"),
    flag("enable-grpc-gateway", Kind::Switch, "true", "Serve the JSON gateway below /v3/."),
    switch("ui", "Serve a read-only web page with the cluster's status at /ui on the client URLs."),
    flag("raft-read-timeout", Kind::Duration, "5s", "Read timeout of connections between members.")
        .without_effect("heartbeats detect dead connections"),
    flag(
        "raft-write-timeout",
        Kind::Duration,
        "5s",
        "Write timeout of connections between members.",
    )
    .without_effect("heartbeats detect dead connections"),
    flag("feature-gates", Kind::Text, "", "Feature gates to turn on or off, as A=true,B=false."),
];
