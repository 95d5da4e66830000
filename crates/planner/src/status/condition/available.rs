//! Computes the condition `Available`: whether a client of the Service is served.

use super::{State, no, pod_problems, yes};
use crate::crd::{
    Alarm, ConditionStatus, ConditionType, FollowState, MemberRole, MemberStatus, Reason,
};
use crate::decide::refuse::Refusal;
use crate::decide::{self, Decision};
use crate::observed::{Child, Identity, LogReport, Membership, ObservedPod, Ordinal, View, quorum};
use crate::status::alarm;

pub(super) fn condition(view: &View<'_>, decision: &Decision) -> State {
    if view.can_commit() && !view.is_out_of_space() {
        return if decide::auth::hides_quorum(view) {
            denied(view)
        } else {
            with_quorum(view, decision)
        };
    }
    if view.leader_report().is_some() {
        let text =
            format!("there is a leader, but no majority can store entries{}", pod_problems(view));
        return no(Reason::CannotStore, &text);
    }
    if view.spec.replicas == 0 {
        return no(Reason::Hibernated, "spec.replicas is 0: the cluster is hibernated");
    }
    let is_new = view.identity == Identity::NotFormed || is_first_alone(view);
    if is_new && !decide::auth::may_serve_clients(view) {
        return no(Reason::Bootstrapping, "waiting for the first member to bootstrap the cluster");
    }
    if is_new || decide::auth::is_denied(view) {
        return denied(view);
    }
    let voters = view.last_voters_len().max(1);
    let empty = voter_pods(view).filter(|(_, pod)| pod.membership.is_awaiting()).count();
    if voters < empty + quorum(voters) {
        let text = format!(
            "{empty} of {voters} members have empty volumes, and a quorum needs {} with data: \
             restore volumes or backups; the operator does not create an empty cluster{}",
            quorum(voters),
            pod_problems(view)
        );
        return no(Reason::DataLost, &text);
    }
    without_leader(view, voters)
}

fn denied(view: &View<'_>) -> State {
    State(ConditionStatus::Unknown, Reason::OperatorDenied, decide::auth::denial(view))
}

/// Returns whether the Service leads clients to a cluster that has its quorum.
fn with_quorum(view: &View<'_>, decision: &Decision) -> State {
    let observed = view.observed;
    let mut ready = observed.pods.iter().filter(|(_, pod)| pod.is_ready());
    let cluster_id = view.leader_report().map(|report| report.cluster_id);
    if let Some(Refusal::Mismatch(remedy)) = &decision.refusal
        && ready
            .clone()
            .filter_map(|(_, pod)| pod.membership.cluster_id())
            .any(|id| Some(id) != cluster_id)
    {
        return no(Reason::Mismatch, &remedy.text);
    }
    if view.leader_report().and_then(|report| report.alarm) >= Some(Alarm::Corrupt) {
        let text = alarm::message(view);
        return no(
            Reason::AlarmRaised,
            text.as_deref().unwrap_or("the alarm CORRUPT refuses reads and writes"),
        );
    }
    if observed.wanted.contains_key(&Child::ClientService)
        && !observed.children.contains_key(&Child::ClientService)
    {
        return no(Reason::NoEndpoints, "the Service for clients does not exist");
    }
    let lacks_copy = observed.follow.as_ref().is_some_and(|report| {
        report.state == FollowState::Copying
            || (report.state == FollowState::NotFollowing && report.revision == 1)
    });
    if lacks_copy && view.spec.follow.is_some() {
        return no(Reason::Copying, "clients are served once the first copy is complete");
    }
    if ready.any(|(at, _)| view.member(*at).is_some_and(|(_, it)| it.health.is_serving())) {
        return yes(Reason::QuorumHealthy, "a quorum follows the leader");
    }
    let problems = pod_problems(view);
    let before =
        observed.cluster.status.conditions.iter().find(|it| it.r#type == ConditionType::Available);
    let is_new = before.is_none_or(|it| it.reason == Reason::Bootstrapping)
        && observed.cluster.status.operation.is_some();
    let text = "a quorum follows the leader, but the Service has no ready pod";
    no(
        if is_new { Reason::Bootstrapping } else { Reason::NoEndpoints },
        &format!("{text}{problems}"),
    )
}

/// Returns the pods of the voters that a leader or a log last named, or else all pods. A learner,
/// or a pod that has not joined, neither helps the quorum nor has data that the quorum needs.
fn voter_pods<'a>(view: &View<'a>) -> impl Iterator<Item = (&'a Ordinal, &'a ObservedPod)> {
    let is_known = view.observed.cluster.status.quorum.is_some();
    let listed = &view.observed.recover.listed;
    let in_log = |id| view.newest_log().is_none_or(|log| log.voters.contains(id));
    let votes = |it: &MemberStatus| it.member_id.is_some() && it.role != MemberRole::Learner;
    view.observed.pods.iter().filter(move |(at, _)| match is_known {
        true => view.before(**at).is_none_or(votes),
        false => listed.is_empty() || listed.get(at).is_some_and(in_log),
    })
}

