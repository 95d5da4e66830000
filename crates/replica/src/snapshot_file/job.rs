//! Writes a checkpoint: a snapshot file, and before it the new segments that it names.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::Disk;
use mvcc::{SegmentFile, SegmentSink};
use raft::SnapshotMeta;
use store::{Chunks, Save, Saved, Snapshot};

use super::{Head, SnapshotReader, name_of};
use crate::block_file::{BlockFile, WRITE_BYTES};
use crate::fault::Fault;
use crate::segment_files::SegmentWriter;

/// Writes a snapshot of the state, as it was when the job was created.
#[derive(Debug)]
pub struct SnapshotJob {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    head: Head,
    snapshot: Snapshot,
    /// The work on segments; `None` if the file is to have all versions.
    save: Option<(Save, SegmentWriter)>,
}

/// The result of a [`SnapshotJob`].
#[derive(Debug)]
pub struct SnapshotOutcome {
    /// The last entry that the snapshot includes, and the configuration there.
    pub(crate) meta: SnapshotMeta,
    pub(crate) written: Result<Written, Fault>,
    /// Whether only new versions were to be written, and perhaps segments cleaned.
    pub(crate) is_incremental: bool,
}

/// A durable snapshot file.
#[derive(Debug)]
pub(crate) struct Written {
    /// The size of the file in bytes.
    pub(crate) bytes: u64,
    /// The size of the new segments in bytes.
    segment_bytes: u64,
    /// The segments that it names.
    pub(crate) saved: Option<Box<Saved>>,
}

/// Writes segments, and rests after each block that it has written or skipped.
struct Resting<'j> {
    writer: &'j mut SegmentWriter,
    rest: &'j dyn Fn(),
    passed_bytes: u64,
}

impl Resting<'_> {
    fn pass(&mut self, bytes: u64) {
        let before = self.passed_bytes / WRITE_BYTES as u64;
        self.passed_bytes += bytes;
        (before..self.passed_bytes / WRITE_BYTES as u64).for_each(|_| (self.rest)());
    }
}

impl SegmentSink for Resting<'_> {
    type Error = Fault;

    fn write(&mut self, bytes: &[u8]) -> Result<(), Fault> {
        // A segment's index arrives in one call, and can have megabytes.
        for piece in bytes.chunks(WRITE_BYTES) {
            self.writer.write(piece)?;
            self.pass(piece.len() as u64);
        }
        Ok(())
    }

    fn on_skipped(&mut self, bytes: u64) {
        self.pass(bytes);
    }

    fn finish(&mut self, checksum: u64) -> Result<Arc<dyn SegmentFile>, Fault> {
        self.writer.finish(checksum)
    }
}

impl SnapshotOutcome {
    /// Returns the size of the new durable files in bytes; `None` if they could not be written.
    #[must_use]
    pub fn bytes(&self) -> Option<u64> {
        self.written.as_ref().ok().map(|written| written.bytes + written.segment_bytes)
    }
}

impl SnapshotJob {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        head: Head,
        snapshot: Snapshot,
        save: Option<(Save, SegmentWriter)>,
    ) -> Self {
        SnapshotJob { disk, dir, head, snapshot, save }
    }

    /// Runs the job. If there is no space, no incomplete file is left behind.
    pub(crate) fn run(self, rest: &dyn Fn()) -> SnapshotOutcome {
        let meta = self.head.meta.clone();
        let is_incremental = self.save.as_ref().is_some_and(|(save, _)| save.is_incremental());
        // Until the first save ends, no value can be evicted and no peer can be fed.
        let is_first = self.save.is_some() && !is_incremental;
        let written = self.write(if is_first { &|| {} } else { rest });
        SnapshotOutcome { meta, written, is_incremental }
    }

    /// Writes the file and makes it durable before it gets its final name.
    fn write(self, rest: &dyn Fn()) -> Result<Written, Fault> {
        let (disk, dir) = (self.disk.clone(), self.dir.clone());
        let path = dir.join(name_of(self.head.meta.id.index));
        let (unfinished, written) = self.write_unfinished(rest)?;
        disk.rename(&unfinished, &path)?;
        disk.sync_dir(&dir)?;
        Ok(written)
    }

    /// Writes the file under a temporary name and makes it durable, and returns that name.
    pub(crate) fn write_unfinished(mut self, rest: &dyn Fn()) -> Result<(PathBuf, Written), Fault> {
        let (mut saved, mut segment_bytes) = (None, 0);
        if let Some((save, mut writer)) = self.save.take() {
            let mut sink = Resting { writer: &mut writer, rest, passed_bytes: 0 };
            saved = Some(Box::new(save.run(&mut sink)?));
            writer.sync_names()?;
            // The next checkpoint replaces those that are gone.
            saved.iter().flat_map(|it| it.segments()).for_each(|segment| segment.check_place());
            segment_bytes = writer.bytes;
        }
        let snapshot = self.snapshot.clone();
        let chunks = match &saved {
            Some(saved) => snapshot.chunks_with(saved),
            None => snapshot.chunks(),
        };
        let path = self.dir.join(format!("{}.tmp", name_of(self.head.meta.id.index)));
        match self.write_to(&path, chunks, rest) {
            Ok(bytes) => Ok((path, Written { bytes, segment_bytes, saved })),
            Err(fault) => {
                if fault.is_temporary() {
                    // If it cannot be removed, the next start removes it.
                    let _left_behind = self.disk.remove(&path);
                }
                Err(fault)
            }
        }
    }

    fn write_to(&self, path: &Path, chunks: Chunks, rest: &dyn Fn()) -> Result<u64, Fault> {
        let mut file = BlockFile::create(self.disk.clone(), path.to_owned())?;
        let mut reader = SnapshotReader::new(&self.head, chunks);
        while reader.read_into(&mut file.pending)? {
            (0..file.pending.len() / WRITE_BYTES).for_each(|_| rest());
            file.write_blocks()?;
        }
        let bytes = file.write_rest()?;
        file.sync_all()?;
        Ok(bytes)
    }
}
