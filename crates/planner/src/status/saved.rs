//! Rebuilds a status that was lost, as when a `RaftCluster` is restored or created again.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use crate::crd::{Alarm, RaftClusterStatus};
use crate::observed::{Identity, MemberId, Membership, Ordinal, View};

/// Takes over what the volume claims have saved, together with the cluster ID.
pub(super) fn restore(view: &View<'_>, status: &mut RaftClusterStatus) {
    let Identity::Known(id) = view.identity else { return };
    if view.observed.cluster.status.cluster_id.is_some() {
        return;
    }
    let volumes = view.observed.volumes.values();
    let recoveries = volumes.clone().filter_map(|volume| volume.record.saved.recovery());
    // The identity is known, so all other IDs are those of lost clusters.
    let mut former = BTreeSet::from_iter(recoveries.clone().map(|(lost, _)| lost));
    for volume in volumes.clone() {
        former.extend(volume.record.former.iter().chain(&volume.mark.cluster_id));
    }
    former.remove(&id);
    status.former_cluster_ids = former.iter().map(ToString::to_string).collect();
    let pending = recoveries.filter(|(lost, _)| *lost == id).map(|(_, recovery)| recovery);
    status.recovery = pending.max_by_key(|recovery| recovery.started).cloned();

    let saving = volumes.filter(|volume| volume.record.saved.token.is_some());
    let Some(volume) = saving.max_by_key(|it| (it.mark.cluster_id == Some(id), !it.is_deleting))
    else {
        return;
    };
    let saved = &volume.record.saved;
    status.held_change.clone_from(&saved.failed_change);
    let moving_since = saved.moving_since.and_then(|second| Timestamp::from_second(second).ok());
    status.volumes.moving_since = moving_since.map(Time);
    // A cluster that is created again over kept volumes has no pods, and has restored nothing.
    let has_run = !view.is_preceded && view.observed.pods.values().any(|pod| !pod.is_deleting);
    if has_run && view.spec.restore.is_some() && saved.restore.is_some() {
        status.restore.clone_from(&saved.restore);
    }
    if !view.observed.pods.is_empty() {
        // Other values would restart the pods.
        status.token.clone_from(&saved.token);
        status.template = saved.template;
        if saved.is_log_lost && view.leader_report().is_none() {
            status.alarm = Some(Alarm::LogLost);
        }
    }
}

/// Returns the member at an ordinal, as pods and claims tell it, until a leader has answered once.
pub(super) fn member_id(view: &View<'_>, ordinal: Ordinal) -> Option<MemberId> {
    let Identity::Known(id) = view.identity else { return None };
    let mark = view.volume(ordinal).map(|volume| &volume.mark);
    if view.leader_report().is_some()
        || view.observed.cluster.status.quorum.is_some()
        || mark.is_some_and(|mark| mark.is_founder)
    {
        return None;
    }
    match view.pod(ordinal).map(|pod| &pod.membership) {
        Some(Membership::Member { cluster_id, member_id }) => {
            (*cluster_id == id).then_some(*member_id)
        }
        Some(Membership::Silent | Membership::Awaiting(_)) | None => {
            let marked =
                mark.filter(|mark| mark.cluster_id == Some(id)).and_then(|it| it.member_id);
            marked.or(view.observed.recover.listed.get(&ordinal).copied())
        }
    }
}
