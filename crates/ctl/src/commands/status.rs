//! `status`: shows all members, and what is wrong with their cluster.

use std::io::Write;

use anyhow::Result;
use clap::{ArgAction, Args};
use etcd_api::holdfast::finding::Severity;
use serde_json::{Value, json};
use settings::escaped;

use super::endpoint::status_fields;
use super::findings;
use super::survey::{self, Reach, Row};
use crate::arguments::switch;
use crate::client::Client;
use crate::failure::note;
use crate::output::{COLUMNS, Format, Printer};
use crate::table;

/// The columns on a terminal.
const NARROW_HEADINGS: [&str; 7] =
    ["NAME", "ROLE", "TERM", "REVISION", "SIZE", "VERSION", "ENDPOINT"];

/// New columns go before the last one: scripts count them from the start, and take the name from
/// the end.
const HEADINGS: [&str; 14] = [
    "ENDPOINT", "ID", "VERSION", "DB SIZE", "IN USE", "LEADER", "LEARNER", "TERM", "INDEX",
    "APPLIED", "REVISION", "ERRORS", "HOLDFAST", "NAME",
];

#[derive(Args, Debug)]
pub(super) struct Status {
    /// With `false`, show only the members in --endpoints.
    #[arg(long, value_name = "BOOL", value_parser = switch, action = ArgAction::Set)]
    #[arg(num_args = 0..=1, require_equals = true)]
    #[arg(default_value = "true", default_missing_value = "true")]
    cluster: bool,
}

impl Status {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<u8> {
        let reach = if self.cluster { Reach::Cluster } else { Reach::Endpoints };
        let rows = survey::rows(client, reach).await?;
        let mut findings = findings::of(client, &rows, reach).await;
        let is_table = out.chosen.unwrap_or(Format::Table) == Format::Table;
        findings.retain(|it| it.severity() != Severity::Passed || (is_table && it.topic == "data"));
        if out.is_terminal() && out.chosen.is_none() {
            table::print_plain(out, &NARROW_HEADINGS, &narrow_cells(&rows))?;
            writeln!(out)?;
            findings::print(&findings, out)?;
        } else {
            print(&rows, out)?;
            findings.iter().for_each(|finding| note(&findings::line(finding)));
        }
        Ok(u8::from(rows.iter().any(|row| row.is_given && row.answer.is_err())))
    }
}

/// Returns cells that fit into a terminal. The findings have the errors.
fn narrow_cells(rows: &[Row]) -> Vec<Vec<String>> {
    let cut = |text: &str, len: usize| match escaped(text) {
        text if text.chars().count() <= len => text.into_owned(),
        text => format!("{text:.0$}…", len.saturating_sub(1)),
    };
    let mut all = Vec::from_iter(rows.iter().map(|row| {
        let name = cut(if row.name().is_empty() { "?" } else { row.name() }, 20);
        let Ok(status) = &row.answer else {
            return [&name, "unknown", "", "", "", ""].map(str::to_owned).into();
        };
        let header = status.header.unwrap_or_default();
        let role = match status.leader {
            _ if status.is_learner => "learner",
            0 => "voter",
            leader if leader == header.member_id => "leader",
            _ => "follower",
        };
        let size = table::size(status.db_size_in_use.max(0).cast_unsigned());
        let (term, revision) = (status.raft_term.to_string(), header.revision.to_string());
        vec![name, role.to_owned(), term, revision, size, cut(row.release().unwrap_or("etcd"), 7)]
    }));
    let width = |at: usize| {
        all.iter().map(|row| row[at].chars().count()).fold(NARROW_HEADINGS[at].len(), usize::max)
    };
    let left = COLUMNS.saturating_sub((0..NARROW_HEADINGS.len() - 1).map(|at| width(at) + 2).sum());
    for (cells, row) in all.iter_mut().zip(rows) {
        cells.push(cut(row.endpoint.rsplit("://").next().unwrap_or_default(), left));
    }
    all.sort();
    all
}

