//! Reading and writing keys.
//!
//! The future of each call is allocated and copied, and is as large as its largest branch. So rare
//! branches are boxed, and work is pinned before it is passed on, which would copy it.

mod fetch;
mod forward;
mod pages;
mod read;
mod unary;

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use etcd_api::etcdserverpb::kv_server::Kv;
use etcd_api::{Encoded, Undecoded, etcdserverpb as api};
use member::{Capability, Reuse, refused};
use prost::Message;
use read::PageStream;
use replica::Published;
use store::{Caller, Command, DeletedRange, Response as Executed, TXN_DEPTH_FIRST_RELEASE, Txn};
use tonic::{Request, Response, Status};
use transport::{Account, Charge, Reply, UNRESERVED_BYTES_MAX, Use};

use self::unary::Origin;
use crate::Limits;
use crate::admission::{Admission, Learner, unexpected};
use crate::answer::{self, ListMemory};
use crate::audit;
use crate::authentication::Sender;
use crate::call::{Counted, Metadata, Method};
use crate::convert::{self, TxnLimits, TxnRequest, delete_range_answer, put_answer, txn_answer};
use crate::counters::{Metrics, RequestKind};

const NAME: &str = "etcdserverpb.KV";

/// Maximum length of a transaction that is decoded on the connection's own thread, in bytes. It can
/// have an operation in every few bytes.
const DECODED_HERE_BYTES_MAX: usize = 64 << 10;

/// Reads and writes keys.
#[derive(Clone, Debug)]
pub(crate) struct KvService {
    admission: Admission,
    limits: Limits,
    metrics: Arc<Metrics>,
    methods: Methods,
}

