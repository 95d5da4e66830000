//! Runs futures in simulated time, on one thread.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Wake, Waker};

use backup_core::clock::Millis;

/// Locks a mutex. The product's traits demand them, although there is one thread.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("a panic ends the run")
}

/// The time, and the futures that wait for a later one.
#[derive(Debug, Default)]
pub(crate) struct Timers(Mutex<(Millis, BTreeMap<Millis, Vec<Waker>>)>);

impl Timers {
    pub(crate) fn now(&self) -> Millis {
        lock(&self.0).0
    }

    /// Returns when the next future is due.
    pub(crate) fn next(&self) -> Option<Millis> {
        lock(&self.0).1.keys().next().copied()
    }

    pub(crate) fn advance(&self, now: Millis) {
        let mut timers = lock(&self.0);
        if timers.1.keys().next().is_none_or(|next| now < *next) {
            timers.0 = now;
            return;
        }
        let later = timers.1.split_off(&(now + 1));
        let (_, due) = std::mem::replace(&mut *timers, (now, later));
        drop(timers);
        due.into_values().flatten().for_each(Waker::wake);
    }

    pub(crate) async fn sleep(&self, duration: Millis) {
        let end = self.now() + duration;
        poll_fn(|context| {
            let mut timers = lock(&self.0);
            if end <= timers.0 {
                return Poll::Ready(());
            }
            let wakers = timers.1.entry(end).or_default();
            if !wakers.iter().any(|one| one.will_wake(context.waker())) {
                wakers.push(context.waker().clone());
            }
            Poll::Pending
        })
        .await;
    }
}

/// A place for a value for which one future waits.
#[derive(Debug)]
pub(crate) struct Slot<T>(Arc<Mutex<(Option<T>, Option<Waker>)>>);

impl<T> Slot<T> {
    /// Creates two handles of one place.
    pub(crate) fn pair() -> (Slot<T>, Slot<T>) {
        let shared = Arc::new(Mutex::new((None, None)));
        (Slot(Arc::clone(&shared)), Slot(shared))
    }

    /// Returns whether the other handle still exists.
    pub(crate) fn is_awaited(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    pub(crate) fn fill(self, value: T) {
        let (_, waker) = std::mem::replace(&mut *lock(&self.0), (Some(value), None));
        waker.into_iter().for_each(Waker::wake);
    }

    pub(crate) async fn take(self) -> T {
        poll_fn(|context| {
            let mut slot = lock(&self.0);
            slot.1 = Some(context.waker().clone());
            slot.0.take().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

/// Whether a task was woken.
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// A future that never ends.
pub(crate) struct Task {
    future: Pin<Box<dyn Future<Output = ()>>>,
    woken: Arc<Woken>,
}

impl Task {
    pub(crate) fn new(future: impl Future<Output = ()> + 'static) -> Task {
        Task { future: Box::pin(future), woken: Arc::new(Woken(AtomicBool::new(true))) }
    }

    pub(crate) fn wake(&self) {
        self.woken.wake_by_ref();
    }

    /// Polls the future if it was woken. Returns whether it was.
    pub(crate) fn poll(&mut self) -> bool {
        let is_woken = self.woken.0.swap(false, Ordering::Relaxed);
        if is_woken {
            let waker = Waker::from(Arc::clone(&self.woken));
            let state = self.future.as_mut().poll(&mut Context::from_waker(&waker));
            assert!(state.is_pending(), "a task has ended");
        }
        is_woken
    }
}

/// Runs a future that waits for nothing.
pub(crate) fn complete<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(value) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return value;
        }
    }
}
