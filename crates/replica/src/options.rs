//! The settings of a replica, and the state in which a new member starts.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use memory::Plan;
use raft::{Config, Membership};
use store::MemberAttributes;

/// The usual [`Options::executed_keys_max`]: executing that many keys takes a few milliseconds.
pub const EXECUTED_KEYS_MAX: usize = 2000;

const SEGMENT_BYTES_MIN: u64 = 1 << 10;
pub(crate) const SEGMENT_BYTES_MAX: u64 = 64 << 20;
const DAY_MILLIS: u64 = 24 * 60 * 60 * 1000;

/// The settings of one member.
#[derive(Clone, Debug)]
pub struct Options {
    /// The directory of this member alone, which must exist. It holds `wal/` and the snapshot
    /// files.
    pub dir: PathBuf,
    /// The settings of the Raft core, among them the member's ID and a seed that is new at each
    /// start.
    pub core: Config,
    /// The length of a tick in milliseconds. Lease times, which are in seconds, are converted with
    /// it.
    pub tick_millis: u32,
    /// The size of a new log segment in bytes.
    pub segment_bytes: u64,
    /// The minimum log between two snapshots, in bytes. A snapshot is due when the log since the
    /// last one has reached this and half the size of that snapshot.
    pub snapshot_log_bytes_min: u64,
    /// How the keys are stored.
    pub storage: StorageOptions,
    /// The timeout of a client's request in ticks. It is longer while the disk is slow.
    pub request_ticks_max: u32,
    /// The maximum number of keys that the commands of one flush read and write together. At least
    /// one. A command that exceeds it is executed as a [`Job::Execution`](crate::Job::Execution).
    pub executed_keys_max: usize,
    /// The maximum size of an encoded command in bytes.
    pub command_bytes_max: usize,
    /// The quota in bytes; `None` for no limit. The leader raises the alarm about space when the
    /// live keys and leases reach it, or half of all that is stored, history included.
    pub quota_bytes: Option<u64>,
    /// Refuse membership changes after which the voters that answer now would not be a quorum.
    pub strict_reconfiguration: bool,
    /// The maximum number of learners.
    pub learners_max: usize,
    /// How members compare their data.
    pub checks: CheckOptions,
}

impl Options {
    /// Takes all sizes that a memory plan has.
    pub fn follow_plan(&mut self, plan: &Plan) {
        let Plan { store, log, .. } = plan;
        self.core.catch_up_bytes = log.kept;
        self.core.uncommitted_bytes_max = log.pending;
        self.core.inflight_bytes_max = log.in_flight;
        self.storage = StorageOptions {
            memory_bytes: store.budget,
            index_bytes_max: store.index,
            whole_bytes_max: store.whole,
            room_bytes: store.room,
            unsaved_bytes_max: store.unsaved as u64,
            replayed_bytes_max: log.replayed as u64,
            lists_bytes_max: plan.lists + plan.lists / 4,
            backlog_bytes_max: log.pending,
            short_above_bytes: plan.short_above,
            process_bytes_max: plan.evict_above,
            segment_bytes: store.segment as u64,
            ..self.storage
        };
    }
}

/// How members compare their data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckOptions {
    /// The time between two quick checks, if anything else was applied.
    pub quick: Duration,
    /// The time between two full checks.
    pub full: Duration,
    /// The shortest time before a full check that a member asks for.
    pub full_pause: Duration,
    /// Whether a member that has diverged stops serving. If not, it only reports that.
    pub enforces: bool,
    /// Whether the leader raises the alarm `CORRUPT` in a dispute.
    pub raises_alarm: bool,
}

impl Default for CheckOptions {
    fn default() -> CheckOptions {
        CheckOptions {
            quick: Duration::from_secs(10),
            full: Duration::from_secs(3600),
            full_pause: Duration::from_secs(60),
            enforces: true,
            raises_alarm: false,
        }
    }
}

