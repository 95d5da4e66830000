//! Renders summaries as text.

use jiff::Timestamp;
use planner::crd::StorageCause;
use planner::texts;

use super::{BackupSummary, Problem, Restorable, Summary};
use crate::cluster::{Member, Range};
use crate::text::{BAD, GOOD, WARNING, head, or_dash, paragraph, span, table};

/// How much is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    Normal,
    Wide,
}

/// Renders one cluster with its members, its problems and the next steps.
pub(crate) fn tree(summary: &Summary, detail: Detail, now: Timestamp) -> String {
    let Summary { namespace, name, state, ready_members, replicas, .. } = summary;
    let mark = if summary.well { GOOD } else { BAD };
    let state = match summary.problems.first() {
        Some(first) if state == "Healthy" => format!("Serving, but {}", first.reason),
        Some(_) | None => state.clone(),
    };
    let mut text =
        format!("{mark} {namespace}/{name}: {state}, {ready_members}/{replicas} members ready");
    text.extend(summary.version.iter().map(|version| format!(", version {version}")));
    text.push('\n');
    let rows: Vec<_> = summary.members.iter().map(|it| member(it, summary, detail, now)).collect();
    for (at, line) in table(&rows).iter().enumerate() {
        text += &format!("{} {line}\n", if at + 1 == rows.len() { "└─" } else { "├─" });
    }
    text.push('\n');
    text += &facts(summary, detail, now);
    let problems = summary.problems.iter().map(|problem| (BAD, problem));
    let problems: Vec<_> =
        problems.chain(summary.warnings.iter().map(|it| (WARNING, it))).collect();
    let mut steps = Vec::new();
    for (mark, Problem { reason, message, next }) in problems {
        text += &format!("\n{}", paragraph(&format!("{mark} "), &format!("{reason}: {message}")));
        steps.extend(next.as_ref().filter(|next| !steps.contains(next)));
    }
    // Waiting helps only when nothing else is left to do.
    steps.sort_by_key(|step| step.ends_with(" --wait"));
    if !steps.is_empty() {
        text += "\nNext:\n";
        text.extend(steps.iter().map(|step| format!("  {step}\n")));
    }
    if detail == Detail::Wide {
        let conditions = summary.conditions.iter();
        let rows = conditions
            .map(|it| [&it.r#type, &it.status, &it.reason, &it.message].map(String::clone).into());
        let rows: Vec<_> =
            [head("CONDITION STATUS REASON MESSAGE")].into_iter().chain(rows).collect();
        text += &format!("\n{}\n", table(&rows).join("\n"));
    }
    text
}

fn member(member: &Member, summary: &Summary, detail: Detail, now: Timestamp) -> Vec<String> {
    let labelled = |label: &str, value: &Option<String>| {
        value.as_ref().map(|value| format!("{label} {value}")).unwrap_or_default()
    };
    let lacks_space = match &member.storage_cause {
        Some(cause) => *cause == format!("{:?}", StorageCause::DiskFull),
        None => member.problem.as_deref().is_some_and(texts::tells_of_full_disk),
    };
    let progress = match (member.last_seen, member.lag) {
        // Without a leader, the operator sets this time for the survivors too.
        (Some(since), _) if summary.leader.is_none() => {
            format!("had a leader {} ago", span(since, now))
        }
        (Some(since), _) => format!("silent for {}", span(since, now)),
        (None, None) if member.phase == "Unhealthy" => "stores nothing".to_owned(),
        (None, Some(_)) if lacks_space => "the disk is full".to_owned(),
        (None, Some(lag)) => format!("lag {lag}"),
        (None, None) => String::new(),
    };
    let role = if member.role == "Unknown" { String::new() } else { member.role.clone() };
    let mut row = vec![member.name.clone(), role, member.phase.clone(), progress];
    row.push(labelled("on", &member.node_name));
    if detail == Detail::Wide {
        row.push(labelled("version", &member.version));
        row.push(labelled("volume", &member.volume));
        row.push(labelled("ID", &member.member_id));
    }
    row
}

fn facts(summary: &Summary, detail: Detail, now: Timestamp) -> String {
    let mut text = String::new();
    let mut add = |label: &str, fact: &str| text += &paragraph(&format!("{label:11}"), fact);
    let lasts = |since: Option<Timestamp>| {
        since.map(|since| format!(", for {}", span(since, now))).unwrap_or_default()
    };
    match &summary.leader {
        Some(it) => add("Leader", &format!("{} in term {}{}", it.name, it.term, lasts(it.since))),
        None => add("Leader", "none"),
    }
    if let Some(data) = &summary.data {
        add("Comparison", data);
    }
    match &summary.backup {
        Some(backup) => {
            add("Backups", &backup_state(backup, now));
            if let Some(range) = backup.ranges.last() {
                let more = match backup.ranges.len() - 1 {
                    0 => String::new(),
                    1 => ", and an earlier range".to_owned(),
                    earlier => format!(", and {earlier} earlier ranges"),
                };
                add("Restorable", &format!("{}{more}", relative(range, backup, now)));
            }
        }
        None => add("Backups", "none: spec.backup is not set"),
    }
    if let Some(follow) = &summary.follow {
        add("Source", &format!("{}: {}", follow.state, follow.explanation));
    }
    if let Some(it) = &summary.operation {
        add("Operation", &format!("{}{}: {}", it.r#type, lasts(it.started_at), it.message));
    }
    if let Some(id) = summary.cluster_id.as_ref().filter(|_| detail == Detail::Wide) {
        add("Cluster ID", id);
    }
    text
}

fn backup_state(backup: &BackupSummary, now: Timestamp) -> String {
    let rehearsed = backup.rehearsed_at.map(|at| format!(", rehearsed {} ago", span(at, now)));
    format!("{}: {}{}", backup.url, backup.state, rehearsed.unwrap_or_default())
}

/// Returns whether the end of a range is unknown. The status has only an old one without a leader.
fn is_open(range: &Range, backup: &BackupSummary) -> bool {
    !backup.ranges_confirmed && backup.ranges.last() == Some(range)
}

fn relative(range: &Range, backup: &BackupSummary, now: Timestamp) -> String {
    let until = match range.growing {
        _ if is_open(range, backup) => "the last upload, which only a leader reports".to_owned(),
        true => "now".to_owned(),
        false => span(range.until, now) + " ago",
    };
    format!("from {} ago until {until}", span(range.from, now))
}

/// Renders clusters as a table: its head, and a line for each.
pub(crate) fn list(summaries: &[&Summary], detail: Detail, now: Timestamp) -> Vec<String> {
    let mut rows = vec![head("NAMESPACE NAME READY STATUS LEADER LAG BACKUP VERSION AGE PROBLEM")];
    rows.extend(summaries.iter().map(|summary| {
        let problem = summary.problems.first().map(|problem| match detail {
            Detail::Normal => &problem.reason,
            Detail::Wide => &problem.message,
        });
        vec![
            summary.namespace.clone(),
            summary.name.clone(),
            format!("{}/{}", summary.ready_members, summary.replicas),
            summary.state.clone(),
            or_dash(summary.leader.as_ref().map(|leader| &leader.name)),
            or_dash(summary.members.iter().filter_map(|member| member.lag).max()),
            or_dash(summary.backup.as_ref().map(|backup| &backup.state)),
            or_dash(summary.version.as_ref()),
            or_dash(summary.created_at.map(|at| span(at, now))),
            or_dash(problem),
        ]
    }));
    // Columns have room for other states, so that the lines of a watch stay aligned.
    let pod = summaries.iter().map(|summary| summary.name.len() + 2).max().unwrap_or(0);
    for (cell, width) in rows[0].iter_mut().zip([0, 0, 0, 13, pod, 0, 11, 0, 4]) {
        *cell = format!("{cell:width$}");
    }
    table(&rows)
}

/// Renders what can be restored. Times are exact, because they are copied into commands.
pub(crate) fn backups(restorable: &Restorable, detail: Detail, now: Timestamp) -> String {
    let mut text = backup_state(&restorable.backup, now) + "\n";
    text.extend(restorable.message.iter().map(|message| paragraph("", message)));
    let ranges = restorable.backup.ranges.iter().map(|range| {
        let until = match range.growing {
            _ if is_open(range, &restorable.backup) => "unknown".to_owned(),
            true => "now".to_owned(),
            false => range.until.to_string(),
        };
        vec![range.from.to_string(), until, relative(range, &restorable.backup, now)]
    });
    let rows: Vec<_> = [head("FROM UNTIL RESTORABLE")].into_iter().chain(ranges).collect();
    if rows.len() > 1 {
        text += &format!("\n{}\n", table(&rows).join("\n"));
    }
    let mut rows = vec![head("BACKUP STATUS TIME REVISION SIZE EXPIRES MESSAGE")];
    rows.extend(restorable.snapshots.iter().chain(&restorable.without_object).map(|it| {
        vec![
            it.name.clone(),
            it.state.clone(),
            or_dash(it.time),
            or_dash(it.revision.as_ref()),
            or_dash(it.size_bytes.map(ctl::table::size)),
            or_dash(it.expires_at),
            it.message.clone(),
        ]
    }));
    if detail == Detail::Normal {
        rows.iter_mut().for_each(|row| drop(row.pop()));
    }
    if rows.len() > 1 {
        text += &format!("\n{}\n", table(&rows).join("\n"));
    }
    if !restorable.without_object.is_empty() {
        text += "\nNoObject: the backup is in the repository, but has no RaftBackup. Restore it by \
                 this name.\n";
    }
    text
}
