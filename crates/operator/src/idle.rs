//! Idle clusters: ready, and waiting for nothing. They are asked the less often the more clusters
//! there are, so that the operator's load has a limit.
//!
//! A pod that fails or restarts arrives as a watch event, and ends the pause at once. Only what
//! Kubernetes does not see is shown late, such as a transfer of the leadership.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;

use planner::crd::{ConditionType, RaftCluster};

const PAUSE_MIN: Duration = Duration::from_secs(2);

/// Pause per cluster, up to [`PAUSE_USUAL`].
const SHARE: Duration = Duration::from_millis(100);

const PAUSE_USUAL: Duration = Duration::from_secs(60);

/// Pause per cluster in the largest fleets: 33 questions a second.
const SHARE_MIN: Duration = Duration::from_millis(30);

/// Longest pause during which a connection stays open.
pub(crate) const CONNECTED_MAX: Duration = Duration::from_secs(10);

/// Returns the pause between two questions to an idle cluster, if there are so many clusters.
pub(crate) fn pause(clusters: usize) -> Duration {
    let clusters = u32::try_from(clusters).unwrap_or(u32::MAX);
    (SHARE * clusters).clamp(PAUSE_MIN, PAUSE_USUAL).max(SHARE_MIN * clusters)
}

/// Returns how long an operator that has just started may leave a cluster alone. The first looks
/// are spread over one pause, so that a cluster in trouble does not wait behind all others.
///
/// `None` if the cluster was not idle, or if its specification or pods have changed since.
/// `ready_since` has an entry for each pod.
pub(crate) fn first_delay(
    cluster: &RaftCluster,
    ready_since: &[Option<Timestamp>],
    pause: Duration,
) -> Option<Duration> {
    let status = cluster.status.as_ref().filter(|status| planner::is_idle(status))?;
    let ready = status.conditions.iter().find(|found| found.r#type == ConditionType::Ready)?;
    let is_older = |since: &Option<_>| since.is_some_and(|it| it <= ready.last_transition_time.0);
    let is_unchanged = cluster.metadata.generation == Some(status.observed_generation)
        && u32::try_from(ready_since.len()) == Ok(status.replicas)
        && ready_since.iter().all(is_older);
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&cluster.metadata.uid);
    let thousandths = u32::try_from(hash % 1000).expect("the remainder is small");
    (is_unchanged && CONNECTED_MAX < pause).then(|| pause * thousandths / 1000)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pause_grows_with_the_fleet() {
        let pauses = [1, 20, 100, 1_000, 2_000, 10_000].map(|clusters| pause(clusters).as_secs());
        assert_eq!(pauses, [2, 2, 10, 60, 60, 300]);
    }

    #[test]
    fn only_a_cluster_that_has_not_changed_waits_for_its_first_look() {
        let cluster = |generation: i64, ready: &str| -> RaftCluster {
            let ready = json!({"type": "Ready", "status": ready, "reason": "Healthy", "message": "",
                "observedGeneration": 1, "lastTransitionTime": "1970-01-01T00:01:40Z"});
            let status = json!({"observedGeneration": 1, "replicas": 1, "conditions": [ready]});
            let metadata = json!({"uid": "u", "generation": generation});
            serde_json::from_value(json!({"metadata": metadata, "spec": {}, "status": status}))
                .unwrap()
        };
        let (idle, long) = (cluster(1, "True"), pause(10_000));
        let at = |second| Timestamp::from_second(second).ok();
        assert!(first_delay(&idle, &[at(100)], long).is_some_and(|delay| delay < long));
        assert_eq!(first_delay(&idle, &[at(100)], pause(100)), None, "a small fleet");
        assert_eq!(first_delay(&idle, &[at(101)], long), None, "the pod has restarted");
        assert_eq!(first_delay(&idle, &[None], long), None, "the pod is not ready");
        assert_eq!(first_delay(&idle, &[], long), None, "the pod is gone");
        assert_eq!(first_delay(&cluster(2, "True"), &[at(100)], long), None);
        assert_eq!(first_delay(&cluster(1, "False"), &[at(100)], long), None);
    }
}
