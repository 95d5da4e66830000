//! The summary for `docs/benchmarks.md`: selected figures, and their builds.

use super::builds;
use super::table::{cells, table, titles};
use crate::metric::{self, DEVICE_BYTES, FLUSHES, P99, RATE, RSS, SERVER_CPU};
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
    ("When something fails", FAILURES),
    ("A small cluster", SMALL),
    ("Under load", LOAD),
    ("A large store", LARGE),
];

const FAILURES: &[Row] = &[
    ("sessions lost, of three, when the leader's disk stalls", "sessions", "lost_sessions"),
    ("the same, when a follower's disk stalls", "sessions-follower", "lost_sessions"),
    ("longest outage after `kill -9` of the leader", "failover", "outage_p99_ms"),
    ("longest outage after SIGSTOP of the leader", "silence", "outage_p99_ms"),
];

const SMALL: &[Row] = &[
    ("bytes written per put", "wear", DEVICE_BYTES),
    ("flushes per put", "wear", FLUSHES),
    ("RSS of all members", "wear", RSS),
    ("highest RSS of a member, in a burst", "small", "member_rss_mb"),
    ("share of a core when idle", "small", "idle_percent"),
];

const LOAD: &[Row] = &[
    ("puts, 100 clients", "tls-put-100", RATE),
    ("their p99", "tls-put-100", P99),
    ("linearizable reads, 100 clients", "tls-lin", RATE),
    ("transactions, 100 clients", "tls-txn", RATE),
    ("lease keepalives, 100 clients", "tls-keepalive", RATE),
    ("puts, 1,536 in flight", "deep-put", RATE),
    ("their bytes written, per put", "deep-put", DEVICE_BYTES),
    ("linearizable reads, 1,536 in flight", "deep-lin", RATE),
    ("transactions, 1,536 in flight", "deep-txn", RATE),
    ("p99.9 at 2,000 puts/s", "disturbed", "quiet_p999_ms"),
    ("CPU per write of kube-apiserver", "apiserver", SERVER_CPU),
];

const LARGE: &[Row] = &[
    ("RSS with a million keys", "large", RSS),
    ("restart after `kill -9`", "large", "crash_restart_s"),
    ("first 100 keys at the current revision", "large", "limit100_ms"),
    ("CPU time of a request with 10x data, as factor", "growth", "growth"),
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
