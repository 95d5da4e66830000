//! The JSON gateway: every method of the services as a POST request below `/v3/`, for clients
//! without gRPC.
//!
//! ```text
//!  POST /v3/kv/range                                              {"header":{…},"count":"1",…}
//!  {"key":"Zm9v"}                                                            ▲
//!       │                                                                    │
//!  Documents: JSON ─► messages ─► the service's method, as for gRPC ─► Messages ─► JSON
//! ```
//!
//! The gateway calls the services of the connection's own shard. So a request has the client's
//! address and certificate, and counts in the metrics, like any other.
//!
//! Streams of responses have one line for each message, in a chunk of its own, because some clients
//! parse chunk by chunk.
//!
//! A long message is converted while the client reads it (`long`), and takes many chunks. If the
//! call fails within it, the response is aborted, because its status has been sent.
//!
//! # Differences from etcd
//!
//! - A WebSocket takes no token from a cookie, and none is opened for an origin that `--cors`
//!   lacks.
//! - Errors have the fields of etcd 3.5 too, which some clients still read.
//!
//! References: grpc-gateway's `runtime` at 2.29, protobuf's JSON mapping.

mod documents;
mod errors;
mod long;
mod messages;
mod methods;
pub(crate) mod websocket;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue, TE};
use http::{HeaderMap, Request, Response, Uri, Version};
use http_body::Frame;
use http_body_util::Full;
use tonic::Status;
use tonic::body::Body;

use self::documents::Documents;
use self::long::Conversion;
use self::messages::{Message, Messages};
use self::methods::{Method, Shape};
use crate::memory::Account;
use crate::request::HEAD_BYTES;

/// Prefix of headers that clients send as metadata of the call.
const METADATA_PREFIX: &str = "grpc-metadata-";

/// The JSON gateway (`--enable-grpc-gateway`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gateway {
    /// Maximum length of a JSON document, in bytes.
    pub document_bytes_max: usize,
}

/// A pending response.
pub(crate) type Pending = Pin<Box<dyn Future<Output = Response<Body>> + Send>>;

/// Returns whether requests with this path are for the gateway.
pub(crate) fn has(path: &str) -> bool {
    path.starts_with("/v3/") || path.starts_with("/v3beta/")
}

/// Returns the response to a request that is refused before it is looked at.
pub(crate) fn refusal(status: &Status) -> Response<Body> {
    errors::response(status, Shape::One)
}

/// Converts JSON to a request of some method, for fuzzing. Returns whether it is accepted, and
/// asserts that it then survives another conversion.
pub(crate) fn convert_twice(method: u8, text: &[u8]) -> bool {
    let input = &methods::nth(method.into()).input;
    let Ok((Some(first), _)) = documents::take(input, text.into(), false) else { return false };
    // The decoder has a limit for nesting, like the services.
    let Ok(again) = messages::convert(input, first.slice(HEAD_BYTES..)) else { return true };
    let (second, _) = documents::take(input, again[..].into(), false).expect("it is our own JSON");
    assert_eq!(second, Some(first), "the request has changed");
    true
}

impl Gateway {
    /// Answers a request. `call` calls a service like a gRPC request.
    pub(crate) fn answer(
        self,
        request: Request<Body>,
        account: &Arc<Account>,
        call: impl FnOnce(Request<Body>) -> Pending,
    ) -> Pending {
        let method = match methods::find(request.method(), request.uri().path()) {
            Ok(method) => method,
            Err(refusal) => {
                return Box::pin(std::future::ready(errors::response(&refusal, Shape::One)));
            }
        };
        let (parts, body) = request.into_parts();
        let documents = Documents::new(method, body, self.document_bytes_max, account);
        let mut request = Request::new(Body::new(documents));
        *request.method_mut() = http::Method::POST;
        *request.uri_mut() = Uri::from_static(method.path);
        *request.version_mut() = Version::HTTP_2;
        *request.headers_mut() = metadata(&parts.headers);
        let response = call(request);
        let account = Arc::clone(account);
        Box::pin(async move {
            let response = response.await;
            // A call that failed before its first message has the status in its headers.
            let refusal = Status::from_header_map(response.headers());
            let messages = Messages::new(response, method.answers, account);
            match (refusal, method.answers) {
                (Some(status), answers) => errors::response(&status, answers),
                (None, Shape::One) => one(method, messages).await,
                (None, Shape::Stream) => stream(method, messages).await,
            }
        })
    }
}

