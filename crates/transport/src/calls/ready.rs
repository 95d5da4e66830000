//! The calls of a connection that have been woken.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};

use http2::StreamId;
use parking_lot::Mutex;

/// The streams whose calls must be polled. Any thread may add one.
#[derive(Default)]
pub(super) struct Ready(Arc<Mutex<Woken>>);

#[derive(Default)]
struct Woken {
    streams: Vec<StreamId>,
    /// The task of the connection, while it waits.
    task: Option<Waker>,
}

/// The waker of one call.
pub(super) struct CallWaker {
    stream: StreamId,
    is_queued: AtomicBool,
    ready: Arc<Mutex<Woken>>,
}

impl Ready {
    pub(super) fn waker(&self, stream: StreamId) -> Arc<CallWaker> {
        Arc::new(CallWaker { stream, is_queued: false.into(), ready: Arc::clone(&self.0) })
    }

    /// Moves the streams that have been woken to the end of a queue.
    pub(super) fn take(&self, queue: &mut VecDeque<StreamId>) {
        let mut woken = self.0.lock();
        woken.task = None;
        queue.extend(woken.streams.drain(..));
    }

    /// Has the current task polled again as soon as a call is woken.
    pub(super) fn wait(&self, cx: &Context<'_>) {
        let mut woken = self.0.lock();
        match woken.streams.is_empty() {
            true => woken.task = Some(cx.waker().clone()),
            false => cx.waker().wake_by_ref(),
        }
    }
}

impl CallWaker {
    /// Marks the call as queued. Returns whether the caller must add it to a queue.
    pub(super) fn enqueue(&self) -> bool {
        !self.is_queued.swap(true, Ordering::AcqRel)
    }

    /// Returns the waker for a poll of the call, which has left the queue.
    pub(super) fn dequeue(self: &Arc<Self>) -> Waker {
        // A swap, so that the poll sees all that was done before a wake that found it queued.
        self.is_queued.swap(false, Ordering::AcqRel);
        Waker::from(Arc::clone(self))
    }
}

impl Wake for CallWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.enqueue() {
            return;
        }
        let task = {
            let mut woken = self.ready.lock();
            woken.streams.push(self.stream);
            woken.task.take()
        };
        task.into_iter().for_each(Waker::wake);
    }
}
