//! Inputs and outputs of the core.

use crate::member::MemberId;
use crate::message::Message;
use crate::types::{Entry, EntryId, HardState, Index, Snapshot, Term};

/// An event that the driver reports to the core.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input {
    /// One unit of time has passed. This is the core's only clock.
    Tick,
    /// A message has arrived.
    Message(Message),
    /// A write is on disk, together with all earlier ones. Carries the acknowledgement of the
    /// [`Persist`] that was written.
    Durable(Durable),
    /// The state machine has applied all entries up to this index.
    Applied(Index),
    /// The state machine has a durable snapshot at this index, which it has reported as applied
    /// before. The log before it may be trimmed, except for [`Config::catch_up_entries`].
    ///
    /// [`Config::catch_up_entries`]: crate::Config::catch_up_entries
    Snapshotted(Index),
    /// The snapshot for a [`SnapshotRequest`].
    SnapshotReady {
        /// The member that needs the snapshot.
        to: MemberId,
        /// The snapshot. It may be newer than requested.
        snapshot: Snapshot,
    },
    /// The snapshot could not be created or delivered. The core will request another one.
    SnapshotFailed {
        /// The member that needs the snapshot.
        to: MemberId,
    },
    /// The connection to this member broke. Appends that were under way may be lost.
    Unreachable(MemberId),
    /// Start a campaign now, as if the election timeout had passed.
    Campaign,
    /// The leader is known to be gone, for example because its connections were reset. This member
    /// may then vote for another candidate at once. Ignored while leader leases are enabled,
    /// because they depend on members waiting.
    ForgetLeader,
    /// The process was paused, so that more time has passed than ticks were reported. Ends the
    /// leader lease.
    Paused,
}

/// What the driver must do. The order matters: see the contract in the crate's documentation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Effects {
    /// Data to write to disk. Acknowledge it with [`Input::Durable`].
    pub persist: Option<Persist>,
    /// Messages to send at once. They do not depend on this member's disk.
    pub send_now: Vec<Message>,
    /// Messages to send only when `persist` and every earlier [`Persist`] are on disk, because they
    /// tell others what this member has stored.
    pub send_when_durable: Vec<Message>,
    /// Committed entries to apply, in order. Each is returned once. If `persist` holds a snapshot,
    /// load that first.
    pub apply: Vec<Entry>,
    /// Results of linearizable reads.
    pub reads: Vec<ReadOutcome>,
    /// Members that need a snapshot of the state machine.
    pub snapshot_requests: Vec<SnapshotRequest>,
    /// The stored log may be deleted up to and including this entry. Deleting it later, or never,
    /// is allowed too.
    pub trim: Option<EntryId>,
    /// Messages that were dropped, with the reason.
    pub dropped: Vec<Dropped>,
}

impl Effects {
    /// Returns whether there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Effects::default()
    }
}

/// One write. Writes must reach the disk in the order in which they were returned.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Persist {
    /// A snapshot from the leader. It replaces the state machine's state and the whole log, which
    /// then is empty and starts after the snapshot's last entry. It must be durable before the rest
    /// of this write.
    pub snapshot: Option<Snapshot>,
    /// Entries to append to the log. If the log already has entries at these indexes, delete the
    /// old ones and all that follow them.
    pub entries: Vec<Entry>,
    /// Term, vote and committed index, if one of them changed. Write it after `entries` or
    /// atomically with them, so that the committed index never points beyond the stored log.
    pub hard_state: Option<HardState>,
    /// Acknowledgement to pass to [`Input::Durable`] once all of this is on disk.
    pub ack: Durable,
}

/// Acknowledges a write by describing the log as it was when the write was returned.
///
/// `last` alone is not enough: since then the log may have been truncated and rewritten, even with
/// the same entry at the same index. Together with the term of the write, it identifies one state
/// of the log, because within a term no part of a follower's log is rewritten twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Durable {
    /// This member's term when the write was returned.
    pub written_in: Term,
    /// Last entry of this member's log when the write was returned.
    pub last: EntryId,
}

/// ID that the driver gives to a linearizable read, or to a batch of them. Use each ID once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReadId(pub u64);

/// Result of a linearizable read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ReadOutcome {
    /// The read may be served from any state at or after `index`.
    Ready {
        /// ID of the read.
        id: ReadId,
        /// Index that the state machine must have applied before the read is served.
        index: Index,
    },
    /// The read must not be served. It is safe to try again.
    Failed {
        /// ID of the read.
        id: ReadId,
        /// Why the read failed.
        reason: ReadFailure,
    },
}

/// Why a linearizable read failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ReadFailure {
    /// The leader that was to confirm the read no longer leads, or this member follows another
    /// leader now.
    LeaderChanged,
    /// The leader did not answer in time.
    Timeout,
}

/// Asks the driver for a snapshot of the state machine, for a follower that needs entries which are
/// no longer in the log. Answer with [`Input::SnapshotReady`] or [`Input::SnapshotFailed`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SnapshotRequest {
    /// The member that needs the snapshot.
    pub to: MemberId,
    /// Lowest index that the snapshot must include.
    pub at_least: Index,
}

/// A message that was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Dropped {
    /// The sender.
    pub from: MemberId,
    /// Why it was dropped.
    pub reason: DropReason,
}

/// Why a message was dropped.
///
/// The reasons of the first group are normal in a network that delays and duplicates messages. The
/// second group means that a member, the network or a disk violates the protocol: raise an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DropReason {
    /// A response to a request from an earlier term.
    StaleTerm,
    /// A request for a vote, while this member hears from a leader (thesis §4.2.3).
    LeaderAlive,
    /// The message is for a role that this member does not have now.
    WrongRole,
    /// The sender is not in this leader's configuration.
    NotMember,
    /// A response that this member is not, or no longer, waiting for.
    Unexpected,

    /// The message is addressed to another member, or carries this member's own ID as its sender.
    Misaddressed,
    /// A second member claims to lead the same term.
    SecondLeader,
    /// The entries are out of order, have gaps, or have a later term than the message.
    Malformed,
    /// The entries contradict committed ones.
    ContradictsCommitted,
    /// A follower claims to have more entries than the leader sent.
    ImpossibleAck,
}

impl DropReason {
    /// Returns whether the reason means that a member, the network or a disk violates the protocol.
    #[must_use]
    pub fn is_violation(self) -> bool {
        match self {
            DropReason::StaleTerm
            | DropReason::LeaderAlive
            | DropReason::WrongRole
            | DropReason::NotMember
            | DropReason::Unexpected => false,
            DropReason::Misaddressed
            | DropReason::SecondLeader
            | DropReason::Malformed
            | DropReason::ContradictsCommitted
            | DropReason::ImpossibleAck => true,
        }
    }
}
