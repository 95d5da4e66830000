//! A connected socket, and a stream whose first bytes were already read.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::{Sleep, sleep};

use crate::counters::ClientMetrics;
use crate::memory::{Account, Reserving, Use};

/// Longest time for which a connection is not read. Its pings and keepalives wait too.
const PAUSE_MAX: Duration = Duration::from_secs(3);

/// Length of the HTTP/2 preface, in bytes. No more is read to recognize the protocol.
pub(crate) const OPENING_BYTES_MAX: usize = 24;

/// An accepted connection.
#[derive(Debug)]
pub enum Socket {
    /// A TCP connection.
    Tcp(TcpStream),
    /// A connection to a Unix socket.
    Unix(UnixStream),
}

/// An accepted connection that belongs to no runtime, so that it can move to another one.
#[derive(Debug)]
pub(crate) enum DetachedSocket {
    /// A TCP connection.
    Tcp(std::net::TcpStream),
    /// A connection to a Unix socket.
    Unix(std::os::unix::net::UnixStream),
}

impl Socket {
    /// Removes the connection from its runtime.
    pub(crate) fn detach(self) -> io::Result<DetachedSocket> {
        Ok(match self {
            Socket::Tcp(stream) => DetachedSocket::Tcp(stream.into_std()?),
            Socket::Unix(stream) => DetachedSocket::Unix(stream.into_std()?),
        })
    }
}

impl DetachedSocket {
    /// Adds the connection to the current runtime.
    pub(crate) fn attach(self) -> io::Result<Socket> {
        Ok(match self {
            DetachedSocket::Tcp(stream) => Socket::Tcp(TcpStream::from_std(stream)?),
            DetachedSocket::Unix(stream) => Socket::Unix(UnixStream::from_std(stream)?),
        })
    }
}

/// A client connection that counts itself and its traffic in the metrics.
/// It is not read while there is no memory for more calls, so that a burst waits in its client.
pub(crate) struct Counted<S> {
    stream: S,
    metrics: Arc<ClientMetrics>,
    account: Arc<Account>,
    /// The wait for memory, and its end. After that, calls are read and may be refused.
    pause: Option<(Reserving, Pin<Box<Sleep>>)>,
    /// Received bytes that count once the connection has carried a call.
    uncounted: u64,
}

impl<S> Counted<S> {
    /// Counts `stream` as a client connection until it is dropped.
    pub(crate) fn new(stream: S, metrics: Arc<ClientMetrics>, account: Arc<Account>) -> Counted<S> {
        metrics.connections.increment();
        Counted { stream, metrics, account, pause: None, uncounted: 0 }
    }

    /// Counts traffic, unless the client has only read pages.
    fn count(&mut self, received: usize, sent: usize) {
        self.uncounted += received as u64;
        if !self.account.has_called.load(Ordering::Relaxed) {
            return;
        }
        if self.uncounted > 0 {
            self.metrics.received_bytes.add(std::mem::take(&mut self.uncounted));
        }
        if sent > 0 {
            self.metrics.sent_bytes.add(sent as u64);
        }
    }

    fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.account.must_pause() {
            let begin = || (Reserving::default(), Box::pin(sleep(PAUSE_MAX)));
            let (reserving, end) = self.pause.get_or_insert_with(begin);
            if end.as_mut().poll(cx).is_ready() {
                *reserving = Reserving::default();
                return Poll::Ready(());
            }
            drop(ready!(reserving.poll(cx, &self.account, Use::Call, 0)));
        }
        self.pause = None;
        Poll::Ready(())
    }
}

impl<S> Drop for Counted<S> {
    fn drop(&mut self) {
        self.metrics.connections.decrement();
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Counted<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let me = self.get_mut();
        ready!(me.poll_room(cx));
        let before = buffer.filled().len();
        let read = Pin::new(&mut me.stream).poll_read(cx, buffer);
        me.count(buffer.filled().len() - before, 0);
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Counted<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let me = self.get_mut();
        let written = Pin::new(&mut me.stream).poll_write(cx, bytes);
        if let Poll::Ready(Ok(len)) = &written {
            me.count(0, *len);
            me.account.on_sent(*len);
        }
        written
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Socket::Tcp(stream) => Pin::new(stream).poll_read(cx, buffer),
            Socket::Unix(stream) => Pin::new(stream).poll_read(cx, buffer),
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Socket::Tcp(stream) => Pin::new(stream).poll_write(cx, bytes),
            Socket::Unix(stream) => Pin::new(stream).poll_write(cx, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Socket::Tcp(stream) => Pin::new(stream).poll_flush(cx),
            Socket::Unix(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Socket::Tcp(stream) => Pin::new(stream).poll_shutdown(cx),
            Socket::Unix(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}

/// A stream whose first bytes were already read to recognize the protocol. They are read again from
/// here.
#[derive(Debug)]
pub(crate) struct Prefixed<S> {
    prefix: [u8; OPENING_BYTES_MAX],
    /// Start of the part of `prefix` that is still to be read.
    given: usize,
    /// End of the valid bytes in `prefix`.
    filled: usize,
    stream: S,
}

impl<S> Prefixed<S> {
    /// Puts up to [`OPENING_BYTES_MAX`] bytes before the stream.
    pub(crate) fn new(bytes: &[u8], stream: S) -> Prefixed<S> {
        assert!(
            bytes.len() <= OPENING_BYTES_MAX,
            "{} bytes do not fit before a stream",
            bytes.len()
        );
        let mut prefix = [0; OPENING_BYTES_MAX];
        prefix[..bytes.len()].copy_from_slice(bytes);
        Prefixed { prefix, given: 0, filled: bytes.len(), stream }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Prefixed<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let me = self.get_mut();
        if me.given < me.filled {
            let len = (me.filled - me.given).min(buffer.remaining());
            buffer.put_slice(&me.prefix[me.given..me.given + len]);
            me.given += len;
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut me.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Prefixed<S> {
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
