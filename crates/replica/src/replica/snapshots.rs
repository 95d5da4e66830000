//! Decides when snapshots are written, and which files are kept.

mod cleaning;
mod rest;
mod space;

use std::collections::BTreeMap;

use mvcc::SegmentFiles;
use raft::{Entry, Index, Input, SnapshotMeta};
use store::Saved;

use self::rest::Rest;
use self::space::Room;
use super::Replica;
use crate::fault::Fault;
use crate::job::{Finished, Job, RemovalJob};
use crate::options::{SEGMENT_BYTES_MAX, StorageFormat};
use crate::proposals::spread;
use crate::segment_files::files_of;
use crate::snapshot_file::{Head, SnapshotJob, SnapshotOutcome, Written, name_of};
use crate::status::Shortage;

/// The time until the next attempt after the disk was full, in ticks.
const RETRY_TICKS: u64 = 20;
/// The number of snapshot files that are kept, with the log since the oldest one. If the newest is
/// damaged, the member starts from the one before. While the disk is full, only one is kept.
const KEPT: usize = 2;
/// From this size on, in bytes, the log between two snapshots is up to a quarter shorter by chance,
/// so that members do not write theirs at the same moment.
const STAGGERED_BYTES_MIN: u64 = 1 << 20;
/// Segments are merged into about this many files, until these have the largest size.
const FULL_FILES_MAX: u64 = 128;
/// A leader holds commands back while this many segments of new versions wait for a checkpoint, and
/// at least this number of bytes.
const UNSAVED_SEGMENTS_MAX: u64 = 4;
const UNSAVED_BYTES_MIN: u64 = 64 << 20;
/// The limit while memory is short. With one segment, writes would wait for every checkpoint.
const UNSAVED_SEGMENTS_TIGHT_MAX: u64 = 2;

/// The snapshots of this member.
#[derive(Debug)]
pub(super) struct Snapshots {
    /// The newest snapshot that the durable log names, and the size of its file in bytes.
    durable: (SnapshotMeta, u64),
    /// Snapshots on the disk that the durable log does not name yet, with their sizes in bytes.
    unmarked: Vec<(Index, u64)>,
    /// The undamaged files that the durable log names or has named, the oldest first.
    files: Vec<Index>,
    /// The segments that each of these snapshots names. Holding them keeps their files.
    named: BTreeMap<Index, SegmentFiles>,
    /// The format of new snapshots; `None` until a member that joins gets one from the leader.
    pub(super) format: Option<StorageFormat>,
    /// The result of a save that has ended while the store was lent.
    ended_save: Option<EndedSave>,
    /// Whether the next snapshot is due to free space, to replace a damaged or deleted file, or to
    /// shorten a transfer.
    is_cleaning_due: bool,
    rest: Rest,
    /// The snapshot that the log names, if it was damaged when the member started. The next one
    /// replaces it.
    damaged: Option<Index>,
    /// The last index up to which the core does not need the log.
    trimmable: Index,
    job: BackgroundJob,
    segment: BackgroundJob,
    /// The job that computes the hash of a compaction.
    hash: BackgroundJob,
    /// The resources that were missing for the last snapshot and for the last prepared segment;
    /// `None` if the attempt succeeded.
    shortages: [Option<Shortage>; 2],
    room: Room,
    /// The size of the entries applied since the newest snapshot was begun, in bytes.
    log_bytes: u64,
    /// The value of `log_bytes` when the current snapshot was begun, in case that fails.
    begun_bytes: u64,
}

/// The result of a save; `None` if it has failed.
#[derive(Debug)]
struct EndedSave(Option<Box<Saved>>);

/// Whether a job of one kind is running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BackgroundJob {
    /// None is running, and none may start before this tick.
    Idle {
        from: u64,
    },
    UnderWay,
}

impl BackgroundJob {
    pub(super) const READY: BackgroundJob = BackgroundJob::Idle { from: 0 };

    pub(super) fn may_begin(self, now: u64) -> bool {
        match self {
            BackgroundJob::Idle { from } => from <= now,
            BackgroundJob::UnderWay => false,
        }
    }
}

