//! Serves one client connection from beginning to end.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tls::{Identity, ReadAhead, ServerTls, handshake_failure};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::counters::ClientMetrics;
use crate::dispatch::Dispatch;
use crate::driver::{DriverError, drive};
use crate::http1::Exchange;
use crate::limit::Limit;
use crate::listener::{Address, Security, Serves};
use crate::memory::Charge;
use crate::opening::{Opening, recognize};
use crate::options::Options;
use crate::pages::{Channel, Pages};
use crate::peer::{Peer, Remote};
use crate::refusals::Refusals;
use crate::routes::Routes;
use crate::slices::give_way;
use crate::socket::{Counted, DetachedSocket, Prefixed, Socket};
use crate::spans::Spans;

/// The phases of a server's shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The server accepts connections and calls.
    Serving,
    /// The server accepts no more calls, and finishes those in progress.
    Closing,
    /// The server drops all remaining connections.
    Closed,
}

/// Number of connections beyond the limit that addresses for HTTP pages accept, so that probes and
/// metrics are answered while clients use all others.
pub(crate) const MONITORING_CONNECTIONS: usize = 32;

/// The memory of a connection until its protocol is known, in bytes. Most is for a TLS handshake.
pub(crate) const OPENING_BYTES: usize = 16 << 10;

/// The memory of an idle connection with HTTP/2 and without TLS, in bytes.
const IDLE_BYTES: usize = 8 << 10;

/// Maximum number of headers in a request over HTTP/1.
const HTTP1_HEADERS_MAX: usize = 1000;

/// The memory that TLS adds to a connection, and that of hyper's buffers for HTTP/1, in bytes.
const TLS_BYTES: usize = 8 << 10;
const HTTP1_BYTES: usize = 32 << 10;

/// The memory of a call over WebSocket, in bytes.
const WEBSOCKET_BYTES: usize = 8 << 10;

/// State shared by the connections of one listener on one shard.
pub(crate) struct Common {
    pub(crate) security: Security,
    pub(crate) serves: Serves,
    pub(crate) tls: Option<Arc<ServerTls>>,
    pub(crate) routes: Arc<Routes>,
    pub(crate) pages: Arc<Pages>,
    pub(crate) metrics: Arc<ClientMetrics>,
    pub(crate) options: Options,
    pub(crate) phase: watch::Receiver<Phase>,
    pub(crate) spans: Option<Arc<Spans>>,
    /// The address of the listener.
    pub(crate) at: Address,
    pub(crate) refusals: Arc<Refusals>,
}

/// The stream below HTTP.
type Stream = Prefixed<Layer>;

/// A client's socket, with metrics.
type Client = Counted<Socket>;

/// The stream below the opening bytes: plaintext or TLS.
enum Layer {
    Plain(Prefixed<Client>),
    Tls(Box<TlsStream<ReadAhead<Prefixed<Client>>>>),
}

/// A connection whose protocol is known.
struct Opened {
    stream: Stream,
    protocol: Protocol,
    channel: Channel,
    identity: Option<Identity>,
}

impl Opened {
    /// Returns its memory while it is idle, in bytes.
    fn bytes(&self) -> usize {
        let tls = if let Channel::Tls = self.channel { TLS_BYTES } else { 0 };
        let http = if let Protocol::Http1 = self.protocol { HTTP1_BYTES } else { 0 };
        IDLE_BYTES + tls + http
    }
}

#[derive(Clone, Copy)]
enum Protocol {
    Http1,
    Http2,
}

