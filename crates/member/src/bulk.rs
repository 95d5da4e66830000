//! Limits for large responses and commands, so that small ones do not wait behind them.

use std::sync::Arc;
use std::time::Duration;

use replica::Unavailable;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Total memory for all large responses, in bytes.
const BYTES_MAX: usize = 256 << 20;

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
    memory: Arc<Semaphore>,
    commands: Semaphore,
}

/// Memory reserved for one response. Dropping it releases the memory.
#[derive(Debug)]
pub struct Reservation(#[expect(dead_code, reason = "dropped")] OwnedSemaphorePermit);

impl Default for Bulk {
    fn default() -> Bulk {
        let memory = Arc::new(Semaphore::new(BYTES_MAX / UNIT_BYTES));
        Bulk {
            turn: Semaphore::new(1),
            memory,
            commands: Semaphore::new(COMMANDS_BYTES_MAX as usize),
        }
    }
}

impl Bulk {
    /// Total memory for all large responses, in bytes.
    pub const BYTES_MAX: usize = BYTES_MAX;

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

    /// Waits until memory is free for a response that holds `bytes` besides its buffers. A response
    /// larger than the limit waits until it is the only one.
    ///
    /// # Errors
    ///
    /// Only if the member stops.
    pub async fn reserve(&self, bytes: usize) -> Result<Reservation, Unavailable> {
        let units = bytes.saturating_add(BUFFERS_BYTES).min(BYTES_MAX) / UNIT_BYTES;
        let units = u32::try_from(units).expect("the limit has fewer units than 2^32");
        let permit = self.memory.clone().acquire_many_owned(units).await;
        permit.map(Reservation).map_err(|_| Unavailable::Stopped)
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
        let bulk = Bulk::default();
        let _first = now(bulk.admit(usize::MAX)).unwrap();
        assert!(now(bulk.admit(100)).is_some(), "a small command waits");
        let began = tokio::time::Instant::now();
        bulk.admit(1 << 20).await;
        assert_eq!(began.elapsed(), COMMAND_PATIENCE);
    }

    #[test]
    fn answer_waits_for_memory_that_others_hold() {
        let bulk = Bulk::default();
        let reserve = |bytes| now(bulk.reserve(bytes)).map(|reserved| reserved.unwrap());
        let mut held: Vec<_> = (0..BYTES_MAX / BUFFERS_BYTES).map(|_| reserve(0)).collect();
        assert!(held.iter().all(Option::is_some), "not all memory can be reserved");
        assert!(reserve(0).is_none(), "more memory was reserved than exists");
        held.pop();
        assert!(reserve(0).is_some(), "released memory is not reused");
        assert!(reserve(usize::MAX).is_none(), "a large response did not wait for the others");
        held.clear();
        assert!(reserve(usize::MAX).is_some(), "a response above the limit waits forever");
    }
}
