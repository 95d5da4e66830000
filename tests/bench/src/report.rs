//! Renders samples as tables and pictures.

mod plots;
mod summary;
mod table;

use crate::cases::{CASES, Case, Tool, Work};
use crate::metric::METRICS;
use crate::report::table::{NOTHING, cells, table, titles};
use crate::results::{Run, Setting};

pub(super) use plots::{chart, plots};
pub(super) use summary::{between_marks, summary};

/// Renders the complete report in Markdown. `pictures` are the names of files beside it.
pub(super) fn report(run: &Run, pictures: &[String]) -> String {
    let mut text = format!("# Comparison\n\n{}", builds(std::slice::from_ref(run)));
    for picture in pictures {
        text.push_str(&format!("\n![{picture}]({picture})\n"));
    }
    text.push_str("\n## Figures\n\nMedian of the rounds, with the smallest and the largest.\n");
    text.push_str(&all_figures(run));
    let failures = run.samples.failures();
    if !failures.is_empty() {
        text.push_str("\n## Failures\n\n");
        for failure in failures {
            text.push_str(&format!("- {}\n", failure.replace('\n', " ")));
        }
    }
    text
}

/// Renders a table for each case that ran.
pub(super) fn all_figures(run: &Run) -> String {
    CASES.iter().map(|case| figures(run, case)).collect()
}

/// Renders which build each case measured, and how. What all runs share is listed once.
fn builds(runs: &[Run]) -> String {
    let settings = || runs.iter().map(|run| &run.setting).filter(|it| !it.cases.is_empty());
    let mut shared = settings().next().map(facts).unwrap_or_default();
    shared.retain(|fact| settings().all(|setting| facts(setting).contains(fact)));
    let mut text = String::new();
    let mut list = |title: &str, facts: &[String]| {
        if !facts.is_empty() {
            text.push_str(&format!("- {title}:\n  - {}\n", facts.join("\n  - ")));
        }
    };
    list("All cases", &shared);
    for setting in settings() {
        let mut own = facts(setting);
        own.retain(|fact| !shared.contains(fact));
        list(&format!("`{}`", setting.cases.join("`, `")), &own);
    }
    text
}

/// Describes a setting in a few lines.
fn facts(setting: &Setting) -> Vec<String> {
    let mut facts = Vec::from_iter(setting.builds.iter().map(|build| format!("build: {build}")));
    facts.push(format!("date: {}; rounds: up to {}", setting.date, setting.rounds));
    for (label, version) in &setting.sides {
        let number = version.split_once("Version: ").map_or(version.as_str(), |parts| parts.1);
        facts.push(format!("{label}: {number}"));
    }
    let machine: Vec<&str> = setting.machine.iter().map(|(_, value)| value.as_str()).collect();
    facts.push(format!("machine: {}", machine.join(", ")));
    facts.push(format!("flags of all sides: `{}`", setting.flags.join(" ")));
    facts.extend(setting.remarks.iter().cloned());
    facts
}

/// Renders the table of a case; empty if it did not run.
fn figures(run: &Run, case: &Case) -> String {
    let (subject, others) = run.sides();
    let mut rows = Vec::new();
    for metric in METRICS {
        let cells = cells(run, &others, (case.name, metric), |_| "");
        if cells.iter().any(|cell| cell != NOTHING) {
            rows.push([vec![metric.title.to_owned()], cells].concat());
        }
    }
    if rows.is_empty() {
        return String::new();
    }
    let head = [vec![String::new()], titles(subject, &others)].concat();
    format!("\n### {}: {}\n\n{}\n{}", case.name, case.title, how(case), table(&head, &rows))
}

/// Describes in one line how a case runs.
fn how(case: &Case) -> String {
    match case.work {
        Work::Tool(Tool { connections, clients, words, total: (flag, total), .. }) => {
            let words: Vec<&str> =
                words.iter().map(|word| if word.is_empty() { "\"\"" } else { word }).collect();
            format!(
                "`benchmark --conns={connections} --clients={clients} {} {flag}={total}`\n",
                words.join(" ")
            )
        }
        Work::Sweep { words, .. } => format!(
            "`load run {}`: with 100 in flight (rate, quantiles, CPU), then on schedules below\n",
            words.join(" ")
        ),
        Work::Deep { op } => format!(
            "`load run --op={op}` at the leader: 6 connections with 256 requests in flight each, \
             10,000 keys, values of 1 KiB\n"
        ),
        Work::FarMembers(distance) | Work::FarClient(distance) => format!(
            "a relay adds {distance:?} to each round trip; one client, then 1,536 puts in flight\n"
        ),
        Work::Large { keys, .. } => format!(
            "{keys} keys of 32 bytes with values of 256 bytes, written with 500 in flight; then \
             one client reads\n"
        ),
        Work::Failover { losses, .. } => {
            format!("{losses} times in all, with a put every 5 ms\n")
        }
        Work::Disturbed { rate, seconds } => format!(
            "{rate} puts/s on a schedule for {seconds} s: alone, with three compactions, with a \
             defragmentation of the leader\n"
        ),
        Work::BackedUp(_) => "as `tls-put-100`: without backups, twice with, without\n".to_owned(),
        Work::Restore { changes } => format!("{changes} puts of 64 bytes to 100,000 keys\n"),
        Work::SlowDisks { .. } => "every sync takes 150 ms longer; 1000 reads/s\n".to_owned(),
        Work::ApiServer => "32 clients create, update and list pods, and 4 watch them.".to_owned(),
        Work::Stall => "for 3 s, during 200 puts/s and 200 reads/s\n".to_owned(),
        Work::Sessions(_) => {
            "`etcdctl lock --ttl=10` at each member, during 100 puts/s\n".to_owned()
        }
        Work::Growth => "from 20,000 keys, 3,000 watchers, 2,000 leases and 400 users\n".to_owned(),
        Work::Small | Work::Wear => {
            "2 MB of data, after the updates and compactions of six hours\n".to_owned()
        }
        Work::Flood(flood) => format!("`load run {}`, and small requests\n", flood.words()),
        Work::Kubernetes { nodes, .. } => format!("`load kubernetes --nodes={nodes}`\n"),
        Work::Feed { keys } => format!("{keys} keys of 32 bytes with values of 256 bytes\n"),
        Work::Events { puts } => format!("`load events --puts={puts}`\n"),
        Work::Idle { connections } => format!("{connections} connections\n"),
        Work::Follow { rate, seconds } => format!(
            "100,000 keys of 256 bytes, then {rate} puts/s on a schedule for {seconds} s while \
             three members of Holdfast follow, and then are promoted\n"
        ),
        Work::Users(Tool { connections, clients, words, .. }) => format!(
            "`benchmark --conns={connections} --clients={clients} {}`, six times without and with \
             `--user`, in turn\n",
            words.join(" ")
        ),
    }
}

#[cfg(test)]
mod tests;
