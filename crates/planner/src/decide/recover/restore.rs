//! Recovers a cluster without survivors: a pod with an empty volume restores the backups.
//!
//! The recovery is tied to that volume. Once the pod may have been told to begin, no other volume
//! is used unless this one is certainly gone, because the pod may serve where the operator cannot
//! see it.

use std::collections::BTreeSet;

use k8s_openapi::jiff::Timestamp;

use super::guard::{Guard, without_claim};
use super::{Assessment, Obstacle, backup_revision, is_saved, proposal_id, stop_lost_pod};
use crate::crd::{EmptyVolume, ObstacleReason, ProposalStatus, RecoveryStatus, RemedyAction};
use crate::observed::{Identity, Location, ObservedVolume, Ordinal, View, may_be_following};
use crate::step::{Next, RecoverStep, Step};

const POSSIBILITY: &str = "the backups could be restored";

fn guard(view: &View<'_>) -> Guard {
    Guard::of(view, BTreeSet::new(), &[])
}

/// Returns whether a pod answers that has data, or is about to.
fn is_data_there(view: &View<'_>) -> bool {
    view.observed.pods.values().any(|pod| pod.membership.cluster_id().is_some() || pod.is_restoring)
}

/// Returns what can be done about a cluster of which no survivor answers.
pub(super) fn assess(view: &View<'_>) -> Assessment {
    let Identity::Known(cluster_id) = view.identity else { return Assessment::None };
    let is_copy = may_be_following(view.spec, &view.observed.cluster.status);
    let guard = guard(view);
    if view.observed.pods.values().any(|pod| pod.is_restoring) {
        return Assessment::None;
    }
    let futile = |reason, cause: &str| {
        let remedy =
            view.advise(RemedyAction::StartMembers, &[], |start| format!("{cause}: {start}"));
        Assessment::Futile(Obstacle::new(reason, remedy))
    };
    if is_data_there(view) {
        return futile(
            ObstacleReason::NotApplicable,
            "the members that answer cannot continue alone",
        );
    }
    if view.spec.backup.is_none() || is_copy {
        let cause = "no member with data answers, and there are no backups to restore";
        if guard.are_all_empty() {
            let text =
                format!("{cause}. To restore a copy from elsewhere, create a new RaftCluster");
            return Assessment::Futile(Obstacle::without_remedy(ObstacleReason::NoData, &text));
        }
        return futile(ObstacleReason::NoData, cause);
    }
    // If the status and the members' claims are lost, no member is known that could be gone.
    let are_all_empty = view.observed.volumes.keys().all(|at| view.can_join(*at));
    if guard.gone.is_empty() && (guard.could_return() || !are_all_empty) {
        return Assessment::Futile(guard.uncertainty(view, POSSIBILITY));
    }
    if guard.could_return() {
        return Assessment::Uncertain(guard.uncertainty(view, POSSIBILITY));
    }
    let founder = view.wanted().filter(|at| view.can_join(*at)).find_map(|at| {
        let (claim_uid, node) = (view.volume(at)?.uid.0.clone(), view.pod(at)?.node.clone()?);
        Some((at, EmptyVolume { claim_uid, node }))
    });
    let Some((ordinal, volume)) = founder else {
        let first = Vec::from_iter(guard.gone.keys().copied().take(1));
        let remedy = view.advise(RemedyAction::DeleteVolumes, &first, |delete| {
            format!("{POSSIBILITY}, but no pod runs on an empty volume: {delete}")
        });
        return Assessment::Uncertain(Obstacle::new(ObstacleReason::NoData, remedy));
    };
    let (revision, until) =
        match view.observed.recover.backups.get(&ordinal).map(|end| end.stored()) {
            Some(Ok(end)) => end,
            Some(Err(why)) => {
                return Assessment::Uncertain(Obstacle::without_remedy(
                    ObstacleReason::NoData,
                    &why,
                ));
            }
            None => return Assessment::None,
        };
    let id = proposal_id(&format!("{cluster_id} {} {revision} {:?}", volume.claim_uid, guard.gone));
    let text = text(view, ordinal, revision, until) + &guard.consequences(view, &[], &id);
    let recovery = RecoveryStatus {
        id: id.clone(),
        member: view.pod_name(ordinal),
        backup_revision: Some(revision.to_string()),
        empty_volume: Some(volume),
        ..RecoveryStatus::default()
    };
    Assessment::Proposal(ProposalStatus { id, text }, Box::new(recovery))
}

