//! The HTTP client for object stores.
//!
//! Every wait has a limit: a server that stops to take or to send bytes is given up after
//! [`SILENCE_MAX`], however large the file is.

use std::error::Error;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, HeaderValue};
use http::uri::{PathAndQuery, Scheme};
use http::{Request, Response, Uri};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use tls::CallerTls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, Sleep, sleep_until, timeout, timeout_at};
use tokio_rustls::TlsConnector;

/// Time limit for connecting to one address of a server.
const CONNECT_MAX: Duration = Duration::from_secs(5);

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
}

impl Connector {
    pub(crate) fn new(tls: Arc<CallerTls>) -> Connector {
        Connector { tls }
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp);
        Ok(HttpClient::new(Client {
            tls: Arc::clone(&self.tls),
            allows_http: allows_http.as_deref() == Some("true"),
            idle: Mutex::default(),
        }))
    }
}

#[derive(Debug)]
struct Client {
    tls: Arc<CallerTls>,
    allows_http: bool,
    idle: Mutex<Vec<Connection>>,
}

/// A connection to the server of a URL.
#[derive(Debug)]
struct Connection {
    /// Scheme and authority.
    server: (Scheme, String),
    requests: SendRequest<Sent>,
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

#[tonic::async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (mut parts, body) = request.into_parts();
        let (scheme, authority) = match (parts.uri.scheme(), parts.uri.authority()) {
            (Some(scheme), Some(authority)) => (scheme.clone(), authority.clone()),
            (_, _) => return Err(failed(HttpErrorKind::Unknown, "the URL names no server")),
        };
        if let Ok(host) = HeaderValue::from_str(authority.as_str()) {
            parts.headers.entry(HOST).or_insert(host);
        }
        let server = (scheme, authority.to_string());
        let mut connection = match self.idle(&server) {
            Some(connection) => connection,
            None => self.connect(&parts.uri, server).await?,
        };
        let path = parts.uri.path_and_query().cloned();
        parts.uri = Uri::from(path.unwrap_or_else(|| PathAndQuery::from_static("/")));
        let moved = Arc::new(Mutex::new(Instant::now()));
        let body = Sent { body, rest: Bytes::new(), moved: Arc::clone(&moved) };
        let answer = connection.requests.send_request(Request::from_parts(parts, body));
        let answer = while_moving(answer, &moved).await?.map_err(broken)?;
        let mut idle = self.idle.lock();
        if idle.len() < IDLE_MAX {
            idle.push(connection);
        }
        Ok(received(answer))
    }
}

impl Client {
    /// Returns a connection that has answered its last request completely.
    fn idle(&self, server: &(Scheme, String)) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|connection| !connection.requests.is_closed());
        let is_free = |connection: &Connection| {
            connection.server == *server && connection.requests.is_ready()
        };
        idle.iter().position(is_free).map(|at| idle.swap_remove(at))
    }

    async fn connect(&self, uri: &Uri, server: (Scheme, String)) -> Result<Connection, HttpError> {
        let is_tls = server.0 == Scheme::HTTPS;
        if !is_tls && !self.allows_http {
            return Err(failed(HttpErrorKind::Unknown, "credentials are sent only over https"));
        }
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let port = uri.port_u16().unwrap_or(if is_tls { 443 } else { 80 });
        let cannot = |error: io::Error| {
            failed(HttpErrorKind::Connect, format!("cannot connect to {}: {error}", server.1))
        };
        let stream = reach(host, port).await.map_err(cannot)?;
        let stream: Box<dyn Stream> = match is_tls {
            false => Box::new(stream),
            true => {
                let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other);
                let connector = TlsConnector::from(self.tls.config());
                let connected = connector.connect(name.map_err(cannot)?, stream);
                let connected = timeout(CONNECT_MAX, connected).await;
                Box::new(connected.unwrap_or_else(|_| Err(silence())).map_err(cannot)?)
            }
        };
        let (requests, driver) = handshake(TokioIo::new(stream)).await.map_err(broken)?;
        // When the connection ends, its requests return the error.
        tokio::spawn(async move { drop(driver.await) });
        Ok(Connection { server, requests })
    }
}

/// Connects to the first address of a host that answers.
async fn reach(host: &str, port: u16) -> io::Result<TcpStream> {
    let addresses = timeout(SILENCE_MAX, lookup_host((host, port))).await??;
    let mut last = io::Error::other("its name has no address");
    for address in addresses {
        match timeout(CONNECT_MAX, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => {
                stream.set_nodelay(true)?;
                return Ok(stream);
            }
            Ok(Err(error)) => last = error,
            Err(_) => last = silence(),
        }
    }
    Err(last)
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

/// A connection that ends early is no answer, so the request may be repeated.
fn broken(error: hyper::Error) -> HttpError {
    let kind = match error.is_parse() {
        true => HttpErrorKind::Decode,
        false if error.is_canceled() || error.is_closed() => HttpErrorKind::Request,
        false => HttpErrorKind::Interrupted,
    };
    HttpError::new(kind, error)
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
