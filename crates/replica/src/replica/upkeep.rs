//! Looks after the store's memory and segments: evicts, warms, verifies, and deletes unused files.

use std::num::NonZeroUsize;

use mvcc::{Progress, Warming};
use store::SpaceVerdict;

use super::Replica;
use super::snapshots::BackgroundJob;
use crate::fault::Fault;
use crate::job::{Job, RemovalJob};
use crate::options::StorageFormat;
use crate::proposals::spread;
use crate::snapshot_store::OwnSegments;
use crate::status::Shortage;

/// Eviction takes this many times as many steps per turn as compaction, because most keys of a
/// large store are cold already.
const EVICTED_FACTOR: NonZeroUsize = NonZeroUsize::new(4).expect("more than none");

/// After a start, values are loaded until this part of the budget is left.
const UNWARMED_DIVISOR: usize = 4;

/// How long segments that no checkpoint names are kept for a transfer that may resume, in ticks.
const SPARE_TICKS: u64 = 600;

/// How long a shortage is still reported after the last attempt to receive a snapshot, in ticks.
const UNRECEIVED_TICKS: u64 = 100;

/// How long to wait before a segment with lost records is read again, in ticks.
const REREAD_TICKS: u64 = 100;

/// The time between two checks that the files of all segments are still there, in ticks.
const PLACE_TICKS: u64 = 50;

/// The progress of eviction, warming and verification.
#[derive(Debug)]
pub(super) struct Upkeep {
    /// Whether more values have to be evicted or adopted than the last turn had time for.
    pub(super) is_unfinished: bool,
    /// The memory for index and values that the process has room for, in bytes.
    affordable_bytes: usize,
    /// The job that warms or verifies.
    reading: BackgroundJob,
    /// The number of segments that may still be warmed, from the newest of them on.
    unwarmed: usize,
    /// The warming of a segment, between two of its jobs.
    warming: Option<Box<Warming>>,
    /// The position of the next segment to verify, and the tick at which the last one was begun.
    verified: (u64, u64),
    /// The checksums of the segments that are verified next, because one was found damaged.
    suspect: Vec<u64>,
    /// The tick from which a segment with lost records is read again.
    reread_from: u64,
    /// The tick from which the next check for missing files is due.
    place_from: u64,
    /// The last tick at which a snapshot was being received.
    received_at: u64,
    /// The tick at which receiving a snapshot last failed because of a shortage, and that shortage.
    unreceived: Option<(u64, Shortage)>,
}

impl Upkeep {
    pub(super) fn new(seed: u64) -> Upkeep {
        // A member that restarts often must not verify the same segments each time.
        let verified = (spread(seed) >> 1, 0);
        Upkeep {
            is_unfinished: false,
            affordable_bytes: usize::MAX,
            reading: BackgroundJob::READY,
            unwarmed: usize::MAX,
            warming: None,
            verified,
            suspect: Vec::new(),
            reread_from: 0,
            place_from: PLACE_TICKS,
            received_at: 0,
            unreceived: None,
        }
    }

    pub(super) fn on_verified(&mut self) {
        self.reading = BackgroundJob::READY;
    }

    pub(super) fn on_warmed(&mut self, rest: Option<Box<Warming>>) {
        (self.reading, self.warming) = (BackgroundJob::READY, rest);
    }

    /// Records that another store was loaded, whose values may all be cold.
    pub(super) fn on_loaded(&mut self) {
        (self.unwarmed, self.unreceived) = (usize::MAX, None);
    }

    /// Returns what the member lacks to receive a snapshot. It lasts from one attempt to the next,
    /// although each frees its space when it fails.
    pub(super) fn receiving_shortage(&self) -> Option<&Shortage> {
        self.unreceived.as_ref().map(|(_, shortage)| shortage)
    }
}

impl Replica {
    /// Tells the receivers of snapshots what the store has in segments now.
    pub(super) fn on_store_changed(&mut self) {
        // A copy of another cluster may yet be replaced by one with another history.
        let is_final = !self.state_machine.follow().is_active();
        let store = self.state_machine.store();
        let base = store.base().filter(|_| is_final);
        let own = base.map(|base| OwnSegments { base, segments: store.now().segments().to_vec() });
        self.snapshot_store.set_stock(self.snapshots.format != Some(StorageFormat::Snapshots), own);
    }

    /// Evicts some values. If no more have to go, adopts some that other threads have allocated.
    pub(super) fn manage_memory(&mut self, steps_max: NonZeroUsize) {
        self.upkeep.is_unfinished = false;
        if self.backlog.is_executing() {
            return;
        }
        let (budget, may_evict) = (self.budget(), self.has_segments());
        let store = self.state_machine.store_mut();
        let evicted_max = steps_max.saturating_mul(EVICTED_FACTOR);
        self.upkeep.is_unfinished = (may_evict
            && store.evict(budget, evicted_max) == Progress::Unfinished)
            || store.adopt_values(steps_max) == Progress::Unfinished;
        if !self.upkeep.is_unfinished && self.upkeep.warming.is_some() {
            self.start_reading();
        }
    }

    /// Returns the memory for the store. A snapshot that arrives needs a second index.
    fn budget(&self) -> usize {
        let is_receiving = self.upkeep.received_at == self.now && self.now > 0;
        let second =
            if is_receiving { self.state_machine.store().footprint().index_bytes } else { 0 };
        self.options.storage.memory_bytes.saturating_sub(second).min(self.upkeep.affordable_bytes)
    }

