//! Observed state of the Job for `spec.revert`.

use std::fmt;
use std::hash::Hash;

use super::id::Uid;
use super::job::JobState;

/// The request to put keys back, and its Job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ObservedRevert {
    /// Hash of `spec.revert`. Empty without it.
    pub request: String,
    /// The Job, if there is one. It may belong to an earlier request.
    pub job: Option<RevertJob>,
}

/// The Job that counts or writes the differences.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RevertJob {
    /// UID of the Job.
    pub uid: Uid,
    /// Value of `status.revert.run` for which it was created.
    pub run: String,
    /// State of the Job.
    pub state: JobState,
    /// What its pod reported when it ended.
    pub outcome: Option<RevertOutcome>,
}

/// Outcome of a Job.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RevertOutcome {
    /// It has counted the differences, and written nothing.
    Counted(Differences),
    /// It has written them.
    Written(Counts),
    /// It has failed. Holds its error.
    Failed(String),
}

/// The differences between the cluster and an earlier moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Differences {
    /// Numbers of keys.
    pub counts: Counts,
    /// Fingerprint of the changes. `None` from versions that cannot compute it.
    pub plan: Option<String>,
    /// The moment that was found in the backups.
    pub time: Option<String>,
    /// The first keys, each with what has happened to it. Empty before 0.3.0.
    pub keys: Vec<String>,
    /// What the user should know before approving.
    pub warnings: Vec<String>,
}

/// Numbers of keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Counts {
    /// Keys that get their earlier value.
    pub put: u64,
    /// Keys that did not exist.
    pub deleted: u64,
    /// Keys that stay because they have a lease.
    pub leased: u64,
    /// Keys that stay because somebody changed them meanwhile.
    pub changed: u64,
    /// Objects that Kubernetes has deleted again.
    pub lost: u64,
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Counts { put, deleted, leased, changed, lost } = self;
        write!(f, "{put} keys get their earlier value, {deleted} are deleted")?;
        if *leased > 0 {
            write!(f, ", {leased} with a lease are skipped")?;
        }
        if *changed > 0 {
            write!(f, ", {changed} that changed meanwhile are skipped")?;
        }
        if *lost > 0 {
            write!(
                f,
                ", but Kubernetes has deleted {lost} again: stop its controller manager, and "
            )?;
            write!(f, "repeat the revert")?;
        }
        Ok(())
    }
}
