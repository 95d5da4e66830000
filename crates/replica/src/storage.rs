//! The member's checkpoints and segments: when they are written, checked, repaired and deleted.
//!
//! | part | owns |
//! | --- | --- |
//! | [`checkpoints`] | the files that exist, and when the next one is due |
//! | [`space`] | what the disk lacks |
//! | [`scrub`] | reading segments, to find damage and to warm values |
//! | [`repair`] | the damage that is known |
//! | [`cache`] | how many values stay in memory |
//!
//! Each part has private fields. [`Storage`] connects them, and is all that the replica sees.

mod cache;
mod checkpoints;
mod repair;
mod saving;
mod scrub;
mod space;

use std::num::NonZeroUsize;
use std::sync::Arc;

use mvcc::{Segment, SegmentFiles, Store, Warming};
use raft::{Entry, EntryId, MemberId, Raft};
use store::StateMachine;

use self::cache::Cache;
pub(crate) use self::checkpoints::Checkpoints;
pub(crate) use self::repair::{Repair, WANTED_MAX};
use self::scrub::Scrub;
pub(crate) use self::scrub::in_turn;
use self::space::Space;
use crate::fault::Fault;
use crate::job::{BackgroundJob, Job, RemovalJob};
use crate::journal::Journal;
use crate::options::{Options, StorageFormat};
use crate::segment_files::files_of;
use crate::snapshot_file::name_of;
use crate::snapshot_store::{OwnSegments, Received, SnapshotStore};

/// How long segments that no checkpoint names are kept for a transfer that may resume, in ticks.
const SPARE_TICKS: u64 = 600;

/// The storage of one member.
#[derive(Debug)]
pub(crate) struct Storage {
    files: SnapshotStore,
    /// The format of new checkpoints; `None` until a member that joins gets one from the leader.
    format: Option<StorageFormat>,
    checkpoints: Checkpoints,
    space: Space,
    scrub: Scrub,
    repair: Repair,
    cache: Cache,
    /// The job that prepares the next file of the log.
    preparing: BackgroundJob,
    /// The last tick at which a snapshot was being received.
    received_at: u64,
}

/// The parts of the replica that the storage works with during one call.
pub(crate) struct Context<'r> {
    pub(crate) options: &'r Options,
    /// The number of ticks since the start.
    pub(crate) now: u64,
    pub(crate) applied: EntryId,
    /// Whether a job has the state machine, so that `state` can only be read.
    pub(crate) is_lent: bool,
    pub(crate) state: &'r mut StateMachine,
    pub(crate) core: &'r mut Raft,
    pub(crate) journal: &'r mut Journal,
    pub(crate) jobs: &'r mut Vec<Job>,
}

/// Where the versions of a store are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Layout {
    /// In memory, and in each checkpoint.
    Snapshots,
    /// The first segments are still to be written, after a switch of the format or a copy of
    /// another cluster. A store that is lent looks like this too.
    Converting,
    /// In segments.
    Segments,
}

/// What waits for a checkpoint, in percent of its limits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unsaved {
    pub(crate) versions: u64,
    pub(crate) log: u64,
}

impl Unsaved {
    pub(crate) fn percent(self) -> u64 {
        self.versions.max(self.log)
    }
}

impl Storage {
    pub(crate) fn new(
        files: SnapshotStore,
        format: Option<StorageFormat>,
        checkpoints: Checkpoints,
        state: &StateMachine,
        seed: u64,
    ) -> Storage {
        let storage = Storage {
            files,
            format,
            checkpoints,
            space: Space::default(),
            scrub: Scrub::new(seed),
            repair: Repair::default(),
            cache: Cache::new(),
            preparing: BackgroundJob::READY,
            received_at: 0,
        };
        storage.update_stock(state);
        storage
    }

    pub(crate) fn files(&self) -> &SnapshotStore {
        &self.files
    }

