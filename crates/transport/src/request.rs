//! The body of a gRPC request, whose messages are counted as they arrive.
//!
//! The first bytes of a message contain its length. The rest of a long message is read only when it
//! has its turn. Until then, HTTP/2 flow control slows the client down. A message that is slow to
//! arrive gives up its turn, so that a client that stalls delays others only for a moment. Memory
//! and turn are kept until the call is answered, because the command stays in queues and logs until
//! then:
//!
//! ```text
//! Answer::poll ─► service ─► RequestBody::poll_frame ─► message complete ─► HELD
//!      └──────────────────── takes the memory from HELD ◄─────────────────────┘
//! ```

use std::cell::Cell;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use etcd_api::Refusal;
use http_body::{Body, Frame, SizeHint};
use parking_lot::Mutex;
use tokio::time::{Sleep, sleep};
use tonic::Status;

use crate::arrival::Arrival;
use crate::memory::{Account, Charge, Span, Turn, Use};

/// Maximum length of a message that is counted as part of its call, in bytes.
pub(crate) const TINY_BYTES_MAX: usize = 2 * 1024;

/// Maximum length of messages that need no turn, in bytes.
const SMALL_BYTES_MAX: usize = 32 * 1024;

/// Length of the head before each message, in bytes: a flag, and the message's length (big-endian).
pub(crate) const HEAD_BYTES: usize = 5;

/// Time after which a message that is still incomplete gives up its turn.
const TURN_TIMEOUT: Duration = Duration::from_secs(1);

/// What a complete request holds until it is answered.
pub(crate) struct Held {
    pub(crate) charge: Charge,
    _turns: Option<[Turn; 2]>,
}

thread_local! {
    /// What the current call has begun to hold since it was last polled.
    static HELD: Cell<Option<Box<Held>>> = const { Cell::new(None) };
}

/// Returns what a call has begun to hold while it was polled.
pub(crate) fn take_held() -> Option<Box<Held>> {
    HELD.take()
}

/// The body of a request.
pub struct RequestBody {
    body: tonic::body::Body,
    source: MessageSource,
    account: Arc<Account>,
    kind: Kind,
    framing: Framing,
    /// `None` between messages, and for tiny ones.
    reading: Option<Box<Reading>>,
    /// Counts tonic's buffer for a stream, which keeps the size of the longest message.
    kept: Option<Charge>,
    /// The memory of a message that has just become complete.
    pub(crate) held: Option<Box<Held>>,
}

/// The number of bytes that a request's reader takes next, so that flow control lets them pass.
#[derive(Clone, Default)]
pub(crate) struct Wanted(pub(crate) Arc<AtomicUsize>);

/// The turn of the next message, unless that was not expected to be long.
pub(crate) type PassedTurn = Arc<Mutex<Option<[Turn; 2]>>>;

/// Where the messages of a request come from.
pub(crate) enum MessageSource {
    /// The client.
    Client(Option<Wanted>),
    /// Code that has made them from what the client sent, and that notices if the client stalls.
    Converted,
    /// The same, if each message has got its turn before it was made.
    Expanded(PassedTurn),
}

/// How a method uses its requests.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// It takes one, and answers soon.
    Prompt,
    /// It takes one, and may wait for other clients: locks and elections.
    Waiting,
    /// It takes any number, at any time.
    Stream,
}

impl Kind {
    fn of(path: &str) -> Kind {
        match path {
            "/etcdserverpb.Watch/Watch" | "/etcdserverpb.Lease/LeaseKeepAlive" => Kind::Stream,
            _ if path.starts_with("/v3") => Kind::Waiting,
            _ => Kind::Prompt,
        }
    }
}

/// Returns how long a call of gRPC or JSON can hold its memory. Keepalives count as short, because
/// refusing them would end leases.
pub(crate) fn span_of(path: &str) -> Span {
    let method = path.rsplit('/').next().unwrap_or_default();
    let mut lasting = ["watch", "lock", "campaign", "observe"].into_iter();
    if lasting.any(|it| it.eq_ignore_ascii_case(method)) { Span::Lasting } else { Span::Short }
}

