//! Asks the members for the member list, the leader, and the progress of each member.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use etcd_api::etcdserverpb::{MemberListResponse, StatusResponse};
use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use planner::observed::{
    Alarm, ClusterId, Health, LeaderReport, MemberId, Observed, ObservedMember, ObservedPod,
    Ordinal,
};

use super::pods::Pods;
use crate::errors::describe;
use crate::members::{Denied, Member};
use crate::names::ClusterContext;

/// A member's answer to a request for its status.
enum Answer {
    Status(Box<StatusResponse>),
    /// Authentication is on, and the member refuses the operator.
    Refused,
    Silent,
}

impl Answer {
    fn is_of_leader(&self) -> bool {
        let Answer::Status(status) = self else { return false };
        status.header.as_ref().is_some_and(|header| header.member_id == status.leader)
    }
}

/// Asks all members concurrently, and uses the first member list that a leader confirmed. Also
/// returns the members that refuse the operator's token. It is not sent to them any more.
pub(super) async fn ask(
    context: &ClusterContext,
    pods: &mut Pods,
) -> (Option<LeaderReport>, BTreeSet<Ordinal>) {
    let lists = async {
        let mut lists: FuturesUnordered<_> = pods.members.values().map(list).collect();
        while let Some(list) = lists.next().await {
            match list {
                Ok(list) => return Some(list),
                Err(error) => tracing::debug!(error = describe(&*error), "no list of members"),
            }
        }
        None
    };
    let ask_all = || {
        let members = pods.members.iter();
        join_all(members.map(|(ordinal, member)| async move { (*ordinal, status(member).await) }))
    };
    let (list, mut answers) = tokio::join!(lists, ask_all());
    // During an election, the list arrives at its end, and the other answers are from before.
    if list.is_some() && !answers.iter().any(|(_, (_, answer))| answer.is_of_leader()) {
        answers = ask_all().await;
    }
    let (mut statuses, mut distrusting) = (BTreeMap::new(), BTreeSet::new());
    let mut ready = BTreeMap::new();
    for (ordinal, (is_known, answer)) in answers {
        if !is_known {
            distrusting.insert(ordinal);
        }
        match answer {
            _ if pods.is_quarantined(ordinal) => {}
            Answer::Status(status) => {
                pods.judge(ordinal, &status);
                statuses.insert(ordinal, *status);
            }
            Answer::Refused if is_ready(pods, ordinal) => {
                ready.extend(pods.versions.get(&ordinal).map(|version| (ordinal, version.clone())));
            }
            Answer::Refused | Answer::Silent => {}
        }
    }
    // While the certificates for clients change, members refuse the operator in the handshake.
    for (ordinal, _) in
        pods.observed.iter().filter(|(_, it)| it.tls_error.is_some() && it.is_ready())
    {
        distrusting.insert(*ordinal);
        ready.extend(pods.versions.get(ordinal).map(|version| (*ordinal, version.clone())));
    }
    let leader_report =
        list.and_then(|list| leader_report(context, &list, &statuses, &pods.versions, &ready));
    for ordinal in &distrusting {
        pods.members.entry(*ordinal).and_modify(|member| *member = member.without_token());
    }
    (leader_report, distrusting)
}

/// Returns whether a pod's probe succeeds. It makes a linearizable read, so the member then follows
/// the leader, and is hardly behind.
fn is_ready(pods: &Pods, ordinal: Ordinal) -> bool {
    pods.observed.get(&ordinal).is_some_and(ObservedPod::is_ready)
}

/// Requests the member list. A member that does not know the operator's token may know its
/// certificate.
async fn list(member: &Member) -> Result<MemberListResponse> {
    match member.list().await {
        Err(error) if error.is::<Denied>() => member.without_token().list().await,
        answer => answer,
    }
}

/// Requests the status of a member. Also returns whether it accepts what the operator shows first.
async fn status(member: &Member) -> (bool, Answer) {
    let answer = |status: Result<StatusResponse>| match status {
        Ok(status) => Answer::Status(status.into()),
        Err(error) if error.is::<Denied>() => Answer::Refused,
        Err(_) => Answer::Silent,
    };
    match answer(member.status().await) {
        Answer::Refused => (false, answer(member.without_token().status().await)),
        known @ (Answer::Status(_) | Answer::Silent) => (true, known),
    }
}

