//! Tells what the member lacks to write its files.
//!
//! Freeing space takes space: a majority must log the deletion, and a checkpoint writes the new
//! versions and the live records of a segment before their old files can go. So a member with
//! segments counts as short of space while there is still room for that.

use std::path::Path;

use raft::MemberId;

use crate::journal::Journal;
use crate::status::{Resource, Shortage};

/// A checkpoint is due early when the free space is less than the reserve and this many times the
/// unsaved versions. That leaves room for the writes that come while it is written.
const TIGHT_FACTOR: u64 = 3;

/// Between two ticks, free space is measured whenever this fraction of a log segment is written.
const MEASURED_DIVISOR: u64 = 8;

/// How long a shortage is still reported after the last attempt to receive a snapshot, in ticks.
const UNRECEIVED_TICKS: u64 = 100;

/// With this much of the memory for unsaved data in use, a failed checkpoint stops writes.
const OVERDUE_PERCENT: u64 = 75;

/// What the disk lacks. Each shortage is `None` if the last attempt succeeded.
#[derive(Debug, Default)]
pub(crate) struct Space {
    for_checkpoint: Option<Shortage>,
    for_log_file: Option<Shortage>,
    for_reserve: Option<Shortage>,
    /// With the tick at which receiving a snapshot last failed.
    for_receiving: Option<(u64, Shortage)>,
    /// The tick of the last measurement, and the size of the unsaved versions then, in bytes.
    measured: (u64, u64),
    is_tight: bool,
    /// Whether memory runs out because a checkpoint has failed.
    is_overdue: bool,
    /// When a lack of space was last reported, and to which leader.
    reported: Option<(u64, MemberId)>,
    has_yielded: bool,
}

/// What the next checkpoints have to write, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Demand {
    pub(super) log_file: u64,
    pub(super) full_segment: u64,
    pub(super) saved: u64,
    pub(super) unsaved: u64,
}

impl Space {
    /// Returns the most urgent resource that this member lacks to write its files.
    pub(crate) fn shortage<'s>(&'s self, journal: &'s Journal) -> Option<&'s Shortage> {
        let own = [&self.for_log_file, &self.for_checkpoint, &self.for_reserve];
        journal.shortage().or(own.into_iter().flatten().next())
    }

    /// Returns whether the disk has no space for the log, in this file or for the next one, or
    /// none beyond the reserve, or none for a checkpoint that cannot wait.
    pub(crate) fn is_short(&self, journal: &Journal) -> bool {
        let shortages = journal.shortage().into_iter().chain(&self.for_log_file);
        let overdue = self.for_checkpoint.iter().filter(|_| self.is_overdue);
        shortages.chain(&self.for_reserve).chain(overdue).any(|it| it.of == Resource::Space)
    }

    /// Returns what the member lacks to receive a snapshot. It lasts from one attempt to the next,
    /// although each frees its space when it fails.
    pub(crate) fn receiving_shortage(&self) -> Option<&Shortage> {
        self.for_receiving.as_ref().map(|(_, shortage)| shortage)
    }

    /// Returns whether the member has tried to transfer leadership since its disk became full.
    pub(crate) fn has_yielded(&self) -> bool {
        self.has_yielded
    }

    pub(super) fn has_checkpoint_failed(&self) -> bool {
        self.for_checkpoint.is_some()
    }

    pub(super) fn lacks_reserve(&self) -> bool {
        self.for_reserve.is_some()
    }

    /// Returns whether a checkpoint is due, because a later one might not fit.
    pub(super) fn is_tight(&self) -> bool {
        self.is_tight
    }

    pub(super) fn on_yielded(&mut self) {
        self.has_yielded = true;
    }

    pub(super) fn on_checkpoint_begun(&mut self) {
        self.is_tight = false;
    }

    pub(super) fn on_checkpoint_ended(&mut self, shortage: Option<Shortage>) {
        self.for_checkpoint = shortage;
    }

    pub(super) fn on_log_file(&mut self, shortage: Option<Shortage>, journal: &Journal) {
        self.for_log_file = shortage;
        self.has_yielded &= self.for_log_file.is_some() || self.is_short(journal);
    }

    /// Takes how much of their memory the unsaved versions or the log use, in percent.
    pub(super) fn note_unsaved(&mut self, percent: u64, journal: &Journal) {
        let is_overdue = self.for_checkpoint.is_some() && OVERDUE_PERCENT <= percent;
        if std::mem::replace(&mut self.is_overdue, is_overdue) {
            self.has_yielded &= self.is_short(journal);
        }
    }

    pub(super) fn on_loaded(&mut self) {
        self.for_receiving = None;
    }

    /// Takes the shortage that has made a receiver fail since the last tick, if there is one.
    pub(super) fn note_receiver(&mut self, now: u64, received_at: u64, new: Option<Shortage>) {
        let is_recent = |(at, _): &(u64, _)| now < received_at.max(*at) + UNRECEIVED_TICKS;
        let old = self.for_receiving.take().filter(is_recent);
        self.for_receiving = new.map(|shortage| (now, shortage)).or(old);
    }

    /// Returns true once for each tick and leader.
    pub(super) fn take_report(&mut self, now: u64, leader: MemberId) -> bool {
        self.reported.replace((now, leader)) != Some((now, leader))
    }

    /// Returns whether the free space must be measured now.
    pub(super) fn take_measurement(&mut self, now: u64, demand: Demand) -> bool {
        let (tick, unsaved) = self.measured;
        let is_due =
            tick != now || demand.log_file / MEASURED_DIVISOR < demand.unsaved.abs_diff(unsaved);
        if is_due {
            self.measured = (now, demand.unsaved);
        }
        is_due
    }

    /// Compares the free bytes in a directory with the demand.
    pub(super) fn on_measured(&mut self, dir: &Path, free: u64, demand: Demand, journal: &Journal) {
        let Demand { log_file, full_segment, saved, unsaved } = demand;
        // Cleaning begins when a third is dead, and writes at most one full segment at a time.
        let reserve = log_file + full_segment.min((saved + unsaved) / 3 * 2);
        self.is_tight = log_file / 2 <= unsaved && free < reserve + TIGHT_FACTOR * unsaved;
        let needed = reserve + unsaved;
        if free < needed && self.for_reserve.is_none() {
            let error = format!(
                "{} has less than the {needed} free bytes that its checkpoints need; free some \
                 space or enlarge the volume",
                dir.display()
            );
            self.for_reserve = Some(Shortage { of: Resource::Space, error: error.into() });
        } else if needed + log_file <= free && self.for_reserve.take().is_some() {
            // With less, the next file of the log would bring the shortage back.
            self.has_yielded &= self.is_short(journal);
        }
    }
}