impl Snapshots {
    /// Returns the snapshots of a member that starts: the one that it has loaded, all undamaged
    /// files up to that with their segments, and the size of the log after it.
    pub(super) fn new(
        durable: SnapshotMeta,
        bytes: u64,
        named: BTreeMap<Index, SegmentFiles>,
        format: Option<StorageFormat>,
        log_bytes: u64,
    ) -> Snapshots {
        Snapshots {
            durable: (durable, bytes),
            unmarked: Vec::new(),
            files: named.keys().copied().collect(),
            named,
            format,
            ended_save: None,
            is_cleaning_due: false,
            rest: Rest::default(),
            damaged: None,
            trimmable: Index::ZERO,
            job: BackgroundJob::READY,
            segment: BackgroundJob::READY,
            hash: BackgroundJob::READY,
            shortages: [None, None],
            room: Room::default(),
            log_bytes,
            begun_bytes: 0,
        }
    }

    /// Sets the damaged snapshot that the log names, so that a new one is written at once.
    pub(super) fn replacing(mut self, damaged: Option<Index>) -> Snapshots {
        self.damaged = damaged;
        self
    }

    pub(super) fn durable_index(&self) -> Index {
        self.durable.0.id.index
    }

    /// Records up to which index the core does not need the log.
    pub(super) fn trim_to(&mut self, index: Index) {
        self.trimmable = index;
    }

    pub(super) fn durable_bytes(&self) -> u64 {
        self.durable.1
    }

    pub(super) fn is_under_way(&self) -> bool {
        self.job == BackgroundJob::UnderWay
    }

    pub(super) fn log_bytes(&self) -> u64 {
        self.log_bytes
    }

    pub(super) fn on_applied(&mut self, entry: &Entry) {
        self.log_bytes += entry.size() as u64;
    }

    /// Returns the index of the newest snapshot on the disk, whether the log names it or not.
    fn newest(&self) -> Index {
        self.unmarked.last().map_or(self.durable_index(), |(index, _)| *index)
    }

    /// Records that a snapshot from the leader was installed.
    pub(super) fn on_installed(&mut self, index: Index, bytes: u64, named: SegmentFiles) {
        self.unmarked.push((index, bytes));
        self.named.insert(index, named);
        // A snapshot that had no space is no longer due, so nothing else would end its shortage.
        (self.log_bytes, self.shortages[0]) = (0, None);
    }
}

impl Replica {
    /// Starts the background jobs that are due.
    pub(super) fn start_jobs(&mut self) {
        // Small entries on large sectors must not make the log many times as large.
        self.snapshots.log_bytes += self.journal.take_padding_bytes();
        if self.snapshots.segment.may_begin(self.now)
            && let Some(preparation) = self.journal.prepare_next()
        {
            self.snapshots.segment = BackgroundJob::UnderWay;
            self.out.jobs.push(Job::Segment(preparation));
        }
        let compaction = || self.state_machine.view_now().unhashed_compaction().cloned();
        if self.snapshots.hash.may_begin(self.now)
            && let Some(job) = self.checks.take_job().or_else(|| compaction().map(Job::Hash))
        {
            self.snapshots.hash = BackgroundJob::UnderWay;
            self.out.jobs.push(job);
        }
        self.start_snapshot();
    }

