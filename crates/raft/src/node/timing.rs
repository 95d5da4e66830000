//! Times and limits that a driver sets or asks for beside [`Config`](crate::Config).

use std::time::Duration;

use crate::node::Raft;

impl Raft {
    /// Sets how many ticks a leader waits for its quorum or for a leadership transfer, for callers
    /// that need it more precisely than in whole election timeouts
    /// ([`Config::patience`](crate::Config::patience)). The value is lost when the member restarts.
    ///
    /// # Panics
    ///
    /// If it is less than [`Config::election_ticks`](crate::Config::election_ticks).
    pub fn set_patience_ticks(&mut self, ticks: u32) {
        self.core.set_patience_ticks(ticks);
    }

    /// Returns how many ticks a leader waits for its quorum or for a leadership transfer.
    #[must_use]
    pub fn patience_ticks(&self) -> u32 {
        self.core.patience_ticks()
    }

    /// Changes [`Config::catch_up_bytes`](crate::Config::catch_up_bytes),
    /// [`Config::uncommitted_bytes_max`](crate::Config::uncommitted_bytes_max) and
    /// [`Config::inflight_bytes_max`](crate::Config::inflight_bytes_max) to those of `config`, for
    /// a process whose memory limit has changed. The last counts as at least 1.
    pub fn set_memory_limits(&mut self, config: &crate::Config) {
        let own = &mut self.core.config;
        own.catch_up_bytes = config.catch_up_bytes;
        own.uncommitted_bytes_max = config.uncommitted_bytes_max;
        own.inflight_bytes_max = config.inflight_bytes_max.max(1);
    }

    /// Sets how long a tick is. Members confirm each other's leader leases only if their election
    /// timeouts are equal. Without this, they compare them in ticks, which must then be of the same
    /// length on all members. Call it before the first input.
    pub fn set_tick_length(&mut self, length: Duration) {
        self.core.set_tick_length(length);
    }

    /// Refuses votes for at least this many ticks from now on. Call it before the first input if
    /// this member may have confirmed a leader's lease before it restarted, and now runs without
    /// [`ReadConfirmation::LeaderLease`](crate::ReadConfirmation::LeaderLease) or with a shorter
    /// election timeout: the leader may still rely on the previous one.
    pub fn refuse_votes(&mut self, ticks: u32) {
        self.core.refuse_votes(ticks);
    }

    /// Returns whether this member's disk has had pending writes for [`Raft::patience_ticks`]
    /// without completing any. Such a member does not campaign.
    #[must_use]
    pub fn is_disk_stalled(&self) -> bool {
        self.core.is_disk_stalled()
    }

    /// Returns whether the disk has been stalled for so long that it may never answer again.
    #[must_use]
    pub fn is_disk_hung(&self) -> bool {
        self.core.is_disk_hung()
    }

    /// Returns how many ticks a write may take until a quorum has it, estimated from this member's
    /// own disk. Zero if the disk answers within a tick.
    #[must_use]
    pub fn disk_ticks(&self) -> u32 {
        self.core.voting_ticks()
    }
}
