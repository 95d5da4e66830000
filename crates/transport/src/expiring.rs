//! Values that are dropped after a time without use.
//!
//! While a client reads an answer slowly, the answer holds a view of the store, and with it every
//! version that was overwritten since. A client that stops reading must not hold it forever.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;
use tokio::time::sleep;

/// Time without use after which a value is dropped. It may take up to twice as long.
pub const UNUSED_MAX: Duration = Duration::from_secs(5 * 60);

/// A value that is dropped after [`UNUSED_MAX`] without use.
#[derive(Debug)]
pub struct Expiring<T: Send + 'static> {
    slot: Arc<Mutex<Slot<T>>>,
    timer: AbortHandle,
}

#[derive(Debug)]
struct Slot<T> {
    /// The value; `None` once it has expired.
    value: Option<T>,
    /// Whether the value was used since the timer last fired.
    is_used: bool,
}

impl<T: Send + 'static> Expiring<T> {
    /// Starts the timer for a value on the current runtime.
    pub fn new(value: T) -> Expiring<T> {
        let slot = Arc::new(Mutex::new(Slot { value: Some(value), is_used: true }));
        let timer = tokio::spawn(expire(Arc::downgrade(&slot))).abort_handle();
        Expiring { slot, timer }
    }

    /// Calls `action` with the value. Returns `None` if the value has expired.
    pub fn with<R>(&self, action: impl FnOnce(&mut T) -> R) -> Option<R> {
        let mut slot = self.slot.lock();
        slot.is_used = true;
        slot.value.as_mut().map(action)
    }
}

impl<T: Send + 'static> Drop for Expiring<T> {
    fn drop(&mut self) {
        self.timer.abort();
        drop_in_background(self.slot.lock().value.take());
    }
}

async fn expire<T: Send + 'static>(slot: Weak<Mutex<Slot<T>>>) {
    loop {
        sleep(UNUSED_MAX).await;
        let Some(slot) = slot.upgrade() else { return };
        let mut slot = slot.lock();
        if !std::mem::take(&mut slot.is_used) {
            return drop_in_background(slot.value.take());
        }
    }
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

    #[tokio::test(start_paused = true)]
    async fn value_is_dropped_when_it_is_not_used_and_kept_while_it_is() {
        let value = Arc::new(());
        let expiring = Expiring::new(Arc::clone(&value));
        for _ in 0..10 {
            sleep(UNUSED_MAX / 2).await;
            assert!(expiring.with(|_| ()).is_some(), "a value that is used has expired");
        }
        sleep(2 * UNUSED_MAX).await;
        assert!(expiring.with(|_| ()).is_none(), "a value that is not used is still there");
        while Arc::strong_count(&value) != 1 {
            tokio::task::yield_now().await;
        }
    }
}
