//! Presents records that lie anywhere in other files as segments.

use std::fmt;
use std::io;
use std::sync::{Arc, Mutex};

use super::{Entry, Segment, SegmentFile, Table, Unreadable};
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

    /// Reads the record from its file, and verifies it.
    pub(crate) fn read(&self, file: &dyn SegmentFile) -> Result<Vec<u8>, Unreadable> {
        let mut record = vec![0; self.entry.len as usize];
        let is_read = file.read_at(self.offset, &mut record).is_ok() && self.entry.fits(&record);
        if is_read { Ok(record) } else { Err(Unreadable(self.change())) }
    }
}

/// Returns segments of up to `segment_bytes` bytes with these records, oldest first; `None` if two
/// records have the same change. They have no index, so no checkpoint can name them.
pub(crate) fn scattered(
    files: Vec<Arc<dyn SegmentFile>>,
    mut records: Vec<Placed>,
    segment_bytes: usize,
) -> Option<Vec<Arc<Segment>>> {
    records.sort_unstable_by_key(Placed::change);
    if records.windows(2).any(|pair| pair[0].change() == pair[1].change()) {
        return None;
    }
    let size_max = u32::try_from(segment_bytes).unwrap_or(u32::MAX);
    let (files, mut segments) = (Arc::from(files), Vec::new());
    let mut records = records.into_iter().peekable();
    while records.peek().is_some() {
        let (mut table, mut pieces, mut size) = (Vec::new(), Vec::new(), 0);
        while let Some(Placed { entry, file, offset }) = records
            .next_if(|next| table.is_empty() || next.entry.len <= size_max.saturating_sub(size))
        {
            table.push(Entry { offset: size, ..entry });
            let is_continued = |last: &Piece| {
                (last.file, last.offset + u64::from(size - last.start)) == (file, offset)
            };
            if !pieces.last().is_some_and(is_continued) {
                pieces.push(Piece { start: size, file, offset });
            }
            size += entry.len;
        }
        let file = Arc::new(Scattered { files: Arc::clone(&files), pieces: pieces.into(), size });
        let (table, damage) = (Table::new(&table), Mutex::default());
        segments.push(Arc::new(Segment { file, checksum: 0, table, damage }));
    }
    Some(segments)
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
