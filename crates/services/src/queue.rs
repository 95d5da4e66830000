//! Queues of clients that wait for a lock or for leadership.
//!
//! ```text
//!   NAME/7587862   created at 12   ◄─ has the lock, or leads
//!   NAME/7587866   created at 15      waits until all older keys are deleted
//!   NAME/7587869   created at 19
//!        └─ the client's lease, in hexadecimal
//! ```
//!
//! The keys are those of etcd's client libraries, so both can wait in the same queue.

use std::error::Error;
use std::sync::Arc;

use bytes::Bytes;
use etcd_api::etcdserverpb::WatchCreateRequest;
use etcd_api::etcdserverpb::watch_create_request::FilterType;
use member::{Executed, refused};
use mvcc::{Revision, Unreadable, Version};
use prost::Message;
use replica::{Published, Unavailable};
use store::{
    Command, Compare, CompareResult, CompareWith, DeleteRange, Operation, OperationResponse, Order,
    Put, Range, Response, Target, Txn, TxnResponse,
};
use tonic::{Code, Request, Status};

use crate::admission::{Admission, unexpected};
use crate::authentication::Sender;
use crate::convert::Header;
use crate::lease::random_id;
use crate::watch::WatchService;

/// Time to live of the lease of a client that has none, in seconds, as in etcd.
const TTL: i64 = 60;

/// Waits in queues, and changes the keys of clients.
#[derive(Clone)]
pub(crate) struct Queues {
    pub(crate) admission: Admission,
    watch: WatchService,
    /// The client that waits.
    sender: Sender,
}

/// A client's key in a queue. If it is dropped while the client waits, the key is deleted.
pub(crate) struct QueueEntry {
    queues: Queues,
    /// `None` once the client has what it waited for.
    key: Option<Bytes>,
    pub(crate) created: Revision,
    pub(crate) lease: i64,
    /// Header of the response to the transaction that created or found the key.
    pub(crate) header: Header,
    /// Whether the key existed before with another value.
    pub(crate) is_outdated: bool,
}

impl Queues {
    pub(crate) fn new(admission: Admission, watch: WatchService) -> Queues {
        Queues { admission, watch, sender: Sender::default() }
    }

    /// Checks a call, and returns the queues for its client. The client may wait for longer than
    /// its token is valid.
    pub(crate) async fn admit(&self, request: &Request<impl Message>) -> Result<Queues, Status> {
        let sender = Sender::of(request);
        let published = self.admission.admit_sized(request).await?;
        let sender = self.admission.authenticator().prove(&published.auth, sender);
        Ok(Queues { sender, ..self.clone() })
    }

    /// Has the cluster execute a command of the client.
    pub(crate) async fn propose(&self, command: Command) -> Result<Executed, Status> {
        self.admission.propose(&self.sender, command).await
    }

    /// Checks that the client may read a range.
    pub(crate) fn check_read(&self, published: &Published, range: &Range) -> Result<(), Status> {
        self.admission.check_data(published)?;
        self.admission.check_read(published, &self.sender, &range.key, &range.range_end)
    }

    /// Waits until keys change, or the client may no longer read them.
    pub(crate) async fn until_changed(&self, keys: &WatchCreateRequest) -> Result<(), Status> {
        let mut quarantined = self.admission.handle().quarantined();
        let changed = async { self.watch.changes(keys, self.sender.clone())?.wait().await };
        tokio::select! {
            changed = changed => changed,
            _ = quarantined.wait_for(|is| *is) => {
                Err(self.admission.refused(Unavailable::Quarantined))
            },
        }
    }

    /// Returns the first version of a range that the client may read.
    pub(crate) fn first(
        &self,
        published: &Published,
        range: &Range,
    ) -> Result<Option<Version>, Status> {
        self.check_read(published, range)?;
        let found = store::range(&published.view, None, range).map_err(refused)?;
        Ok(found.versions.into_iter().next())
    }

    /// Adds a client to a queue, unless it is in it already. Grants a lease if `lease` is zero.
    pub(crate) async fn enter(
        &self,
        name: &[u8],
        lease: i64,
        value: Bytes,
    ) -> Result<QueueEntry, Status> {
        // Without this permission the client cannot wait, and would leave a key for nothing.
        let queue = oldest(name);
        let published = self.admission.handle().published();
        self.check_read(&published, &queue)?;
        drop(published);
        let lease = if lease == 0 { self.grant().await? } else { lease };
        let key = Bytes::from([name, format!("/{lease:x}").as_bytes()].concat());
        let put = Put { key: key.clone(), value: value.clone(), lease, ..Put::default() };
        let read = Range { key: key.clone(), ..Range::default() };
        let mut place = QueueEntry {
            queues: self.clone(),
            key: Some(key.clone()),
            created: Revision(0),
            lease,
            header: Header::default(),
            is_outdated: false,
        };
        let entered =
            self.transact(&key, 0, Operation::Put(put), Some(Operation::Range(read))).await;
        if entered.is_err() {
            // If the key exists, it is from an earlier call, and may be another client's.
            place.key = None;
        }
        let (header, response) = entered?;
        place.header = header;
        place.created = Revision(header.revision);
        if let Some(OperationResponse::Range(found)) = response.responses.into_iter().next() {
            let version = found.versions.first().unwrap_or_else(|| unexpected());
            place.created = version.create_revision();
            let readers = self.admission.handle().readers();
            // If this fails, the key is from an earlier call, and must stay.
            let key = place.key.take();
            place.is_outdated = readers.load_one(version.clone()).await?.value() != value;
            place.key = key;
        }
        Ok(place)
    }

