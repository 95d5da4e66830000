//! Counts the memory that each connection's calls take, and limits it for each and for all
//! together. gRPC, JSON and WebSocket share these limits and timers.
//!
//! | counted | until | when there is much | at the limit |
//! | --- | --- | --- | --- |
//! | a connection, and buffers that never shrink | its end | | it is closed |
//! | a call and its headers | its end | | new calls are refused |
//! | a request | the call is answered | windows narrow | its call is refused |
//! | a long piece of an answer | the socket has taken it | long answers wait | it is aborted |
//! | short pieces, and buffers | the same | buffers shrink | its connection is closed |
//!
//! The last part of the limit is for connections that hold little, so that their calls are served
//! whatever other clients do. While anything waits for memory, unread answers are aborted.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use ::memory::{CONNECTION_BYTES, ClientShares};
use bytes::Bytes;
use etcd_api::Refusal;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::sleep;

use crate::queue::Queue;
use crate::share::{Reservation, Share};

/// The longest piece of an answer that counts as short, in bytes.
pub(crate) const SHORT_BYTES_MAX: usize = 32 << 10;

/// The sums of all connections are updated in steps of this many bytes, because threads share them.
const STEP_BYTES: usize = 8 << 10;

/// Time in which a client must send or read [`PROGRESS_BYTES`] if it has begun something large.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Number of bytes that count as progress.
pub(crate) const PROGRESS_BYTES: usize = 64 << 10;

/// Time for which an answer may stay unread while others wait for memory.
pub(crate) const UNREAD_TIMEOUT: Duration = Duration::from_secs(3);

/// Time between two searches for such answers.
const SWEEP_INTERVAL: Duration = Duration::from_millis(500);

/// What memory is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Use {
    Call,
    Request,
    Answer,
    Buffer,
    Connection,
}

/// The memory of all connections.
#[derive(Debug)]
pub struct Memory {
    /// Bytes, by [`Use`].
    totals: [AtomicUsize; 5],
    connections_max: AtomicUsize,
    calls_max: AtomicUsize,
    calls_of_one_max: AtomicUsize,
    unsent_max: AtomicUsize,
    queue: Queue,
    /// What connections with wide windows can send before they learn of narrow ones.
    wide: Share,
    /// Answers that wait for room.
    waiting: Mutex<Vec<Waker>>,
    /// Whether something has waited since the last sweep for memory that all share.
    is_wanted: AtomicBool,
    needs_sweep: Notify,
    /// Changes at each sweep, and says whether it concerns all connections.
    sweeps: watch::Sender<bool>,
}

/// The memory of one connection.
#[derive(Debug)]
pub(crate) struct Account {
    memory: Arc<Memory>,
    /// Bytes, by [`Use`].
    held: [AtomicUsize; 5],
    /// This connection's part of the queue for long requests.
    share: Queue,
    /// Number of bytes that the socket has taken.
    sent: AtomicU64,
    /// Notified when long answers begin to take much memory.
    has_unread: Notify,
}

/// Memory that is counted until this is dropped.
#[derive(Debug)]
pub(crate) struct Charge {
    account: Arc<Account>,
    bytes: usize,
    kind: Use,
}

/// Bytes of an answer that are counted as long as the connection holds them.
struct Unread {
    bytes: Bytes,
    _charge: Charge,
}

impl Memory {
    /// Creates the limits.
    #[must_use]
    pub fn new(shares: &ClientShares) -> Arc<Memory> {
        Arc::new(Memory {
            totals: Default::default(),
            connections_max: shares.connections.into(),
            calls_max: shares.calls.into(),
            calls_of_one_max: shares.calls_of_one.into(),
            unsent_max: shares.unsent.into(),
            queue: Queue::new(shares.long_requests),
            wide: Share::new(shares.calls).fraction(4),
            waiting: Mutex::default(),
            is_wanted: AtomicBool::new(false),
            needs_sweep: Notify::new(),
            sweeps: watch::Sender::new(false),
        })
    }

    /// Changes the limits. What is in use stays.
    pub fn resize(&self, shares: &ClientShares) {
        self.connections_max.store(shares.connections, Relaxed);
        self.calls_max.store(shares.calls, Relaxed);
        self.calls_of_one_max.store(shares.calls_of_one, Relaxed);
        self.unsent_max.store(shares.unsent, Relaxed);
        self.queue.resize(shares.long_requests);
        self.wide.resize(shares.calls);
    }

    /// Has the answers aborted that nobody reads. Call it again for as long as memory is missing.
    pub fn reclaim(&self) {
        self.is_wanted.store(true, Relaxed);
        self.needs_sweep.notify_one();
    }

    /// Tells the connections when to look for such answers. Never returns.
    pub(crate) async fn sweep(&self) {
        loop {
            self.needs_sweep.notified().await;
            self.sweeps.send_replace(self.is_wanted.swap(false, Relaxed));
            sleep(SWEEP_INTERVAL).await;
            // Those that still lack room ask for the next sweep.
            self.wake();
        }
    }

