//! HTTP requests at the addresses for peers.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};

use crate::pages::Pages;
use crate::socket::Prefixed;

/// Answers a connection that begins with an HTTP request. Returns any other connection, with all
/// its bytes still to be read.
///
/// # Errors
///
/// If the connection fails.
pub async fn serve_peer_pages<S: AsyncRead + AsyncWrite + Send + Unpin>(
    mut stream: S,
    pages: Option<Arc<Pages>>,
) -> io::Result<Option<impl AsyncRead + AsyncWrite + Send + Unpin>> {
    let mut first = [0; 4];
    stream.read_exact(&mut first).await?;
    let stream = Prefixed::new(&first, stream);
    // No peer starts with these bytes: as a frame length, they would be hundreds of megabytes.
    let is_http = matches!(&first, b"GET " | b"HEAD" | b"POST" | b"PUT ");
    let Some(pages) = pages.filter(|_| is_http) else { return Ok(Some(stream)) };
    let answer =
        service_fn(|request| std::future::ready(Ok::<_, Infallible>(pages.answer_peer(&request))));
    let served =
        http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), answer);
    served.await.map_err(io::Error::other)?;
    Ok(None)
}