    async fn grant(&self) -> Result<i64, Status> {
        let id = random_id();
        self.admission.check_identity(&self.admission.handle().published(), &self.sender)?;
        let done = self.propose(Command::LeaseGrant { id, ttl: TTL }).await?;
        done.applied.result.map_err(refused)?;
        Ok(id)
    }

    /// Executes an operation if `key` was created at this revision (0: does not exist), and
    /// otherwise another one.
    pub(crate) async fn transact(
        &self,
        key: &Bytes,
        created: i64,
        operation: Operation,
        otherwise: Option<Operation>,
    ) -> Result<(Header, TxnResponse), Status> {
        let compare = Compare {
            key: key.clone(),
            range_end: Bytes::new(),
            result: CompareResult::Equal,
            with: CompareWith::CreateRevision(created),
        };
        let txn = Txn {
            compare: vec![compare],
            success: vec![operation],
            failure: otherwise.into_iter().collect(),
        };
        store::check_txn(&txn, 1).map_err(refused)?;
        let done = self.propose(Command::Txn(txn)).await?;
        let header = self.admission.header_of(&done);
        let Response::Txn(response) = done.applied.result.map_err(refused)? else { unexpected() };
        Ok((header, response))
    }
}

impl QueueEntry {
    /// Waits until the client is first. Returns the state in which it is; `None` as soon as its key
    /// is gone.
    pub(crate) async fn wait(&self, name: &[u8]) -> Result<Option<Arc<Published>>, Status> {
        let older = Range {
            create_revision_max: self.created.0.cast_signed() - 1,
            order: Order::Descending,
            ..oldest(name)
        };
        loop {
            let published = self.queues.admission.handle().published();
            let before = self.queues.first(&published, &older)?;
            let is_own = published.view.get(self.key()).is_some_and(|version| {
                !version.is_tombstone() && version.create_revision() == self.created
            });
            let Some(before) = before.filter(|_| is_own) else {
                return Ok(is_own.then_some(published));
            };
            let deletion = |key: &[u8]| WatchCreateRequest {
                filters: vec![FilterType::Noput.into()],
                ..watch(Bytes::copy_from_slice(key), Bytes::new(), published.view.revision().next())
            };
            let (of_other, of_own) = (deletion(before.key()), deletion(self.key()));
            // The client may wait for hours, and an old state keeps all later writes in memory.
            drop((published, before));
            tokio::select! {
                changed = self.queues.until_changed(&of_other) => changed?,
                changed = self.queues.until_changed(&of_own) => changed?,
            }
        }
    }

    pub(crate) fn key(&self) -> &Bytes {
        self.key.as_ref().expect("the client still waits")
    }

    /// Leaves the key as it is, because the client no longer waits.
    pub(crate) fn keep(mut self) -> Bytes {
        self.key.take().expect("the client still waits")
    }
}

impl Drop for QueueEntry {
    /// Deletes the key of a client that no longer waits, so that it blocks nobody.
    fn drop(&mut self) {
        let Some(key) = self.key.take() else { return };
        let queues = self.queues.clone();
        let delete = DeleteRange { key, ..DeleteRange::default() };
        // If this fails, the key is deleted when the lease ends.
        tokio::spawn(async move { drop(queues.propose(Command::DeleteRange(delete)).await) });
    }
}

/// Gives an error the code that it has in etcd's locks and elections, which return every error of
/// the store with the code `Unknown`.
pub(crate) fn plain(status: Status) -> Status {
    let is_clients = matches!(status.code(), Code::Cancelled | Code::DeadlineExceeded);
    // etcd has no such error. With its own code, clients try another member.
    let is_unreadable = status.source().is_some_and(<dyn Error>::is::<Unreadable>);
    let must_reconnect = status.message() == etcd_api::Refusal::NoConnection.text();
    if is_clients || is_unreadable || must_reconnect {
        status
    } else {
        Status::unknown(status.message())
    }
}

/// Returns the range whose first version is the oldest key of a queue.
pub(crate) fn oldest(name: &[u8]) -> Range {
    Range {
        key: [name, b"/"].concat().into(),
        range_end: [name, b"0"].concat().into(),
        limit: 1,
        order: Order::Ascending,
        target: Target::CreateRevision,
        ..Range::default()
    }
}

/// Returns the request for a watch from a revision on.
pub(crate) fn watch(key: Bytes, range_end: Bytes, from: Revision) -> WatchCreateRequest {
    let start_revision = from.0.cast_signed();
    WatchCreateRequest { key, range_end, start_revision, ..WatchCreateRequest::default() }
}
