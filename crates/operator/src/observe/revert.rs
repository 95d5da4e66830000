//! Observes the Job that puts keys back to an earlier moment. It is read without a cache, because
//! its result decides whether keys are written.

use anyhow::Result;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, Pod};
use kube::api::Api;
use kube::core::PartialObjectMeta;
use kube::{Client, ResourceExt as _};
use planner::crd::RaftCluster;
use planner::observed::{
    Child, Counts, Differences, ObservedChild, ObservedRevert, RevertJob, RevertOutcome,
};
use serde::Deserialize;

use crate::cache::{Caches, JobRow, Row as _, error_line, newest_pod, one_line, own_status};
use crate::children;
use crate::names::{ClusterContext, ours};

/// The output of `holdfast backup revert`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    /// Also true if the plan was not the expected one.
    dry_run: bool,
    put: u64,
    deleted: u64,
    leased: u64,
    changed_meanwhile: u64,
    plan: Option<String>,
    time: Option<String>,
    #[serde(default)]
    deleted_again: u64,
    #[serde(default)]
    keys: Vec<Key>,
    #[serde(default)]
    warnings: Vec<String>,
}

/// A key that differs.
#[derive(Deserialize)]
struct Key {
    #[serde(alias = "keyBase64")]
    key: String,
    change: String,
}

/// Number of keys that a proposal names for each kind of change.
const NAMED_MAX: usize = 3;

/// Prefix of error lines.
const ERROR_START: &str = "\nholdfast: ";

/// Returns the Job, if there is one, and what it has done.
pub(super) async fn observe(
    client: &Client,
    caches: &Caches,
    cluster: &RaftCluster,
    context: &ClusterContext,
) -> Result<(Option<ObservedChild>, ObservedRevert)> {
    let known = cluster.status.as_ref().and_then(|status| status.revert.as_ref());
    let request = cluster.spec.revert.as_ref().map(children::revert::request).unwrap_or_default();
    let mut observed = ObservedRevert { request, job: None };
    if cluster.spec.revert.is_none() && known.is_none() {
        return Ok((None, observed));
    }
    let jobs: Api<Job> = Api::namespaced(client.clone(), &context.namespace);
    let found = jobs.get_opt(&children::child_name(context, Child::Revert)).await?;
    let Some((row, job)) = found.and_then(|job| Some((JobRow::of(&job)?, job))) else {
        return Ok((None, observed));
    };
    // The pod is read after the Job, so that a Job that has ended has its result.
    let state = caches.job_problems.state(client, context, &row).await;
    let outcome = newest_pod(client, context, &row.uid).await?.as_ref().and_then(outcome);
    let run = job.labels().get(&ours("run")).cloned().unwrap_or_default();
    observed.job = Some(RevertJob { uid: row.uid, run, state, outcome });
    let metadata = PartialObjectMeta::<Job> { metadata: job.metadata, ..Default::default() };
    Ok((ObservedChild::of(&metadata), observed))
}

fn outcome(pod: &Pod) -> Option<RevertOutcome> {
    own_status(pod)?.state.as_ref()?.terminated.as_ref().map(result)
}

fn result(end: &ContainerStateTerminated) -> RevertOutcome {
    let Some(message) = &end.message else {
        let why = end.reason.as_deref().unwrap_or("Error");
        return RevertOutcome::Failed(format!("it exited with code {} ({why})", end.exit_code));
    };
    let Ok(report) = serde_json::from_str::<Report>(message) else {
        // The log names keys before the error.
        let error = &message[message.rfind(ERROR_START).unwrap_or(0)..];
        return RevertOutcome::Failed(error_line(error));
    };
    let Report { dry_run, put, deleted, leased, changed_meanwhile: changed, plan, time, .. } =
        report;
    let counts = Counts { put, deleted, leased, changed, lost: report.deleted_again };
    if dry_run {
        let [plan, time] = [plan, time].map(|text| text.as_deref().map(one_line));
        let first =
            |change| report.keys.iter().filter(move |it| it.change == change).take(NAMED_MAX);
        let keys = ["deleted", "changed", "created"].into_iter().flat_map(first);
        let keys =
            keys.map(|Key { key, change }| one_line(&format!("{key:?} ({change})"))).collect();
        let warnings = report.warnings.iter().map(|warning| error_line(warning)).collect();
        RevertOutcome::Counted(Differences { counts, plan, time, keys, warnings })
    } else {
        RevertOutcome::Written(counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_is_read_from_the_last_message_of_the_pod() {
        let result = |message: &str| {
            let message = Some(message.to_owned());
            result(&ContainerStateTerminated { message, ..Default::default() })
        };
        let counts = Counts { put: 2, deleted: 1, ..Counts::default() };
        let counted = |plan: Option<&str>| {
            let plan = plan.map(str::to_owned);
            RevertOutcome::Counted(Differences { counts, plan, ..Differences::default() })
        };
        let old = r#"{"dryRun":true,"put":2,"deleted":1,"leased":0,"changedMeanwhile":0}"#;
        assert_eq!(result(old), counted(None));
        assert_eq!(result(&old.replace('{', r#"{"stale":true,"plan":"f1","#)), counted(Some("f1")));
        assert_eq!(result(&old.replace("true", "false")), RevertOutcome::Written(counts));
        let new =
            old.replace('{', r#"{"keys":[{"key":"a\n","change":"created"}],"warnings":["w"],"#);
        let (keys, warnings) = (vec![r#""a\n" (created)"#.into()], vec!["w".into()]);
        let named = Differences { counts, keys, warnings, ..Differences::default() };
        assert_eq!(result(&new), RevertOutcome::Counted(named));
        assert_eq!(
            result("deleted  a\nholdfast: no"),
            RevertOutcome::Failed("holdfast: no".into())
        );
        for error in ["no such revision", r#"{"level":"error"}"#] {
            assert_eq!(result(&format!("{error}\n")), RevertOutcome::Failed(error.to_owned()));
        }
    }
}
