//! The changes of the source, as a watch of all its keys sends them.

use std::fmt::Display;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use client::Channel;
use etcd_api::etcdserverpb::watch_client::WatchClient;
use etcd_api::etcdserverpb::watch_request::RequestUnion;
use etcd_api::mvccpb::event::EventType;
use etcd_api::mvccpb::{Event, KeyValue};
use etcd_api::{Refusal, etcdserverpb as api};
use follow_core::{CallError, Changes, Feed};
use mvcc::{Change, Kind, Revision};
use prost::Message;
use store::Record;
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataValue;
use tonic::{Request, Status, Streaming};

/// Memory of a record that waits, besides its message, in bytes.
const RECORD_BYTES: usize = 128;

/// How long the watch is left unread, while the changes that wait have used up their memory.
const FULL_PATIENCE: Duration = Duration::from_secs(10);

/// A watch of all keys. It is read ahead, because one that falls behind delays writes at the
/// source.
#[derive(Debug)]
pub(crate) struct Watch {
    changes: mpsc::UnboundedReceiver<Result<Changes, CallError>>,
    waiting_bytes: watch::Sender<usize>,
    reader: AbortHandle,
    /// Keeps the stream open.
    _requests: mpsc::Sender<api::WatchRequest>,
}

impl Watch {
    /// Watches all keys from a revision on. The watch ends if the member loses its leader.
    pub(crate) async fn open(
        mut client: WatchClient<Channel>,
        from: u64,
        waiting_bytes_max: usize,
    ) -> Result<Watch, CallError> {
        let (requests, stream) = mpsc::channel(1);
        let create = api::WatchCreateRequest {
            key: Bytes::from_static(b"\0"),
            range_end: Bytes::from_static(b"\0"),
            start_revision: from.cast_signed(),
            fragment: true,
            ..api::WatchCreateRequest::default()
        };
        let request_union = Some(RequestUnion::CreateRequest(create));
        requests.try_send(api::WatchRequest { request_union }).expect("it has room for one");
        let mut request = Request::new(ReceiverStream::new(stream));
        request.metadata_mut().insert("hasleader", MetadataValue::from_static("true"));
        let mut answers = client.watch(request).await.map_err(failure)?.into_inner();
        let created = next_answer(&mut answers).await?;
        check(&created)?;
        let (sender, changes) = mpsc::unbounded_channel();
        let waiting_bytes = watch::Sender::new(0);
        let queue = Queue { sender, bytes: waiting_bytes.clone(), bytes_max: waiting_bytes_max };
        let reader = tokio::spawn(async move {
            let Err(stop) = read(&mut answers, created, &queue).await else { return };
            // Nobody may listen any more.
            drop(queue.sender.send(Err(stop)));
        });
        Ok(Watch { changes, waiting_bytes, reader: reader.abort_handle(), _requests: requests })
    }
}

#[async_trait]
impl Feed for Watch {
    async fn next(&mut self) -> Result<Changes, CallError> {
        let next = self.changes.recv().await;
        let next = next.unwrap_or_else(|| Err(ended()))?;
        self.waiting_bytes.send_modify(|bytes| *bytes -= next.bytes);
        Ok(next)
    }

