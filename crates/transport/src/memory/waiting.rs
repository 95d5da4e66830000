//! Reservations that wait for memory.
//!
//! Those of one connection wait in a line for each use, and only the first competes with other
//! connections. Among these, the one that needs least goes first. A waiter is only woken, and gets
//! nothing until it runs: its client may have stopped reading.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, timeout};
use tonic::Status;

use super::{Account, Charge, Memory, USES, Use, shortage};

/// Time after which a waiter looks whether its queue has moved.
const INTERVAL: Duration = Duration::from_millis(250);

/// Time in which its queue has not moved, after which a waiter is refused.
const PATIENCE: Duration = Duration::from_secs(20);

/// How much of the capacity must be free for a waiter, in bytes, and the order of its arrival. A
/// modest one may exceed the capacity.
type Place = (i128, u64);

/// The reservations that wait for the memory of other connections.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    /// Each with its size in bytes. Dropping the sender wakes it.
    queue: Mutex<BTreeMap<Place, (usize, oneshot::Sender<()>)>>,
    len: AtomicUsize,
    arrivals: AtomicU64,
    /// Number of waiters that have got their memory, by [`Use`].
    served: [AtomicU64; USES],
}

/// The reservations of one connection for one use.
#[derive(Debug, Default)]
pub(super) struct Line {
    first: tokio::sync::Mutex<()>,
    released: Notify,
}

/// Keeps a waiter in the queue until this is dropped.
struct Queued<'w>(&'w Waiters, Place);

type Waiting = Pin<Box<dyn Future<Output = Result<Charge, Status>> + Send>>;

/// Reserves memory for code that is polled.
#[derive(Default)]
pub struct Reserving(Option<Waiting>);

impl Line {
    pub(super) fn on_release(&self) {
        self.released.notify_waiters();
    }
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        self.0.queue.lock().remove(&self.1);
        self.0.len.fetch_sub(1, Relaxed);
    }
}

impl Memory {
    /// Returns for how many bytes room should be made.
    #[must_use]
    pub fn wanted(&self) -> usize {
        let queue = self.waiters.queue.lock();
        let sizes = || queue.values().map(|(bytes, _)| *bytes);
        let all = sizes().fold(0, usize::saturating_add).min(2 * self.room().reserve);
        sizes().fold(all, usize::max).min(self.shares().ceiling)
    }

    /// Wakes the waiters for which there is memory.
    pub(super) fn wake(&self) {
        if self.waiters.len.load(Relaxed) == 0 {
            return;
        }
        let (mut used, mut queue) = (self.used(), self.waiters.queue.lock());
        let capacity = self.room().capacity;
        while let Some(first) = queue.first_entry()
            && first.key().0 <= capacity as i128 - used as i128
        {
            used += first.remove().0;
        }
    }

    /// Waits until `bytes` fit below a level, or for an [`INTERVAL`].
    async fn queue_for(&self, bytes: usize, level: usize, arrival: u64) {
        let needed = self.room().capacity as i128 - level as i128 + bytes as i128;
        let (queued, (sender, woken)) =
            (Queued(&self.waiters, (needed, arrival)), oneshot::channel());
        self.waiters.len.fetch_add(1, Relaxed);
        self.waiters.queue.lock().insert(queued.1, (bytes, sender));
        self.wake();
        drop(timeout(INTERVAL, woken).await);
    }
}

impl Account {
    /// Reserves memory if that needs no wait.
    #[must_use]
    pub fn try_reserve(self: &Arc<Self>, kind: Use, bytes: usize) -> Option<Charge> {
        (!self.is_over_pace(kind) && self.fits(kind, bytes)).then(|| {
            let mut charge = self.charge(kind);
            charge.resize(bytes);
            charge
        })
    }

    /// Waits for memory. While it holds that, the caller may wait only for a later [`Use`].
    ///
    /// # Errors
    ///
    /// `UNAVAILABLE`, if memory is short and nobody frees any.
    pub async fn reserve(self: Arc<Self>, kind: Use, bytes: usize) -> Result<Charge, Status> {
        match self.try_reserve(kind, bytes) {
            Some(charge) => Ok(charge),
            None => Box::pin(self.wait(kind, bytes)).await,
        }
    }

    fn is_over_pace(&self, kind: Use) -> bool {
        matches!(kind, Use::List | Use::Values | Use::Text | Use::Window | Use::Answer)
            && self.pace() <= self.held(kind)
    }

    async fn wait(self: Arc<Self>, kind: Use, bytes: usize) -> Result<Charge, Status> {
        let (memory, line) = (&self.memory, &self.lines.get_or_init(Box::default)[kind as usize]);
        let _first = line.first.lock().await;
        let served = &memory.waiters.served[kind as usize];
        let arrival = memory.waiters.arrivals.fetch_add(1, Relaxed);
        let (mut seen, mut moved_at, mut has_queued) =
            (served.load(Relaxed), Instant::now(), false);
        loop {
            let released = line.released.notified();
            if let Some(charge) = self.try_reserve(kind, bytes) {
                served.fetch_add(has_queued.into(), Relaxed);
                return Ok(charge);
            }
            if self.is_over_pace(kind) {
                if timeout(INTERVAL, released).await.is_err() {
                    self.is_paced.notify_one();
                }
                moved_at = Instant::now();
                continue;
            }
            if std::mem::replace(&mut seen, served.load(Relaxed)) != seen {
                moved_at = Instant::now();
            } else if PATIENCE <= moved_at.elapsed() {
                return Err(shortage());
            }
            let level = self.level(kind, bytes);
            if std::mem::replace(&mut has_queued, true) {
                // While the queue moves, no active connection is in its way.
                let is_stuck = 4 * INTERVAL <= moved_at.elapsed();
                let own = if is_stuck { self.in_calls().saturating_add(bytes) } else { usize::MAX };
                memory.claim(bytes, level, own);
            }
            memory.queue_for(bytes, level, arrival).await;
        }
    }
}

impl Reserving {
    /// Like [`Account::reserve`]. While it waits, the first arguments count.
    ///
    /// # Errors
    ///
    /// The same.
    pub fn poll(
        &mut self,
        cx: &mut Context<'_>,
        account: &Arc<Account>,
        kind: Use,
        bytes: usize,
    ) -> Poll<Result<Charge, Status>> {
        if self.0.is_none()
            && let Some(charge) = account.try_reserve(kind, bytes)
        {
            return Poll::Ready(Ok(charge));
        }
        let waiting = self.0.get_or_insert_with(|| Box::pin(Arc::clone(account).wait(kind, bytes)));
        let result = ready!(waiting.as_mut().poll(cx));
        self.0 = None;
        Poll::Ready(result)
    }
}
