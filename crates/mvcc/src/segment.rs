//! Segments: immutable files with versions in the order of their changes.
//!
//! The address of a version is its change. A search in the table of a segment, which is in
//! memory, finds the record. So records can move to another file without any change to the keys.

mod bytes;
mod damage;
mod format;
mod list;
mod scattered;
mod table;

use std::fmt;
use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex};

pub use self::bytes::SegmentBytes;
use self::damage::Damage;
pub use self::damage::Finding;
pub use self::format::SegmentSink;
pub(crate) use self::format::{Index, Writer};
pub(crate) use self::list::{Cursor, Segments};
pub(crate) use self::scattered::{Gatherer, Placed};
pub(crate) use self::table::{ENTRY_BYTES, Entry, Table};
use crate::revision::Change;

/// Records that are at most this many bytes apart are read together.
const GAP_BYTES_MAX: u64 = 8 << 10;
/// Number of bytes that one call reads, unless a single record is longer.
const READ_BYTES_MAX: u64 = 1 << 20;

/// The open file of a segment. The caller of this crate opens it, and may delete it when the last
/// reference is gone.
pub trait SegmentFile: fmt::Debug + Send + Sync {
    /// Returns the size of the file in bytes.
    fn size(&self) -> u64;

    /// Fills the whole buffer. It may wait for the disk.
    ///
    /// # Errors
    ///
    /// The disk fails, or the file ends first.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Announces that these bytes will be read soon.
    fn prefetch(&self, _bytes: Range<u64>) {}

    /// Announces that the file will hardly be read again.
    fn uncache(&self) {}

    /// Says why the next start would not find this file as it was opened. Reads none of it.
    fn displacement(&self) -> Option<Finding> {
        None
    }
}

/// The version of this change cannot be read from its segment. [`Segment::finding`] says why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unreadable(pub Change);

impl Unreadable {
    /// The error for a piece of a [`crate::Blob`]. No version has this change.
    pub(crate) const PIECE: Unreadable = Unreadable(Change::MIN);
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Unreadable::PIECE {
            return f.write_str("a piece of a copied database file cannot be read from the disk");
        }
        write!(f, "a value of revision {} cannot be read from the disk", self.0.revision)
    }
}

impl std::error::Error for Unreadable {}

/// A segment: its file, and the table of its records. It has at least one.
pub struct Segment {
    file: Arc<dyn SegmentFile>,
    checksum: u64,
    table: Table,
    damage: Mutex<Damage>,
}

impl Segment {
    /// Returns the checksum that identifies the contents of the file.
    pub fn checksum(&self) -> u64 {
        self.checksum
    }

    /// Returns the file.
    pub fn file(&self) -> &Arc<dyn SegmentFile> {
        &self.file
    }

    pub(crate) fn table(&self) -> &Table {
        &self.table
    }

    pub(crate) fn first(&self) -> Change {
        self.table.change(0)
    }

    pub(crate) fn last(&self) -> Change {
        self.table.change(self.table.len() - 1)
    }

    /// Returns the number of the record of a change.
    pub(crate) fn find(&self, change: Change) -> Option<usize> {
        self.table.find(change)
    }

    /// Reads and verifies records, given by their numbers in ascending order. Neighbors are read
    /// together. Stops at the first error of `visit`.
    pub(crate) fn read<E>(
        &self,
        records: &[usize],
        visit: impl FnMut(usize, Result<&[u8], Unreadable>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.read_across(GAP_BYTES_MAX, records, visit)
    }

    /// Like [`Segment::read`], but reads records together if at most `gap_bytes_max` lie between.
    pub(crate) fn read_across<E>(
        &self,
        gap_bytes_max: u64,
        records: &[usize],
        mut visit: impl FnMut(usize, Result<&[u8], Unreadable>) -> Result<(), E>,
    ) -> Result<(), E> {
        let (mut rest, mut buffer) = (records, Vec::new());
        while let Some(first) = rest.first() {
            let start = u64::from(self.table.entry(*first).offset);
            let is_near = |pair: &&[usize]| {
                let [last, next] = [pair[0], pair[1]].map(|record| self.table.entry(record));
                let gap = u64::from(next.offset).saturating_sub(last.end());
                gap <= gap_bytes_max && next.end() - start <= READ_BYTES_MAX
            };
            let run;
            (run, rest) = rest.split_at(1 + rest.windows(2).take_while(is_near).count());
            let within = |offset: u64| usize::try_from(offset - start).expect("a run is short");
            buffer.resize(within(self.table.entry(run[run.len() - 1]).end()), 0);
            let is_read = self.file.read_at(start, &mut buffer).is_ok();
            for record in run {
                let entry = self.table.entry(*record);
                let bytes = &buffer[within(entry.offset.into())..within(entry.end())];
                if is_read && entry.fits(bytes) {
                    visit(*record, Ok(bytes))?;
                } else {
                    visit(*record, self.read_again(*record).as_deref().map_err(|lost| *lost))?;
                }
            }
        }
        Ok(())
    }
}

impl fmt::Debug for Segment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (file, records) = (&self.file, self.table.len());
        f.debug_struct("Segment")
            .field("file", file)
            .field("records", &records)
            .finish_non_exhaustive()
    }
}