    /// Gives the store the result of the last save, and begins the next snapshot if it is due. Both
    /// wait while a job executes a command.
    pub(super) fn start_snapshot(&mut self) {
        if self.backlog.is_executing() {
            return;
        }
        if let Some(EndedSave(saved)) = self.snapshots.ended_save.take() {
            if self.lacks_first_save() {
                self.upkeep.on_loaded();
            }
            let damaged = self.damaged_segments();
            self.state_machine.end_save(saved.as_deref());
            self.note_replaced(damaged);
            self.out.jobs.extend(saved.map(|saved| Job::Discard(saved)));
            // The published view holds the old segments.
            self.publication.is_stale |= self.has_segments();
            self.on_store_changed();
        }
        if !self.is_snapshot_due() {
            return;
        }
        let Some(meta) = self.core.snapshot_meta(self.applied.index) else { return };
        assert!(meta.id == self.applied, "a snapshot at {} of {}", meta.id, self.applied);
        let save = self.has_segments().then(|| {
            let segment_bytes = self.file_bytes();
            let mut save = self.state_machine.begin_save(segment_bytes);
            if self.snapshots.shortages[0].is_some() {
                save.skip_cleaning();
            } else if let Some(checksum) = self.segment_to_salvage() {
                save.salvage(checksum);
            }
            (save, self.snapshot_store.segments.writer())
        });
        let (disk, dir) = (self.snapshot_store.disk.clone(), self.snapshot_store.dir.clone());
        let head = Head { cluster_id: self.identity.cluster_id, member_id: self.id.0, meta };
        let job = SnapshotJob::new(disk, dir, head, self.state_machine.snapshot(), save);
        self.snapshots.job = BackgroundJob::UnderWay;
        (self.snapshots.is_cleaning_due, self.snapshots.room.is_tight) = (false, false);
        self.snapshots.rest.on_begun(self.now);
        self.snapshots.begun_bytes = std::mem::take(&mut self.snapshots.log_bytes);
        self.out.jobs.push(Job::Snapshot(Box::new(job)));
    }

    /// Returns the size of a full segment. With a small budget it grows with the store, because
    /// each file stays open.
    fn file_bytes(&self) -> u64 {
        let share = self.state_machine.store().footprint().segment_bytes / FULL_FILES_MAX;
        self.options.storage.segment_bytes.max(share.min(SEGMENT_BYTES_MAX))
    }

    pub(super) fn has_segments(&self) -> bool {
        self.snapshots.format == Some(StorageFormat::Segments)
    }

    /// Returns whether the store should have segments of its own and has none yet, after a switch
    /// of the format or a copy of another cluster. Also true while the store is lent.
    pub(super) fn lacks_first_save(&self) -> bool {
        self.has_segments() && self.state_machine.store().saved_upto().is_none()
    }

    fn is_snapshot_due(&self) -> bool {
        let snapshots = &self.snapshots;
        // One at a time, so that the log names each snapshot before the next is begun.
        if !snapshots.job.may_begin(self.now) || !snapshots.unmarked.is_empty() {
            return false;
        }
        if snapshots.damaged.is_some_and(|damaged| self.applied.index < damaged) {
            return false;
        }
        let store = self.state_machine.store();
        // Only another attempt ends the shortage, and a snapshot that began early is not due again.
        let is_retried = snapshots.shortages[0].is_some() && !self.is_short_of_space();
        if (self.lacks_first_save() || snapshots.is_cleaning_due || is_retried)
            && Index::ZERO < self.applied.index
        {
            // If nothing was applied, the newest snapshot is replaced by an equivalent one.
            return true;
        }
        if self.applied.index <= snapshots.newest() {
            return false;
        }
        if snapshots.damaged.is_some() || snapshots.room.is_tight {
            return true;
        }
        let unsaved = store.footprint().unsaved_bytes;
        if self.is_short_of_space() {
            // A snapshot that is smaller than the log before it frees space.
            let sizes = store.now().sizes();
            let all = (sizes.live_bytes + sizes.past_bytes) as u64;
            let bytes = if self.has_segments() { all.min(unsaved / 4) } else { all };
            return (self.options.segment_bytes / 2).max(2 * bytes) <= snapshots.log_bytes;
        }
        // The file is written whole each time, so it must be small against the work between two.
        let file_bytes = snapshots.durable_bytes();
        let least = if self.has_segments() { 2 * file_bytes } else { file_bytes / 2 };
        let limit = |bytes: u64| self.stagger(bytes.max(least));
        let (file, segment_bytes) =
            (self.state_machine.follow().file(), self.options.storage.segment_bytes);
        limit(self.options.snapshot_log_bytes_min) <= snapshots.log_bytes
            || limit(segment_bytes) <= unsaved
            || (self.has_segments()
                && limit(file.save_bytes(segment_bytes)) <= file.unsaved_bytes())
    }

