//! Tells what the member lacks to write its files, and frees the space of the log.

use raft::Index;

use crate::fault::Fault;
use crate::replica::Replica;
use crate::status::{Resource, Shortage};

impl Replica {
    /// Returns the most urgent resource that this member lacks to write its files.
    pub(in crate::replica) fn shortage(&self) -> Option<&Shortage> {
        let [snapshot, segment] = &self.snapshots.shortages;
        self.journal.shortage().or(segment.as_ref()).or(snapshot.as_ref())
    }

    /// Returns whether the disk has no space for the log, in this segment or for the next one.
    pub(in crate::replica) fn is_log_short_of_space(&self) -> bool {
        let [_, segment] = &self.snapshots.shortages;
        let shortages = self.journal.shortage().into_iter().chain(segment);
        shortages.into_iter().any(|shortage| shortage.of == Resource::Space)
    }

    /// Drops the part of the log that is needed neither by the core nor for a start from the oldest
    /// snapshot. While the disk is full, keeps only the log after the newest snapshot, so that
    /// members that lag behind get a snapshot.
    pub(in crate::replica) fn trim_log(&mut self) -> Result<(), Fault> {
        if self.is_log_short_of_space() {
            return self.journal.trim_now(self.snapshots.durable_index());
        }
        let oldest = self.snapshots.files.first().copied().unwrap_or(Index::ZERO);
        // The core counts the entries that it keeps for members that lag. If they are large, it has
        // dropped most of them from memory. A start would read them all.
        let unneeded = self.snapshots.trimmable.max(self.core.status().evicted.index);
        self.journal.trim(unneeded.min(oldest))
    }
}
