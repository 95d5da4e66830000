//! Errors of requests to a member.

use std::fmt;

use crate::member::MemberId;
use crate::membership::ChangeError;
use crate::types::{EntryId, Index};

/// Why a command was refused. A refused command is never executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ProposeError {
    /// This member is not the leader.
    NotLeader {
        /// The leader, if this member knows it.
        leader: Option<MemberId>,
    },
    /// Leadership is being transferred to another member.
    Transferring {
        /// The member that takes over.
        to: MemberId,
    },
    /// There are too many uncommitted commands. Try again when some are committed.
    Busy,
}

impl fmt::Display for ProposeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProposeError::NotLeader { leader: Some(leader) } => {
                write!(f, "not the leader: ask {leader}")
            }
            ProposeError::NotLeader { leader: None } => {
                write!(f, "not the leader, and no leader is known: try again after an election")
            }
            ProposeError::Transferring { to } => {
                write!(f, "leadership is being transferred to {to}: try again in a moment")
            }
            ProposeError::Busy => {
                write!(f, "too many uncommitted commands: try again when some are committed")
            }
        }
    }
}

impl std::error::Error for ProposeError {}

/// Why a leadership transfer was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TransferError {
    /// This member is not the leader.
    NotLeader {
        /// The leader, if this member knows it.
        leader: Option<MemberId>,
    },
    /// The member is not a voter.
    NotVoter(MemberId),
    /// No other voter has answered recently.
    NoCandidate,
}

impl fmt::Display for TransferError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TransferError::NotLeader { leader } => {
                fmt::Display::fmt(&ProposeError::NotLeader { leader: *leader }, f)
            }
            TransferError::NotVoter(member) => {
                write!(f, "{member} is not a voter: choose one of the voting members")
            }
            TransferError::NoCandidate => {
                write!(f, "no other voter is reachable: try again when one is")
            }
        }
    }
}

impl std::error::Error for TransferError {}

/// Why a member cannot start from the state on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RestoreError {
    /// The log has a gap before this entry, or the entry's term is lower than the one before.
    Disordered(EntryId),
    /// The log starts after the end of the snapshot, and entries between them are missing.
    Gap {
        /// Last entry of the snapshot.
        snapshot: EntryId,
        /// The entry before the first one of the log.
        base: EntryId,
    },
    /// The committed index points beyond the log: entries that were written are missing.
    CommitBeyondLog {
        /// The committed index.
        commit: Index,
        /// Last index of the log and the snapshot.
        last: Index,
    },
}

impl fmt::Display for RestoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RestoreError::Disordered(id) => {
                write!(f, "the log is out of order at entry {id}")
            }
            RestoreError::Gap { snapshot, base } => write!(
                f,
                "the snapshot ends at entry {snapshot}, but the log starts after {base}: \
                 entries are missing between them"
            ),
            RestoreError::CommitBeyondLog { commit, last } => write!(
                f,
                "entry {commit} was committed, but the log ends at {last}: entries \
                 that were written are gone"
            ),
        }
    }
}

impl std::error::Error for RestoreError {}

/// Why a membership change was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MembershipError {
    /// The leader does not accept entries now, or this member is not the leader.
    Propose(ProposeError),
    /// The leader has not committed an entry of its own term yet.
    TermTooYoung,
    /// The previous change, in this entry, is not committed yet.
    Pending(EntryId),
    /// The change does not fit the current configuration.
    Change(ChangeError),
}

impl fmt::Display for MembershipError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MembershipError::Propose(error) => fmt::Display::fmt(error, f),
            MembershipError::TermTooYoung => {
                write!(f, "the leader has not yet committed an entry of its term: try again soon")
            }
            MembershipError::Pending(id) => {
                write!(f, "the change in entry {id} is not yet committed: wait until it is")
            }
            MembershipError::Change(error) => fmt::Display::fmt(error, f),
        }
    }
}

impl std::error::Error for MembershipError {}

/// Why a read was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ReadError {
    /// This member knows no leader that could confirm the read.
    NoLeader,
    /// Too many reads are waiting.
    Busy,
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReadError::NoLeader => write!(f, "no leader is known: try again after an election"),
            ReadError::Busy => {
                write!(f, "too many reads are waiting: try again when some are answered")
            }
        }
    }
}

impl std::error::Error for ReadError {}