    fn stagger(&self, bytes: u64) -> u64 {
        if bytes < STAGGERED_BYTES_MIN {
            return bytes;
        }
        bytes - spread(self.options.core.seed ^ self.snapshots.newest().0) % (bytes / 4)
    }

    /// Returns whether so many new versions wait for the running checkpoint that no more should
    /// come. They cannot be evicted.
    pub(super) fn is_checkpoint_late(&self) -> bool {
        let (store, file) = (self.state_machine.store(), self.state_machine.follow().file());
        if !self.snapshots.is_under_way() || store.saved_upto().is_none() {
            return false;
        }
        // A save of pieces may be large, and as many again may come meanwhile.
        let pieces = file.unsaved_bytes().saturating_sub(file.save_bytes(0));
        let unsaved = store.footprint().unsaved_bytes + pieces;
        let segment_bytes = self.options.storage.segment_bytes;
        let bytes_max = UNSAVED_SEGMENTS_MAX.saturating_mul(segment_bytes).max(UNSAVED_BYTES_MIN);
        let tight_max = UNSAVED_SEGMENTS_TIGHT_MAX.saturating_mul(segment_bytes);
        bytes_max <= unsaved || (tight_max <= unsaved && self.is_short_of_memory())
    }

    /// Handles the end of a job.
    pub(super) fn on_finished(&mut self, finished: Finished) {
        let fault = match finished {
            Finished::Segment(made) => self.on_segment(made),
            Finished::Snapshot(outcome) => self.on_written(outcome),
            Finished::Execution(outcome) => self.on_execution(outcome),
            Finished::Hash => {
                self.snapshots.hash = BackgroundJob::READY;
                Ok(())
            }
            Finished::Check(at, hash) => {
                self.snapshots.hash = BackgroundJob::READY;
                self.on_hashed(at, hash);
                Ok(())
            }
            Finished::Verification => {
                self.upkeep.on_verified();
                Ok(())
            }
            Finished::Places { is_checkpoint_missing } => {
                self.snapshots.is_cleaning_due |= is_checkpoint_missing;
                self.upkeep.on_verified();
                Ok(())
            }
            Finished::Warming(rest) => {
                self.upkeep.on_warmed(rest);
                Ok(())
            }
            Finished::Records(to, records) => {
                self.on_records_read(to, records);
                Ok(())
            }
            Finished::Discard => Ok(()),
            Finished::Removal(removed) => removed,
        };
        if let Err(fault) = fault {
            self.run_state.record_fault(fault);
        }
    }

    fn on_segment(&mut self, made: Result<wal::Spare, Fault>) -> Result<(), Fault> {
        self.snapshots.segment = BackgroundJob::READY;
        self.snapshots.shortages[1] = None;
        match made {
            Ok(spare) => {
                self.journal.adopt(spare);
                self.has_yielded_leadership &= self.is_short_of_space();
            }
            Err(fault) if self.may_retry(&fault) => {
                self.snapshots.segment = BackgroundJob::Idle { from: self.now + RETRY_TICKS };
                self.snapshots.shortages[1] = Some(Shortage::of(&fault));
                self.remove_oldest(KEPT)?;
                self.trim_log()?;
            }
            Err(fault) => return Err(fault),
        }
        Ok(())
    }

