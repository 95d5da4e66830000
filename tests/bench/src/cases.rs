//! The comparisons ("cases").

mod build;

use std::time::Duration;

use build::{
    backed_up, case, curve, few, follow, hard, large, named, quick, sweep, tells, tls, to_all,
    tool, users, watch,
};

/// A comparison. Each run has its own cluster with empty data.
#[derive(Clone, Copy, Debug)]
pub(super) struct Case {
    /// Name on the command line and in the samples.
    pub(super) name: &'static str,
    /// Title for readers.
    pub(super) title: &'static str,
    pub(super) members: usize,
    pub(super) work: Work,
    pub(super) part: Part,
    /// Whether all connections use TLS with client certificates, also without `--tls`.
    pub(super) has_tls: bool,
    /// Maximum number of rounds. It is lower for cases that take minutes.
    pub(super) rounds_max: u64,
}

/// Maximum number of rounds of cases that take minutes and measure many things each time.
const FEW_ROUNDS: u64 = 3;

/// The runs that include a case, unless it is named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// Runs with `--quick`, and complete runs.
    Quick,
    /// Complete runs.
    Whole,
    /// Runs with `--curves`: how figures grow with values, members, keys and watchers.
    Curve,
    /// None, because the case takes long.
    Named,
}

/// How the leader fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    /// Killed: its connections are reset immediately.
    Kill,
    /// Stopped: it no longer answers.
    Stop,
}

/// What a case does with the cluster.
#[derive(Clone, Copy, Debug)]
pub(super) enum Work {
    /// Runs etcd's `benchmark`.
    Tool(Tool),
    /// Runs our own load generator in closed and open loops: finds the highest rate, and the
    /// latencies below it.
    Sweep {
        /// Arguments of `load run` that select the requests.
        words: &'static [&'static str],
        /// Whether all keys are written before the measurement.
        filled: bool,
    },
    /// Runs our own load generator with 6 connections and 256 requests in flight on each, for
    /// 10,000 keys with values of 1 KiB. `op` is its `--op`.
    Deep { op: &'static str },
    /// Writes this number of keys; measures memory, ranges over all keys, and restarts.
    Large { keys: u64, quick_keys: u64 },
    /// Repeatedly fails the leader.
    Failover { loss: Loss, losses: usize, quick_losses: usize },
    /// Puts at a fixed rate, during compactions and during a defragmentation.
    Disturbed { rate: u64, seconds: u64 },
    /// Opens connections that watch a key without events.
    Idle { connections: usize },
    /// Follows the cluster with one of Holdfast, during puts at a fixed rate, and promotes that.
    Follow { rate: u64, seconds: u64 },
    /// Runs etcd's `benchmark` without and with users, in turn.
    Users(Tool),
    /// Runs etcd's `benchmark` without and with backups, in turn.
    BackedUp(Tool),
    /// Restores a backup with this number of changes.
    Restore { changes: u64 },
    /// Puts and reads while all disks are slow.
    SlowDisks { clients: u32 },
    /// Puts and reads while the disk of the leader stalls.
    Stall,
    /// Holds locks while it stalls for long.
    Sessions(Role),
    /// Sends requests of many kinds to a store, and to one of ten times its size.
    Growth,
    /// Updates a few keys in a burst, and then rests.
    Small,
    /// After that burst, updates them eight times a second from one compaction to the next.
    Wear,
    /// Puts, reads and catches up with this round trip between the members.
    FarMembers(Duration),
    /// Puts and reads with this round trip between the client and the members.
    FarClient(Duration),
    /// Sends small requests during a flood.
    Flood(Flood),
    /// Does what a Kubernetes with this number of nodes does.
    Kubernetes { nodes: u64, seconds: u64 },
    /// Serves a real kube-apiserver.
    ApiServer,
    /// Sends a snapshot with this number of keys to a member, and restarts that.
    Feed { keys: u64 },
    /// Writes a key with 1000 watchers, with our own load generator.
    Events { puts: u64 },
}

/// The member whose disk stalls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Leader,
    Follower,
}

/// Clients that ask for more than a server can do at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flood {
    Lists,
    Values,
    UnreadWatches,
}

impl Flood {
    /// Returns the arguments of `load run`.
    pub(super) fn words(self) -> &'static str {
        match self {
            Flood::Lists => "--op=range --all --connections=100 --total=100 --seconds=120",
            Flood::Values => {
                "--op=put --value-bytes=1000000 --keys=100 --connections=100 --in-flight=1000 \
                 --total=1000 --seconds=120"
            }
            Flood::UnreadWatches => "--op=put --value-bytes=4096 --keys=1000 --rate=2000",
        }
    }
}

