//! Finds out which cluster the status, the volumes and the members belong to.

use std::collections::BTreeSet;

use super::Observed;
use super::id::{ClusterId, Ordinal};
use super::pod::{Membership, ObservedPod};
use crate::crd::RaftClusterStatus;

/// Identity of the cluster, from all sources that know its ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Identity {
    /// No source has an ID: the cluster was never created.
    NotFormed,
    /// All sources agree.
    Known(ClusterId),
    /// Sources disagree.
    Mixed(BTreeSet<ClusterId>),
}

/// Returns whether volumes of an earlier `RaftCluster` of the same name still exist, or members
/// whose volume claims are gone already. Their cluster ID must not come into the status, because
/// their data is about to be deleted.
pub(super) fn is_preceded(observed: &Observed) -> bool {
    let is_going = |(ordinal, pod): (&Ordinal, &ObservedPod)| {
        pod.membership.cluster_id().is_some() && !observed.volumes.contains_key(ordinal)
    };
    observed.cluster.status.cluster_id.is_none()
        && (observed.volumes.values().any(|volume| volume.is_leftover)
            || observed.pods.iter().any(is_going))
}

/// Collects the cluster ID from the status, the volumes, the pods and the leader.
pub(super) fn identity(observed: &Observed) -> Identity {
    let status = observed.cluster.status.cluster_id.as_deref().and_then(ClusterId::parse);
    let marks = observed.volumes.values().filter_map(|volume| volume.mark.cluster_id);
    let pods = observed.pods.values().filter_map(|pod| match &pod.membership {
        Membership::Member { cluster_id, .. } => Some(*cluster_id),
        Membership::Silent | Membership::Awaiting(_) => None,
    });
    let leader_report =
        observed.leader_report.as_ref().map(|leader_report| leader_report.cluster_id);
    let mut ids: BTreeSet<ClusterId> = status.into_iter().chain(marks).chain(pods).collect();
    ids.extend(leader_report);
    drop_former(observed, &mut ids);
    match (ids.len(), ids.first()) {
        (0, _) | (_, None) => Identity::NotFormed,
        (1, Some(id)) => Identity::Known(*id),
        _ => Identity::Mixed(ids),
    }
}

/// Removes the IDs of lost clusters from those that were found.
fn drop_former(observed: &Observed, ids: &mut BTreeSet<ClusterId>) {
    let status = &observed.cluster.status;
    let lost = status.cluster_id.as_deref().and_then(ClusterId::parse);
    if let (Some(lost), Some(recovery)) = (lost, &status.recovery)
        && recovery.started
        && ids.contains(&lost.recovered(&recovery.id))
    {
        ids.remove(&lost);
    }
    if lost.is_none() {
        let saved = observed.volumes.values().filter_map(|volume| volume.record.saved.recovery());
        ids.extend(saved.clone().map(|(lost, _)| lost));
        let ended = saved.filter(|(lost, recovery)| ids.contains(&lost.recovered(&recovery.id)));
        *ids = &*ids - &ended.map(|(lost, _)| lost).collect();
    }
    let is_recorded = |id| observed.volumes.values().any(|it| it.record.former.contains(&id));
    ids.retain(|id| !(is_former(status, *id) || lost.is_none() && is_recorded(*id)));
}

/// Returns whether an ID is that of a lost cluster.
#[must_use]
pub fn is_former(status: &RaftClusterStatus, id: ClusterId) -> bool {
    status.former_cluster_ids.contains(&id.to_string())
}
