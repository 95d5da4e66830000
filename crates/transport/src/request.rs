//! The body of a request, which waits for memory if it is long.
//!
//! The first bytes of a gRPC message contain its length. The rest of a long message is read only
//! when there is memory for all of it. Until then, HTTP/2 flow control slows the client down. The
//! memory is reserved until the call is answered, because the command stays in queues and logs
//! until then:
//!
//! ```text
//! Answer::poll ─► service ─► RequestBody::poll_frame ─► memory reserved ─► HELD
//!      └──────────────────── takes the memory from HELD ◄────────────────────┘
//! ```

use std::cell::Cell;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use etcd_api::Refusal;
use http_body::{Body, Frame, SizeHint};
use hyper::body::Incoming;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use tonic::Status;

/// Maximum length of messages that are read without reserving memory, in bytes.
const SMALL_BYTES_MAX: usize = 32 * 1024;

/// Length of the head before each message, in bytes: a flag, and the message's length (big-endian).
pub(crate) const HEAD_BYTES: usize = 5;

/// Time in which no request has got memory, after which a waiting one is refused.
const PATIENCE: Duration = Duration::from_secs(10);

/// Memory reserved for one request. Dropping it releases the memory.
pub(crate) type Held = OwnedSemaphorePermit;

thread_local! {
    /// Memory that the current call has reserved since it was last polled.
    static HELD: Cell<Option<Held>> = const { Cell::new(None) };
}

/// Returns the memory that a call reserved while it was polled.
pub(crate) fn take_held() -> Option<Held> {
    HELD.take()
}

/// Memory for all long requests in progress.
#[derive(Clone, Debug)]
pub(crate) struct RequestMemory {
    bytes: Arc<Semaphore>,
    bytes_max: usize,
    /// Number of requests that have got memory.
    served: Arc<AtomicU64>,
}

impl RequestMemory {
    pub(crate) fn new(bytes_max: usize) -> RequestMemory {
        RequestMemory {
            bytes: Arc::new(Semaphore::new(bytes_max)),
            bytes_max,
            served: Arc::default(),
        }
    }

    /// Waits for memory for a message of `len` bytes. A message longer than the limit waits until
    /// it is the only one. `None` if the queue does not move.
    pub(crate) fn reserve(&self, len: usize) -> Reserving {
        let len = u32::try_from(len.min(self.bytes_max)).unwrap_or(u32::MAX);
        let RequestMemory { bytes, served, .. } = self.clone();
        Box::pin(async move {
            let mut acquiring = std::pin::pin!(bytes.acquire_many_owned(len));
            loop {
                let before = served.load(Ordering::Relaxed);
                if let Ok(held) = timeout(PATIENCE, &mut acquiring).await {
                    served.fetch_add(1, Ordering::Relaxed);
                    return held.ok();
                }
                if served.load(Ordering::Relaxed) == before {
                    return None;
                }
            }
        })
    }
}

type Reserving = Pin<Box<dyn Future<Output = Option<Held>> + Send>>;

/// The body of a request.
pub struct RequestBody {
    body: MessageSource,
    memory: RequestMemory,
    state: State,
}

/// Where the messages of a request come from.
pub(crate) enum MessageSource {
    /// The client.
    Client(Incoming),
    /// The JSON gateway, which has made them.
    Gateway(tonic::body::Body),
}

enum State {
    /// The length of the first message is unknown.
    Beginning,
    /// The message that begins with these bytes waits for memory.
    Waiting(Bytes, Reserving),
    Reading,
}

impl RequestBody {
    pub(crate) fn new(body: MessageSource, memory: RequestMemory) -> RequestBody {
        RequestBody { body, memory, state: State::Beginning }
    }
}

impl MessageSource {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        match self {
            MessageSource::Client(body) => {
                Pin::new(body).poll_frame(cx).map_err(|error| Status::from_error(Box::new(error)))
            }
            MessageSource::Gateway(body) => Pin::new(body).poll_frame(cx),
        }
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
        if let State::Waiting(bytes, reserving) = &mut me.state {
            let Some(held) = ready!(reserving.as_mut().poll(cx)) else {
                return Poll::Ready(Some(Err(Refusal::TooManyRequests.into())));
            };
            let bytes = std::mem::take(bytes);
            HELD.set(Some(held));
            me.state = State::Reading;
            return Poll::Ready(Some(Ok(Frame::data(bytes))));
        }
        let frame = ready!(me.body.poll_frame(cx));
        let State::Beginning = me.state else { return Poll::Ready(frame) };
        me.state = State::Reading;
        let data = frame.as_ref().and_then(|frame| frame.as_ref().ok()).and_then(Frame::data_ref);
        if let Some(data) = data
            && let Some(len) = message_len(data).filter(|len| *len > SMALL_BYTES_MAX)
        {
            me.state = State::Waiting(data.clone(), me.memory.reserve(len));
            return Pin::new(me).poll_frame(cx);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        match self.state {
            State::Waiting(..) => false,
            State::Beginning | State::Reading => match &self.body {
                MessageSource::Client(body) => body.is_end_stream(),
                MessageSource::Gateway(body) => body.is_end_stream(),
            },
        }
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn request_waits_as_long_as_the_queue_moves() {
        let memory = RequestMemory::new(1);
        let request = |_| async {
            let held = memory.reserve(1).await;
            tokio::time::sleep(PATIENCE / 3).await;
            held.is_some()
        };
        assert_eq!(futures_util::future::join_all((0..10).map(request)).await, [true; 10]);
        let _stuck = memory.reserve(1).await;
        assert!(memory.reserve(1).await.is_none());
    }

    #[test]
    fn length_of_a_message_is_in_its_first_bytes() {
        assert_eq!(message_len(&[0, 0, 1, 0, 2, 9]), Some(65_538));
        assert_eq!(message_len(&[0, 0, 1, 0]), None);
    }
}