/// How the keys are stored on the disk and in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StorageOptions {
    /// The format of new checkpoints. With `None`, a new cluster uses segments, a member that joins
    /// uses what it gets from the leader, and all others keep their format.
    pub format: Option<StorageFormat>,
    /// The memory for index and values, in bytes. Values are evicted only with segments.
    pub memory_bytes: usize,
    /// The size of the index at which this member raises the alarm about space, in bytes.
    pub index_bytes_max: usize,
    /// The same for index and values together, with the format `snapshots`.
    pub whole_bytes_max: usize,
    /// The memory for the values and twice the index, in bytes.
    pub room_bytes: usize,
    /// The size of the versions that no checkpoint has, from which on writes wait, in bytes.
    pub unsaved_bytes_max: u64,
    /// The same for the memory that the log after the last checkpoint takes at a start.
    pub replayed_bytes_max: u64,
    /// The most that the ranges of a transaction take besides the longest, in bytes.
    pub lists_bytes_max: usize,
    /// The same for the committed entries that are not applied.
    pub backlog_bytes_max: usize,
    /// The memory of the whole process above which writes wait, in bytes.
    pub short_above_bytes: usize,
    /// The memory of the whole process above which values are evicted although the budget has room,
    /// in bytes: see [`crate::Replica::note_process_bytes`].
    pub process_bytes_max: usize,
    /// The size of the new versions that make a checkpoint due, and the least of a full segment.
    pub segment_bytes: u64,
    /// The number of ticks in which all segments are verified once.
    pub verify_ticks: u64,
}

/// The format of a member's checkpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageFormat {
    /// Each checkpoint has all versions, which must fit into memory. All releases can read it.
    Snapshots,
    /// Checkpoints name segments, which they share.
    Segments,
}

impl StorageFormat {
    /// Returns the format of the snapshot that a store was just loaded from.
    pub(crate) fn of(store: &mvcc::Store) -> StorageFormat {
        if store.saved_upto().is_some() {
            StorageFormat::Segments
        } else {
            StorageFormat::Snapshots
        }
    }
}

impl StorageOptions {
    /// Returns the usual settings for a budget of memory and a length of ticks, with no other
    /// limit.
    #[must_use]
    pub fn new(
        format: Option<StorageFormat>,
        memory_bytes: usize,
        tick_millis: u32,
    ) -> StorageOptions {
        StorageOptions {
            format,
            memory_bytes,
            index_bytes_max: usize::MAX,
            whole_bytes_max: usize::MAX,
            room_bytes: usize::MAX,
            unsaved_bytes_max: u64::MAX,
            replayed_bytes_max: u64::MAX,
            lists_bytes_max: usize::MAX,
            backlog_bytes_max: usize::MAX,
            short_above_bytes: usize::MAX,
            process_bytes_max: usize::MAX,
            // Only saved values can be evicted, so the others must be a small part of the budget.
            segment_bytes: (memory_bytes as u64 / 8).clamp(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX),
            verify_ticks: DAY_MILLIS / u64::from(tick_millis.max(1)),
        }
    }
}

/// The state in which a member starts that has never run.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "each member creates one, once")]
pub enum Bootstrap {
    /// One of the first members of a new cluster. The contents must be equal on all of them: they
    /// stand for log entry 1@1, and members that join later receive them as a snapshot.
    NewCluster {
        /// The cluster's ID.
        cluster_id: u64,
        /// The first voters.
        membership: Membership,
        /// Their names and addresses.
        members: BTreeMap<u64, MemberAttributes>,
    },
    /// One of the first members of a new cluster that starts from a backup. Otherwise like
    /// [`Bootstrap::NewCluster`].
    Restored {
        /// The cluster's ID.
        cluster_id: u64,
        /// The first voters.
        membership: Membership,
        /// Their names and addresses.
        members: BTreeMap<u64, MemberAttributes>,
        /// The backup. It must not contain members: see `StateMachine::reset_for_new_cluster`.
        snapshot: store::Snapshot,
    },
    /// A member that was added to an existing cluster, and waits for a snapshot from the leader.
    Joining {
        /// The cluster's ID.
        cluster_id: u64,
    },
}
