//! Opens connections to object stores, directly or through a proxy.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use http::Uri;
use http::uri::Scheme;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tls::CallerTls;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tower_service::Service;

use super::proxies::{Proxies, host};
use super::silence;

/// Time limit for connecting to the addresses of a server, and again for the TLS handshake.
const CONNECT_MAX: Duration = Duration::from_secs(5);

type Cause = Box<dyn Error + Send + Sync>;

type Connecting<E> = Pin<Box<dyn Future<Output = Result<Stream, E>> + Send>>;

/// Connects to the server of a URL, or to its proxy.
#[derive(Clone, Debug)]
pub(super) struct Dialer {
    direct: Direct,
    proxies: Arc<Proxies>,
}

impl Dialer {
    pub(super) fn new(tls: Arc<CallerTls>, proxies: Arc<Proxies>) -> Dialer {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_MAX));
        Dialer { direct: Direct { tcp, tls }, proxies }
    }
}

impl Service<Uri> for Dialer {
    type Response = Stream;
    type Error = io::Error;
    type Future = Connecting<io::Error>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let (mut direct, proxy) = (self.direct.clone(), self.proxies.to(&uri));
        Box::pin(async move {
            let name = |uri: &Uri| uri.authority().map(ToString::to_string).unwrap_or_default();
            let (route, connected) = match proxy.map_err(io::Error::other)? {
                None => (name(&uri), direct.call(uri).await),
                Some(proxy) => (
                    format!("{} through the proxy {}", name(&uri), name(proxy.uri())),
                    direct.through(&proxy, uri).await,
                ),
            };
            connected.map_err(|error| {
                let causes = std::iter::successors(Some(&*error as &dyn Error), |&e| e.source());
                let cause = causes.last().map(ToString::to_string).unwrap_or_default();
                io::Error::other(format!("cannot connect to {route}: {cause}"))
            })
        })
    }
}

/// Connects to the server of a URL, with TLS for `https`.
#[derive(Clone, Debug)]
struct Direct {
    tcp: HttpConnector,
    tls: Arc<CallerTls>,
}

impl Direct {
    /// Connects to a proxy. For `https`, TLS with the server runs in a tunnel.
    async fn through(mut self, proxy: &Intercept, uri: Uri) -> Result<Stream, Cause> {
        if uri.scheme() != Some(&Scheme::HTTPS) {
            return Ok(Stream { is_proxied: true, ..self.call(proxy.uri().clone()).await? });
        }
        let mut tunnel = Tunnel::new(proxy.uri().clone(), self.clone());
        if let Some(login) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(login.clone());
        }
        let stream =
            timeout(3 * CONNECT_MAX, tunnel.call(uri.clone())).await.map_err(|_| silence())??;
        self.secure(stream, &uri).await
    }

    async fn secure(&self, stream: Stream, uri: &Uri) -> Result<Stream, Cause> {
        let name = ServerName::try_from(host(uri).to_owned())?;
        let handshake = TlsConnector::from(self.tls.config()).connect(name, TokioIo::new(stream));
        let secured = timeout(CONNECT_MAX, handshake).await.map_err(|_| silence())??;
        Ok(Stream::new(TokioIo::new(secured)))
    }
}

impl Service<Uri> for Direct {
    type Response = Stream;
    type Error = Cause;
    type Future = Connecting<Cause>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Cause>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let mut direct = self.clone();
        Box::pin(async move {
            let stream = Stream::new(direct.tcp.call(uri.clone()).await?);
            if uri.scheme() == Some(&Scheme::HTTPS) {
                return direct.secure(stream, &uri).await;
            }
            Ok(stream)
        })
    }
}

trait Io: Read + Write + Send + Unpin {}

impl<T: Read + Write + Send + Unpin> Io for T {}

/// A connection, with or without TLS.
pub(super) struct Stream {
    io: Box<dyn Io>,
    /// Whether a proxy reads the requests, which then need whole URLs.
    is_proxied: bool,
}

impl Stream {
    fn new(io: impl Io + 'static) -> Stream {
        Stream { io: Box::new(io), is_proxied: false }
    }
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_proxied)
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(context, buffer)
    }
}

impl Write for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}
