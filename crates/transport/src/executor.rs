//! Runs the calls of a connection: in the current turn if possible, otherwise as tasks.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Waker};

/// Polls each call once, in the turn of the connection that read it.
///
/// hyper starts a call after it has processed all received frames, so the request is usually
/// complete. A read then finishes in the same turn, without the cost of creating, scheduling and
/// waking a task. A call that is not finished becomes a task on the shard.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Eager;

impl<F> hyper::rt::Executor<F> for Eager
where
    F: Future<Output = ()> + Send + 'static,
{
    fn execute(&self, call: F) {
        let mut call: Pin<Box<F>> = Box::pin(call);
        // This poll registers no waker. That is safe, because a new task is polled at once.
        if call.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
            tokio::spawn(call);
        }
    }
}