/// Asks members without a leader which members they last knew, and whether those use TLS.
pub(super) async fn add_unconfirmed_lists(
    context: &ClusterContext,
    members: &BTreeMap<Ordinal, Member>,
    observed: &mut Observed,
) {
    let lists = join_all(members.values().map(Member::list_known)).await;
    for member in lists.into_iter().flatten().flat_map(|list| list.members) {
        let Some(url) = member.peer_ur_ls.first() else { continue };
        observed.is_plain.get_or_insert(url.starts_with("http://"));
        observed.recover.listed.extend(context.ordinal_of(url).map(|at| (at, MemberId(member.id))));
    }
}

/// Builds the report. `ready` holds the versions of members that refuse to tell their status, and
/// whose probes succeed.
fn leader_report(
    context: &ClusterContext,
    list: &MemberListResponse,
    statuses: &BTreeMap<Ordinal, StatusResponse>,
    versions: &BTreeMap<Ordinal, String>,
    ready: &BTreeMap<Ordinal, String>,
) -> Option<LeaderReport> {
    let cluster_id = list.header.as_ref()?.cluster_id;
    let id_of = |status: &StatusResponse| status.header.as_ref().map(|header| header.member_id);
    // A member that is behind may still report a previous leader.
    let led = statuses.values().filter(|status| status.leader != 0);
    let newest = led.max_by_key(|status| (status.raft_term, status.raft_index))?;
    let (leader, term) = (newest.leader, newest.raft_term);
    let leading = statuses.values().find(|status| id_of(status) == Some(leader));
    let end = leading.unwrap_or(newest).raft_index;
    let members: BTreeMap<MemberId, ObservedMember> = list
        .members
        .iter()
        .map(|member| {
            let ordinal = member.peer_ur_ls.iter().find_map(|url| context.ordinal_of(url));
            let status = statuses.values().find(|status| id_of(status) == Some(member.id));
            let publish_after = status.filter(|status| status.leader == leader);
            let health = match publish_after {
                Some(status) => Health::Serving {
                    lag_entries: end.saturating_sub(status.raft_applied_index),
                    version: ordinal
                        .and_then(|ordinal| versions.get(&ordinal).cloned())
                        .unwrap_or_else(|| status.version.clone()),
                },
                None => match ordinal.and_then(|ordinal| ready.get(&ordinal)) {
                    Some(version) => Health::Serving { lag_entries: 0, version: version.clone() },
                    None => Health::Silent,
                },
            };
            let observed = ObservedMember {
                ordinal,
                has_started: !member.name.is_empty(),
                is_learner: member.is_learner,
                health,
            };
            (MemberId(member.id), observed)
        })
        .collect();
    let errors = &leading.unwrap_or(newest).errors;
    // The alarm with which a promoted copy freezes its source has another ID.
    let is_own = errors.contains(&format!("memberID:{leader} alarm:CORRUPT"));
    let lost = (is_own && members.len() == 1).then_some(Alarm::LogLost);
    let leader = MemberId(leader);
    members.contains_key(&leader).then_some(LeaderReport {
        cluster_id: ClusterId(cluster_id),
        leader,
        term,
        members,
        alarm: errors.iter().filter_map(|text| alarm(text)).chain(lost).max(),
    })
}

/// Reads an entry of `errors` in a member's status, like `memberID:7 alarm:NOSPACE`.
fn alarm(text: &str) -> Option<Alarm> {
    match text.split_once("alarm:")?.1.trim() {
        "NOSPACE" => Some(Alarm::NoSpace),
        "CORRUPT" => Some(Alarm::Corrupt),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_are_read_from_the_errors_of_a_status() {
        let errors = ["memberID:7 alarm:NOSPACE", "alarm:CORRUPT ", "etcdserver: no leader"];
        assert_eq!(errors.map(alarm), [Some(Alarm::NoSpace), Some(Alarm::Corrupt), None]);
    }
}
