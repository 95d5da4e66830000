//! Why following stops for now, or a request about it fails.

use replica::Unavailable;
use store::Rejection;

/// Why a call to the source failed. Each has the source's own words.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// Authentication is on there, and the call lacks a valid token or a permission.
    #[error("{0}")]
    Denied(String),
    /// The source takes no writes, because it has the alarm `CORRUPT`.
    #[error("the source has the alarm CORRUPT")]
    Frozen,
    /// The source has compacted its history up to this revision.
    #[error("the source has compacted up to revision {0}")]
    Compacted(i64),
    /// There was no answer in time.
    #[error("timed out")]
    Timeout,
    /// The member or the connection to it failed.
    #[error("{0}")]
    Failed(String),
}

/// Why following stops for now, or a request about it fails.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// A call to the source failed.
    #[error("{what} at {url}: {cause}")]
    Source {
        /// What the call was for.
        what: &'static str,
        /// The member that was called.
        url: String,
        /// Why it failed.
        cause: CallError,
    },
    /// This cluster cannot execute a command now.
    #[error(transparent)]
    Member(#[from] Unavailable),
    /// A change did not fit.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The source has to be copied again, for this reason.
    #[error("{0}")]
    Behind(String),
    /// The histories differ. Following stops until `holdfast follow restart`.
    #[error("{0}")]
    Diverged(String),
    /// Something else is in the way. The text says what to do.
    #[error("{0}")]
    NotNow(String),
}

impl Error {
    /// Returns why the call to the source failed, if that is the error.
    #[must_use]
    pub fn cause_at_source(&self) -> Option<&CallError> {
        let Error::Source { cause, .. } = self else { return None };
        Some(cause)
    }
}
