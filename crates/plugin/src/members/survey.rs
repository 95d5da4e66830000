//! Asks the members about their state, and transfers the leadership.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, anyhow, bail};
use etcd_api::etcdserverpb::cluster_client::ClusterClient;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{MemberListRequest, MoveLeaderRequest, StatusResponse};
use etcd_api::holdfast::admission_client::AdmissionClient;
use etcd_api::holdfast::{StateRequest, Storage};
use futures_util::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use planner::observed::StorageFault;
use serde_json::Value;

use super::{Link, Members, in_time, is_ready, pods, status};
use crate::api::Kubernetes;
use crate::cluster::Cluster;
use crate::quorum::{Member, Position, State, Survey};

/// The state of a cluster at this moment.
pub(crate) struct Surveyed {
    pub(crate) survey: Survey,
    pub(crate) pods: Vec<Pod>,
    leader: Link,
}

fn position(status: &StatusResponse) -> Position {
    Position {
        id: status.header.as_ref().map_or(0, |header| header.member_id),
        leader: status.leader,
        term: status.raft_term,
        applied: status.raft_applied_index,
    }
}

/// Asks a member whether it can store entries.
async fn storage((channel, origin): Link, status: &StatusResponse) -> Result<Storage> {
    let state = AdmissionClient::with_origin(channel, origin).state(StateRequest {}).await?;
    Ok(state.into_inner().storage.unwrap_or_else(|| Storage::of_older_member(status, true)))
}

impl Members {
    /// Returns whether some member that answers knows a leader.
    pub(crate) async fn know_a_leader(&self) -> bool {
        let asked = join_all(self.forwards.iter().map(|forward| self.ask(forward))).await;
        asked.into_iter().flatten().any(|(_, status)| status.is_some_and(|it| it.leader != 0))
    }

    /// Finds the leader, lets it confirm the member list, and asks how far the others are.
    pub(crate) async fn survey(
        &self,
        kubernetes: &Kubernetes,
        cluster: &Cluster,
    ) -> Result<Surveyed> {
        let (mut answers, mut errors) = (BTreeMap::new(), String::new());
        let asked = join_all(self.forwards.iter().map(|forward| self.ask(forward))).await;
        for (pod, answer) in self.forwards.iter().map(|forward| &forward.pod).zip(asked) {
            match answer {
                Ok((link, Some(status))) => drop(answers.insert(pod, (link, position(&status)))),
                Ok((_, None)) => errors += &format!("\n  {pod}: it refuses the operator's rights"),
                Err(error) => errors += &format!("\n  {error:#}"),
            }
        }
        let leaders = answers.iter().filter(|(_, (_, it))| it.id == it.leader);
        let Some((leader, (link, lead))) = leaders.max_by_key(|(_, (_, it))| it.term) else {
            bail!("no leader answers: see {}{errors}", cluster.command("status"));
        };
        let mut client = ClusterClient::with_origin(link.0.clone(), link.1.clone());
        let list = in_time(async {
            let list = client.member_list(MemberListRequest { linearizable: true }).await;
            list.map_err(|status| anyhow!("{}", status.message()))
        });
        let list = list.await.with_context(|| format!("{leader} cannot confirm that it leads"))?;
        // The others are asked again, so that writes since the leader's answer are no lag.
        let again = answers.iter().map(async |(pod, (link, _))| {
            let status = in_time(async { Ok(status(link.clone()).await?) }).await;
            let status = status.ok()?;
            let storage = in_time(storage(link.clone(), &status)).await.ok()?;
            let kind = if storage.is_blocked { StorageFault::Blocked } else { StorageFault::Short };
            let fault = (!storage.problem.is_empty()).then_some(kind);
            Some((pod.as_str(), (position(&status), fault)))
        });
        let positions: BTreeMap<_, _> = join_all(again).await.into_iter().flatten().collect();
        let pods = pods(kubernetes, cluster).await?;
        let lag_max = cluster.field("/update/maxLearnerLagEntries").and_then(Value::as_u64);
        let members = list.into_inner().members.into_iter().map(|member| {
            let is_ready = pods.iter().any(|pod| pod.name_any() == member.name && is_ready(pod));
            let found = positions.get(member.name.as_str()).filter(|_| is_ready);
            let state = State::of(member.id, found.map(|it| &it.0), lead, lag_max.unwrap_or(0));
            let state = match found.and_then(|(_, fault)| *fault) {
                Some(fault) if state == State::Fit => State::Faulty(fault),
                Some(_) => State::Down,
                None => state,
            };
            let name = Some(member.name).filter(|name| !name.is_empty());
            let name = name.unwrap_or_else(|| format!("member {:x}", member.id));
            (name, Member { id: member.id, is_learner: member.is_learner, state })
        });
        let survey = Survey { leader: (*leader).clone(), members: members.collect() };
        Ok(Surveyed { survey, pods, leader: link.clone() })
    }
}

impl Surveyed {
    /// Transfers the leadership to a member of the survey, and returns when it leads.
    pub(crate) async fn transfer(&self, to: &str) -> Result<()> {
        let target_id = self.survey.members.get(to).context("it is not a member")?.id;
        let (channel, origin) = self.leader.clone();
        let mut client = MaintenanceClient::with_origin(channel, origin);
        let moved = in_time(async {
            let moved = client.move_leader(MoveLeaderRequest { target_id }).await;
            moved.map(drop).map_err(|status| anyhow!("{}", status.message()))
        });
        moved.await.with_context(|| {
            format!("{} cannot transfer the leadership to {to}", self.survey.leader)
        })
    }
}
