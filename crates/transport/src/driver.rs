//! Drives one HTTP/2 connection in turns: reads, runs its calls, and sends what they have written.
//!
//! Buffers belong to the thread and are lent for a turn, so an idle connection holds none.

use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http2::{Connection, FRAME_BYTES_MAX, Limits};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};

use tokio::task::coop::unconstrained;
use tokio::time::{Instant, Sleep, sleep, sleep_until, timeout};

use crate::calls::{Calls, Room};
use crate::dispatch::Dispatch;
use crate::memory::{Charge, Use};
use crate::options::Options;
use crate::share::Reservation;
use crate::slices::{SLICE, give_way};

/// This many bytes, read or written, make a turn long.
const LONG_TURN_BYTES: usize = 64 << 10;

/// Number of written bytes after which a turn ends. Otherwise a client that reads a large response
/// quickly would delay all others.
const TURN_BYTES_MAX: usize = 256 << 10;

/// Number of unsent bytes from which on nothing is read. Otherwise the answers without a body,
/// which flow control does not hold back, would fill the memory.
const UNSENT_BYTES_MAX: usize = 1 << 20;

/// The window of each stream while requests take much memory, in bytes. It holds the length of a
/// message, whose rest is asked for when it has its turn.
const NARROW_WINDOW_BYTES: u32 = 1 << 10;

/// Shortest time between two searches for calls whose deadlines have passed.
const EXPIRY_INTERVAL: Duration = Duration::from_millis(50);

/// Maximum size of a request's headers in bytes, as in Go's HTTP server.
const HEADERS_BYTES_MAX: u32 = 1 << 20;

/// Longest time that the connection itself waits for the end of a request.
const REQUEST_PATIENCE: Duration = Duration::from_secs(1);

thread_local! {
    static INPUT: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
    static OUTPUT: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };

}

/// Why an HTTP/2 connection ended, unless one side closed it regularly.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DriverError {
    /// The client has violated the protocol.
    #[error("the client has violated HTTP/2: {0}")]
    Protocol(#[from] http2::Error),
    /// The client has not begun HTTP/2, or not answered a ping.
    #[error("the client is silent")]
    Silent,

    /// The connection broke.
    #[error("connection broke")]
    Io(#[from] io::Error),
}

/// How a turn has ended.
enum Turn {
    /// The connection has moved much data, and gives way to all others.
    Long,
    /// There are no more requests to serve.
    Last,
}

struct Driver<'o, S> {
    stream: S,
    options: &'o Options,
    connection: Connection,
    calls: Calls,
    /// The memory that the connection holds between two turns.
    buffers: Charge,
    is_narrow: bool,
    /// The room for wide windows, once the client has needed them.
    wide: Option<Reservation>,
    /// The next time to look for calls whose deadlines have passed.
    expiry: Option<Pin<Box<Sleep>>>,
    /// The beginning of a frame whose rest has not arrived.
    partial: Vec<u8>,
    /// Whether the stream may hold back bytes until it is flushed.
    is_unflushed: bool,
    /// Number of bytes that were read and written in this turn.
    moved: usize,
    /// When the client last sent something.
    heard_at: Instant,
    /// Whether the client has been silent since a ping was sent.
    is_pinged: bool,
    /// The next time to check whether the client is silent.
    silence: Option<Pin<Box<Sleep>>>,
    /// The time to stop waiting for the ends of requests.
    patience: Option<Pin<Box<Sleep>>>,
}

