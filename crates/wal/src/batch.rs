//! The batches that wait to be written, and the options of a log.

use std::path::PathBuf;

use raft::{Entry, EntryId, HardState, Persist, SnapshotMeta};

use crate::outline::Step;
use crate::record;
use crate::sector::{offset_of, sectors_for};
use crate::segment::SECTORS_MIN;

/// The options with which a log is opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The directory. The log uses only its own files there. The parent directory must exist.
    pub dir: PathBuf,
    /// The size of a new segment in bytes: a multiple of 512, from 8 KiB to 2 GiB. A batch that
    /// does not fit gets a larger segment, which is created when it is needed.
    pub segment_bytes: u64,
    /// The ID of a log that is created: random, and different for each log.
    pub new_id: u64,
}

impl Options {
    /// The default size of a segment: 8 MiB. One segment is filled with zeros in advance. A larger
    /// one would take longer at the first start, and would cost a short-lived log more than its own
    /// data. Smaller ones cost a few more syncs.
    pub const SEGMENT_BYTES: u64 = 8 << 20;

    /// Returns the options for a log in `dir` with segments of the default size.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>, new_id: u64) -> Options {
        Options { dir: dir.into(), segment_bytes: Options::SEGMENT_BYTES, new_id }
    }
}

/// Data that is written completely or not at all.
#[derive(Clone, Copy, Debug, Default)]
pub struct Batch<'a> {
    /// A durable snapshot from the leader, which replaces the whole log.
    pub installed: Option<&'a SnapshotMeta>,
    /// Entries to append. They overwrite existing entries from the index of the first one on.
    pub entries: &'a [Entry],
    /// Term, vote and commit index, if one of them has changed.
    pub hard_state: Option<HardState>,
    /// A durable snapshot that this member has written itself.
    pub mark: Option<&'a SnapshotMeta>,
}

impl<'a> Batch<'a> {
    /// Returns the batch that makes a [`Persist`] durable, except for the data of its snapshot,
    /// which must be durable before.
    #[must_use]
    pub fn of(persist: &'a Persist) -> Batch<'a> {
        Batch {
            installed: persist.snapshot.as_ref().map(|snapshot| &snapshot.meta),
            entries: &persist.entries,
            hard_state: persist.hard_state,
            mark: None,
        }
    }
}

/// The number of a batch, counted from one for each [`crate::Wal`] value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BatchNumber(pub u64);

/// The durable state of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The last durable batch; zero if none was written since the log was opened.
    pub batch: BatchNumber,
    /// The last durable entry, or the base of an empty log.
    pub last: EntryId,
    /// The durable term, vote and commit index.
    pub hard_state: HardState,
}

/// Batches that are not written yet.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    pub(crate) payload: Vec<u8>,
    pub(crate) steps: Vec<Step>,
    /// The ends of the batches, in `payload` and in `steps`.
    pub(crate) ends: Vec<(usize, usize)>,
}

impl Options {
    pub(crate) fn sectors(&self) -> u32 {
        let sectors = u32::try_from(self.segment_bytes / offset_of(1)).unwrap_or(u32::MAX);
        assert!(
            self.segment_bytes.is_multiple_of(offset_of(1))
                && sectors >= SECTORS_MIN
                && self.segment_bytes <= 2 << 30,
            "the segment size {} is not a multiple of 512 from 8 KiB to 2 GiB",
            self.segment_bytes
        );
        sectors
    }
}

impl Queue {
    pub(crate) fn put(&mut self, batch: &Batch<'_>) {
        let Queue { payload, steps, .. } = self;
        if let Some(installed) = batch.installed {
            record::put_reset(payload, installed.id);
            record::put_mark(payload, installed);
            steps.push(Step::Reset(installed.id));
            steps.push(Step::Mark(installed.clone()));
        }
        record::put_entries(payload, batch.entries);
        for run in batch.entries.chunk_by(|one, next| one.term == next.term) {
            let (first, last) = (run[0].index, run[run.len() - 1].id());
            let len = last.index.0.wrapping_sub(first.0).wrapping_add(1);
            assert!(len == run.len() as u64, "entries {first} to {last} are not {len} in a row");
            steps.push(Step::Entries { first, last });
        }
        if let Some(state) = &batch.hard_state {
            record::put_hard_state(payload, state);
            steps.push(Step::HardState(*state));
        }
        if let Some(mark) = batch.mark {
            record::put_mark(payload, mark);
            steps.push(Step::Mark(mark.clone()));
        }
    }

    /// Returns how many batches fit into this many sectors.
    pub(crate) fn fitting(&self, sectors: u32) -> usize {
        self.ends.partition_point(|(end, _)| sectors_for(*end) <= sectors)
    }

    /// Returns how many sectors the first batch needs.
    pub(crate) fn first_sectors(&self) -> u32 {
        self.ends.first().map_or(0, |(end, _)| sectors_for(*end))
    }

    /// Removes the first batches, and returns them without their payload.
    pub(crate) fn remove(&mut self, batches_len: usize) -> Queue {
        let (payload_len, steps_len) = self.ends[batches_len - 1];
        self.payload.drain(..payload_len);
        let steps = self.steps.drain(..steps_len).collect();
        let ends = self.ends.drain(..batches_len).collect();
        for (payload, steps) in &mut self.ends {
            *payload -= payload_len;
            *steps -= steps_len;
        }
        Queue { payload: Vec::new(), steps, ends }
    }

    /// Puts back the batches that were removed last.
    pub(crate) fn put_back(&mut self, mut removed: Queue) {
        let (payload_len, steps_len) = (removed.payload.len(), removed.steps.len());
        removed.payload.append(&mut self.payload);
        removed.steps.append(&mut self.steps);
        let behind = self.ends.iter();
        removed.ends.extend(behind.map(|(end, step)| (end + payload_len, step + steps_len)));
        *self = removed;
    }
}
