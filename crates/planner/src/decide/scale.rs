//! Adds and removes members, one at a time.

use super::last_copy;
use crate::crd::Retention;
use crate::observed::{Mark, MemberId, ObservedMember, Ordinal, View};
use crate::step::{Next, Step};

/// Promotes the learner once it has caught up. Removes it if it is no longer wanted, or if it has
/// been silent for long while another pod could join in its place.
pub(super) fn learner(view: &View<'_>) -> Next {
    let mut wait = Next::Nothing;
    for (ordinal, id, member) in view.members().filter(|(.., member)| member.is_learner) {
        let is_wanted = ordinal.0 < view.spec.replicas || view.spec.replicas == 0;
        if !is_wanted {
            return Next::Step(Step::RemoveMember(ordinal, id));
        }
        // A voter must be identifiable by its volume alone, even if everything else is lost.
        let is_marked = view
            .volume(ordinal)
            .is_some_and(|volume| volume.mark.member_id == Some(id) && !volume.is_deleting);
        if member.has_started && is_marked && view.is_healthy(member) {
            return Next::Step(Step::Promote(ordinal, id));
        }
        // The lowest ordinal that can join is added next, and that must be another one.
        let is_next = |at: Ordinal| view.can_join(at) && (at < ordinal || !view.can_join(ordinal));
        if is_stuck(view, (ordinal, id, member)) && vacant(view).any(is_next) {
            return Next::Step(Step::RemoveMember(ordinal, id));
        }
        let name = view.pod_name(ordinal);
        wait = Next::WaitFor(match view.why_not_serving(ordinal) {
            Some(why) => format!("waiting for {name} to join: {why}"),
            None => format!("waiting for {name} to catch up"),
        });
    }
    wait
}

/// Returns whether a member is a learner that has been silent for `repair.replaceAfterSeconds`.
pub(super) fn is_stuck(
    view: &View<'_>,
    (ordinal, id, member): (Ordinal, MemberId, &ObservedMember),
) -> bool {
    let is_long_ago = |since| view.has_passed(since, view.spec.repair.replace_after_seconds);
    member.is_learner
        && !member.health.is_serving()
        && view.silent_since(ordinal, id).is_some_and(is_long_ago)
}

/// Returns the requested ordinals that have no member.
fn vacant(view: &View<'_>) -> impl Iterator<Item = Ordinal> {
    view.wanted().filter(|ordinal| view.member(*ordinal).is_none())
}

/// Adds the first requested ordinal without a member whose pod waits with an empty volume. A pod
/// that cannot run does not block the others.
pub(super) fn next_member(view: &View<'_>) -> Next {
    let Some(leader_report) = view.leader_report() else { return Next::Nothing };
    if view.learners().next().is_some() {
        return Next::Nothing;
    }
    let Some(first) = vacant(view).next() else { return Next::Nothing };
    let ready = vacant(view).find(|ordinal| view.can_join(*ordinal));
    let Some((ordinal, volume)) = ready.and_then(|at| Some((at, view.volume(at)?))) else {
        return Next::WaitFor(view.awaited(first));
    };
    if volume.mark.cluster_id.is_none() {
        return Next::Step(Step::MarkVolume {
            ordinal,
            uid: volume.uid.clone(),
            mark: Mark { cluster_id: Some(leader_report.cluster_id), ..volume.mark.clone() },
        });
    }
    Next::Step(Step::AddLearner(ordinal))
}

/// Removes the highest member that is no longer wanted, and that the others can do without. Its pod
/// is removed afterwards.
pub(super) fn surplus_member(view: &View<'_>) -> Next {
    if view.spec.replicas == 0 {
        return Next::Nothing;
    }
    let surplus = view.members().filter(|(ordinal, ..)| view.spec.replicas <= ordinal.0);
    let Some((ordinal, id, _)) = surplus.max_by_key(|(_, id, _)| view.can_spare_member(*id)) else {
        return Next::Nothing;
    };
    let name = view.pod_name(ordinal);
    if !view.can_spare_member(id) {
        return Next::WaitFor(view.quorum_awaited(ordinal));
    }
    let leads = view.leader_report().is_some_and(|leader_report| leader_report.leader == id);
    if leads && !view.is_overdue() {
        return match view.successor(id) {
            Some((to, successor)) => {
                Next::Step(Step::TransferLeadership { from: ordinal, to, successor })
            }
            None => Next::WaitFor(format!("waiting for a member that can lead instead of {name}")),
        };
    }
    Next::Step(Step::RemoveMember(ordinal, id))
}

/// Deletes the volumes of ordinals that are no longer wanted, if `storage.retention.whenScaled`
/// says so.
pub(super) fn surplus_volume(view: &View<'_>) -> Next {
    let (Some(leader_report), Some(set)) = (view.leader_report(), &view.observed.stateful_set)
    else {
        return Next::Nothing;
    };
    let is_wished = match view.spec.storage.retention.when_scaled {
        Retention::Retain => false,
        Retention::Delete => view.spec.replicas != 0 && last_copy::data_in_danger(view).is_none(),
    };
    let pods = set.replicas.max(view.pods_wanted());
    for (ordinal, volume) in view.observed.volumes.iter().rev() {
        let is_beyond = pods <= ordinal.0 && view.pod(*ordinal).is_none();
        let is_needed =
            volume.mark.member_id.is_some_and(|id| leader_report.members.contains_key(&id));
        if is_wished && is_beyond && !is_needed && !volume.is_deleting && !view.is_foreign(*ordinal)
        {
            return Next::Step(Step::DeleteVolume(*ordinal, volume.uid.clone()));
        }
    }
    Next::Nothing
}