/// Serves a connection until it ends. When `closing` is ready, the client is asked to leave.
pub(crate) async fn drive<S: AsyncRead + AsyncWrite + Unpin>(
    stream: S,
    dispatch: Dispatch,
    options: &Options,
    closing: impl Future<Output = ()>,
) -> Result<(), DriverError> {
    let account = Arc::clone(&dispatch.account);
    let mut driver = Driver::new(stream, dispatch, options);
    let mut paced = pin!(account.is_paced.notified());
    let (mut closing, mut is_closing) = (pin!(closing), false);
    let ended = loop {
        let turn = poll_fn(|cx| {
            if !is_closing && closing.as_mut().poll(cx).is_ready() {
                is_closing = true;
                driver.connection.close();
            }
            while paced.as_mut().poll(cx).is_ready() {
                paced.set(account.is_paced.notified());
                driver.calls.pass_unread(&mut driver.connection);
            }
            driver.turn(cx)
        });
        // A turn has limits of its own. Tokio's would end it after 128 calls.
        match unconstrained(turn).await {
            Ok(Turn::Long) => Box::pin(give_way()).await,
            Ok(Turn::Last) => break Ok(()),
            Err(DriverError::Protocol(error)) => break Err(error.into()),
            Err(error @ (DriverError::Silent | DriverError::Io(_))) => {
                return Err(error);
            }
        }
    };
    let Driver { mut stream, mut connection, calls, .. } = driver;
    drop(calls);
    let goodbye = async {
        stream.write_all(connection.output()).await?;
        stream.shutdown().await?;
        if is_closing {
            // A closed socket answers the client's next frame with a reset, and drops what it has
            // not delivered yet. The client may end the connection in any way.
            drop(tokio::io::copy(&mut stream, &mut tokio::io::sink()).await);
        }
        Ok::<(), io::Error>(())
    };
    let said = Box::pin(timeout(options.opening_timeout, goodbye)).await;
    ended.and_then(|()| Ok(said.map_err(|_| DriverError::Silent)??))
}

