//! Starts the jobs that write checkpoints and files of the log, and deletes what they replace.

use mvcc::SegmentFiles;
use raft::{Index, Input};

use super::checkpoints::{EndedSave, Facts, Kept, Reason};
use super::space::Demand;
use super::{Context, Layout, Storage, damaged_segments};
use crate::fault::Fault;
use crate::job::{BackgroundJob, Job, RemovalJob};
use crate::options::SEGMENT_BYTES_MAX;
use crate::segment_files::files_of;
use crate::snapshot_file::{SnapshotJob, SnapshotOutcome, Written, name_of};
use crate::status::Shortage;

/// The time until the next attempt after the disk was full, in ticks.
const RETRY_TICKS: u64 = 20;
/// The number of snapshot files that are kept, with the log since the oldest one. If the newest is
/// damaged, the member starts from the one before. While the disk is full, only one is kept.
const KEPT: usize = 2;
/// Segments are merged into about this many files, until these have the largest size.
const FULL_FILES_MAX: u64 = 128;
/// A member that is about to be fed first saves its versions if they fill this fraction of a
/// segment. Fewer are sent again sooner than they are saved.
const RESENT_DIVISOR: u64 = 64;

impl Storage {
    /// Starts the job that prepares the next file of the log, if that is due.
    pub(crate) fn prepare_log(&mut self, cx: &mut Context<'_>) {
        // Small entries on large sectors must not make the log many times as large.
        self.checkpoints.on_logged(cx.journal.take_padding_bytes());
        if self.preparing.may_begin(cx.now)
            && let Some(preparation) = cx.journal.prepare_next()
        {
            self.preparing = BackgroundJob::UnderWay;
            cx.jobs.push(Job::Segment(preparation));
        }
    }

    pub(crate) fn on_log_prepared(
        &mut self,
        cx: &mut Context<'_>,
        made: Result<wal::Spare, Fault>,
    ) -> Result<(), Fault> {
        match made {
            Ok(spare) => {
                self.preparing = BackgroundJob::READY;
                cx.journal.adopt(spare);
                self.space.on_log_file(None, cx.journal);
                Ok(())
            }
            Err(fault) if may_retry(cx, &fault) => {
                self.preparing = BackgroundJob::Idle { from: cx.now + RETRY_TICKS };
                self.space.on_log_file(Some(Shortage::of(&fault)), cx.journal);
                self.free_space(cx)
            }
            Err(fault) => Err(fault),
        }
    }

    /// Gives the store the result of the last save, unless it is lent. Returns whether its
    /// segments may have changed.
    pub(crate) fn end_save(&mut self, cx: &mut Context<'_>) -> bool {
        let ended = if cx.is_lent { None } else { self.checkpoints.take_ended_save() };
        let Some(EndedSave(saved)) = ended else { return false };
        let layout = self.layout(cx.state.store());
        if layout == Layout::Converting {
            self.on_loaded();
        }
        let damaged = damaged_segments(cx.state);
        cx.state.end_save(saved.as_deref());
        self.repair.note_replaced(&damaged, cx.state.view_now(), &self.files.segments);
        cx.jobs.extend(saved.map(|saved| Job::Discard(saved)));
        self.update_stock(cx.state);
        layout != Layout::Snapshots
    }

    /// Begins the next checkpoint if it is due, unless the store is lent.
    pub(crate) fn start_checkpoint(&mut self, cx: &mut Context<'_>) {
        let facts = self.facts(cx);
        if cx.is_lent || self.checkpoints.due(&facts, cx.options).is_none() {
            return;
        }
        let Some(meta) = cx.core.snapshot_meta(cx.applied.index) else { return };
        assert!(meta.id == cx.applied, "a snapshot at {} of {}", meta.id, cx.applied);
        let save = (facts.layout != Layout::Snapshots).then(|| {
            let segment_bytes = full_segment_bytes(cx);
            let mut save = cx.state.begin_save(segment_bytes);
            if facts.has_failed {
                save.skip_cleaning();
            } else if let Some(checksum) = self.segment_to_salvage(cx) {
                save.salvage(checksum);
            }
            (save, self.files.segments.writer())
        });
        let (disk, dir) = (self.files.disk.clone(), self.files.dir.clone());
        let job = SnapshotJob::new(disk, dir, self.files.head(meta), cx.state.snapshot(), save);
        self.checkpoints.on_begun();
        self.space.on_checkpoint_begun();
        cx.jobs.push(Job::Snapshot(Box::new(job)));
    }