impl KvService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(admission: Admission, limits: Limits, metrics: Arc<Metrics>) -> KvService {
        let methods = Methods::new(&metrics);
        KvService { admission, limits, metrics, methods }
    }

    async fn put_key(
        &self,
        Origin { sender, metadata }: &Origin<impl Metadata>,
        request: api::PutRequest,
    ) -> Result<Reply, Status> {
        self.admission.admit(metadata, Learner::Refuses).await?;
        audit::note_key(&request.key);
        if let Some(mirror) = self.admission.forwarder()
            && let Some(done) = Box::pin(forward::put(mirror, sender, &request)).await?
        {
            return Ok(done);
        }
        let len = request.encoded_len();
        let put = convert::put(request);
        store::check_put(&put).map_err(refused)?;
        self.admission.check_size(len)?;
        let done = self.admission.propose(sender, Command::Put(put)).await?;
        let header = self.admission.header_of(&done);
        let Executed::Put(previous) = done.applied.result.map_err(refused)? else { unexpected() };
        let parts = move || Ok(put_answer(header, previous));
        answer::make(self.admission.handle(), ListMemory::NONE, (1, Reuse::Unlikely), parts).await
    }

    async fn delete_keys(
        &self,
        Origin { sender, metadata }: &Origin<impl Metadata>,
        request: api::DeleteRangeRequest,
    ) -> Result<Reply, Status> {
        self.admission.admit(metadata, Learner::Refuses).await?;
        audit::note_range(&request.key, &request.range_end);
        if let Some(mirror) = self.admission.forwarder()
            && let Some(done) = Box::pin(forward::delete_range(mirror, sender, &request)).await?
        {
            return Ok(done);
        }
        let len = request.encoded_len();
        let delete = convert::delete_range(request);
        store::check_delete_range(&delete).map_err(refused)?;
        self.admission.check_size(len)?;
        let listed = answer::previous_bytes(&self.admission.handle().published().view, &delete);
        let memory = ListMemory::reserve(listed).await?;
        let done = self.admission.propose(sender, Command::DeleteRange(delete)).await?;
        let header = self.admission.header_of(&done);
        let Executed::DeleteRange(answer) = done.applied.result.map_err(refused)? else {
            unexpected()
        };
        let DeletedRange { deleted, previous } = answer;
        let previous_len = previous.len();
        let parts = move || Ok(delete_range_answer(header, deleted.cast_unsigned(), previous));
        answer::make(self.admission.handle(), memory, (previous_len, Reuse::Unlikely), parts).await
    }

    async fn transact(
        &self,
        Origin { sender, metadata }: &Origin<impl Metadata>,
        request: Bytes,
    ) -> Result<Reply, Status> {
        let begun = Instant::now();
        let published = self.admission.admit(metadata, Learner::Refuses).await?;
        let len = request.len();
        let forwarded = self.admission.forwarder().map(|mirror| (mirror, request.clone()));
        let limits = TxnLimits {
            operations: self.limits.txn_operations_max,
            bytes: self.admission.handle().bulk().plan().lists,
        };
        let TxnRequest { txn, is_serializable } = match len {
            ..=DECODED_HERE_BYTES_MAX => convert::txn(request, limits)?,
            _ => Box::pin(decode_long(request, limits)).await?,
        };
        let _memory = count_decoded(&txn)?;
        audit::note_txn(&txn);
        let consistency = Consistency::of(is_serializable);
        store::check_txn(&txn, self.limits.txn_operations_max).map_err(refused)?;
        let listed = answer::check_lists(&published.view, &txn, self.admission.handle())?;
        let kind = if txn.is_read_only() { RequestKind::ReadonlyTxn } else { RequestKind::Txn };
        let mut timed = self.metrics.requests.time(kind, begun);
        if let Some(key) = audit::first_key(&txn) {
            timed = timed.of_written(key);
        }
        let result = if kind == RequestKind::ReadonlyTxn {
            self.read_txn(sender, published, consistency, (txn, listed)).await
        } else {
            // Otherwise it would keep old tree nodes until they have left the processor's cache.
            drop(published);
            let done = match forwarded {
                Some((mirror, request)) => Box::pin(forward::txn(mirror, sender, &request)).await,
                None => Ok(None),
            };
            match done {
                Ok(Some(done)) => Ok(done),
                Ok(None) => self.write_txn(sender, (len, listed), txn).await,
                Err(status) => Err(status),
            }
        };
        timed.end(&result);
        result
    }

    async fn read_txn(
        &self,
        sender: &Sender,
        published: Arc<Published>,
        consistency: Consistency,
        (txn, listed): (Txn, usize),
    ) -> Result<Reply, Status> {
        let lists = answer::any_range(&txn, &mut |range| !range.range_end.is_empty());
        let (published, memory) = self.state(published, consistency, listed).await?;
        let caller = self.admission.caller(&published.auth, sender)?;
        let caller = caller.as_ref().map(Caller::as_ref);
        published.auth.check_read_txn(caller, &txn).map_err(refused)?;
        let header = self.admission.header(&published);
        if lists {
            // The state is newer than the one that was checked.
            answer::check_lists(&published.view, &txn, self.admission.handle())?;
        }
        let effort = answer::txn_effort(&published.view, &txn);
        let reuse = answer::txn_reuse(&txn);
        if published.view.may_be_cold() && txn.needs_cold_values(&published.view) {
            return Box::pin(self.read_cold_txn(published, memory, txn, effort)).await;
        }
        let parts = move || {
            let response = store::read_txn(&published.view, &txn).map_err(refused)?;
            Ok(txn_answer(header, response))
        };
        answer::make(self.admission.handle(), memory, (effort, reuse), parts).await
    }

    /// Executes a read-only transaction that compares or sorts values that may be cold.
    async fn read_cold_txn(
        &self,
        published: Arc<Published>,
        memory: ListMemory,
        txn: Txn,
        effort: usize,
    ) -> Result<Reply, Status> {
        let (handle, header) = (self.admission.handle(), self.admission.header(&published));
        let reuse = answer::txn_reuse(&txn);
        let sorts =
            answer::any_range(&txn, &mut |range| answer::sorts_cold(&published.view, range));
        let work = move || {
            let response = store::read_txn(&published.view, &txn).map_err(refused)?;
            Ok::<_, Status>(txn_answer(header, response))
        };
        if sorts || answer::VERSIONS_AT_ONCE < effort {
            return answer::make_offloaded(handle, memory, reuse, work).await;
        }
        let parts = handle.readers().run(work).await;
        answer::of_parts(handle, memory, parts.map_err(refused)??, reuse).await
    }

    async fn write_txn(
        &self,
        sender: &Sender,
        (request_len, listed): (usize, usize),
        txn: Txn,
    ) -> Result<Reply, Status> {
        self.admission.check_size(request_len)?;
        if txn.depth() > TXN_DEPTH_FIRST_RELEASE
            && !self.admission.handle().await_support(Capability::DeepTransactions).await
        {
            return Err(Status::invalid_argument(format!(
                "etcdserver: the transaction is nested more than {TXN_DEPTH_FIRST_RELEASE} deep, \
                 which requires all members to be connected and to support it, as 0.2.0 does"
            )));
        }
        let reuse = answer::txn_reuse(&txn);
        // The lists are made when the transaction is executed.
        let memory = ListMemory::reserve(listed).await?;
        let done = self.admission.propose(sender, Command::Txn(txn)).await?;
        let header = self.admission.header_of(&done);
        let Executed::Txn(response) = done.applied.result.map_err(refused)? else { unexpected() };
        let versions_len = response.versions_len();
        let parts = move || Ok(txn_answer(header, response));
        answer::make(self.admission.handle(), memory, (versions_len, reuse), parts).await
    }

    async fn compact_history(
        &self,
        request: Request<api::CompactionRequest>,
    ) -> Result<Encoded, Status> {
        let sender = Sender::of(&request);
        let admitted = self.admission.admit_admin(&sender, request.metadata(), Learner::Refuses);
        self.admission.check_write(&*admitted.await?, request.metadata())?;
        if let Some(mirror) = self.admission.forwarder()
            && let Some(done) = forward::compact(mirror, request.get_ref()).await?
        {
            return Ok(done);
        }
        let api::CompactionRequest { revision, physical } = request.into_inner();
        let done = self.admission.handle().propose(Command::Compact { revision }).await;
        let done = done.map_err(refused)?;
        let header = self.admission.header_of(&done);
        done.applied.result.map_err(refused)?;
        if physical {
            self.admission.handle().await_compaction(done.at.index).await;
        }
        Ok(Encoded::of(api::CompactionResponse { header: Some(header.message()) }))
    }
}

