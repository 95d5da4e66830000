//! The HTTP client for object stores.
//!
//! Every wait has a limit: a server that stops to take or to send bytes is given up after
//! [`SILENCE_MAX`], however large the file is.

mod connect;
mod proxies;

use std::error::Error;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, HeaderValue, PROXY_AUTHORIZATION};
use http::uri::Scheme;
use http::{Request, Response};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use parking_lot::Mutex;
use tls::CallerTls;
use tokio::time::{Instant, Sleep, sleep_until, timeout_at};

use self::connect::Dialer;
use self::proxies::Proxies;

/// How long a server may neither take nor send anything.
const SILENCE_MAX: Duration = Duration::from_secs(20);

/// Size of the pieces in which a request is sent, in bytes. Each is a sign of life.
const PIECE_BYTES: usize = 64 << 10;

/// Number of connections that are kept open for later requests.
const IDLE_MAX: usize = 4;

/// Creates clients for the crate `object_store`.
#[derive(Clone, Debug)]
pub(crate) struct Connector {
    tls: Arc<CallerTls>,
    proxies: Arc<Proxies>,
}

impl Connector {
    /// Creates a connector that uses the proxies which the environment names.
    pub(crate) fn new(tls: Arc<CallerTls>) -> Connector {
        Connector { tls, proxies: Arc::new(Proxies::of(|name| std::env::var(name).ok())) }
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp);
        let pool = legacy::Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_max_idle_per_host(IDLE_MAX)
            .build(Dialer::new(Arc::clone(&self.tls), Arc::clone(&self.proxies)));
        Ok(HttpClient::new(Client {
            pool,
            proxies: Arc::clone(&self.proxies),
            allows_http: allows_http.as_deref() == Some("true"),
        }))
    }
}

#[derive(Debug)]
struct Client {
    pool: legacy::Client<Dialer, Sent>,
    proxies: Arc<Proxies>,
    allows_http: bool,
}

#[tonic::async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (mut parts, body) = request.into_parts();
        let (Some(scheme), Some(authority)) = (parts.uri.scheme(), parts.uri.authority()) else {
            return Err(failed(HttpErrorKind::Unknown, "the URL names no server"));
        };
        if let Ok(host) = HeaderValue::from_str(authority.as_str()) {
            parts.headers.entry(HOST).or_insert(host);
        }
        if *scheme != Scheme::HTTPS {
            if !self.allows_http {
                return Err(failed(HttpErrorKind::Unknown, "credentials are sent only over https"));
            }
            // Without a tunnel, the proxy reads each request.
            let proxy =
                self.proxies.to(&parts.uri).map_err(|why| failed(HttpErrorKind::Unknown, why))?;
            if let Some(login) = proxy.as_ref().and_then(|proxy| proxy.basic_auth()) {
                parts.headers.insert(PROXY_AUTHORIZATION, login.clone());
            }
        }
        let moved = Arc::new(Mutex::new(Instant::now()));
        let body = Sent { body, rest: Bytes::new(), moved: Arc::clone(&moved) };
        let answer = self.pool.request(Request::from_parts(parts, body));
        Ok(received(while_moving(answer, &moved).await?.map_err(unanswered)?))
    }
}

/// Waits for an answer, as long as the request is being sent.
async fn while_moving<T>(
    answer: impl Future<Output = T>,
    moved: &Mutex<Instant>,
) -> Result<T, HttpError> {
    let mut answer = pin!(answer);
    loop {
        let until = *moved.lock() + SILENCE_MAX;
        match timeout_at(until, &mut answer).await {
            Ok(answer) => return Ok(answer),
            Err(_) if until < *moved.lock() + SILENCE_MAX => {}
            Err(_) => return Err(failed(HttpErrorKind::Timeout, silence())),
        }
    }
}

fn silence() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the server does not answer")
}

fn failed(kind: HttpErrorKind, why: impl Into<Box<dyn Error + Send + Sync>>) -> HttpError {
    HttpError::new(kind, io::Error::other(why))
}

fn unanswered(error: legacy::Error) -> HttpError {
    let kind = match error.source().and_then(|cause| cause.downcast_ref()) {
        _ if error.is_connect() => HttpErrorKind::Connect,
        Some(cause) => kind_of(cause),
        None => HttpErrorKind::Request,
    };
    HttpError::new(kind, error)
}

fn broken(error: hyper::Error) -> HttpError {
    HttpError::new(kind_of(&error), error)
}

/// A connection that ends early is no answer, so the request may be repeated.
fn kind_of(error: &hyper::Error) -> HttpErrorKind {
    match error.is_parse() {
        true => HttpErrorKind::Decode,
        false if error.is_canceled() || error.is_closed() => HttpErrorKind::Request,
        false => HttpErrorKind::Interrupted,
    }
}

/// The body of a request, which notes when the server last took a piece.
#[derive(Debug)]
struct Sent {
    body: HttpRequestBody,
    rest: Bytes,
    moved: Arc<Mutex<Instant>>,
}

impl Body for Sent {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        *self.moved.lock() = Instant::now();
        while self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => self.rest = frame.into_data().unwrap_or_default(),
                other => return Poll::Ready(other),
            }
        }
        let len = self.rest.len().min(PIECE_BYTES);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(len)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let rest = self.rest.len() as u64;
        SizeHint::with_exact(rest + self.body.size_hint().lower())
    }
}

/// The body of an answer, which ends with an error if nothing comes for too long.
struct Received {
    body: Incoming,
    limit: Pin<Box<Sleep>>,
}

fn received(answer: Response<Incoming>) -> HttpResponse {
    let limit = || Box::pin(sleep_until(Instant::now() + SILENCE_MAX));
    answer.map(|body| HttpResponseBody::new(Received { body, limit: limit() }))
}

impl Body for Received {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            self.limit.as_mut().reset(Instant::now() + SILENCE_MAX);
            return Poll::Ready(frame.map(|frame| frame.map_err(broken)));
        }
        ready!(self.limit.as_mut().poll(context));
        Poll::Ready(Some(Err(failed(HttpErrorKind::Timeout, silence()))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests;
