//! Reads from a busy socket in larger pieces than rustls asks for.
//!
//! rustls reads 4 KiB at a time, and each read is a system call. A buffer for each connection would
//! make idle connections expensive, so there is one only while data keeps coming.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// Size of the buffer in bytes.
const BUFFER_BYTES: usize = 32 << 10;

/// The stream below a TLS connection.
#[derive(Debug)]
pub struct ReadAhead<S> {
    stream: S,
    /// What was read ahead. It has capacity only if more data is likely to come.
    buffer: Vec<u8>,
    /// Number of bytes of `buffer` that were passed on.
    given: usize,
}

impl<S> ReadAhead<S> {
    /// Wraps a stream.
    pub fn new(stream: S) -> ReadAhead<S> {
        ReadAhead { stream, buffer: Vec::new(), given: 0 }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ReadAhead<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let me = self.get_mut();
        if me.buffer.capacity() == 0 {
            ready!(Pin::new(&mut me.stream).poll_read(cx, out))?;
            if out.remaining() == 0 {
                me.buffer.reserve_exact(BUFFER_BYTES);
            }
            return Poll::Ready(Ok(()));
        }
        if me.given == me.buffer.len() {
            me.given = 0;
            me.buffer.clear();
            let read = pin!(me.stream.read_buf(&mut me.buffer)).poll(cx);
            if me.buffer.is_empty() {
                me.buffer = Vec::new();
                return read.map_ok(|_| ());
            }
        }
        let len = out.remaining().min(me.buffer.len() - me.given);
        out.put_slice(&me.buffer[me.given..][..len]);
        me.given += len;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ReadAhead<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write_vectored(cx, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use tokio::io::{AsyncWriteExt, DuplexStream, duplex};

    use super::*;

    /// Reads in pieces of 4 KiB until the stream has nothing more. Also returns whether it ended.
    fn drain(stream: &mut ReadAhead<DuplexStream>) -> (Vec<u8>, bool) {
        let (mut all, mut piece) = (Vec::new(), [0; 4096]);
        loop {
            let mut out = ReadBuf::new(&mut piece);
            let cx = &mut Context::from_waker(Waker::noop());
            match Pin::new(&mut *stream).poll_read(cx, &mut out).map(Result::unwrap) {
                Poll::Ready(()) if !out.filled().is_empty() => all.extend(out.filled()),
                polled @ (Poll::Ready(()) | Poll::Pending) => return (all, polled.is_ready()),
            }
        }
    }

    #[tokio::test]
    async fn all_bytes_arrive_in_order_and_an_idle_stream_has_no_buffer() {
        let (mut other, stream) = duplex(1 << 20);
        let mut stream = ReadAhead::new(stream);
        for len in [1, 4095, 4096, 4097, 4096 + BUFFER_BYTES, 100_001] {
            let sent: Vec<u8> = (0..251).cycle().take(len).collect();
            other.write_all(&sent).await.unwrap();
            assert_eq!(drain(&mut stream), (sent, false), "{len} bytes");
            assert_eq!(stream.buffer.capacity(), 0, "after {len} bytes");
        }
        other.write_all(&[7; 5000]).await.unwrap();
        drop(other);
        assert_eq!(drain(&mut stream), (vec![7; 5000], true));
    }

    #[tokio::test]
    async fn a_busy_stream_is_read_ahead() {
        let (mut other, stream) = duplex(1 << 20);
        let mut stream = ReadAhead::new(stream);
        other.write_all(&vec![1; 3 * BUFFER_BYTES]).await.unwrap();
        for _ in 0..2 {
            stream.read_exact(&mut [0; 4096]).await.unwrap();
        }
        assert_eq!(stream.buffer.len(), BUFFER_BYTES);
    }
}
