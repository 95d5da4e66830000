//! Keeps values out of memory in a store that is only loaded to be checked, read or copied.
//!
//! ```text
//!   stream in the order of keys ─► runs, each sorted by change ─► temporary files
//!   later writes ─► saves ─► temporary segments
//! ```
//!
//! Reading all versions in the order of their changes then reads each run from front to back.
//! No checkpoint may name these files: a member gets such a store through [`Store::copy_of`].

use std::fmt;
use std::io;
use std::num::NonZeroUsize;
use std::sync::Arc;

use crate::blob::Blob;
use crate::encoding::split_key;
use crate::meta::Meta;
use crate::retained::is_kept;
use crate::revision::Revision;
use crate::segment::{Gatherer, Placed, Segment, SegmentFile, SegmentSink, Unreadable};
use crate::sorter::Sorter;
use crate::store::Store;

/// A run grows by this fraction of all bytes so far, so that large stores need few files.
const RUN_DIVISOR: usize = 256;
const RUN_BYTES_MIN: usize = 4 << 20;
const RUN_BYTES_MAX: usize = 128 << 20;

/// A place for temporary files.
pub trait Scratch: fmt::Debug + Send + Sync {
    /// Returns a file with these bytes. It vanishes when it is dropped.
    ///
    /// # Errors
    ///
    /// It cannot be written.
    fn keep(&self, bytes: Vec<u8>) -> Result<Arc<dyn SegmentFile>, ScratchError>;
}

/// A temporary file fails, so the input is not at fault. The text names cause and remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScratchError(pub String);

impl fmt::Display for ScratchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for ScratchError {}

impl From<Unreadable> for ScratchError {
    fn from(Unreadable(change): Unreadable) -> ScratchError {
        if Unreadable(change) == Unreadable::PIECE {
            return ScratchError("a piece of a database is lost in a temporary file".to_owned());
        }
        let revision = change.revision;
        ScratchError(format!("a value of revision {revision} is lost in a temporary file"))
    }
}

/// Says where values go instead of memory. Those that go nowhere are [`Unreadable`].
#[derive(Clone, Debug)]
pub struct Spill {
    scratch: Option<Arc<dyn Scratch>>,
    has_history: bool,
    run_bytes_min: usize,
}

impl Spill {
    /// Moves all values to temporary files.
    pub fn to(scratch: Arc<dyn Scratch>) -> Spill {
        Spill { scratch: Some(scratch), has_history: true, ..Spill::nowhere() }
    }

    /// Drops all values. Keys, sizes, digests and hashes do not need them.
    pub fn nowhere() -> Spill {
        Spill { scratch: None, has_history: false, run_bytes_min: RUN_BYTES_MIN }
    }

    /// Drops the values of a stream that a compaction at its revision would drop.
    #[must_use]
    pub fn without_history(self) -> Spill {
        Spill { has_history: false, ..self }
    }

    /// Sets how many bytes are collected in memory while the store is small.
    #[must_use]
    pub fn in_runs_of(self, bytes: usize) -> Spill {
        Spill { run_bytes_min: bytes, ..self }
    }

    /// Moves the values that were written since the last time out of memory, if they fill a run.
    /// The store must have been loaded with this spill. **Waits for the disk.**
    ///
    /// # Errors
    ///
    /// A temporary file fails.
    pub fn relieve(&self, store: &mut Store) -> Result<(), ScratchError> {
        let run_bytes = self.run_bytes(store.now().live_bytes + store.now().past_bytes) as u64;
        if store.footprint().unsaved_bytes < run_bytes {
            return Ok(());
        }
        let mut save = store.begin_save(run_bytes);
        if self.scratch.is_none() {
            // There is nothing to copy, and no space to win.
            save.cleaned = 0..0;
        }
        let saved = save.run(&mut Sink { spill: self, bytes: Vec::new() });
        store.end_save(saved.as_ref().ok());
        store.evict(0, NonZeroUsize::MAX);
        saved.map(drop)
    }

    /// Returns whether [`Spill::relieve_blob`] has something to write.
    pub fn is_due(&self, blob: &Blob) -> bool {
        self.run_bytes(usize::try_from(blob.bytes()).unwrap_or(usize::MAX)) as u64
            <= blob.unsaved_bytes()
    }

    /// Moves the pieces of a blob out of memory, if they are worth a file. **Waits for the disk.**
    ///
    /// # Errors
    ///
    /// A temporary file fails.
    pub fn relieve_blob(&self, blob: &mut Blob) -> Result<(), ScratchError> {
        if self.is_due(blob) {
            // With room for the index, so that the buffer is not doubled.
            let unsaved = usize::try_from(blob.unsaved_bytes()).expect("they are in memory");
            let bytes = Vec::with_capacity(unsaved + unsaved / 64);
            blob.end_save(&blob.save(&mut Sink { spill: self, bytes })?);
        }
        Ok(())
    }

