//! The gateway over WebSocket (RFC 6455), as in etcd: each message of the client is a JSON
//! document, and each line of the response is a message. A browser cannot set headers, so it sends
//! its token as the subprotocols `Bearer, TOKEN`.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use http::header::{
    AUTHORIZATION, CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL,
    SEC_WEBSOCKET_VERSION, UPGRADE,
};
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode};
use http_body::{Body as _, Frame};
use http_body_util::{BodyExt, StreamBody};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::Frame as Fragment;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};
use tonic::Status;
use tonic::body::Body;

use super::methods::{self, Shape};
use super::{Gateway, Pending, errors};
use crate::arrival::Arrival;
use crate::memory::{Account, Charge, Use};
use crate::request::take_held;

/// Size of the buffer for reading, in bytes.
const BUFFER_BYTES: usize = 4096;

/// Maximum length of a frame that is sent, in bytes. The buffer for writing never shrinks.
const FRAGMENT_BYTES_MAX: usize = 16 << 10;

/// What a connection does after its upgrade.
pub(crate) type Session = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Returns whether a request asks for a WebSocket.
pub(crate) fn is_wanted(headers: &HeaderMap) -> bool {
    headers.get(UPGRADE).is_some_and(|name| name.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

impl Gateway {
    /// Answers a request for a WebSocket. Also returns its session, unless it is refused.
    pub(crate) fn upgrade(
        self,
        mut request: Request<Body>,
        account: Arc<Account>,
        call: impl FnOnce(Request<Body>) -> Pending + Send + 'static,
    ) -> (Response<Body>, Option<Session>) {
        *request.method_mut() = http::Method::POST;
        let method = methods::find(request.method(), request.uri().path());
        let accepted =
            method.and_then(|method| Ok((method.requests, accept(request.headers_mut())?)));
        let (requests, response) = match accepted {
            Ok(accepted) => accepted,
            Err(status) => return (errors::response(&status, Shape::One), None),
        };
        let upgrade = hyper::upgrade::on(&mut request);
        let session = async move {
            let Ok(stream) = upgrade.await else { return };
            let (sender, mut documents) = mpsc::channel(1);
            let documents = futures_util::stream::poll_fn(move |cx| documents.poll_recv(cx));
            let frames = documents.map(|text| Ok::<_, Status>(Frame::data(text)));
            let request = request.map(|_| Body::new(StreamBody::new(frames)));
            let response = self.answer(request, &account, call);
            self.relay(TokioIo::new(stream), &account, (sender, requests), response).await;
        };
        (response, Some(Box::pin(session)))
    }

    /// Passes messages in both directions, until the client or the call ends.
    async fn relay(
        self,
        stream: impl AsyncRead + AsyncWrite + Unpin,
        account: &Arc<Account>,
        (documents, requests): (mpsc::Sender<Bytes>, Shape),
        mut response: Pending,
    ) {
        let is_between = Arc::new(AtomicBool::new(true));
        let kept = account.charge(Use::Connection);
        let stream = Metered {
            stream,
            kept,
            arrival: Arrival::new(account),
            is_between: is_between.clone(),
        };
        let config = WebSocketConfig::default()
            .read_buffer_size(BUFFER_BYTES)
            .max_frame_size(Some(self.document_bytes_max))
            .max_message_size(Some(self.document_bytes_max));
        let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
        let (mut sink, mut messages) = socket.split();
        let reading = async {
            let mut documents = Some(documents);
            while let Some(Ok(message)) = messages.next().await {
                is_between.store(true, Ordering::Relaxed);
                if let (Message::Text(_) | Message::Binary(_), Some(open)) = (&message, &documents)
                {
                    let is_taken = open.send(message.into_data()).await.is_ok();
                    documents = documents.filter(|_| is_taken && requests == Shape::Stream);
                }
            }
        };
        let writing = async {
            let mut held = None;
            let answered = |cx: &mut Context<'_>| {
                let polled = response.as_mut().poll(cx);
                held = take_held().or(held.take()).filter(|_| polled.is_pending());
                polled
            };
            let mut lines = pin!(std::future::poll_fn(answered).await.into_body());
            let mut kind = Data::Text;
            while let Some(Ok(Ok(chunk))) =
                lines.frame().await.map(|frame| frame.map(Frame::into_data))
            {
                let _unread = account.count(Use::Answer, chunk.len());
                // A long line has many chunks, which become the fragments of one message.
                let line = chunk.strip_suffix(b"\n");
                let is_last = line.is_some() || lines.is_end_stream();
                let mut text = chunk.slice(..line.map_or(chunk.len(), <[u8]>::len));
                while FRAGMENT_BYTES_MAX < text.len() {
                    let kind = OpCode::Data(std::mem::replace(&mut kind, Data::Continue));
                    let fragment =
                        Fragment::message(text.split_to(FRAGMENT_BYTES_MAX), kind, false);
                    sink.send(Message::Frame(fragment)).await?;
                }
                let fragment = Fragment::message(text, OpCode::Data(kind), is_last);
                sink.send(Message::Frame(fragment)).await?;
                kind = if is_last { Data::Text } else { Data::Continue };
            }
            Ok::<(), Error>(())
        };
        tokio::select! {
            () = reading => {}
            _ = writing => {}
        }
        // The client may be gone.
        drop(tokio::time::timeout(crate::memory::STALL_TIMEOUT, sink.close()).await);
    }
}

/// Returns the answer to a handshake, and moves a token from the subprotocols to its usual header.
fn accept(headers: &mut HeaderMap) -> Result<Response<Body>, Status> {
    let has_version = headers.get(SEC_WEBSOCKET_VERSION).is_some_and(|version| version == "13");
    let key = headers.get(SEC_WEBSOCKET_KEY).filter(|_| has_version).ok_or_else(|| {
        Status::invalid_argument(
            "a WebSocket needs Sec-WebSocket-Key and Sec-WebSocket-Version: 13",
        )
    })?;
    let mut response = Response::builder()
        .status(StatusCode::SWITCHING_PROTOCOLS)
        .header(CONNECTION, "Upgrade")
        .header(UPGRADE, "websocket")
        .header(SEC_WEBSOCKET_ACCEPT, derive_accept_key(key.as_bytes()));
    let protocols = headers.get(SEC_WEBSOCKET_PROTOCOL).map(HeaderValue::as_bytes);
    let token = protocols.and_then(|protocols| protocols.strip_prefix(b"Bearer,"));
    if let Some(token) = token.and_then(|token| HeaderValue::from_bytes(token.trim_ascii()).ok()) {
        headers.insert(AUTHORIZATION, token);
        response = response.header(SEC_WEBSOCKET_PROTOCOL, "Bearer");
    }
    Ok(response.body(Body::empty()).expect("the headers are valid"))
}

/// A connection whose incomplete messages are counted, and may not stall.
struct Metered<S> {
    stream: S,
    arrival: Arrival,
    /// Counts the buffer for reading, which keeps the size of the longest message.
    kept: Charge,
    /// Whether a message has ended since the last bytes arrived.
    is_between: Arc<AtomicBool>,
}

impl<S: AsyncRead + Unpin> AsyncRead for Metered<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (me, before) = (self.get_mut(), buffer.filled().len());
        let is_between = me.is_between.load(Ordering::Relaxed);
        if is_between {
            me.arrival.restart();
        }
        match Pin::new(&mut me.stream).poll_read(cx, buffer)? {
            Poll::Pending if is_between => Poll::Pending,
            Poll::Pending => {
                me.arrival.poll_stalled(cx).map(|status| Err(io::Error::other(status)))
            }
            Poll::Ready(()) => {
                me.is_between.store(false, Ordering::Relaxed);
                me.arrival.on_data(buffer.filled().len() - before).map_err(io::Error::other)?;
                let kept = me.kept.raise_to(me.arrival.charge.bytes().saturating_sub(BUFFER_BYTES));
                Poll::Ready(kept.map_err(|_| io::ErrorKind::OutOfMemory.into()))
            }
        }
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Metered<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}
