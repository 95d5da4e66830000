//! Segments: immutable files with versions in the order of their changes.
//!
//! The address of a version is its change. A search in the table of a segment, which is in
//! memory, finds the record. So records can move to another file without any change to the keys.

mod bytes;
mod damage;
mod format;
mod list;
mod scattered;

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
pub(crate) use self::scattered::{Placed, scattered};
use crate::crc::RecordCrc;
use crate::meta::{Kind, split_word};
use crate::revision::{Change, Revision};

/// Records that are at most this many bytes apart are read together.
const GAP_BYTES_MAX: u64 = 8 << 10;
/// Number of bytes that one call reads, unless a single record is longer.
const READ_BYTES_MAX: u64 = 1 << 20;

/// Memory for each record of a segment, in bytes.
pub(crate) const ENTRY_BYTES: usize = size_of::<Entry>();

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
    table: Box<[Entry]>,
    damage: Mutex<Damage>,
}

/// A record in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    revision: Revision,
    word: u32,
    crc: u32,
    offset: u32,
    len: u32,
}

impl Entry {
    pub(crate) fn change(&self) -> Change {
        Change { revision: self.revision, sub: split_word(self.word).0 }
    }

    pub(crate) fn kind(&self) -> Kind {
        split_word(self.word).1
    }

    pub(crate) fn word(&self) -> u32 {
        self.word
    }

    pub(crate) fn record_len(&self) -> usize {
        self.len as usize
    }

    pub(crate) fn crc(&self) -> RecordCrc {
        RecordCrc::known(self.crc, self.kind(), self.len as usize)
    }

    /// Returns the space that the record takes in the file, with an estimate for the index.
    pub(crate) fn bytes(&self) -> u64 {
        u64::from(self.len) + format::INDEX_BYTES_ESTIMATE
    }

    fn end(&self) -> u64 {
        u64::from(self.offset) + u64::from(self.len)
    }

    /// Returns whether these are the bytes of the record.
    fn fits(&self, record: &[u8]) -> bool {
        RecordCrc::of(self.change(), self.kind(), record) == self.crc()
    }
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

    pub(crate) fn table(&self) -> &[Entry] {
        &self.table
    }

    pub(crate) fn first(&self) -> Change {
        self.table[0].change()
    }

    pub(crate) fn last(&self) -> Change {
        self.table[self.table.len() - 1].change()
    }

    /// Returns the number of the record of a change.
    pub(crate) fn find(&self, change: Change) -> Option<usize> {
        search(&self.table, change)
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
            let start = u64::from(self.table[*first].offset);
            let is_near = |pair: &&[usize]| {
                let [last, next] = [pair[0], pair[1]].map(|record| &self.table[record]);
                let gap = u64::from(next.offset).saturating_sub(last.end());
                gap <= gap_bytes_max && next.end() - start <= READ_BYTES_MAX
            };
            let run;
            (run, rest) = rest.split_at(1 + rest.windows(2).take_while(is_near).count());
            let within = |offset: u64| usize::try_from(offset - start).expect("a run is short");
            buffer.resize(within(self.table[run[run.len() - 1]].end()), 0);
            let is_read = self.file.read_at(start, &mut buffer).is_ok();
            for record in run {
                let entry = &self.table[*record];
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

/// Finds a change in a table that is not empty. Revisions are spread evenly in most tables, so it
/// begins at a guess. Each step of a binary search would wait for memory.
fn search(table: &[Entry], change: Change) -> Option<usize> {
    let (first, last) = (table[0].revision.0, table[table.len() - 1].revision.0);
    let passed = change.revision.0.min(last).checked_sub(first)?;
    let guess = passed.saturating_mul(table.len() as u64) / (last - first).saturating_add(1);
    let guess = usize::try_from(guess).ok()?.min(table.len() - 1);
    let (mut low, mut high, mut stride) = (guess, guess, 1);
    while 0 < low && change < table[low].change() {
        (low, high, stride) = (low.saturating_sub(stride), low, 4 * stride);
    }
    while high < table.len() - 1 && table[high].change() < change {
        (low, high, stride) = (high, (high + stride).min(table.len() - 1), 4 * stride);
    }
    Some(low + table[low..=high].binary_search_by_key(&change, Entry::change).ok()?)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_finds_exactly_the_changes_of_a_table_however_they_are_spread() {
        let mut rng = fastrand::Rng::with_seed(1);
        for len in 1..200 {
            let mut revision = || Revision(rng.u64(..) >> rng.u32(..64));
            let mut changes: Vec<Change> = (0..len).map(|_| Change::first_of(revision())).collect();
            changes.extend((1..len / 2).map(|sub| Change { revision: Revision(7), sub }));
            changes.sort_unstable();
            changes.dedup();
            let entry =
                |it: &Change| Entry { revision: it.revision, word: it.sub, crc: 0, offset: 0, len };
            let table: Vec<Entry> = changes.iter().step_by(2).map(entry).collect();
            for (at, change) in changes.iter().enumerate() {
                assert_eq!(search(&table, *change), (at % 2 == 0).then_some(at / 2), "{changes:?}");
            }
        }
    }
}