    fn run_bytes(&self, all_bytes: usize) -> usize {
        (all_bytes / RUN_DIVISOR).min(RUN_BYTES_MAX).saturating_add(self.run_bytes_min)
    }

    fn keep(&self, bytes: Vec<u8>) -> Result<Arc<dyn SegmentFile>, ScratchError> {
        self.scratch.as_ref().map_or(Ok(Arc::new(Zeros)), |scratch| scratch.keep(bytes))
    }
}

/// Stands for the file of values that were dropped. Their CRCs do not fit to it.
#[derive(Debug)]
struct Zeros;

impl SegmentFile for Zeros {
    fn size(&self) -> u64 {
        0
    }

    fn read_at(&self, _: u64, buffer: &mut [u8]) -> io::Result<()> {
        buffer.fill(0);
        Ok(())
    }
}

/// Turns the segments of a save into temporary files.
struct Sink<'s> {
    spill: &'s Spill,
    bytes: Vec<u8>,
}

impl SegmentSink for Sink<'_> {
    type Error = ScratchError;

    fn write(&mut self, bytes: &[u8]) -> Result<(), ScratchError> {
        if self.spill.scratch.is_some() {
            self.bytes.extend_from_slice(bytes);
        }
        Ok(())
    }

    fn finish(&mut self, _: u64) -> Result<Arc<dyn SegmentFile>, ScratchError> {
        self.spill.keep(std::mem::take(&mut self.bytes))
    }
}

/// Takes the values of a stream in the order of keys.
pub(crate) struct Runs {
    spill: Spill,
    /// The revision of the stream.
    revision: Revision,
    /// The first one has the values that were dropped.
    files: Vec<Arc<dyn SegmentFile>>,
    placed: Sorter<Placed>,
    /// The records of the next run, and where they are in it.
    run: Vec<u8>,
    pending: Vec<Placed>,
    /// The previous version, if it is the last one of the run.
    last: Option<Meta>,
    written_bytes: usize,
}

impl Runs {
    pub(crate) fn new(spill: Spill, revision: Revision) -> Runs {
        let placed = Sorter::new(Placed::change);
        let (run, pending, last, written_bytes) = Default::default();
        let files: Vec<Arc<dyn SegmentFile>> = vec![Arc::new(Zeros)];
        Runs { spill, revision, files, placed, run, pending, last, written_bytes }
    }

    /// Takes the next version of a key, with its message.
    pub(crate) fn add(
        &mut self,
        key: &[u8],
        meta: Meta,
        encoded: &[u8],
    ) -> Result<(), ScratchError> {
        if let Some(last) = self.last.take().filter(|_| !self.spill.has_history)
            && let begin = self.run.len() - last.encoded_len()
            && split_key(&self.run[begin..]).0 == key
            && !is_kept(&last, Some(meta.mod_revision()), Some(self.revision))
        {
            self.run.truncate(begin);
            let dropped = self.pending.pop().expect("the run has its last version");
            self.placed.push(dropped.moved(0, 0));
        }
        if meta.is_tombstone() {
            return Ok(());
        }
        let record = Placed::of(meta.change(), encoded);
        if self.spill.scratch.is_none() {
            self.placed.push(record);
            return Ok(());
        }
        if self.spill.run_bytes(self.written_bytes) < self.run.len() + encoded.len() {
            self.end_run()?;
        }
        self.pending.push(record.moved(0, self.run.len() as u64));
        self.run.extend_from_slice(encoded);
        self.last = Some(meta);
        Ok(())
    }

    fn end_run(&mut self) -> Result<(), ScratchError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        self.pending.sort_unstable_by_key(Placed::change);
        let mut sorted = Vec::with_capacity(self.run.len());
        for record in self.pending.drain(..) {
            self.placed.push(record.moved(self.files.len(), sorted.len() as u64));
            sorted.extend_from_slice(record.within(&self.run));
        }
        self.run.clear();
        self.written_bytes += sorted.len();
        self.files.push(self.spill.keep(sorted)?);
        Ok(())
    }

    /// Returns segments with all puts; `None` if two have the same change.
    pub(crate) fn finish(mut self) -> Result<Option<Vec<Arc<Segment>>>, ScratchError> {
        self.end_run()?;
        let mut gatherer = Gatherer::new(self.files, self.spill.run_bytes(self.written_bytes));
        Ok(self.placed.into_sorted().all(|record| gatherer.push(record)).then(|| gatherer.finish()))
    }
}
