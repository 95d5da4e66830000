//! Decides whether a checkpoint is due, and why.

use raft::Index;

use super::Checkpoints;
use crate::options::Options;
use crate::proposals::spread;
use crate::storage::Layout;

/// From this size on, in bytes, the log between two snapshots is up to a quarter shorter by chance,
/// so that members do not write theirs at the same moment.
const STAGGERED_BYTES_MIN: u64 = 1 << 20;

/// Compacted versions of this size, in bytes, are worth a checkpoint, which frees their memory.
const COMPACTED_BYTES_MIN: u64 = 6 << 20;

/// Why a checkpoint is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::storage) enum Reason {
    /// The store has no segments yet.
    Conversion,
    /// The last attempt lacked a resource, and only another one ends that shortage.
    Retry,
    /// The newest checkpoint or one of its segments is damaged.
    Damage,
    /// The newest checkpoint was deleted.
    FileDeleted,
    /// A later one might not fit, or this one is smaller than the log that it frees.
    Space,
    /// Segments hold much that is no longer needed.
    Cleaning,
    /// The leader need not send the versions that are saved.
    Transfer,
    /// Writes would soon have to wait, because unsaved versions or the log take too much memory.
    Memory,
    /// The log has grown.
    Log,
    /// New versions fill a segment.
    Versions,
    /// Most new versions are compacted already.
    Compacted,
}

/// What the decision needs to know of the member. Sizes are in bytes.
#[derive(Clone, Copy, Debug)]
pub(in crate::storage) struct Facts {
    pub(in crate::storage) now: u64,
    pub(in crate::storage) applied: Index,
    pub(in crate::storage) layout: Layout,
    pub(in crate::storage) has_failed: bool,
    pub(in crate::storage) is_space_tight: bool,
    pub(in crate::storage) is_short_of_space: bool,
    pub(in crate::storage) needs_memory: bool,
    /// All versions, and those that no segment has.
    pub(in crate::storage) stored: u64,
    pub(in crate::storage) unsaved: u64,
    /// The unsaved pieces of another cluster's copy, and how much of them is worth a segment.
    pub(in crate::storage) pieces: (u64, u64),
}

impl Checkpoints {
    /// Returns why a checkpoint must begin now, if it must.
    pub(in crate::storage) fn due(&self, facts: &Facts, options: &Options) -> Option<Reason> {
        // One at a time, so that the log names each checkpoint before the next is begun.
        let is_busy = !self.job.may_begin(facts.now) || !self.unmarked.is_empty();
        if is_busy || Some(facts.applied) < self.damaged || facts.applied == Index::ZERO {
            return None;
        }
        // If nothing was applied, the first three replace the newest one by an equivalent one.
        if facts.layout == Layout::Converting {
            Some(Reason::Conversion)
        } else if self.planned.is_some() {
            self.planned
        } else if facts.has_failed && !facts.is_short_of_space {
            Some(Reason::Retry)
        } else if facts.applied <= self.newest() {
            None
        } else if self.damaged.is_some() {
            Some(Reason::Damage)
        } else if facts.is_space_tight {
            Some(Reason::Space)
        } else if facts.needs_memory {
            Some(Reason::Memory)
        } else {
            self.due_by_size(facts, options)
        }
    }

    fn due_by_size(&self, facts: &Facts, options: &Options) -> Option<Reason> {
        let Facts { stored, unsaved, pieces: (pieces, pieces_min), .. } = *facts;
        let has_segments = facts.layout == Layout::Segments;
        if facts.is_short_of_space {
            let bytes = if has_segments { stored.min(unsaved / 4) } else { stored };
            let frees = (options.segment_bytes / 2).max(2 * bytes) <= self.log_bytes;
            return frees.then_some(Reason::Space);
        }
        // The file is written whole each time, so it must be small against the work between two.
        let least = if has_segments { 2 * self.durable_bytes() } else { self.durable_bytes() / 2 };
        let limit = |bytes: u64| self.stagger(bytes.max(least), options.core.seed);
        if limit(options.snapshot_log_bytes_min) <= self.log_bytes {
            return Some(Reason::Log);
        }
        if limit(COMPACTED_BYTES_MIN.max(stored)) <= unsaved.saturating_sub(stored) {
            return Some(Reason::Compacted);
        }
        let is_full = limit(options.storage.segment_bytes) <= unsaved
            || (has_segments && limit(pieces_min) <= pieces);
        is_full.then_some(Reason::Versions)
    }

    fn stagger(&self, bytes: u64, seed: u64) -> u64 {
        if bytes < STAGGERED_BYTES_MIN {
            return bytes;
        }
        bytes - spread(seed ^ self.newest().0) % (bytes / 4)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkpoint_is_due_early_after_a_failure_or_if_most_new_versions_are_compacted() {
        let checkpoints =
            Checkpoints::new((Index(5), 100), [(Index(5), [].into())].into(), None, 0);
        let options = Options {
            dir: "member".into(),
            core: raft::Config::new(raft::MemberId(1), 1),
            tick_millis: 100,
            segment_bytes: 1 << 20,
            snapshot_log_bytes_min: 1 << 20,
            storage: crate::StorageOptions::new(None, 1 << 30, 100),
            request_ticks_max: 10,
            executed_keys_max: 10,
            command_bytes_max: 1000,
            quota_bytes: None,
            strict_reconfiguration: true,
            learners_max: 1,
            checks: crate::CheckOptions::default(),
        };
        let facts = Facts {
            now: 1,
            applied: Index(6),
            layout: Layout::Snapshots,
            has_failed: false,
            is_space_tight: false,
            is_short_of_space: false,
            needs_memory: false,
            stored: 100,
            unsaved: 0,
            pieces: (0, 1),
        };
        assert_eq!(checkpoints.due(&facts, &options), None);
        let failed = Facts { has_failed: true, ..facts };
        assert_eq!(checkpoints.due(&failed, &options), Some(Reason::Retry));
        for (stored, reason) in [(2 << 20, Some(Reason::Compacted)), (9 << 20, None)] {
            let facts = Facts { layout: Layout::Segments, stored, unsaved: 9 << 20, ..facts };
            assert_eq!(checkpoints.due(&facts, &options), reason);
        }
    }
}
