//! Observed state of backups and their rehearsals.

use std::hash::Hash;

use k8s_openapi::jiff::Timestamp;

use super::job::JobState;
use crate::crd::{OriginStatus, OtherHistory, RestorableRange};

/// The leader's report about backups.
#[derive(Clone, Debug, PartialEq)]
pub struct BackupReport {
    /// State of the backups.
    pub state: BackupState,
    /// Why the last attempt failed.
    pub explanation: String,
    /// URL of the backup repository.
    pub url: String,
    /// The moment since which every moment can be restored.
    pub since: Option<Timestamp>,
    /// The last moment that can be restored.
    pub until: Option<Timestamp>,
    /// Revision of the newest snapshot.
    pub snapshot_revision: i64,
    /// Size of the newest snapshot in bytes.
    pub snapshot_bytes: u64,
    /// ID of the history. `None` until the leader knows it, and from versions without histories.
    pub history: Option<String>,
    /// What can be restored, oldest first. Empty until the leader has listed the repository.
    pub ranges: Vec<RestorableRange>,
    /// Unrelated histories with keys at the same path.
    pub others: Vec<OtherHistory>,
    /// What the cluster was restored or recovered from.
    pub origin: Option<OriginStatus>,
    /// A problem that does not stop backups.
    pub warning: Option<String>,
}

impl BackupReport {
    /// Returns whether the leader's version has no histories: it has stored backups, and names
    /// none.
    #[must_use]
    pub fn lacks_histories(&self) -> bool {
        self.history.is_none() && self.until.is_some()
    }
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
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ObservedRehearsal {
    /// Whether the operator may create it.
    pub is_possible: bool,
    /// Whether the API server refuses to list CronJobs or Jobs.
    pub is_denied: bool,
    /// When the CronJob was created.
    pub created: Option<Timestamp>,
    /// Whether a rehearsal runs now.
    pub is_active: bool,
    /// When the last rehearsal began.
    pub began: Option<Timestamp>,
    /// When the last successful rehearsal ended.
    pub succeeded: Option<Timestamp>,
    /// The newest Job, which the user may have created from the CronJob.
    pub job: Option<RehearsalJob>,
    /// Whether the encryption key is gone from its Secret, so that no restore can work.
    pub lacks_key: bool,
}

/// A Job that rehearses a restore.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RehearsalJob {
    /// Name of the Job.
    pub name: String,
    /// State of the Job.
    pub state: JobState,
    /// Whether its work is over, and a sidecar keeps its pod running.
    pub is_lingering: bool,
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
