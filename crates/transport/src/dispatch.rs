//! Dispatches requests to gRPC services and HTTP pages.

mod body;
mod traced;

use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use etcd_api::Refusal;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, Method, Request, Response, StatusCode, Uri, Version};
use http2::Head;
use parking_lot::Mutex;
use tonic::Status;
use tonic::body::Body;

pub(crate) use self::body::AnswerBody;
use self::body::Content;
use self::traced::TracedCall;
use crate::gateway::{self, Gateway, websocket};
use crate::limit::Limit;
use crate::listener::Serves;
use crate::memory::{Account, Charge, Use};
use crate::pages::{Channel, PageFuture, Pages, site};
use crate::peer::Peer;
use crate::request::{Held, MessageSource, RequestBody, span_of, take_held};
use crate::routes::{Call, Routes};
use crate::spans::{CallSpan, Spans};
use crate::unary::{UnaryCall, UnaryId, UnaryRequest};
use crate::{gzip, oversize, replies};

/// Memory that a call counts as, without its headers and messages, in bytes.
const CALL_BYTES: usize = 4096;

/// Memory that a header counts as, without its name and value, in bytes.
const HEADER_BYTES: usize = 96;

/// The gateway for the calls of the live page, whose longest part is a key.
const PAGE_GATEWAY: Gateway = Gateway { document_bytes_max: 4 << 20 };

/// Dispatches the requests of one connection.
#[derive(Clone)]
pub(crate) struct Dispatch {
    pub(crate) routes: Arc<Routes>,
    pub(crate) pages: Arc<Pages>,
    pub(crate) serves: Serves,
    pub(crate) channel: Channel,
    pub(crate) peer: Arc<Peer>,
    pub(crate) account: Arc<Account>,
    /// Maximum length of a message that was compressed, in bytes.
    pub(crate) message_bytes_max: usize,
    /// What the connection does after an upgrade to WebSocket. `None` for HTTP/2, which has none.
    pub(crate) session: Option<Arc<Mutex<Option<websocket::Session>>>>,
    /// `None` if it is off.
    pub(crate) gateway: Option<Gateway>,
    /// `None` if tracing is off.
    pub(crate) spans: Option<Arc<Spans>>,
}

/// A pending response.
pub(crate) struct Answer {
    pending: Pending,
    /// The memory of the call. `None` if there was none for it, and once the body has it.
    call: Option<Charge>,
    /// The memory of the request.
    held: Option<Box<Held>>,
}

enum Pending {
    /// A gRPC call.
    Call(Call),
    /// A gRPC call with a span.
    Traced(Box<TracedCall>),
    /// A request to the JSON gateway.
    Json(gateway::Pending),
    /// An HTTP page.
    Page(PageFuture),
    /// A response that was known at once. `None` after it was returned.
    Known(Option<Response<Status>>),
}

impl Dispatch {
    /// Begins to answer a request.
    pub(crate) fn answer(&self, request: Request<Body>) -> Answer {
        let charged = self.charge(request.uri(), request.headers());
        self.answer_charged(request, charged)
    }

    /// The same, with the result of [`Dispatch::charge`].
    pub(crate) fn answer_charged(
        &self,
        request: Request<Body>,
        charged: Result<Charge, Limit>,
    ) -> Answer {
        let is_call = request.version() == Version::HTTP_2 && is_grpc(request.headers());
        match charged {
            Ok(call) => {
                Answer { pending: self.begin(request, is_call), call: Some(call), held: None }
            }
            Err(_) => {
                let refusal = Refusal::TooManyRequests;
                let pending = match is_call {
                    true => refuse(refusal.into()),
                    false => known(gateway::refusal(&refusal.into())),
                };
                Answer { pending, call: None, held: None }
            }
        }
    }

    /// Counts the memory of a call, unless that exceeds a limit.
    pub(crate) fn charge(&self, uri: &Uri, headers: &HeaderMap) -> Result<Charge, Limit> {
        let has_called = &self.account.has_called;
        if !has_called.load(Relaxed) && (is_grpc(headers) || gateway::has(uri.path())) {
            has_called.store(true, Relaxed);
        }
        let header_bytes: usize = (headers.iter())
            .map(|(name, value)| HEADER_BYTES + name.as_str().len() + value.len())
            .sum();
        let path_bytes = uri.path_and_query().map_or(0, |path| path.as_str().len());
        let mut call = self.account.charge(Use::Call);
        let grown = call.try_grow(span_of(uri.path()), CALL_BYTES + header_bytes + path_bytes);
        grown.inspect_err(|limit| limit.count()).map(|()| call)
    }

