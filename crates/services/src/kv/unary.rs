//! The four frequent methods, which are called through tonic or straight from a connection.

use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use etcd_api::{decode, etcdserverpb as api};
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};
use transport::{Reply, Routes, UnaryRequest};

use super::KvService;
use crate::authentication::Sender;
use crate::call::Metadata;
use crate::counters::{RequestKind, Timed};

/// A request without its message.
pub(super) struct Origin<M> {
    pub(super) sender: Sender,
    pub(super) metadata: M,
}

impl Origin<MetadataMap> {
    pub(super) fn split<T>(request: Request<T>) -> (Origin<MetadataMap>, T) {
        let sender = Sender::of(&request);
        let (metadata, _, message) = request.into_parts();
        (Origin { sender, metadata }, message)
    }
}

fn split(mut request: UnaryRequest) -> (Origin<UnaryRequest>, Bytes) {
    let message = std::mem::take(&mut request.message);
    (Origin { sender: Sender::of_unary(&request), metadata: request }, message)
}

impl KvService {
    /// Adds the forms of the methods that need no tonic.
    pub(crate) fn add_unary(self: &Arc<Self>, routes: Routes) -> Routes {
        routes
            .add_unary("/etcdserverpb.KV/Range", self, |kv, request| async move {
                let (origin, message) = split(request);
                kv.serve_range(&origin, decode(message)?).await
            })
            .add_unary("/etcdserverpb.KV/Txn", self, |kv, request| async move {
                let (origin, message) = split(request);
                kv.serve_txn(&origin, message).await
            })
            .add_unary("/etcdserverpb.KV/Put", self, |kv, request| async move {
                let (origin, message) = split(request);
                kv.serve_put(&origin, decode(message)?).await
            })
            .add_unary("/etcdserverpb.KV/DeleteRange", self, |kv, request| async move {
                let (origin, message) = split(request);
                kv.serve_delete(&origin, decode(message)?).await
            })
    }

    fn time(&self, kind: RequestKind, key: &Bytes, range_end: &Bytes) -> Timed<'_> {
        self.metrics.requests.time(kind, Instant::now()).of_keys(key, range_end)
    }

    pub(super) async fn serve_range(
        &self,
        origin: &Origin<impl Metadata>,
        request: api::RangeRequest,
    ) -> Result<Reply, Status> {
        let timed = self.time(RequestKind::Range, &request.key, &request.range_end);
        let work = pin!(self.read(origin, request));
        self.methods.range.answer_timed(timed, work).await.map(Response::into_inner)
    }

    pub(super) async fn serve_put(
        &self,
        origin: &Origin<impl Metadata>,
        request: api::PutRequest,
    ) -> Result<Reply, Status> {
        let timed = self.metrics.requests.time(RequestKind::Put, Instant::now());
        let timed = timed.of_written(&request.key);
        let work = pin!(self.put_key(origin, request));
        self.methods.put.answer_timed(timed, work).await.map(Response::into_inner)
    }

    pub(super) async fn serve_delete(
        &self,
        origin: &Origin<impl Metadata>,
        request: api::DeleteRangeRequest,
    ) -> Result<Reply, Status> {
        let timed = self.time(RequestKind::DeleteRange, &request.key, &request.range_end);
        let work = pin!(self.delete_keys(origin, request));
        self.methods.delete_range.answer_timed(timed, work).await.map(Response::into_inner)
    }

    pub(super) async fn serve_txn(
        &self,
        origin: &Origin<impl Metadata>,
        request: Bytes,
    ) -> Result<Reply, Status> {
        let work = pin!(self.transact(origin, request));
        self.methods.txn.answer(work).await.map(Response::into_inner)
    }
}
