//! The changes of the source, as a watch of all its keys sends them.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, anyhow};
use bytes::Bytes;
use etcd_api::etcdserverpb as api;
use etcd_api::etcdserverpb::watch_request::RequestUnion;
use etcd_api::mvccpb::event::EventType;
use etcd_api::mvccpb::{Event, KeyValue};
use mvcc::{Change, Kind, Revision};
use prost::Message;
use store::Record;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio::time::timeout;
use tonic::Streaming;

use crate::Stop;
use crate::source::SourceClient;

/// How many bytes may wait while a copy is made.
const WAITING_BYTES_MAX: usize = 1 << 30;

/// Time limit for the answer to a request for a watch.
const CREATE_TIMEOUT: Duration = Duration::from_secs(10);

/// Bytes that a record takes in addition to its message: its key and lengths.
const RECORD_BYTES: usize = 24;

/// The changes of one revision.
#[derive(Clone, Debug)]
pub(crate) struct Changes {
    pub(crate) revision: u64,
    pub(crate) records: Vec<Record>,
    /// The leases that its keys are attached to.
    pub(crate) leases: Vec<i64>,
    pub(crate) bytes: usize,
}

/// A watch of all keys. It is read all the time, because one that falls behind delays writes at the
/// source.
#[derive(Debug)]
pub(crate) struct Feed {
    changes: mpsc::UnboundedReceiver<Result<Changes, Stop>>,
    waiting_bytes: Arc<AtomicUsize>,
    reader: AbortHandle,
    /// Keeps the stream open.
    _requests: mpsc::Sender<api::WatchRequest>,
}

impl Feed {
    /// Watches all keys from a revision on.
    pub(crate) async fn open(source: &SourceClient, from: u64) -> Result<Feed, Stop> {
        let (requests, stream) = mpsc::channel(1);
        let create = api::WatchCreateRequest {
            key: Bytes::from_static(b"\0"),
            range_end: Bytes::from_static(b"\0"),
            start_revision: i64::try_from(from)?,
            fragment: true,
            ..api::WatchCreateRequest::default()
        };
        let request_union = Some(RequestUnion::CreateRequest(create));
        requests.send(api::WatchRequest { request_union }).await?;
        let mut answers = source.watch(stream).await?;
        let created = timeout(CREATE_TIMEOUT, answers.message()).await;
        let created = created.context("creating a watch timed out")??;
        let created = created.context("the source closed the stream of watches")?;
        check(&created)?;
        let (sender, changes) = mpsc::unbounded_channel();
        let waiting_bytes = Arc::new(AtomicUsize::new(0));
        let waiting = Arc::clone(&waiting_bytes);
        let reader = tokio::spawn(async move {
            let Err(stop) = read(&mut answers, created, &sender, &waiting).await else { return };
            // Nobody may listen any more.
            drop(sender.send(Err(stop)));
        });
        Ok(Feed { changes, waiting_bytes, reader: reader.abort_handle(), _requests: requests })
    }

    /// Waits for the next revision.
    pub(crate) async fn next(&mut self) -> Result<Changes, Stop> {
        let next = self.changes.recv().await;
        let next = next.unwrap_or_else(|| Err(Stop::Failed(anyhow!("the watch has ended"))))?;
        self.waiting_bytes.fetch_sub(next.bytes, Ordering::Relaxed);
        Ok(next)
    }

    /// Returns the next revision if it has arrived.
    pub(crate) fn ready(&mut self) -> Result<Option<Changes>, Stop> {
        let Ok(next) = self.changes.try_recv() else { return Ok(None) };
        let next = next?;
        self.waiting_bytes.fetch_sub(next.bytes, Ordering::Relaxed);
        Ok(Some(next))
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

/// Reads answers until the watch ends.
async fn read(
    answers: &mut Streaming<api::WatchResponse>,
    first: api::WatchResponse,
    changes: &mpsc::UnboundedSender<Result<Changes, Stop>>,
    waiting_bytes: &AtomicUsize,
) -> Result<(), Stop> {
    let mut events = VecDeque::new();
    let mut answer = first;
    loop {
        check(&answer)?;
        events.extend(answer.events);
        if !answer.fragment {
            while let Some(next) = take_revision(&mut events)? {
                let waiting = waiting_bytes.fetch_add(next.bytes, Ordering::Relaxed);
                if waiting > WAITING_BYTES_MAX {
                    return Err(Stop::Failed(anyhow!(
                        "the source changes faster than it can be copied: {waiting} bytes wait"
                    )));
                }
                if changes.send(Ok(next)).is_err() {
                    return Ok(());
                }
            }
        }
        answer = answers.message().await?.context("the source closed the watch")?;
    }
}

/// Checks that a watch goes on.
fn check(answer: &api::WatchResponse) -> Result<(), Stop> {
    if !answer.canceled {
        return Ok(());
    }
    if answer.compact_revision != 0 {
        let revision = answer.compact_revision;
        return Err(Stop::Behind(format!("the source has compacted up to revision {revision}")));
    }
    Err(Stop::Failed(anyhow!("the source canceled the watch: {}", answer.cancel_reason)))
}

/// Takes the events of the first revision.
fn take_revision(events: &mut VecDeque<Event>) -> Result<Option<Changes>, Stop> {
    let revision = match events.front() {
        Some(event) => revision_of(event),
        None => return Ok(None),
    };
    let len = events.iter().take_while(|event| revision_of(event) == revision).count();
    let revision = u64::try_from(revision)?;
    let mut changes =
        Changes { revision, records: Vec::with_capacity(len), leases: Vec::new(), bytes: 0 };
    for (sub, event) in events.drain(..len).enumerate() {
        let change = Change { revision: Revision(revision), sub: u32::try_from(sub)? };
        let is_put = event.r#type() == EventType::Put;
        let kv = event.kv.unwrap_or_default();
        let (kind, message) = if is_put {
            changes.leases.extend(Some(kv.lease).filter(|lease| *lease != 0));
            (Kind::Put, kv)
        } else {
            (Kind::Delete, KeyValue { key: kv.key, ..KeyValue::default() })
        };
        let message = Bytes::from(message.encode_to_vec());
        changes.bytes += message.len() + RECORD_BYTES;
        changes.records.push(Record { change, kind, message });
    }
    Ok(Some(changes))
}

fn revision_of(event: &Event) -> i64 {
    event.kv.as_ref().map_or(0, |kv| kv.mod_revision)
}
