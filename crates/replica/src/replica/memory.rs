//! Keeps the replica within its memory.

use store::SpaceVerdict;

use super::Replica;
use crate::storage::Layout;

/// A leader holds commands back while this many segments of new versions wait for a checkpoint, and
/// at least this number of bytes.
const UNSAVED_SEGMENTS_MAX: u64 = 4;
const UNSAVED_BYTES_MIN: u64 = 64 << 20;
/// The limit while memory is short. With one segment, writes would wait for every checkpoint.
const UNSAVED_SEGMENTS_TIGHT_MAX: u64 = 2;

impl Replica {
    /// Tells the replica how much memory the process has now. Call it before each tick.
    pub fn note_process_bytes(&mut self, bytes: usize) {
        let bytes_max = self.options.storage.process_bytes_max;
        self.storage.cache_mut().note_process(self.state_machine.store(), bytes, bytes_max);
    }

    /// Adds the size of the index, which cannot be evicted, to a verdict about the quota.
    pub(super) fn with_index_verdict(
        &self,
        verdict: SpaceVerdict,
        is_raised: bool,
    ) -> SpaceVerdict {
        let footprint = self.state_machine.store().footprint();
        let bytes_max = self.options.storage.index_bytes_max;
        // Only a compaction at a later revision frees these, and the alarm refuses the writes that
        // would make one. The index still stays below twice its limit.
        let excused = footprint.lingering_bytes.min(bytes_max - bytes_max / 8);
        let bytes = footprint.index_bytes.saturating_sub(excused);
        match is_raised {
            _ if self.layout() == Layout::Snapshots => verdict,
            false if bytes_max <= bytes => SpaceVerdict::Raise,
            true if bytes_max - bytes_max / 10 <= bytes => SpaceVerdict::Fine,
            true | false => verdict,
        }
    }

    /// Returns whether so many new versions wait for the running checkpoint that no more should
    /// come. They cannot be evicted.
    pub(super) fn is_checkpoint_late(&self) -> bool {
        let (store, file) = (self.state_machine.store(), self.state_machine.follow().file());
        if !self.storage.checkpoints().is_under_way() || store.saved_upto().is_none() {
            return false;
        }
        // A save of pieces may be large, and as many again may come meanwhile.
        let pieces = file.unsaved_bytes().saturating_sub(file.save_bytes(0));
        let unsaved = store.footprint().unsaved_bytes + pieces;
        let segment_bytes = self.options.storage.segment_bytes;
        let bytes_max = UNSAVED_SEGMENTS_MAX.saturating_mul(segment_bytes).max(UNSAVED_BYTES_MIN);
        let tight_max = UNSAVED_SEGMENTS_TIGHT_MAX.saturating_mul(segment_bytes);
        bytes_max <= unsaved || (tight_max <= unsaved && self.storage.cache().is_short(store))
    }
}