    /// Returns the method of a call that may be answered without tonic.
    pub(crate) fn unary(&self, head: &Head) -> Option<UnaryId> {
        let is_served = matches!(self.serves, Serves::All | Serves::Calls);
        let is_plain = self.spans.is_none() && !gzip::may_be_compressed(&head.headers);
        let is_call = head.method == Method::POST && is_grpc(&head.headers);
        if is_served && is_plain && is_call {
            self.routes.find_unary(head.uri.path())
        } else {
            None
        }
    }

    /// Begins such a call.
    pub(crate) fn call_unary(&self, method: UnaryId, head: Arc<Head>, message: Bytes) -> UnaryCall {
        self.routes.call_unary(method, UnaryRequest { head, peer: Arc::clone(&self.peer), message })
    }

    fn begin(&self, mut request: Request<Body>, is_call: bool) -> Pending {
        match self.serves {
            Serves::Calls if !is_call => return Pending::Page(Pages::nothing()),
            Serves::Metrics if !is_call => return Pending::Page(self.pages.answer(&request)),
            Serves::Pages | Serves::Metrics if is_call => {
                return refuse(Status::unimplemented("this address serves HTTP pages only"));
            }
            Serves::All | Serves::Calls | Serves::Pages | Serves::Metrics => {}
        }
        if !is_call {
            clean_path(request.uri_mut());
            return match self.gateway {
                _ if site::has(request.uri().path()) => self.answer_site(request),
                Some(gateway) if gateway::has(request.uri().path()) => {
                    self.answer_json(request, gateway)
                }
                Some(_) | None => Pending::Page(self.pages.answer_client(&request, self.channel)),
            };
        }
        if request.method() != Method::POST {
            return refuse_method(request.method());
        }
        request.extensions_mut().insert(Arc::clone(&self.peer));
        if let Some(spans) = &self.spans
            && let Some(span) = spans.begin(request.uri().path(), request.headers())
        {
            return self.trace(request, span);
        }
        match self.routes.answer(self.metered(request)) {
            Ok(call) => Pending::Call(call),
            Err(status) => refuse(status),
        }
    }

    /// Wraps the body of a request, so that it is counted, and expanded if it is compressed.
    fn metered(&self, request: Request<Body>) -> Request<RequestBody> {
        let (mut parts, body) = request.into_parts();
        let counted = |body, source| {
            RequestBody::new(body, source, parts.uri.path(), Arc::clone(&self.account))
        };
        let mut body = counted(body, MessageSource::Client(parts.extensions.remove()));
        if gzip::take_encoding(&mut parts.headers) {
            let expanded = gzip::Expanded::new(body, self.message_bytes_max);
            let source = MessageSource::Expanded(expanded.turn.clone());
            body = counted(Body::new(expanded), source);
        }
        Request::from_parts(parts, body)
    }

    /// Answers a request to the JSON gateway.
    #[cold]
    fn answer_json(&self, request: Request<Body>, gateway: Gateway) -> Pending {
        let session = self.session.as_ref().filter(|_| websocket::is_wanted(request.headers()));
        let foreign = || session.and_then(|_| self.pages.refuse_origin(&request));
        if let Some(answer) = self.pages.refuse(&request, self.channel).or_else(foreign) {
            return Pending::Page(Box::pin(std::future::ready(answer)));
        }
        if let Some(session) = session {
            let account = Arc::clone(&self.account);
            let (response, begun) = gateway.upgrade(request, account, self.service());
            *session.lock() = begun;
            return known(response);
        }
        let headers = self.pages.headers(&request);
        self.call_gateway(request, gateway, headers)
    }

    /// Answers a request for a file or a call of the live page.
    #[cold]
    fn answer_site(&self, request: Request<Body>) -> Pending {
        match self.pages.answer_site(&request, self.channel) {
            Some(answer) => Pending::Page(Box::pin(std::future::ready(answer))),
            None => self.call_gateway(request, PAGE_GATEWAY, site::headers()),
        }
    }

