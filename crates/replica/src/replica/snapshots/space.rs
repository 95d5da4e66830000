//! Tells what the member lacks to write its files, and frees the space of the log.
//!
//! Freeing space takes space: a majority must log the deletion, and a checkpoint writes the new
//! versions and the live records of a segment before their old files can go. So a member with
//! segments counts as short of space while there is still room for that.

use raft::{Index, MemberId};

use super::KEPT;
use crate::fault::Fault;
use crate::message::PeerMessage;
use crate::replica::Replica;
use crate::status::{Resource, Shortage};

/// A checkpoint is due early when the free space is less than the reserve and this many times the
/// unsaved versions. That leaves room for the writes that come while it is written.
const TIGHT_FACTOR: u64 = 3;

/// Between two ticks, free space is measured whenever this fraction of a log segment is written.
const MEASURED_DIVISOR: u64 = 8;

/// What follows from the free space on the disk.
#[derive(Debug, Default)]
pub(super) struct Room {
    /// The tick of the last measurement, and the size of the unsaved versions then, in bytes.
    measured: (u64, u64),
    /// Whether a checkpoint is due, because a later one might not fit.
    pub(super) is_tight: bool,
    /// `None` while there is more space than the reserve.
    shortage: Option<Shortage>,
    /// When a lack of space was last reported, and to which leader.
    reported: Option<(u64, MemberId)>,
}

impl Replica {
    /// Returns the most urgent resource that this member lacks to write its files.
    pub(in crate::replica) fn shortage(&self) -> Option<&Shortage> {
        let [snapshot, segment] = &self.snapshots.shortages;
        let reserve = self.snapshots.room.shortage.as_ref();
        self.journal.shortage().or(segment.as_ref()).or(snapshot.as_ref()).or(reserve)
    }

    /// Returns whether the disk has no space for the log, in this segment or for the next one, or
    /// none beyond the reserve.
    pub(in crate::replica) fn is_short_of_space(&self) -> bool {
        let [_, segment] = &self.snapshots.shortages;
        let shortages = self.journal.shortage().into_iter().chain(segment);
        shortages.chain(&self.snapshots.room.shortage).any(|it| it.of == Resource::Space)
    }

    /// Returns whether the member goes on after a job has failed with this fault. If its files were
    /// deleted, a single member has the only copy of the data, which a client can still save.
    pub(super) fn may_retry(&self, fault: &Fault) -> bool {
        fault.is_temporary() || (fault.is_missing() && self.core.membership().members().len() == 1)
    }

    /// Compares the free space with what checkpoints need, if a measurement is due.
    pub(in crate::replica) fn measure_space(&mut self) -> Result<(), Fault> {
        if !self.has_segments() || self.lacks_first_save() {
            return Ok(());
        }
        let stored = self.state_machine.store().footprint();
        let (unsaved, log_file) = (stored.unsaved_bytes, self.options.segment_bytes);
        let (tick, unsaved_then) = self.snapshots.room.measured;
        if tick == self.now && unsaved.abs_diff(unsaved_then) <= log_file / MEASURED_DIVISOR {
            return Ok(());
        }
        let dir = &self.snapshot_store.dir;
        let free = self.snapshot_store.disk.free_bytes(dir).unwrap_or(u64::MAX);
        // Cleaning begins when a third is dead, and writes at most one full segment at a time.
        let reserve = log_file + self.file_bytes().min((stored.segment_bytes + unsaved) / 3 * 2);
        let room = &mut self.snapshots.room;
        room.measured = (self.now, unsaved);
        room.is_tight = log_file / 2 <= unsaved && free < reserve + TIGHT_FACTOR * unsaved;
        let needed = reserve + unsaved;
        if free < needed && room.shortage.is_none() {
            let error = format!(
                "{} has less than the {needed} free bytes that its checkpoints need; free some \
                 space or enlarge the volume",
                dir.display()
            );
            room.shortage = Some(Shortage { of: Resource::Space, error: error.into() });
            self.remove_oldest(KEPT)?;
            self.trim_log()?;
        } else if needed + log_file <= free && room.shortage.take().is_some() {
            // With less, the next file of the log would bring the shortage back.
            self.has_yielded_leadership &= self.is_short_of_space();
        }
        if self.snapshots.room.shortage.is_some()
            && let Err(fault) = self.journal.give_back()
            && !fault.is_temporary()
        {
            return Err(fault);
        }
        Ok(())
    }

    /// Tells the leader that this member is short of space: at once, and then in each tick.
    pub(in crate::replica) fn report_space(&mut self) {
        if let Some(leader) = self.core.leader().filter(|leader| *leader != self.id)
            && self.is_short_of_space()
            && self.snapshots.room.reported.replace((self.now, leader)) != Some((self.now, leader))
        {
            self.send(leader, PeerMessage::ShortOfSpace);
        }
    }

    /// Drops the part of the log that is needed neither by the core nor for a start from the oldest
    /// snapshot. While the disk is full, keeps only the log after the newest snapshot, so that
    /// members that lag behind get a snapshot.
    pub(in crate::replica) fn trim_log(&mut self) -> Result<(), Fault> {
        if self.is_short_of_space() {
            return self.journal.trim_now(self.snapshots.durable_index());
        }
        let oldest = self.snapshots.files.first().copied().unwrap_or(Index::ZERO);
        // The core counts the entries that it keeps for members that lag. If they are large, it has
        // dropped most of them from memory. A start would read them all.
        let unneeded = self.snapshots.trimmable.max(self.core.status().evicted.index);
        self.journal.trim(unneeded.min(oldest))
    }
}
