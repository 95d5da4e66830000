//! Gives backups the state of a member, and the changes that were compacted lately.
//!
//! A client may compact changes before they are uploaded. So the replica keeps, for some time, the
//! state from before it drops them. Clients notice nothing, and that state shares most of its
//! memory with the present one.

use std::collections::VecDeque;

use mvcc::View;
use raft::Index;
use store::Snapshot;

use super::Replica;
use crate::job::Job;

/// Number of compactions whose changes are kept at most.
const COMPACTIONS_MAX: usize = 4096;

/// The state of a member at one entry.
#[derive(Clone, Debug)]
pub struct Capture {
    /// The state.
    pub snapshot: Snapshot,
    /// The last entry that was applied.
    pub index: Index,
    /// Earlier views that still have the changes which recent compactions drop, oldest first.
    pub uncompacted: Vec<View>,
    /// The latest check at which another member has diverged; zero if none has. That member may
    /// have led, so backups from before are in doubt.
    pub peer_diverged_at: Index,
}

/// States from before recent compactions.
#[derive(Debug, Default)]
pub(super) struct Uncompacted {
    /// Number of ticks for which each is kept.
    ticks: u64,
    /// The states, each with the tick at which it is freed.
    states: VecDeque<(u64, View)>,
}

impl Replica {
    /// Keeps compacted changes for [`Replica::capture`], for this number of ticks.
    pub fn keep_compacted_changes(&mut self, ticks: u64) {
        self.uncompacted.ticks = ticks;
    }

    /// Returns the present state, for backups.
    #[must_use]
    pub fn capture(&self) -> Capture {
        let uncompacted = self.uncompacted.states.iter().map(|(_, view)| view.clone()).collect();
        Capture {
            snapshot: self.state_machine.snapshot(),
            index: self.applied.index,
            uncompacted,
            peer_diverged_at: self.integrity.checks().peer_diverged_at(),
        }
    }

    /// Keeps the present state. Must be called before a new compaction drops its first change.
    pub(super) fn keep_uncompacted(&mut self) {
        let Uncompacted { ticks, states } = &mut self.uncompacted;
        if *ticks > 0 {
            states.push_back((self.now + *ticks, self.state_machine.view()));
        }
    }

    /// Frees the states whose time is over, on another thread. If memory is short, it frees
    /// all, and a full backup replaces the changes that were not uploaded.
    pub(super) fn free_uncompacted(&mut self) {
        let len_max = if self.is_short_of_memory() { 0 } else { COMPACTIONS_MAX };
        let states = &mut self.uncompacted.states;
        while states.front().is_some_and(|(end, _)| *end <= self.now) || states.len() > len_max {
            self.out.jobs.extend(states.pop_front().map(|(_, view)| Job::Discard(Box::new(view))));
        }
    }
}
