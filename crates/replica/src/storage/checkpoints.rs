//! The checkpoints that exist, and the one that is being written. It does no I/O.

mod schedule;

use std::collections::BTreeMap;

use mvcc::SegmentFiles;
use raft::Index;
use store::Saved;

pub(super) use self::schedule::{Facts, Reason};
use crate::job::BackgroundJob;

/// Segments that only the oldest checkpoint names may always have this size in bytes, or that of a
/// full segment if that is less.
const SPARED_BYTES_MIN: u64 = 1 << 20;

/// Memory of an entry beyond its size in the log, in bytes.
const ENTRY_BYTES: u64 = 96;

/// The checkpoints of this member.
#[derive(Debug)]
pub(crate) struct Checkpoints {
    /// The newest one that the durable log names, and the size of its file in bytes.
    durable: (Index, u64),
    /// Those on the disk that the durable log does not name yet, with their sizes in bytes.
    unmarked: Vec<(Index, u64)>,
    /// The undamaged files that the durable log names or has named, the oldest first.
    files: Vec<Index>,
    /// The segments that each of these names. Holding them keeps their files.
    named: BTreeMap<Index, SegmentFiles>,
    /// The one that the log names, if it was damaged at the start. The next one replaces it.
    damaged: Option<Index>,
    job: BackgroundJob,
    /// The result of a save that has ended while the store was lent.
    ended_save: Option<EndedSave>,
    /// Why the next one is due although the log has not grown.
    planned: Option<Reason>,
    /// The last index up to which the core does not need the log.
    trimmable: Index,
    /// The size of the entries applied since the newest one was begun, in bytes.
    log_bytes: u64,
    /// The value of `log_bytes` when the current one was begun, in case that fails.
    begun_bytes: u64,
}

/// The result of a save; `None` if it has failed.
#[derive(Debug)]
pub(super) struct EndedSave(pub(super) Option<Box<Saved>>);

/// What becomes of a checkpoint that was written.
pub(super) enum Kept {
    /// The log must name it.
    New,
    /// It has replaced an equivalent one.
    InPlace,
    /// A newer snapshot from the leader was installed meanwhile. It must be deleted before these
    /// segments.
    Outdated(SegmentFiles),
}

impl Checkpoints {
    /// Returns the checkpoints of a member that starts: the one that it has loaded with its size,
    /// all undamaged files up to that with their segments, the damaged one that the log names, and
    /// the size of the log after the loaded one.
    pub(crate) fn new(
        durable: (Index, u64),
        named: BTreeMap<Index, SegmentFiles>,
        damaged: Option<Index>,
        log_bytes: u64,
    ) -> Checkpoints {
        Checkpoints {
            durable,
            unmarked: Vec::new(),
            files: named.keys().copied().collect(),
            named,
            damaged,
            job: BackgroundJob::READY,
            ended_save: None,
            planned: None,
            trimmable: Index::ZERO,
            log_bytes,
            begun_bytes: 0,
        }
    }

    pub(crate) fn durable_index(&self) -> Index {
        self.durable.0
    }

    pub(crate) fn durable_bytes(&self) -> u64 {
        self.durable.1
    }

    pub(crate) fn is_under_way(&self) -> bool {
        self.job == BackgroundJob::UnderWay
    }

    pub(crate) fn log_bytes(&self) -> u64 {
        self.log_bytes
    }

    /// Returns the memory that the log after the last checkpoint would take at a start, in bytes.
    pub(super) fn replayed_bytes(&self, applied: Index) -> u64 {
        let begun = if self.is_under_way() { self.begun_bytes } else { 0 };
        match applied.0.saturating_sub(self.newest().0) {
            // Only padding is left, which no checkpoint would remove.
            0 => 0,
            entries => self.log_bytes + begun + entries * ENTRY_BYTES,
        }
    }

    /// Returns whether the next one must wait until the log is applied up to a damaged one.
    pub(super) fn replaces_damaged(&self) -> bool {
        self.damaged.is_some()
    }

    /// Returns whether a save runs, or the store does not have its result yet.
    pub(super) fn is_saving(&self) -> bool {
        self.is_under_way() || self.ended_save.is_some()
    }

    /// Returns the index of the newest one on the disk, whether the log names it or not.
    pub(super) fn newest(&self) -> Index {
        self.unmarked.last().map_or(self.durable_index(), |(index, _)| *index)
    }

