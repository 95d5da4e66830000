//! Publishes Kubernetes events.
//!
//! Kubernetes counts repetitions of an event, but never changes its text. So an event only counts
//! as a repetition if both reason and text are equal.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::Result;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::{Event as Published, EventSeries};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, Patch, PatchParams, PostParams};
use kube::{Client, Resource};
use parking_lot::Mutex;
use planner::step::{Event, Severity};
use serde_json::json;

use crate::names::MANAGER;

/// Time without repetition after which an event is published as a new one.
const FORGET_AFTER: Duration = Duration::from_mins(6);

/// Maximum length of an event's text in bytes.
const NOTE_BYTES_MAX: usize = 1024;

/// UID of the object, reason and text.
type Key = (String, String, String);

/// Publishes events about clusters and users.
pub(crate) struct Recorder {
    client: Client,
    /// Name of this operator.
    instance: String,
    published: Mutex<HashMap<Key, Repetition>>,
}

/// How often and when an event was published.
#[derive(Clone, Debug)]
struct Repetition {
    name: String,
    count: i32,
    last: Instant,
}

impl Recorder {
    /// Returns a recorder that publishes under the name `instance`.
    #[must_use]
    pub(crate) fn new(client: Client, instance: String) -> Recorder {
        Recorder { client, instance, published: Mutex::default() }
    }

    /// Publishes an event, or counts a repetition if the same event was published recently.
    ///
    /// # Errors
    ///
    /// If the API server does not accept it.
    pub(crate) async fn publish(
        &self,
        event: &Event,
        object: &impl Resource<DynamicType = ()>,
    ) -> Result<()> {
        let about = object.object_ref(&());
        let note = cut(&event.message).to_owned();
        let key = (about.uid.clone().unwrap_or_default(), event.reason.to_string(), note.clone());
        let published = {
            let mut published = self.published.lock();
            published.retain(|_, published| published.last.elapsed() < FORGET_AFTER);
            published.get(&key).cloned()
        };
        let events: Api<Published> =
            Api::namespaced(self.client.clone(), about.namespace.as_deref().unwrap_or("default"));
        let now = Timestamp::now();
        let published = match published {
            Some(published) => {
                let count = published.count.saturating_add(1);
                let series = EventSeries { count, last_observed_time: MicroTime(now) };
                let patch = Patch::Merge(json!({ "series": series }));
                events.patch(&published.name, &PatchParams::default(), &patch).await?;
                Repetition { count, last: Instant::now(), ..published }
            }
            None => {
                let name = format!(
                    "{}.{:x}",
                    about.name.as_deref().unwrap_or(MANAGER),
                    now.as_nanosecond()
                );
                let new = self.event(event, about, note, &name, now);
                events.create(&PostParams::default(), &new).await?;
                Repetition { name, count: 1, last: Instant::now() }
            }
        };
        self.published.lock().insert(key, published);
        Ok(())
    }

    fn event(
        &self,
        event: &Event,
        about: ObjectReference,
        note: String,
        name: &str,
        now: Timestamp,
    ) -> Published {
        let kind = match event.severity {
            Severity::Normal => "Normal",
            Severity::Warning => "Warning",
        };
        Published {
            metadata: ObjectMeta {
                name: Some(name.to_owned()),
                namespace: about.namespace.clone(),
                ..ObjectMeta::default()
            },
            action: Some(event.reason.to_string()),
            reason: Some(event.reason.to_string()),
            type_: Some(kind.to_owned()),
            note: Some(note),
            event_time: Some(MicroTime(now)),
            regarding: Some(about),
            reporting_controller: Some(MANAGER.to_owned()),
            reporting_instance: Some(self.instance.clone()),
            ..Published::default()
        }
    }
}

/// Truncates a text to the length that an event can hold.
fn cut(text: &str) -> &str {
    let end = (0..=NOTE_BYTES_MAX.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

#[cfg(test)]
mod tests {
    use planner::crd::RaftClusterSpec;
    use planner::step::{EventReason, PublishAfter};

    use super::*;
    use crate::fake_api::FakeApi;

    #[tokio::test]
    async fn each_message_is_an_event_of_its_own() {
        let api = FakeApi::default();
        let recorder = Recorder::new(api.client(), "operator-0".to_owned());
        let mut cluster = planner::crd::RaftCluster::new("demo", RaftClusterSpec::default());
        cluster.metadata.namespace = Some("shop".to_owned());
        cluster.metadata.uid = Some("u".to_owned());
        for message in ["x is taken", "x-peers is taken", "x is taken"] {
            let event = Event {
                reason: EventReason::ReconcileFailed,
                severity: Severity::Warning,
                message: message.to_owned(),
                publish_after: PublishAfter::Status,
            };
            recorder.publish(&event, &cluster).await.unwrap();
        }
        let requests = api.recorded();
        let notes: Vec<_> = requests.iter().map(|(_, event)| event["note"].as_str()).collect();
        assert_eq!(notes, [Some("x is taken"), Some("x-peers is taken"), None]);
        let (request, patch) = &requests[2];
        let first = requests[0].1["metadata"]["name"].as_str().unwrap();
        let path = "/apis/events.k8s.io/v1/namespaces/shop/events";
        assert_eq!(*request, format!("PATCH {path}/{first}"));
        assert_eq!(patch["series"]["count"], 2);
    }

    #[test]
    fn long_texts_are_cut_between_characters() {
        let text = "ä".repeat(600);
        assert_eq!(cut(&text).len(), 1024);
        assert_eq!(cut(&format!("a{text}")).len(), 1023);
        assert_eq!(cut("short"), "short");
    }
}
