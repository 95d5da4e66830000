//! Messages that wait to be sent to one peer, and the connection that they are sent on.

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;
use replica::PeerMessage;
use tokio::io::AsyncWrite;
use tokio::sync::Notify;
use versions::{Capability, Level};

use super::frame::put_arriving;
use super::wire::put_message;

/// Maximum size of the messages that wait for a slow connection, in bytes. Further messages are
/// dropped, which Raft tolerates.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// Size above which the memory of an empty buffer is released, in bytes.
const IDLE_BYTES_MAX: usize = 1 << 20;

type Sink = Box<dyn AsyncWrite + Send + Unpin>;

/// Messages that wait to be sent to one peer.
///
/// The driver writes to the connection itself, as far as that does not block, before it waits for
/// its disk. So followers work while the leader syncs. The link's own task sends the rest.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    state: Mutex<State>,
    left_over: Notify,
}

#[derive(Default)]
struct State {
    sink: Option<Sink>,
    waiting: Vec<u8>,
    /// Number of bytes of `waiting` that were sent.
    sent: usize,
    /// Number of bytes of `waiting` that [`Outbox::flush`] has already reported.
    counted: usize,
    /// Whether a write to the connection has failed.
    broken: bool,
    /// What the peer has announced on this connection so far.
    level: Level,
}

/// What happened to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Posted {
    /// It will be sent unless the connection breaks.
    Waiting,
    /// It will never be sent.
    Dropped,
}

impl Outbox {
    /// Adds a message.
    pub(crate) fn post(&self, message: &PeerMessage) -> Posted {
        let mut state = self.state.lock();
        if state.sink.is_none() || state.broken || state.waiting.len() > WAITING_BYTES_MAX {
            return Posted::Dropped;
        }
        if needed_for(message).is_some_and(|capability| !state.level.supports(capability)) {
            return Posted::Dropped;
        }
        put_message(&mut state.waiting, message);
        Posted::Waiting
    }

    /// Returns what the peer has announced on this connection so far.
    pub(crate) fn level(&self) -> Level {
        self.state.lock().level
    }

    /// Records that the peer on this connection has at least this level.
    pub(crate) fn raise_level(&self, level: Level) {
        let mut state = self.state.lock();
        state.level = state.level.max(level);
    }

    /// Adds bytes that are already framed.
    pub(crate) fn post_frame(&self, put: impl FnOnce(&mut Vec<u8>)) {
        let mut state = self.state.lock();
        if state.sink.is_some() && !state.broken {
            put(&mut state.waiting);
        }
    }

    /// Tells the peer that its long frame is still arriving.
    pub(crate) fn send_arrival_notice(&self) {
        if self.level().supports(Capability::ArrivalNotices) {
            self.post_frame(put_arriving);
            self.flush();
        }
    }

    /// Sends as much as the connection accepts without waiting, and leaves the rest to
    /// [`Outbox::drain`]. Returns the number of bytes added since the last call.
    pub(crate) fn flush(&self) -> usize {
        let mut state = self.state.lock();
        let bytes = state.waiting.len() - state.counted;
        state.counted = state.waiting.len();
        if state.waiting.is_empty() {
            return bytes;
        }
        let done = state.poll(&mut Context::from_waker(Waker::noop()));
        if done.is_pending() || state.broken {
            self.left_over.notify_one();
        }
        bytes
    }

    /// Sets the connection that messages are sent on from now on.
    pub(crate) fn connect(&self, sink: Sink) {
        let mut state = self.state.lock();
        *state = State { sink: Some(sink), ..State::default() };
    }

    /// Removes the connection and drops the waiting messages.
    pub(crate) fn disconnect(&self) {
        let mut state = self.state.lock();
        *state = State::default();
    }

    /// Returns whether there is a working connection.
    pub(crate) fn is_connected(&self) -> bool {
        let state = self.state.lock();
        state.sink.is_some() && !state.broken
    }