impl<'o, S: AsyncRead + AsyncWrite + Unpin> Driver<'o, S> {
    fn new(stream: S, dispatch: Dispatch, options: &'o Options) -> Driver<'o, S> {
        let [stream_window, connection_window] = options.memory.windows();
        Driver {
            stream,
            options,
            connection: Connection::new(Limits {
                streams_max: options.concurrent_streams_max,
                stream_window,
                connection_window,
                header_bytes_max: HEADERS_BYTES_MAX,
            }),
            buffers: dispatch.account.charge(Use::Buffer),
            is_narrow: false,
            wide: None,
            expiry: None,
            calls: Calls::new(dispatch),
            partial: Vec::new(),
            is_unflushed: false,
            moved: 0,
            heard_at: Instant::now(),
            is_pinged: false,
            silence: Some(Box::pin(sleep(options.opening_timeout))),
            patience: None,
        }
    }

    fn turn(&mut self, cx: &mut Context<'_>) -> Poll<Result<Turn, DriverError>> {
        self.moved = 0;
        let room =
            if self.options.memory.has_much(Use::Buffer) { Room::SMALL } else { Room::USUAL };
        let now = Instant::now();
        self.calls.begin_turn(now, room);
        if self.connection.output().capacity() == 0 {
            *self.connection.output() = OUTPUT.take();
        }
        let mut can_send = self.send(cx)?.is_ready();
        let is_backed_up = UNSENT_BYTES_MAX <= self.connection.output().len();
        let has_left = !is_backed_up && self.receive(cx, now)?;
        self.check_silence(cx)?;
        self.check_deadlines(cx, now);
        self.size_windows();
        self.calls.take_woken();
        let read = std::mem::take(&mut self.moved);
        let mut is_late;
        loop {
            let has_more = self.calls.run(&mut self.connection, can_send);
            is_late = has_more && 4 * SLICE <= now.elapsed();
            can_send = can_send && self.send(cx)?.is_ready();
            if !has_more || is_late || TURN_BYTES_MAX <= self.moved {
                break;
            }
        }
        self.check_patience(cx);
        if self.connection.output().is_empty() {
            let output = std::mem::take(self.connection.output());
            if output.capacity() <= TURN_BYTES_MAX {
                OUTPUT.set(output);
            }
        } else if room == Room::SMALL {
            self.connection.output().shrink_to_fit();
        }
        self.buffers.force(self.connection.buffered_bytes());
        if has_left || (can_send && self.connection.is_closed() && self.calls.are_answered()) {
            return Poll::Ready(Ok(Turn::Last));
        }
        if is_late || LONG_TURN_BYTES <= read.max(self.moved) {
            return Poll::Ready(Ok(Turn::Long));
        }
        self.calls.wait(cx);
        Poll::Pending
    }

    fn size_windows(&mut self) {
        let account = self.buffers.account();
        self.is_narrow = account.must_narrow(self.is_narrow);
        if self.wide.is_none() {
            self.wide = account.try_widen().inspect(|_| self.connection.widen());
        }
        self.connection.narrow(self.is_narrow.then_some(NARROW_WINDOW_BYTES));
    }

    /// Reads and handles what has arrived. Returns whether the client has disconnected.
    fn receive(&mut self, cx: &mut Context<'_>, now: Instant) -> Result<bool, DriverError> {
        let mut input = INPUT.take();
        // The requests of one turn reach the member as one batch.
        let [window, _] = self.options.memory.windows();
        input.resize(FRAME_BYTES_MAX + window as usize, 0);
        let has_left = self.receive_in(&mut input, cx, now);
        INPUT.set(input);
        has_left
    }

    fn receive_in(
        &mut self,
        input: &mut [u8],
        cx: &mut Context<'_>,
        now: Instant,
    ) -> Result<bool, DriverError> {
        let (mut buffer, mut has_left) = (ReadBuf::new(&mut input[FRAME_BYTES_MAX..]), false);
        while !has_left && buffer.remaining() != 0 {
            let before = buffer.remaining();
            match Pin::new(&mut self.stream).poll_read(cx, &mut buffer) {
                Poll::Pending => break,
                // Few clients end TLS before they disconnect.
                Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => {}
                Poll::Ready(result) => result?,
            }
            has_left = buffer.remaining() == before;
        }
        let len = buffer.filled().len();
        if len == 0 {
            return Ok(has_left);
        }
        let was_pinged = self.is_pinged;
        self.connection.on_time(now - self.heard_at);
        (self.heard_at, self.is_pinged, self.moved) = (now, false, self.moved + len);
        let start = FRAME_BYTES_MAX - self.partial.len();
        input[start..FRAME_BYTES_MAX].copy_from_slice(&self.partial);
        let mut rest = &input[start..FRAME_BYTES_MAX + len];
        let was_opened = self.connection.is_opened();
        while let Some(event) = self.connection.receive(&mut rest)? {
            self.calls.on_event(&mut self.connection, event);
        }
        self.partial = rest.to_vec();
        if (was_pinged || !was_opened) && self.connection.is_opened() {
            self.silence = self.options.keepalive_interval.map(|it| Box::pin(sleep(it)));
        }
        Ok(has_left)
    }

    /// Sends the output. Ready when nothing is left.
    fn send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let output = self.connection.output();
        while !output.is_empty() {
            let len = ready!(Pin::new(&mut self.stream).poll_write(cx, output))?;
            if len == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            output.drain(..len);
            (self.moved, self.is_unflushed) = (self.moved + len, true);
        }
        if self.is_unflushed {
            ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
            self.is_unflushed = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Pings a client that has been silent for long, and fails if it stays so.
    fn check_silence(&mut self, cx: &mut Context<'_>) -> Result<(), DriverError> {
        while let Some(timer) = &mut self.silence
            && timer.as_mut().poll(cx).is_ready()
        {
            let interval = self.options.keepalive_interval.filter(|_| self.connection.is_opened());
            let interval = interval.filter(|_| !self.is_pinged).ok_or(DriverError::Silent)?;
            let mut wait = interval.saturating_sub(self.heard_at.elapsed());
            if wait.is_zero() {
                self.connection.ping();
                (self.is_pinged, wait) = (true, self.options.keepalive_timeout);
            }
            timer.set(sleep(wait));
        }
        Ok(())
    }

    fn check_deadlines(&mut self, cx: &mut Context<'_>, now: Instant) {
        if let Some(timer) = self.expiry.take_if(|timer| timer.as_mut().poll(cx).is_ready()) {
            self.calls.expire(&mut self.connection, now.max(timer.deadline()));
        }
        let Some(due) = self.calls.deadline().map(|it| it.max(now + EXPIRY_INTERVAL)) else {
            return;
        };
        if self.expiry.as_ref().is_none_or(|timer| due < timer.deadline())
            && self.expiry.insert(Box::pin(sleep_until(due))).as_mut().poll(cx).is_ready()
        {
            cx.waker().wake_by_ref();
        }
    }

    /// Limits the time for which the calls wait for the ends of requests.
    fn check_patience(&mut self, cx: &mut Context<'_>) {
        if self.patience.is_none() && self.calls.waits_for_requests() {
            self.patience = Some(Box::pin(sleep(REQUEST_PATIENCE)));
        }
        if self.patience.take_if(|timer| timer.as_mut().poll(cx).is_ready()).is_some() {
            self.calls.stop_waiting(&mut self.connection);
            cx.waker().wake_by_ref();
        }
    }
}
