//! The changes of the source, as a watch of all its keys sends them.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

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
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataValue;
use tonic::{Request, Status, Streaming};

/// Memory of a record that waits, besides its message, in bytes.
const RECORD_BYTES: usize = 128;

/// A watch of all keys. It is read all the time, because one that falls behind delays writes at the
/// source.
#[derive(Debug)]
pub(crate) struct Watch {
    changes: mpsc::UnboundedReceiver<Result<Changes, CallError>>,
    waiting_bytes: Arc<AtomicUsize>,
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
        let waiting_bytes = Arc::new(AtomicUsize::new(0));
        let waiting = Arc::clone(&waiting_bytes);
        let reader = tokio::spawn(async move {
            let read = read(&mut answers, created, &sender, (&waiting, waiting_bytes_max));
            let Err(stop) = read.await else { return };
            // Nobody may listen any more.
            drop(sender.send(Err(stop)));
        });
        Ok(Watch { changes, waiting_bytes, reader: reader.abort_handle(), _requests: requests })
    }
}

#[async_trait]
impl Feed for Watch {
    async fn next(&mut self) -> Result<Changes, CallError> {
        let next = self.changes.recv().await;
        let next = next.unwrap_or_else(|| Err(ended()))?;
        self.waiting_bytes.fetch_sub(next.bytes, Ordering::Relaxed);
        Ok(next)
    }

    fn ready(&mut self) -> Result<Option<Changes>, CallError> {
        let Ok(next) = self.changes.try_recv() else { return Ok(None) };
        let next = next?;
        self.waiting_bytes.fetch_sub(next.bytes, Ordering::Relaxed);
        Ok(Some(next))
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

/// Reads answers until the watch ends.
async fn read(
    answers: &mut Streaming<api::WatchResponse>,
    first: api::WatchResponse,
    changes: &mpsc::UnboundedSender<Result<Changes, CallError>>,
    (waiting_bytes, waiting_bytes_max): (&AtomicUsize, usize),
) -> Result<(), CallError> {
    let pass_on = |next: Changes| {
        let waiting = waiting_bytes.fetch_add(next.bytes, Ordering::Relaxed);
        if waiting > waiting_bytes_max {
            return Err(CallError::Failed(format!(
                "the source changes faster than it can be copied: {waiting} bytes wait"
            )));
        }
        changes.send(Ok(next)).map_err(|_| ended())
    };
    let (mut answer, mut open) = (first, None::<Changes>);
    loop {
        check(&answer)?;
        // An event takes several times the memory of its record, so fragments are not collected.
        for event in answer.events {
            let revision = revision_of(&event)?;
            open.take_if(|open| open.revision != revision).map_or(Ok(()), pass_on)?;
            let empty = || Changes {
                revision,
                records: Vec::with_capacity(1),
                leases: Vec::new(),
                bytes: 0,
            };
            add(open.get_or_insert_with(empty), event)?;
        }
        open.take_if(|_| !answer.fragment).map_or(Ok(()), pass_on)?;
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
