//! Limits for large responses and commands, so that small ones do not wait behind them.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use memory::{Plan, Usage};
use replica::Unavailable;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

use transport::{Memory, Workers};

/// Prepares large responses, one at a time, so that they occupy at most one processor.
static WORKER: Workers = Workers::new(1);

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
    plan: ArcSwap<Plan>,
    clients: Arc<Memory>,
    /// See [`Bulk::note_kernel_bytes`].
    kernel_bytes: AtomicUsize,
    process_bytes: AtomicUsize,
    commands: Semaphore,
}

impl Default for Bulk {
    fn default() -> Bulk {
        let plan = Plan::default();
        Bulk {
            clients: Memory::new(&plan),
            kernel_bytes: AtomicUsize::new(0),
            process_bytes: AtomicUsize::new(0),
            commands: Semaphore::new(COMMANDS_BYTES_MAX as usize),

            plan: ArcSwap::from_pointee(plan),
        }
    }
}

impl Bulk {
    /// Changes the plan. The clients and the replica follow at the next tick.
    pub fn follow_plan(&self, plan: Plan) {
        self.plan.store(Arc::new(plan));
    }

    /// Records what the kernel counts against the limit for sockets, in bytes.
    pub fn note_kernel_bytes(&self, bytes: usize) {
        self.kernel_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Gives the clients the memory that the store leaves. Returns the usage of the whole process.
    pub(crate) fn lend(&self, of_store: Usage) -> Usage {
        let anonymous = metrics::Process::anonymous_bytes().and_then(|it| usize::try_from(it).ok());
        let process = anonymous.unwrap_or(0) + self.kernel_bytes.load(Ordering::Relaxed);
        let (plan, usage) =
            (self.plan(), Usage { process, clients: self.clients.used(), ..of_store });
        self.clients.resize(plan.clients, plan.room(&usage));
        self.process_bytes.store(process, Ordering::Relaxed);
        usage
    }

    /// Returns the size of the process at the last tick, in bytes.
    #[must_use]
    pub fn process_bytes(&self) -> usize {
        self.process_bytes.load(Ordering::Relaxed)
    }

    /// Returns the current plan.
    #[must_use]
    pub fn plan(&self) -> Plan {
        **self.plan.load()
    }

    /// Returns the memory of clients' connections.
    #[must_use]
    pub fn clients(&self) -> &Arc<Memory> {
        &self.clients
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
        WORKER.run(work).await.map_err(|_| Unavailable::Stopped)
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
}
