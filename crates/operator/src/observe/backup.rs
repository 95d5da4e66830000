//! Observes how well the cluster is backed up.

use std::collections::{BTreeMap, BTreeSet};

use kube::Client;
use planner::crd::{RaftCluster, RaftClusterSpec};
use planner::observed::{
    BackupReport, Child, JobState, LeaderReport, ObservedChild, ObservedRehearsal, Ordinal,
    RehearsalJob,
};

use crate::cache::Caches;
use crate::children;
use crate::errors::describe;
use crate::members::Member;
use crate::names::ClusterContext;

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
            tracing::debug!(error = describe(&*error), "no report about backups");
            None
        }
    }
}

/// Returns the CronJob that rehearses restores, if there is one, and its last runs.
pub(super) async fn rehearsal(
    client: &Client,
    caches: &Caches,
    cluster: &RaftCluster,
    context: &ClusterContext,
) -> (Option<ObservedChild>, ObservedRehearsal) {
    let status = cluster.status.as_ref().and_then(|status| status.backup.as_ref());
    if cluster.spec.backup.is_none() && status.is_none() {
        return (None, ObservedRehearsal::default());
    }
    let (cron_jobs, jobs) = (caches.rehearsals(), caches.jobs());
    let found = cron_jobs.get(context, &children::child_name(context, Child::Rehearsal));
    let (child, observed) = found.map(|found| (found.child, found.observed)).unzip();
    let mut observed = ObservedRehearsal {
        is_possible: cron_jobs.is_complete(),
        is_denied: cron_jobs.is_denied() || jobs.is_denied(),
        ..observed.unwrap_or_default()
    };
    if let Some(key) = cluster.spec.backup.as_ref().and_then(|it| it.encryption_key_ref.as_ref()) {
        observed.lacks_key = caches.backup_keys.is_missing(client, &context.namespace, key).await;
    }
    // The CronJob knows nothing of a success beside a sidecar, and that Job is gone.
    let recorded = status.and_then(|status| status.rehearsed_at.as_ref()).map(|time| time.0);
    observed.succeeded = observed.succeeded.max(recorded);
    // A Job that is older than the CronJob belongs to an earlier one, and is about to be deleted.
    let is_own = |created| observed.created.is_some_and(|cron_job| cron_job <= created);
    let all = jobs.of_cluster(context).into_iter();
    let own = all.filter(|(_, job)| job.is_rehearsal && is_own(job.created));
    if let Some((name, job)) = own.max_by_key(|(_, job)| job.created) {
        let state = caches.job_problems.state(client, context, &job).await;
        if let JobState::Succeeded(at) = state {
            observed.succeeded = observed.succeeded.max(Some(at));
        }
        let is_over = matches!(state, JobState::Succeeded(_) | JobState::Failed(_));
        let is_outdated =
            matches!(state, JobState::Failed(at) | JobState::TimedOut(at) if Some(at) < recorded);
        let job = RehearsalJob { name, state, is_lingering: is_over && !job.has_ended() };
        observed.job = Some(job).filter(|job| job.is_lingering || !is_outdated);
    }
    (child, observed)
}