    /// Handles a written snapshot: the log names it next.
    fn on_written(&mut self, outcome: SnapshotOutcome) -> Result<(), Fault> {
        self.snapshots.job = BackgroundJob::READY;
        self.snapshots.rest.on_ended(self.now);
        let SnapshotOutcome { meta, written, is_incremental } = outcome;
        self.snapshots.shortages[0] = None;
        self.snapshots.ended_save = Some(EndedSave(None));
        match written {
            Ok(Written { bytes, saved, .. }) => {
                let named = files_of(saved.iter().flat_map(|saved| saved.segments()));
                self.snapshots.ended_save = Some(EndedSave(saved));
                self.keep_written(meta, bytes, named)?;
            }
            // Cleaning has found a record damaged, and will leave it alone until it is repaired.
            // Nobody can repair the pieces from which a first save reads a copy of another cluster.
            Err(Fault::Unreadable(_)) if is_incremental => {
                self.snapshots.log_bytes += self.snapshots.begun_bytes;
            }
            Err(fault) if self.may_retry(&fault) => {
                self.snapshots.job = BackgroundJob::Idle { from: self.now + RETRY_TICKS };
                self.snapshots.log_bytes += self.snapshots.begun_bytes;
                self.snapshots.shortages[0] = Some(Shortage::of(&fault));
                if fault.is_full() {
                    self.journal.give_back()?;
                }
            }
            Err(fault) => return Err(fault),
        }
        Ok(())
    }

    fn keep_written(
        &mut self,
        meta: SnapshotMeta,
        bytes: u64,
        named: SegmentFiles,
    ) -> Result<(), Fault> {
        let (index, snapshots) = (meta.id.index, &mut self.snapshots);
        if snapshots.newest() <= index {
            // A start takes the later of two files with one checksum, so the earlier one can go.
            for (checksum, file) in snapshots.named.values_mut().flatten() {
                *file = named.get(checksum).unwrap_or(file).clone();
            }
        }
        if let Some(replaced) = snapshots.named.get_mut(&index) {
            *replaced = named;
            if index == snapshots.durable_index() {
                snapshots.durable.1 = bytes;
            }
            Ok(())
        } else if index <= snapshots.newest() {
            // A newer snapshot from the leader was installed meanwhile.
            self.removal(index, named).run_at_once()
        } else {
            snapshots.unmarked.push((index, bytes));
            snapshots.named.insert(index, named);
            self.journal.mark(meta)
        }
    }

    /// Makes a snapshot the current one, now that the durable log names it: tells the core, and
    /// deletes old files.
    pub(super) fn on_marked(&mut self, meta: &SnapshotMeta) -> Result<(), Fault> {
        let index = meta.id.index;
        assert!(
            self.snapshots.durable_index() < index,
            "the log names a snapshot at {index} after one at {}",
            self.snapshots.durable_index()
        );
        let unmarked = &mut self.snapshots.unmarked;
        let marked: Vec<_> = unmarked.extract_if(.., |(at, _)| *at <= index).collect();
        let (_, bytes) = *marked.last().filter(|(at, _)| *at == index).expect("it was written");
        self.snapshots.durable = (meta.clone(), bytes);
        self.snapshots.files.extend(marked.iter().map(|(at, _)| *at));
        self.core.feed(Input::Snapshotted(index));
        if let Some(damaged) = self.snapshots.damaged.take_if(|damaged| *damaged != index) {
            self.snapshot_store.remove(&name_of(damaged))?;
        }
        self.snapshots.damaged = None;
        self.remove_oldest(KEPT)?;
        self.trim_log()
    }

    /// Deletes the oldest snapshot files if there are more than should be kept.
    fn remove_oldest(&mut self, kept: usize) -> Result<(), Fault> {
        let kept = if self.is_short_of_space() { 1 } else { kept };
        while kept < self.snapshots.files.len() {
            let oldest = self.snapshots.files.remove(0);
            let named = self.snapshots.named.remove(&oldest).unwrap_or_default();
            self.remove_files(self.removal(oldest, named))?;
        }
        Ok(())
    }

    fn removal(&self, index: Index, named: SegmentFiles) -> RemovalJob {
        RemovalJob { store: self.snapshot_store.clone(), names: vec![name_of(index)], named }
    }

    /// Deletes files in the background, or at once if the log needs their space.
    pub(super) fn remove_files(&mut self, job: RemovalJob) -> Result<(), Fault> {
        if self.is_short_of_space() {
            return job.run_at_once();
        }
        self.out.jobs.push(Job::Removal(job));
        Ok(())
    }
}
