//! Decides when a checkpoint is worth writing although the log has not grown.

use mvcc::SegmentFiles;

use crate::fault::Fault;
use crate::replica::Replica;

/// Segments that only the oldest checkpoint names may always have this size in bytes, or that of a
/// full segment if that is less.
const SPARED_BYTES_MIN: u64 = 1 << 20;

/// A member that is about to be fed first saves its versions if they fill this fraction of a
/// segment. Fewer are sent again sooner than they are saved.
const RESENT_DIVISOR: u64 = 64;

impl Replica {
    /// Finds out whether a snapshot would free space, even without new entries.
    pub(in crate::replica) fn plan_cleaning(&mut self) -> Result<(), Fault> {
        let snapshots = &self.snapshots;
        if snapshots.is_under_way() || snapshots.ended_save.is_some() || self.backlog.is_executing()
        {
            return Ok(());
        }
        let store = self.state_machine.store();
        let disk = store.footprint();
        self.snapshots.rest.on_tick(store.now().compacted(), &disk);
        let snapshots = &self.snapshots;
        let is_named = |it: &u64| snapshots.named.values().any(|named| named.contains_key(it));
        self.repair.spoiled.retain(is_named);
        let segment_bytes = self.file_bytes();
        let is_oldest_costly = snapshots.unmarked.is_empty() && self.is_oldest_costly();
        let has_applied = snapshots.newest() < self.applied.index;
        let is_resting =
            has_applied && snapshots.rest.lasts(self.now, &disk) && !self.is_short_of_space();
        // Halfway through a compaction, a segment would be written again that is about to die.
        let is_wasteful =
            !self.state_machine.is_compacting() && store.is_cleaning_due(segment_bytes);
        let newest = snapshots.named.values().next_back().map_or(0, SegmentFiles::len);
        let has_dropped_pieces = self.state_machine.segments().count() < newest;
        self.snapshots.is_cleaning_due = self.plan_stock()
            || (is_wasteful && !is_resting)
            || has_dropped_pieces
            || self.segment_to_salvage().is_some()
            || (is_oldest_costly && has_applied);
        if is_oldest_costly && !has_applied {
            self.remove_oldest(1)?;
        }
        Ok(())
    }

    /// Returns a segment that would keep this member from starting, if nothing can bring back its
    /// lost values: there is no peer, and no checkpoint from which the log would write it again.
    pub(super) fn segment_to_salvage(&self) -> Option<u64> {
        if 1 < self.core.membership().members().len() || self.state_machine.is_compacting() {
            return None;
        }
        let oldest = self.snapshots.named.values().next()?;
        self.state_machine.store().ruined().find(|checksum| oldest.contains_key(checksum))
    }

    /// Returns whether the oldest checkpoint alone keeps a damaged segment, or much space.
    fn is_oldest_costly(&self) -> bool {
        let mut named = self.snapshots.named.values();
        let (Some(oldest), Some(newest)) = (named.next(), named.next_back()) else { return false };
        let alone = oldest.iter().filter(|(checksum, _)| !newest.contains_key(checksum));
        let stored = self.state_machine.store().footprint().segment_bytes;
        // Merging small segments leaves as much behind as is stored, which is no reason.
        let spared = self.file_bytes().min(SPARED_BYTES_MIN.max(2 * stored)).max(stored / 8);
        alone.clone().any(|(checksum, _)| self.repair.spoiled.contains(checksum))
            || spared < alone.map(|(_, file)| file.size()).sum()
    }

    /// Returns whether a snapshot from the leader waits for a checkpoint. Lets it begin otherwise.
    fn plan_stock(&self) -> bool {
        if !self.snapshot_store.is_save_wanted() {
            return false;
        }
        let unsaved = self.state_machine.store().footprint().unsaved_bytes;
        let is_due = self.options.storage.segment_bytes / RESENT_DIVISOR < unsaved
            && self.shortage().is_none();
        if !is_due {
            self.snapshot_store.on_stock_ready();
        }
        is_due
    }
}