/// Tells why members that have their data have no leader.
fn without_leader(view: &View<'_>, voters: usize) -> State {
    let is_silent = |pod: &ObservedPod| pod.membership == Membership::Silent;
    let running = || {
        voter_pods(view).filter(|(_, pod)| {
            pod.state.is_running() && !pod.is_deleting && !(pod.is_node_silent && is_silent(pod))
        })
    };
    let (runs, needed, problems) = (running().count(), quorum(voters), pod_problems(view));
    if runs < needed {
        let text = format!(
            "{runs} of {voters} members run, and a quorum needs {needed}: waiting for more members \
             to start{problems}"
        );
        return no(Reason::QuorumLost, &text);
    }
    let is_reachable = running().any(|(_, pod)| !is_silent(pod));
    // Kubernetes shows the pods of a failed node as ready until it has noticed the failure.
    let lost = running().filter(|(_, pod)| is_silent(pod) && pod.ready_since.is_some());
    let lost: Vec<String> = lost.map(|(ordinal, _)| view.pod_name(*ordinal)).collect();
    if is_reachable && runs - lost.len() < needed {
        let text = format!(
            "{} do not answer, and a quorum needs {needed} of {voters} members: check their \
             nodes{problems}",
            lost.join(", ")
        );
        return no(Reason::QuorumLost, &text);
    }
    if needed <= lost.len() && view.observed.recover.reports.values().all(LogReport::can_vote) {
        let cause = if running().any(|(_, pod)| pod.tls_error.is_some()) {
            "check the certificates"
        } else {
            "their nodes have just failed, or a NetworkPolicy blocks the operator \
             (spec.networkPolicy would admit it)"
        };
        let text =
            format!("the members are ready, but none answers the operator: {cause}{problems}");
        return State(ConditionStatus::Unknown, Reason::Unreachable, text);
    }
    if needed
        <= running().filter(|(at, it)| it.is_ready() && decide::auth::refuses(view, **at)).count()
    {
        return denied(view);
    }
    no(Reason::NoLeader, &format!("the members run, but have no leader{problems}"))
}

/// Returns whether the first member has been bootstrapped, but has not led yet. The empty volumes
/// of the others are no loss then.
fn is_first_alone(view: &View<'_>) -> bool {
    let mut founders = view.observed.volumes.iter().filter(|(_, volume)| volume.mark.is_founder);
    let status = &view.observed.cluster.status;
    let is_restored = status.restore.as_ref().is_some_and(|restore| restore.source.is_some())
        && view.observed.volumes.values().all(|volume| volume.mark.cluster_id.is_none());
    status.quorum.is_none()
        && (is_restored || founders.any(|(ordinal, _)| !view.can_join(*ordinal)))
}
