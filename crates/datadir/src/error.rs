//! Why a data directory cannot be used.

use std::path::PathBuf;

use disk::DiskError;
use thiserror::Error;

/// Why a data directory cannot be used or changed.
#[derive(Debug, Error)]
pub enum DataDirError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A directory cannot be created or read.
    #[error("{flag} {} cannot be used", path.display())]
    Unusable {
        /// The flag that names the directory.
        flag: &'static str,
        /// Its value.
        path: PathBuf,
        /// The call that failed.
        source: DiskError,
    },
    /// The directory for the log of a new member is not empty.
    #[error(
        "--wal-dir {} cannot be used: it contains {}: a new member needs an empty directory",
        wal_dir.display(),
        entry.display()
    )]
    LogNotEmpty {
        /// The value of `--wal-dir`.
        wal_dir: PathBuf,
        /// The first entry in it.
        entry: PathBuf,
    },
    /// The member's log is not in `--wal-dir`.
    #[error(
        "--wal-dir {} cannot be used: the log of this member is in {}: set --wal-dir to that \
         directory, or move all its files to --wal-dir while the member is stopped",
        wal_dir.display(),
        found.display()
    )]
    LogElsewhere {
        /// The value of `--wal-dir`.
        wal_dir: PathBuf,
        /// The directory that has the log.
        found: PathBuf,
    },
    /// The log belongs to the member in another directory.
    #[error(
        "the log for {} is that of the member in {}. If this is a copy of that member, copy the \
         directory of its log too, and set --wal-dir to the copy. If it replaces that member, \
         rename or remove the old directory",
        member.display(),
        owner.display()
    )]
    LogOfOtherMember {
        /// The directory of this member.
        member: PathBuf,
        /// The directory of the other member.
        owner: PathBuf,
    },
    /// The link to the log leads to no log.
    #[error(
        "the log of this member was in {}, which is empty or missing: mount it again, or set \
         --wal-dir to the directory that has its files. If they are lost, replace this member",
        dir.display()
    )]
    LogMissing {
        /// The target of the link.
        dir: PathBuf,
    },
    /// The link cannot follow a log that was moved.
    #[error("cannot replace {} by a link to --wal-dir", link.display())]
    Relink {
        /// The link.
        link: PathBuf,
        /// The call that failed.
        source: DiskError,
    },
    /// The file with a [`Decision`](crate::Decision) is damaged.
    #[error("{} is damaged: remove it, and repeat the recovery", path.display())]
    DamagedDecision {
        /// The file.
        path: PathBuf,
    },
    /// The directory for a restore is not empty.
    #[error(
        "--data-dir {} contains {entry}: choose an empty directory, or one that does not exist",
        data_dir.display()
    )]
    NotEmpty {
        /// The value of `--data-dir`.
        data_dir: PathBuf,
        /// The name of the first entry in it.
        entry: String,
    },
    /// A restore was interrupted.
    #[error(
        "--data-dir {} holds a restore or import that has not finished: repeat that command, or \
         remove the directory to start without its data",
        data_dir.display()
    )]
    UnfinishedRestore {
        /// The value of `--data-dir`.
        data_dir: PathBuf,
    },
}