/// Finds the ends of messages in a stream of bytes.
#[derive(Default)]
struct Framing {
    head: [u8; HEAD_BYTES],
    /// Number of bytes of the current message's head that have arrived.
    head_len: usize,
    /// Number of bytes that the current message lacks after its head.
    missing: usize,
}

/// What some bytes did to a [`Framing`].
#[derive(Debug, Default, PartialEq, Eq)]
struct Advance {
    /// Whether a message ended.
    has_ended: bool,
    /// Length of the longest message whose head was completed.
    longest: usize,
}

type Waiting = Pin<Box<dyn Future<Output = Result<[Turn; 2], Refusal>> + Send>>;

/// A message that is counted.
struct Reading {
    arrival: Arrival,
    /// The bytes with which a long message begins, while it waits for its turn.
    waiting: Option<(Bytes, Waiting)>,
    turns: Option<[Turn; 2]>,
    turn_ends: Option<Pin<Box<Sleep>>>,
}

impl RequestBody {
    /// Wraps the body of a call of the method at `path`.
    pub(crate) fn new(
        body: tonic::body::Body,
        source: MessageSource,
        path: &str,
        account: Arc<Account>,
    ) -> RequestBody {
        let kind = Kind::of(path);
        RequestBody {
            body,
            source,
            account,
            kind,
            framing: Framing::default(),
            reading: None,
            kept: None,
            held: None,
        }
    }

    fn reading(&mut self) -> &mut Reading {
        self.reading.get_or_insert_with(|| {
            let arrival = Arrival::new(&self.account);
            Box::new(Reading { arrival, waiting: None, turns: None, turn_ends: None })
        })
    }

    /// Returns the wait of a message of this length for its turn, if it needs one.
    pub(crate) fn turn_for(&self, len: usize) -> Option<Waiting> {
        if len <= if self.account.is_crowded() { TINY_BYTES_MAX } else { SMALL_BYTES_MAX } {
            return None;
        }
        let ([own, all], account) = (self.account.queues(), Arc::clone(&self.account));
        Some(Box::pin(
            async move { Ok([own.wait(len).await?, all.wait_or_pass(len, account).await?]) },
        ))
    }

    /// Takes bytes that have arrived. Returns them, unless they must wait for their turn.
    fn on_data(&mut self, data: Bytes) -> Result<Option<Bytes>, Status> {
        let Advance { has_ended, longest } = self.framing.advance(&data);
        let passed = match &self.source {
            MessageSource::Expanded(turn) => turn.lock().take(),
            MessageSource::Client(_) | MessageSource::Converted => None,
        };
        if self.framing.is_between() && self.reading.is_none() && data.len() <= TINY_BYTES_MAX {
            return Ok(Some(data));
        }
        if has_ended && self.kind == Kind::Stream {
            let len = data.len() + self.reading.take().map_or(0, |it| it.arrival.charge.bytes());
            if SMALL_BYTES_MAX < len {
                self.kept
                    .get_or_insert_with(|| self.account.charge(Use::Connection))
                    .raise_to(len)?;
            }
        }
        self.reading().arrival.on_data(data.len())?;
        let waiting = match passed {
            Some(turns) => Some(Box::pin(std::future::ready(Ok(turns))) as Waiting),
            None => self.turn_for(longest),
        };
        let Some(waiting) = waiting else {
            self.proceed();
            return Ok(Some(data));
        };
        let reading = self.reading();
        reading.turns = None;
        reading.waiting = Some((data, waiting));
        Ok(None)
    }

    /// Asks for the rest of a message that may be read, or holds its memory if it is complete.
    fn proceed(&mut self) {
        if let MessageSource::Client(Some(Wanted(bytes))) = &self.source {
            bytes.store(self.framing.missing, Ordering::Relaxed);
        }
        if !self.framing.is_between() {
            return;
        }
        let Some(reading) = self.reading.take().filter(|_| self.kind != Kind::Stream) else {
            return;
        };
        let turns = reading.turns.filter(|_| self.kind == Kind::Prompt);
        self.held = Some(Box::new(Held { charge: reading.arrival.charge, _turns: turns }));
    }