/// A run of etcd's `benchmark`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tool {
    pub(super) connections: u32,
    pub(super) clients: u32,
    /// Subcommand and its flags, without the total.
    pub(super) words: &'static [&'static str],
    /// Flag for the number of requests, and the number.
    pub(super) total: (&'static str, u64),
    /// Answers per request: one put sends an event to each watcher.
    pub(super) each: u64,
    pub(super) tells: Tells,
    pub(super) target: Target,
}

/// Which figures of the tool are meaningful.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tells {
    RateAndLatency,
    /// The tool measures events that arrive as fast as possible, so its latencies are only those of
    /// its own loop.
    Rate,
    /// The rate is only the speed at which the tool sorts its figures.
    Latency,
    /// The tool reports reads and writes separately. We add their rates, and use the latencies of
    /// the writes.
    ReadsAndWrites,
}

/// Members to which requests are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Leader,
    All,
}

/// Keys of 32 bytes, values of 256 bytes.
const PUT: &[&str] =
    &["put", "--key-size=32", "--val-size=256", "--sequential-keys", "--key-space-size=10000000"];
const PUT_16B: &[&str] =
    &["put", "--key-size=32", "--val-size=16", "--sequential-keys", "--key-space-size=10000000"];
const PUT_4K: &[&str] =
    &["put", "--key-size=32", "--val-size=4096", "--sequential-keys", "--key-space-size=10000"];
const PUT_64K: &[&str] =
    &["put", "--key-size=32", "--val-size=65536", "--sequential-keys", "--key-space-size=1000"];
const PUT_1M: &[&str] =
    &["put", "--key-size=32", "--val-size=1048576", "--sequential-keys", "--key-space-size=100"];
const SERIALIZABLE: &[&str] = &["range", "foo", "--consistency=s"];
const LINEARIZABLE: &[&str] = &["range", "foo", "--consistency=l"];
const TXN_PUT: &[&str] =
    &["txn-put", "--key-size=32", "--val-size=256", "--key-space-size=100000", "--txn-ops=1"];
const TXN_PUT_10: &[&str] =
    &["txn-put", "--key-size=32", "--val-size=256", "--key-space-size=100000", "--txn-ops=10"];
const TXN_MIXED: &[&str] = &[
    "txn-mixed",
    "",
    "--limit=1",
    "--rw-ratio=1",
    "--key-size=32",
    "--val-size=256",
    "--key-space-size=1000",
];
const WATCH: &[&str] =
    &["watch", "--streams=10", "--watch-per-stream=100", "--watched-key-total=1"];
const WATCH_100: &[&str] =
    &["watch", "--streams=10", "--watch-per-stream=10", "--watched-key-total=1"];
const WATCH_10K: &[&str] =
    &["watch", "--streams=10", "--watch-per-stream=1000", "--watched-key-total=1"];
const WATCH_LATENCY: &[&str] =
    &["watch-latency", "--streams=10", "--watchers-per-stream=10", "--put-rate=1000"];
const KEEPALIVE: &[&str] = &["lease-keepalive"];

const LOAD_PUT: &[&str] = &["--op=put", "--keys=100000"];
const LOAD_SERIALIZABLE: &[&str] = &["--op=range", "--keys=10000", "--serializable"];
const LOAD_LINEARIZABLE: &[&str] = &["--op=range", "--keys=10000"];
const LOAD_TXN: &[&str] = &["--op=txn", "--keys=100000"];
const LOAD_MIXED: &[&str] = &["--op=mixed", "--keys=10000", "--reads-percent=80"];

