//! The size of the contents, and when to raise or clear the alarm about it.
//!
//! Each member has its own quota, and quotas may differ. So the state machine does not enforce
//! them. A member whose quota is exceeded raises its alarm through the log. From that entry on, all
//! members refuse the same commands. The alarm is cleared in the same way.

use crate::command::AlarmKind;
use crate::state_machine::StateMachine;

/// Size that each lease counts in addition to its keys, in bytes, as in etcd.
const LEASE_BYTES: usize = 64;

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

impl StateMachine {
    /// Returns the size of the latest versions of all keys, the leases, and users and roles, in
    /// bytes. It is equal on all members.
    pub fn live_bytes(&self) -> u64 {
        let leases = self.leases().len() * LEASE_BYTES;
        (self.view_now().sizes().live_bytes + leases + self.auth().bytes()) as u64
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