/// Why a connection ended, unless one side closed it regularly.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectionError {
    /// The client did not complete its opening in time.
    #[error("the client did not complete its handshake within {0:?}")]
    Silent(std::time::Duration),
    /// The client speaks TLS to a plaintext address.
    #[error("the client speaks TLS to an address that accepts plaintext only")]
    TlsOnPlain,
    /// The client speaks plaintext to a TLS address.
    #[error("the client speaks plaintext to an address that accepts TLS only")]
    PlainOnTls,
    /// The TLS handshake failed.
    #[error("{}", handshake_failure(.0))]
    Handshake(io::Error),
    /// Other clients need its memory.
    #[error(
        "memory is short, and this connection was idle or used the most memory: raise the \
             memory limit"
    )]
    NoMemory,
    /// The client does not read its answers.
    #[error("the client has stopped reading large answers")]
    Stalled,
    /// The connection broke.
    #[error("connection broke")]
    Io(#[from] io::Error),
    /// An error of HTTP/1.
    #[error("HTTP/1 error")]
    Http1(#[from] hyper::Error),
    /// An error of HTTP/2.
    #[error(transparent)]
    Http2(#[from] DriverError),
}

impl ConnectionError {
    /// Returns whether the client and the server could not agree on TLS or on HTTP/2, or the
    /// server had no memory for it.
    pub(crate) fn is_refusal(&self) -> bool {
        match self {
            ConnectionError::TlsOnPlain
            | ConnectionError::PlainOnTls
            | ConnectionError::Handshake(_)
            | ConnectionError::NoMemory
            | ConnectionError::Http2(DriverError::Protocol(_)) => true,
            ConnectionError::Silent(_)
            | ConnectionError::Stalled
            | ConnectionError::Io(_)
            | ConnectionError::Http1(_)
            | ConnectionError::Http2(DriverError::Silent | DriverError::Io(_)) => false,
        }
    }
}

/// Serves a connection until it ends, on the current runtime.
pub(crate) async fn serve(
    socket: DetachedSocket,
    remote: Remote,
    mut charge: Charge,
    common: &Common,
) -> Result<(), ConnectionError> {
    let mut phase = common.phase.clone();
    let account = Arc::clone(charge.account());
    let _registration = account.register();
    let serving = async {
        let limit = common.options.opening_timeout;
        let client = Counted::new(socket.attach()?, Arc::clone(&common.metrics), account.clone());
        // The boxes keep handshakes and HTTP/1 out of the memory of an idle gRPC connection.
        let opened = tokio::select! {
            opened = timeout(limit, Box::pin(open(client, common))) => opened,
            // A client that has not sent a request yet does not delay the shutdown.
            () = closing(common.phase.clone()) => return Ok(()),
        };
        let Some(opened) = opened.map_err(|_| ConnectionError::Silent(limit))?? else {
            return Ok(());
        };
        charge.force(opened.bytes());
        let peer = Arc::new(Peer::new(remote, opened.identity));
        let dispatch = Dispatch {
            routes: Arc::clone(&common.routes),
            pages: Arc::clone(&common.pages),
            serves: common.serves,
            channel: opened.channel,
            peer,
            account: account.clone(),
            message_bytes_max: common.options.message_bytes_max,
            session: None,
            gateway: common.options.gateway,
            spans: common.spans.clone(),
        };
        match opened.protocol {
            Protocol::Http2 => {
                let closing = ending(common, Arc::clone(&dispatch.peer));
                Ok(drive(opened.stream, dispatch, &common.options, closing).await?)
            }
            Protocol::Http1 => Box::pin(http1(opened.stream, dispatch, common)).await,
        }
    };
    // A shutdown waits for this connection only until its deadline.
    tokio::select! {
        biased;
        result = serving => result,
        _ = phase.wait_for(|phase| *phase == Phase::Closed) => Ok(()),
        limit = Box::pin(account.closed()) => {
            limit.count();
            let has_stalled = limit == Limit::SlowClient;
            Err(if has_stalled { ConnectionError::Stalled } else { ConnectionError::NoMemory })
        }
    }
}

/// Finds out the client's protocol, after the TLS handshake if there is one. `None` if the client
/// disconnected.
async fn open(socket: Client, common: &Common) -> Result<Option<Opened>, ConnectionError> {
    let Some((opening, mut socket)) = recognize(socket).await? else { return Ok(None) };
    let protocol = match opening {
        Opening::Tls => return secure(socket, common).await,
        Opening::Http1 => Protocol::Http1,
        Opening::Http2 => Protocol::Http2,
    };
    if common.security == Security::Tls {
        if let Protocol::Http1 = protocol {
            explain_tls(&mut socket).await?;
        }
        return Err(ConnectionError::PlainOnTls);
    }
    let stream = Prefixed::new(&[], Layer::Plain(socket));
    Ok(Some(Opened { stream, protocol, channel: Channel::Plain, identity: None }))
}

/// Answers a client that speaks HTTP/1 without TLS, with the text of Go's server.
async fn explain_tls(socket: &mut Prefixed<Client>) -> io::Result<()> {
    use tokio::io::AsyncWriteExt;
    let text = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";
    socket.write_all(text.as_bytes()).await?;
    socket.shutdown().await
}

async fn secure(
    socket: Prefixed<Client>,
    common: &Common,
) -> Result<Option<Opened>, ConnectionError> {
    let tls = match (common.security, &common.tls) {
        (Security::Tls | Security::Either, Some(tls)) => tls,
        (Security::Plain, _) | (_, None) => return Err(ConnectionError::TlsOnPlain),
    };
    // The server's signature takes up to milliseconds.
    give_way().await;
    let acceptor = TlsAcceptor::from(tls.config());
    let accepted = acceptor.accept(ReadAhead::new(socket)).await;
    let stream = accepted.map_err(ConnectionError::Handshake)?;
    let (_, session) = stream.get_ref();
    let identity = session.peer_certificates().and_then(|chain| Identity::of(chain.first()?));
    let agreed = match session.alpn_protocol() {
        Some(b"h2") => Some(Protocol::Http2),
        Some(_) => Some(Protocol::Http1),
        None => None,
    };
    let layer = Layer::Tls(Box::new(stream));
    let channel = Channel::Tls;
    if let Some(protocol) = agreed {
        let stream = Prefixed::new(&[], layer);
        return Ok(Some(Opened { stream, protocol, channel, identity }));
    }
    let Some((opening, stream)) = recognize(layer).await? else { return Ok(None) };
    let protocol = match opening {
        Opening::Http2 => Protocol::Http2,
        Opening::Http1 | Opening::Tls => Protocol::Http1,
    };
    Ok(Some(Opened { stream, protocol, channel, identity }))
}

async fn http1(stream: Stream, dispatch: Dispatch, common: &Common) -> Result<(), ConnectionError> {
    let mut builder = http1::Builder::new();
    builder.header_read_timeout(None);
    // Otherwise hyper copies an answer into its own buffer, where it is no longer counted.
    builder.writev(true).max_headers(HTTP1_HEADERS_MAX);
    let session = Arc::default();
    let dispatch = Dispatch { session: Some(Arc::clone(&session)), ..dispatch };
    let exchange = Exchange::default();
    let stream = exchange.timed(stream, dispatch.account.clone(), common.options.opening_timeout);
    let service = service_fn(|request: http::Request<Incoming>| {
        exchange.on_request(request.uri().path());
        dispatch.answer(request.map(tonic::body::Body::new))
    });
    let connection = builder.serve_connection(TokioIo::new(stream), service).with_upgrades();
    let mut connection = std::pin::pin!(connection);
    tokio::select! {
        result = connection.as_mut() => result?,
        () = ending(common, Arc::clone(&dispatch.peer)) => {
            connection.as_mut().graceful_shutdown();
            return Ok(connection.await?);
        }
    }
    let session = session.lock().take();
    if let Some(session) = session {
        exchange.on_upgraded();
        let _call = dispatch.account.count(crate::memory::Use::Call, WEBSOCKET_BYTES);
        session.await;
    }
    Ok(())
}

/// Waits until a client should leave.
async fn ending(common: &Common, peer: Arc<Peer>) {
    tokio::select! {
        () = closing(common.phase.clone()) => {}
        () = peer.reconnect.notified() => {}
    }
}

/// Waits until the server starts to close.
async fn closing(mut phase: watch::Receiver<Phase>) {
    // An error means that the server was dropped, so it has closed too.
    let _ = phase.wait_for(|phase| *phase != Phase::Serving).await;
}

impl AsyncRead for Layer {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Layer::Plain(stream) => Pin::new(stream).poll_read(cx, buffer),
            Layer::Tls(stream) => Pin::new(stream.as_mut()).poll_read(cx, buffer),
        }
    }
}

impl AsyncWrite for Layer {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Layer::Plain(stream) => Pin::new(stream).poll_write(cx, bytes),
            Layer::Tls(stream) => Pin::new(stream.as_mut()).poll_write(cx, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Layer::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Layer::Tls(stream) => Pin::new(stream.as_mut()).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Layer::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Layer::Tls(stream) => Pin::new(stream.as_mut()).poll_shutdown(cx),
        }
    }
}
