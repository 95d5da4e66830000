//! Collects everything that is written to a connection in one turn.
//!
//! hyper writes and flushes each response when it is ready. [`Coalesce`] sits between hyper and the
//! socket: it stores the bytes and reports success at once. At the end of the turn, the driver
//! calls [`Pump::poll`], which sends everything with one system call.
//!
//! Invariant: written bytes are neither lost nor reordered. Bytes leave the buffer only when the
//! stream has accepted them.

use std::cell::Cell;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Number of buffered bytes from which on a write waits for the stream. Otherwise the responses for
/// a client that does not read would fill the memory.
const PENDING_BYTES_MAX: usize = 64 * 1024;

/// Number of bytes after which a connection waits for its next turn. Otherwise a client that reads
/// a large response quickly would delay all others.
const TURN_BYTES_MAX: usize = 256 * 1024;

/// Number of bytes that make a turn long, read or written.
const LONG_TURN_BYTES: usize = 64 * 1024;

/// Number of bytes that are read from a client that takes none of what is written. Otherwise the
/// answers without a body, which flow control does not hold back, would fill the memory.
const UNANSWERED_BYTES_MAX: usize = 1 << 20;

/// Size in bytes above which a spare buffer is freed.
const SPARE_BYTES_MAX: usize = 256 * 1024;

