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

use backup_core::clock::Millis;
use bytes::Bytes;
use chrono::DateTime;
use http::header::{DATE, HOST, HeaderValue, PROXY_AUTHORIZATION};
use http::uri::Scheme;
use http::{Method, Request, Response};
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

/// The same while it puts the parts of an upload together, which can take minutes.
const COMPLETION_MAX: Duration = Duration::from_secs(15 * 60);

/// Size of the pieces in which a request is sent, in bytes. Each is a sign of life.
const PIECE_BYTES: usize = 64 << 10;

/// Number of connections that are kept open for later requests.
const IDLE_MAX: usize = 4;

/// Creates clients for the crate `object_store`.
#[derive(Clone, Debug)]
pub(crate) struct Connector {
    tls: Arc<CallerTls>,
    proxies: Arc<Proxies>,
    /// The header `Date` of the last answer, in milliseconds since 1970.
    date: Arc<Mutex<Option<Millis>>>,
}

impl Connector {
    /// Creates a connector that uses the proxies which the environment names.
    pub(crate) fn new(tls: Arc<CallerTls>) -> Connector {
        let proxies = Arc::new(Proxies::of(|name| std::env::var(name).ok()));
        Connector { tls, proxies, date: Arc::default() }
    }

    /// Returns the time that the last answer has named, if it has.
    pub(crate) fn last_date(&self) -> Option<Millis> {
        *self.date.lock()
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
            date: Arc::clone(&self.date),
            allows_http: allows_http.as_deref() == Some("true"),
        }))
    }
}

#[derive(Debug)]
struct Client {
    pool: legacy::Client<Dialer, Sent>,
    proxies: Arc<Proxies>,
    date: Arc<Mutex<Option<Millis>>>,
    allows_http: bool,
}

#[async_trait::async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (mut parts, body) = request.into_parts();
        let (Some(scheme), Some(authority)) = (parts.uri.scheme(), parts.uri.authority()) else {
            return Err(failed(HttpErrorKind::Unknown, "the URL has no host"));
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
        let query = parts.uri.query().unwrap_or_default();
        let has = |name: &str| query.split('&').any(|pair| pair.starts_with(name));
        let is_listing = has("list-type=2");
        let is_completion =
            (parts.method == Method::POST && has("uploadId=")) || has("comp=blocklist");
        let patience = if is_completion { COMPLETION_MAX } else { SILENCE_MAX };
        let moved = Arc::new(Mutex::new(Instant::now()));
        let body = Sent { body, rest: Bytes::new(), moved: Arc::clone(&moved) };
        let answer = self.pool.request(Request::from_parts(parts, body));
        let answer = while_moving(answer, &moved, patience).await?.map_err(unanswered)?;
        let date = answer.headers().get(DATE).and_then(|date| date.to_str().ok());
        let date = date.and_then(|date| DateTime::parse_from_rfc2822(date).ok());
        *self.date.lock() = date.and_then(|date| date.timestamp_millis().try_into().ok());
        let answer = received(answer, patience);
        if is_listing && answer.status().is_success() {
            whole_listing(answer).await
        } else {
            Ok(answer)
        }
    }
}

/// Refuses a page of a listing that says that more follow, but not where. The library would take it
/// for the last one.
async fn whole_listing(answer: HttpResponse) -> Result<HttpResponse, HttpError> {
    let (parts, body) = answer.into_parts();
    let page = body.bytes().await?;
    let text = String::from_utf8_lossy(&page);
    let has_token =
        text.split_once("<NextContinuationToken>").is_some_and(|(_, rest)| !rest.starts_with('<'));
    if text.contains("<IsTruncated>true<") && !has_token {
        let why = "the store cuts listings off: it must support ListObjectsV2";
        return Err(failed(HttpErrorKind::Unknown, why));
    }
    Ok(Response::from_parts(parts, page.into()))
}

/// Waits for an answer, as long as the request is being sent.
async fn while_moving<T>(
    answer: impl Future<Output = T>,
    moved: &Mutex<Instant>,
    patience: Duration,
) -> Result<T, HttpError> {
    let mut answer = pin!(answer);
    loop {
        let until = *moved.lock() + patience;
        match timeout_at(until, &mut answer).await {
            Ok(answer) => return Ok(answer),
            Err(_) if until < *moved.lock() + patience => {}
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
    patience: Duration,
}

fn received(answer: Response<Incoming>, patience: Duration) -> HttpResponse {
    let limit = || Box::pin(sleep_until(Instant::now() + patience));
    answer.map(|body| HttpResponseBody::new(Received { body, limit: limit(), patience }))
}

impl Body for Received {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            let until = Instant::now() + self.patience;
            self.limit.as_mut().reset(until);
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
