//! Opens a watch.

use anyhow::Result;
use client::Channel;
use etcd_api::etcdserverpb::watch_client::WatchClient;
use etcd_api::etcdserverpb::watch_request::RequestUnion;
use etcd_api::etcdserverpb::{
    WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
};
use http::Uri;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::Client;
use super::retry::Effect;

/// A watch on one member.
pub(crate) struct Stream {
    pub(crate) connection: (Channel, Uri),
    requests: mpsc::Sender<WatchRequest>,
    pub(crate) responses: Streaming<WatchResponse>,
}

impl Stream {
    pub(crate) fn ask_for_progress(&self) {
        let request_union = Some(RequestUnion::ProgressRequest(WatchProgressRequest {}));
        // A full queue holds such a request already, and the responses report a closed stream.
        drop(self.requests.try_send(WatchRequest { request_union }));
    }
}

pub(crate) async fn open(client: &mut Client, request: &WatchCreateRequest) -> Result<Stream> {
    let send = async |channel: Channel, origin: Uri| {
        let (requests, queue) = mpsc::channel(2);
        let request_union = Some(RequestUnion::CreateRequest(request.clone()));
        requests.try_send(WatchRequest { request_union }).expect("the queue is new");
        let mut service = WatchClient::with_origin(channel.clone(), origin.clone())
            .max_decoding_message_size(usize::MAX);
        let responses = service.watch(Effect::Read.request(ReceiverStream::new(queue))).await?;
        Ok(Stream { connection: (channel, origin), requests, responses: responses.into_inner() })
    };
    client.call(Effect::Read, send).await
}
