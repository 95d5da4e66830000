//! A request while it arrives, in any protocol: counts its memory, and ends it if it stalls.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use tokio::time::{Sleep, sleep};
use tonic::Status;

use crate::memory::{Account, Charge, PROGRESS_BYTES, STALL_TIMEOUT, Use};

/// A request of which a part has arrived.
pub(crate) struct Arrival {
    pub(crate) charge: Charge,
    /// Runs from when the request first has to wait for its client, until it makes progress.
    timer: Option<Pin<Box<Sleep>>>,
    /// Number of bytes since the last progress.
    bytes: usize,
}

impl Arrival {
    pub(crate) fn new(account: &Arc<Account>) -> Arrival {
        Arrival { charge: account.charge(Use::Request), timer: None, bytes: 0 }
    }

    /// Counts bytes that have arrived.
    pub(crate) fn on_data(&mut self, len: usize) -> Result<(), Status> {
        self.bytes += len;
        if PROGRESS_BYTES <= self.bytes {
            (self.bytes, self.timer) = (0, None);
        }
        Ok(self.charge.grow(len)?)
    }

    /// Begins the next request of a stream.
    pub(crate) fn restart(&mut self) {
        *self = Arrival::new(self.charge.account());
    }

    /// Call this while the request waits for its client. Ready when it has waited for too long.
    pub(crate) fn poll_stalled(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        ready!(self.timer.get_or_insert_with(|| Box::pin(sleep(STALL_TIMEOUT))).as_mut().poll(cx));
        crate::limit::Limit::SlowClient.count();
        let seconds = STALL_TIMEOUT.as_secs();
        Poll::Ready(Status::deadline_exceeded(format!(
            "holdfast: the request is incomplete, and has stalled for {seconds} s: send it again"
        )))
    }
}
