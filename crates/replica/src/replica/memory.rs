//! Keeps the replica within its shares of the memory plan.
//!
//! | what grows | a leader | a follower |
//! | --- | --- | --- |
//! | entries that wait to be applied or saved | proposes no more | acknowledges no more |
//! | the index | raises the alarm, and refuses what would exceed it | has the same data |
//! | the process, whatever the cause | lets writes wait, and then raises the alarm | evicts |

use std::collections::VecDeque;

use bytes::Bytes;
use memory::{Plan, Usage};
use raft::{AppendOutcome, Body, Index, Message};
use store::{Command, LargeCommand, RequestId, SpaceVerdict};

use super::Replica;
use crate::output::{Reply, Unavailable};
use crate::storage::{Layout, Unsaved};

/// A follower takes this much of the limit for unsaved data, in percent.
const FOLLOWER_PERCENT: u64 = 125;

/// The same after a checkpoint has failed. The difference is for the deletions that make it fit.
const FULL_FOLLOWER_PERCENT: u64 = 175;

/// From this much on, no entry is applied: a short one can write a long value.
const APPLIED_PERCENT: u64 = 150;

/// The leader's own disk may be behind by this many backlogs. The core steps down at two, if the
/// others can commit without it.
const UNWRITTEN_FACTOR: usize = 3;

/// After this time too close to the limit, writes are refused, in milliseconds. By then, answers
/// that nobody reads have been aborted.
const SHORT_MILLIS_MAX: u64 = 6000;

/// What the entries that a leader has proposed may add to the index.
#[derive(Debug, Default)]
pub(super) struct Growth {
    entries: VecDeque<(Index, usize)>,
    bytes: usize,
}

impl Growth {
    pub(super) fn on_proposed(&mut self, index: Index, bytes: usize) {
        self.entries.push_back((index, bytes));
        self.bytes += bytes;
    }

    pub(super) fn on_applied(&mut self, applied: Index) {
        while let Some((_, bytes)) = self.entries.pop_front_if(|(index, _)| *index <= applied) {
            self.bytes -= bytes;
        }
    }
}

/// The memory that cannot be evicted, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pinned {
    pub(super) used: usize,
    /// The size that raises the alarm.
    pub(super) max: usize,
    /// The part of `used` that does not count for the alarm.
    excused: usize,
}

impl Pinned {
    /// Returns what is left until writes are refused even without the alarm.
    fn left(self) -> usize {
        self.max.saturating_add(self.max / 8).saturating_sub(self.used)
    }
}

impl Replica {
    /// Changes the shares, after the memory limit has changed.
    pub fn follow_plan(&mut self, plan: &Plan) {
        self.options.follow_plan(plan);
        self.core.set_memory_limits(&self.options.core);
    }

    /// Tells the replica how much memory the process has now, and how much it needs with all that
    /// is promised or asked for. Call it before each tick.
    pub fn note_process_bytes(&mut self, bytes: usize, needed: usize) {
        let (store, options) = (self.state_machine.store(), &self.options.storage);
        self.storage.cache_mut().note_process(store, [bytes, needed], options);
    }

    /// Returns the store's part of the memory of the process.
    #[must_use]
    pub fn memory_usage(&self) -> Usage {
        let (footprint, pinned) = (self.state_machine.footprint(), self.pinned());
        let own = footprint.index_bytes + footprint.value_bytes;
        // Releases before 0.4.0 do not tell the size of their index.
        let told = self.integrity.pinned_by_peers();
        let expected = told.map_or(pinned.max, |it| it.saturating_add(it / 4).min(pinned.max));
        let arriving = if self.storage.files().is_receiving() { expected } else { 0 };
        let unsaved = usize::try_from(footprint.unsaved_bytes).unwrap_or(usize::MAX);
        Usage {
            store: own + arriving,
            evictable: (own - pinned.used).saturating_sub(unsaved),
            deletion: self.state_machine.store().deletion_bytes(),
            ..Usage::default()
        }
    }

    /// Returns whether the process is too close to its limit. Old states should be given up.
    #[must_use]
    pub fn is_short_of_memory(&self) -> bool {
        0 < self.storage.cache().short_ticks()
    }

    pub(super) fn stays_short_of_memory(&self) -> bool {
        SHORT_MILLIS_MAX <= self.storage.cache().short_ticks() * u64::from(self.options.tick_millis)
    }

