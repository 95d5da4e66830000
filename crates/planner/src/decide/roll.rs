//! Rolls out changes: restarts outdated pods one at a time, the leader's last.

use super::{auth, canary, divergence};
use crate::crd::{OperationType, UpdateStrategy};
use crate::observed::{MemberId, ObservedMember, ObservedPod, Ordinal, View};
use crate::step::{Next, Step};

/// Restarts an outdated pod whose process does not run.
pub(super) fn broken_pod(view: &View<'_>) -> Next {
    if is_supervised(view) {
        return Next::Nothing;
    }
    let mut broken = view.outdated().rev().filter(|(ordinal, pod)| {
        !pod.is_deleting && !pod.state.is_running() && keeps_volume(view, *ordinal)
    });
    match broken.next() {
        Some((ordinal, pod)) => Next::Step(Step::DeletePod(ordinal, pod.uid.clone())),
        None => Next::Nothing,
    }
}

/// Restarts an outdated pod of a cluster whose members all refuse the operator, to give it the
/// operator's token. There is no member list, so all voters must be ready: their probes fail
/// without a quorum.
pub(super) fn refused_pod(view: &View<'_>) -> Next {
    let is_lacking = view.observed.auth.token.is_some() && auth::is_denied(view);
    if !is_lacking || view.leader_report().is_some() {
        return Next::Nothing;
    }
    let leader = view.observed.cluster.status.leader.as_ref().map(|leader| &leader.name);
    let leads = |ordinal: Ordinal| Some(&view.pod_name(ordinal)) == leader;
    let next = view.outdated().max_by_key(|(ordinal, _)| (!leads(*ordinal), *ordinal));
    let Some((ordinal, pod)) = next else { return Next::Nothing };
    if is_supervised(view) {
        return supervised(view, ordinal);
    }
    // Pods that are learners or no members are never ready.
    let stable = view.observed.pods.values().filter(|pod| !pod.is_deleting && is_stable(view, pod));
    let known = view.observed.cluster.status.quorum.as_ref().map(|quorum| quorum.voters);
    let voters = known.unwrap_or(view.spec.replicas);
    if stable.count() < usize::try_from(voters).unwrap_or(usize::MAX) {
        return Next::WaitFor(format!(
            "waiting until all {voters} voters are ready and stable, to restart one"
        ));
    }
    Next::Step(Step::DeletePod(ordinal, pod.uid.clone()))
}

/// Restarts the next outdated pod.
pub(super) fn next_pod(view: &View<'_>) -> Next {
    if view.observed.stateful_set.is_some() && view.revision().is_none() {
        return Next::WaitFor(
            "waiting for Kubernetes to process the changed StatefulSet".to_owned(),
        );
    }
    let Some(last) = view.outdated().next_back() else { return last_restart(view) };
    if let Some(wait) = divergence::stopped_upgrade(view) {
        return Next::WaitFor(wait);
    }
    if is_supervised(view) {
        return supervised(view, last.0);
    }
    // Pods that do not serve can restart at any time.
    let mut useless =
        view.outdated().rev().filter(|(ordinal, pod)| is_useless(view, *ordinal, pod));
    if let Some((ordinal, pod)) = useless.next() {
        return Next::Step(Step::DeletePod(ordinal, pod.uid.clone()));
    }
    if let Some(wait) = unsettled(view).or_else(|| canary::trial(view)) {
        return Next::WaitFor(wait);
    }
    let leader = view.leader_report().map(|leader_report| leader_report.leader);
    let leads = |ordinal: Ordinal| view.member(ordinal).is_some_and(|(id, _)| Some(id) == leader);
    let follower = view.outdated().rev().find(|(ordinal, _)| !leads(*ordinal));
    let (ordinal, pod) = follower.unwrap_or(last);
    let name = view.pod_name(ordinal);
    if let Some((id, member)) = view.member(ordinal)
        && !member.is_learner
    {
        if !view.can_restart(id) {
            return Next::WaitFor(format!(
                "waiting until the other members form a quorum without {name}"
            ));
        }
        if leads(ordinal)
            && !view.is_overdue()
            && !auth::refuses(view, ordinal)
            && let Some((to, successor)) = view.successor(id)
        {
            return Next::Step(Step::TransferLeadership { from: ordinal, to, successor });
        }
    }
    if !keeps_volume(view, ordinal) {
        return Next::WaitFor(format!(
            "waiting until {name} is replaced: its volume is being deleted"
        ));
    }
    Next::Step(Step::DeletePod(ordinal, pod.uid.clone()))
}

