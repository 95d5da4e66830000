//! The summary for `docs/benchmarks.md` and for the terminal: selected figures, and their builds.

use super::builds;
use super::table::{cells, table, titles};
use crate::metric::{self, DEVICE_BYTES, P99, P999, RATE, RSS, SERVER_CPU};
use crate::results::Run;

/// Marks around the generated part of a page.
pub(super) const BEGIN: &str = "<!-- written by cargo xtask bench: begin -->";
pub(super) const END: &str = "<!-- written by cargo xtask bench: end -->";
/// Follows a figure if requests failed, or the members were killed, while it was measured.
const INCOMPLETE: &str = " †";

/// Title, case and metric of a row.
pub(super) type Row = (&'static str, &'static str, &'static str);

/// Title and rows of each table.
pub(super) const TABLES: &[(&str, &[Row])] = &[
    ("With TLS, three members", TLS),
    ("With TLS, 1,536 requests in flight, values of 1 KiB", DEEP),
    ("With distance between members", FAR_MEMBERS),
    ("With distance to the client", FAR_CLIENT),
    ("Without TLS", PLAIN),
    ("CPU, memory and disk", RESOURCES),
    ("Large stores", LARGE),
    ("Failures and maintenance", FAILURES),
    ("Slow disks and floods", HARD),
    ("The load of Kubernetes", KUBERNETES),
];

const TLS: &[Row] = &[
    ("puts, 100 clients", "tls-put-100", RATE),
    ("linearizable reads, 100 clients", "tls-lin", RATE),
    ("transactions of one put, 100 clients", "tls-txn", RATE),
    ("puts, 1000 clients", "tls-put-1000", RATE),
    ("lease keepalives, 100 clients", "tls-keepalive", RATE),
    ("p99 of puts, 100 clients", "tls-put-100", P99),
    ("p99 of linearizable reads", "tls-lin", P99),
    ("server CPU per put", "tls-put-100", SERVER_CPU),
    ("server CPU per linearizable read", "tls-lin", SERVER_CPU),
    ("RSS of all members after the puts", "tls-put-100", RSS),
];

const DEEP: &[Row] = &[
    ("puts", "deep-put", RATE),
    ("transactions of one put", "deep-txn", RATE),
    ("linearizable reads", "deep-lin", RATE),
    ("bytes written per put", "deep-put", DEVICE_BYTES),
    ("server CPU per put", "deep-put", SERVER_CPU),
    ("server CPU per transaction", "deep-txn", SERVER_CPU),
    ("server CPU per linearizable read", "deep-lin", SERVER_CPU),
];

const FAR_MEMBERS: &[Row] = &[
    ("1 ms: puts", "far-1", RATE),
    ("1 ms: a put at the leader", "far-1", "put_ms"),
    ("1 ms: a read at the leader", "far-1", "read_ms"),
    ("1 ms: a put at a follower", "far-1", "follower_put_ms"),
    ("1 ms: a read at a follower", "far-1", "follower_read_ms"),
    ("1 ms: catching up", "far-1", "catch_up_s"),
    ("10 ms: puts", "far-10", RATE),
    ("10 ms: a put at the leader", "far-10", "put_ms"),
    ("10 ms: a read at the leader", "far-10", "read_ms"),
    ("10 ms: a put at a follower", "far-10", "follower_put_ms"),
    ("10 ms: a read at a follower", "far-10", "follower_read_ms"),
    ("10 ms: catching up", "far-10", "catch_up_s"),
    ("100 ms: puts", "far-100", RATE),
    ("100 ms: a put at the leader", "far-100", "put_ms"),
    ("100 ms: a read at the leader", "far-100", "read_ms"),
    ("100 ms: a put at a follower", "far-100", "follower_put_ms"),
    ("100 ms: a read at a follower", "far-100", "follower_read_ms"),
    ("100 ms: catching up", "far-100", "catch_up_s"),
];

const FAR_CLIENT: &[Row] = &[
    ("1 ms: puts", "far-client-1", RATE),
    ("1 ms: a put", "far-client-1", "put_ms"),
    ("1 ms: a put of 1.4 MB", "far-client-1", "large_put_ms"),
    ("10 ms: puts", "far-client-10", RATE),
    ("10 ms: a put", "far-client-10", "put_ms"),
    ("10 ms: a put of 1.4 MB", "far-client-10", "large_put_ms"),
    ("100 ms: puts", "far-client-100", RATE),
    ("100 ms: a put", "far-client-100", "put_ms"),
    ("100 ms: a put of 1.4 MB", "far-client-100", "large_put_ms"),
    ("150 ms: a put of 1.4 MB", "far-client-150", "large_put_ms"),
];

const PLAIN: &[Row] = &[
    ("puts, 3 members, 1 client", "put-3-1", RATE),
    ("puts, 3 members, 100 clients", "put-3-100", RATE),
    ("puts, 3 members, 1000 clients", "put-3-1000", RATE),
    ("puts, 1 member, 1 client", "put-1-1", RATE),
    ("puts, 1 member, 100 clients", "put-1-100", RATE),
    ("puts, 1 member, 1000 clients", "put-1-1000", RATE),
    ("transactions of one put, 3 members", "txn-put-3-100", RATE),
    ("linearizable reads, 3 members", "lin-3-100", RATE),
    ("serializable reads, 3 members", "ser-3-100", RATE),
    ("serializable reads, 1 member", "ser-1-100", RATE),
    ("lease keepalives, 3 members", "keepalive-3", RATE),
    ("lease keepalives, 1 member", "keepalive-1", RATE),
    ("events for 1000 watchers, etcd's `benchmark`", "watch-1", RATE),
    ("events for 1000 watchers, `load`", "events", RATE),
    ("p99.9 of puts, 3 members, 100 clients", "put-3-100", P999),
    ("p99.9 of puts, 1 member, 1 client", "put-1-1", P999),
];

const RESOURCES: &[Row] = &[
    ("server CPU per put, 3 members", "put-3-100", SERVER_CPU),
    ("server CPU per serializable read", "ser-1-100", SERVER_CPU),
    ("server CPU per event", "watch-1", SERVER_CPU),
    ("server CPU per keepalive", "keepalive-1", SERVER_CPU),
    ("RSS of 3 members after 100,000 puts", "put-3-100", RSS),
    ("RSS of 3 members after 100,000 transactions", "txn-put-3-100", RSS),
    ("RSS per idle connection that watches", "idle", "connection_kb"),
    ("bytes written per put, 3 members", "put-3-100", DEVICE_BYTES),
    ("bytes written per put, 1 member", "put-1-100", DEVICE_BYTES),
];

const LARGE: &[Row] = &[
    ("1 M keys: RSS", "large", RSS),
    ("1 M keys: bytes written per put", "large", DEVICE_BYTES),
    ("1 M keys: range with limit 100", "large", "limit100_ms"),
    ("1 M keys: count of all keys", "large", "count_ms"),
    ("1 M keys: restart", "large", "restart_s"),
    ("1 M keys: restart after `kill -9`", "large", "crash_restart_s"),
    ("5 M keys: RSS / size of keys and values", "feed", "memory_factor"),
    ("5 M keys: restart", "feed", "restart_s"),
    ("5 M keys: snapshot to a member", "feed", "feed_s"),
    ("5 M keys: a plain copy of its files", "feed", "file_copy_s"),
    ("5 M keys: p99 of puts before the snapshot", "feed", "quiet_p99_ms"),
    ("5 M keys: p99 of puts during the snapshot", "feed", "put_p99_ms"),
];

const FAILURES: &[Row] = &[
    ("median outage after `kill -9` of the leader", "failover", "outage_p50_ms"),
    ("longest outage after `kill -9` of the leader", "failover", "outage_p99_ms"),
    ("longest outage after SIGSTOP of the leader", "silence", "outage_p99_ms"),
    ("2,000 puts/s: p99.9", "disturbed", "quiet_p999_ms"),
    ("2,000 puts/s: p99.9 during compactions", "disturbed", "compaction_p999_ms"),
    ("2,000 puts/s: p99.9 during defragmentation", "disturbed", "defragment_p999_ms"),
];

const HARD: &[Row] = &[
    ("slow disks: puts, 100 clients", "slow-100", RATE),
    ("slow disks: puts, 1000 clients", "slow-1000", RATE),
    ("slow disks: p99 of reads beside 100 writers", "slow-100", "read_p99_ms"),
    ("leader's disk stalls: p99 of puts", "stall", "put_p99_ms"),
    ("leader's disk stalls: p99 of reads", "stall", "read_p99_ms"),
    ("flood of lists: p99 of small puts", "flood-lists", "put_p99_ms"),
    ("flood of lists: p99 of keepalives", "flood-lists", "keepalive_p99_ms"),
    ("flood of lists: highest RSS", "flood-lists", "peak_rss_mb"),
    ("flood of values: accepted values of 1 MB", "flood-values", RATE),
    ("flood of values: duration", "flood-values", "flood_s"),
    ("flood of values: p99 of small puts", "flood-values", "put_p99_ms"),
    ("flood of values: p99 of keepalives", "flood-values", "keepalive_p99_ms"),
    ("flood of values: highest RSS", "flood-values", "peak_rss_mb"),
    ("unread watches: p99 of small puts", "flood-watches", "put_p99_ms"),
    ("unread watches: p99 of keepalives", "flood-watches", "keepalive_p99_ms"),
    ("unread watches: highest RSS", "flood-watches", "peak_rss_mb"),
];

const KUBERNETES: &[Row] = &[
    ("kube-apiserver: the store's CPU per write", "apiserver", SERVER_CPU),
    ("kube-apiserver: writes", "apiserver", RATE),
    ("kube-apiserver: RSS of all members", "apiserver", RSS),
    ("5,000 nodes: p99 of lease renewals", "nodes-5k", P99),
    ("25,000 nodes: p99 of lease renewals", "nodes-25k", P99),
    ("25,000 nodes: highest RSS", "nodes-25k", "peak_rss_mb"),
    ("100,000 nodes: p99 of lease renewals", "nodes-100k", P99),
    ("100,000 nodes, 1 member: p99", "nodes-alone", P99),
    ("100,000 nodes for an hour: p99", "nodes-hour", P99),
    ("the same: p99 of a sleeping thread", "nodes-hour", "sleeper_p99_ms"),
    ("the same: cores used by three members", "nodes-hour", "cores"),
    ("the same: highest RSS of a member", "nodes-hour", "member_rss_mb"),
    ("100,000 nodes for an hour, 1 member: p99", "nodes-alone-hour", P99),
];

/// Renders the tables, and the builds that their cases measured.
pub(crate) fn summary(runs: &[Run]) -> String {
    format!("{}### Builds\n\n{}", tables(runs), builds(runs))
}

/// Renders the tables that have figures. Each row comes from the first run that has its figure, so
/// that a ratio never mixes runs.
fn tables(runs: &[Run]) -> String {
    let subject = runs.first().map_or("", |run| run.sides().0);
    let mut others = Vec::new();
    for other in runs.iter().flat_map(|run| run.sides().1) {
        if !others.contains(&other) {
            others.push(other);
        }
    }
    let head = [vec![String::new()], titles(subject, &others), vec!["case".to_owned()]].concat();
    let mut text = String::new();
    for (title, rows) in TABLES {
        let rows: Vec<_> = rows.iter().filter_map(|it| row(runs, subject, &others, it)).collect();
        if !rows.is_empty() {
            text.push_str(&format!("### {title}\n\n{}\n", table(&head, &rows)));
        }
    }
    if text.contains(INCOMPLETE) {
        text.push_str("† Requests failed, or the members ran the machine out of memory.\n\n");
    }
    text
}

fn row(runs: &[Run], subject: &str, others: &[&str], row: &Row) -> Option<Vec<String>> {
    let &(title, case, key) = row;
    let has_figure =
        |run: &Run| run.sides().0 == subject && run.samples.spread(case, subject, key).is_some();
    let run = runs.iter().find(|run| has_figure(run))?;
    let mark = |side: &str| if run.samples.is_incomplete(case, side) { INCOMPLETE } else { "" };
    let cells = cells(run, others, (case, metric::find(key)?), mark);
    Some([vec![title.to_owned()], cells, vec![format!("`{case}`")]].concat())
}

/// Replaces the text between the marks of a page; `None` if it has no marks.
pub(crate) fn between_marks(page: &str, summary: &str) -> Option<String> {
    let (before, rest) = page.split_once(BEGIN)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{BEGIN}\n\n{}\n\n{END}{after}", summary.trim_end()))
}
