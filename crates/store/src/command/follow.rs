//! The commands of a cluster that follows another one.

use bytes::Bytes;

use crate::record::{KEY_BYTES, Record};

/// Size of an encoded lease with its time to live, in bytes.
const LEASE_BYTES: usize = 16;

/// A change in following another cluster, or one that comes from there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FollowChange {
    /// Begins to follow a source. An empty cluster can begin once.
    Begin {
        /// The cluster ID of the source.
        source: u64,
        /// Whether to begin anew, and replace contents that do not fit to the source.
        again: bool,
    },
    /// Adds a piece of the source's database file. The first piece drops those of earlier copies.
    Piece {
        /// Position of the piece in the file.
        at: u64,
        /// The piece.
        bytes: Bytes,
    },
    /// Replaces the contents by those of the file, if it has this length.
    Load {
        /// Length of the file in bytes.
        bytes: u64,
    },
    /// Like [`FollowChange::Load`], but tokens of users whose password is the same stay valid.
    /// A promotion in progress fails, because the users that it has compared are replaced. 0.1.0
    /// does not know it.
    Reload {
        /// Length of the file in bytes.
        bytes: u64,
    },
    /// Changes users and roles to those of the source: an encoded [`crate::UsersUpdate`]. 0.1.0
    /// does not know it.
    Users(Bytes),
    /// Makes the next changes of the source.
    Replay {
        /// Leases that these changes need, as pairs of ID and time to live in seconds. Leases that
        /// exist are skipped.
        leases: Vec<(i64, i64)>,
        /// The changes, of whole revisions.
        records: Vec<Record>,
    },
    /// Makes changes that are too large for one log entry. They arrived in pieces, as an encoded
    /// [`FollowChange::Replay`] of this length.
    ReplayPieces {
        /// Length in bytes.
        bytes: u64,
    },
    /// Takes over leases without keys.
    Leases {
        /// New leases, as pairs of ID and time to live in seconds.
        granted: Vec<(i64, i64)>,
        /// Leases that are gone. Those with keys stay until their keys are gone.
        gone: Vec<i64>,
    },
    /// Compacts the history.
    Compact {
        /// First revision that stays readable.
        revision: i64,
    },
    /// Stops following, because something does not fit.
    Part {
        /// What does not fit.
        why: String,
    },
    /// Begins a new attempt to promote this cluster. Earlier attempts can no longer succeed.
    Attempt,
    /// Makes this a cluster of its own.
    Promote {
        /// The last revision of the source, which this cluster must have reached.
        revision: u64,
        /// Number of the attempt.
        attempt: u64,
    },
}

impl FollowChange {
    /// Returns about how many bytes the change takes when it is encoded.
    pub fn bytes_hint(&self) -> usize {
        match self {
            FollowChange::Piece { bytes, .. } => bytes.len(),
            FollowChange::Replay { leases, records } => {
                let record = |record: &Record| KEY_BYTES + 4 + record.message.len();
                LEASE_BYTES * leases.len() + records.iter().map(record).sum::<usize>()
            }
            FollowChange::Leases { granted, gone } => LEASE_BYTES * (granted.len() + gone.len()),
            FollowChange::Users(update) => update.len(),
            FollowChange::Begin { .. }
            | FollowChange::Reload { .. }
            | FollowChange::Load { .. }
            | FollowChange::ReplayPieces { .. }
            | FollowChange::Compact { .. }
            | FollowChange::Part { .. }
            | FollowChange::Attempt
            | FollowChange::Promote { .. } => 0,
        }
    }
}