    /// Returns the next frame, without passing the memory of its message to the call.
    pub(crate) fn poll_counted(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        loop {
            if let Some(reading) = &mut self.reading
                && let Some((data, waiting)) = &mut reading.waiting
            {
                let (turns, data) = (ready!(waiting.as_mut().poll(cx)), std::mem::take(data));
                reading.waiting = None;
                reading.turns = Some(turns.map_err(Status::from)?);
                self.proceed();
                return Poll::Ready(Some(Ok(Frame::data(data))));
            }
            let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) else {
                return self.poll_stalled(cx).map(|status| Some(Err(status)));
            };
            let Some(frame) = frame.transpose()? else { return Poll::Ready(None) };
            match frame.into_data() {
                Ok(data) => {
                    if let Some(data) = self.on_data(data)? {
                        return Poll::Ready(Some(Ok(Frame::data(data))));
                    }
                }
                Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
            }
        }
    }

    /// Call this while there are no bytes. Ready if they should have come.
    fn poll_stalled(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        let may_be_silent = self.kind == Kind::Stream && self.framing.is_between();
        if may_be_silent || !matches!(self.source, MessageSource::Client(_)) {
            return Poll::Pending;
        }
        let reading = self.reading();
        if reading.turns.is_some() {
            let ends = reading.turn_ends.get_or_insert_with(|| Box::pin(sleep(TURN_TIMEOUT)));
            if ends.as_mut().poll(cx).is_ready() {
                reading.turns = None;
                reading.arrival.charge.account().queues()[1].is_held_up.notify_waiters();
            }
        }
        reading.arrival.poll_stalled(cx)
    }
}

impl Framing {
    fn is_between(&self) -> bool {
        self.head_len == 0
    }

    fn advance(&mut self, mut bytes: &[u8]) -> Advance {
        let mut advance = Advance::default();
        while !bytes.is_empty() {
            if self.head_len < HEAD_BYTES {
                let (head, rest) = bytes.split_at(bytes.len().min(HEAD_BYTES - self.head_len));
                self.head[self.head_len..][..head.len()].copy_from_slice(head);
                (self.head_len, bytes) = (self.head_len + head.len(), rest);
                let Some(len) = message_len(&self.head[..self.head_len]) else { break };
                (self.missing, advance.longest) = (len, advance.longest.max(len));
            }
            let len = self.missing.min(bytes.len());
            (self.missing, bytes) = (self.missing - len, &bytes[len..]);
            if self.missing == 0 {
                (self.head_len, advance.has_ended) = (0, true);
            }
        }
        advance
    }
}

/// Returns the length of the message that begins with these bytes. `None` if there are too few.
pub(crate) fn message_len(bytes: &[u8]) -> Option<usize> {
    let (_, len) = bytes.get(..HEAD_BYTES)?.split_first()?;
    Some(len.iter().fold(0, |len, byte| len << 8 | usize::from(*byte)))
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let me = self.get_mut();
        let polled = me.poll_counted(cx);
        if let Some(held) = me.held.take() {
            HELD.set(Some(held));
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        let waits = self.reading.as_ref().is_some_and(|reading| reading.waiting.is_some());
        !waits && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn length_of_a_message_is_in_its_first_bytes() {
        assert_eq!(message_len(&[0, 0, 1, 0, 2, 9]), Some(65_538));
        assert_eq!(message_len(&[0, 0, 1, 0]), None);
    }

    #[test]
    fn ends_of_messages_are_found_wherever_the_bytes_are_split() {
        let bytes = [0, 0, 0, 0, 2, 7, 7, 0, 0, 0, 0, 0];
        for at in 1..bytes.len() {
            let mut framing = Framing::default();
            let longest = if at < HEAD_BYTES { 0 } else { 2 };
            assert_eq!(framing.advance(&bytes[..at]), Advance { has_ended: 7 <= at, longest });
            assert_eq!(framing.is_between(), at == 7, "split at {at}");
            assert!(framing.advance(&bytes[at..]).has_ended && framing.is_between());
        }
    }
}