thread_local! {
    /// The write buffer, shared by the connections of this thread. An idle connection holds no
    /// buffer.
    static SPARE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// The stream that hyper reads from and writes to.
pub(crate) struct Coalesce<S> {
    shared: Arc<Mutex<Shared<S>>>,
}

/// The driver's end, which sends the written bytes to the stream.
pub(crate) struct Pump<S> {
    shared: Arc<Mutex<Shared<S>>>,
}

/// One task polls both ends, so the lock is always free.
struct Shared<S> {
    stream: S,
    pending: Vec<u8>,
    /// Number of bytes of `pending` that the stream has accepted.
    taken: usize,
    /// Whether the stream may hold back accepted bytes until it is flushed.
    is_unflushed: bool,
    /// Number of bytes written since the turn began.
    turn_bytes: usize,
    /// Number of bytes read since the turn began.
    read_bytes: usize,
    /// Number of bytes read while others have waited for the stream.
    unanswered_bytes: usize,
    /// Whether a read or a write waits for room in the buffer.
    is_write_waiting: bool,
}

/// Creates the two ends of a stream.
pub(crate) fn coalesce<S>(stream: S) -> (Coalesce<S>, Pump<S>) {
    let shared = Arc::new(Mutex::new(Shared {
        stream,
        pending: Vec::new(),
        taken: 0,
        is_unflushed: false,
        turn_bytes: 0,
        read_bytes: 0,
        unanswered_bytes: 0,
        is_write_waiting: false,
    }));
    (Coalesce { shared: Arc::clone(&shared) }, Pump { shared })
}

fn lock<S>(shared: &Mutex<Shared<S>>) -> MutexGuard<'_, Shared<S>> {
    // Writes append whole slices, so the buffer is valid even after a panic.
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<S: AsyncWrite + Unpin> Pump<S> {
    /// Returns whether the current turn has moved much data.
    pub(crate) fn is_turn_long(&self) -> bool {
        let shared = lock(&self.shared);
        shared.turn_bytes.max(shared.read_bytes) >= LONG_TURN_BYTES
    }

    /// Ends a turn: sends the written bytes to the stream. Ready when nothing is left.
    pub(crate) fn poll(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut shared = lock(&self.shared);
        shared.turn_bytes = 0;
        shared.read_bytes = 0;
        ready!(shared.poll_pump(cx))?;
        if std::mem::take(&mut shared.is_write_waiting) {
            cx.waker().wake_by_ref();
        }
        Poll::Ready(Ok(()))
    }

    /// Sends the remaining bytes, and shuts down the stream.
    pub(crate) fn poll_shutdown(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut shared = lock(&self.shared);
        ready!(shared.poll_pump(cx))?;
        Pin::new(&mut shared.stream).poll_shutdown(cx)
    }
}

impl<S> Shared<S> {
    fn pending_len(&self) -> usize {
        self.pending.len() - self.taken
    }
}

impl<S: AsyncWrite + Unpin> Shared<S> {
    fn push(&mut self, bytes: &[u8]) {
        if self.pending.capacity() == 0 {
            self.pending = SPARE.take();
        }
        self.pending.extend_from_slice(bytes);
        self.turn_bytes += bytes.len();
    }

    fn poll_pump(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.taken < self.pending.len() {
            let rest = &self.pending[self.taken..];
            let len = ready!(Pin::new(&mut self.stream).poll_write(cx, rest))?;
            if len == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.taken += len;
            self.unanswered_bytes = 0;
            assert!(
                self.taken <= self.pending.len(),
                "the stream accepted more bytes than it was given"
            );
            self.is_unflushed = true;
        }
        if self.pending.capacity() != 0 {
            self.taken = 0;
            self.pending.clear();
            let spare = std::mem::take(&mut self.pending);
            if spare.capacity() <= SPARE_BYTES_MAX {
                SPARE.set(spare);
            }
        }
        if self.is_unflushed {
            ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
            self.is_unflushed = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Waits until there is room for a write.
    fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.turn_bytes >= TURN_BYTES_MAX {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        if self.pending_len() >= PENDING_BYTES_MAX {
            self.is_write_waiting = true;
            ready!(self.poll_pump(cx))?;
        }
        self.is_write_waiting = false;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Coalesce<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (mut shared, before) = (lock(&self.shared), buffer.filled().len());
        if shared.read_bytes >= LONG_TURN_BYTES {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        if shared.unanswered_bytes >= UNANSWERED_BYTES_MAX {
            shared.is_write_waiting = true;
            return Poll::Pending;
        }
        let read = Pin::new(&mut shared.stream).poll_read(cx, buffer);
        let len = buffer.filled().len() - before;
        shared.read_bytes += len;
        if shared.pending_len() != 0 {
            shared.unanswered_bytes += len;
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Coalesce<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut shared = lock(&self.shared);
        ready!(shared.poll_room(cx))?;
        shared.push(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut shared = lock(&self.shared);
        ready!(shared.poll_room(cx))?;
        let mut len = 0;
        for slice in slices {
            shared.push(slice);
            len += slice.len();
        }
        Poll::Ready(Ok(len))
    }

    /// Makes hyper combine small frames itself, which saves one call for each.
    fn is_write_vectored(&self) -> bool {
        false
    }

    fn poll_flush(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut shared = lock(&self.shared);
        ready!(shared.poll_pump(cx))?;
        Pin::new(&mut shared.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::{Wake, Waker};

    use super::*;

    /// A stream that accepts nothing until it is opened.
    #[derive(Default)]
    struct Moody {
        is_open: bool,
        taken: usize,
    }

    impl AsyncWrite for Moody {
        fn poll_write(
            mut self: Pin<&mut Self>,
            _cx: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            if !self.is_open {
                return Poll::Pending;
            }
            self.taken += bytes.len();
            Poll::Ready(Ok(bytes.len()))
        }

        fn poll_flush(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    #[derive(Default)]
    struct Count(AtomicUsize);

    impl Wake for Count {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn write_that_finds_no_room_waits_and_is_woken_when_there_is_some() {
        let wakes = Arc::new(Count::default());
        let waker = Waker::from(Arc::clone(&wakes));
        let mut cx = Context::from_waker(&waker);
        let (mut written, pump) = coalesce(Moody::default());
        let chunk = vec![0; PENDING_BYTES_MAX];
        let mut write = |cx: &mut _| Pin::new(&mut written).poll_write(cx, &chunk);
        assert!(write(&mut cx).is_ready(), "an empty buffer has room");
        assert!(pump.poll(&mut cx).is_pending(), "the stream accepts nothing");
        assert!(write(&mut cx).is_pending(), "a full buffer has no room");
        assert_eq!(wakes.0.load(Ordering::Relaxed), 0);
        lock(&pump.shared).stream.is_open = true;
        assert!(pump.poll(&mut cx).is_ready());
        assert_eq!(wakes.0.load(Ordering::Relaxed), 1, "the waiting write is woken");
        assert!(write(&mut cx).is_ready());
        assert!(pump.poll(&mut cx).is_ready());
        assert_eq!(wakes.0.load(Ordering::Relaxed), 1, "no write is waiting");
        assert_eq!(lock(&pump.shared).stream.taken, 2 * PENDING_BYTES_MAX);
    }

    #[test]
    fn connection_that_has_much_to_send_waits_for_its_next_turn() {
        let wakes = Arc::new(Count::default());
        let waker = Waker::from(Arc::clone(&wakes));
        let mut cx = Context::from_waker(&waker);
        let (mut written, pump) = coalesce(Moody { is_open: true, taken: 0 });
        let chunk = vec![0; PENDING_BYTES_MAX];
        for turn in 1..=3 {
            while Pin::new(&mut written).poll_write(&mut cx, &chunk).is_ready() {}
            assert_eq!(
                wakes.0.load(Ordering::Relaxed),
                turn,
                "the connection asks for another turn"
            );
            assert!(pump.poll(&mut cx).is_ready(), "the stream accepts everything");
            assert_eq!(lock(&pump.shared).stream.taken, turn * TURN_BYTES_MAX);
        }
    }

    #[test]
    fn idle_connection_keeps_no_buffer() {
        let mut cx = Context::from_waker(Waker::noop());
        let (mut written, pump) = coalesce(Moody { is_open: true, taken: 0 });
        assert!(Pin::new(&mut written).poll_write(&mut cx, b"text").is_ready());
        assert!(pump.poll(&mut cx).is_ready());
        assert_eq!(lock(&pump.shared).pending.capacity(), 0);
        let spare = SPARE.take();
        assert!(spare.capacity() >= 4, "the buffer is kept for the next connection");
    }
}
