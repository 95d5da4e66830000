//! Counts what is refused or ended because of a limit.

use std::sync::atomic::{AtomicU64, Ordering};

use metrics::{Page, Type};

/// A limit that a client has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// Memory is short, and a call, a watch or an answer is refused.
    Memory,
    /// Memory is short, and a connection without calls is closed.
    IdleConnection,
    /// Memory is short, and a connection that holds much is closed.
    LargestHolder,
    /// One connection has too many calls.
    Calls,
    /// The client sends or reads too slowly.
    SlowClient,
    /// There is no descriptor for its connection.
    OpenFiles,
    /// A request is too long.
    RequestSize,
    /// A transaction has too many operations, or lists or keeps too much.
    TransactionSize,
    /// Too many proposals or logins wait.
    Queue,
    /// The alarm `NOSPACE` refuses a write.
    NoSpace,
}

const REASONS: [(Limit, &str); 10] = [
    (Limit::Memory, "memory"),
    (Limit::IdleConnection, "memory_idle_connection"),
    (Limit::LargestHolder, "memory_largest_holder"),
    (Limit::Calls, "calls_of_connection"),
    (Limit::SlowClient, "slow_client"),
    (Limit::OpenFiles, "open_files"),
    (Limit::RequestSize, "request_size"),
    (Limit::TransactionSize, "transaction_size"),
    (Limit::Queue, "queue"),
    (Limit::NoSpace, "no_space"),
];

/// The limits are those of the process, and are reached in many layers.
static COUNTS: [AtomicU64; REASONS.len()] = [const { AtomicU64::new(0) }; REASONS.len()];

impl Limit {
    /// Counts one refusal.
    pub fn count(self) {
        COUNTS[self as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn describe(page: &mut Page) {
        let name = "holdfast_limit_refusals_total";
        let help = "Calls and connections that were refused or closed because they hit a limit.";
        page.family(name, Type::Counter, help);
        for (limit, reason) in REASONS {
            let count = COUNTS[limit as usize].load(Ordering::Relaxed);
            page.series(name, &[("reason", reason)], count);
        }
    }
}