/// Waits until the pod that an update restarted last serves again.
fn last_restart(view: &View<'_>) -> Next {
    let operation = view.observed.cluster.status.operation.as_ref();
    if operation.is_none_or(|operation| operation.r#type != OperationType::Update) {
        return Next::Nothing;
    }
    let is_back = |(ordinal, _, member): &(Ordinal, MemberId, &ObservedMember)| {
        let is_ready = |pod: &ObservedPod| pod.ready_since.is_some() && !pod.is_deleting;
        member.health.is_serving() && view.pod(*ordinal).is_some_and(is_ready)
    };
    match view.members().find(|member| !is_back(member)) {
        Some((ordinal, ..)) if view.problem(ordinal).is_some() => {
            Next::WaitFor(view.awaited(ordinal))
        }
        Some((ordinal, ..)) => Next::WaitFor(format!(
            "waiting for the restarted pod {} to be ready",
            view.pod_name(ordinal)
        )),
        None => Next::Nothing,
    }
}

/// Returns whether a pod has been ready for `update.stabilizationSeconds`.
fn is_stable(view: &View<'_>, pod: &ObservedPod) -> bool {
    pod.ready_since
        .is_some_and(|since| view.has_passed(since, view.spec.update.stabilization_seconds))
}

fn supervised(view: &View<'_>, ordinal: Ordinal) -> Next {
    let name = view.pod_name(ordinal);
    Next::WaitFor(format!(
        "waiting for you to delete pod {name} (spec.update.strategy is Supervised)"
    ))
}

fn is_supervised(view: &View<'_>) -> bool {
    match view.spec.update.strategy {
        UpdateStrategy::Automatic => false,
        UpdateStrategy::Supervised => true,
    }
}

/// Returns whether a pod can go without loss: it is not ready, and its member does not serve.
fn is_useless(view: &View<'_>, ordinal: Ordinal, pod: &ObservedPod) -> bool {
    let serves = view.member(ordinal).is_some_and(|(_, member)| member.health.is_serving());
    !pod.is_deleting && pod.ready_since.is_none() && !serves && keeps_volume(view, ordinal)
}

/// Returns whether the volume remains when the pod is deleted.
fn keeps_volume(view: &View<'_>, ordinal: Ordinal) -> bool {
    view.member(ordinal).is_none() || view.volume(ordinal).is_none_or(|volume| !volume.is_deleting)
}

/// Returns what the next restart must wait for, if anything.
fn unsettled(view: &View<'_>) -> Option<String> {
    // Without rights, the operator cannot promote a learner. The restart gives it the rights.
    if view.learners().next().is_some() && !auth::is_denied(view) {
        return Some("waiting for the learner to become a voter".to_owned());
    }
    let replicas = view.observed.stateful_set.as_ref().map_or(0, |set| set.replicas);
    for ordinal in (0..replicas.min(view.spec.replicas)).map(Ordinal) {
        let name = view.pod_name(ordinal);
        // An ordinal without a member may have no node for its pod. That is not caused by the
        // update.
        let runs = view.pod(ordinal).is_some_and(|pod| pod.state.is_running());
        let member = view.member(ordinal);
        // Only voters become ready, and without rights the operator cannot make it one.
        let votes = member.is_some_and(|(_, member)| !member.is_learner);
        if (member.is_none() && !runs) || (!votes && auth::is_denied(view)) {
            continue;
        }
        let Some(pod) = view.pod(ordinal).filter(|pod| !pod.is_deleting) else {
            return Some(match view.problem(ordinal) {
                Some(_) => view.awaited(ordinal),
                None => format!("waiting for pod {name} to come back"),
            });
        };
        if view.revision().is_some_and(|wanted| view.is_outdated(ordinal, wanted)) {
            continue;
        }
        let is_fit = view.member(ordinal).is_none_or(|(_, member)| view.is_caught_up(member));
        let is_stable = is_stable(view, pod);
        if !is_stable || !is_fit {
            return Some(match view.problem(ordinal) {
                Some(_) => view.awaited(ordinal),
                None => format!("waiting for the restarted pod {name} to be ready and stable"),
            });
        }
    }
    None
}