    /// Opens the account of a connection.
    pub(crate) fn account(self: &Arc<Self>) -> Arc<Account> {
        Arc::new(Account {
            memory: Arc::clone(self),
            held: Default::default(),
            share: self.queue.share(),
            sent: AtomicU64::new(0),
            has_unread: Notify::new(),
        })
    }

    pub(crate) fn connections_max(&self) -> usize {
        self.connections_max.load(Relaxed)
    }

    /// Returns the windows of flow control for each stream and for a connection, in bytes.
    pub(crate) fn windows(&self) -> [u32; 2] {
        let bytes = u32::try_from(self.calls_of_one_max.load(Relaxed)).unwrap_or(u32::MAX);
        [(bytes / 192).clamp(64 << 10, 256 << 10), (bytes / 16).max(64 << 10)]
    }

    /// Returns whether buffers should be small.
    pub(crate) fn has_many_buffers(&self) -> bool {
        self.unsent_max.load(Relaxed) / 4 < self.total(Use::Buffer)
    }

    fn total(&self, kind: Use) -> usize {
        self.totals[kind as usize].load(Relaxed)
    }

    /// Returns the sizes from which on long answers wait: those of one connection, and of all.
    fn answers_max(&self) -> [usize; 2] {
        [self.calls_of_one_max.load(Relaxed) / 4, self.unsent_max.load(Relaxed) / 2]
    }

    fn wake(&self) {
        std::mem::take(&mut *self.waiting.lock()).into_iter().for_each(Waker::wake);
    }
}

impl Account {
    /// Returns a charge of nothing yet.
    pub(crate) fn charge(self: &Arc<Self>, kind: Use) -> Charge {
        Charge { account: Arc::clone(self), bytes: 0, kind }
    }

    /// Counts a piece of an answer that exists already.
    pub(crate) fn answer(self: &Arc<Self>, bytes: usize) -> Result<Charge, Refusal> {
        let kind = if bytes <= SHORT_BYTES_MAX { Use::Buffer } else { Use::Answer };
        let mut charge = self.charge(kind);
        charge.grow(bytes).map(|()| charge)
    }

    /// Returns the queues that a long request passes: this connection's, and that of all.
    pub(crate) fn queues(&self) -> [Queue; 2] {
        [self.share.clone(), self.memory.queue.clone()]
    }

    /// Returns whether there is a call, or an answer that is not sent.
    pub(crate) fn is_busy(&self) -> bool {
        0 < self.held(Use::Call) + self.unsent()
    }

    /// Returns whether this connection has so many requests that all but tiny ones take turns.
    pub(crate) fn is_crowded(&self) -> bool {
        self.memory.calls_of_one_max.load(Relaxed) / 10 < self.held(Use::Request)
    }

    /// Reserves memory for wide windows, which save a long request a round trip. Returns `None` if
    /// this connection's requests do not fill a normal window, or no memory is left.
    pub(crate) fn try_widen(&self) -> Option<Reservation> {
        let [usual, wide] = self.memory.windows().map(|bytes| bytes as usize);
        (usual <= self.held(Use::Request)).then(|| self.memory.wide.try_reserve(wide))?
    }

    /// Returns whether the client should send only the beginnings of further requests. That ends
    /// at half of what begins it.
    pub(crate) fn must_narrow(&self, is_narrow: bool) -> bool {
        let (own, memory) = (self.held(Use::Request), &self.memory);
        let divisor = if is_narrow { 10 } else { 5 };
        let is_full = || memory.calls_max.load(Relaxed) / divisor < memory.total(Use::Request);
        memory.calls_of_one_max.load(Relaxed) / divisor < own
            || ((is_narrow || SHORT_BYTES_MAX < own) && is_full())
    }

    /// Waits until another long piece of an answer may be encoded.
    pub(crate) fn poll_room(&self, cx: &Context<'_>) -> Poll<()> {
        let (memory, [own_max, total_max]) = (&self.memory, self.memory.answers_max());
        let mut waiting = memory.waiting.lock();
        if total_max <= memory.total(Use::Answer) {
            memory.reclaim();
        } else if own_max <= self.held(Use::Answer) {
            memory.needs_sweep.notify_one();
        } else {
            return Poll::Ready(());
        }
        waiting.push(cx.waker().clone());
        Poll::Pending
    }

    /// Records that the socket has taken some bytes.
    pub(crate) fn on_sent(&self, len: usize) {
        self.sent.fetch_add(len as u64, Relaxed);
    }

    /// Returns when this connection must give up the answers that are not read.
    pub(crate) async fn swept(&self) {
        let mut sweeps = self.memory.sweeps.subscribe();
        while sweeps.changed().await.is_ok() {
            let is_over = self.memory.answers_max()[0] <= self.held(Use::Answer);
            if 0 < self.unsent() && (*sweeps.borrow() || is_over) {
                return;
            }
        }
    }

