//! Settings of a member.

use crate::member::MemberId;

/// Settings of one member. Times are in ticks; the driver decides how long a tick is.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Config {
    /// ID of this member.
    pub id: MemberId,
    /// Seed of this member's random numbers. It must differ between restarts of a member, because
    /// the nonces of read requests depend on it. It should differ between members, because
    /// otherwise their election timeouts are equal.
    pub seed: u64,
    /// Shortest election timeout, in ticks. Each timeout is drawn at random from this value up to,
    /// but not including, twice this value (paper §9.3). More than `heartbeat_ticks`.
    pub election_ticks: u32,
    /// Number of shortest election timeouts that a leader waits for its quorum or for a leadership
    /// transfer. At least 1. [`Raft::set_patience_ticks`](crate::Raft::set_patience_ticks) sets the
    /// same time in ticks.
    pub patience: u32,
    /// Interval between a leader's heartbeats, in ticks. At least 1.
    pub heartbeat_ticks: u32,
    /// Maximum number of entries in one message. At least 1.
    pub append_entries_max: usize,
    /// Maximum size of the entries in one message, in bytes. A larger entry is sent alone.
    pub append_bytes_max: usize,
    /// Maximum number of unanswered appends to one follower. At least 1.
    pub inflight_messages_max: usize,
    /// Size of unanswered appends to one follower, in bytes, from which on the leader sends no
    /// more. At least 1.
    pub inflight_bytes_max: usize,
    /// Size of uncommitted commands, in bytes, above which the leader refuses further commands.
    pub uncommitted_bytes_max: usize,
    /// Number of entries before the latest snapshot that stay in the log, so that followers which
    /// lag only a little do not need a snapshot.
    pub catch_up_entries: u64,
    /// Maximum size of the entries in memory, in bytes. Above it, the oldest entries that are
    /// durable and applied are removed from memory. Followers that still need them get a snapshot.
    pub catch_up_bytes: usize,
    /// Ticks after which a snapshot that was sent, but not acknowledged, is sent again. At least 1.
    pub snapshot_ticks: u32,
    /// How a leader confirms that it still leads before it answers a read. A lease holds only while
    /// a quorum has leases enabled and the same election timeout:
    /// [`Raft::set_tick_length`](crate::Raft::set_tick_length). To change this setting or the
    /// timeout on a member, see [`Raft::refuse_votes`](crate::Raft::refuse_votes).
    pub read_confirmation: ReadConfirmation,
}

/// How a leader confirms that it still leads before it answers a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ReadConfirmation {
    /// A quorum confirms it after the read has arrived (thesis §6.4). Does not depend on clocks.
    Quorum,
    /// A recent confirmation by a quorum is enough, while no other leader can have been elected
    /// since (thesis §6.4.1). Saves a round trip. A read may return stale data if clocks drift
    /// apart by more than `drift_ticks`, or if the driver does not report a pause with
    /// [`Input::Paused`](crate::Input::Paused).
    LeaderLease {
        /// Maximum drift between the clocks of two members during one election timeout, in ticks.
        /// At least 1, because the ticks of two members are never aligned, and less than
        /// `election_ticks`.
        drift_ticks: u32,
    },
}

impl Config {
    /// Returns settings for a tick of 100 ms: a heartbeat at each tick, election timeouts of 1 to 2
    /// s.
    #[must_use]
    pub fn new(id: MemberId, seed: u64) -> Config {
        Config {
            id,
            seed,
            election_ticks: 10,
            patience: 1,
            heartbeat_ticks: 1,
            append_entries_max: 4096,
            append_bytes_max: 1 << 20,
            inflight_messages_max: 256,
            inflight_bytes_max: 16 << 20,
            uncommitted_bytes_max: 64 << 20,
            catch_up_entries: 5000,
            catch_up_bytes: 32 << 20,
            snapshot_ticks: 600,
            read_confirmation: ReadConfirmation::Quorum,
        }
    }

    /// Returns how long a leader waits for its quorum or for a leadership transfer, in ticks.
    #[must_use]
    pub fn patience_ticks(&self) -> u32 {
        self.election_ticks.saturating_mul(self.patience)
    }

    /// Panics if the settings contradict each other. They come from the driver, which must check
    /// the values that its users can set.
    pub(crate) fn assert_valid(&self) {
        assert!(self.heartbeat_ticks >= 1, "heartbeat_ticks must be at least one");
        assert!(
            self.election_ticks > self.heartbeat_ticks,
            "election_ticks must be more than heartbeat_ticks, or healthy leaders are replaced"
        );
        assert!(self.append_entries_max >= 1, "append_entries_max must be at least one");
        assert!(self.inflight_messages_max >= 1, "inflight_messages_max must be at least one");
        assert!(self.inflight_bytes_max >= 1, "inflight_bytes_max must be at least one");
        assert!(
            self.election_ticks <= u32::MAX / 2,
            "election_ticks must be at most half of u32::MAX"
        );
        assert!(self.patience >= 1, "patience must be at least one");
        assert!(self.snapshot_ticks >= 1, "snapshot_ticks must be at least one");
        if let ReadConfirmation::LeaderLease { drift_ticks } = self.read_confirmation {
            assert!(
                (1..self.election_ticks).contains(&drift_ticks),
                "drift_ticks must be at least one and less than election_ticks: below, a lease \
                 could outlive the promises it rests on; above, none would ever hold"
            );
        }
    }
}
