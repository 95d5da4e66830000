//! Checks a member's accounts of memory, and that its compactions free some.

use replica::Status;

use super::Cluster;
use crate::checker::{Verdict, violation};

/// The most that one command adds to the unsaved versions, in bytes.
const COMMAND_BYTES_MAX: u64 = 4000;

/// Number of ticks in which a compaction must drop something, however busy its member is.
const THROTTLED_TICKS_MAX: u64 = 4;

impl Cluster {
    /// Checks at a tick that the throttle does not stop a compaction.
    pub(super) fn check_compaction(&mut self, at: usize, status: &Status) -> Verdict {
        let (id, process) = (self.members[at].id, self.members[at].process());
        let state = (process.published.view.compacted(), status.compaction_backlog);
        // Otherwise a job may have the store.
        let can_drop = 0 < status.compaction_backlog && status.applied == status.core.committed;
        let (before, ticks) = process.compaction;
        process.compaction = (state, if can_drop && state == before { ticks + 1 } else { 0 });
        if THROTTLED_TICKS_MAX < process.compaction.1 {
            return violation("memory", format!("the compaction of m{id} has stopped: {state:?}"));
        }
        Ok(())
    }

    /// Checks the accounts after a flush, in the runs that have little memory.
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
