//! Observes the Job that puts keys back to an earlier moment. Only clusters with `spec.revert` have
//! one, so there is no cache.

use anyhow::Result;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, Pod};
use kube::api::{Api, ListParams};
use kube::{Client, ResourceExt as _};
use planner::crd::RaftCluster;
use planner::observed::{Child, Counts, ObservedChild, ObservedRevert, RevertOutcome};
use serde_json::Value;

use crate::cache::{Row as _, one_line, own_status};
use crate::children;
use crate::names::{Site, ours};

/// Returns the Job, if there is one, and what it has done.
pub(super) async fn observe(
    client: &Client,
    cluster: &RaftCluster,
    site: &Site,
) -> Result<(Option<ObservedChild>, ObservedRevert)> {
    let known = cluster.status.as_ref().and_then(|status| status.revert.as_ref());
    let Some(revert) = &cluster.spec.revert else {
        let job = if known.is_some() { job(client, site).await? } else { None };
        return Ok((job, ObservedRevert::default()));
    };
    let request = children::revert::request(revert);
    let job = job(client, site).await?;
    if job.is_none() {
        return Ok((None, ObservedRevert { request, outcome: None }));
    }
    let pods: Api<Pod> = Api::namespaced(client.clone(), &site.namespace);
    let labels = format!("{}={},{}={request}", ours("revert"), site.name, ours("request"));
    let mut pods = pods.list(&ListParams::default().labels(&labels)).await?.items;
    pods.sort_by_key(|pod| pod.creation_timestamp().map(|time| time.0));
    let outcome = pods.last().and_then(terminated).map(outcome);
    Ok((job, ObservedRevert { request, outcome }))
}

async fn job(client: &Client, site: &Site) -> Result<Option<ObservedChild>> {
    let jobs: Api<Job> = Api::namespaced(client.clone(), &site.namespace);
    let found = jobs.get_metadata_opt(&children::child_name(site, Child::Revert)).await?;
    Ok(found.as_ref().and_then(ObservedChild::of))
}

fn terminated(pod: &Pod) -> Option<&ContainerStateTerminated> {
    own_status(pod)?.state.as_ref()?.terminated.as_ref()
}

fn outcome(end: &ContainerStateTerminated) -> RevertOutcome {
    let message = end.message.as_deref().unwrap_or("it ended without a message");
    let Ok(report) = serde_json::from_str::<Value>(message) else {
        return RevertOutcome::Failed(one_line(message));
    };
    let number = |name: &str| report[name].as_u64().unwrap_or_default();
    let counts = Counts {
        put: number("put"),
        deleted: number("deleted"),
        leased: number("leased"),
        changed: number("changedMeanwhile"),
    };
    if report["dryRun"] == true {
        RevertOutcome::Counted(counts)
    } else {
        RevertOutcome::Written(counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_is_read_from_the_last_message_of_the_pod() {
        let outcome = |message: &str| {
            let message = Some(message.to_owned());
            outcome(&ContainerStateTerminated { message, ..Default::default() })
        };
        let counts = Counts { put: 2, deleted: 1, ..Counts::default() };
        let counted = r#"{"dryRun":true,"put":2,"deleted":1,"leased":0,"changedMeanwhile":0}"#;
        assert_eq!(outcome(counted), RevertOutcome::Counted(counts));
        assert_eq!(outcome(&counted.replace("true", "false")), RevertOutcome::Written(counts));
        assert_eq!(
            outcome("no such revision\n"),
            RevertOutcome::Failed("no such revision".to_owned())
        );
    }
}