    /// Returns the segments of each checkpoint, the oldest first.
    pub(super) fn segments(&self) -> impl DoubleEndedIterator<Item = &SegmentFiles> {
        self.named.values()
    }

    /// Returns the index up to which the log can go, given what the core has dropped from memory.
    /// A start would read those entries, although no member can get them.
    pub(super) fn unneeded_log(&self, evicted: Index) -> Index {
        self.trimmable.max(evicted).min(self.files.first().copied().unwrap_or(Index::ZERO))
    }

    /// Returns whether the oldest checkpoint alone keeps a damaged segment, or much space. Takes
    /// the sizes of a full segment and of all segments, in bytes.
    pub(super) fn is_oldest_costly(
        &self,
        (full, stored): (u64, u64),
        is_spoiled: impl Fn(u64) -> bool,
    ) -> bool {
        let mut named = self.segments().filter(|_| self.unmarked.is_empty());
        let (Some(oldest), Some(newest)) = (named.next(), named.next_back()) else { return false };
        let alone = oldest.iter().filter(|(checksum, _)| !newest.contains_key(checksum));
        // Merging small segments leaves as much behind as is stored, which is no reason.
        let spared = full.min(SPARED_BYTES_MIN.max(2 * stored)).max(stored / 8);
        alone.clone().any(|(checksum, _)| is_spoiled(*checksum))
            || spared < alone.map(|(_, file)| file.size()).sum()
    }

    pub(super) fn plan(&mut self, reason: Option<Reason>) {
        self.planned = reason;
    }

    pub(super) fn trim_to(&mut self, index: Index) {
        self.trimmable = index;
    }

    pub(super) fn on_logged(&mut self, bytes: u64) {
        self.log_bytes += bytes;
    }

    pub(super) fn on_installed(&mut self, index: Index, bytes: u64, named: SegmentFiles) {
        self.unmarked.push((index, bytes));
        self.named.insert(index, named);
        self.log_bytes = 0;
    }

    pub(super) fn on_begun(&mut self) {
        (self.job, self.planned) = (BackgroundJob::UnderWay, None);
        self.begun_bytes = std::mem::take(&mut self.log_bytes);
    }

    pub(super) fn on_ended(&mut self, saved: Option<Box<Saved>>) {
        (self.job, self.ended_save) = (BackgroundJob::READY, Some(EndedSave(saved)));
    }

    pub(super) fn on_failed(&mut self, now: u64, retry_ticks: u64) {
        self.log_bytes += self.begun_bytes;
        self.on_ended(None);
        self.job = BackgroundJob::Idle { from: now + retry_ticks };
    }

    pub(super) fn take_ended_save(&mut self) -> Option<EndedSave> {
        self.ended_save.take()
    }

    /// Takes a checkpoint that was written, with its size in bytes.
    pub(super) fn keep(&mut self, index: Index, bytes: u64, named: SegmentFiles) -> Kept {
        if self.newest() <= index {
            // A start takes the later of two files with one checksum, so the earlier one can go.
            for (checksum, file) in self.named.values_mut().flatten() {
                *file = named.get(checksum).unwrap_or(file).clone();
            }
        }
        if let Some(replaced) = self.named.get_mut(&index) {
            *replaced = named;
            if index == self.durable_index() {
                self.durable.1 = bytes;
            }
            Kept::InPlace
        } else if index <= self.newest() {
            Kept::Outdated(named)
        } else {
            self.unmarked.push((index, bytes));
            self.named.insert(index, named);
            Kept::New
        }
    }

    /// Makes a checkpoint the current one, now that the durable log names it. Returns a damaged
    /// one that must be deleted.
    pub(super) fn on_marked(&mut self, index: Index) -> Option<Index> {
        let before = self.durable_index();
        assert!(before < index, "the log names a snapshot at {index} after one at {before}");
        let marked: Vec<_> = self.unmarked.extract_if(.., |(at, _)| *at <= index).collect();
        self.durable = *marked.last().filter(|(at, _)| *at == index).expect("it was written");
        self.files.extend(marked.iter().map(|(at, _)| *at));
        self.damaged.take().filter(|damaged| *damaged != index)
    }

    /// Forgets the oldest checkpoint if there are more than `kept`, and returns it.
    pub(super) fn pop_oldest(&mut self, kept: usize) -> Option<(Index, SegmentFiles)> {
        let oldest = (kept < self.files.len()).then(|| self.files.remove(0))?;
        Some((oldest, self.named.remove(&oldest).unwrap_or_default()))
    }
}
