//! What members say about their storage, for the operator and the plugin.

use crate::etcdserverpb::StatusResponse;
use crate::holdfast::Storage;

/// The beginning of the termination message of a member that cannot start with its files again.
pub const DAMAGED: &str = "its data is damaged";

/// The beginning of the entry in a status's `errors` about a lack of space.
pub const DISK_FULL: &str = "the disk is full";

impl Storage {
    /// Judges a member before version 0.3.0. Its status does not say whether a full disk blocks it
    /// already, but its readiness probe fails then.
    #[must_use]
    pub fn of_older_member(status: &StatusResponse, is_ready: bool) -> Storage {
        let problem = status.errors.iter().find(|error| error.starts_with(DISK_FULL));
        let is_blocked = problem.is_some() && !is_ready;
        Storage { problem: problem.cloned().unwrap_or_default(), is_blocked, has_segments: false }
    }
}
