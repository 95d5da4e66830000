//! The watch service: sends changes of keys to clients, as they happen or from the history.
//!
//! ```text
//!   requests ─► Answers ─► Shard ─► Hub ─► queue of the stream ─► Answers ─► responses
//!               (one per             ▲
//!                stream)             │ a turn after each publication, and while one is behind
//!                                  drive (one task per shard)
//! ```
//!
//! - [`Hub`](hub::Hub) decides which watcher gets what, and when. It is plain data, without clock
//!   or tasks.
//! - [`Shard`] owns the hub for the connections of one thread. It passes the state of the store and
//!   the time to the hub, and wakes the streams that have something to send.
//! - [`Answers`] is one stream. It reads requests, and passes the messages that the hub has queued
//!   to the connection as fast as the client accepts them.
//!
//! # Costs
//!
//! A change is looked up once per shard, however many watchers its key has. Its events are encoded
//! once for all watchers that want the same. A watcher has a position in its group, but no queue. A
//! stream has a queue with a limit in bytes. Watchers that exceed it continue later from their
//! revision, by reading the log again. Watchers that need values from the disk wait for them
//! alone. If a value cannot be read, their stream ends with `UNAVAILABLE`.
//!
//! One revision can have events of any length. Above some megabytes, queues hold only references to
//! their versions, and each stream loads and encodes them while its client reads.
//!
//! # Differences from etcd
//!
//! - One response contains the events of several revisions if they were executed together, or soon
//!   after a change that hundreds of clients watch.
//! - A progress request that arrives while a watcher is behind is answered once no watcher is
//!   behind. etcd drops it, and the client must ask again.
//! - If a watch ended because of a compaction, and the client has not closed it yet, the other
//!   watches of its stream still get progress notifications.
//! - The header of an events response has a revision up to which the watcher has received
//!   everything. In etcd, this revision may be too high for a watcher that is behind.
//! - Streams end as soon as the member stops.

mod answers;
mod arena;
mod changes;
mod hub;
mod index;
mod interest;
mod intervals;
mod outgoing;
mod shard;
mod sharing;

use std::fmt;
use std::sync::Arc;

use etcd_api::Refusal;
use etcd_api::etcdserverpb::watch_server::{Watch, WatchServer};
use etcd_api::etcdserverpb::{WatchCreateRequest, WatchRequest};
use tonic::{Request, Response, Status, Streaming};
use transport::Replies;

use crate::admission::{Admission, Learner, WhileServing};
use crate::authentication::Sender;
use crate::call::Method;
use crate::counters::Metrics;
use crate::{ANSWER_BYTES_MAX, Limits};
use answers::Answers;
use shard::Shard;

pub(crate) use changes::Changes;

/// Sends changes of keys to the clients of one shard.
#[derive(Clone)]
pub(crate) struct WatchService {
    admission: Admission,
    method: Method,
    shard: Arc<Shard>,
}

impl WatchService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(
        admission: Admission,
        limits: Limits,
        metrics: &Arc<Metrics>,
    ) -> WatchService {
        let shard = Arc::new(Shard::new(admission.clone(), limits, Arc::clone(metrics)));
        metrics.watch.follow(Arc::<Shard>::downgrade(&shard));
        let method = Method::new(metrics, "etcdserverpb.Watch", "Watch");
        WatchService { admission, method, shard }
    }

    /// Wraps the service for [`Routes`](transport::Routes).
    pub(crate) fn into_server(self, request_bytes_max: usize) -> WatchServer<WatchService> {
        WatchServer::new(self)
            .max_decoding_message_size(request_bytes_max)
            .max_encoding_message_size(ANSWER_BYTES_MAX)
    }

    /// Watches keys on behalf of another service of this shard.
    pub(crate) fn changes(
        &self,
        keys: &WatchCreateRequest,
        sender: Sender,
    ) -> Result<Changes, Refusal> {
        Changes::open(&self.shard, keys, sender)
    }

    async fn open(
        &self,
        request: Request<Streaming<WatchRequest>>,
    ) -> Result<WhileServing<Answers>, Status> {
        let sender = Sender::of(&request);
        self.admission.admit(request.metadata(), Learner::Refuses).await?;
        let published = self.admission.own_state().await?;
        let sender = self.admission.authenticator().prove(&published.auth, sender);
        self.admission.note_sender(&published.auth, &sender);
        let (metadata, _, requests) = request.into_parts();
        let answers = Answers::open(&self.shard, sender, requests, self.method.clone())?;
        Ok(self.admission.while_serving(&metadata, answers))
    }
}

#[tonic::async_trait]
impl Watch for WatchService {
    type WatchStream = Replies;

    async fn watch(
        &self,
        request: Request<Streaming<WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        Ok(Replies::response(self.method.stream(self.open(request)).await?.into_inner()))
    }
}

impl fmt::Debug for WatchService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WatchService").field("method", &self.method).finish_non_exhaustive()
    }
}
