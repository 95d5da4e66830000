//! Counts the memory that each connection's calls take, and limits it for each and for all
//! together.
//!
//! | counted | from | until | above a limit |
//! | --- | --- | --- | --- |
//! | a call and its headers | its beginning | its end | new calls are refused |
//! | a request | each byte's arrival | the call is answered | its call is refused |
//! | an answer | its encoding | the socket has taken it | further answers wait |
//!
//! Each connection has an allowance that does not count towards the limit for all. So small calls
//! are served whatever other clients do.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use etcd_api::Refusal;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::queue::Queue;

/// What each connection may take whatever the others do, in bytes.
const ALLOWANCE_BYTES: usize = 256 << 10;

/// The sum of all connections is updated in steps of this many bytes, because threads share it.
const STEP_BYTES: usize = 64 << 10;

/// Time in which a client must send or read [`PROGRESS_BYTES`] if it has begun something large.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Number of bytes that count as progress.
pub(crate) const PROGRESS_BYTES: usize = 64 << 10;

/// The memory of all connections.
#[derive(Debug)]
pub(crate) struct Memory {
    /// What all connections take beyond their allowances, in bytes.
    total: AtomicUsize,
    total_max: usize,
    connection_max: usize,
    queue: Queue,
}

/// The memory of one connection.
#[derive(Debug)]
pub(crate) struct Account {
    memory: Arc<Memory>,
    state: Mutex<State>,
    /// This connection's part of the queue for long requests.
    share: Queue,
    /// Number of bytes that the socket has taken.
    sent: AtomicU64,
    /// Notified when unread answers exceed the allowance.
    has_unread: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// All that is charged, in bytes.
    held: usize,
    /// The part of it that is answers.
    unread: usize,
    /// Answers that wait for room.
    waiting: Vec<Waker>,
}

/// Memory that is counted until this is dropped.
#[derive(Debug)]
pub(crate) struct Charge {
    account: Arc<Account>,
    bytes: usize,
    is_answer: bool,
}

/// Bytes of an answer that are counted as long as the connection holds them.
struct Unread {
    bytes: Bytes,
    _charge: Charge,
}

impl Memory {
    /// Takes the limits for all connections, for one, and for long requests in progress.
    pub(crate) fn new(total_max: usize, connection_max: usize, long_max: usize) -> Arc<Memory> {
        Arc::new(Memory {
            total: AtomicUsize::new(0),
            total_max,
            connection_max,
            queue: Queue::new(long_max),
        })
    }

    /// Opens the account of a connection.
    pub(crate) fn account(self: &Arc<Self>) -> Arc<Account> {
        Arc::new(Account {
            memory: Arc::clone(self),
            state: Mutex::default(),
            share: self.queue.share(),
            sent: AtomicU64::new(0),
            has_unread: Notify::new(),
        })
    }

    fn total(&self) -> usize {
        self.total.load(Ordering::Relaxed)
    }
}

/// Returns what a connection that holds this much adds to the sum of all.
fn beyond_allowance(held: usize) -> usize {
    held.saturating_sub(ALLOWANCE_BYTES).next_multiple_of(STEP_BYTES)
}

impl Account {
    /// Returns a charge of nothing yet, for a call or a request.
    pub(crate) fn charge(self: &Arc<Self>) -> Charge {
        Charge { account: Arc::clone(self), bytes: 0, is_answer: false }
    }

    /// Counts an answer that exists already.
    pub(crate) fn answer(self: &Arc<Self>, bytes: usize) -> Charge {
        let mut state = self.state.lock();
        let held = state.held + bytes;
        self.hold(&mut state, held);
        let was_allowed = state.unread <= ALLOWANCE_BYTES;
        state.unread += bytes;
        if was_allowed && ALLOWANCE_BYTES < state.unread {
            self.has_unread.notify_one();
        }
        Charge { account: Arc::clone(self), bytes, is_answer: true }
    }

    /// Returns the queues that a long request passes: this connection's, and that of all.
    pub(crate) fn queues(&self) -> [Queue; 2] {
        [self.share.clone(), self.memory.queue.clone()]
    }

    /// Waits until another answer may be encoded.
    pub(crate) fn poll_room(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if self.is_below(state.unread, 1) {
            return Poll::Ready(());
        }
        state.waiting.push(cx.waker().clone());
        Poll::Pending
    }

    /// Records that the socket has taken some bytes.
    pub(crate) fn on_sent(&self, len: usize) {
        self.sent.fetch_add(len as u64, Ordering::Relaxed);
    }

