//! Rolls out changes: restarts outdated pods one at a time, the leader's last.

use super::{auth, canary, change, divergence, harm, recover, scale};
use crate::crd::{ConditionStatus, ConditionType, OperationType, RemedyAction, UpdateStrategy};
use crate::observed::{
    Child, Identity, MemberId, ObservedMember, ObservedPod, ObservedVolume, Ordinal, View, quorum,
};
use crate::step::{Next, Step};

/// Seconds for which an update waits for a quorum before downtime is considered.
const DOWNTIME_PATIENCE_SECONDS: u32 = 20;

/// Turns the deletion of a ready pod into an eviction, unless the budget would never allow that.
/// Only the API server knows whether a drain has just taken another pod.
pub(super) fn by_eviction(view: &View<'_>, step: Step) -> Step {
    let Step::DeletePod(ordinal, uid) = &step else { return step };
    let ready = view.observed.pods.values().filter(|pod| pod.is_ready()).count();
    let available_min = view.observed.budget.as_ref().and_then(|budget| budget.available_min);
    let is_allowed = available_min.is_some_and(|min| u64::from(min) < ready as u64);
    let serves = view.pod(*ordinal).is_some_and(ObservedPod::is_ready)
        && view.observed.cluster.status.recovery.is_none()
        && (view.leader_report().is_none() || view.member(*ordinal).is_some());
    if is_allowed && serves { Step::EvictPod(*ordinal, uid.clone()) } else { step }
}

/// Restarts an outdated pod in which no member runs.
pub(super) fn broken_pod(view: &View<'_>) -> Next {
    let is_unused = |pod: &ObservedPod| {
        (pod.membership.is_awaiting() || view.identity == Identity::NotFormed)
            && !pod.is_restoring
            && view.observed.cluster.status.recovery.is_none()
    };
    let broken = view.outdated().filter(|(ordinal, pod)| {
        !pod.is_deleting
            && (!pod.state.is_running() || is_unused(pod))
            && keeps_volume(view, *ordinal)
    });
    match first_restart(view, broken) {
        Some((ordinal, _)) if is_supervised(view) => supervised(view, ordinal),
        Some((_, step)) => Next::Step(step),
        None => Next::Nothing,
    }
}

/// Chooses among pods that may restart in any order. One that is held back holds up no other.
fn first_restart<'a>(
    view: &View<'_>,
    pods: impl Iterator<Item = (Ordinal, &'a ObservedPod)>,
) -> Option<(Ordinal, Step)> {
    let steps = pods.map(|(ordinal, pod)| (ordinal, Step::DeletePod(ordinal, pod.uid.clone())));
    steps.max_by_key(|(_, step)| {
        harm::objection(view, step).is_none()
            && harm::interruption(view, step).is_none()
            && view.error_of(step).is_none()
    })
}

/// Says why no further process may be stopped for the new pod template: the last pod that was
/// stopped is not back, or the template has been tried and has not run anywhere.
pub(super) fn unproven(view: &View<'_>) -> Option<String> {
    let replicas = view.observed.stateful_set.as_ref().map_or(0, |set| set.replicas);
    let is_away = |ordinal: &Ordinal| {
        view.pod(*ordinal).is_none_or(|pod| pod.is_deleting) && view.problem(*ordinal).is_none()
    };
    let updated =
        || view.observed.pods.iter().filter(|(_, it)| view.revision() == Some(&it.revision));
    let has_run = updated().any(|(_, pod)| pod.state.is_running() && pod.problem.is_none());
    let failing = updated().map(|(ordinal, _)| *ordinal).next().filter(|_| !has_run);
    (0..replicas).map(Ordinal).find(is_away).or(failing).map(|ordinal| view.awaited(ordinal))
}

