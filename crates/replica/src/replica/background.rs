//! Gives the throttle its inputs, and drops compacted history as fast as it allows.

use std::num::NonZeroUsize;

use mvcc::{Progress, Revision};

use super::Replica;
use crate::options::Options;
use crate::throttle::{Credit, Throttle};

/// How long the history stays after a compaction, in ticks (or one less), unless space is short. By
/// then, watchers that are not slow have received all events.
const LEFT_TICKS: u64 = 2;
/// Upper limit for the changes of a turn. Their count jumps when a snapshot replaces the store.
const WRITTEN_MAX: u64 = 10_000;

/// Whether a turn has anything to do besides compaction and eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    Busy,
    Idle,
}

#[derive(Debug)]
pub(super) struct Background {
    pub(super) throttle: Throttle,
    /// The changes of the store and the applied bytes at the last turn.
    written: (u64, u64),
    /// The compacted revision, and the tick from which the history below it is dropped.
    compacted: (Option<Revision>, u64),
}

impl Load {
    /// Returns the number of steps of a turn that has written nothing: some ten microseconds while
    /// requests may wait, and otherwise a millisecond.
    pub(super) fn steps(self) -> NonZeroUsize {
        NonZeroUsize::new(if self == Load::Busy { 100 } else { 2000 }).expect("more than none")
    }
}

impl Background {
    pub(super) fn new(options: &Options) -> Background {
        let part = options.executed_keys_max.min(Load::Idle.steps().get());
        let throttle = Throttle::new(part, options.tick_millis);
        Background { throttle, written: (0, 0), compacted: (None, 0) }
    }
}

impl Replica {
    /// Returns the credit from which jobs pay: see [`Job::run_resting`](crate::Job::run_resting).
    #[must_use]
    pub fn credit(&self) -> &Credit {
        self.background.throttle.credit()
    }

    /// Returns whether compacted history may be dropped now, or values are to be evicted or
    /// adopted. Each flush does only a little, to avoid delays: call it again soon, even without
    /// events.
    #[must_use]
    pub fn is_compacting(&self) -> bool {
        self.storage.cache().is_unfinished()
            || (self.is_dropping_history() && self.credit().is_left())
    }

    fn is_dropping_history(&self) -> bool {
        // A job that executes a command has the store.
        self.state_machine.is_compacting()
            && self.background.compacted.1 <= self.now
            && !self.backlog.is_executing()
    }

    /// Returns the steps that keep a compaction ahead of this turn's writes.
    fn earn_credit(&mut self) -> u64 {
        let written = (self.state_machine.store().changes(), self.transfers.applied_bytes);
        let before = std::mem::replace(&mut self.background.written, written);
        let changes = written.0.saturating_sub(before.0).min(WRITTEN_MAX);
        self.background.throttle.on_busy_turn(changes, written.1 - before.1)
    }

    pub(super) fn renew_credit(&mut self) {
        self.background.throttle.on_tick();
        if self.is_running_short() || self.storage.files().is_save_wanted() {
            self.background.throttle.lift();
        }
    }

    /// Returns whether slow background work could make writes wait or fail.
    fn is_running_short(&self) -> bool {
        let (state, pinned) = (&self.state_machine, self.pinned());
        let is_near = |used: u64, max: u64| max / 4 * 3 <= used;
        self.is_space_alarm_raised()
            || self.is_short_of_space()
            || self.is_short_of_memory()
            || state.store().is_eviction_blocked()
            || is_near(pinned.used as u64, pinned.max as u64)
            || is_near(self.storage.unsaved(state, self.applied, &self.options).percent(), 100)
            || self.options.quota_bytes.is_some_and(|max| is_near(state.counted_bytes(), max))
    }

    /// Drops a small part of the compacted history, so that requests are not delayed.
    pub(super) fn compact(&mut self, load: Load) {
        let compacted = self.state_machine.view_now().compacted();
        if self.background.compacted.0 != compacted {
            let left_ticks = if self.is_space_alarm_raised() { 0 } else { LEFT_TICKS };
            self.background.compacted = (compacted, self.now + left_ticks);
            self.keep_uncompacted();
        }
        self.free_uncompacted();
        let needed = if load == Load::Busy { self.earn_credit() } else { 0 };
        if !self.is_dropping_history() {
            return;
        }
        let steps = self.credit().take(load.steps().get() as u64 + needed);
        if let Some(changes_max) = usize::try_from(steps).ok().and_then(NonZeroUsize::new) {
            let progress = self.state_machine.compact_step(changes_max);
            // The published state keeps dropped history in memory until the next one is published.
            // To free all of it at once would take long.
            self.publication.is_stale |= load == Load::Idle || progress == Progress::Finished;
        }
    }
}