    /// Returns when the client has stopped reading answers that take much memory.
    pub(crate) async fn stalled(&self) {
        let unread = || self.state.lock().unread;
        loop {
            if unread() <= ALLOWANCE_BYTES {
                self.has_unread.notified().await;
            }
            let (sent, was_large) =
                (self.sent.load(Ordering::Relaxed), !self.is_below(unread(), 2));
            sleep(STALL_TIMEOUT).await;
            let has_read = PROGRESS_BYTES as u64 <= self.sent.load(Ordering::Relaxed) - sent;
            if was_large && !has_read && !self.is_below(unread(), 2) {
                return;
            }
        }
    }

    /// Returns whether unread answers are below a fraction of their limits.
    fn is_below(&self, unread: usize, divisor: usize) -> bool {
        let Memory { total_max, connection_max, .. } = *self.memory;
        unread <= ALLOWANCE_BYTES
            || (unread < connection_max / 4 / divisor && self.memory.total() < total_max / divisor)
    }

    fn hold(&self, state: &mut State, held: usize) {
        let (before, after) = (beyond_allowance(state.held), beyond_allowance(held));
        if before != after {
            self.memory.total.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
        }
        state.held = held;
    }
}

impl Charge {
    /// Counts more bytes, unless that exceeds a limit.
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<(), Refusal> {
        let (account, memory) = (&self.account, &self.account.memory);
        let mut state = account.state.lock();
        let held = state.held + bytes;
        let more = beyond_allowance(held) - beyond_allowance(state.held);
        if memory.connection_max < held || (more != 0 && memory.total_max < memory.total() + more) {
            return Err(Refusal::TooManyRequests);
        }
        account.hold(&mut state, held);
        self.bytes += bytes;
        Ok(())
    }

    /// Moves all that is counted to a new charge.
    pub(crate) fn take(&mut self) -> Charge {
        let (account, bytes) = (Arc::clone(&self.account), std::mem::take(&mut self.bytes));
        Charge { account, bytes, is_answer: self.is_answer }
    }

    pub(crate) fn account(&self) -> &Arc<Account> {
        &self.account
    }

    /// Keeps this charge as long as anything holds the bytes.
    pub(crate) fn attach(self, bytes: Bytes) -> Bytes {
        Bytes::from_owner(Unread { bytes, _charge: self })
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        if self.bytes == 0 {
            return;
        }
        let mut state = self.account.state.lock();
        let held = state.held - self.bytes;
        self.account.hold(&mut state, held);
        if self.is_answer {
            state.unread -= self.bytes;
            // Only at half the limit, so that each released answer does not wake all others.
            if !state.waiting.is_empty() && self.account.is_below(state.unread, 2) {
                std::mem::take(&mut state.waiting).into_iter().for_each(Waker::wake);
            }
        }
    }
}

impl AsRef<[u8]> for Unread {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use tokio::time::timeout;

    use super::*;

    const MEBIBYTE: usize = 1 << 20;

    fn memory() -> Arc<Memory> {
        Memory::new(12 * MEBIBYTE, 8 * MEBIBYTE, 4 * MEBIBYTE)
    }

    #[test]
    fn limits_hold_for_one_connection_and_for_all_but_leave_each_its_allowance() {
        let memory = memory();
        let [mut first, mut second, mut third] = [(); 3].map(|()| memory.account().charge());
        first.grow(8 * MEBIBYTE).unwrap();
        first.grow(1).unwrap_err();
        second.grow(4 * MEBIBYTE + 2 * ALLOWANCE_BYTES).unwrap();
        second.grow(1).unwrap_err();
        third.grow(ALLOWANCE_BYTES).unwrap();
        third.grow(1).unwrap_err();
        drop(first);
        third.grow(MEBIBYTE).unwrap();
        drop((second, third));
        assert_eq!(memory.total(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn answers_wait_for_unread_ones_and_a_client_that_reads_none_has_stalled() {
        let account = memory().account();
        let mut room = pin!(std::future::poll_fn(|cx| account.poll_room(cx)));
        let unread = account.answer(2 * MEBIBYTE).attach(Bytes::from_static(b"answer"));
        let mut stalled = pin!(account.stalled());
        for _ in 0..10 {
            account.on_sent(PROGRESS_BYTES);
            timeout(STALL_TIMEOUT / 2, &mut stalled).await.unwrap_err();
        }
        timeout(3 * STALL_TIMEOUT, stalled).await.unwrap();
        timeout(STALL_TIMEOUT, &mut room).await.unwrap_err();
        drop(unread);
        room.await;
    }
}
