//! A server with a stub service, and clients for it.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::kv_server::{Kv, KvServer};
use etcd_api::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, PutRequest, PutResponse, RangeRequest, RangeResponse,
};
use etcd_api::mvccpb::KeyValue;
use etcd_api::{Encoded, Undecoded};
use http::{Request, StatusCode, Uri};
use http_body_util::{BodyExt, Empty, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};
use tls::ServerTls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::body::Body;
use tonic::{Response, Status};

use crate::counters::ClientMetrics;
use crate::pages::Pages;
use crate::pages::tests::Fake;
use crate::spans::Spans;
use crate::{
    Address, Listen, Options, Peer, Piecewise, Plan, Reply, Routes, Security, Server, Serves,
    ShardId, Shards, Sharing, bind, serve,
};

/// The largest request that the stub accepts, in bytes.
pub(super) const REQUEST_BYTES_MAX: usize = 64 * 1024;

/// Length of the pieces of the stub's responses, in bytes.
pub(super) const PIECE_BYTES: usize = 64 * 1024;

/// Lets tests control the stub's calls.
pub(super) struct Stub {
    entered: Semaphore,
    released: Semaphore,
    waiting: Arc<()>,
    pieces_made: Arc<AtomicUsize>,
}

impl Stub {
    fn new() -> Stub {
        Stub {
            entered: Semaphore::new(0),
            released: Semaphore::new(0),
            waiting: Arc::new(()),
            pieces_made: Arc::default(),
        }
    }

    /// Returns how many pieces of responses have been encoded.
    pub(super) fn pieces_made(&self) -> usize {
        self.pieces_made.load(Ordering::Relaxed)
    }

    /// Returns a response with a value of `pieces_len` pieces.
    fn in_pieces(&self, pieces_len: usize) -> Piecewise {
        let value_len = pieces_len * PIECE_BYTES;
        let (mut value, mut head) = (Vec::new(), Vec::new());
        encode_key(5, WireType::LengthDelimited, &mut value);
        encode_varint(value_len as u64, &mut value);
        encode_key(2, WireType::LengthDelimited, &mut head);
        encode_varint((value.len() + value_len) as u64, &mut head);
        head.extend(value);
        let made = Arc::clone(&self.pieces_made);
        let pieces = (0..pieces_len).map(move |piece| {
            made.fetch_add(1, Ordering::Relaxed);
            (piece * PIECE_BYTES..).take(PIECE_BYTES).map(byte_at).collect()
        });
        let len = head.len() + value_len;
        let pieces = [head.into()].into_iter().chain(pieces).map(Ok);
        Piecewise::new(len, futures_util::stream::iter(pieces), std::future::pending())
    }

    /// Waits until another call of `wait` has started.
    pub(super) async fn entered(&self) {
        self.entered.acquire().await.unwrap().forget();
    }

    /// Lets one call of `wait` finish.
    pub(super) fn release(&self) {
        self.released.add_permits(1);
    }

    /// Returns how many calls of `wait` have started and neither finished nor been dropped.
    pub(super) fn waiting(&self) -> usize {
        Arc::strong_count(&self.waiting) - 1
    }

    async fn wait(&self) {
        let _waiting = Arc::clone(&self.waiting);
        self.entered.add_permits(1);
        self.released.acquire().await.unwrap().forget();
    }
}

/// The stub on one shard.
struct OnShard(Arc<Stub>, ShardId);

impl OnShard {
    /// Returns the key. Some keys have a special meaning.
    async fn read(&self, peer: &Peer, request: RangeRequest) -> Result<Reply, Status> {
        let value: Bytes = match &request.key[..] {
            b"who" => match &peer.identity {
                Some(identity) => identity.to_string().into(),
                None => peer.remote.to_string().into(),
            },
            b"shard" => {
                let thread = std::thread::current();
                format!("{} on {}", self.1.0, thread.name().unwrap_or_default()).into()
            }
            b"wait" => {
                self.0.wait().await;
                Bytes::new()
            }
            b"pieces" => {
                let pieces_len = usize::try_from(request.limit).unwrap();
                return Ok(Reply::InPieces(self.0.in_pieces(pieces_len)));
            }
            b"large" => (0..usize::try_from(request.limit).unwrap()).map(byte_at).collect(),
            _ => Bytes::new(),
        };
        let kv = KeyValue { key: request.key, value, ..KeyValue::default() };
        let answer = RangeResponse { header: None, kvs: vec![kv], more: false, count: 1 };
        Ok(Reply::Whole(Encoded::of(answer)))
    }
}