    pub(crate) fn format(&self) -> Option<StorageFormat> {
        self.format
    }

    pub(crate) fn checkpoints(&self) -> &Checkpoints {
        &self.checkpoints
    }

    pub(crate) fn space(&self) -> &Space {
        &self.space
    }

    pub(crate) fn repair(&self) -> &Repair {
        &self.repair
    }

    pub(crate) fn repair_mut(&mut self) -> &mut Repair {
        &mut self.repair
    }

    pub(crate) fn cache(&self) -> &Cache {
        &self.cache
    }

    pub(crate) fn cache_mut(&mut self) -> &mut Cache {
        &mut self.cache
    }

    pub(crate) fn layout(&self, store: &Store) -> Layout {
        match (self.format, store.saved_upto()) {
            (Some(StorageFormat::Segments), Some(_)) => Layout::Segments,
            (Some(StorageFormat::Segments), None) => Layout::Converting,
            (Some(StorageFormat::Snapshots) | None, _) => Layout::Snapshots,
        }
    }

    pub(crate) fn unsaved(
        &self,
        state: &StateMachine,
        applied: EntryId,
        options: &Options,
    ) -> Unsaved {
        let versions = match self.layout(state.store()) {
            Layout::Snapshots => 0,
            Layout::Converting | Layout::Segments => {
                state.store().footprint().unsaved_bytes + state.follow().file().unsaved_bytes()
            }
        };
        let log = self.checkpoints.replayed_bytes(applied.index);
        Unsaved {
            versions: 100 * versions / options.storage.unsaved_bytes_max,
            log: 100 * log / options.storage.replayed_bytes_max,
        }
    }

    /// Returns whether the next checkpoint only takes time: it waits for no space and no entries.
    pub(crate) fn can_save(&self, journal: &Journal) -> bool {
        self.space.shortage(journal).is_none() && !self.checkpoints.replaces_damaged()
    }

    pub(crate) fn on_applied(&mut self, entry: &Entry) {
        self.checkpoints.on_logged(entry.size() as u64);
    }

    /// Returns whether this leader must be told now that the member is short of space.
    pub(crate) fn must_report(&mut self, journal: &Journal, now: u64, leader: MemberId) -> bool {
        self.space.is_short(journal) && self.space.take_report(now, leader)
    }

    /// Records that the member has tried to give up leadership because its disk is full.
    pub(crate) fn on_yielded(&mut self) {
        self.space.on_yielded();
    }

    /// Does the work of a tick.
    pub(crate) fn on_tick(&mut self, cx: &mut Context<'_>) -> Result<(), Fault> {
        if self.files.is_receiving() {
            self.received_at = cx.now;
        } else if self.received_at + SPARE_TICKS <= cx.now
            || self.space.shortage(cx.journal).is_some()
        {
            self.files.release_spare();
        }
        self.space.note_receiver(cx.now, self.received_at, self.files.take_shortage());
        self.space
            .note_unsaved(self.unsaved(cx.state, cx.applied, cx.options).percent(), cx.journal);
        self.plan_cleaning(cx)?;
        self.start_reading(cx);
        let names = self.files.segments.take_unused();
        if names.is_empty() {
            return Ok(());
        }
        let store = self.files.clone();
        self.remove_files(cx, RemovalJob { store, names, named: SegmentFiles::new() })
    }

