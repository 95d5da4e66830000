//! Asks the members of a cluster: all of them, or only the leader whether anything has changed.
//!
//! Asking all of three members takes nine calls on three connections. If the pods are as they were,
//! and the leader gives the same summary as then, the earlier answers still hold.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use anyhow::Result;
use planner::observed::{AuthReport, DataReport, LeaderReport, Membership, Ordinal};

use super::pods::Pods;
use super::{auth, leader_report};
use crate::members::{Access, Member};
use crate::names::ClusterContext;

/// Number of times that earlier answers are used. The summary leaves out a few things, such as
/// whether the operator can still reach the followers.
const USES_MAX: u8 = 20;

/// What the members say.
pub(super) struct Survey {
    pub(super) pods: Pods,
    pub(super) leader_report: Option<LeaderReport>,
    pub(super) auth: Option<AuthReport>,
    /// The members that refuse the operator's token.
    pub(super) distrusting: BTreeSet<Ordinal>,
    /// The same answers for the next survey, if the leader can confirm them.
    pub(super) answers: Option<Answers>,
}

impl Survey {
    /// Returns the leader, or another voter, which forwards requests.
    pub(super) fn any_member(&self) -> Option<&Member> {
        let ordinals = self.leader_report.as_ref()?.voters_from_leader(&self.distrusting);
        ordinals.iter().find_map(|ordinal| self.pods.members.get(ordinal))
    }
}

/// The answers of all members in an earlier survey.
#[derive(Clone, Debug)]
pub(crate) struct Answers {
    /// Hash of the pods and of the operator's credentials at that time.
    circumstances: u64,
    leader: Ordinal,
    summary: u64,
    leader_report: LeaderReport,
    auth: AuthReport,
    data: BTreeMap<Ordinal, Option<DataReport>>,
    uses: u8,
}

impl Answers {
    /// Returns whether these are earlier answers, which only the leader has confirmed.
    pub(crate) fn are_reused(&self) -> bool {
        self.uses > 0
    }
}

/// Asks the members. `dial` returns connections to the pods at some addresses.
pub(super) async fn survey<F: Future<Output = Result<BTreeMap<Ordinal, Member>>>>(
    context: &ClusterContext,
    access: &Access,
    mut pods: Pods,
    earlier: Option<Answers>,
    dial: impl Fn(BTreeMap<Ordinal, String>) -> F,
) -> Result<Survey> {
    let circumstances = circumstances(&pods, access);
    let earlier = earlier.filter(|it| it.circumstances == circumstances && it.uses < USES_MAX);
    if let Some(answers) = earlier {
        let mut address = pods.addresses.clone();
        address.retain(|ordinal, _| *ordinal == answers.leader);
        if let Some(leader) = dial(address).await?.remove(&answers.leader)
            && leader.state().await.is_ok_and(|state| state.summary == answers.summary)
        {
            return Ok(reuse(pods, leader, answers));
        }
    }
    pods.ask(dial(pods.addresses.clone()).await?).await;
    let (leader_report, distrusting) = leader_report::ask(context, &mut pods).await;
    let auth = auth::report(&pods.members, leader_report.as_ref(), &distrusting).await;
    let mut survey = Survey { pods, leader_report, auth, distrusting, answers: None };
    survey.answers = answers(&survey, circumstances);
    Ok(survey)
}

fn circumstances(pods: &Pods, access: &Access) -> u64 {
    let facts = (&pods.observed, &pods.addresses, &pods.versions, access);
    BuildHasherDefault::<DefaultHasher>::default().hash_one(facts)
}

/// Returns what can be used again. The leader gave its summary before all other answers, so a
/// change in between makes the next summary differ.
fn answers(survey: &Survey, circumstances: u64) -> Option<Answers> {
    let report = survey.leader_report.as_ref().filter(|_| survey.distrusting.is_empty())?;
    let leader = report.members.get(&report.leader)?.ordinal?;
    let all_serve = report.members.values().all(|member| member.health.is_serving())
        && survey.pods.observed.values().all(|pod| pod.storage.fault.is_none());
    (all_serve && report.members.len() == survey.pods.observed.len()).then_some(Answers {
        circumstances,
        leader,
        summary: *survey.pods.summaries.get(&leader)?,
        leader_report: report.clone(),
        auth: survey.auth?,
        data: survey.pods.observed.iter().map(|(at, pod)| (*at, pod.data.clone())).collect(),
        uses: 0,
    })
}

fn reuse(mut pods: Pods, leader: Member, answers: Answers) -> Survey {
    let cluster_id = answers.leader_report.cluster_id;
    for (member_id, member) in &answers.leader_report.members {
        if let Some(pod) = member.ordinal.and_then(|ordinal| pods.observed.get_mut(&ordinal)) {
            pod.membership = Membership::Member { cluster_id, member_id: *member_id };
        }
    }
    for (ordinal, pod) in &mut pods.observed {
        pod.data = answers.data.get(ordinal).cloned().flatten();
    }
    pods.members.insert(answers.leader, leader);
    Survey {
        pods,
        leader_report: Some(answers.leader_report.clone()),
        auth: Some(answers.auth),
        distrusting: BTreeSet::new(),
        answers: Some(Answers { uses: answers.uses + 1, ..answers }),
    }
}

#[cfg(test)]
mod tests {
    use planner::observed::{ClusterId, MemberId, RootUser};

    use super::*;
    use crate::fake_member;
    use crate::members::Credentials;

    /// A `StateResponse` with the summary 7.
    const STATE: &[u8] = &[0x71, 7, 0, 0, 0, 0, 0, 0, 0];

    const ACCESS: Access = Access { credentials: Credentials::None, token: None };

    fn pods(address: &str) -> Pods {
        Pods { addresses: [(Ordinal(0), address.to_owned())].into(), ..Pods::default() }
    }

    /// Returns whether earlier answers are used, and how often the member is asked for its state.
    async fn reuses(address: &str, summary: u64, uses: u8) -> (bool, usize) {
        let leader_report = LeaderReport {
            cluster_id: ClusterId(1),
            leader: MemberId(1),
            term: 1,
            members: BTreeMap::new(),
            alarm: None,
        };
        let earlier = Answers {
            circumstances: circumstances(&pods("10.0.0.1"), &ACCESS),
            leader: Ordinal(0),
            summary,
            leader_report,
            auth: AuthReport { is_enabled: false, revision: 0, root: RootUser::Absent },
            data: BTreeMap::new(),
            uses,
        };
        let (member, recorded) = fake_member::start(None, |_| Ok(STATE)).await;
        let dial = |_| std::future::ready(Ok([(Ordinal(0), member.clone())].into()));
        let found =
            survey(&ClusterContext::demo(), &ACCESS, pods(address), Some(earlier), dial).await;
        let is_reused = found.unwrap().answers.is_some_and(|answers| answers.are_reused());
        (is_reused, recorded.lock().iter().filter(|(method, _)| method != "metrics").count())
    }

    #[tokio::test]
    async fn earlier_answers_count_only_while_pods_and_summary_are_the_same() {
        assert_eq!(reuses("10.0.0.1", 7, 0).await, (true, 1));
        assert_eq!(reuses("10.0.0.1", 8, 0).await, (false, 2), "another summary");
        assert_eq!(reuses("10.0.0.2", 7, 0).await, (false, 1), "another pod");
        assert_eq!(reuses("10.0.0.1", 7, USES_MAX).await, (false, 1), "used too often");
    }
}