    fn facts(&self, cx: &Context<'_>) -> Facts {
        let (store, file) = (cx.state.store(), cx.state.follow().file());
        let sizes = store.now().sizes();
        Facts {
            now: cx.now,
            applied: cx.applied.index,
            layout: self.layout(store),
            has_failed: self.space.has_checkpoint_failed(),
            is_space_tight: self.space.is_tight(),
            is_short_of_space: self.space.is_short(cx.journal),
            needs_memory: self.unsaved(cx.state, cx.applied, cx.options).percent()
                >= if self.cache.short_ticks() == 0 { 50 } else { 10 },
            stored: (sizes.live_bytes + sizes.past_bytes) as u64,
            unsaved: store.footprint().unsaved_bytes,
            pieces: (file.unsaved_bytes(), file.save_bytes(cx.options.storage.segment_bytes)),
        }
    }

    /// Finds out whether a checkpoint is worth writing although the log has not grown.
    pub(super) fn plan_cleaning(&mut self, cx: &mut Context<'_>) -> Result<(), Fault> {
        if self.checkpoints.is_saving() || cx.is_lent {
            return Ok(());
        }
        let (store, full) = (cx.state.store(), full_segment_bytes(cx));
        let has_applied = self.checkpoints.newest() < cx.applied.index;
        let checkpoints = &self.checkpoints;
        self.repair.forget_spoiled(|it| checkpoints.segments().any(|named| named.contains_key(it)));
        let sizes = (full, store.footprint().segment_bytes);
        let is_oldest_costly = checkpoints.is_oldest_costly(sizes, |it| self.repair.is_spoiled(it));
        // Halfway through a compaction, a segment would be written again that is about to die.
        let is_wasteful = !cx.state.is_compacting() && store.is_cleaning_due(full);
        let newest = checkpoints.segments().next_back().map_or(0, SegmentFiles::len);
        let has_dropped_pieces = cx.state.segments().count() < newest;
        let reason = if self.is_transfer_waiting(cx) {
            Some(Reason::Transfer)
        } else if is_wasteful || has_dropped_pieces || (is_oldest_costly && has_applied) {
            Some(Reason::Cleaning)
        } else {
            self.segment_to_salvage(cx).map(|_| Reason::Damage)
        };
        self.checkpoints.plan(reason);
        if is_oldest_costly && !has_applied { self.remove_oldest(cx, 1) } else { Ok(()) }
    }

    /// Returns a segment that would keep this member from starting, if nothing can bring back its
    /// lost values: there is no peer, and no checkpoint from which the log would write it again.
    fn segment_to_salvage(&self, cx: &Context<'_>) -> Option<u64> {
        if 1 < cx.core.membership().members().len() || cx.state.is_compacting() {
            return None;
        }
        let oldest = self.checkpoints.segments().next()?;
        cx.state.store().ruined().find(|checksum| oldest.contains_key(checksum))
    }

    /// Returns whether a snapshot from the leader waits for a checkpoint. Lets it begin otherwise.
    fn is_transfer_waiting(&self, cx: &Context<'_>) -> bool {
        if !self.files.is_save_wanted() {
            return false;
        }
        let unsaved = cx.state.store().footprint().unsaved_bytes;
        let is_due = cx.options.storage.segment_bytes / RESENT_DIVISOR < unsaved
            && self.space.shortage(cx.journal).is_none();
        if !is_due {
            self.files.on_stock_ready();
        }
        is_due
    }

    /// Handles a written checkpoint: the log names it next.
    pub(crate) fn on_written(
        &mut self,
        cx: &mut Context<'_>,
        outcome: SnapshotOutcome,
    ) -> Result<(), Fault> {
        let SnapshotOutcome { meta, written, is_incremental } = outcome;
        self.space.on_checkpoint_ended(None);
        match written {
            Ok(Written { bytes, saved, .. }) => {
                let named = files_of(saved.iter().flat_map(|saved| saved.segments()));
                self.checkpoints.on_ended(saved);
                match self.checkpoints.keep(meta.id.index, bytes, named) {
                    Kept::New => cx.journal.mark(meta),
                    Kept::InPlace => Ok(()),
                    Kept::Outdated(named) => self.removal(meta.id.index, named).run_at_once(),
                }
            }
            // Cleaning has found a record damaged, and will leave it alone until it is repaired.
            // Nobody can repair the pieces from which a first save reads a copy of another cluster.
            Err(Fault::Unreadable(_)) if is_incremental => {
                self.checkpoints.on_failed(cx.now, 0);
                Ok(())
            }
            Err(fault) if may_retry(cx, &fault) => {
                self.checkpoints.on_failed(cx.now, RETRY_TICKS);
                self.space.on_checkpoint_ended(Some(Shortage::of(&fault)));
                if fault.is_full() { cx.journal.give_back() } else { Ok(()) }
            }
            Err(fault) => Err(fault),
        }
    }

