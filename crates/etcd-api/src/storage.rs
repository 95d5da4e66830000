//! What members say about their storage, for the operator and the plugin.

use versions::texts::tells_of_full_disk;

use crate::etcdserverpb::StatusResponse;
use crate::holdfast::Storage;
use crate::holdfast::storage::Cause;

/// The beginning of a problem that is a lack of space. Operator 0.3.0 looks for it.
pub const DISK_FULL: &str = "the disk is full";

impl Storage {
    /// Judges a member before version 0.3.0. Its status does not say whether a full disk blocks it
    /// already, but its readiness probe fails then.
    #[must_use]
    pub fn of_older_member(status: &StatusResponse, is_ready: bool) -> Storage {
        let problem = status.errors.iter().find(|error| tells_of_full_disk(error));
        let is_blocked = problem.is_some() && !is_ready;
        Storage { problem: problem.cloned().unwrap_or_default(), is_blocked, ..Storage::default() }
    }

    /// Returns whether the problem is a full disk.
    #[must_use]
    pub fn lacks_space(&self) -> bool {
        match self.cause() {
            Cause::Unspecified => tells_of_full_disk(&self.problem),
            Cause::DiskFull => true,
            Cause::DiskHung | Cause::OtherShortage => false,
        }
    }
}