    /// Returns when the client has stopped reading answers that take much memory, or memory that
    /// others wait for.
    pub(crate) async fn stalled(&self) {
        let is_much = || self.memory.answers_max()[0] / 2 <= self.held(Use::Answer);
        let holds_much = async {
            loop {
                while !is_much() {
                    self.has_unread.notified().await;
                }
                if self.sent_in(STALL_TIMEOUT).await < PROGRESS_BYTES as u64 && is_much() {
                    return;
                }
            }
        };
        let is_in_the_way = async {
            loop {
                self.swept().await;
                // Single streams are aborted first. Pings are no progress.
                let sent = self.sent.load(Relaxed);
                sleep(UNREAD_TIMEOUT + 2 * SWEEP_INTERVAL).await;
                let is_wanted =
                    tokio::time::timeout(2 * SWEEP_INTERVAL, self.swept()).await.is_ok();
                if is_wanted && self.sent.load(Relaxed) - sent < 1 << 10 {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            () = holds_much => {}
            () = is_in_the_way => {}
        }
    }

    async fn sent_in(&self, time: Duration) -> u64 {
        let before = self.sent.load(Relaxed);
        sleep(time).await;
        self.sent.load(Relaxed) - before
    }

    fn held(&self, kind: Use) -> usize {
        self.held[kind as usize].load(Relaxed)
    }

    fn unsent(&self) -> usize {
        self.held(Use::Answer) + self.held(Use::Buffer)
    }

    /// Returns whether another stream of watches leaves room for calls that end.
    pub(crate) fn admits_watch(&self) -> bool {
        let (memory, own) = (&self.memory, self.held(Use::Call));
        let (max, own_max) =
            (memory.calls_max.load(Relaxed), memory.calls_of_one_max.load(Relaxed));
        own <= max / 512 || (own < own_max / 8 * 7 && memory.total(Use::Call) < max / 16 * 9)
    }

    /// Returns whether a call or a request may take more bytes.
    fn admits(&self, kind: Use, bytes: usize) -> bool {
        let (memory, own) = (&self.memory, self.held(Use::Call) + self.held(Use::Request) + bytes);
        let max = memory.calls_max.load(Relaxed);
        // Requests that have begun come before new calls, or a flood would complete none.
        let eighths = match kind {
            _ if own <= max / 512 => 8,
            Use::Request => 7,
            Use::Call | Use::Answer | Use::Buffer | Use::Connection => 5,
        };
        let total = || memory.total(Use::Call) + memory.total(Use::Request) + bytes;
        own < STEP_BYTES
            || (own <= memory.calls_of_one_max.load(Relaxed) && total() <= max / 8 * eighths)
    }

    /// Adds a number of bytes, which is negative in two's complement if they are freed.
    fn add(&self, kind: Use, bytes: usize) {
        let before = self.held[kind as usize].fetch_add(bytes, Relaxed);
        let after = before.wrapping_add(bytes);
        let step = (after / STEP_BYTES * STEP_BYTES).wrapping_sub(before / STEP_BYTES * STEP_BYTES);
        if step == 0 {
            return;
        }
        let total = self.memory.totals[kind as usize].fetch_add(step, Relaxed);
        if kind == Use::Answer {
            // Only at half the limits, so that each released answer does not wake all others.
            let [own, all] = self.memory.answers_max().map(|max| max / 2);
            if (after < own && own <= before) || (total.wrapping_add(step) < all && all <= total) {
                self.memory.wake();
            } else if before < own && own <= after {
                self.has_unread.notify_one();
            }
        }
    }
}

impl Charge {
    /// Counts more bytes, unless that exceeds a limit.
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<(), Refusal> {
        let (account, memory) = (&self.account, &self.account.memory);
        let is_below = |factor| memory.total(self.kind) < factor * memory.unsent_max.load(Relaxed);
        let fits = match self.kind {
            Use::Call | Use::Request => account.admits(self.kind, bytes),
            Use::Connection => {
                memory.total(self.kind) + bytes <= memory.connections_max() * CONNECTION_BYTES
            }
            // These exist already. Only answers of unknown length come here without waiting.
            Use::Answer => is_below(2),
            Use::Buffer => self.bytes + bytes <= SHORT_BYTES_MAX || is_below(1),
        };
        if !fits {
            memory.reclaim();
            return Err(Refusal::TooManyRequests);
        }
        account.add(self.kind, bytes);
        self.bytes += bytes;
        Ok(())
    }

    /// Counts this many bytes instead. Only more can be refused.
    pub(crate) fn set(&mut self, bytes: usize) -> Result<(), Refusal> {
        self.shrink_to(bytes);
        if self.bytes < bytes { self.grow(bytes - self.bytes) } else { Ok(()) }
    }

    /// Counts at least this many bytes.
    pub(crate) fn raise_to(&mut self, bytes: usize) -> Result<(), Refusal> {
        self.set(bytes.max(self.bytes))
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Counts at most this many bytes.
    pub(crate) fn shrink_to(&mut self, bytes: usize) {
        if bytes < self.bytes {
            self.account.add(self.kind, bytes.wrapping_sub(self.bytes));
            self.bytes = bytes;
        }
    }

    /// Moves all that is counted to a new charge.
    pub(crate) fn take(&mut self) -> Charge {
        let (account, bytes) = (Arc::clone(&self.account), std::mem::take(&mut self.bytes));
        Charge { account, bytes, kind: self.kind }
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
        self.shrink_to(0);
    }
}

impl AsRef<[u8]> for Unread {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
