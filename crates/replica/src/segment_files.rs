//! The files of the store's segments.
//!
//! ```text
//!   segment-000000000000002a.tmp                  being written
//!   segment-000000000000002a-9f3c51d07be2a468     complete and synced: a number, and its checksum
//! ```
//!
//! Checkpoints name segments by their checksums, which are the same on all members. The number only
//! makes sure that a name is never used again while the file before it is being deleted.
//!
//! **A file is deleted when nothing holds it**: no kept checkpoint, no view, and no transfer.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{io, ptr};

use disk::{Cause, Disk, DiskError, DiskFile, OpenMode};
use mvcc::{Finding, Segment, SegmentFile, SegmentFiles, SegmentSink};

use crate::block_file::BlockFile;
use crate::fault::{DamagedSnapshot, Fault, chain_of};

/// The beginning of the names of all these files.
pub(crate) const PREFIX: &str = "segment-";

/// The segments in a member's directory. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct SegmentDir {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    table: Arc<Mutex<Table>>,
}

#[derive(Debug, Default)]
struct Table {
    /// The files by their numbers, each with its checksum.
    files: BTreeMap<u64, (u64, Arc<OpenSegment>)>,
    next_number: u64,
}

#[derive(Debug)]
struct OpenSegment {
    file: Box<dyn DiskFile>,
    size: u64,
    /// Whether the file was recognized at its path when it was opened. Some file systems have no
    /// stable numbers for their files.
    is_recognizable: bool,
    /// The error of the last read that failed, unless the file was too short.
    failure: Mutex<Option<DiskError>>,
}

/// Writes new segments. If it is dropped within one, that file is removed.
#[derive(Debug)]
pub(crate) struct SegmentWriter {
    segments: SegmentDir,
    current: Option<(u64, BlockFile)>,
    /// The number of bytes in all files so far.
    pub(crate) bytes: u64,
}

impl SegmentFile for OpenSegment {
    fn size(&self) -> u64 {
        self.size
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(offset, buffer).map_err(|error| {
            let text = io::Error::other(chain_of(&error));
            *lock(&self.failure) = Some(error).filter(|it| !matches!(it.cause(), Cause::EndOfFile));
            text
        })
    }

    fn prefetch(&self, bytes: std::ops::Range<u64>) {
        self.file.prefetch(bytes);
    }

    fn uncache(&self) {
        self.file.uncache();
    }

    fn displacement(&self) -> Option<Finding> {
        let (offset, found) = if self.is_recognizable && !self.file.is_at_path() {
            (0, "that it was deleted or replaced".to_owned())
        } else {
            let size = self.file.size().ok().filter(|size| *size != self.size)?;
            (size.min(self.size), format!("{size} bytes"))
        };
        Some(Finding { offset, expected: format!("a file of {} bytes", self.size), found })
    }
}

/// Returns whether only the table holds a file.
fn is_unused(open: &Arc<OpenSegment>) -> bool {
    Arc::strong_count(open) == 1
}

fn name_of(number: u64, checksum: u64) -> String {
    format!("{PREFIX}{number:016x}-{checksum:016x}")
}

fn parse(name: &str) -> Option<(u64, u64)> {
    let (number, checksum) = name.strip_prefix(PREFIX)?.split_once('-')?;
    let [number, checksum] = [number, checksum].map(|digits| u64::from_str_radix(digits, 16).ok());
    number.zip(checksum).filter(|(number, checksum)| name == name_of(*number, *checksum))
}

impl SegmentDir {
    /// Opens all segments in a directory.
    pub(crate) fn open(disk: Arc<dyn Disk>, dir: &Path) -> Result<SegmentDir, Fault> {
        let names = disk.list(dir)?;
        let segments = SegmentDir { disk, dir: dir.to_owned(), table: Arc::default() };
        for (number, checksum) in names.iter().filter_map(|name| parse(name)) {
            segments.add(number, checksum)?;
        }
        Ok(segments)
    }

    fn add(&self, number: u64, checksum: u64) -> Result<Arc<OpenSegment>, Fault> {
        let file = self.disk.open(&self.dir.join(name_of(number, checksum)), OpenMode::Read)?;
        let (size, is_recognizable) = (file.size()?, file.is_at_path());
        let open = Arc::new(OpenSegment { file, size, is_recognizable, failure: Mutex::default() });
        let mut table = self.lock();
        table.files.insert(number, (checksum, Arc::clone(&open)));
        table.next_number = table.next_number.max(number.saturating_add(1));
        Ok(open)
    }

    /// Holds all files. Of two with the same checksum it takes the later, which has replaced a
    /// damaged one.
    pub(crate) fn all(&self) -> SegmentFiles {
        self.hold(|_| true)
    }

    /// Holds the files that nothing holds yet.
    pub(crate) fn unused(&self) -> SegmentFiles {
        self.hold(is_unused)
    }

