//! The faults that stop a replica, or keep it from starting.

use std::path::PathBuf;

use disk::{Action, Cause, DiskError};
use raft::{EntryId, RestoreError};
use thiserror::Error;
use wal::WalError;

/// Why a replica stopped, or cannot start. After the first fault it refuses every call.
#[derive(Debug, Error)]
pub enum Fault {
    /// A call to the disk failed.
    #[error("the member's files cannot be read or written")]
    Disk(#[from] DiskError),
    /// The log cannot be written or read.
    #[error(transparent)]
    Wal(#[from] WalError),
    /// A snapshot file does not contain what was written.
    #[error("{0}; {advice}", advice = DamagedSnapshot::ADVICE)]
    DamagedSnapshot(Box<DamagedSnapshot>),
    /// A snapshot from a peer is damaged, or is not the one that the leader announced. Only the
    /// snapshot is refused; the replica continues.
    #[error("the snapshot was refused: {0}")]
    Snapshot(String),
    /// A value that is needed cannot be read from its segment.
    #[error("{0}; {advice}", advice = DamagedSnapshot::ADVICE)]
    Unreadable(#[from] mvcc::Unreadable),
    /// A committed command needs a value that is lost and was not repaired in time.
    #[error(
        "entry {at} cannot be executed: {lost}{place}, and no other member has sent it; put back a \
         sound copy of the file, or start a member that has the value, or else restore a backup"
    )]
    Unrepaired {
        /// The entry of the command.
        at: EntryId,
        /// The value.
        lost: mvcc::Unreadable,
        /// Its key and file, in parentheses after a space; empty if they are unknown.
        place: String,
    },
    /// The member is to use snapshots, but has segments.
    #[error(
        "{0} has the storage format `segments`, which cannot be changed back: start this member \
         without asking for `snapshots`, or restore a backup in that format"
    )]
    HasSegments(PathBuf),
    /// The directory holds no member.
    #[error(
        "there is no member in {0}: use the directory in which it was created, or create it there"
    )]
    NoMember(PathBuf),
    /// The directory holds a member already.
    #[error("{0} holds a member already: start that member, or use an empty directory")]
    MemberExists(PathBuf),
    /// The directory holds another member.
    #[error(
        "{dir} holds member {found:x}, but member {expected:x} was to start: use its directory"
    )]
    WrongMember {
        /// The directory.
        dir: PathBuf,
        /// The ID of the member in the directory.
        found: u64,
        /// The ID of the member that was to start.
        expected: u64,
    },
    /// Files that belong together are not all there.
    #[error("{dir} holds {found}: {}", DamagedSnapshot::ADVICE)]
    Incomplete {
        /// The directory.
        dir: PathBuf,
        /// The files that are there, and those that are missing.
        found: String,
    },
    /// The log and the snapshot contradict each other.
    #[error("log and snapshot contradict each other: {error}; {}", DamagedSnapshot::ADVICE)]
    Restore {
        /// The contradiction.
        error: RestoreError,
    },
    /// A committed entry cannot be executed, so this member cannot follow the others any more.
    #[error(
        "entry {at} cannot be executed: {found}; run the same version as the other members, or \
         replace this member by one with a new ID and an empty directory"
    )]
    Entry {
        /// The entry.
        at: EntryId,
        /// The error in the entry.
        found: String,
    },
    /// The replica has stopped because of an earlier fault.
    #[error("stopped after an earlier fault: restart the member to read its files again")]
    Stopped,
}

/// A snapshot file that does not contain what was written.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "the file {} is damaged at offset {offset}: expected {expected}, found {found}",
    file.display()
)]
pub struct DamagedSnapshot {
    /// The path of the file.
    pub file: PathBuf,
    /// The offset of the damage, in bytes from the beginning of the file.
    pub offset: u64,
    /// The expected contents.
    pub expected: String,
    /// The actual contents.
    pub found: String,
}

