//! Decides when snapshots are written, which files are kept, and which peers get one.

use bytes::Bytes;
use raft::{Entry, Index, Input, Message, Snapshot, SnapshotMeta, SnapshotRequest};

use super::Replica;
use crate::fault::Fault;
use crate::job::{Finished, Job};
use crate::snapshot_file::{FileKind, Head, SnapshotJob, SnapshotOutcome, name_of};
use crate::snapshot_store::Received;
use crate::status::{Resource, Shortage};

/// The time until the next attempt after the disk was full, in ticks.
const RETRY_TICKS: u64 = 20;
/// The number of snapshot files that are kept, with the log since the oldest one. If the newest is
/// damaged, the member starts from the one before. While the disk is full, only one is kept.
const KEPT: usize = 2;

/// The snapshots of this member.
#[derive(Debug)]
pub(super) struct Snapshots {
    /// The newest snapshot that the durable log names, and the size of its file in bytes.
    durable: (SnapshotMeta, u64),
    /// Snapshots on the disk that the durable log does not name yet, with their sizes in bytes.
    unmarked: Vec<(Index, u64)>,
    /// The undamaged files that the durable log names or has named, the oldest first.
    files: Vec<Index>,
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
    /// Snapshots from the leader that have arrived and were passed to the core.
    incoming: Vec<Received>,
    /// The size of the entries applied since the newest snapshot was begun, in bytes.
    log_bytes: u64,
    /// The value of `log_bytes` when the current snapshot was begun, in case that fails.
    begun_bytes: u64,
}

/// Whether a job of one kind is running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BackgroundJob {
    /// None is running, and none may start before this tick.
    Idle {
        from: u64,
    },
    UnderWay,
}

impl BackgroundJob {
    const READY: BackgroundJob = BackgroundJob::Idle { from: 0 };

    fn may_begin(self, now: u64) -> bool {
        match self {
            BackgroundJob::Idle { from } => from <= now,
            BackgroundJob::UnderWay => false,
        }
    }
}

impl Snapshots {
    /// Returns the snapshots of a member that starts: the one that it has loaded, all undamaged
    /// files up to that, and the size of the log after it.
    pub(super) fn new(
        durable: SnapshotMeta,
        bytes: u64,
        files: Vec<Index>,
        log_bytes: u64,
    ) -> Snapshots {
        Snapshots {
            durable: (durable, bytes),
            unmarked: Vec::new(),
            files,
            damaged: None,
            trimmable: Index::ZERO,
            job: BackgroundJob::READY,
            segment: BackgroundJob::READY,
            hash: BackgroundJob::READY,
            shortages: [None, None],
            incoming: Vec::new(),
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

    /// Takes the snapshot that was received in this file.
    pub(super) fn take_incoming(&mut self, file: &[u8]) -> Option<Received> {
        let at = self.incoming.iter().position(|snapshot| snapshot.file.as_bytes() == file)?;
        Some(self.incoming.swap_remove(at))
    }

    /// Records that a snapshot from the leader was installed.
    pub(super) fn on_installed(&mut self, index: Index, bytes: u64) {
        self.unmarked.push((index, bytes));
        self.log_bytes = 0;
    }
}

impl Replica {
    // === Space ===

    /// Returns the most urgent resource that this member lacks to write its files.
    pub(super) fn shortage(&self) -> Option<&Shortage> {
        let [snapshot, segment] = &self.snapshots.shortages;
        self.journal.shortage().or(segment.as_ref()).or(snapshot.as_ref())
    }

    /// Returns whether the disk has no space for the log, in this segment or for the next one.
    pub(super) fn is_log_short_of_space(&self) -> bool {
        let [_, segment] = &self.snapshots.shortages;
        let shortages = self.journal.shortage().into_iter().chain(segment);
        shortages.into_iter().any(|shortage| shortage.of == Resource::Space)
    }

    /// Drops the part of the log that is needed neither by the core nor for a start from the oldest
    /// snapshot. While the disk is full, keeps only the log after the newest snapshot, so that
    /// members that lag behind get a snapshot.
    pub(super) fn trim_log(&mut self) -> Result<(), Fault> {
        if self.is_log_short_of_space() {
            return self.journal.trim_now(self.snapshots.durable_index());
        }
        let oldest = self.snapshots.files.first().copied().unwrap_or(Index::ZERO);
        self.journal.trim(self.snapshots.trimmable.min(oldest))
    }

    // === Making them ===

    /// Starts the background jobs that are due.
    pub(super) fn start_jobs(&mut self) {
        if self.snapshots.segment.may_begin(self.now)
            && let Some(preparation) = self.journal.prepare_next()
        {
            self.snapshots.segment = BackgroundJob::UnderWay;
            self.out.jobs.push(Job::Segment(preparation));
        }
        if self.snapshots.hash.may_begin(self.now)
            && let Some(hash) = self.state_machine.view_now().unhashed_compaction()
        {
            self.snapshots.hash = BackgroundJob::UnderWay;
            self.out.jobs.push(Job::Hash(hash.clone()));
        }
        if self.is_snapshot_due()
            && let Some(meta) = self.core.snapshot_meta(self.applied.index)
        {
            assert!(meta.id == self.applied, "a snapshot at {} of {}", meta.id, self.applied);
            let (disk, dir) = (self.snapshot_store.disk.clone(), self.snapshot_store.dir.clone());
            let cluster_id = self.identity.cluster_id;
            let head = Head { cluster_id, member_id: self.id.0, meta };
            let job = SnapshotJob::new(disk, dir, head, self.state_machine.snapshot());
            self.snapshots.job = BackgroundJob::UnderWay;
            self.snapshots.begun_bytes = std::mem::take(&mut self.snapshots.log_bytes);
            self.out.jobs.push(Job::Snapshot(Box::new(job)));
        }
    }

    fn is_snapshot_due(&self) -> bool {
        let snapshots = &self.snapshots;
        // One at a time, so that the log names each snapshot before the next is begun.
        if !snapshots.job.may_begin(self.now) || !snapshots.unmarked.is_empty() {
            return false;
        }
        if self.applied.index <= snapshots.newest() {
            return false;
        }
        if snapshots.damaged.is_some_and(|damaged| damaged <= self.applied.index) {
            return true;
        }
        if self.is_log_short_of_space() {
            // A snapshot that is smaller than the log before it frees space.
            let snapshot_bytes = self.state_machine.view_now().sizes();
            let snapshot_bytes = (snapshot_bytes.live_bytes + snapshot_bytes.past_bytes) as u64;
            return (self.options.segment_bytes / 2).max(2 * snapshot_bytes) <= snapshots.log_bytes;
        }
        let half_state = snapshots.durable_bytes() / 2;
        let limit = self.options.snapshot_log_bytes_min.max(half_state);
        limit <= snapshots.log_bytes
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
                self.has_yielded_leadership = false;
            }
            Err(fault) if fault.is_temporary() => {
                self.snapshots.segment = BackgroundJob::Idle { from: self.now + RETRY_TICKS };
                self.snapshots.shortages[1] = Some(Shortage::of(&fault));
                self.remove_oldest()?;
                self.trim_log()?;
            }
            Err(fault) => return Err(fault),
        }
        Ok(())
    }

