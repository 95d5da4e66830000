//! The body of a request, on its way from the connection to a service that may run in any task.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use etcd_api::Refusal;
use http_body::{Body, Frame};
use parking_lot::Mutex;
use tonic::Status;

use crate::memory::Charge;
use crate::request::{TINY_BYTES_MAX, Wanted};

/// The connection's end. Dropping it cancels a request that is incomplete.
pub(super) struct Inflow(Arc<Mutex<Shared>>, pub(super) Wanted);

/// The service's end.
pub(super) struct InflowBody {
    shared: Arc<Mutex<Shared>>,
    /// Has the connection release what was read.
    call: Waker,
}

struct Shared {
    pieces: VecDeque<Vec<u8>>,
    /// Total length of the pieces.
    unread: usize,
    /// Number of bytes that still count against flow control.
    held: usize,
    /// The memory of the pieces, or why there was none.
    charge: Result<Charge, Refusal>,
    is_complete: bool,
    is_cancelled: bool,
    reader: Option<Waker>,
}

/// Creates both ends. `call` wakes the call in its connection.
pub(super) fn inflow(call: Waker, charge: Charge) -> (Inflow, InflowBody) {
    let (pieces, unread, held, is_complete, is_cancelled, reader) = Default::default();
    let shared =
        Shared { pieces, unread, held, charge: Ok(charge), is_complete, is_cancelled, reader };
    let shared = Arc::new(Mutex::new(shared));
    (Inflow(Arc::clone(&shared), Wanted::default()), InflowBody { shared, call })
}

impl Inflow {
    /// Adds bytes. Returns how many to release at once: a few are counted as part of the call, so
    /// that reading a short message need not wake the connection.
    pub(super) fn push(&self, bytes: &[u8], is_end: bool) -> usize {
        let mut shared = self.0.lock();
        shared.reader.take().into_iter().for_each(Waker::wake);
        let counted = (shared.unread + bytes.len()).saturating_sub(TINY_BYTES_MAX);
        if let Err(refusal) =
            shared.charge.as_mut().map_or_else(|it| Err(*it), |it| it.set(counted))
        {
            (shared.charge, shared.pieces) = (Err(refusal), VecDeque::new());
            return 0;
        }
        match shared.pieces.back_mut() {
            // Otherwise frames of one byte would take many times their size.
            Some(last) if last.len() + bytes.len() <= TINY_BYTES_MAX => last.extend(bytes),
            Some(_) | None if bytes.is_empty() => {}
            Some(_) | None => shared.pieces.push_back(bytes.to_vec()),
        }
        shared.unread += bytes.len();
        shared.is_complete = is_end;
        let released = if shared.unread <= TINY_BYTES_MAX { bytes.len() } else { 0 };
        shared.held += bytes.len() - released;
        released
    }

    /// Returns how many bytes the service has asked for since the last call, beyond those here.
    pub(super) fn take_wanted(&self) -> usize {
        self.1.0.swap(0, Ordering::Relaxed).saturating_sub(self.0.lock().unread)
    }

    /// Returns how many bytes to release, because the service has read them.
    pub(super) fn take_read(&self) -> usize {
        let mut shared = self.0.lock();
        let read = shared.held.saturating_sub(shared.unread);
        shared.held -= read;
        read
    }
}

impl Drop for Inflow {
    fn drop(&mut self) {
        let mut shared = self.0.lock();
        if !shared.is_complete {
            (shared.is_cancelled, shared.pieces) = (true, VecDeque::new());
            shared.reader.take().into_iter().for_each(Waker::wake);
        }
    }
}

impl Body for InflowBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let mut shared = self.shared.lock();
        if let Some(piece) = shared.pieces.pop_front() {
            shared.unread -= piece.len();
            let counted = shared.unread.saturating_sub(TINY_BYTES_MAX);
            shared.charge.iter_mut().for_each(|charge| charge.shrink_to(counted));
            if shared.unread < shared.held {
                self.call.wake_by_ref();
            }
            return Poll::Ready(Some(Ok(Frame::data(piece.into()))));
        }
        if let Err(refusal) = shared.charge {
            return Poll::Ready(Some(Err(refusal.into())));
        }
        if shared.is_cancelled {
            return Poll::Ready(Some(Err(Status::cancelled("the client has cancelled the call"))));
        }
        if shared.is_complete {
            return Poll::Ready(None);
        }
        shared.reader = Some(cx.waker().clone());
        Poll::Pending
    }

    fn is_end_stream(&self) -> bool {
        let shared = self.shared.lock();
        shared.is_complete && shared.pieces.is_empty()
    }
}
