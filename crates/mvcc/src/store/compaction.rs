//! Compaction: dropping old versions in small steps.
//!
//! [`Store::compact`] only sets the compacted revision. It takes effect at once for reads, which
//! are refused below it, and for hashes and snapshots. [`Store::compact_step`] then drops the
//! versions that are no longer needed.
//!
//! It goes through the log from the front, so its cost depends only on the number of changes:
//!
//! - A row up to the compacted revision is *released*: the put that it superseded dies, if an
//!   earlier transaction wrote it.
//! - A row before the compacted revision is then *removed*: a put that it superseded in its own
//!   transaction dies, and so does its own version if that is a tombstone.
//!
//! This is the rule of the module `retained`. The versions of a key die from the oldest on, so a
//! put never outlives its tombstone.

use std::fmt;
use std::num::NonZeroUsize;

use super::Store;
use crate::log::{ROWS, Row, Side};
use crate::meta::Meta;
use crate::revision::{Change, Revision};
use crate::segment::ENTRY_BYTES;
use crate::tree::Probe;
use crate::view::View;

/// Whether work that is done in steps has finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// More steps are needed.
    Unfinished,
    /// There is nothing more to do now.
    Finished,
}

/// Reasons to refuse a compaction. All members refuse it for the same reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompactError {
    /// The history is already compacted up to this revision, which is not earlier than the
    /// requested one.
    Compacted(Revision),
    /// The requested revision is in the future: the store is at this one.
    Future(Revision),
}

impl fmt::Display for CompactError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CompactError::Compacted(revision) => {
                write!(f, "the history is already compacted up to revision {revision}")
            }
            CompactError::Future(revision) => {
                write!(f, "the store is only at revision {revision}")
            }
        }
    }
}

impl std::error::Error for CompactError {}

/// Returns the memory of the index for a deleted key, in bytes.
fn tombstone_bytes(row: Row<'_>) -> usize {
    row.slot().index_bytes() + row.bytes() + ENTRY_BYTES
}

impl View {
    /// Returns the number of changes before the compacted revision that are not dropped yet.
    pub fn compaction_backlog(&self) -> u64 {
        let end = self.compacted.map(|revision| self.log.position(Change { revision, sub: 0 }));
        end.unwrap_or(0).saturating_sub(self.log.start())
    }
}

impl Store {
    /// Compacts the history up to a revision. The revision itself can still be read and watched
    /// from.
    ///
    /// # Errors
    ///
    /// The revision is not later than the compacted one, or is in the future.
    pub fn compact(&mut self, revision: Revision) -> Result<(), CompactError> {
        self.assert_writable();
        if let Some(compacted) = self.now.compacted
            && revision <= compacted
        {
            return Err(CompactError::Compacted(compacted));
        }
        if revision > self.now.revision {
            return Err(CompactError::Future(self.now.revision));
        }
        self.now.remember_hash(revision);
        self.now.compacted = Some(revision);
        Ok(())
    }

    /// Compacts up to the current revision and drops all history at once. No hash of this
    /// compaction is remembered, because that would keep the history.
    pub fn drop_history(&mut self) {
        self.now.compacted = Some(self.now.revision);
        self.compact_step(NonZeroUsize::MAX);
    }

    /// Looks at up to `changes_max` changes, and drops the versions that are no longer needed.
    pub fn compact_step(&mut self, changes_max: NonZeroUsize) -> Progress {
        self.assert_writable();
        let Some(target) = self.now.compacted else { return Progress::Finished };
        for _ in 0..changes_max.get() {
            let first = self.now.log.start();
            let revision_of = |row| {
                (row < self.now.log.end()).then(|| self.now.log.row(row).own().mod_revision())
            };
            // Changes at the target are kept for watches that start there.
            if revision_of(first).is_some_and(|revision| revision < target) {
                if self.released == first {
                    self.release_next();
                }
                self.remove_first();
            } else if revision_of(self.released).is_some_and(|revision| revision <= target) {
                self.release_next();
                if self.released.is_multiple_of(ROWS) {
                    // These rows stay until the next compaction, but their dead values must not.
                    self.now.log.copy_without_earlier(self.released - 1);
                }
            } else {
                return Progress::Finished;
            }
        }
        Progress::Unfinished
    }

    fn release_next(&mut self) {
        let row = self.now.log.row(self.released);
        let (own, before, mut bodies) = (row.own(), row.before(), row.bodies());
        let resident = bodies.bytes(Side::Before, &before);
        self.memory.pass(self.released, bodies.bytes(Side::Own, &own));
        if own.is_tombstone() {
            self.memory.lingering_bytes += tombstone_bytes(row);
        }
        let dies = !before.is_tombstone() && before.mod_revision() < own.mod_revision();
        if dies && self.is_saved(own.mod_revision()) {
            bodies.take(Side::Before);
        }
        drop(bodies);
        self.released += 1;
        if dies {
            self.bury(&before, resident);
        }
    }

    fn remove_first(&mut self) {
        let at = self.now.log.start();
        let row = self.now.log.row(at);
        let (own, before, mut bodies) = (row.own(), row.before(), row.bodies());
        let resident = bodies.bytes(Side::Before, &before);
        let deleted = own.is_tombstone().then(|| (row.slot().clone(), tombstone_bytes(row)));
        if self.is_saved(own.mod_revision()) {
            // An old view may keep the row for long. It finds these in the segments.
            bodies.take(Side::Own);
            bodies.take(Side::Before);
        }
        drop(bodies);
        let bytes = row.bytes();
        self.now.log.remove_first(bytes);
        if !before.is_tombstone() && before.mod_revision() == own.mod_revision() {
            self.bury(&before, resident);
        }
        let Some((slot, lingering)) = deleted else { return };
        self.memory.lingering_bytes -= lingering;
        self.bury(&own, 0);
        if slot.lock().row == at {
            self.now.deleted.remove(Probe::key(slot.key())).expect("the key is deleted");
            self.memory.slot_bytes -= slot.index_bytes();
        }
    }

    /// Counts a version as dropped. It had `resident` bytes in memory.
    fn bury(&mut self, version: &Meta, resident: usize) {
        self.now.past_versions -= 1;
        self.now.past_bytes -= version.counted_bytes();
        self.dropped += 1;
        self.memory.on_freed(resident);
        if let Some(saving) = &mut self.saving {
            saving.on_death(version.change(), &self.now.segments);
        }
    }
}
