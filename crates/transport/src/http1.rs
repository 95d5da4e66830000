//! The timers of an HTTP/1 connection, which hyper has only in other forms than Go's server.
//!
//! An idle connection stays open, and only headers that have begun must be completed in time. A
//! client that closes its side after a request gets the answer, unless that takes long.

use std::borrow::Cow;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

use crate::memory::{Account, Charge, Use};

/// Number of bytes that are read at once. With more, hyper enlarges its buffer and keeps it.
const READ_BYTES_MAX: usize = 16 << 10;

/// Pieces of an answer are joined up to this size. Some clients expect a short body to arrive with
/// its headers, as it does from Go's server.
const JOINED_BYTES_MAX: usize = 4 << 10;

/// Time between two checks whether a client that has closed its side has its answer.
const ANSWERED_INTERVAL: Duration = Duration::from_millis(10);

/// How far the current request is. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Exchange(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The time limit and the memory of headers that are incomplete.
    head: Option<(Pin<Box<Sleep>>, Charge)>,
    /// EOF is ignored until this time.
    patient_until: Option<Instant>,
    is_upgraded: bool,
}

/// The stream below hyper.
pub(crate) struct Timed<S> {
    stream: S,
    exchange: Exchange,
    account: Arc<Account>,
    head_timeout: Duration,
    /// Counts hyper's buffer, which keeps the size of the longest headers.
    kept: Charge,
    /// Runs once the client has closed its side.
    closed: Option<Pin<Box<Sleep>>>,
}

impl Exchange {
    /// Records that the headers of a request for this path are complete.
    pub(crate) fn on_request(&self, path: &str) {
        let seconds = match path {
            // A client that has gone must not get a lock.
            _ if path.ends_with("/lock") || path.ends_with("/campaign") => 0,
            _ if crate::gateway::has(path) => 1,
            _ => 10,
        };
        let mut state = self.0.lock();
        state.head = None;
        state.patient_until = Some(Instant::now() + Duration::from_secs(seconds));
    }

    /// Ends the timers, because WebSocket has its own.
    pub(crate) fn on_upgraded(&self) {
        *self.0.lock() = State { is_upgraded: true, ..State::default() };
    }

    pub(crate) fn timed<S>(
        &self,
        stream: S,
        account: Arc<Account>,
        head_timeout: Duration,
    ) -> Timed<S> {
        let kept = account.charge(Use::Connection);
        Timed { stream, exchange: self.clone(), account, head_timeout, kept, closed: None }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Timed<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Timed { stream, exchange, account, head_timeout, kept, closed } = self.get_mut();
        let mut state = exchange.0.lock();
        if state.head.as_mut().is_some_and(|(timer, _)| timer.as_mut().poll(cx).is_ready()) {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        if closed.is_none() {
            let len = buffer.remaining().min(READ_BYTES_MAX);
            let mut part = ReadBuf::new(buffer.initialize_unfilled_to(len));
            match ready!(Pin::new(stream).poll_read(cx, &mut part)) {
                // Few clients end TLS first.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
                result => result?,
            }
            if let len @ 1.. = part.filled().len() {
                buffer.advance(len);
                if !state.is_upgraded && !account.is_busy() {
                    let begin = || (Box::pin(sleep(*head_timeout)), account.charge(Use::Request));
                    let head = &mut state.head.get_or_insert_with(begin).1;
                    let enlarged = 2 * (head.bytes() + len).saturating_sub(READ_BYTES_MAX);
                    let counted = head.grow(len).and_then(|()| kept.raise_to(enlarged));
                    counted.map_err(|_| io::ErrorKind::OutOfMemory)?;
                }
                return Poll::Ready(Ok(()));
            }
        }
        while account.is_busy() && Some(Instant::now()) < state.patient_until {
            ready!(closed.insert(Box::pin(sleep(ANSWERED_INTERVAL))).as_mut().poll(cx));
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Timed<S> {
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
        self.poll_write(cx, &next_write(pieces))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

/// Joins the first pieces if they are short. Returns a long first piece without copying it.
fn next_write<'a>(pieces: &'a [IoSlice<'_>]) -> Cow<'a, [u8]> {
    let mut joined = Cow::Borrowed(&[][..]);
    for piece in pieces {
        if joined.is_empty() {
            joined = Cow::Borrowed(&piece[..]);
        } else if joined.len() + piece.len() <= JOINED_BYTES_MAX {
            joined.to_mut().extend_from_slice(piece);
        } else {
            break;
        }
    }
    joined
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_pieces_share_a_write_and_a_long_one_is_not_copied() {
        let long = [b'x'; JOINED_BYTES_MAX];
        let pieces = [&b"head"[..], b"body", b"", &long, b"end"].map(IoSlice::new);
        assert_eq!(*next_write(&pieces), *b"headbody");
        assert!(matches!(next_write(&pieces[2..]), Cow::Borrowed(piece) if piece == long));
    }
}
