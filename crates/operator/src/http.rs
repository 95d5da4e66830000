//! HTTP endpoints for probes and Prometheus.

use std::convert::Infallible;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use http_body_util::StreamBody;
use hyper::body::{Body, Bytes, Frame, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::TcpListener;

/// The text of a page. Each part is built when the connection has room for it.
pub type Parts = Box<dyn Iterator<Item = String> + Send>;

/// Returns status and text for a path. `None` if the page does not exist.
pub type Pages = Arc<dyn Fn(&str) -> Option<(StatusCode, Parts)> + Send + Sync>;

/// Serves pages at an address until the process ends.
///
/// # Errors
///
/// If the address cannot be bound.
pub async fn serve(address: SocketAddr, pages: Pages) -> Result<()> {
    let listener = listen(address).with_context(|| format!("cannot listen on {address}"))?;
    tokio::spawn(async move {
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                tokio::time::sleep(std::time::Duration::from_millis(100)).await;
                continue;
            };
            let pages = pages.clone();
            let answer = service_fn(move |request: Request<Incoming>| {
                let page = pages(request.uri().path());
                async move { Ok::<_, Infallible>(response(page)) }
            });
            tokio::spawn(async move {
                // Errors of single connections do not matter.
                let _ended =
                    http1::Builder::new().serve_connection(TokioIo::new(stream), answer).await;
            });
        }
    });
    Ok(())
}

/// Listens on an address. Both `0.0.0.0` and `::` mean all addresses of both families, because
/// nodes of an IPv6-only cluster send their probes over IPv6. If the kernel has no IPv6, they mean
/// all IPv4 addresses.
fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    if !address.ip().is_unspecified() {
        return open(address);
    }
    let wildcard = |ip: IpAddr| SocketAddr::new(ip, address.port());
    match open(wildcard(Ipv6Addr::UNSPECIFIED.into())) {
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            open(wildcard(Ipv4Addr::UNSPECIFIED.into()))
        }
        opened => opened,
    }
}

fn open(address: SocketAddr) -> io::Result<TcpListener> {
    const BACKLOG_LEN: i32 = 128;
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG_LEN)?;
    TcpListener::from_std(socket.into())
}

/// Returns a page that has one part.
#[must_use]
pub fn short_page(status: StatusCode, text: &str) -> (StatusCode, Parts) {
    (status, Box::new(std::iter::once(text.to_owned())))
}

fn response(
    page: Option<(StatusCode, Parts)>,
) -> Response<impl Body<Data = Bytes, Error = Infallible>> {
    let (status, parts) =
        page.unwrap_or_else(|| short_page(StatusCode::NOT_FOUND, "page not found\n"));
    let frames = parts.map(|part| Ok(Frame::data(Bytes::from(part))));
    let mut response = Response::new(StreamBody::new(futures_util::stream::iter(frames)));
    *response.status_mut() = status;
    let kind = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;

    #[tokio::test]
    async fn unspecified_address_takes_both_families() {
        for unspecified in ["0.0.0.0:0", "[::]:0"] {
            let listener = listen(unspecified.parse().unwrap()).unwrap();
            let port = listener.local_addr().unwrap().port();
            TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.unwrap();
            TcpStream::connect((Ipv6Addr::LOCALHOST, port)).await.unwrap();
        }
    }
}
