//! Observes how well the cluster is backed up.

use std::collections::{BTreeMap, BTreeSet};

use planner::crd::{RaftCluster, RaftClusterSpec};
use planner::observed::{
    BackupReport, Child, LeaderReport, ObservedChild, ObservedRehearsal, Ordinal,
};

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
    let ordinal = leader_report.members.get(&leader_report.leader)?.ordinal?;
    let member = members.get(&ordinal).filter(|_| !distrusting.contains(&ordinal))?;
    match member.backup_report().await {
        Ok(report) => Some(report),
        Err(error) => {
            tracing::debug!(error = format!("{error:#}"), "no report about backups");
            None
        }
    }
}

/// Returns the CronJob that rehearses restores, if there is one, and its last runs.
pub(super) fn rehearsal(
    caches: &Caches,
    cluster: &RaftCluster,
    site: &Site,
) -> (Option<ObservedChild>, ObservedRehearsal) {
    let status = cluster.status.as_ref().and_then(|status| status.backup.as_ref());
    if cluster.spec.backup.is_none() && status.is_none() {
        return (None, ObservedRehearsal::default());
    }
    let jobs = caches.rehearsals();
    match jobs.get(site, &children::child_name(site, Child::Rehearsal)) {
        Some(job) => (Some(job.child), job.observed),
        None => (None, ObservedRehearsal { is_possible: jobs.is_complete(), ..Default::default() }),
    }
}
