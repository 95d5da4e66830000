//! Lets long messages proceed a few at a time.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use etcd_api::Refusal;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::{Account, Charge, Use};
use crate::limit::Limit;
use crate::share::{Reservation, Share};

/// Time in which no message has got its turn, after which a waiting one is refused.
const PATIENCE: Duration = Duration::from_secs(10);

/// Number of connections that it takes to fill a queue.
const SHARES: u32 = 4;

/// The turn of one message. Dropping it lets others proceed.
#[derive(Debug)]
#[expect(dead_code, reason = "dropped")]
pub(crate) enum Turn {
    InQueue(Reservation),
    /// Memory that was reserved instead, because slow clients hold up the queue.
    Beside(Charge),
}

/// A limit for the length of all messages that have their turn. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Queue {
    bytes: Share,
    /// Number of messages that have got their turn.
    served: Arc<AtomicU64>,
    /// Notified when a message has not arrived within its turn.
    pub(crate) is_held_up: Arc<Notify>,
}

impl Queue {
    pub(crate) fn new(bytes_max: usize) -> Queue {
        Queue { bytes: Share::new(bytes_max), served: Arc::default(), is_held_up: Arc::default() }
    }

    pub(crate) fn resize(&self, bytes_max: usize) {
        self.bytes.resize(bytes_max);
    }

    /// Returns a queue that the messages of one connection pass before this one.
    pub(crate) fn share(&self) -> Queue {
        Queue { bytes: self.bytes.fraction(SHARES), ..self.clone() }
    }

    /// Like [`Queue::wait`], but does not wait behind one slow client after the other.
    pub(crate) async fn wait_or_pass(
        &self,
        len: usize,
        account: Arc<Account>,
    ) -> Result<Turn, Refusal> {
        let passing = async {
            self.is_held_up.notified().await;
            let reserved = account.reserve(Use::Request, 2 * len).await;
            self.served.fetch_add(1, Ordering::Relaxed);
            reserved
        };
        tokio::select! {
            biased;
            turn = self.wait(len) => turn,
            Ok(charge) = passing => Ok(Turn::Beside(charge)),
        }
    }

    /// Waits for the turn of a message of `len` bytes, as long as the queue moves. A message longer
    /// than the limit waits until it is the only one.
    pub(crate) async fn wait(&self, len: usize) -> Result<Turn, Refusal> {
        let mut acquiring = std::pin::pin!(self.bytes.reserve(len));
        loop {
            let before = self.served.load(Ordering::Relaxed);
            if let Ok(turn) = timeout(PATIENCE, &mut acquiring).await {
                self.served.fetch_add(1, Ordering::Relaxed);
                return Ok(Turn::InQueue(turn));
            }
            if self.served.load(Ordering::Relaxed) == before {
                Limit::Queue.count();
                return Err(Refusal::TooManyRequests);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn request_waits_as_long_as_the_queue_moves() {
        let queue = Queue::new(1);
        let request = |_| async {
            let turn = queue.wait(1).await;
            tokio::time::sleep(PATIENCE / 3).await;
            turn.is_ok()
        };
        assert_eq!(futures_util::future::join_all((0..10).map(request)).await, [true; 10]);
        let _stuck = queue.wait(1).await;
        queue.wait(1).await.unwrap_err();
    }

    #[tokio::test(start_paused = true)]
    async fn request_passes_a_queue_that_slow_clients_hold_up() {
        let queue = Queue::new(1);
        let _slow = queue.wait(1).await;
        let mut waiting = std::pin::pin!(queue.wait_or_pass(1, Account::current()));
        timeout(PATIENCE / 2, &mut waiting).await.unwrap_err();
        queue.is_held_up.notify_waiters();
        waiting.await.unwrap();
    }
}
