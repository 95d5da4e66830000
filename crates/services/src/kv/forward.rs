//! Writes that a followed cluster executes. Each function returns `None` if this cluster has to
//! execute the request.

use bytes::Bytes;
use etcd_api::{Encoded, etcdserverpb as api};
use follow::{Mirror, Repeat, Upstream};
use prost::Message;
use tonic::Status;
use transport::Reply;

use crate::audit;
use crate::authentication::Sender;

pub(super) async fn put(
    mirror: &Mirror,
    sender: &Sender,
    request: &api::PutRequest,
) -> Result<Option<Reply>, Status> {
    let call = |source: Upstream| {
        let request = request.clone();
        async move { source.kv().put(request).await }
    };
    audit::note_client(sender.remote());
    let done = mirror.forward(Repeat::Never, call).await?;
    Ok(done.inspect(|it| audit::note_forwarded(it.header, None)).map(whole))
}

pub(super) async fn delete_range(
    mirror: &Mirror,
    sender: &Sender,
    request: &api::DeleteRangeRequest,
) -> Result<Option<Reply>, Status> {
    let call = |source: Upstream| {
        let request = request.clone();
        async move { source.kv().delete_range(request).await }
    };
    audit::note_client(sender.remote());
    let done = mirror.forward(Repeat::Never, call).await?;
    Ok(done.inspect(|it| audit::note_forwarded(it.header, Some(it.deleted))).map(whole))
}

pub(super) async fn txn(
    mirror: &Mirror,
    sender: &Sender,
    request: &Bytes,
) -> Result<Option<Reply>, Status> {
    let request = api::TxnRequest::decode(request.clone())
        .map_err(|error| Status::invalid_argument(format!("malformed transaction: {error}")))?;
    let call = |source: Upstream| {
        let request = request.clone();
        async move { source.kv().txn(request).await }
    };
    audit::note_client(sender.remote());
    let done = mirror.forward(Repeat::Never, call).await?;
    Ok(done.inspect(|it| audit::note_forwarded(it.header, None)).map(whole))
}

pub(super) async fn compact(
    mirror: &Mirror,
    request: &api::CompactionRequest,
) -> Result<Option<Encoded>, Status> {
    let call = |source: Upstream| {
        let request = *request;
        async move { source.kv().compact(request).await }
    };
    Ok(mirror.forward(Repeat::Never, call).await?.map(Encoded::of))
}

fn whole(answer: impl Message + 'static) -> Reply {
    Reply::Whole(Encoded::of(answer))
}