/// Restarts an outdated pod of a cluster whose members all refuse the operator, to give it the
/// operator's token or certificate. There is no member list, so all voters must be ready: their
/// probes fail without a quorum.
pub(super) fn refused_pod(view: &View<'_>) -> Next {
    let is_lacking = view.observed.auth.token.is_some() && auth::is_denied(view);
    // If an updated pod fails the handshake too, the new certificate is the cause.
    let is_distrusted = view.outdated().filter(|(_, pod)| pod.tls_error.is_some()).count()
        == view.observed.pods.len();
    if !(is_lacking || is_distrusted) || view.leader_report().is_some() {
        return Next::Nothing;
    }
    let leader = view.observed.cluster.status.leader.as_ref().map(|leader| &leader.name);
    let leads = |ordinal: Ordinal| Some(&view.pod_name(ordinal)) == leader;
    let next = view.outdated().max_by_key(|(ordinal, _)| {
        let is_ready = view.pod(*ordinal).is_some_and(ObservedPod::is_ready);
        (is_ready, view.fault(*ordinal).is_some(), !leads(*ordinal), *ordinal)
    });
    let Some((ordinal, pod)) = next else { return Next::Nothing };
    // Pods that are learners or no members are never ready.
    let is_fit =
        |pod: &ObservedPod| !pod.is_deleting && pod.storage.fault.is_none() && is_stable(view, pod);
    let stable = view.observed.pods.values().filter(|pod| is_fit(pod)).count();
    let voters = view.last_voters_len();
    // A member that is lost can only be replaced after this restart.
    let is_stuck = has_waited(view) && is_template_sound(view);
    if stable < voters && !(is_stuck && quorum(voters) + usize::from(is_fit(pod)) <= stable) {
        let is_suspect = view.observed.pods.keys().any(|at| change::symptom(view, *at).is_some());
        if (is_stuck || has_waited(view) && !is_suspect) && (is_stable(view, pod) || voters == 1) {
            let cause = "the members refuse the operator until they restart, and one is not ready";
            return with_downtime(view, ordinal, cause);
        }
        return Next::WaitFor(format!(
            "waiting until all {voters} voters are ready and stable, to restart one"
        ));
    }
    if voters.max(stable) == 2 {
        let cause = "the members refuse the operator until they restart, and there are only two";
        return with_downtime(view, ordinal, cause);
    }
    if is_supervised(view) {
        return supervised(view, ordinal);
    }
    Next::Step(Step::DeletePod(ordinal, pod.uid.clone()))
}

/// Restarts a survivor that refuses what a recovery needs, to give it the operator's token.
pub(super) fn refusing_survivor(view: &View<'_>) -> Next {
    let has_failed =
        matches!(recover::step(view), Next::Step(step) if view.error_of(&step).is_some());
    let lacks_list = recover::has_unplaced_voter(view)
        && has_waited(view)
        && !view.observed.pods.values().any(ObservedPod::is_ready);
    let refusing = view.outdated().filter(|(ordinal, pod)| {
        view.observed.auth.distrusting.contains(ordinal)
            && !pod.is_deleting
            && keeps_volume(view, *ordinal)
    });
    match first_restart(view, refusing) {
        Some((_, step)) if has_failed || lacks_list => Next::Step(step),
        Some(_) | None => Next::Nothing,
    }
}