    fn ready(&mut self) -> Result<Option<Changes>, CallError> {
        let Ok(next) = self.changes.try_recv() else { return Ok(None) };
        let next = next?;
        self.waiting_bytes.send_modify(|bytes| *bytes -= next.bytes);
        Ok(Some(next))
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

/// The changes that have arrived, and are not taken yet.
struct Queue {
    sender: mpsc::UnboundedSender<Result<Changes, CallError>>,
    bytes: watch::Sender<usize>,
    bytes_max: usize,
}

impl Queue {
    /// Adds a revision of any size, and waits until there is room for the next.
    async fn push(&self, changes: Changes) -> Result<(), CallError> {
        self.bytes.send_modify(|bytes| *bytes += changes.bytes);
        self.sender.send(Ok(changes)).map_err(|_| ended())?;
        let mut waiting = self.bytes.subscribe();
        if timeout(FULL_PATIENCE, waiting.wait_for(|it| *it <= self.bytes_max)).await.is_ok() {
            return Ok(());
        }
        Err(CallError::Failed(format!(
            "the source changes faster than it can be copied: {} bytes wait",
            *self.bytes.borrow()
        )))
    }
}

/// Reads answers until the watch ends.
async fn read(
    answers: &mut Streaming<api::WatchResponse>,
    first: api::WatchResponse,
    queue: &Queue,
) -> Result<(), CallError> {
    let (mut answer, mut open) = (first, None::<Changes>);
    loop {
        check(&answer)?;
        // An event takes several times the memory of its record, so fragments are not collected.
        for event in answer.events {
            let revision = revision_of(&event)?;
            if let Some(whole) = open.take_if(|open| open.revision != revision) {
                queue.push(whole).await?;
            }
            let empty = || Changes {
                revision,
                records: Vec::with_capacity(1),
                leases: Vec::new(),
                bytes: 0,
            };
            add(open.get_or_insert_with(empty), event)?;
        }
        if let Some(whole) = open.take_if(|_| !answer.fragment) {
            queue.push(whole).await?;
        }
        answer = next_answer(answers).await?;
    }
}

async fn next_answer(
    answers: &mut Streaming<api::WatchResponse>,
) -> Result<api::WatchResponse, CallError> {
    answers.message().await.map_err(failure)?.ok_or_else(ended)
}

fn ended() -> CallError {
    CallError::Failed("the source closed the watch".to_owned())
}

/// Says what an error of the source means.
pub(crate) fn failure(status: Status) -> CallError {
    let text = status.message();
    if text == Refusal::Corrupt.text() {
        return CallError::Frozen;
    }
    // Codes differ between versions, and a canceled watch has only a text.
    let denials = [
        "invalid auth token",
        "user name is empty",
        "revision of auth store is old",
        "revision in header is old",
        "permission denied",
        "authentication failed",
        "user name not found",
    ];
    match denials.iter().any(|denial| text.contains(denial)) {
        true => CallError::Denied(text.to_owned()),
        false => CallError::Failed(text.to_owned()),
    }
}

/// Checks that a watch goes on.
fn check(answer: &api::WatchResponse) -> Result<(), CallError> {
    if !answer.canceled {
        return Ok(());
    }
    if answer.compact_revision != 0 {
        return Err(CallError::Compacted(answer.compact_revision));
    }
    Err(failure(Status::cancelled(format!(
        "the source canceled the watch: {}",
        answer.cancel_reason
    ))))
}

/// Adds the next event of a revision.
fn add(changes: &mut Changes, event: Event) -> Result<(), CallError> {
    let sub = u32::try_from(changes.records.len()).map_err(|_| invalid(changes.revision))?;
    let change = Change { revision: Revision(changes.revision), sub };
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
    Ok(())
}

fn revision_of(event: &Event) -> Result<u64, CallError> {
    let revision = event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
    u64::try_from(revision).map_err(|_| invalid(revision))
}

fn invalid(revision: impl Display) -> CallError {
    CallError::Failed(format!("the source sent an invalid revision {revision}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn revision_above_the_limit_delays_the_next_one_and_does_not_end_the_watch() {
        let (sender, mut changes) = mpsc::unbounded_channel();
        let queue = Queue { sender, bytes: watch::Sender::new(0), bytes_max: 10 };
        let large = |revision| Changes { revision, records: vec![], leases: vec![], bytes: 99 };
        let writing = async { queue.push(large(1)).await.and(queue.push(large(2)).await) };
        let reading = async {
            for revision in [1, 2] {
                assert_eq!(changes.recv().await.unwrap().unwrap().revision, revision);
                assert_eq!(queue.bytes.send_replace(0), 99);
            }
        };
        tokio::join!(writing, reading).0.unwrap();
    }
}
