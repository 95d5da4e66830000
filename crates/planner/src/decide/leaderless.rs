//! Brings a corrected specification to members that run, but elect no leader.
//!
//! The cause may be in their pods: a certificate, a timeout, a label for a NetworkPolicy. Their
//! restart costs nothing, if it is certain that they serve nobody.

use super::{last_copy, roll};
use crate::crd::{ConditionStatus, ConditionType, RemedyAction};
use crate::observed::{ObservedPod, View, quorum};
use crate::step::{Next, Step};

/// Seconds without a leader before pods restart. An election and the probes take less.
const PATIENCE_SECONDS: u32 = 20;

/// Restarts the next outdated pod.
pub(crate) fn next_pod(view: &View<'_>) -> Next {
    let status = &view.observed.cluster.status;
    let available = status.conditions.iter().find(|it| it.r#type == ConditionType::Available);
    let has_lasted = available.is_some_and(|it| {
        it.status != ConditionStatus::True
            && view.has_passed(it.last_transition_time.0, PATIENCE_SECONDS)
    });
    let voters = view.last_voters_len();
    let running = view.observed.pods.values().filter(|pod| runs_member(pod)).count();
    // With fewer, the cause is known, and a survivor of a lost majority is better left alone.
    let could_elect = quorum(voters) <= running;
    let is_due = view.leader_report().is_none()
        && view.spec.replicas != 0
        && status.recovery.is_none()
        && !super::auth::is_denied(view)
        && has_lasted
        && could_elect;
    let outdated = view.outdated().filter(|(_, pod)| is_due && runs_member(pod));
    let next = outdated.max_by_key(|(at, pod)| (roll::keeps_volume(view, *at), !pod.is_ready()));
    let Some((ordinal, pod)) = next else { return Next::Nothing };
    let name = view.pod_name(ordinal);

    let may_serve = view.observed.pods.values().any(ObservedPod::is_ready)
        || view.observed.recover.reports.values().any(|report| report.has_leader);
    let was_updated_before = |pod: &ObservedPod| {
        view.revision() == Some(&pod.revision)
            && pod.created < available.map(|it| it.last_transition_time.0)
    };
    let has_failed =
        |pod: &ObservedPod| view.revision() == Some(&pod.revision) && pod.tls_error.is_some();
    if view.observed.pods.values().any(has_failed) && may_serve {
        return Next::Nothing;
    }
    let obstacle = if may_serve {
        Some("the members may be serving clients".to_owned())
    } else if roll::is_supervised(view) {
        Some("spec.update.strategy is Supervised".to_owned())
    } else if running < voters && view.observed.pods.values().any(was_updated_before) {
        // The update may have stopped at that pod, and the missing member would restore the quorum.
        Some("an update was under way when a member failed".to_owned())
    } else {
        roll::unproven(view)
    };
    match obstacle {
        None => Next::Step(Step::DeletePod(ordinal, pod.uid.clone())),
        Some(_) if last_copy::objection(view, &[ordinal]).is_some() => Next::Nothing,
        // The next pod would fail in the same way.
        Some(_) if roll::unproven(view).is_some() => Next::Nothing,
        Some(why) => Next::Suggest(view.advise(RemedyAction::DeletePod, &[ordinal], |delete| {
            format!(
                "{name} does not run the latest specification ({why}): to restart it now, {delete}"
            )
        })),
    }
}

fn runs_member(pod: &ObservedPod) -> bool {
    pod.state.is_running()
        && !pod.is_deleting
        && !pod.is_node_silent
        && !pod.membership.is_awaiting()
}