    /// Makes a received file one of this member's checkpoints, and its state the current one. It
    /// and the names of its segments are durable before the log names it.
    pub(crate) fn install(
        &mut self,
        cx: &mut Context<'_>,
        received: Received,
    ) -> Result<(), Fault> {
        let (index, SnapshotStore { disk, dir, .. }) = (received.meta.id.index, &self.files);
        disk.rename(&dir.join(&received.file), &dir.join(name_of(index)))?;
        disk.sync_dir(dir)?;

        let damaged = damaged_segments(cx.state);
        let replaced = std::mem::replace(cx.state, received.state_machine);
        cx.jobs.push(Job::Discard(Box::new(replaced)));
        self.repair.note_replaced(&damaged, cx.state.view_now(), &self.files.segments);
        self.checkpoints.on_installed(index, received.bytes, files_of(cx.state.segments()));
        // A checkpoint that had no space is no longer due, so nothing else would end its shortage.
        self.space.on_checkpoint_ended(None);
        self.format.get_or_insert(StorageFormat::of(cx.state.store()));
        self.files.release_spare();
        self.on_loaded();
        self.update_stock(cx.state);
        Ok(())
    }

    /// Records that another store was loaded, whose values may all be cold.
    fn on_loaded(&mut self) {
        self.scrub.warm_again();
        self.space.on_loaded();
    }

    /// Tells the receivers of snapshots what the store has in segments now.
    fn update_stock(&self, state: &StateMachine) {
        // A copy of another cluster may yet be replaced by one with another history.
        let (is_final, store) = (!state.follow().is_active(), state.store());
        let base = store.base().filter(|_| is_final);
        let own = base.map(|base| OwnSegments { base, segments: store.now().segments().to_vec() });
        self.files.set_stock(self.format != Some(StorageFormat::Snapshots), own);
    }

    /// Evicts some values. If no more have to go, adopts some that other threads have allocated.
    pub(crate) fn manage_memory(&mut self, cx: &mut Context<'_>, steps_max: NonZeroUsize) {
        let has_segments = self.layout(cx.state.store()) != Layout::Snapshots;
        let budget = has_segments.then(|| self.budget(cx));
        self.cache.step((!cx.is_lent).then(|| cx.state.store_mut()), budget, steps_max);
        if !cx.is_lent && !self.cache.is_unfinished() && self.scrub.is_warming() {
            self.start_reading(cx);
        }
    }

    fn budget(&self, cx: &Context<'_>) -> usize {
        let is_receiving = self.received_at == cx.now && cx.now > 0;
        self.cache.budget(cx, is_receiving)
    }

    fn start_reading(&mut self, cx: &mut Context<'_>) {
        if self.layout(cx.state.store()) == Layout::Converting {
            return;
        }
        let damaged =
            if self.repair.lost_len() == 0 { None } else { Some(damaged_segments(cx.state)) };
        let checkpoint = (&self.files, self.checkpoints.durable_index());
        let budget = self.budget(cx);
        let job = self.scrub.next_job(cx, damaged, checkpoint, budget);
        cx.jobs.extend(job);
    }

    /// Handles the end of a job that has verified a segment, or the places of the files.
    pub(crate) fn on_verified(&mut self, is_checkpoint_missing: bool) {
        if is_checkpoint_missing {
            self.checkpoints.plan(Some(checkpoints::Reason::FileDeleted));
        }
        self.scrub.on_verified();
    }

    pub(crate) fn on_warmed(&mut self, rest: Option<Box<Warming>>) {
        self.scrub.on_warmed(rest);
    }

    /// Looks for damage. Returns the changes whose records are lost, unless the store is lent.
    pub(crate) fn find_lost(&mut self, cx: &Context<'_>) -> Vec<mvcc::Change> {
        let segments = cx.state.view_now().segments();
        self.repair.set_damage(segments.iter().find_map(|it| self.files.segments.describe(it)));
        if cx.is_lent {
            return Vec::new();
        }
        let lost = cx.state.store().lost();
        if self.repair.lost_len() == 0 && !lost.is_empty() {
            self.scrub.suspect(segments);
        }
        self.repair.set_lost_len(lost.len());
        lost
    }
}

/// Returns the store's segments that are known to be damaged.
fn damaged_segments(state: &StateMachine) -> Vec<Arc<Segment>> {
    let segments = state.view_now().segments().iter();
    segments.filter(|segment| segment.finding().is_some()).cloned().collect()
}
