//! Errors of the log.

use std::fmt;
use std::path::PathBuf;

use disk::DiskError;
use raft::Index;

/// An error of the log.
#[derive(Debug)]
pub enum WalError {
    /// A call to the disk failed. If [`DiskError::is_temporary`], nothing is lost and the call may
    /// be repeated later; otherwise the member must stop.
    Disk(DiskError),
    /// The files do not contain what was written. Nothing was changed.
    Corruption(Box<Corruption>),
    /// The segment at this path was deleted while it was written. No start would find the log, so
    /// it takes no more batches. It continues if the file is put back.
    Deleted(PathBuf),
    /// A write or a sync has failed before. The contents of the disk are unknown until they are
    /// read again.
    Poisoned,
    /// A batch is longer than the largest possible segment.
    BatchTooLarge {
        /// The size of the batch in sectors of 512 bytes.
        sectors: u32,
        /// The maximum size in sectors.
        sectors_max: u32,
    },
}

/// Damage in the files of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Corruption {
    /// The path of the file.
    pub file: PathBuf,
    /// The offset of the damage in bytes.
    pub offset: u64,
    /// The first index whose entry may be missing. All entries before it were read.
    pub index: Index,
    /// The expected contents.
    pub expected: String,
    /// The actual contents.
    pub found: String,
}

impl Corruption {
    /// The remedy. It is the same for all damage, because this member may have acknowledged data
    /// that it cannot read.
    pub const ADVICE: &str = "keep the directory for inspection, and replace this member by one \
         with a new ID and an empty directory, or restore a backup if it is the only member";
}

impl WalError {
    /// Returns whether the disk is full. Implies [`WalError::is_temporary`].
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.disk().is_some_and(DiskError::is_full)
    }

    /// Returns whether the call may be repeated later: the disk is sound, and the queue is kept.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self, WalError::Deleted(_)) || self.disk().is_some_and(DiskError::is_temporary)
    }

    /// Returns the disk error that caused this error, if there is one.
    #[must_use]
    pub fn disk(&self) -> Option<&DiskError> {
        match self {
            WalError::Disk(error) => Some(error),
            WalError::Corruption(_)
            | WalError::Deleted(_)
            | WalError::Poisoned
            | WalError::BatchTooLarge { .. } => None,
        }
    }
}

impl From<DiskError> for WalError {
    fn from(error: DiskError) -> WalError {
        WalError::Disk(error)
    }
}

impl From<Corruption> for WalError {
    fn from(corruption: Corruption) -> WalError {
        WalError::Corruption(Box::new(corruption))
    }
}

impl fmt::Display for WalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WalError::Disk(_) => write!(f, "the log's files cannot be read or written"),
            WalError::Corruption(corruption) => corruption.fmt(f),
            WalError::Deleted(path) => write!(
                f,
                "the log's file {} was deleted, so this member cannot start again: replace it, or \
                 if it is the only member, run `holdfast snapshot save` before you stop it",
                path.display()
            ),
            WalError::Poisoned => {
                write!(f, "an earlier write to the log failed: restart the member to read it again")
            }
            WalError::BatchTooLarge { sectors, sectors_max } => write!(
                f,
                "a batch of {sectors} sectors of 512 bytes is too large for the log, which takes \
                 {sectors_max} at once"
            ),
        }
    }
}

impl fmt::Display for Corruption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Corruption { file, offset, index, expected, found } = self;
        write!(
            f,
            "the log is damaged in {} at offset {offset}, from index {index} on: expected \
             {expected}, found {found}; {}",
            file.display(),
            Corruption::ADVICE
        )
    }
}

impl std::error::Error for WalError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            WalError::Disk(error) => Some(error),
            WalError::Corruption(_)
            | WalError::Deleted(_)
            | WalError::Poisoned
            | WalError::BatchTooLarge { .. } => None,
        }
    }
}

impl std::error::Error for Corruption {}