    /// Handles a written snapshot: the log names it next.
    fn on_written(&mut self, outcome: SnapshotOutcome) -> Result<(), Fault> {
        self.snapshots.job = BackgroundJob::READY;
        let SnapshotOutcome { meta, bytes } = outcome;
        let index = meta.id.index;
        self.snapshots.shortages[0] = None;
        match bytes {
            Ok(_) if index <= self.snapshots.newest() => {
                // A newer snapshot from the leader was installed meanwhile.
                self.snapshot_store.remove(&name_of(index))?;
            }
            Ok(bytes) => {
                self.snapshots.unmarked.push((index, bytes));
                self.journal.mark(meta)?;
            }
            Err(fault) if fault.is_temporary() => {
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
        self.remove_oldest()?;
        Ok(())
    }

    /// Deletes the oldest snapshot files if there are more than should be kept.
    fn remove_oldest(&mut self) -> Result<(), Fault> {
        let kept = if self.is_log_short_of_space() { 1 } else { KEPT };
        while kept < self.snapshots.files.len() {
            let oldest = name_of(self.snapshots.files.remove(0));
            if self.is_log_short_of_space() {
                self.snapshot_store.remove(&oldest)?;
            } else {
                self.out.jobs.push(Job::Removal(self.snapshot_store.clone(), oldest));
            }
        }
        Ok(())
    }

    // === Giving them to peers ===

    /// Offers the current state to each member that needs a snapshot.
    pub(super) fn on_snapshot_requests(&mut self, requests: Vec<SnapshotRequest>) {
        for SnapshotRequest { to, .. } in requests {
            let Some(meta) = self.core.snapshot_meta(self.applied.index) else {
                self.core.feed(Input::SnapshotFailed { to });
                continue;
            };
            assert!(meta.id == self.applied, "a snapshot at {} of {}", meta.id, self.applied);
            self.snapshot_store.offer(to, meta.clone(), self.state_machine.snapshot());
            let snapshot = Snapshot { meta, data: Bytes::new() };
            self.core.feed(Input::SnapshotReady { to, snapshot });
        }
    }

    // === Taking them from the leader ===

    /// Passes a received snapshot to the core.
    pub(super) fn on_snapshot_received(&mut self, message: Message) {
        let raft::Body::InstallSnapshot { snapshot } = &message.body else {
            self.violations += 1;
            return;
        };
        // If two arrived at about the same time, only the later one is there.
        match self.snapshot_store.take(&snapshot.data) {
            Some(received) => {
                self.snapshots.incoming.push(received);
                if self.reports.rollback.admit(&message) {
                    self.core.feed(Input::Message(message));
                }
            }
            None => {
                self.dropped += 1;
                let name = String::from_utf8_lossy(&snapshot.data).into_owned();
                if FileKind::of(&name) == Some(FileKind::Unfinished) {
                    // If it cannot be removed, the next start removes it.
                    let _left_behind = self.snapshot_store.remove(&name);
                }
            }
        }
    }

    /// Removes received snapshots that the core did not install.
    pub(super) fn discard_incoming(&mut self) -> Result<(), Fault> {
        for snapshot in std::mem::take(&mut self.snapshots.incoming) {
            self.snapshot_store.remove(&snapshot.file)?;
        }
        Ok(())
    }
}
