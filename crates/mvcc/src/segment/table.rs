//! The table of a segment: where each record is, and its checksum. It is always in memory.

use std::ops::Range;

use super::format::INDEX_BYTES_ESTIMATE;
use crate::columns::Columns;
use crate::crc::RecordCrc;
use crate::meta::{Kind, split_word};
use crate::revision::{Change, Revision};

/// Approximate memory for one record of a segment, in bytes.
pub(crate) const ENTRY_BYTES: usize = 13;

/// The entries of a segment, in the order of their changes. It has at least one.
pub(crate) struct Table {
    /// The revision of the first entry.
    base: Revision,
    len: usize,
    columns: Columns<5>,
}

/// A record in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(super) revision: Revision,
    pub(super) word: u32,
    pub(super) crc: u32,
    pub(super) offset: u32,
    pub(super) len: u32,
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
        u64::from(self.len) + INDEX_BYTES_ESTIMATE
    }

    pub(super) fn end(&self) -> u64 {
        u64::from(self.offset) + u64::from(self.len)
    }

    /// Returns whether these are the bytes of the record.
    pub(super) fn fits(&self, record: &[u8]) -> bool {
        RecordCrc::of(self.change(), self.kind(), record) == self.crc()
    }
}

impl Table {
    pub(super) fn new(entries: &[Entry]) -> Table {
        let base = entries[0].revision;
        let columns = Columns::new(entries.iter().map(|entry| {
            // Moves the tombstone bit from the top to the bottom, so that the number stays small.
            let (revision, word) = (entry.revision.0 - base.0, entry.word.rotate_left(1));
            [revision, word.into(), entry.crc.into(), entry.offset.into(), entry.len.into()]
        }));
        Table { base, len: entries.len(), columns }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Returns its memory in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.columns.bytes()
    }

    #[inline]
    pub(crate) fn entry(&self, at: usize) -> Entry {
        let (revision, word) = self.revision_and_word(at);
        let short = |column| self.columns.get_u32(at, column);
        Entry { revision, word, crc: short(2), offset: short(3), len: short(4) }
    }

    pub(crate) fn change(&self, at: usize) -> Change {
        let (revision, word) = self.revision_and_word(at);
        Change { revision, sub: split_word(word).0 }
    }

    #[inline]
    fn revision_and_word(&self, at: usize) -> (Revision, u32) {
        assert!(at < self.len, "record {at} of {}", self.len);
        let revision = Revision(self.base.0 + self.columns.get(at, 0));
        (revision, self.columns.get_u32(at, 1).rotate_right(1))
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = Entry> {
        (0..self.len).map(|at| self.entry(at))
    }

    /// Returns the number of entries for which `is_before` holds. They must all come first.
    pub(crate) fn partition_point(&self, is_before: impl Fn(&Entry) -> bool) -> usize {
        bisect(0..self.len, |at| is_before(&self.entry(at)))
    }

    /// Finds a change. Revisions are spread evenly in most tables, so it begins at a guess. Each
    /// step of a binary search would wait for memory.
    pub(crate) fn find(&self, change: Change) -> Option<usize> {
        let (first, last) = (self.base.0, self.change(self.len - 1).revision.0);
        let passed = change.revision.0.min(last).checked_sub(first)?;
        let guess = passed.saturating_mul(self.len as u64) / (last - first).saturating_add(1);
        let guess = usize::try_from(guess).ok()?.min(self.len - 1);
        let (mut low, mut high, mut stride) = (guess, guess, 1);
        while 0 < low && change < self.change(low) {
            (low, high, stride) = (low.saturating_sub(stride), low, 4 * stride);
        }
        while high < self.len - 1 && self.change(high) < change {
            (low, high, stride) = (high, (high + stride).min(self.len - 1), 4 * stride);
        }
        let at = bisect(low..high, |at| self.change(at) < change);
        (self.change(at) == change).then_some(at)
    }
}

/// Returns the first position for which `is_before` does not hold, or else the end of the range.
fn bisect(mut range: Range<usize>, is_before: impl Fn(usize) -> bool) -> usize {
    while !range.is_empty() {
        let middle = range.start.midpoint(range.end);
        if is_before(middle) {
            range.start = middle + 1;
        } else {
            range.end = middle;
        }
    }
    range.start
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_finds_exactly_its_changes_however_they_are_spread() {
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
            let table = Table::new(&table);
            for (at, change) in changes.iter().enumerate() {
                assert_eq!(table.find(*change), (at % 2 == 0).then_some(at / 2), "{changes:?}");
            }
        }
    }
}
