//! Finds all members from the given ones, and asks each for its status.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{Member, StatusRequest, StatusResponse};
use etcd_api::holdfast::admission_client::AdmissionClient;
use etcd_api::holdfast::{StateRequest, StateResponse};
use futures_util::future::join_all;

use super::keys::Consistency;
use super::member;
use crate::client::{Client, rpc};
use crate::failure::{LeaderlessLogin, describe_all, note};

/// The version of the releases that do not tell theirs.
pub(super) const UNTOLD_VERSION: &str = "0.1.0";

/// Why a member does not tell its status.
pub(super) struct NoAnswer {
    pub(super) cause: Cause,
    pub(super) text: String,
}

/// The causes that have a remedy of their own.
pub(super) enum Cause {
    LeaderlessLogin,
    ExpiredCertificate,
    Other,
}

/// Which members are asked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Endpoints,
    Cluster,
}

/// What is known of a member.
pub(super) struct Row {
    /// Whether it is among the endpoints.
    pub(super) is_given: bool,
    /// The client that calls only this member.
    pub(super) client: Option<Client>,
    pub(super) endpoint: String,
    /// Its entry in the list of members, if it was found there.
    pub(super) member: Option<Member>,
    pub(super) answer: Result<StatusResponse, NoAnswer>,
    /// Unauthenticated member state.
    pub(super) state: Option<StateResponse>,
}

impl Row {
    pub(super) fn name(&self) -> &str {
        self.member.as_ref().map_or("", |member| &member.name)
    }

    /// Returns Holdfast's own version. The column VERSION has that of etcd's API.
    pub(super) fn release(&self) -> Option<&str> {
        let version = &self.state.as_ref()?.version;
        Some(if version.is_empty() { UNTOLD_VERSION } else { version })
    }
}

pub(super) async fn rows(client: &Client, reach: Reach) -> Result<Vec<Row>> {
    client.prepare()?;
    let mut given = client.each();
    let (answers, states): (Vec<_>, Vec<_>) =
        join_all(given.iter_mut().map(ask)).await.into_iter().unzip();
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
        rows.push(Row {
            is_given: true,
            client: Some(one.clone()),
            endpoint,
            member,
            answer,
            state,
        });
    }
    let others = members.iter().filter(|found| reach == Reach::Cluster && !shown.contains(found));
    rows.extend(join_all(others.map(|(_, member)| ask_other(client, member))).await);
    Ok(rows)
}

/// Chooses the one of several endpoints to take a snapshot from: the leader, or else the member
/// that has applied most.
///
/// # Errors
///
/// If none answers, or they belong to several clusters.
pub async fn newest(client: &Client) -> Result<Client> {
    let rows = rows(client, Reach::Endpoints).await?;
    let clusters = BTreeSet::from_iter(rows.iter().flat_map(|row| &row.answer).map(cluster_of));
    ensure!(
        clusters.len() < 2 && find_split(&rows).is_none(),
        "the members in --endpoints belong to different clusters: give only one member"
    );
    let errors = rows.iter().filter_map(|row| row.answer.as_ref().err());
    let errors = Vec::from_iter(errors.map(|error| &*error.text)).join("; ");
    best(&rows).ok_or_else(|| anyhow::anyhow!("no member answers: {errors}"))
}

/// Returns the member that knows most about its cluster.
pub(super) fn best(rows: &[Row]) -> Option<Client> {
    let ranked = rows.iter().filter_map(|row| {
        let status = row.answer.as_ref().ok()?;
        let differs = row.state.iter().flat_map(|it| &it.comparison).any(|it| it.differs());
        let leads = (status.leader == id_of(status)).then_some(status.raft_term);
        Some(((!differs, !status.is_learner, leads, status.raft_applied_index), row))
    });
    ranked.max_by_key(|(rank, _)| *rank)?.1.client.clone()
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

fn describe(error: anyhow::Error) -> NoAnswer {
    if error.is::<LeaderlessLogin>() {
        let text = "no login without a leader".to_owned();
        return NoAnswer { cause: Cause::LeaderlessLogin, text };
    }
    let has_expired = error.chain().filter_map(|it| it.downcast_ref()).any(tls::is_about_expiry);
    let cause = if has_expired { Cause::ExpiredCertificate } else { Cause::Other };
    NoAnswer { cause, text: describe_all(error) }
}

pub(super) fn id_of(status: &StatusResponse) -> u64 {
    status.header.unwrap_or_default().member_id
}

pub(super) fn cluster_of(status: &StatusResponse) -> u64 {
    status.header.unwrap_or_default().cluster_id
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
    let client = client.of_member(&member.client_ur_ls).ok();
    Row { is_given: false, client, endpoint, member: Some(member.clone()), answer, state }
}

/// Looks for two processes that cannot belong to one cluster, although their cluster ID says so.
pub(super) fn find_split(rows: &[Row]) -> Option<String> {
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
