//! Gives backups the state of a member, and the changes that were compacted lately.
//!
//! A client may compact changes before they are uploaded. So the replica keeps, for some time, the
//! state from before it drops them. Clients notice nothing, and that state shares most of its
//! memory with the present one.

use std::collections::VecDeque;

use mvcc::{Revision, View};
use raft::Index;
use store::{Auth, Snapshot, StateMachine};

use super::Replica;
use crate::job::Job;

/// Number of compactions whose changes are kept at most.
const COMPACTIONS_MAX: usize = 4096;

/// Number of changes of users that are kept at most.
const USER_CHANGES_MAX: usize = 1024;

/// Their size together if they shared no memory, in bytes.
const USER_CHANGES_BYTES_MAX: usize = 64 << 20;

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
    /// The last change of users at each recent revision that had one, oldest first.
    pub user_changes: Vec<UserChange>,
}

/// The state just after users or roles have changed. The history of the keys does not show that.
#[derive(Clone, Debug)]
pub struct UserChange {
    /// The entry.
    pub index: Index,
    /// The revision of the keys.
    pub revision: Revision,
    /// [`View::digest`] at that revision.
    pub digest: u64,
    /// Number of keys.
    pub keys: u64,
    /// The new users and roles.
    pub auth: Auth,
}

impl UserChange {
    /// Describes the state after an entry.
    #[must_use]
    pub fn at(index: Index, state_machine: &StateMachine) -> UserChange {
        let view = state_machine.view_now();
        UserChange {
            index,
            revision: view.revision(),
            digest: view.digest(),
            keys: view.sizes().keys as u64,
            auth: state_machine.auth().clone(),
        }
    }
}

/// The recent changes of users.
#[derive(Debug)]
pub(super) struct UserChanges {
    current: Auth,
    recent: VecDeque<UserChange>,
}

impl UserChanges {
    pub(super) fn on_applied(&mut self, index: Index, state_machine: &StateMachine) {
        if self.current.is_same_as(state_machine.auth()) {
            return;
        }
        let change = UserChange::at(index, state_machine);
        self.current = change.auth.clone();
        self.recent.pop_back_if(|last| last.revision == change.revision);
        self.recent.push_back(change);
        let fitting = USER_CHANGES_BYTES_MAX / self.current.bytes().max(1);
        let len_max = fitting.clamp(1, USER_CHANGES_MAX);
        self.recent.drain(..self.recent.len().saturating_sub(len_max));
    }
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
    /// Keeps for [`Replica::capture`] the recent changes of users, and compacted changes for this
    /// number of ticks.
    pub fn keep_changes(&mut self, ticks: u64) {
        self.uncompacted.ticks = ticks;
        let current = self.state_machine.auth().clone();
        self.user_changes = Some(UserChanges { current, recent: VecDeque::new() });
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
            user_changes: self.user_changes.iter().flat_map(|it| &it.recent).cloned().collect(),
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