#[tonic::async_trait]
impl Kv for OnShard {
    type RangeStreamStream = ReceiverStream<Result<Encoded, Status>>;

    async fn range(
        &self,
        request: tonic::Request<RangeRequest>,
    ) -> Result<Response<Encoded>, Status> {
        let peer = request.extensions().get::<Arc<Peer>>().cloned().expect("every call has a peer");
        self.read(&peer, request.into_inner()).await.map(Reply::into_response)
    }

    async fn put(&self, _: tonic::Request<PutRequest>) -> Result<Response<Encoded>, Status> {
        Ok(Response::new(Encoded::of(PutResponse::default())))
    }

    /// Sends one response at once, and ends when it is released.
    async fn range_stream(
        &self,
        _: tonic::Request<RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        let (answers, stream) = mpsc::channel(1);
        let stub = Arc::clone(&self.0);
        tokio::spawn(async move {
            let answer = Encoded::of(RangeResponse::default());
            // Sending fails if the client has disconnected.
            let _ = answers.send(Ok(answer)).await;
            stub.wait().await;
        });
        Ok(Response::new(ReceiverStream::new(stream)))
    }

    async fn delete_range(
        &self,
        _: tonic::Request<DeleteRangeRequest>,
    ) -> Result<Response<Encoded>, Status> {
        Err(Status::unimplemented("delete_range"))
    }

    async fn txn(&self, _: tonic::Request<Undecoded>) -> Result<Response<Encoded>, Status> {
        Err(Status::unimplemented("txn"))
    }

    async fn compact(
        &self,
        _: tonic::Request<CompactionRequest>,
    ) -> Result<Response<Encoded>, Status> {
        Err(Status::unimplemented("compact"))
    }
}

/// Returns the byte of a large value at an index. Every part of the value is different.
pub(super) fn byte_at(index: usize) -> u8 {
    u8::try_from((index ^ (index >> 7) ^ (index >> 15)) & 0xff).unwrap()
}

/// A running server.
pub(super) struct Harness {
    pub(super) server: Server,
    pub(super) stub: Arc<Stub>,
    pub(super) metrics: Arc<ClientMetrics>,
}

/// The settings of a test server.
pub(super) struct Setup {
    pub(super) security: Security,
    pub(super) serves: Serves,
    pub(super) tls: Option<Arc<ServerTls>>,
    pub(super) options: Options,
    pub(super) shards: Option<Shards>,
    pub(super) at: Address,
    pub(super) spans: Option<Arc<Spans>>,
    pub(super) opened: watch::Receiver<bool>,
}

impl Default for Setup {
    fn default() -> Setup {
        Setup {
            security: Security::Plain,
            serves: Serves::All,
            tls: None,
            options: Options::default(),
            shards: None,
            at: loopback(0),
            spans: None,
            opened: watch::channel(true).1,
        }
    }
}

/// Returns a port on the loopback interface.
pub(super) fn loopback(port: u16) -> Address {
    Address::Tcp { host: "127.0.0.1".to_owned(), port }
}

impl Harness {
    /// Starts a server with one address.
    pub(super) async fn start(setup: Setup) -> Harness {
        let Setup { security, serves, tls, options, shards, at, spans, opened } = setup;
        let wish = Listen { at, security, serves, sharing: Sharing::Alone };
        let listeners = bind(&[wish]).await.unwrap();
        let stub = Arc::new(Stub::new());
        let shards = Arc::new(shards.unwrap_or_else(Shards::here));
        let routes = |id| {
            let kv = KvServer::new(OnShard(Arc::clone(&stub), id));
            let routes = Routes::new().add_service(kv.max_decoding_message_size(REQUEST_BYTES_MAX));
            let shard = Arc::new(OnShard(Arc::clone(&stub), id));
            routes.add_unary("/etcdserverpb.KV/Range", &shard, |shard, request| async move {
                shard.read(&request.peer, RangeRequest::decode(request.message).unwrap()).await
            })
        };
        let pages = Arc::new(Pages::new(Arc::new(Fake::default()), Duration::from_secs(5)));
        let metrics = Arc::<ClientMetrics>::default();
        let server = serve(Plan {
            listeners,
            shards,
            routes: &routes,
            pages,
            tls,
            metrics: Arc::clone(&metrics),
            options,
            spans,
            opened,
        });
        Harness { server, stub, metrics }
    }

