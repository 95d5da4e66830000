//! Watchers that reconnect after every loss of their connection, and record all events.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use etcd_api::mvccpb::event::EventType;
use pb::watch_request::RequestUnion;
use tests::{Client, wait};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;

use super::history::Change;

/// Time without events after which a watcher requests its progress.
const QUIET_MAX: Duration = Duration::from_millis(100);
/// Number of unanswered progress requests after which a watcher tries another member.
const QUESTIONS_MAX: u32 = 20;
/// Time limit for a watcher to catch up.
const CATCH_UP_MAX: Duration = Duration::from_secs(30);

/// Events and progress of a watcher.
#[derive(Debug, Default)]
pub(crate) struct WatchLog {
    pub(crate) changes: Vec<Change>,
    /// Latest revision up to which the server reported complete progress.
    progress: i64,
    /// Violations of the watch guarantees.
    broken: Vec<String>,
}

/// A watcher of all keys that the clients write.
pub(crate) struct Observer {
    log: Arc<Mutex<WatchLog>>,
    task: JoinHandle<()>,
}

impl Observer {
    /// Watches from the first revision on, at the members in turn, beginning with `first`.
    pub(crate) fn start(urls: &[String], first: usize) -> Result<Observer> {
        let members = urls.iter().map(|url| Client::new(url)).collect::<Result<Vec<_>>>()?;
        let log: Arc<Mutex<WatchLog>> = Arc::default();
        let shared = Arc::clone(&log);
        let task = tokio::spawn(async move {
            let mut at = first;
            loop {
                // The stream ends if its member fails. The watcher then continues at the next one.
                let _ = follow(&members[at % members.len()], &shared).await;
                at += 1;
                tokio::time::sleep(wait::PAUSE).await;
            }
        });
        Ok(Observer { log, task })
    }

    /// Waits until the watcher has got everything up to `revision`. Returns these events. Later
    /// ones are writes whose clients gave up, and may come at any time.
    pub(crate) async fn finish(self, revision: i64) -> Result<Vec<Change>> {
        let what = format!("a watcher to be told of {revision}");
        let caught_up = wait::until_async(what, CATCH_UP_MAX, async || {
            let log = self.log.lock().expect("no thread panics with the lock");
            (log.progress >= revision).then_some(())
        });
        let result = caught_up.await;
        self.task.abort();
        let mut log =
            std::mem::take(&mut *self.log.lock().expect("no thread panics with the lock"));
        log.changes.retain(|change| change.revision <= revision);
        result.with_context(|| format!("it got events up to {}", log.latest()))?;
        ensure!(
            log.broken.is_empty(),
            "watch guarantees were violated:\n{}",
            log.broken.join("\n")
        );
        Ok(log.changes)
    }
}

impl WatchLog {
    fn latest(&self) -> i64 {
        self.changes.last().map_or(0, |change| change.revision)
    }

    fn note(&mut self, response: &pb::WatchResponse) {
        let revision = tests::client::revision(response.header.as_ref());
        if response.events.is_empty() {
            if !response.created && !response.canceled {
                self.progress = self.progress.max(revision);
            }
            return;
        }
        let before = self.latest();
        for event in &response.events {
            let Some(kv) = &event.kv else {
                self.broken.push("an event without a key".to_owned());
                continue;
            };
            if kv.mod_revision <= before || kv.mod_revision <= self.progress {
                let (at, progress) = (kv.mod_revision, self.progress);
                self.broken
                    .push(format!("event at {at} after {before} and progress to {progress}"));
            }
            let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
            let is_put = event.r#type() == EventType::Put;
            self.changes.push(Change {
                revision: kv.mod_revision,
                key: text(&kv.key),
                value: is_put.then(|| text(&kv.value)),
                before: event.prev_kv.as_ref().map(|kv| text(&kv.value)),
            });
        }
    }
}

/// Watches at one member, from the latest known revision on, until the stream ends or there is no
/// answer.
async fn follow(member: &Client, log: &Mutex<WatchLog>) -> Result<()> {
    let start_revision = log.lock().expect("no thread panics with the lock").latest() + 1;
    let (requests, receiver) = mpsc::channel(4);
    let create = pb::WatchCreateRequest {
        key: "work/".into(),
        range_end: "work0".into(),
        start_revision,
        prev_kv: true,
        ..Default::default()
    };
    let ask = |union| pb::WatchRequest { request_union: Some(union) };
    requests.send(ask(RequestUnion::CreateRequest(create))).await?;
    let mut responses = timeout(CATCH_UP_MAX, member.watch().watch(ReceiverStream::new(receiver)))
        .await??
        .into_inner();
    let mut questions = 0;
    while questions < QUESTIONS_MAX {
        match timeout(QUIET_MAX, responses.message()).await {
            Ok(response) => {
                let response = response?.context("the stream ended")?;
                ensure!(!response.canceled, "cancelled: {}", response.cancel_reason);
                questions = 0;
                log.lock().expect("no thread panics with the lock").note(&response);
            }
            Err(_) => {
                questions += 1;
                requests
                    .send(ask(RequestUnion::ProgressRequest(pb::WatchProgressRequest {})))
                    .await?;
            }
        }
    }
    Ok(())
}

/// Checks that the previous value in each event is correct.
pub(crate) fn check_before(changes: &[Change]) -> Result<()> {
    let mut values: BTreeMap<&str, &str> = BTreeMap::new();
    for change in changes {
        let before = values.get(change.key.as_str()).copied();
        ensure!(change.before.as_deref() == before, "before {change:?} there was {before:?}");
        match &change.value {
            Some(value) => values.insert(&change.key, value),
            None => values.remove(change.key.as_str()),
        };
    }
    Ok(())
}
