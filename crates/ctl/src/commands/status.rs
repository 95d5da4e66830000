//! `status`: finds all members from the given ones, and shows their status.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::{Result, ensure};
use clap::{ArgAction, Args};
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{Member, StatusRequest, StatusResponse};
use etcd_api::holdfast::admission_client::AdmissionClient;
use etcd_api::holdfast::{Comparison, StateRequest, StateResponse};
use futures_util::future::join_all;
use serde_json::{Value, json};

use super::endpoint::status_fields;
use super::keys::Consistency;
use super::member;
use crate::arguments::switch;
use crate::client::{Client, rpc};
use crate::failure::{LeaderlessLogin, describe_all, note};
use crate::output::{Format, Printer};
use crate::table;

/// New columns go before the last one: scripts count them from the start, and take the name from
/// the end.
const HEADINGS: [&str; 14] = [
    "ENDPOINT", "ID", "VERSION", "DB SIZE", "IN USE", "LEADER", "LEARNER", "TERM", "INDEX",
    "APPLIED", "REVISION", "ERRORS", "HOLDFAST", "NAME",
];

/// The version of the releases that do not tell theirs.
const UNTOLD_VERSION: &str = "0.1.0";

/// The error in the row of a member at which a login fails for lack of a leader.
const NO_LOGIN: &str = "no login without a leader";

#[derive(Args, Debug)]
pub(super) struct Status {
    /// With `false`, show only the members in --endpoints.
    #[arg(long, value_name = "BOOL", value_parser = switch, action = ArgAction::Set)]
    #[arg(num_args = 0..=1, require_equals = true)]
    #[arg(default_value = "true", default_missing_value = "true")]
    cluster: bool,
}

/// What is known of a member.
struct Row {
    endpoint: String,
    /// Its entry in the list of members, if it was found there.
    member: Option<Member>,
    answer: Result<StatusResponse, String>,
    /// What Holdfast tells without a login.
    state: Option<StateResponse>,
}

impl Row {
    fn name(&self) -> &str {
        self.member.as_ref().map_or("", |member| &member.name)
    }

    /// Returns Holdfast's own version. The column VERSION has that of etcd's API.
    fn release(&self) -> Option<&str> {
        let version = &self.state.as_ref()?.version;
        Some(if version.is_empty() { UNTOLD_VERSION } else { version })
    }
}

impl Status {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<u8> {
        client.prepare()?;
        let mut given = client.each();
        let (answers, states): (Vec<_>, Vec<_>) =
            join_all(given.iter_mut().map(ask)).await.into_iter().unzip();
        let code = u8::from(answers.iter().any(Result::is_err));
        let clusters = BTreeSet::from_iter(answers.iter().flatten().map(cluster_of));
        let mut members = Vec::new();
        for &cluster in &clusters {
            let found = members_of(cluster, &mut given, &answers).await;
            members.extend(found.into_iter().map(|member| (cluster, member)));
        }
        let (mut rows, mut shown) = (Vec::new(), Vec::new());
        for ((one, answer), state) in given.iter().zip(answers).zip(states) {
            let found = members.iter().find(|(cluster, member)| match &answer {
                Ok(status) => (cluster_of(status), id_of(status)) == (*cluster, member.id),
                Err(_) => one.is_at(&member.client_ur_ls) || one.is_at(&member.peer_ur_ls),
            });
            shown.extend(found);
            // After a recovery, the lost cluster and the new one list the same addresses.
            shown.extend(members.iter().filter(|(cluster, member)| {
                let is_other = answer.as_ref().is_ok_and(|status| cluster_of(status) != *cluster);
                is_other && one.is_at(&member.client_ur_ls)
            }));
            let member = found.map(|(_, member)| member.clone());
            let (endpoint, answer) = (one.endpoint().to_owned(), answer.map_err(describe));
            rows.push(Row { endpoint, member, answer, state });
        }
        let others = members.iter().filter(|found| self.cluster && !shown.contains(found));
        rows.extend(join_all(others.map(|(_, member)| ask_other(client, member))).await);
        print(&rows, out)?;
        warn_of_several_clusters(&rows);
        match find_split(&rows) {
            Some(split) => note(&format!(
                "warning: these endpoints are not one cluster, although they have one cluster ID: \
                 {split}. Stop the clients, keep one side, and add the other members to it again"
            )),
            None => note_comparison(&rows, out.chosen.unwrap_or(Format::Table)),
        }
        if rows.iter().any(|row| row.answer.as_ref().is_err_and(|error| error == NO_LOGIN)) {
            note(
                "A login with a password needs a leader, so this is only what the members in \
                 --endpoints tell without one. A client certificate (--cert and --key) needs no \
                 leader.",
            );
        }
        let mut errors = rows.iter().flat_map(|row| &row.answer).flat_map(|status| &status.errors);
        if errors.any(|error| error.contains("NOSPACE")) {
            note("The store is full: `holdfast usage` shows what fills it.");
        }
        Ok(code)
    }
}

async fn ask(client: &mut Client) -> (Result<StatusResponse>, Option<StateResponse>) {
    let status = rpc!(client, Local, MaintenanceClient.status(StatusRequest {}));
    let state = match &status {
        Ok(_) => rpc!(client, Local, AdmissionClient.state(StateRequest {})).ok(),
        Err(error) if error.is::<LeaderlessLogin>() => {
            rpc!(client.anonymous(), Local, AdmissionClient.state(StateRequest {})).ok()
        }
        Err(_) => None,
    };
    (status, state)
}

fn describe(error: anyhow::Error) -> String {
    if error.is::<LeaderlessLogin>() { NO_LOGIN.to_owned() } else { describe_all(error) }
}

