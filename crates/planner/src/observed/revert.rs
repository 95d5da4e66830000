//! Observed state of the Job for `spec.revert`.

use std::fmt;
use std::hash::Hash;

/// The Job that puts keys back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ObservedRevert {
    /// Hash of `spec.revert`. Empty without it.
    pub request: String,
    /// Outcome of the Job for this request. `None` while it runs.
    pub outcome: Option<RevertOutcome>,
}

/// Outcome of a Job.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RevertOutcome {
    /// It has counted the differences.
    Counted(Counts),
    /// It has written them.
    Written(Counts),
    /// It has failed. Holds its error.
    Failed(String),
}

/// Numbers of keys. Its `Debug` output is part of the ID that the user approves.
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
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Counts { put, deleted, leased, changed } = self;
        write!(f, "{put} keys get their earlier value, {deleted} are deleted")?;
        if *leased > 0 {
            write!(f, ", {leased} with a lease stay")?;
        }
        if *changed > 0 {
            write!(f, ", {changed} changed meanwhile and stay")?;
        }
        Ok(())
    }
}
