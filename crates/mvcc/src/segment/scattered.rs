//! Presents records that lie anywhere in other files as segments.

use std::fmt;
use std::io;
use std::sync::{Arc, Mutex};

use super::{Entry, Segment, SegmentFile, Table};
use crate::crc::RecordCrc;
use crate::meta::{Kind, word_of};
use crate::revision::Change;

/// The record of a put, and its place in one of several files.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Placed {
    entry: Entry,
    file: u32,
    offset: u64,
}

/// The file that a segment would have if its records were behind each other.
struct Scattered {
    files: Arc<[Arc<dyn SegmentFile>]>,
    pieces: Box<[Piece]>,
    size: u32,
}

/// A part of that file. It ends where the next one starts.
struct Piece {
    start: u32,
    file: u32,
    offset: u64,
}

impl Placed {
    /// Describes a record at the beginning of the first file.
    pub(crate) fn of(change: Change, record: &[u8]) -> Placed {
        let entry = Entry {
            revision: change.revision,
            word: word_of(change.sub, Kind::Put),
            crc: RecordCrc::of(change, Kind::Put, record).crc,
            offset: 0,
            len: u32::try_from(record.len()).expect("a version is shorter than 4 GiB"),
        };
        Placed { entry, file: 0, offset: 0 }
    }

    pub(crate) fn moved(self, file: usize, offset: u64) -> Placed {
        Placed { file: u32::try_from(file).expect("the files are open"), offset, ..self }
    }

    pub(crate) fn change(&self) -> Change {
        self.entry.change()
    }

    /// Returns the record, given its whole file.
    pub(crate) fn within<'f>(&self, file: &'f [u8]) -> &'f [u8] {
        let offset = usize::try_from(self.offset).expect("the file is in memory");
        &file[offset..][..self.entry.len as usize]
    }
}

/// Makes segments of records that come in the order of their changes. They have no index, so no
/// checkpoint can name them.
pub(crate) struct Gatherer {
    files: Arc<[Arc<dyn SegmentFile>]>,
    size_max: u32,
    segments: Vec<Arc<Segment>>,
    /// The next segment.
    table: Vec<Entry>,
    pieces: Vec<Piece>,
    size: u32,
}

impl Gatherer {
    /// Number of records in a segment, whose entries are large until it is complete.
    const RECORDS_MAX: usize = 64 << 10;

    pub(crate) fn new(files: Vec<Arc<dyn SegmentFile>>, segment_bytes: usize) -> Gatherer {
        let (segments, table, pieces, size) = Default::default();
        let size_max = u32::try_from(segment_bytes).unwrap_or(u32::MAX);
        Gatherer { files: files.into(), size_max, segments, table, pieces, size }
    }

    /// Adds a record. Returns false if it is not later than the last one.
    pub(crate) fn push(&mut self, Placed { entry, file, offset }: Placed) -> bool {
        if self.table.last().is_some_and(|last| entry.change() <= last.change()) {
            return false;
        }
        let room = self.size_max.saturating_sub(self.size);
        if room < entry.len || self.table.len() == Gatherer::RECORDS_MAX {
            self.end_segment();
        }
        let start = self.size;
        self.table.push(Entry { offset: start, ..entry });
        let end_of = |last: &Piece| (last.file, last.offset + u64::from(start - last.start));
        if self.pieces.last().map(end_of) != Some((file, offset)) {
            self.pieces.push(Piece { start, file, offset });
        }
        self.size += entry.len;
        true
    }

    fn end_segment(&mut self) {
        if self.table.is_empty() {
            return;
        }
        let (pieces, size) = (self.pieces.drain(..).collect(), std::mem::take(&mut self.size));
        let file = Arc::new(Scattered { files: Arc::clone(&self.files), pieces, size });
        let (table, damage) = (Table::new(&self.table), Mutex::default());
        self.segments.push(Arc::new(Segment { file, checksum: 0, table, damage }));
        self.table.clear();
    }

    /// Returns the segments, oldest first.
    pub(crate) fn finish(mut self) -> Vec<Arc<Segment>> {
        self.end_segment();
        self.segments
    }
}

impl SegmentFile for Scattered {
    fn size(&self) -> u64 {
        self.size.into()
    }

    fn read_at(&self, mut offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        if self.size().saturating_sub(offset) < buffer.len() as u64 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mut next = self.pieces.partition_point(|piece| u64::from(piece.start) <= offset);
        while !buffer.is_empty() {
            let piece = &self.pieces[next - 1];
            let end = self.pieces.get(next).map_or(self.size, |next| next.start);
            let left = usize::try_from(u64::from(end) - offset).unwrap_or(usize::MAX);
            let part;
            (part, buffer) = buffer.split_at_mut(left.min(buffer.len()));
            let within = piece.offset + (offset - u64::from(piece.start));
            self.files[piece.file as usize].read_at(within, part)?;
            (offset, next) = (end.into(), next + 1);
        }
        Ok(())
    }
}

impl fmt::Debug for Scattered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scattered").field("files", &self.files.len()).finish_non_exhaustive()
    }
}