/// Counts the operations of a transaction, which can take forty times their encoded length.
fn count_decoded(txn: &Txn) -> Result<Option<Charge>, Status> {
    let bytes = crate::weight::decoded_bytes(txn);
    if bytes <= UNRESERVED_BYTES_MAX {
        return Ok(None);
    }
    let mut charge = Account::current().charge(Use::Request);
    charge.grow(bytes)?;
    Ok(Some(charge))
}

/// Decodes and checks a long transaction on another thread, which also frees one that is refused.
async fn decode_long(request: Bytes, limits: TxnLimits) -> Result<TxnRequest, Status> {
    let work = move || {
        let decoded = convert::txn(request, limits)?;
        store::check_txn(&decoded.txn, limits.operations).map_err(refused)?;
        Ok(decoded)
    };
    transport::offload::run(work).await
}

/// The consistency of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Consistency {
    /// Includes everything that was acknowledged before the request.
    Linearizable,
    /// The state of this member, which may be outdated.
    Serializable,
}

impl Consistency {
    fn of(serializable: bool) -> Consistency {
        if serializable { Consistency::Serializable } else { Consistency::Linearizable }
    }
}

#[derive(Clone, Debug)]
struct Methods {
    range_stream: Method,
    delete_range: Method,
    range: Method,
    put: Method,
    txn: Method,
    compact: Method,
}

impl Methods {
    fn new(metrics: &Arc<Metrics>) -> Methods {
        let method = |name| Method::new(metrics, NAME, name);
        Methods {
            range_stream: method("RangeStream"),
            delete_range: method("DeleteRange"),
            range: method("Range"),
            put: method("Put"),
            txn: method("Txn"),
            compact: method("Compact"),
        }
    }
}

#[tonic::async_trait]
impl Kv for KvService {
    type RangeStreamStream = Counted<PageStream>;

    async fn range(
        &self,
        request: Request<api::RangeRequest>,
    ) -> Result<Response<Encoded>, Status> {
        let (origin, request) = Origin::split(request);
        self.serve_range(&origin, request).await.map(Reply::into_response)
    }

    async fn range_stream(
        &self,
        request: Request<api::RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        let parts = self.methods.range_stream.stream(self.read_pages(request)).await?;
        Ok(transport::paced_stream(parts, pages::PART_BYTES_MAX))
    }

    async fn put(&self, request: Request<api::PutRequest>) -> Result<Response<Encoded>, Status> {
        let (origin, request) = Origin::split(request);
        self.serve_put(&origin, request).await.map(Reply::into_response)
    }

    async fn delete_range(
        &self,
        request: Request<api::DeleteRangeRequest>,
    ) -> Result<Response<Encoded>, Status> {
        let (origin, request) = Origin::split(request);
        self.serve_delete(&origin, request).await.map(Reply::into_response)
    }

    async fn txn(&self, request: Request<Undecoded>) -> Result<Response<Encoded>, Status> {
        let (origin, Undecoded(request)) = Origin::split(request);
        self.serve_txn(&origin, request).await.map(Reply::into_response)
    }

    async fn compact(
        &self,
        request: Request<api::CompactionRequest>,
    ) -> Result<Response<Encoded>, Status> {
        self.methods
            .compact
            .answer_kind(RequestKind::Compaction, self.compact_history(request))
            .await
    }
}
