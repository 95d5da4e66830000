//! Memory for which tasks wait in the order of their arrival.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A share has this many permits whatever its size is, so that it can be resized while tasks wait.
const PERMITS: u32 = 1 << 20;

/// A number of bytes. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Share {
    permits: Arc<Semaphore>,
    permits_max: u32,
    bytes: Arc<AtomicUsize>,
}

/// A part of a share. Dropping it gives it back.
#[derive(Debug)]
pub(crate) struct Reservation(#[expect(dead_code, reason = "dropped")] OwnedSemaphorePermit);

impl Share {
    /// Creates a share of this many bytes.
    #[must_use]
    pub(crate) fn new(bytes: usize) -> Share {
        Share::of(PERMITS, Arc::new(bytes.into()))
    }

    fn of(permits_max: u32, bytes: Arc<AtomicUsize>) -> Share {
        Share { permits: Arc::new(Semaphore::new(permits_max as usize)), permits_max, bytes }
    }

    /// Returns another share, whose size always is a fraction of this one's.
    pub(crate) fn fraction(&self, divisor: u32) -> Share {
        Share::of(PERMITS / divisor, Arc::clone(&self.bytes))
    }

    /// Returns its size in bytes.
    #[must_use]
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Changes the size for later reservations.
    pub(crate) fn resize(&self, bytes: usize) {
        self.bytes.store(bytes, Ordering::Relaxed);
    }

    /// Waits until this many bytes are free, or all if the share has fewer.
    pub(crate) async fn reserve(&self, bytes: usize) -> Reservation {
        let permits = Arc::clone(&self.permits).acquire_many_owned(self.permits_for(bytes)).await;
        Reservation(permits.expect("the semaphore is never closed"))
    }

    /// Like [`Share::reserve`], but returns `None` instead of waiting.
    pub(crate) fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        let permits = Arc::clone(&self.permits).try_acquire_many_owned(self.permits_for(bytes));
        permits.ok().map(Reservation)
    }

    fn permits_for(&self, bytes: usize) -> u32 {
        let permits = bytes.saturating_mul(PERMITS as usize).div_ceil(self.bytes().max(1));
        u32::try_from(permits).unwrap_or(u32::MAX).min(self.permits_max)
    }
}