fn print(rows: &[Row], out: &mut Printer<'_>) -> std::io::Result<()> {
    let cells = Vec::from_iter(rows.iter().map(cells));
    match out.chosen.unwrap_or(Format::Table) {
        Format::Json => writeln!(out, "{}", Value::from_iter(rows.iter().map(to_json))),
        Format::Table => out.table(table::print, &HEADINGS, &cells),
        Format::Simple => table::print_lines(out, &cells),
        Format::Fields => out.fields(|fields| {
            rows.iter().fold(fields, |fields, row @ Row { endpoint, answer, .. }| {
                let fields = fields.text("Name", row.name());
                match answer {
                    Ok(status) => status_fields(fields, endpoint, status),
                    Err(error) => {
                        fields.text("Endpoint", endpoint).text("Error", &error.text).end()
                    }
                }
            })
        }),
    }
}

fn cells(row @ Row { endpoint, member, answer, state, .. }: &Row) -> Vec<String> {
    let status = match answer {
        Ok(status) => status,
        Err(error) => {
            let cell = |heading| match (heading, member, state) {
                ("ENDPOINT", ..) => endpoint.clone(),
                ("ID", Some(member), _) => format!("{:x}", member.id),
                ("ID", None, Some(state)) => format!("{:x}", state.member_id),
                ("LEARNER", Some(member), _) => member.is_learner.to_string(),
                ("TERM", _, Some(state)) => state.last_term.to_string(),
                ("INDEX", _, Some(state)) => state.last_index.to_string(),
                ("REVISION", _, Some(state)) => state.revision.to_string(),
                ("ERRORS", ..) => table::one_cell(&error.text),
                ("NAME", ..) => row.name().to_owned(),
                ("HOLDFAST", ..) => row.release().unwrap_or_default().to_owned(),
                _ => String::new(),
            };
            return HEADINGS.map(cell).into();
        }
    };
    let header = status.header.unwrap_or_default();
    let bytes = |number: i64| table::size(u64::try_from(number).unwrap_or(0));
    vec![
        endpoint.clone(),
        format!("{:x}", header.member_id),
        status.version.clone(),
        bytes(status.db_size),
        bytes(status.db_size_in_use),
        (status.leader == header.member_id).to_string(),
        status.is_learner.to_string(),
        status.raft_term.to_string(),
        status.raft_index.to_string(),
        status.raft_applied_index.to_string(),
        header.revision.to_string(),
        table::one_cell(&status.errors.join("; ")),
        row.release().unwrap_or_default().to_owned(),
        row.name().to_owned(),
    ]
}

/// Returns the JSON of etcdctl's `endpoint status`, or an error if the member did not answer.
fn to_json(row @ Row { endpoint, member, answer, state, .. }: &Row) -> Value {
    let (name, id) = (row.name(), member.as_ref().map(|member| member.id));
    match answer {
        Ok(status) => {
            let header = status.header.unwrap_or_default();
            json!({
                "Endpoint": endpoint,
                "Name": name,
                "Holdfast": row.release(),
                "Status": {
                    "header": {
                        "cluster_id": header.cluster_id,
                        "member_id": header.member_id,
                        "revision": header.revision,
                        "raft_term": header.raft_term,
                    },
                    "version": status.version,
                    "dbSize": status.db_size,
                    "leader": status.leader,
                    "raftIndex": status.raft_index,
                    "raftTerm": status.raft_term,
                    "raftAppliedIndex": status.raft_applied_index,
                    "errors": status.errors,
                    "dbSizeInUse": status.db_size_in_use,
                    "isLearner": status.is_learner,
                },
            })
        }
        Err(error) => json!({
            "Endpoint": endpoint,
            "Name": name,
            "Holdfast": row.release(),
            "ID": id.or(state.as_ref().map(|state| state.member_id)),
            "Revision": state.as_ref().map(|state| state.revision),
            "Error": error.text,
        }),
    }
}