/// Returns the metadata of the call.
fn metadata(headers: &HeaderMap) -> HeaderMap {
    let mut metadata = HeaderMap::new();
    for (name, value) in headers {
        let name = match name.as_str().strip_prefix(METADATA_PREFIX) {
            Some(name) => HeaderName::from_bytes(name.as_bytes()).ok(),
            None if name == AUTHORIZATION => Some(name.clone()),
            None => None,
        };
        if let Some(name) = name {
            metadata.append(name, value.clone());
        }
    }
    metadata.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    metadata.insert(TE, HeaderValue::from_static("trailers"));
    metadata
}

/// Returns a response whose body is JSON.
fn json(body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

/// Returns the response of a method with one message.
async fn one(method: &'static Method, mut messages: Messages) -> Response<Body> {
    let text = match messages.next().await {
        Some(Ok(Message::Whole(message))) => messages::to_json(method, message).await,
        Some(Ok(long @ Message::Long(_))) => return Text::response(method, long, messages),
        Some(Err(status)) => Err(status),
        None => Err(Status::internal("the call ended without a message")),
    };
    match text {
        Ok(text) => json(Body::new(Full::new(Bytes::from(text)))),
        Err(status) => errors::response(&status, Shape::One),
    }
}

/// Returns the response of a method with a stream of messages. The first message decides whether
/// the request has succeeded.
async fn stream(method: &'static Method, mut messages: Messages) -> Response<Body> {
    match messages.next().await {
        Some(Err(status)) => errors::response(&status, Shape::Stream),
        None => json(Body::empty()),
        Some(Ok(first)) => Text::response(method, first, messages),
    }
}

/// A body that is made while the client reads it. That of a stream has a line for each message, and
/// one for the error with which it ends.
struct Text {
    method: &'static Method,
    messages: Messages,
    state: State,
}

enum State {
    /// The next message is not known yet.
    Between,
    /// A line is made of a whole message.
    Line(Pin<Box<dyn Future<Output = Result<Vec<u8>, Status>> + Send>>),
    /// A long message is converted. After each piece, other tasks get a turn.
    Long {
        conversion: Conversion,
        must_yield: bool,
    },
    Ended,
}

/// Returns the text before and after each message.
fn around(answers: Shape) -> (&'static [u8], &'static [u8]) {
    match answers {
        Shape::One => (b"", b""),
        Shape::Stream => (b"{\"result\":", b"}\n"),
    }
}

impl State {
    fn of(method: &'static Method, message: Message) -> State {
        match message {
            Message::Whole(message) => State::Line(Box::pin(messages::to_json(method, message))),
            Message::Long(len) => {
                let before = around(method.answers).0;
                let conversion = Conversion::new(method.output.clone(), len, before);
                State::Long { conversion, must_yield: false }
            }
        }
    }
}

impl Text {
    fn response(method: &'static Method, first: Message, messages: Messages) -> Response<Body> {
        json(Body::new(Text { method, messages, state: State::of(method, first) }))
    }

    /// Returns the next chunk, or the error with which the call ends.
    fn poll_chunk(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Vec<u8>, Status>>> {
        let (before, after) = around(self.method.answers);
        let last = loop {
            match &mut self.state {
                State::Between => match ready!(self.messages.poll_next(cx)?) {
                    Some(message) => self.state = State::of(self.method, message),
                    None => return Poll::Ready(None),
                },
                State::Line(text) => {
                    break [before, &ready!(text.as_mut().poll(cx))?, after].concat();
                }
                State::Long { conversion, must_yield } => {
                    if std::mem::take(must_yield) {
                        cx.waker().wake_by_ref();
                        return Poll::Pending;
                    }
                    let piece = ready!(self.messages.poll_piece(conversion, cx))?;
                    if conversion.is_done() {
                        break [&piece, after].concat();
                    }
                    *must_yield = true;
                    return Poll::Ready(Some(Ok(piece)));
                }
                State::Ended => return Poll::Ready(None),
            }
        };
        self.messages.release();
        self.state = match self.method.answers {
            Shape::One => State::Ended,
            Shape::Stream => State::Between,
        };
        Poll::Ready(Some(Ok(last)))
    }
}

impl http_body::Body for Text {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let chunk = ready!(self.poll_chunk(cx)).map(|chunk| {
            chunk.map(Bytes::from).or_else(|status| {
                match std::mem::replace(&mut self.state, State::Ended) {
                    State::Long { .. } => Err(status),
                    State::Between | State::Line(_) | State::Ended => Ok(errors::line(&status)),
                }
            })
        });
        Poll::Ready(chunk.map(|chunk| chunk.map(Frame::data)))
    }

    fn is_end_stream(&self) -> bool {
        matches!(self.state, State::Ended)
    }
}