/// Returns what the user must settle before an approved recovery continues.
pub(super) fn obstacle(view: &View<'_>) -> Option<Obstacle> {
    let guard = guard(view);
    (guard.could_return() && !is_data_there(view)).then(|| guard.uncertainty(view, POSSIBILITY))
}

/// Says what is lost if a pod begins a new cluster with the backups.
pub(super) fn text(view: &View<'_>, ordinal: Ordinal, revision: i64, until: Timestamp) -> String {
    let observed = last_seen(view).map(|time| format!(" No leader has answered since {time:.0}."));
    format!(
        "{} can start a new cluster from the backups, up to revision {revision} at \
         {until:.0}. Later writes are lost.{}",
        view.pod_name(ordinal),
        observed.unwrap_or_default()
    )
}

/// Returns the approved volume and its ordinal, if its claim still exists.
fn volume<'a>(view: &View<'a>, recovery: &RecoveryStatus) -> Option<(Ordinal, &'a ObservedVolume)> {
    let ordinal = Ordinal::of_pod(&recovery.member, &view.observed.cluster.name)?;
    let approved = &recovery.empty_volume.as_ref()?.claim_uid;
    Some((ordinal, view.volume(ordinal).filter(|volume| volume.uid.0 == *approved)?))
}

/// Returns the next state of an approved recovery. `None` if it must not continue: the old cluster
/// has a leader again, the volume is gone, or a survivor returned in time.
pub(super) fn continued(view: &View<'_>, recovery: &RecoveryStatus) -> Option<RecoveryStatus> {
    let is_gone = match volume(view, recovery) {
        Some((ordinal, volume)) => {
            volume.location == Location::Gone
                || view.observed.recover.out_of_service.contains(&ordinal)
        }
        None => {
            let node = &recovery.empty_volume.as_ref()?.node;
            !recovery.started || without_claim(view, node).is_some()
        }
    };
    if view.leader_report().is_some() || is_gone || (!recovery.started && is_data_there(view)) {
        return None;
    }
    let mut next = recovery.clone();
    next.started |= !view.spec.paused;
    // A volume on the network moves with its pod.
    let pod = volume(view, recovery).and_then(|(ordinal, _)| view.pod(ordinal));
    if let Some(node) =
        pod.filter(|pod| pod.membership.is_awaiting()).and_then(|pod| pod.node.clone())
    {
        next.empty_volume.as_mut()?.node = node;
    }
    Some(next)
}

/// Continues an approved recovery.
pub(super) fn step(view: &View<'_>, recovery: &RecoveryStatus) -> Next {
    if !recovery.started || continued(view, recovery).as_ref() != Some(recovery) {
        return Next::WaitFor("preparing the recovered cluster".to_owned());
    }
    let name = &recovery.member;
    let (Some((ordinal, volume)), Some(revision), &Identity::Known(cluster_id)) =
        (volume(view, recovery), backup_revision(recovery), &view.identity)
    else {
        let node = recovery.empty_volume.as_ref().map_or("", |volume| &volume.node);
        return Next::Suggest(view.advise(RemedyAction::StartOrDeleteNode, &[], |start| {
            format!("{name} may have started the new cluster on node {node}: {start}")
        }));
    };
    let Some(pod) = view.pod(ordinal).filter(|_| view.can_join(ordinal)) else {
        return Next::WaitFor(view.awaited(ordinal));
    };
    if pod.is_restoring {
        return Next::WaitFor(format!("waiting for {name} to restore the backups"));
    }
    // An outdated pod may have the token of an earlier cluster, and would refuse the order.
    if view.outdated().any(|(at, _)| at == ordinal) {
        return Next::Step(Step::DeletePod(ordinal, pod.uid.clone()));
    }
    let guard = guard(view);
    if guard.could_return() {
        return Next::WaitFor(guard.uncertainty(view, POSSIBILITY).status.text);
    }
    if !is_saved(view, ordinal, recovery) {
        return Next::WaitFor("preparing the recovered cluster".to_owned());
    }
    if let Some(step) = stop_lost_pod(view) {
        return Next::Step(step);
    }
    Next::Step(Step::Recover(RecoverStep::Restore {
        ordinal,
        claim: volume.uid.clone(),
        cluster_id,
        approval: recovery.id.clone(),
        revision,
        gone: guard.to_recheck(),
    }))
}

/// Returns when the operator last saw a leader.
fn last_seen(view: &View<'_>) -> Option<Timestamp> {
    let members = view.observed.cluster.status.members.iter();
    members.filter_map(|member| member.last_seen.as_ref().map(|time| time.0)).max()
}
