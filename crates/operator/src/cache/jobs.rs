//! Jobs of rehearsals and reverts, and why their pods do not start. Only events explain a pod that
//! a policy or a quota forbids.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};
use parking_lot::Mutex;
use planner::observed::{JobState, Uid};

use super::pod::{own_status, problem};
use super::problems::{EVENTS_MAX, newest};
use super::row::Row;
use crate::names::{ClusterContext, ours};

/// Time that the pod of a Job may take before the operator looks for an explanation.
const ASK_AFTER: SignedDuration = SignedDuration::from_secs(10);

/// Time for which an explanation is used again.
const ASK_AGAIN: Duration = Duration::from_secs(10);

/// A Job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobRow {
    /// UID of the Job.
    pub(crate) uid: Uid,
    /// When it was created.
    pub(crate) created: Timestamp,
    /// Whether it rehearses a restore.
    pub(crate) is_rehearsal: bool,
    /// Whether its pod runs.
    is_running: bool,
    /// How it has ended, if it has.
    end: Option<JobState>,
}

impl JobRow {
    /// Returns whether Kubernetes counts the Job as ended.
    pub(crate) fn has_ended(&self) -> bool {
        self.end.is_some()
    }
}

impl Row<Job> for JobRow {
    fn of(job: &Job) -> Option<JobRow> {
        let created = job.creation_timestamp()?.0;
        let status = job.status.as_ref();
        let conditions = status.and_then(|status| status.conditions.as_ref());
        let mut holding = conditions.into_iter().flatten().filter(|found| found.status == "True");
        let end = holding.find_map(|found| {
            let at = found.last_transition_time.as_ref().map_or(created, |time| time.0);
            match (found.type_.as_str(), found.reason.as_deref()) {
                ("Complete", _) => Some(JobState::Succeeded(at)),
                ("Failed", Some("DeadlineExceeded")) => Some(JobState::TimedOut(at)),
                ("Failed", _) => Some(JobState::Failed(at)),
                _ => None,
            }
        });
        Some(JobRow {
            uid: Uid(job.uid()?),
            created,
            is_rehearsal: job.labels().contains_key(&ours("rehearsal")),
            is_running: status.and_then(|status| status.ready).is_some_and(|ready| ready > 0),
            end,
        })
    }
}

/// Recent explanations why Jobs do not start, by their UID.
#[derive(Debug, Default)]
pub(crate) struct JobProblems {
    jobs: Mutex<BTreeMap<Uid, (Instant, JobState)>>,
}

impl JobProblems {
    /// Returns the state of a Job. One whose pods and events cannot be read counts as active.
    pub(crate) async fn state(
        &self,
        client: &Client,
        context: &ClusterContext,
        job: &JobRow,
    ) -> JobState {
        if let Some(end) = &job.end {
            return end.clone();
        }
        if job.is_running || Timestamp::now().duration_since(job.created) < ASK_AFTER {
            return JobState::Active;
        }
        let known = {
            let mut jobs = self.jobs.lock();
            jobs.retain(|_, (asked, _)| asked.elapsed() < ASK_AGAIN);
            jobs.get(&job.uid).map(|(_, state)| state.clone())
        };
        if let Some(known) = known {
            return known;
        }
        let state = state_of_pod(client, context, &job.uid).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot read pods or events of a Job");
            JobState::Active
        });
        // The operator acts on a result at once, so it must not see the same one again.
        if matches!(state, JobState::Active | JobState::Blocked(_)) {
            self.jobs.lock().insert(job.uid.clone(), (Instant::now(), state.clone()));
        }
        state
    }
}

/// Returns the result of a pod whose own container has ended, if nothing stops the others.
pub(crate) fn lingering(pod: &Pod) -> Option<JobState> {
    let end = own_status(pod)?.state.as_ref()?.terminated.as_ref()?;
    let mut containers = pod.status.as_ref()?.container_statuses.iter().flatten();
    let has_sidecar =
        containers.any(|it| it.state.as_ref().is_some_and(|it| it.terminated.is_none()));
    let is_stopping = pod.spec.as_ref()?.active_deadline_seconds == Some(1);
    let at = end.finished_at.as_ref().filter(|_| has_sidecar && !is_stopping)?.0;
    Some(if end.exit_code == 0 { JobState::Succeeded(at) } else { JobState::Failed(at) })
}

