//! Limits for large responses and commands, so that small ones do not wait behind them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use memory::Plan;
use replica::Unavailable;
use tokio::sync::{Mutex, Notify, Semaphore, SemaphorePermit};
use tokio::time::timeout;
use tonic::Status;
use transport::{Memory, Reservation, Share, Workers};

/// Prepares large responses, one at a time, so that they occupy at most one processor.
static WORKER: Workers = Workers::new(1);

/// What a waiting response may hold as a part of its call, in bytes.
const CALL_BYTES: usize = 4 << 10;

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
    long: Pool,
    short: Pool,
    snapshots: Share,
    /// See [`Bulk::note_watches`].
    watches: [AtomicUsize; 2],
    is_short: AtomicBool,
    commands: Semaphore,
    /// Keeps the order of those in [`Bulk::await_room`].
    line: Mutex<()>,
}

/// Memory for responses. Clones share it.
#[derive(Clone, Debug)]
pub struct Pool {
    share: Share,
    /// What the responses that wait for memory hold already, in bytes; at least one for each.
    waiting: Arc<AtomicUsize>,
    has_left: Arc<Notify>,
}

/// Counts a response as waiting until this is dropped.
struct Waiter<'p>(&'p Pool, usize);

impl Default for Bulk {
    fn default() -> Bulk {
        let plan = Plan::default();
        Bulk {
            clients: Memory::new(&plan.clients),
            long: Pool::new(plan.long_answers),
            short: Pool::new(plan.short_answers),
            snapshots: Share::new(plan.long_answers),
            watches: Default::default(),
            is_short: AtomicBool::new(false),
            commands: Semaphore::new(COMMANDS_BYTES_MAX as usize),
            line: Mutex::new(()),
            plan: ArcSwap::from_pointee(plan),
        }
    }
}

impl Bulk {
    /// Changes all shares. The replica follows at its next tick.
    pub fn follow_plan(&self, plan: Plan) {
        self.clients.resize(&plan.clients);
        self.long.share.resize(plan.long_answers);
        self.short.share.resize(plan.short_answers);
        self.snapshots.resize(plan.long_answers);
        self.plan.store(Arc::new(plan));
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

    /// Returns the memory for the snapshots that clients save. It is a part of the store's room.
    #[must_use]
    pub fn snapshots(&self) -> &Share {
        &self.snapshots
    }

    /// Records that the watches of one thread take `now` bytes instead of `before`: with their
    /// events, and without. Returns the sums of all threads.
    pub fn note_watches(&self, before: [usize; 2], now: [usize; 2]) -> [usize; 2] {
        [0, 1].map(|at| {
            let more = now[at].wrapping_sub(before[at]);
            self.watches[at].fetch_add(more, Ordering::Relaxed).wrapping_add(more)
        })
    }

    /// Returns whether the process is too close to its limit.
    #[must_use]
    pub fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }

    pub(crate) fn set_short(&self, is_short: bool) {
        self.is_short.store(is_short, Ordering::Relaxed);
        if is_short {
            self.clients.reclaim();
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

    /// Returns whether waiting responses hold so much that no more lists should be made.
    #[must_use]
    pub fn is_crowded(&self) -> bool {
        self.crowded().is_some()
    }

    fn crowded(&self) -> Option<&Pool> {
        let is_crowded = |pool: &&Pool| pool.bytes() / 2 < pool.waiting.load(Ordering::Relaxed);
        [&self.long, &self.short].into_iter().find(is_crowded)
    }

    /// Waits until that has ended.
    pub async fn await_room(&self) {
        let _first = self.line.lock().await;
        while let Some(pool) = self.crowded() {
            pool.has_left.notified().await;
        }
    }

    /// Reserves memory of [`Bulk::short`]. A long wait has unread responses aborted.
    ///
    /// # Errors
    ///
    /// As [`Pool::reserve`].
    pub async fn reserve_short(&self, held: usize, more: usize) -> Result<Reservation, Status> {
        let mut reserving = std::pin::pin!(self.short.reserve(held, more));
        loop {
            match timeout(Duration::from_millis(400), &mut reserving).await {
                Ok(reserved) => return reserved,
                Err(_) => self.clients.reclaim(),
            }
        }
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

impl Pool {
    fn new(bytes: usize) -> Pool {
        Pool { share: Share::new(bytes), waiting: Arc::default(), has_left: Arc::default() }
    }

    /// Returns its size in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.share.bytes()
    }

    /// Returns whether a response waits for memory.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    /// Waits until memory is free for a response that holds `held` bytes already, and needs `more`.
    /// A response larger than the limit waits until it is the only one.
    ///
    /// # Errors
    ///
    /// The waiting responses hold too much.
    pub async fn reserve(&self, held: usize, more: usize) -> Result<Reservation, Status> {
        let waiter = Waiter(self, held.saturating_sub(CALL_BYTES) + 1);
        if self.bytes() < self.waiting.fetch_add(waiter.1, Ordering::Relaxed) && CALL_BYTES < held {
            // Not "too many requests", which says that a write had no effect.
            let text = "holdfast: too many long responses wait for memory: ask again";
            return Err(Status::unavailable(text));
        }
        Ok(self.share.reserve(held.saturating_add(more)).await)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(self.1, Ordering::Relaxed);
        self.0.has_left.notify_one();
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
        let reserve = |bytes| now(bulk.long().reserve(0, bytes)).map(|reserved| reserved.unwrap());
        let mut held: Vec<_> = (0..4).map(|_| reserve(bulk.long().bytes() / 4)).collect();
        assert!(held.iter().all(Option::is_some), "not all memory can be reserved");
        assert!(reserve(1).is_none(), "more memory was reserved than exists");
        assert!(!bulk.long().is_wanted(), "a response that has given up still counts");
        assert!(now(bulk.short().reserve(0, 1 << 20)).is_some(), "a get waits for lists");
        held.pop();
        assert!(reserve(1).is_some(), "released memory is not reused");
        assert!(reserve(usize::MAX).is_none(), "a large response did not wait for the others");
        held.clear();
        assert!(reserve(usize::MAX).is_some(), "a response above the limit waits forever");
    }
}