impl DamagedSnapshot {
    /// The remedy. It is the same as for a damaged log, because this member may have acknowledged
    /// data that it cannot read.
    pub const ADVICE: &str = wal::Corruption::ADVICE;
}

impl From<Box<DamagedSnapshot>> for Fault {
    fn from(damage: Box<DamagedSnapshot>) -> Fault {
        Fault::DamagedSnapshot(damage)
    }
}

impl Fault {
    /// Describes the damage without the remedy.
    pub(crate) fn finding(&self) -> String {
        if let Fault::DamagedSnapshot(damage) = self {
            return damage.to_string();
        }
        if let Fault::Incomplete { dir, found } = self {
            return format!("{} holds {found}", dir.display());
        }
        match self.disk() {
            Some(error) => chain_of(error),
            None => chain_of(self),
        }
    }

    /// Returns whether a snapshot file is missing or damaged.
    pub(crate) fn is_damage(&self) -> bool {
        match self {
            Fault::DamagedSnapshot(_) | Fault::Incomplete { .. } => true,
            Fault::Disk(error) => {
                matches!((error.action(), error.cause()), (Action::Read { .. }, Cause::Io(_)))
            }
            Fault::Wal(_)
            | Fault::Unreadable(_)
            | Fault::Unrepaired { .. }
            | Fault::Snapshot(_)
            | Fault::HasSegments(_)
            | Fault::NoMember(_)
            | Fault::MemberExists(_)
            | Fault::WrongMember { .. }
            | Fault::Restore { .. }
            | Fault::Entry { .. }
            | Fault::Stopped => false,
        }
    }

    /// Returns whether the member's files do not hold what it wrote, so that no restart helps.
    #[must_use]
    pub fn needs_replacement(&self) -> bool {
        matches!(
            self,
            Fault::Wal(WalError::Corruption(_))
                | Fault::DamagedSnapshot(_)
                | Fault::Unreadable(_)
                | Fault::Incomplete { .. }
                | Fault::Restore { .. }
        )
    }

    /// Returns whether the disk is full. Implies [`Fault::is_temporary`].
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.disk().is_some_and(DiskError::is_full)
    }

    /// Returns whether the call may be repeated because the disk is sound: it is full, the kernel
    /// lacks another resource, or the log's file is not in its place.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self, Fault::Wal(error) if error.is_temporary())
            || self.disk().is_some_and(DiskError::is_temporary)
    }

    /// Returns whether a file or a directory was not found.
    pub(crate) fn is_missing(&self) -> bool {
        self.disk().is_some_and(|error| matches!(error.cause(), Cause::NotFound))
    }

    /// Returns the message with those of its causes, which name the file and the system's error.
    #[must_use]
    pub fn with_causes(&self) -> String {
        chain_of(self)
    }

    /// Returns the disk error that caused the fault, if there is one.
    pub(crate) fn disk(&self) -> Option<&DiskError> {
        match self {
            Fault::Disk(error) => Some(error),
            Fault::Wal(error) => error.disk(),
            Fault::DamagedSnapshot(_)
            | Fault::Unreadable(_)
            | Fault::Unrepaired { .. }
            | Fault::Snapshot(_)
            | Fault::HasSegments(_)
            | Fault::NoMember(_)
            | Fault::MemberExists(_)
            | Fault::WrongMember { .. }
            | Fault::Incomplete { .. }
            | Fault::Restore { .. }
            | Fault::Entry { .. }
            | Fault::Stopped => None,
        }
    }
}

/// Returns the texts of an error and of its sources.
pub(crate) fn chain_of(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use disk::{Disk, RealDisk};

    use super::*;

    #[test]
    fn causes_of_a_fault_name_the_file() {
        let error = RealDisk::new().list("no-such-directory".as_ref()).unwrap_err();
        let text = Fault::Wal(WalError::Disk(error)).with_causes();
        assert!(text.contains("no-such-directory"), "{text}");
    }
}