fn id_of(status: &StatusResponse) -> u64 {
    status.header.unwrap_or_default().member_id
}

fn cluster_of(status: &StatusResponse) -> u64 {
    status.header.unwrap_or_default().cluster_id
}

/// Two clusters in one table would look like one with two leaders.
fn warn_of_several_clusters(rows: &[Row]) {
    let mut clusters: BTreeMap<u64, Vec<&str>> = BTreeMap::new();
    for Row { endpoint, answer, .. } in rows {
        if let Ok(status) = answer {
            clusters.entry(cluster_of(status)).or_default().push(endpoint);
        }
    }
    if clusters.len() > 1 {
        let each = clusters.iter().map(|(id, at)| format!("{id:x} at {}", at.join(", ")));
        note(&format!(
            "warning: these are different clusters, so check --endpoints: {}",
            Vec::from_iter(each).join("; ")
        ));
    }
}

/// Looks for two processes that cannot belong to one cluster, although their cluster ID says so.
fn find_split(rows: &[Row]) -> Option<String> {
    let pairs =
        rows.iter().enumerate().flat_map(|(at, a)| rows[at + 1..].iter().map(move |b| [a, b]));
    pairs.into_iter().find_map(|[a, b]| {
        let (first, second) = (a.answer.as_ref().ok()?, b.answer.as_ref().ok()?);
        let both = format!("{} and {}", a.endpoint, b.endpoint);
        if cluster_of(first) != cluster_of(second) {
            return None;
        }
        let have_two_leaders = first.leader != second.leader && first.leader.min(second.leader) > 0;
        if have_two_leaders && first.raft_term == second.raft_term {
            return Some(format!("{both} have different leaders in term {}", first.raft_term));
        }
        let (a, b) = (a.state.as_ref()?, b.state.as_ref()?);
        if a.member_id == b.member_id && a.process_id != b.process_id {
            return Some(format!("{both} are two processes of member {:x}", a.member_id));
        }
        let leads_alone = |it: &&StateResponse| it.has_leader && it.voters == [it.member_id];
        let alone = [a, b].into_iter().find(leads_alone).filter(|_| have_two_leaders)?;
        Some(format!("{both} have different leaders, and {:x} votes alone", alone.member_id))
    })
}

/// Says when the data was last found equal. Formats for scripts get only the differences.
fn note_comparison(rows: &[Row], format: Format) {
    let told = rows
        .iter()
        .filter_map(|row| Some((row.endpoint.as_str(), row.state.as_ref()?.comparison.as_ref()?)));
    let shown = told.filter(|(_, it)| format == Format::Table || it.differs());
    Comparison::lines(shown).iter().for_each(|line| note(line));
}

/// Returns the members of a cluster by name, as the endpoint with the most of its log knows them.
async fn members_of(
    cluster: u64,
    given: &mut [Client],
    answers: &[Result<StatusResponse>],
) -> Vec<Member> {
    let answered = given
        .iter_mut()
        .zip(answers)
        .filter_map(|(one, answer)| Some((one, answer.as_ref().ok()?)))
        .filter(|(_, status)| cluster_of(status) == cluster);
    let best = answered.max_by_key(|(_, status)| (!status.is_learner, status.raft_applied_index));
    let Some((one, _)) = best else { return Vec::new() };
    let mut members = match member::list(one, Consistency::Serializable).await {
        Ok(list) => list.members,
        Err(error) => {
            note(&format!("warning: the members cannot be listed: {}", describe_all(error)));
            Vec::new()
        }
    };
    members.sort_by(|a, b| a.name.cmp(&b.name));
    members
}

/// Asks a member that is not among the endpoints.
async fn ask_other(client: &Client, member: &Member) -> Row {
    let mut endpoint = member.client_ur_ls.first().cloned().unwrap_or_default();
    let mut state = None;
    let answer = async {
        let mut one = client.of_member(&member.client_ur_ls)?;
        one.endpoint().clone_into(&mut endpoint);
        let (status, told) = ask(&mut one).await;
        state = told.filter(|told| told.member_id == member.id);
        let status = status?;
        ensure!(
            id_of(&status) == member.id,
            "member {:x} answers at this URL: check --advertise-client-urls",
            id_of(&status)
        );
        Ok(status)
    };
    let answer = answer.await.map_err(describe);
    Row { endpoint, member: Some(member.clone()), answer, state }
}

fn print(rows: &[Row], out: &mut Printer<'_>) -> std::io::Result<()> {
    let cells = Vec::from_iter(rows.iter().map(cells));
    match out.chosen.unwrap_or(Format::Table) {
        Format::Json => writeln!(out, "{}", Value::from_iter(rows.iter().map(to_json))),
        Format::Table => table::print(out, &HEADINGS, &cells),
        Format::Simple => table::print_lines(out, &cells),
        Format::Fields => out.fields(|fields| {
            rows.iter().fold(fields, |fields, row @ Row { endpoint, answer, .. }| {
                let fields = fields.text("Name", row.name());
                match answer {
                    Ok(status) => status_fields(fields, endpoint, status),
                    Err(error) => fields.text("Endpoint", endpoint).text("Error", error).end(),
                }
            })
        }),
    }
}

fn cells(row @ Row { endpoint, member, answer, state }: &Row) -> Vec<String> {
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
                ("ERRORS", ..) => error.clone(),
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
        status.errors.join("; "),
        row.release().unwrap_or_default().to_owned(),
        row.name().to_owned(),
    ]
}

/// Returns the JSON of etcdctl's `endpoint status`, or an error if the member did not answer.
fn to_json(row @ Row { endpoint, member, answer, state }: &Row) -> Value {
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
            "Error": error,
        }),
    }
}