    /// Sends what [`Outbox::flush`] leaves over, until the connection breaks.
    pub(crate) async fn drain(&self) {
        loop {
            self.left_over.notified().await;
            std::future::poll_fn(|context| self.state.lock().poll(context)).await;
            if self.state.lock().broken {
                return;
            }
        }
    }
}

/// Returns what a peer must support for a message. Peers close the connection after an unknown one.
fn needed_for(message: &PeerMessage) -> Option<Capability> {
    match message {
        PeerMessage::CheckResults(_) => Some(Capability::Comparison),
        PeerMessage::Report(report) if report.testimony.is_some() => Some(Capability::Stamps),
        PeerMessage::Report(_) | PeerMessage::RecordsWanted(_) | PeerMessage::ShortOfSpace => {
            Some(Capability::Reports)
        }
        PeerMessage::Raft(_)
        | PeerMessage::Forward { .. }
        | PeerMessage::ForwardChange { .. }
        | PeerMessage::ForwardRefused { .. }
        | PeerMessage::LeaseRequest { .. }
        | PeerMessage::LeaseResponse { .. }
        | PeerMessage::LeaseRefused { .. }
        // Only a peer that has asked for them gets them.
        | PeerMessage::Records(_) => None,
    }
}

impl State {
    /// Sends the waiting bytes. Ready when all are sent, or the connection is broken.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some(sink) = &mut self.sink else { return Poll::Ready(()) };
        while self.sent < self.waiting.len() && !self.broken {
            match Pin::new(&mut *sink).poll_write(context, &self.waiting[self.sent..]) {
                Poll::Ready(Ok(0)) | Poll::Ready(Err(_)) => self.broken = true,
                Poll::Ready(Ok(written)) => {
                    self.sent += written;
                }
                Poll::Pending => {
                    // A slow peer may never take all.
                    if self.waiting.len() / 2 < self.sent {
                        self.counted = self.counted.saturating_sub(self.sent);
                        self.waiting.drain(..std::mem::take(&mut self.sent));
                    }
                    return Poll::Pending;
                }
            }
        }
        self.waiting.clear();
        self.waiting.shrink_to(IDLE_BYTES_MAX);
        self.sent = 0;
        self.counted = 0;
        match Pin::new(sink).poll_flush(context) {
            Poll::Ready(Err(_)) => self.broken = true,
            Poll::Ready(Ok(())) => {}
            Poll::Pending => return Poll::Pending,
        }
        Poll::Ready(())
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("State")
            .field("connected", &self.sink.is_some())
            .field("waiting", &(self.waiting.len() - self.sent))
            .field("broken", &self.broken)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use replica::PeerMessage;
    use tokio::io::AsyncReadExt;

    use super::*;

    fn message() -> PeerMessage {
        PeerMessage::LeaseRefused { nonce: 7 }
    }

    #[test]
    fn without_a_connection_nothing_is_kept() {
        let outbox = Outbox::default();
        assert_eq!(outbox.post(&message()), Posted::Dropped);
        assert!(!outbox.is_connected());
    }

    #[tokio::test]
    async fn what_the_connection_does_not_take_at_once_is_sent_later() {
        let (ours, mut theirs) = tokio::io::duplex(8);
        let outbox = Outbox::default();
        outbox.connect(Box::new(ours));
        let mut expected = Vec::new();
        for _ in 0..10 {
            assert_eq!(outbox.post(&message()), Posted::Waiting);
            put_message(&mut expected, &message());
        }
        assert_eq!(outbox.flush(), expected.len());
        let mut received = vec![0; expected.len()];
        tokio::select! {
            () = outbox.drain() => panic!("the connection works"),
            read = theirs.read_exact(&mut received) => { read.unwrap(); }
        }
        assert_eq!(received, expected);
    }

    #[tokio::test]
    async fn broken_connection_ends_the_sending() {
        let (ours, theirs) = tokio::io::duplex(8);
        drop(theirs);
        let outbox = Outbox::default();
        outbox.connect(Box::new(ours));
        outbox.post(&message());
        outbox.flush();
        outbox.drain().await;
        assert_eq!(outbox.post(&message()), Posted::Dropped);
    }
}
