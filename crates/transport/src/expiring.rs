//! Values that are dropped after a time without use.
//!
//! While a client reads an answer slowly, the answer holds a view of the store, and with it every
//! version that is written after it. A client that stops reading must not hold it forever.

use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;
use tokio::time::sleep;
use tonic::Status;

/// Time without use after which a value is dropped. It may take up to twice as long.
pub const UNUSED_MAX: Duration = Duration::from_secs(5 * 60);

/// A value that is dropped after [`UNUSED_MAX`] without use.
#[derive(Debug)]
pub struct Expiring<T: Send + 'static> {
    slot: Arc<Mutex<Slot<T>>>,
    timer: Option<AbortHandle>,
}

#[derive(Debug)]
struct Slot<T> {
    /// The value; `None` once it has expired.
    value: Option<T>,
    /// Whether the value was used since the timer last fired.
    is_used: bool,
    /// The task that waits for the value, which cannot wake it once it is dropped.
    waker: Option<Waker>,
}

impl<T: Send + 'static> Expiring<T> {
    /// Starts the timer for a value on the current runtime. The value is also dropped when `end` is
    /// ready.
    pub fn new(value: T, end: impl Future<Output = ()> + Send + 'static) -> Expiring<T> {
        let mut expiring = Expiring::never(value);
        let timer = tokio::spawn(expire(Arc::downgrade(&expiring.slot), end));
        expiring.timer = Some(timer.abort_handle());
        expiring
    }

    /// Keeps a value that is cheap to hold and to drop.
    pub(crate) fn never(value: T) -> Expiring<T> {
        let slot = Arc::new(Mutex::new(Slot { value: Some(value), is_used: true, waker: None }));
        Expiring { slot, timer: None }
    }

    /// Polls the next item of a stream that the value stands for. Fails once the value has expired.
    pub fn poll_next<R>(
        &self,
        cx: &mut Context<'_>,
        poll: impl FnOnce(&mut T, &mut Context<'_>) -> Poll<Option<Result<R, Status>>>,
    ) -> Poll<Option<Result<R, Status>>> {
        let mut slot = self.slot.lock();
        slot.is_used = true;
        let Some(value) = &mut slot.value else {
            return Poll::Ready(Some(Err(too_slow())));
        };
        let next = poll(value, cx);
        slot.waker = next.is_pending().then(|| cx.waker().clone());
        next
    }
}

impl<T: Send + 'static> Drop for Expiring<T> {
    fn drop(&mut self) {
        if let Some(timer) = &self.timer {
            timer.abort();
            drop_in_background(self.slot.lock().value.take());
        }
    }
}

async fn expire<T: Send + 'static>(slot: Weak<Mutex<Slot<T>>>, end: impl Future<Output = ()>) {
    let unused = async {
        loop {
            sleep(UNUSED_MAX).await;
            if !slot.upgrade().is_some_and(|slot| std::mem::take(&mut slot.lock().is_used)) {
                return;
            }
        }
    };
    tokio::select! {
        () = unused => {}
        () = end => {}
    }
    let Some(slot) = slot.upgrade() else { return };
    crate::limit::Limit::SlowClient.count();
    let mut slot = slot.lock();
    drop_in_background(slot.value.take());
    slot.waker.take().into_iter().for_each(Waker::wake);
}

/// Returns the status of a response whose view of the store was dropped.
#[must_use]
pub fn too_slow() -> Status {
    Status::unavailable("holdfast: the client reads the response too slowly: ask again")
}

/// Drops a value on another thread, because freeing millions of versions takes long.
pub fn drop_in_background<T: Send + 'static>(value: Option<T>) {
    let Some(value) = value else { return };
    match Handle::try_current() {
        Ok(runtime) => drop(runtime.spawn_blocking(move || drop(value))),
        Err(_) => drop(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_there<T: Send>(expiring: &Expiring<T>) -> bool {
        let mut cx = Context::from_waker(Waker::noop());
        expiring.poll_next::<()>(&mut cx, |_, _| Poll::Pending).is_pending()
    }

    #[tokio::test(start_paused = true)]
    async fn value_is_dropped_when_it_is_not_used_and_kept_while_it_is() {
        let value = Arc::new(());
        let expiring = Expiring::new(Arc::clone(&value), std::future::pending());
        for _ in 0..10 {
            sleep(UNUSED_MAX / 2).await;
            assert!(is_there(&expiring), "a value that is used has expired");
        }
        sleep(2 * UNUSED_MAX).await;
        assert!(!is_there(&expiring), "a value that is not used is still there");
        while Arc::strong_count(&value) != 1 {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn stream_that_waits_fails_at_the_end_of_its_value() {
        let expiring = Expiring::new((), sleep(UNUSED_MAX / 4));
        let begun = tokio::time::Instant::now();
        let next = std::future::poll_fn(|cx| expiring.poll_next::<()>(cx, |(), _| Poll::Pending));
        assert_eq!(next.await.unwrap().unwrap_err().code(), tonic::Code::Unavailable);
        assert_eq!(begun.elapsed(), UNUSED_MAX / 4);
    }
}
