//! Observed state of a cluster without a leader: logs, nodes and backups.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::id::{MemberId, Ordinal};
use crate::crd::{RaftClusterSpec, RaftClusterStatus};

/// Observed state of a cluster without a leader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedRecovery {
    /// Reports of members that have data and support a recovery.
    pub reports: BTreeMap<Ordinal, LogReport>,
    /// Nodes on which members last answered. A node without an entry is unknown.
    pub nodes: BTreeMap<String, NodeState>,
    /// Ordinals whose volume can only be reached from nodes that are out of service.
    pub out_of_service: BTreeSet<Ordinal>,
    /// What each pod that answers reports about the backups. Only with `spec.backup`.
    pub backups: BTreeMap<Ordinal, BackupEnd>,
    /// The members in the lists of those that answer. No leader has confirmed them.
    pub listed: BTreeMap<Ordinal, MemberId>,
}

impl ObservedRecovery {
    /// Returns whether all members that answer run on copies of another cluster's volumes.
    pub(crate) fn is_copy(&self) -> bool {
        !self.reports.is_empty() && self.reports.values().all(|report| report.copy_of.is_some())
    }
}

/// How far the backups of a lost cluster reach.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupEnd {
    /// To this revision and time.
    Stored(i64, Timestamp),
    /// There are none.
    Missing,
    /// They cannot be listed, with the error.
    Unreadable(String),
    /// The survivor failed to restore them, with the error. It is still in the lost cluster.
    Unrestorable(String),
}

impl BackupEnd {
    /// Returns revision and time, or why the backups are of no use.
    pub(crate) fn stored(&self) -> Result<(i64, Timestamp), String> {
        match self {
            BackupEnd::Stored(revision, until) => Ok((*revision, *until)),
            BackupEnd::Missing => Err("there are no backups of this cluster".to_owned()),
            BackupEnd::Unreadable(error) => Err(format!("the backups cannot be read: {error}")),
            BackupEnd::Unrestorable(error) => {
                Err(format!("restoring failed (delete the pod to try again): {error}"))
            }
        }
    }
}

/// A member's report about its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogReport {
    /// Term and index of the last entry.
    pub last: (u64, u64),
    /// Revision of the member's data.
    pub revision: i64,
    /// The voters that the member knows.
    pub voters: BTreeSet<MemberId>,
    /// Whether the member has a leader.
    pub has_leader: bool,
    /// When the member last heard from a leader. `None` if it has not since it started.
    pub leader_heard_at: Option<Timestamp>,
    /// The address of the member whose data the process has, if it runs on a copy elsewhere.
    pub copy_of: Option<String>,
    /// Whether its disk was put back, and it takes no part until all other voters have answered.
    pub is_rolled_back: bool,
}

impl LogReport {
    pub(crate) fn can_vote(&self) -> bool {
        !self.is_rolled_back && self.copy_of.is_none()
    }
}

/// State of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// The node reports to Kubernetes, so only known pods run on it.
    Ready,
    /// The node does not report, and its pods may still run.
    Silent,
    /// The node was deleted.
    Absent,
}

/// Returns whether the cluster has had no leader for `repair.replaceAfterSeconds`.
#[must_use]
pub fn is_recovery_due(spec: &RaftClusterSpec, status: &RaftClusterStatus, now: Timestamp) -> bool {
    recovery_due_at(spec, status).is_some_and(|due| due <= now)
}

/// Returns when the cluster will have had no leader for `repair.replaceAfterSeconds`.
pub(crate) fn recovery_due_at(
    spec: &RaftClusterSpec,
    status: &RaftClusterStatus,
) -> Option<Timestamp> {
    let members = status.members.iter().filter(|member| member.member_id.is_some());
    let silent: Option<Vec<Timestamp>> =
        members.map(|member| member.last_seen.as_ref().map(|time| time.0)).collect();
    let patience = SignedDuration::from_secs(i64::from(spec.repair.replace_after_seconds));
    // No member is known if their claims were lost together with the status.
    let loss = status.conditions.iter().find(|it| it.reason == crate::crd::Reason::DataLost);
    let since = silent?.into_iter().max().or(loss.map(|it| it.last_transition_time.0));
    since?.checked_add(patience).ok()
}
