//! The CronJob that rehearses restores: nobody should learn only in an emergency that they
//! cannot be restored.

use planner::crd::{RaftCluster, Rehearsal};
use planner::observed::{Child, hash};
use serde_json::{Value, json};

use super::job::{self, Access};
use super::{backup, child_name, inherited, object};
use crate::names::ClusterContext;

/// Returns the CronJob. `None` if there is nothing to restore.
pub(super) fn cron_job(cluster: &RaftCluster, context: &ClusterContext) -> Option<Value> {
    let backup = cluster.spec.backup.as_ref()?;
    // Not all clusters should start at the same time.
    let number = hash(&[context.namespace.as_bytes(), b"/", context.name.as_bytes()]);
    let (minute, hour) = (number % 60, number / 60 % 24);
    let schedule = match backup.rehearsal {
        Rehearsal::Daily => format!("{minute} {hour} * * *"),
        Rehearsal::Weekly => format!("{minute} {hour} * * {}", number / 1440 % 7),
        Rehearsal::Never => return None,
    };
    let mut arguments = vec!["backup".to_owned(), "verify".to_owned()];
    arguments.extend(backup::repository_arguments(backup, context));
    arguments.push(backup::selection(cluster)?);
    let own = [("rehearsal", &*context.name)];
    let labels = job::labels(cluster, context, &own);
    let mut job = job::spec((cluster, context), &own, Access::Backups, &arguments);
    job["backoffLimit"] = json!(1);
    // With the members' priority, it would preempt other pods. Kubernetes refuses a pod whose
    // `preemptionPolicy` differs from that of its class.
    job["template"]["spec"].as_object_mut()?.remove("priorityClassName");
    let mut job_metadata = json!({"labels": labels});
    inherited::add(context, &mut job_metadata);
    let spec = json!({
        "schedule": schedule,
        // A Job without a deadline, from an earlier operator, must not hold up all later ones.
        "concurrencyPolicy": "Replace",
        "successfulJobsHistoryLimit": 1,
        "failedJobsHistoryLimit": 1,
        "jobTemplate": {"metadata": job_metadata, "spec": job},
    });
    let name = child_name(context, Child::Rehearsal);
    let mut cron_job = object(context, "batch/v1", "CronJob", &name, ("spec", spec));
    cron_job["metadata"]["labels"] = json!(labels);
    Some(cron_job)
}