/// Restarts the next outdated pod.
pub(super) fn next_pod(view: &View<'_>) -> Next {
    if view.observed.stateful_set.is_some() && view.revision().is_none() {
        return Next::WaitFor(
            "waiting for Kubernetes to process the changed StatefulSet".to_owned(),
        );
    }
    // A pod that is being deleted may stay for as long as its node is away.
    let outdated = || view.outdated().filter(|(_, pod)| !pod.is_deleting);
    let Some(last) = outdated().next_back() else { return last_restart(view) };
    if let Some(wait) = divergence::stopped_upgrade(view) {
        return Next::WaitFor(wait);
    }
    // Pods that do not serve can restart at any time.
    let useless = view.outdated().filter(|(ordinal, pod)| is_useless(view, *ordinal, pod));
    match first_restart(view, useless) {
        Some((ordinal, _)) if is_supervised(view) => return supervised(view, ordinal),
        Some((_, step)) => return Next::Step(step),
        None => {}
    }
    let is_missing = |child: &Child| {
        view.observed.wanted.contains_key(child) && !view.observed.children.contains_key(child)
    };
    if let Some(child) =
        [Child::ServiceAccount, Child::PeerService, Child::PullSecret].into_iter().find(is_missing)
    {
        return Next::WaitFor(format!("waiting for the {child}, which new pods need"));
    }
    if !is_supervised(view)
        && let Some(wait) = unsettled(view).or_else(|| canary::trial(view))
    {
        return Next::WaitFor(wait);
    }
    let leader = view.leader_report().map(|leader_report| leader_report.leader);
    let leads = |ordinal: Ordinal| view.member(ordinal).is_some_and(|(id, _)| Some(id) == leader);
    let follower = outdated().rev().find(|(ordinal, _)| !leads(*ordinal));
    // A member in trouble comes first: the update may be its cure.
    let troubled = outdated().filter(|(at, pod)| view.fault(*at).is_some() || !pod.is_ready());
    let troubled =
        troubled.max_by_key(|(at, _)| view.member(*at).is_none_or(|it| view.can_restart(it.0)));
    let (ordinal, pod) = troubled.or(follower).unwrap_or(last);
    let name = view.pod_name(ordinal);
    if let Some((id, member)) = view.member(ordinal)
        && !member.is_learner
    {
        if !view.can_restart(id) {
            return without_quorum(view, ordinal, pod);
        }
        if leads(ordinal)
            && !is_supervised(view)
            && view.can_commit()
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
    if is_supervised(view) {
        return supervised(view, ordinal);
    }
    Next::Step(Step::DeletePod(ordinal, pod.uid.clone()))
}

/// Decides about a pod that the quorum needs. Its restart may be what the missing member waits for.
fn without_quorum(view: &View<'_>, ordinal: Ordinal, pod: &ObservedPod) -> Next {
    let wait = view.quorum_awaited(ordinal);
    if !has_waited(view) || !keeps_volume(view, ordinal) {
        return Next::WaitFor(wait);
    }
    let is_pair =
        view.voters().count() == 2 && view.voters().all(|(_, it)| view.has_current_copy(it));
    let lacks_room = |at: Ordinal| {
        view.member(at).is_none() && view.problem(at).is_some() && view.pod(at).is_none()
    };
    // Like a single member, two voters can only be updated with downtime.
    let makes_room = is_pair
        && view.observed.platform.shrinking.contains(&ordinal)
        && view.wanted().any(lacks_room);
    if makes_room && !is_supervised(view) {
        Next::Step(Step::DeletePod(ordinal, pod.uid.clone()))
    } else if makes_room || ((is_pair || auth::blocks_repairs(view)) && is_template_sound(view)) {
        with_downtime(view, ordinal, &wait)
    } else {
        Next::WaitFor(wait)
    }
}

/// Restarts the second of two voters if the third pod has taken the room of the first. Nobody is
/// served until it has made more room.
pub(super) fn crowding_pod(view: &View<'_>) -> Next {
    let status = &view.observed.cluster.status;
    let members = status.members.iter().filter(|member| member.member_id.is_some());
    let is_refused = members
        .map(|member| Ordinal(member.ordinal))
        .any(|at| view.pod(at).is_none() && view.problem(at).is_some());
    if !is_refused
        || view.leader_report().is_some()
        || status.quorum.as_ref().is_none_or(|it| it.voters != 2)
    {
        return Next::Nothing;
    }
    let larger = view
        .outdated()
        .filter(|(at, pod)| view.observed.platform.shrinking.contains(at) && !pod.is_deleting);
    match first_restart(view, larger) {
        Some((ordinal, _)) if is_supervised(view) => supervised(view, ordinal),
        Some((_, step)) => Next::Step(step),
        None => Next::Nothing,
    }
}

/// Asks for the restart that a full volume needs to grow, if writes have stopped and the new pod
/// template has not run anywhere.
pub(super) fn full_pod(view: &View<'_>) -> Next {
    let is_full = |at: Ordinal| {
        view.fault(at).is_some()
            && view.volume(at).is_some_and(|it| it.is_growing() && !it.is_deleting)
    };
    let full = view.outdated().find(|(at, pod)| is_full(*at) && !pod.is_deleting);
    match full.zip(unproven(view)) {
        Some(((ordinal, _), wait)) if !view.can_commit() && has_waited(view) => with_downtime(
            view,
            ordinal,
            &format!("a full volume may need a restart to grow; {wait}"),
        ),
        Some(_) | None => Next::Nothing,
    }
}

fn with_downtime(view: &View<'_>, ordinal: Ordinal, cause: &str) -> Next {
    let Some(pod) = view.pod(ordinal) else { return Next::Nothing };
    let sentence = |delete: &str| format!("{cause}. If that lasts, {delete}");
    let remedy = view.advise(RemedyAction::AcceptDowntime, &[ordinal], sentence);
    Next::Delegate(Step::DeletePod(ordinal, pod.uid.clone()), remedy)
}

/// Returns whether pods have been outdated for a while, and none is on its way back.
fn has_waited(view: &View<'_>) -> bool {
    let is_old = |since| view.has_passed(since, DOWNTIME_PATIENCE_SECONDS);
    let mut conditions = view.observed.cluster.status.conditions.iter();
    let updated = conditions.find(|it| it.r#type == ConditionType::MembersUpdated);
    let is_settled = |pod: &ObservedPod| {
        pod.is_ready() || pod.is_node_silent || (!pod.is_deleting && pod.created.is_none_or(is_old))
    };
    updated
        .is_some_and(|it| it.status == ConditionStatus::False && is_old(it.last_transition_time.0))
        && view.observed.pods.values().all(is_settled)
}

/// Returns whether nothing suggests that a restarted pod would stay away.
fn is_template_sound(view: &View<'_>) -> bool {
    view.observed.platform.working.as_ref().is_some_and(|working| working.is_applied)
        || unproven(view).is_none()
}

/// Waits until the pod that an update restarted last serves again.
fn last_restart(view: &View<'_>) -> Next {
    let operation = view.observed.cluster.status.operation.as_ref();
    if operation.is_none_or(|operation| operation.r#type != OperationType::Update) {
        return Next::Nothing;
    }
    let is_back = |(ordinal, _, member): &(Ordinal, MemberId, &ObservedMember)| {
        view.stores(member) && view.pod(*ordinal).is_some_and(ObservedPod::is_ready)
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
    let Some(pod) = view.pod(ordinal) else { return Next::Nothing };
    let name = view.pod_name(ordinal);
    let wait = format!("waiting for you to delete pod {name} (spec.update.strategy is Supervised)");
    Next::Delegate(
        Step::DeletePod(ordinal, pod.uid.clone()),
        view.advise(RemedyAction::DeletePod, &[ordinal], |delete| format!("{wait}: {delete}")),
    )
}

pub(super) fn is_supervised(view: &View<'_>) -> bool {
    match view.spec.update.strategy {
        UpdateStrategy::Automatic => false,
        UpdateStrategy::Supervised => true,
    }
}

/// Returns whether a pod can go without loss: it is not ready, and its member stores nothing. A
/// member that answers still helps with reads, so those go one at a time.
fn is_useless(view: &View<'_>, ordinal: Ordinal, pod: &ObservedPod) -> bool {
    let serves = view.member(ordinal).is_some_and(|(_, member)| member.health.is_serving());
    // A member that refuses the operator may still serve clients, so restarted ones must be back.
    let distrusting = &view.observed.auth.distrusting;
    let are_back = || {
        view.members()
            .all(|(at, _, it)| distrusting.contains(&at) || it.is_learner || view.stores(it))
    };
    let is_next = (!serves || unproven(view).is_none())
        && (!distrusting.contains(&ordinal) || pod.tls_error.is_some() || are_back());
    !pod.is_deleting && !view.is_working(ordinal) && is_next && keeps_volume(view, ordinal)
}

/// Returns whether no member loses its volume when the pod is deleted.
pub(super) fn keeps_volume(view: &View<'_>, ordinal: Ordinal) -> bool {
    let may_have_data = view.observed.platform.used_volumes.contains(&ordinal)
        && view.pod(ordinal).is_some_and(|pod| !pod.membership.is_awaiting());
    let is_member = |volume: &ObservedVolume| match view.leader_report() {
        Some(_) => view.member(ordinal).is_some(),
        None => volume.mark.member_id.is_some() || may_have_data,
    };
    view.volume(ordinal).is_none_or(|volume| !volume.is_deleting || !is_member(volume))
}

/// Returns what the next restart must wait for, if anything.
fn unsettled(view: &View<'_>) -> Option<String> {
    // The restart may be what a learner needs: rights for the operator, space on a disk, or a way
    // to the leader.
    let cannot_join = auth::blocks_repairs(view)
        || !view.can_commit()
        || view.members().any(|it| scale::is_stuck(view, it));
    if view.learners().next().is_some() && !cannot_join {
        return Some("waiting for the learner to become a voter".to_owned());
    }
    let replicas = view.observed.stateful_set.as_ref().map_or(0, |set| set.replicas);
    for ordinal in (0..replicas.min(view.spec.replicas)).map(Ordinal) {
        let name = view.pod_name(ordinal);
        // An ordinal without a member may have no node for its pod. That is not caused by the
        // update.
        let runs = view.pod(ordinal).is_some_and(|pod| pod.state.is_running());
        let member = view.member(ordinal);
        // Only voters become ready.
        let votes = member.is_some_and(|(_, member)| !member.is_learner);
        // Without rights, the operator cannot replace a lost member before this restart.
        let is_lost = (auth::blocks_repairs(view) && view.loss(ordinal).is_some())
            || (auth::hides_quorum(view) && !runs);
        if (member.is_none() && !runs) || (!votes && cannot_join) || is_lost {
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
        if !is_stable || !is_fit || pod.tls_error.is_some() {
            return Some(match view.problem(ordinal) {
                Some(_) => view.awaited(ordinal),
                None => format!("waiting for the restarted pod {name} to be ready and stable"),
            });
        }
    }
    None
}