    /// Makes a checkpoint the current one, now that the durable log names it: tells the core, and
    /// deletes old files.
    pub(crate) fn on_marked(&mut self, cx: &mut Context<'_>, index: Index) -> Result<(), Fault> {
        let damaged = self.checkpoints.on_marked(index);
        cx.core.feed(Input::Snapshotted(index));
        damaged.map_or(Ok(()), |damaged| self.files.remove(&name_of(damaged)))?;
        self.free_space(cx)
    }

    /// Records up to which index the core does not need the log.
    pub(crate) fn trim_to(&mut self, cx: &mut Context<'_>, index: Index) -> Result<(), Fault> {
        self.checkpoints.trim_to(index);
        self.trim_log(cx)
    }

    /// Compares the free space with what checkpoints need, if a measurement is due.
    pub(crate) fn measure_space(&mut self, cx: &mut Context<'_>) -> Result<(), Fault> {
        let store = cx.state.store();
        let demand = Demand {
            log_file: cx.options.segment_bytes,
            full_segment: full_segment_bytes(cx),
            saved: store.footprint().segment_bytes,
            unsaved: store.footprint().unsaved_bytes,
        };
        if self.layout(store) != Layout::Segments || !self.space.take_measurement(cx.now, demand) {
            return Ok(());
        }
        let (dir, lacked) = (&self.files.dir, self.space.lacks_reserve());
        let free = self.files.disk.free_bytes(dir).unwrap_or(u64::MAX);
        self.space.on_measured(dir, free, demand, cx.journal);
        if !self.space.lacks_reserve() {
            return Ok(());
        }
        if !lacked {
            self.free_space(cx)?;
        }
        cx.journal
            .give_back()
            .or_else(|fault| if fault.is_temporary() { Ok(()) } else { Err(fault) })
    }

    fn free_space(&mut self, cx: &mut Context<'_>) -> Result<(), Fault> {
        self.remove_oldest(cx, KEPT)?;
        self.trim_log(cx)
    }

    /// Drops the part of the log that is needed neither by the core nor for a start from the oldest
    /// checkpoint. While the disk is full, keeps only the log after the newest one, so that members
    /// that lag behind get a snapshot.
    fn trim_log(&self, cx: &mut Context<'_>) -> Result<(), Fault> {
        if self.space.is_short(cx.journal) {
            return cx.journal.trim_now(self.checkpoints.durable_index());
        }
        cx.journal.trim(self.checkpoints.unneeded_log(cx.core.status().evicted.index))
    }

    /// Deletes the oldest checkpoints if there are more than should be kept.
    fn remove_oldest(&mut self, cx: &mut Context<'_>, kept: usize) -> Result<(), Fault> {
        let kept = if self.space.is_short(cx.journal) { 1 } else { kept };
        while let Some((oldest, named)) = self.checkpoints.pop_oldest(kept) {
            self.remove_files(cx, self.removal(oldest, named))?;
        }
        Ok(())
    }

    fn removal(&self, index: Index, named: SegmentFiles) -> RemovalJob {
        RemovalJob { store: self.files.clone(), names: vec![name_of(index)], named }
    }

    /// Deletes files in the background, or at once if the log needs their space.
    pub(super) fn remove_files(&self, cx: &mut Context<'_>, job: RemovalJob) -> Result<(), Fault> {
        if self.space.is_short(cx.journal) {
            return job.run_at_once();
        }
        cx.jobs.push(Job::Removal(job));
        Ok(())
    }
}

/// Returns the size of a full segment. With a small budget it grows with the store, because each
/// file stays open.
fn full_segment_bytes(cx: &Context<'_>) -> u64 {
    let share = cx.state.store().footprint().segment_bytes / FULL_FILES_MAX;
    cx.options.storage.segment_bytes.max(share.min(SEGMENT_BYTES_MAX))
}

/// Returns whether the member continues after a job has failed with this fault. If its files were
/// deleted, a single member has the only copy of the data, which a client can still save.
fn may_retry(cx: &Context<'_>, fault: &Fault) -> bool {
    fault.is_temporary() || (fault.is_missing() && cx.core.membership().members().len() == 1)
}
