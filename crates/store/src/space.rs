//! The size of the contents, and when to raise or clear the alarm about it.
//!
//! Each member has its own quota, and quotas may differ. So the state machine does not enforce
//! them. A member whose quota is exceeded raises its alarm through the log. From that entry on, all
//! members refuse the same commands. The alarm is cleared in the same way.

use bytes::Bytes;
use mvcc::Footprint;

use crate::command::{AlarmKind, Command, Operation, Txn};
use crate::state_machine::StateMachine;

/// Size that each lease counts in addition to its keys, in bytes, as in etcd.
const LEASE_BYTES: usize = 64;

/// Memory of a lease in bytes: in the table, in the leader's clock, and in the writer of backups.
const LEASE_MEMORY_BYTES: usize = 160;

/// Users and roles take about this many times their counted size in memory.
const AUTH_FACTOR: usize = 4;

/// The most that a put adds to the index besides copies of its key, in bytes.
const PUT_BYTES_MAX: usize = 448;

/// About the shortest encoding of a put in a transaction, in bytes.
const PUT_ENCODED_MIN: usize = 16;

/// Commands from this size on are decoded to estimate their growth, in bytes.
const DECODED_BYTES_MIN: usize = 4 << 10;

/// The alarm is cleared once a tenth of the quota is free, so that it does not toggle with every
/// write.
const SPARE_DIVISOR: u64 = 10;

/// What a member should do about its [`AlarmKind::NoSpace`] alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpaceVerdict {
    /// Do nothing.
    Fine,
    /// Propose to raise it.
    Raise,
    /// Propose to clear it.
    Lower,
}

/// Computes [`StateMachine::counted_bytes`] from the live size and that of the history.
pub fn counted_bytes(live: u64, past: u64) -> u64 {
    live.max((live + past) / 2)
}

/// Returns the most that an encoded command adds to index and values, in bytes.
pub fn growth_of(command: &Bytes) -> usize {
    let decoded = (DECODED_BYTES_MIN <= command.len()).then(|| Command::decode(command).ok());
    let puts = match decoded.flatten().as_ref().map(|(_, command)| command.content()) {
        Some(Command::Txn(txn)) => operations_in(txn),
        Some(_) => 1,
        None => command.len() / PUT_ENCODED_MIN,
    };
    // A key is in its slot, in its value and in its lease.
    3 * command.len() + puts * PUT_BYTES_MAX
}

fn operations_in(txn: &Txn) -> usize {
    let count = |operation: &Operation| match operation {
        Operation::Txn(txn) => operations_in(txn),
        Operation::Put(_) | Operation::Range(_) | Operation::DeleteRange(_) => 1,
    };
    txn.success.iter().chain(&txn.failure).map(count).sum()
}

impl StateMachine {
    /// Returns the size of the latest versions of all keys, the leases, and users and roles, in
    /// bytes. It is equal on all members.
    pub fn live_bytes(&self) -> u64 {
        let leases = self.leases().len() * LEASE_BYTES;
        (self.view_now().sizes().live_bytes + leases + self.auth().bytes()) as u64
    }

    /// Returns the footprint of the store. Its index includes leases and users, and the room to
    /// delete long keys, because deletions are never refused.
    pub fn footprint(&self) -> Footprint {
        let leases = self.leases().len() * LEASE_MEMORY_BYTES + self.attached().bytes();
        let others = leases + AUTH_FACTOR * self.auth().bytes() + self.store.long_key_bytes();
        let footprint = self.store.footprint();
        Footprint { index_bytes: footprint.index_bytes + others, ..footprint }
    }

    /// Returns the size that is compared with the quota, in bytes: the live size, or half of the
    /// total size if that is larger. So the history may use as much space as the quota again.
    /// Clients that compact regularly do not notice this, and without any compaction the memory
    /// still has a limit.
    pub fn counted_bytes(&self) -> u64 {
        counted_bytes(self.live_bytes(), self.view_now().sizes().past_bytes as u64)
    }

    /// Returns what a member should do about its alarm. `quota` is in bytes; `None` for no quota.
    /// Proposing the same change repeatedly does no harm.
    pub fn space_verdict(&self, member: u64, quota: Option<u64>) -> SpaceVerdict {
        let is_raised = self.alarms().contains(&(member, AlarmKind::NoSpace));
        let counted = self.counted_bytes();
        match quota {
            Some(quota) if !is_raised && quota <= counted => SpaceVerdict::Raise,
            Some(quota) if is_raised && counted < quota - quota / SPARE_DIVISOR => {
                SpaceVerdict::Lower
            }
            None if is_raised => SpaceVerdict::Lower,
            Some(_) | None => SpaceVerdict::Fine,
        }
    }
}