    fn hold(&self, is_wanted: fn(&Arc<OpenSegment>) -> bool) -> SegmentFiles {
        let mut held = SegmentFiles::new();
        for (checksum, open) in self.lock().files.values().filter(|(_, open)| is_wanted(open)) {
            held.insert(*checksum, open.clone());
        }
        held
    }

    /// Returns the names of the files that nothing holds, and forgets them.
    pub(crate) fn take_unused(&self) -> Vec<String> {
        let files = &mut self.lock().files;
        let unused = files.extract_if(.., |_, (_, open)| is_unused(open));
        unused.map(|(number, (checksum, _))| name_of(number, checksum)).collect()
    }

    /// Like [`SegmentDir::damage`], but returns the error of the disk if that was the cause.
    pub(crate) fn fault(&self, checksum: u64, finding: Finding) -> Fault {
        let failure = self.newest(checksum).and_then(|open| lock(&open.failure).take());
        failure.map_or_else(|| self.damage(checksum, finding), Fault::Disk)
    }

    fn newest(&self, checksum: u64) -> Option<Arc<OpenSegment>> {
        Some(Arc::clone(&self.lock().files.values().rfind(|(other, _)| *other == checksum)?.1))
    }

    /// Describes damage in the segment with a checksum.
    pub(crate) fn damage(&self, checksum: u64, finding: Finding) -> Fault {
        let file = self.newest(checksum).map_or(self.dir.clone(), |it| it.file.path().to_owned());
        let Finding { offset, expected, found } = finding;
        Box::new(DamagedSnapshot { file, offset, expected, found }).into()
    }

    /// Returns the path of a segment's file, which need not be the newest with its checksum.
    pub(crate) fn path_of(&self, segment: &Segment) -> PathBuf {
        let table = self.lock();
        let mut files = table.files.values().map(|(_, open)| open);
        let own = files.find(|it| ptr::addr_eq(Arc::as_ptr(it), Arc::as_ptr(segment.file())));
        own.map_or(self.dir.clone(), |open| open.file.path().to_owned())
    }

    /// Describes the damage of a segment; `None` if none is known.
    pub(crate) fn describe(&self, segment: &Segment) -> Option<Arc<str>> {
        let Finding { offset, expected, found } = segment.finding()?;
        let file = self.path_of(segment);
        Some(DamagedSnapshot { file, offset, expected, found }.to_string().into())
    }

    pub(crate) fn writer(&self) -> SegmentWriter {
        SegmentWriter { segments: self.clone(), current: None, bytes: 0 }
    }

    fn unfinished(&self, number: u64) -> PathBuf {
        self.dir.join(format!("{PREFIX}{number:016x}.tmp"))
    }

    fn lock(&self) -> MutexGuard<'_, Table> {
        lock(&self.table)
    }
}

/// Locks a mutex whose data is consistent even if a thread has panicked.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl SegmentWriter {
    /// Makes the names of the complete files durable, before a checkpoint names them.
    pub(crate) fn sync_names(&self) -> Result<(), Fault> {
        Ok(self.segments.disk.sync_dir(&self.segments.dir)?)
    }

    fn current(&mut self) -> Result<&mut (u64, BlockFile), Fault> {
        let current = match self.current.take() {
            Some(current) => current,
            None => {
                let mut table = self.segments.lock();
                let number = table.next_number;
                table.next_number += 1;
                drop(table);
                let path = self.segments.unfinished(number);
                (number, BlockFile::create(self.segments.disk.clone(), path)?)
            }
        };
        Ok(self.current.insert(current))
    }
}

impl SegmentSink for SegmentWriter {
    type Error = Fault;

    fn write(&mut self, bytes: &[u8]) -> Result<(), Fault> {
        self.bytes += bytes.len() as u64;
        let (_, file) = self.current()?;
        Ok(file.append(bytes)?)
    }

    fn finish(&mut self, checksum: u64) -> Result<Arc<dyn SegmentFile>, Fault> {
        let (number, file) = self.current()?;
        let number = *number;
        file.write_rest()?;
        // A later start or transfer trusts every file with a final name.
        file.sync_all()?;
        let SegmentDir { disk, dir, .. } = &self.segments;
        disk.rename(&self.segments.unfinished(number), &dir.join(name_of(number, checksum)))?;
        self.current = None;
        Ok(self.segments.add(number, checksum)?)
    }
}

impl Drop for SegmentWriter {
    fn drop(&mut self) {
        if let Some((number, _)) = self.current.take() {
            // If it cannot be removed now, the next start removes it.
            let _left_behind = self.segments.disk.remove(&self.segments.unfinished(number));
        }
    }
}

/// Holds the files of some segments.
pub(crate) fn files_of<'s>(segments: impl IntoIterator<Item = &'s Arc<Segment>>) -> SegmentFiles {
    segments.into_iter().map(|segment| (segment.checksum(), Arc::clone(segment.file()))).collect()
}