/// All cases, in the order in which they run.
pub(super) const CASES: &[Case] = &[
    quick(tls(tool("tls-put-100", "TLS, put, 100 clients", 3, 100, PUT, 100_000))),
    tls(tool("tls-put-1000", "TLS, put, 1000 clients", 3, 1000, PUT, 100_000)),
    quick(tls(tool("tls-lin", "TLS, linearizable range", 3, 100, LINEARIZABLE, 150_000))),
    tls(tool("tls-txn", "TLS, txn of 1 put", 3, 100, TXN_PUT, 100_000)),
    tls(tool("tls-keepalive", "TLS, lease keepalive", 3, 100, KEEPALIVE, 150_000)),
    hard("deep-put", "TLS, put of 1 KiB, 1536 in flight", Work::Deep { op: "put" }),
    hard("deep-txn", "TLS, txn of 1 KiB, 1536 in flight", Work::Deep { op: "txn" }),
    hard("deep-lin", "TLS, linearizable range, 1536 in flight", Work::Deep { op: "range" }),
    hard("far-1", "1 ms between members", Work::FarMembers(Duration::from_millis(1))),
    hard("far-10", "10 ms between members", Work::FarMembers(Duration::from_millis(10))),
    hard("far-100", "100 ms between members", Work::FarMembers(Duration::from_millis(100))),
    hard("far-client-1", "1 ms to the client", Work::FarClient(Duration::from_millis(1))),
    hard("far-client-10", "10 ms to the client", Work::FarClient(Duration::from_millis(10))),
    hard("far-client-100", "100 ms to the client", Work::FarClient(Duration::from_millis(100))),
    hard("far-client-150", "150 ms to the client", Work::FarClient(Duration::from_millis(150))),
    hard("slow-100", "slow disks, 100 clients", Work::SlowDisks { clients: 100 }),
    hard("slow-1000", "slow disks, 1000 clients", Work::SlowDisks { clients: 1000 }),
    hard("stall", "the disk of the leader stalls", Work::Stall),
    hard("sessions", "the disk of the leader stalls for 20 s", Work::Sessions(Role::Leader)),
    hard("sessions-follower", "that of a follower stalls for 20 s", Work::Sessions(Role::Follower)),
    hard("small", "a small cluster in a burst, and at rest", Work::Small),
    hard("wear", "a small cluster with 8 writes a second", Work::Wear),
    few(case("growth", "requests at ten times the data, 1 member", 1, Work::Growth)),
    hard("flood-lists", "100 clients list 300,000 keys", Work::Flood(Flood::Lists)),
    hard("flood-values", "1000 clients write 1 MB values", Work::Flood(Flood::Values)),
    hard("flood-watches", "10 clients never read their watch", Work::Flood(Flood::UnreadWatches)),
    hard("apiserver", "pods through a real kube-apiserver", Work::ApiServer),
    hard("nodes-5k", "5,000 nodes", Work::Kubernetes { nodes: 5_000, seconds: 20 }),
    hard("nodes-25k", "25,000 nodes", Work::Kubernetes { nodes: 25_000, seconds: 20 }),
    tls(few(case(
        "nodes-alone",
        "100,000 nodes, 1 member",
        1,
        Work::Kubernetes { nodes: 100_000, seconds: 60 },
    ))),
    hard("nodes-100k", "100,000 nodes", Work::Kubernetes { nodes: 100_000, seconds: 60 }),
    named(hard(
        "nodes-hour",
        "100,000 nodes for an hour",
        Work::Kubernetes { nodes: 100_000, seconds: 3600 },
    )),
    named(tls(case(
        "nodes-alone-hour",
        "100,000 nodes for an hour, 1 member",
        1,
        Work::Kubernetes { nodes: 100_000, seconds: 3600 },
    ))),
    hard("feed", "5 M keys", Work::Feed { keys: 5_000_000 }),
    case("events", "1000 watchers of a key, own generator", 1, Work::Events { puts: 5000 }),
    backed_up(tls(tool("backup-put", "TLS, put with backups", 3, 100, PUT, 300_000))),
    few(case("restore-1m", "restore of 1 M changes", 1, Work::Restore { changes: 1_000_000 })),
    few(case("restore-10m", "restore of 10 M changes", 1, Work::Restore { changes: 10_000_000 })),
    named(case(
        "restore-100m",
        "restore of 100 M changes",
        1,
        Work::Restore { changes: 100_000_000 },
    )),
    tool("put-1-1", "put, 1 member, 1 client", 1, 1, PUT, 10_000),
    quick(tool("put-1-100", "put, 1 member, 100 clients", 1, 100, PUT, 100_000)),
    tool("put-1-1000", "put, 1 member, 1000 clients", 1, 1000, PUT, 200_000),
    quick(tool("put-3-1", "put, 3 members, 1 client", 3, 1, PUT, 10_000)),
    quick(tool("put-3-100", "put, 3 members, 100 clients", 3, 100, PUT, 100_000)),
    quick(tool("put-3-1000", "put, 3 members, 1000 clients", 3, 1000, PUT, 200_000)),
    to_all(tool(
        "put-3-1000-all",
        "put, 3 members, 1000 clients, all asked",
        3,
        1000,
        PUT,
        200_000,
    )),
    tool("ser-1-1", "serializable range, 1 member, 1 client", 1, 1, SERIALIZABLE, 20_000),
    tool("ser-1-100", "serializable range, 1 member, 100 clients", 1, 100, SERIALIZABLE, 200_000),
    tool(
        "ser-1-1000",
        "serializable range, 1 member, 1000 clients",
        1,
        1000,
        SERIALIZABLE,
        200_000,
    ),
    quick(tool(
        "ser-3-100",
        "serializable range, 3 members, 100 clients",
        3,
        100,
        SERIALIZABLE,
        200_000,
    )),
    tool("lin-1-100", "linearizable range, 1 member, 100 clients", 1, 100, LINEARIZABLE, 200_000),
    tool("lin-3-1", "linearizable range, 3 members, 1 client", 3, 1, LINEARIZABLE, 10_000),
    quick(tool(
        "lin-3-100",
        "linearizable range, 3 members, 100 clients",
        3,
        100,
        LINEARIZABLE,
        150_000,
    )),
    tool(
        "lin-3-1000",
        "linearizable range, 3 members, 1000 clients",
        3,
        1000,
        LINEARIZABLE,
        150_000,
    ),
    quick(tool("txn-put-3-100", "txn of 1 put, 3 members, 100 clients", 3, 100, TXN_PUT, 100_000)),
    tool("txn-put-10-3-100", "txn of 10 puts, 3 members, 100 clients", 3, 100, TXN_PUT_10, 20_000),
    tells(
        Tells::ReadsAndWrites,
        tool("txn-mixed-3-100", "txn of reads and writes, 3 members", 3, 100, TXN_MIXED, 50_000),
    ),
    quick(watch("watch-1", "watch, 1 member, 1000 watchers of a key", 1, WATCH, 4_000, 1000)),
    watch("watch-3", "watch, 3 members, 1000 watchers of a key", 3, WATCH, 4_000, 1000),
    tells(
        Tells::Latency,
        watch(
            "watch-latency-1",
            "watch latency, 100 watchers, 1000 puts/s",
            1,
            WATCH_LATENCY,
            5_000,
            100,
        ),
    ),
    quick(tool(
        "keepalive-1",
        "lease keepalive, 1 member, 100 clients",
        1,
        100,
        KEEPALIVE,
        200_000,
    )),
    tool("keepalive-3", "lease keepalive, 3 members, 100 clients", 3, 100, KEEPALIVE, 200_000),
    quick(large("large", "1 M keys, 1 member", 1_000_000)),
    quick(case(
        "failover",
        "kill -9 of the leader, 3 members",
        3,
        Work::Failover { loss: Loss::Kill, losses: 20, quick_losses: 3 },
    )),
    few(case(
        "silence",
        "SIGSTOP of the leader, 3 members",
        3,
        Work::Failover { loss: Loss::Stop, losses: 9, quick_losses: 2 },
    )),
    few(case(
        "disturbed",
        "2000 puts/s, 3 members",
        3,
        Work::Disturbed { rate: 2000, seconds: 20 },
    )),
    case("idle", "1000 connections that watch, 1 member", 1, Work::Idle { connections: 1000 }),
    users("users-put", "put by a user, 3 members, 100 clients", PUT, 50_000),
    users("users-lin", "linearizable range by a user, 3 members", LINEARIZABLE, 100_000),
    follow("follow-1000", "followed by 3 members, 1000 puts/s", 1000),
    follow("follow-5000", "followed by 3 members, 5000 puts/s", 5000),
    sweep("load-put", "put, 3 members, own generator", 3, LOAD_PUT, false),
    sweep("load-ser", "serializable range, 3 members, own generator", 3, LOAD_SERIALIZABLE, true),
    sweep("load-lin", "linearizable range, 3 members, own generator", 3, LOAD_LINEARIZABLE, true),
    sweep("load-txn", "txn of 1 put, 3 members, own generator", 3, LOAD_TXN, false),
    sweep("load-mixed", "80 % reads, 20 % puts, 3 members, own generator", 3, LOAD_MIXED, true),
    curve(tool("put-5-100", "put, 5 members, 100 clients", 5, 100, PUT, 60_000)),
    curve(tool("put-7-100", "put, 7 members, 100 clients", 7, 100, PUT, 40_000)),
    curve(tool("put-3-10", "put, 3 members, 10 clients", 3, 10, PUT, 40_000)),
    curve(tool("put-3-100-16b", "put of 16 B, 3 members", 3, 100, PUT_16B, 100_000)),
    curve(tool("put-3-100-4k", "put of 4 KiB, 3 members", 3, 100, PUT_4K, 40_000)),
    curve(tool("put-3-100-64k", "put of 64 KiB, 3 members", 3, 100, PUT_64K, 5_000)),
    curve(tool("put-3-100-1m", "put of 1 MiB, 3 members", 3, 100, PUT_1M, 400)),
    curve(large("large-1k", "1 k keys, 1 member", 1_000)),
    curve(large("large-10k", "10 k keys, 1 member", 10_000)),
    curve(large("large-100k", "100 k keys, 1 member", 100_000)),
    curve(watch("watch-100", "watch, 1 member, 100 watchers of a key", 1, WATCH_100, 20_000, 100)),
    curve(watch("watch-10k", "watch, 1 member, 10 k watchers of a key", 1, WATCH_10K, 500, 10_000)),
];

/// Returns the case called `name`.
pub(super) fn find(name: &str) -> Option<&'static Case> {
    CASES.iter().find(|case| case.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_cases_are_different() {
        let mut names: Vec<&str> = CASES.iter().map(|case| case.name).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), CASES.len());
        assert!(find("put-3-100").is_some_and(|case| case.members == 3), "the case exists");
    }
}