    pub(super) fn pinned(&self) -> Pinned {
        let (footprint, options) = (self.state_machine.footprint(), &self.options.storage);
        let (values, max) = match self.layout() {
            Layout::Snapshots => (footprint.value_bytes, options.whole_bytes_max),
            Layout::Converting | Layout::Segments => (0, options.index_bytes_max),
        };
        // Only a compaction at a later revision frees the keys that were deleted at the compacted
        // one. So the write that makes such a revision must pass.
        let view = self.state_machine.view_now();
        let can_compact = view.compacted() < Some(view.revision());
        let excused = footprint.lingering_bytes.min(if can_compact { max / 8 } else { usize::MAX });
        Pinned { used: footprint.index_bytes + values, max, excused }
    }

    /// Returns whether commands that need space are refused, even if the alarm was disarmed.
    pub(super) fn is_out_of_memory(&self) -> bool {
        let pinned = self.pinned();
        (pinned.left() == 0 && pinned.max <= pinned.used.saturating_sub(pinned.excused))
            || self.stays_short_of_memory()
    }

    /// Adds the memory to a verdict about the quota.
    pub(super) fn with_memory_verdict(
        &self,
        verdict: SpaceVerdict,
        is_raised: bool,
    ) -> SpaceVerdict {
        let Pinned { used, max, excused } = self.pinned();
        let bytes = if self.stays_short_of_memory() { max } else { used.saturating_sub(excused) };
        match is_raised {
            false if max <= bytes => SpaceVerdict::Raise,
            true if max - max / 10 <= bytes => SpaceVerdict::Fine,
            true | false => verdict,
        }
    }

    fn unsaved(&self) -> Unsaved {
        self.storage.unsaved(&self.state_machine, self.applied, &self.options)
    }

    /// Returns whether the leader has memory for a command that adds up to `growth` bytes.
    pub(super) fn has_memory_for(&self, command: &Bytes, growth: usize) -> bool {
        let promised = self.lead.as_ref().map_or(0, |lead| lead.growth.bytes);
        let is_late = 100 <= self.unsaved().percent();
        let backlog = self.backlog.bytes().max(self.journal.queued_bytes() / UNWRITTEN_FACTOR);
        // These end by themselves. The others may need a deletion or a compaction.
        let must_wait = (0 < promised && self.pinned().left() < promised + growth)
            || self.options.storage.backlog_bytes_max <= backlog
            || (is_late && self.storage.can_save(&self.journal));
        let needs_space = || Command::decode(command).is_ok_and(|(_, it)| it.needs_space());
        !(must_wait || ((is_late || self.is_short_of_memory()) && needs_space()))
    }

    /// Returns whether the next entry must wait for a checkpoint.
    pub(super) fn must_save_first(&self) -> bool {
        APPLIED_PERCENT <= self.unsaved().versions && self.storage.can_save(&self.journal)
    }

    /// Has lists made only for a client of this member. They were checked when the command arrived,
    /// but earlier entries may have made them too long. Its client then learns no result.
    pub(super) fn limit_response(&mut self, command: &mut LargeCommand) {
        let RequestId { origin, sequence } = command.id();
        if origin != self.id.0 || !self.proposals.contains(sequence) {
            command.omit_lists();
        } else if self.options.storage.lists_bytes_max < command.lists_bytes() {
            self.answer_proposal(sequence, Reply::Unavailable(Unavailable::Timeout));
            command.omit_lists();
        }
    }

    /// Hides new entries from the leader while there is no memory for more. It then sends at most
    /// one window of them, as to a member with a slow disk. The next heartbeat ends that.
    pub(super) fn limit_acknowledgement(&mut self, message: &mut Message) {
        let Body::AppendResponse { outcome: AppendOutcome::Accepted { matched }, .. } =
            &mut message.body
        else {
            return;
        };
        let can_save = self.storage.can_save(&self.journal);
        let percent_max = if can_save { FOLLOWER_PERCENT } else { FULL_FOLLOWER_PERCENT };
        let is_full = percent_max <= self.unsaved().percent()
            || self.options.storage.backlog_bytes_max <= self.backlog.bytes();
        let last = self.acknowledged_max.unwrap_or(self.core.last().index);
        self.acknowledged_max = is_full.then_some(last);
        if is_full {
            *matched = last.min(*matched);
        }
    }
}
