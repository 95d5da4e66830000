//! Finds out why pods and volumes do not appear. Only events explain that: a pod that a quota
//! forbids has no object with a status.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};
use parking_lot::Mutex;
use planner::observed::Ordinal;
use tokio::time::Instant;

use super::row::one_line;
use crate::names::{ClusterContext, ours};

/// Time that pods and volumes may take before the operator looks for an explanation.
const ASK_AFTER: Duration = Duration::from_secs(5);

/// Interval between requests for events.
const ASK_AGAIN: Duration = Duration::from_secs(20);

/// Maximum number of events to read for one object. They are not sorted.
pub(super) const EVENTS_MAX: u32 = 100;

/// What is missing at an ordinal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Missing {
    /// The pod does not exist.
    Pod,
    /// The volume has not been provisioned.
    Volume,
    /// The pod has a node, but its containers do not start.
    Start,
    /// The volume is smaller than its claim requests.
    Growth,
}

/// The explanations for a cluster.
#[derive(Debug, Default)]
pub(crate) struct Problems(Mutex<Option<ClusterProblems>>);

/// A cluster with missing pods or volumes.
#[derive(Debug)]
struct ClusterProblems {
    since: Instant,
    asked: Option<Instant>,
    messages: BTreeMap<Ordinal, String>,
}

impl Problems {
    /// Returns Kubernetes' explanations for missing pods and volumes. Empty if the operator may not
    /// read events.
    pub(crate) async fn ask(
        &self,
        client: &Client,
        context: &ClusterContext,
        missing: &BTreeMap<Ordinal, Missing>,
    ) -> BTreeMap<Ordinal, String> {
        {
            let mut known = self.0.lock();
            if missing.is_empty() {
                *known = None;
                return BTreeMap::new();
            }
            let new = || ClusterProblems {
                since: Instant::now(),
                asked: None,
                messages: BTreeMap::new(),
            };
            let case = known.get_or_insert_with(new);
            let is_early = case.since.elapsed() < ASK_AFTER;
            if is_early || case.asked.is_some_and(|asked| asked.elapsed() < ASK_AGAIN) {
                let still =
                    case.messages.iter().filter(|(ordinal, _)| missing.contains_key(ordinal));
                return still.map(|(ordinal, text)| (*ordinal, text.clone())).collect();
            }
            case.asked = Some(Instant::now());
        }
        let mut messages = BTreeMap::new();
        for (ordinal, what) in missing {
            match read(client, context, *ordinal, *what).await {
                Ok(text) => messages.extend(text.map(|text| (*ordinal, text))),
                Err(error) => tracing::debug!(%error, "cannot read events"),
            }
        }
        if let Some(case) = &mut *self.0.lock() {
            case.messages.clone_from(&messages);
        }
        messages
    }
}

/// Reads the newest warning about a missing object.
async fn read(
    client: &Client,
    context: &ClusterContext,
    ordinal: Ordinal,
    what: Missing,
) -> Result<Option<String>> {
    let pod = ordinal.pod_name(&context.name);
    let (kind, name) = match what {
        Missing::Pod => ("StatefulSet", context.name.clone()),
        Missing::Volume | Missing::Growth => ("PersistentVolumeClaim", context.claim(ordinal)),
        Missing::Start => ("Pod", pod.clone()),
    };
    let mut selector = format!("regarding.kind={kind},regarding.name={name},type=Warning");
    if what == Missing::Growth {
        selector.push_str(",reason=VolumeResizeFailed");
    }
    let events: Api<Event> = Api::namespaced(client.clone(), &context.namespace);
    if what == Missing::Pod {
        // Kubernetes cannot create the pod while another one has its name, and publishes no event.
        let pods: Api<Pod> = Api::namespaced(client.clone(), &context.namespace);
        let taken = pods.get_metadata_opt(&pod).await?;
        if taken.is_some_and(|taken| taken.labels().get(&ours("cluster")) != Some(&context.name)) {
            let label = ours("cluster");
            return Ok(Some(format!(
                "a pod of this name exists without the label {label}={}: delete that pod, and \
                 Kubernetes creates it anew",
                context.name
            )));
        }
    }
    let found = events.list(&ListParams::default().fields(&selector).limit(EVENTS_MAX)).await?;
    Ok(newest(&found.items, (what == Missing::Pod).then_some(&pod)))
}

/// Returns the text of the newest event, preferring those about `pod`. A StatefulSet stops at the
/// first pod that is refused, so there may be no event about the others.
pub(super) fn newest(events: &[Event], pod: Option<&String>) -> Option<String> {
    let is_about = |event: &&Event| {
        let mut words = event.note.iter().flat_map(|note| note.split_whitespace());
        pod.is_some_and(|pod| words.any(|word| word == pod))
    };
    let newest = events.iter().max_by_key(|event| (is_about(event), time(event)))?;
    let note = newest.note.as_deref()?;
    // The first part repeats what Kubernetes tried. The second says why it failed.
    let why = note.split_once(" failed error: ").map_or(note, |(_, why)| why);
    Some(one_line(why))
}

fn time(event: &Event) -> Option<Timestamp> {
    let series = event.series.as_ref().map(|series| series.last_observed_time.0);
    let last = event.deprecated_last_timestamp.as_ref().map(|time| time.0);
    series.or(last).or(event.event_time.as_ref().map(|time| time.0))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::fake_api::FakeApi;

    #[tokio::test]
    async fn pod_that_lost_its_label_is_named() {
        let context = ClusterContext::demo();
        let pod = json!({"metadata": {"name": "demo-0", "labels": {"app": "x"}}});
        let api = FakeApi::default().with("/api/v1/namespaces/shop/pods/demo-0", pod);
        let why = read(&api.client(), &context, Ordinal(0), Missing::Pod).await.unwrap().unwrap();
        assert!(why.contains("without the label raft.holdfast.dev/cluster=demo"), "{why}");
    }

    fn events(events: Value) -> Vec<Event> {
        serde_json::from_value(events).unwrap()
    }

    #[test]
    fn newest_warning_about_a_pod_is_passed_on() {
        let event = |hour: u32, note: &str| {
            json!({"metadata": {}, "note": note,
                "deprecatedLastTimestamp": format!("2026-01-01T{hour:02}:00:00Z")})
        };
        let refused = |pod: &str, why: &str| {
            format!("create Pod {pod} in StatefulSet demo failed error: pods \"{pod}\" {why}")
        };
        let found = events(json!([
            event(1, &refused("demo-1", "is forbidden: exceeded quota: small")),
            event(3, &refused("demo-1", "is forbidden:\nno PriorityClass")),
            event(2, &refused("demo-1", "is forbidden: limits")),
            event(4, &refused("demo-10", "is forbidden")),
        ]));
        let of = |pod: &str| newest(&found, Some(&pod.to_owned())).unwrap();
        assert_eq!(of("demo-1"), "pods \"demo-1\" is forbidden: no PriorityClass");
        assert_eq!(of("demo-2"), "pods \"demo-10\" is forbidden", "the newest, if none is its own");
        assert_eq!(newest(&[], None), None);
    }
}
