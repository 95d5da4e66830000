//! Checks a member's accounts of memory after each flush, in the runs that have little of it.

use super::Cluster;
use crate::checker::{Verdict, violation};

/// The most that one command adds to the unsaved versions, in bytes.
const COMMAND_BYTES_MAX: u64 = 4000;

impl Cluster {
    pub(super) fn check_accounts(&mut self, at: usize) -> Verdict {
        let Some(limit) = self.options.member.storage.unsaved_bytes_max else { return Ok(()) };
        let (id, process) = (self.members[at].id, self.members[at].process());
        let status = process.replica.status();
        let (unsaved, backlog) = (status.footprint.unsaved_bytes, status.backlog_bytes);
        // A member that cannot save must still apply the deletions that give it space.
        process.could_not_save |= status.shortage.is_some() || process.replica.damage().is_some();
        // One command of a follower can hold all changes of a run.
        let is_limited = !process.could_not_save && !self.options.follows;
        if is_limited && limit * 3 / 2 + COMMAND_BYTES_MAX < unsaved {
            return violation("memory", format!("m{id} has {unsaved} unsaved bytes, of {limit}"));
        }
        if status.applied == status.core.committed && backlog != 0 {
            return violation("memory", format!("m{id} counts {backlog} bytes for no entries"));
        }
        Ok(())
    }
}
