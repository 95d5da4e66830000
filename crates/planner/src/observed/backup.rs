//! Observed state of backups and their rehearsals.

use std::hash::Hash;

use k8s_openapi::jiff::Timestamp;

/// The leader's report about backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupReport {
    /// State of the backups.
    pub state: BackupState,
    /// Why the last attempt failed.
    pub explanation: String,
    /// URL of the backup repository.
    pub url: String,
    /// The first moment that can be restored.
    pub since: Option<Timestamp>,
    /// The last moment that can be restored.
    pub until: Option<Timestamp>,
    /// Revision of the newest snapshot.
    pub snapshot_revision: i64,
    /// Size of the newest snapshot in bytes.
    pub snapshot_bytes: u64,
}

/// State of the backups, as the leader sees them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum BackupState {
    /// The leader runs without backups.
    Off,
    /// Nothing has been stored yet.
    Starting,
    /// The last attempt succeeded.
    Current,
    /// The last attempt failed.
    Failing,
    /// The object store refuses the credentials, or lacks a permission.
    Denied,
}

/// The CronJob that rehearses restores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ObservedRehearsal {
    /// Whether the operator may create it.
    pub is_possible: bool,
    /// Whether a rehearsal runs now.
    pub is_active: bool,
    /// When the last rehearsal began.
    pub began: Option<Timestamp>,
    /// When the last successful rehearsal ended.
    pub succeeded: Option<Timestamp>,
}

impl ObservedRehearsal {
    /// Returns when the last rehearsal began, if it failed.
    pub(crate) fn failed(&self) -> Option<Timestamp> {
        self.began.filter(|began| !self.is_active && self.succeeded.is_none_or(|end| end < *began))
    }
}

/// Returns a time that a member reports; `None` for 0, which means that there is none.
#[must_use]
pub fn reported_time(milliseconds: u64) -> Option<Timestamp> {
    let since = i64::try_from(milliseconds).ok().filter(|since| *since != 0)?;
    Timestamp::from_millisecond(since).ok()
}