    /// Tells the replica how much memory the process has now. Call it before each tick.
    ///
    /// The budget counts what values need, not what the allocator holds: one value keeps a whole
    /// block, whose free space only values of a similar size can use. So while the process has too
    /// much, that many bytes of values go at each tick, until whole blocks are free.
    pub fn note_process_bytes(&mut self, bytes: usize) {
        let footprint = self.state_machine.store().footprint();
        let others = bytes.saturating_sub(footprint.index_bytes + footprint.value_bytes);
        self.upkeep.affordable_bytes =
            self.options.storage.process_bytes_max.saturating_sub(others);
    }

    /// Returns whether the process uses more memory than it should.
    pub(super) fn is_short_of_memory(&self) -> bool {
        let footprint = self.state_machine.store().footprint();
        self.upkeep.affordable_bytes < footprint.index_bytes + footprint.value_bytes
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
            _ if !self.has_segments() => verdict,
            false if bytes_max <= bytes => SpaceVerdict::Raise,
            true if bytes_max - bytes_max / 10 <= bytes => SpaceVerdict::Fine,
            true | false => verdict,
        }
    }

    /// Does the work of a tick.
    pub(super) fn keep_up(&mut self) -> Result<(), Fault> {
        if self.snapshot_store.is_receiving() {
            self.upkeep.received_at = self.now;
        } else if self.upkeep.received_at + SPARE_TICKS <= self.now || self.shortage().is_some() {
            self.snapshot_store.release_spare();
        }
        let Upkeep { unreceived, received_at, .. } = &mut self.upkeep;
        let is_recent = |(at, _): &(u64, _)| self.now < (*received_at).max(*at) + UNRECEIVED_TICKS;
        let new = self.snapshot_store.take_shortage().map(|shortage| (self.now, shortage));
        *unreceived = new.or(unreceived.take().filter(is_recent));
        self.plan_cleaning()?;
        self.start_reading();
        let names = self.snapshot_store.segments.take_unused();
        if names.is_empty() {
            return Ok(());
        }
        let store = self.snapshot_store.clone();
        self.remove_files(RemovalJob { store, names, named: mvcc::SegmentFiles::new() })
    }

    /// Schedules all segments for verification when one is damaged, because others may be too.
    /// Otherwise a backup or a transfer would fail once for each damaged segment.
    pub(super) fn suspect_others(&mut self) {
        if self.upkeep.suspect.is_empty() {
            let segments = self.state_machine.view_now().segments();
            self.upkeep.suspect = segments.iter().map(|segment| segment.checksum()).collect();
        }
    }

    /// Starts the job that warms or verifies a segment, if one is due.
    fn start_reading(&mut self) {
        if !self.upkeep.reading.may_begin(self.now) || self.lacks_first_save() {
            return;
        }
        let job = self.reread().or_else(|| self.check_places());
        let job = job.or_else(|| self.warm()).or_else(|| self.verify());
        if let Some(job) = job {
            self.upkeep.reading = BackgroundJob::UnderWay;
            self.out.jobs.push(job);
        }
    }

    /// Verifies a damaged segment: more of it may be lost, or the failure may have passed.
    fn reread(&mut self) -> Option<Job> {
        if self.repair.lost_len == 0 || self.now < self.upkeep.reread_from {
            return None;
        }
        self.upkeep.reread_from = self.now + REREAD_TICKS;
        let damaged = self.damaged_segments();
        Some(Job::Verification(in_turn(&damaged, self.now / REREAD_TICKS)?.clone()))
    }

    /// Looks for files that were deleted. Reads cannot notice that, because the files are open.
    fn check_places(&mut self) -> Option<Job> {
        let segments = self.state_machine.view_now().segments();
        if segments.is_empty() || self.now < self.upkeep.place_from {
            return None;
        }
        self.upkeep.place_from = self.now + PLACE_TICKS;
        let store = self.snapshot_store.clone();
        Some(Job::Places(segments.to_vec(), store, self.snapshots.durable_index()))
    }

    fn warm(&mut self) -> Option<Job> {
        let (budget, store) = (self.budget(), self.state_machine.store());
        let used = store.footprint().index_bytes + store.footprint().value_bytes;
        let room = (budget - budget / UNWARMED_DIVISOR).saturating_sub(used);
        let rest = self.upkeep.warming.take();
        if let Some(rest) = rest.filter(|rest| room > 0 && rest.is_for(store.now())) {
            return Some(Job::Warming(rest));
        }
        let segments = store.now().segments();
        let at = self.upkeep.unwarmed.min(segments.len()).checked_sub(1).filter(|_| room > 0);
        self.upkeep.unwarmed = at.unwrap_or(0);
        let segment = segments[at?].clone();
        Some(Job::Warming(Box::new(Warming::new(store.view(), segment, room))))
    }

    fn verify(&mut self) -> Option<Job> {
        let segments = self.state_machine.view_now().segments();
        while let Some(checksum) = self.upkeep.suspect.pop() {
            if let Some(segment) = segments.iter().find(|segment| segment.checksum() == checksum) {
                return Some(Job::Verification(segment.clone()));
            }
        }
        let (next, begun) = self.upkeep.verified;
        let pause = self.options.storage.verify_ticks.checked_div(segments.len() as u64)?;
        if self.now < begun.saturating_add(pause) {
            return None;
        }
        self.upkeep.verified = (next + 1, self.now);
        Some(Job::Verification(in_turn(segments, next)?.clone()))
    }
}

/// Returns the item whose turn it is.
pub(super) fn in_turn<T>(items: &[T], turn: u64) -> Option<&T> {
    items.get(usize::try_from(turn.checked_rem(items.len() as u64)?).ok()?)
}
