//! Observes how well the cluster is backed up.

use std::collections::{BTreeMap, BTreeSet};

use planner::crd::{RaftCluster, RaftClusterSpec};
use planner::observed::{BackupReport, Child, ChildSeen, LeaderReport, Ordinal, RehearsalSeen};

use crate::cache::Caches;
use crate::children;
use crate::members::Member;
use crate::names::Site;

/// Asks the leader, which stores the backups. Clusters without backups are not asked.
pub(super) async fn report(
    spec: &RaftClusterSpec,
    members: &BTreeMap<Ordinal, Member>,
    leader_report: Option<&LeaderReport>,
    distrusting: &BTreeSet<Ordinal>,
) -> Option<BackupReport> {
    let leader_report = leader_report.filter(|_| spec.backup.is_some())?;
    let place = leader_report.members.get(&leader_report.leader)?.ordinal?;
    let member = members.get(&place).filter(|_| !distrusting.contains(&place))?;
    match member.backup_report().await {
        Ok(report) => Some(report),
        Err(error) => {
            tracing::debug!(error = format!("{error:#}"), "no report about backups");
            None
        }
    }
}

/// Returns the CronJob that restores the backups on trial, if there is one, and its last trials.
pub(super) fn rehearsal(
    caches: &Caches,
    cluster: &RaftCluster,
    site: &Site,
) -> (Option<ChildSeen>, RehearsalSeen) {
    let status = cluster.status.as_ref().and_then(|status| status.backup.as_ref());
    if cluster.spec.backup.is_none() && status.is_none() {
        return (None, RehearsalSeen::default());
    }
    let jobs = caches.rehearsals();
    match jobs.get(site, &children::child_name(site, Child::Rehearsal)) {
        Some(job) => (Some(job.child), job.seen),
        None => (None, RehearsalSeen { is_possible: jobs.is_complete(), ..Default::default() }),
    }
}