    /// Returns the function with which the gateway calls a service.
    fn service(&self) -> impl FnOnce(Request<Body>) -> gateway::Pending + use<> {
        let (routes, peer) = (Arc::clone(&self.routes), Arc::clone(&self.peer));
        let account = Arc::clone(&self.account);
        move |request| {
            let (mut parts, body) = request.into_parts();
            parts.extensions.insert(peer);
            let body = RequestBody::new(body, MessageSource::Converted, parts.uri.path(), account);
            let call = routes.answer(Request::from_parts(parts, body));
            Box::pin(async move {
                match call {
                    Err(status) => status.into_http(),
                    Ok(call) => {
                        let Ok(response) = call.await;

                        completed(response)
                    }
                }
            })
        }
    }

    /// Passes a request to the gateway, and adds `headers` to the response.
    fn call_gateway(
        &self,
        request: Request<Body>,
        gateway: Gateway,
        headers: HeaderMap,
    ) -> Pending {
        let limit = request.headers().get("grpc-timeout");
        let limit = limit.and_then(|value| http2::parse_timeout(value.as_bytes()));
        let answer = gateway.answer(request, &self.account, self.service());
        Pending::Json(Box::pin(async move {
            let answer = tokio::time::timeout(limit.unwrap_or(Duration::MAX), answer).await;
            let mut response = answer.unwrap_or_else(|_| gateway::refusal(&deadline_exceeded()));
            response.headers_mut().extend(headers);
            response
        }))
    }

    /// Starts a call that has a span.
    #[cold]
    fn trace(&self, request: Request<Body>, span: CallSpan) -> Pending {
        match self.routes.answer(self.metered(request)) {
            Ok(call) => Pending::Traced(Box::new(TracedCall::new(call, span))),
            Err(status) => {
                span.end(&status);
                refuse(status)
            }
        }
    }
}

/// Returns the response of a service as clients receive it.
fn completed(mut response: Response<Body>) -> Response<Body> {
    oversize::reword(response.headers_mut());
    replies::unwrap(response)
}

/// Returns the status of a call whose `grpc-timeout` has passed, in Go's words.
pub(crate) fn deadline_exceeded() -> Status {
    Status::deadline_exceeded("context deadline exceeded")
}

fn refuse(status: Status) -> Pending {
    Pending::Known(Some(Response::new(status)))
}

/// Proxies repeat a GET, so it must not be executed. The status is that of Go's gRPC server.
#[cold]
fn refuse_method(method: &Method) -> Pending {
    let text = format!("Received a HEADERS frame with :method \"{method}\" which should be POST");
    let mut response = Status::internal(text).into_http();
    *response.status_mut() = StatusCode::METHOD_NOT_ALLOWED;
    known(response)
}

fn known(response: Response<Body>) -> Pending {
    Pending::Json(Box::pin(std::future::ready(response)))
}

/// Replaces doubled slashes in a path by single ones. Go's server redirects to that path.
fn clean_path(uri: &mut Uri) {
    if !uri.path().contains("//") {
        return;
    }
    let mut path: Vec<u8> = uri.path().into();
    path.dedup_by(|a, b| (*a, *b) == (b'/', b'/'));
    path.extend(uri.query().iter().flat_map(|query| [b"?", query.as_bytes()].concat()));
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = path.try_into().ok();
    if let Ok(clean) = Uri::from_parts(parts) {
        *uri = clean;
    }
}

/// Returns whether a request over HTTP/2 with these headers is a gRPC call.
pub(crate) fn is_grpc(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

impl Pending {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Response<Content>> {
        match self {
            Pending::Call(call) => {
                let Ok(response) = ready!(call.as_mut().poll(cx));
                Poll::Ready(completed(response).map(Content::Call))
            }
            Pending::Traced(call) => call.poll(cx),
            Pending::Json(answer) => answer.as_mut().poll(cx).map(|json| json.map(Content::Call)),
            Pending::Page(page) => page.as_mut().poll(cx).map(|page| page.map(Content::Page)),
            Pending::Known(response) => {
                let status = response.take().expect("no poll after the response").into_body();
                Poll::Ready(status.into_http::<()>().map(|()| Content::Empty))
            }
        }
    }
}

impl Future for Answer {
    type Output = Result<Response<AnswerBody>, Infallible>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let me = self.get_mut();
        let polled = me.pending.poll(cx);
        if let Some(held) = take_held() {
            me.held = Some(held);
        }
        let response = ready!(polled);
        me.held = None;
        Poll::Ready(Ok(AnswerBody::wrap(response, me.call.take())))
    }
}