/// Returns the newest pod of a Job.
///
/// # Errors
///
/// If the API server does not answer.
pub(crate) async fn newest_pod(
    client: &Client,
    context: &ClusterContext,
    job: &Uid,
) -> kube::Result<Option<Pod>> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), &context.namespace);
    let label = format!("batch.kubernetes.io/controller-uid={job}");
    let pods = pods.list(&ListParams::default().labels(&label)).await?.items;
    Ok(pods.into_iter().max_by_key(|pod| pod.creation_timestamp().map(|time| time.0)))
}

/// Returns the state of the work of a Job that has no ready pod, and has not ended.
async fn state_of_pod(
    client: &Client,
    context: &ClusterContext,
    job: &Uid,
) -> kube::Result<JobState> {
    let about = match newest_pod(client, context, job).await? {
        None => job.0.clone(),
        Some(pod) => {
            let state = own_status(&pod).and_then(|status| status.state.as_ref());
            if state.is_some_and(|state| state.waiting.is_none()) {
                return Ok(lingering(&pod).unwrap_or(JobState::Active));
            }
            if let Some(problem) = problem(&pod) {
                return Ok(JobState::Blocked(problem));
            }
            // A volume that cannot be mounted shows only in events. The scheduler's are outdated.
            format!("{},reason!=FailedScheduling", pod.uid().unwrap_or_default())
        }
    };
    let events: Api<Event> = Api::namespaced(client.clone(), &context.namespace);
    let selector = format!("type=Warning,regarding.uid={about}");
    let found = events.list(&ListParams::default().fields(&selector).limit(EVENTS_MAX)).await?;
    Ok(newest(&found.items, None).map_or(JobState::Active, JobState::Blocked))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::fake_api::FakeApi;

    /// Returns the state of an old Job with this status and these pods, and a warning about it.
    async fn state(status: Value, pods: Value) -> JobState {
        let metadata = json!({"uid": "j", "creationTimestamp": "1970-01-01T00:00:00Z"});
        let job = serde_json::from_value(json!({"metadata": metadata, "status": status})).unwrap();
        let event = json!({"metadata": {}, "note": "Error creating: exceeded quota"});
        let list = |items: Value| json!({"metadata": {}, "items": items});
        let api = FakeApi::default()
            .with("/api/v1/namespaces/shop/pods", list(pods))
            .with("/apis/events.k8s.io/v1/namespaces/shop/events", list(json!([event])));
        JobProblems::default()
            .state(&api.client(), &ClusterContext::demo(), &JobRow::of(&job).unwrap())
            .await
    }

    #[tokio::test]
    async fn job_whose_pod_is_refused_or_has_no_node_is_blocked() {
        let blocked = |why: &str| JobState::Blocked(why.to_owned());
        assert_eq!(state(json!({}), json!([])).await, blocked("Error creating: exceeded quota"));
        let pending = json!([{"metadata": {}, "status": {"conditions": [{"type": "PodScheduled",
            "status": "False", "reason": "Unschedulable", "message": "no memory"}]}}]);
        assert_eq!(state(json!({}), pending).await, blocked("Unschedulable: no memory"));
        assert_eq!(state(json!({"ready": 1}), json!([])).await, JobState::Active);
    }

    #[tokio::test]
    async fn deadline_is_no_failure_of_the_backups() {
        let failed = |reason: &str| {
            let condition = json!({"type": "Failed", "status": "True", "reason": reason});
            json!({"conditions": [condition]})
        };
        let at = Timestamp::UNIX_EPOCH;
        assert_eq!(state(failed("DeadlineExceeded"), json!([])).await, JobState::TimedOut(at));
        assert_eq!(state(failed("BackoffLimitExceeded"), json!([])).await, JobState::Failed(at));
    }

    #[test]
    fn work_is_over_when_its_own_container_has_ended_beside_a_sidecar() {
        let at = "2026-01-01T00:00:00Z";
        let of = |code: i32, sidecar: &str| {
            let own = json!({"terminated": {"exitCode": code, "finishedAt": at}});
            let containers = json!([{"name": "agent", "state": {sidecar: {}}},
                {"name": "holdfast", "state": own}]);
            let pod = json!({"spec": {}, "status": {"containerStatuses": containers}});
            lingering(&serde_json::from_value(pod).unwrap())
        };
        assert_eq!(of(0, "running"), Some(JobState::Succeeded(at.parse().unwrap())));
        assert_eq!(of(1, "running"), Some(JobState::Failed(at.parse().unwrap())));
        assert_eq!(of(0, "terminated"), None, "Kubernetes ends that Job itself");
    }
}
