//! The way to an object store, which can be disturbed.

use std::net::SocketAddr;

use anyhow::Result;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// What happens to connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// They reach the store.
    None,
    /// They end at once.
    Closed,
    /// They are never answered.
    Silence,
    /// Each request gets this answer, and then the connection ends.
    Answer(&'static str),
    /// Requests with this method are forbidden. Each connection serves one request.
    Forbidden(&'static str),
}

const FORBIDDEN: &str = "HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

/// Forwards connections to a store.
pub(super) struct Way {
    fault: watch::Sender<Fault>,
}

impl Way {
    /// Listens at an address, and forwards connections to another one.
    pub(super) async fn open(from: SocketAddr, to: SocketAddr) -> Result<Way> {
        let listener = TcpListener::bind(from).await?;
        let (fault, faults) = watch::channel(Fault::None);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, to, faults.clone()));
            }
        });
        Ok(Way { fault })
    }

    /// Ends all connections, and sets what happens to the next ones.
    pub(super) fn set(&self, fault: Fault) {
        self.fault.send_replace(fault);
    }
}

async fn serve(mut stream: TcpStream, to: SocketAddr, mut faults: watch::Receiver<Fault>) {
    let fault = *faults.borrow_and_update();
    let work = async {
        match fault {
            Fault::None => {
                if let Ok(mut store) = TcpStream::connect(to).await {
                    drop(copy_bidirectional(&mut stream, &mut store).await);
                }
            }
            Fault::Closed => {}
            Fault::Silence => std::future::pending().await,
            Fault::Answer(answer) => {
                drop(read_request(&mut stream).await);
                drop(stream.write_all(answer.as_bytes()).await);
            }
            Fault::Forbidden(method) => drop(serve_unless(method, &mut stream, to).await),
        }
    };
    tokio::select! {
        () = work => {}
        _ = faults.changed() => {}
    }
}

/// Forwards one request, unless it has a method.
async fn serve_unless(method: &str, stream: &mut TcpStream, to: SocketAddr) -> std::io::Result<()> {
    let request = read_request(stream).await?;
    if request.starts_with(method.as_bytes()) {
        return stream.write_all(FORBIDDEN.as_bytes()).await;
    }
    let first_line = request.iter().position(|byte| *byte == b'\n').unwrap_or(0) + 1;
    let mut store = TcpStream::connect(to).await?;
    for part in [&request[..first_line], b"connection: close\r\n", &request[first_line..]] {
        store.write_all(part).await?;
    }
    copy(&mut store, stream).await.map(|_| ())
}

/// Reads a whole request, so that the connection is not reset before the answer is read.
async fn read_request(stream: &mut TcpStream) -> std::io::Result<Vec<u8>> {
    let mut request = Vec::new();
    let body = loop {
        if stream.read_buf(&mut request).await? == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
        if let Some(end) = request.windows(4).position(|bytes| bytes == b"\r\n\r\n") {
            break end + 4;
        }
    };
    let head = String::from_utf8_lossy(&request[..body]).to_lowercase();
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    let length: usize = length.and_then(|length| length.parse().ok()).unwrap_or(0);
    while request.len() < body + length && stream.read_buf(&mut request).await? > 0 {}
    Ok(request)
}
