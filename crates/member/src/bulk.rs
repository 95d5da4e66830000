//! Limits for large responses and commands, so that small ones do not wait behind them.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use replica::Unavailable;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Long responses together may take this fraction of the memory budget, in addition to it.
const BUDGET_DIVISOR: usize = 4;

/// Lower and upper limit of that memory, in bytes.
const BYTES_MIN: usize = 32 << 20;
const BYTES_MAX: usize = 256 << 20;

/// Responses that are loaded at once have a pool of their own, which is this many times smaller.
const SHORT_DIVISOR: usize = 4;

/// Unit in which memory is reserved, in bytes.
const UNIT_BYTES: usize = 4 << 10;

/// Memory that a response occupies between the store and the socket, in bytes: one piece, earlier
/// pieces that HTTP/2 has accepted, and the connection's buffer.
const BUFFERS_BYTES: usize = 512 << 10;

/// Size from which on a command is large, in bytes.
const LARGE_COMMAND_BYTES: usize = 32 << 10;

/// Total size of the large commands that are being replicated, in bytes. The log is in order, so a
/// small command waits until all of them are on disk.
const COMMANDS_BYTES_MAX: u32 = 2 << 20;

/// Time after which a large command is proposed although others still are. So a slow disk gets
/// larger batches, and commands without a leader do not time out one after the other.
const COMMAND_PATIENCE: Duration = Duration::from_secs(2);

/// Limits the processor time and memory of large responses. Shared by all connections.
#[derive(Debug)]
pub struct Bulk {
    /// Held while a large response is prepared. Only one is prepared at a time, so that they occupy
    /// at most one processor.
    turn: Semaphore,
    long: Pool,
    short: Pool,
    commands: Semaphore,
}

/// Memory for responses. Clones share it.
#[derive(Clone, Debug)]
pub struct Pool {
    units: Arc<Semaphore>,
    bytes: usize,
    /// Number of responses that wait for memory.
    waiting: Arc<AtomicUsize>,
}

/// Memory reserved for one response. Dropping it releases the memory.
#[derive(Debug)]
pub struct Reservation(#[expect(dead_code, reason = "dropped")] OwnedSemaphorePermit);

/// Counts a response as waiting until this is dropped.
struct Waiter<'p>(&'p AtomicUsize);

impl Bulk {
    /// Creates the limits for a member with this memory budget, in bytes.
    #[must_use]
    pub fn new(budget: usize) -> Bulk {
        let bytes = (budget / BUDGET_DIVISOR).clamp(BYTES_MIN, BYTES_MAX);
        Bulk {
            turn: Semaphore::new(1),
            long: Pool::new(bytes),
            short: Pool::new(bytes / SHORT_DIVISOR),
            commands: Semaphore::new(COMMANDS_BYTES_MAX as usize),
        }
    }

    /// Returns the memory for responses that are loaded while their clients read them.
    #[must_use]
    pub fn long(&self) -> &Pool {
        &self.long
    }

    /// Returns the memory for responses that are loaded at once, such as that of one large value.
    #[must_use]
    pub fn short(&self) -> &Pool {
        &self.short
    }

    /// Waits until a command of this size may be proposed. The result is held until it is executed.
    pub async fn admit(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        if bytes < LARGE_COMMAND_BYTES {
            return None;
        }
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(COMMANDS_BYTES_MAX);
        // The box keeps the futures of small commands small.
        Box::pin(timeout(COMMAND_PATIENCE, self.commands.acquire_many(bytes))).await.ok()?.ok()
    }

    /// Runs slow work on a blocking thread, which serves no clients.
    ///
    /// # Errors
    ///
    /// Only if the member stops.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Unavailable> {
        let _turn = self.turn.acquire().await.map_err(|_| Unavailable::Stopped)?;
        spawn_blocking(work).await.map_err(|_| Unavailable::Stopped)
    }
}

impl Pool {
    fn new(bytes: usize) -> Pool {
        Pool { units: Arc::new(Semaphore::new(bytes / UNIT_BYTES)), bytes, waiting: Arc::default() }
    }

    /// Returns its size in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether a response waits for memory.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    /// Waits until memory is free for a response that holds `bytes` besides its buffers. A response
    /// larger than the limit waits until it is the only one.
    ///
    /// # Errors
    ///
    /// Only if the member stops.
    pub async fn reserve(&self, bytes: usize) -> Result<Reservation, Unavailable> {
        let units = bytes.saturating_add(BUFFERS_BYTES).min(self.bytes) / UNIT_BYTES;
        let units = u32::try_from(units).expect("the limit has fewer units than 2^32");
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiter = Waiter(&self.waiting);
        let permit = self.units.clone().acquire_many_owned(units).await;
        permit.map(Reservation).map_err(|_| Unavailable::Stopped)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::future::Future;
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    /// Returns the future's output if it is ready at once.
    fn now<T>(future: impl Future<Output = T>) -> Option<T> {
        match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(output) => Some(output),
            Poll::Pending => None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn large_commands_wait_for_each_other_but_not_for_ever() {
        let bulk = Bulk::new(usize::MAX);
        let _first = now(bulk.admit(usize::MAX)).unwrap();
        assert!(now(bulk.admit(100)).is_some(), "a small command waits");
        let began = tokio::time::Instant::now();
        bulk.admit(1 << 20).await;
        assert_eq!(began.elapsed(), COMMAND_PATIENCE);
    }

    #[test]
    fn answer_waits_for_memory_that_others_hold() {
        let bulk = Bulk::new(usize::MAX);
        let reserve = |bytes| now(bulk.long().reserve(bytes)).map(|reserved| reserved.unwrap());
        let mut held: Vec<_> = (0..BYTES_MAX / BUFFERS_BYTES).map(|_| reserve(0)).collect();
        assert!(held.iter().all(Option::is_some), "not all memory can be reserved");
        assert!(reserve(0).is_none(), "more memory was reserved than exists");
        assert!(!bulk.long().is_wanted(), "a response that has given up still counts");
        assert!(now(bulk.short().reserve(1 << 20)).is_some(), "a get waits for lists");
        held.pop();
        assert!(reserve(0).is_some(), "released memory is not reused");
        assert!(reserve(usize::MAX).is_none(), "a large response did not wait for the others");
        held.clear();
        assert!(reserve(usize::MAX).is_some(), "a response above the limit waits forever");
    }
}