    /// Starts a server without TLS.
    pub(super) async fn plain() -> Harness {
        Harness::start(Setup::default()).await
    }

    /// Starts a server with its own threads.
    pub(super) async fn sharded(count: usize) -> Harness {
        let shards = Some(Shards::spawn(count).unwrap());
        Harness::start(Setup { shards, ..Setup::default() }).await
    }

    /// Connects to the server.
    pub(super) async fn dial(&self) -> TcpStream {
        let address = self.server.addresses()[0].address.unwrap();
        let stream = TcpStream::connect(address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        stream
    }
}

/// An HTTP/2 connection to the server. Clones share it.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) kv: KvClient<Channel>,
    channel: Channel,
}

#[derive(Clone)]
pub(super) struct Channel(http2::SendRequest<Body>);

impl tower_service::Service<Request<Body>> for Channel {
    type Response = http::Response<Incoming>;
    type Error = hyper::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), hyper::Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(self.0.send_request(request))
    }
}

impl Client {
    /// Starts HTTP/2 on a stream.
    pub(super) async fn connect<S>(stream: S) -> Client
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        Client::try_connect(stream).await.unwrap()
    }

    pub(super) async fn try_connect<S>(stream: S) -> Result<Client, hyper::Error>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder.initial_stream_window_size(16 << 20).initial_connection_window_size(16 << 20);
        let (sender, connection) = builder.handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let channel = Channel(sender);
        let origin = Uri::from_static("http://localhost");
        let kv = KvClient::with_origin(channel.clone(), origin);
        Ok(Client { kv: kv.max_decoding_message_size(usize::MAX), channel })
    }

    /// Reads a key.
    pub(super) async fn range(&mut self, key: &'static str) -> Result<RangeResponse, Status> {
        let request = RangeRequest { key: key.into(), ..RangeRequest::default() };
        self.kv.range(request).await.map(Response::into_inner)
    }

    /// Sends a key and a limit, and returns the response before its body is read.
    pub(super) async fn call_raw(&self, key: &'static str, limit: i64) -> http::Response<Incoming> {
        let message = RangeRequest { key: key.into(), limit, ..RangeRequest::default() };
        let mut body = vec![0];
        body.extend(
            (0..4).rev().map(|byte| u8::try_from(message.encoded_len() >> (8 * byte)).unwrap()),
        );
        message.encode(&mut body).unwrap();
        let request = Request::post("http://localhost/etcdserverpb.KV/Range")
            .header("content-type", "application/grpc")
            .body(Body::new(Full::new(Bytes::from(body))));
        self.channel.0.clone().send_request(request.unwrap()).await.unwrap()
    }

    /// Calls the method at a path.
    pub(super) async fn call_path(&mut self, path: &'static str) -> Result<(), Status> {
        let mut grpc = tonic::client::Grpc::with_origin(
            self.channel.clone(),
            Uri::from_static("http://localhost"),
        );
        grpc.ready().await.unwrap();
        let codec = etcd_api::Codec::<RangeRequest, RangeResponse>::default();
        let request = tonic::Request::new(RangeRequest::default());
        grpc.unary(request, path.parse().unwrap(), codec).await.map(|_| ())
    }

    /// Requests a page on the same connection.
    pub(super) async fn page(&mut self, path: &str) -> (StatusCode, String) {
        let uri = format!("http://localhost{path}");
        let request = Request::get(uri).body(Body::empty()).unwrap();
        read(self.channel.0.send_request(request).await.unwrap()).await
    }
}

/// Requests a page over HTTP/1.
pub(super) async fn page<S>(stream: S, path: &str) -> (StatusCode, String)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.unwrap();
    tokio::spawn(connection);
    let request = Request::get(path).header("host", "localhost").body(Empty::<Bytes>::new());
    read(sender.send_request(request.unwrap()).await.unwrap()).await
}

async fn read(response: http::Response<Incoming>) -> (StatusCode, String) {
    let status = response.status();
    let body = response.into_body().collect().await.unwrap().to_bytes();
    (status, String::from_utf8(body.to_vec()).unwrap())
}

/// Copies data between two streams until one of them ends.
pub(super) async fn copy<A, B>(mut a: A, mut b: B)
where
    A: AsyncRead + AsyncWrite + Unpin,
    B: AsyncRead + AsyncWrite + Unpin,
{
    let _ = tokio::io::copy_bidirectional(&mut a, &mut b).await;
}
