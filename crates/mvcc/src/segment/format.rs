//! The format of a segment's file.
//!
//! ```text
//! file     = head, records, index, end                numbers are little-endian
//!
//! head     0            8
//!          "HOLDFSEG"   format (u64)
//!
//! record   mvccpb.KeyValue as protobuf; of a tombstone the key alone
//!
//! index    0                       4           8               12           16
//! for each sub (u32), bit 31 =     CRC (u32)   bytes of the    bytes that   mvccpb.KeyValue
//! record   this is a tombstone                 record (u32)    follow (u32) without the value
//!
//! end      0                       8
//!          offset of the index     checksum (u64)
//! ```
//!
//! Records are in the order of their changes, without gaps between them. The CRC is that of the
//! module `crc`. The checksum is the XXH64 hash of the index, seeded with its offset. So it
//! identifies all contents, and a start reads only the index.

use std::sync::{Arc, Mutex};

use super::{Entry, Finding, Segment, SegmentFile, Table, Unreadable};
use crate::crc::RecordCrc;
use crate::encoding::KeyValue;
use crate::hash::hash;
use crate::meta::{Kind, Meta, split_word};
use crate::revision::{Change, Revision};

pub(super) const HEAD: &[u8; 16] = b"HOLDFSEG\x01\0\0\0\0\0\0\0";
const END_BYTES: u64 = 16;

/// Usual size of a record's part of the index, in bytes.
pub(super) const INDEX_BYTES_ESTIMATE: u64 = 80;

/// Number of records from which the size of a full segment's index is estimated.
const SAMPLED_RECORDS: usize = 4096;

/// Where new segments are written, one after the other.
pub trait SegmentSink {
    /// Why a segment cannot be written.
    type Error: From<Unreadable>;

    /// Appends bytes to the current file, or begins one.
    ///
    /// # Errors
    ///
    /// The bytes cannot be written.
    fn write(&mut self, bytes: &[u8]) -> Result<(), Self::Error>;

    /// Reports that a cleaning has left out dead records of this size, in bytes. The disk may have
    /// read them all the same.
    fn on_skipped(&mut self, _bytes: u64) {}

    /// Ends the current file, whose contents have this checksum, and opens it for reading.
    ///
    /// # Errors
    ///
    /// The file cannot be completed.
    fn finish(&mut self, checksum: u64) -> Result<Arc<dyn SegmentFile>, Self::Error>;
}

/// Writes records into as many segments as their size needs.
pub(crate) struct Writer<'s, S> {
    sink: &'s mut S,
    segment_bytes: u64,
    offset: u64,
    table: Vec<Entry>,
    index: Vec<u8>,
    written: Vec<Arc<Segment>>,
}

impl<'s, S: SegmentSink> Writer<'s, S> {
    /// Creates a writer. A segment is complete when it has `segment_bytes` bytes, at most 1 GiB.
    pub(crate) fn new(sink: &'s mut S, segment_bytes: u64) -> Writer<'s, S> {
        let (table, index, written) = Default::default();
        Writer { sink, segment_bytes: segment_bytes.min(1 << 30), offset: 0, table, index, written }
    }

    /// Appends the record of a change, which must be later than all others.
    pub(crate) fn add(
        &mut self,
        revision: Revision,
        word: u32,
        record: &[u8],
    ) -> Result<(), S::Error> {
        let (sub, kind) = split_word(word);
        let crc = RecordCrc::of(Change { revision, sub }, kind, record).crc;
        let fields = KeyValue::decode(record).expect("the bytes of a version are well formed");
        self.append(word, crc, KeyValue { value: &[], mod_revision: revision.0, ..fields }, record)
    }

    /// Leaves out dead records.
    pub(crate) fn skip(&mut self, dead: impl Iterator<Item = Entry>) {
        self.sink.on_skipped(dead.map(|entry| u64::from(entry.len)).sum());
    }

    /// Appends a record whose value is lost. It keeps its CRC, so reading it still fails, and the
    /// right bytes still repair it.
    pub(crate) fn add_lost(&mut self, entry: &Entry, fields: KeyValue<'_>) -> Result<(), S::Error> {
        self.append(entry.word, entry.crc, fields, &vec![0; entry.record_len()])
    }

    fn append(
        &mut self,
        word: u32,
        crc: u32,
        fields: KeyValue<'_>,
        record: &[u8],
    ) -> Result<(), S::Error> {
        if self.segment_bytes <= self.offset + self.index.len() as u64 {
            self.end_segment()?;
        }
        if self.table.is_empty() {
            self.sink.write(HEAD)?;
            self.offset = HEAD.len() as u64;
        }
        let short = |len: usize| u32::try_from(len).expect("a version is shorter than 4 GiB");
        let offset = u32::try_from(self.offset).expect("a segment ends after 1 GiB");
        let revision = Revision(fields.mod_revision);
        let entry = Entry { revision, word, crc, offset, len: short(record.len()) };
        let is_next = self.table.last().is_none_or(|last| last.change() < entry.change());
        assert!(is_next, "{entry:?} is out of order");
        let at = self.index.len();
        if self.table.len() == SAMPLED_RECORDS {
            // Growing in steps would copy the index, and fault in new memory for each step.
            let parts = self.segment_bytes / (self.offset + at as u64);
            let parts = usize::try_from(parts).expect("a segment ends after 1 GiB");
            self.index.reserve(at * parts);
            self.table.reserve(SAMPLED_RECORDS * parts);
        }
        self.index.extend([word, entry.crc, entry.len, 0].into_iter().flat_map(u32::to_le_bytes));
        fields.encode(&mut self.index);
        let fields_len = short(self.index.len() - at - 16);
        self.index[at + 12..at + 16].copy_from_slice(&fields_len.to_le_bytes());
        self.table.push(entry);
        self.offset += record.len() as u64;
        self.sink.write(record)
    }

    /// Returns the segments that were written.
    pub(crate) fn finish(mut self) -> Result<Vec<Arc<Segment>>, S::Error> {
        self.end_segment()?;
        Ok(self.written)
    }

    fn end_segment(&mut self) -> Result<(), S::Error> {
        if self.table.is_empty() {
            return Ok(());
        }
        let (offset, bytes) = (self.offset, std::mem::take(&mut self.index));
        let checksum = hash(&bytes, offset);
        self.sink.write(&Index { offset, checksum, bytes }.into_bytes())?;
        let (file, table) =
            (self.sink.finish(checksum)?, Table::new(&std::mem::take(&mut self.table)));
        self.written.push(Arc::new(Segment { file, checksum, table, damage: Mutex::default() }));
        self.offset = 0;
        Ok(())
    }
}

/// The verified index of a segment. It may come from a peer, so its contents are checked too.
pub(crate) struct Index {
    offset: u64,
    checksum: u64,
    bytes: Vec<u8>,
}

/// Why an index cannot be read.
pub(super) enum Failure {
    /// A read has failed. The error may be temporary.
    Disk(Finding),
    /// The file was read, but its contents are wrong.
    Contents(Finding),
}

impl Index {
    /// Lets the disk read the indexes of all files while the first ones are processed. Errors are
    /// left to [`Index::read`].
    pub(crate) fn prefetch<'f>(files: impl Iterator<Item = &'f Arc<dyn SegmentFile>> + Clone) {
        let end_of = |file: &Arc<dyn SegmentFile>| file.size().saturating_sub(END_BYTES);
        for file in files.clone() {
            file.prefetch(0..HEAD.len() as u64);
            file.prefetch(end_of(file)..file.size());
        }
        for file in files {
            let mut offset = [0; 8];
            if file.read_at(end_of(file), &mut offset).is_ok() {
                file.prefetch(u64::from_le_bytes(offset)..file.size());
            }
        }
    }

    /// Reads the index of the segment with this checksum.
    pub(crate) fn read(file: &dyn SegmentFile, checksum: u64) -> Result<Index, Finding> {
        Index::read_from(file, checksum).map_err(|(Failure::Disk(it) | Failure::Contents(it))| it)
    }

    pub(super) fn read_from(file: &dyn SegmentFile, checksum: u64) -> Result<Index, Failure> {
        let finding = |offset, expected: &str, found: &str| Finding {
            offset,
            expected: expected.to_owned(),
            found: found.to_owned(),
        };
        let wrong =
            |offset, expected: &str, found| Failure::Contents(finding(offset, expected, found));
        let read = |offset, expected, buffer: &mut [u8]| {
            file.read_at(offset, buffer)
                .map_err(|error| Failure::Disk(finding(offset, expected, &error.to_string())))
        };
        let (mut head, mut end) = ([0; 16], [[0; 8]; 2]);
        read(0, "the head of a segment", &mut head)?;
        if head != *HEAD {
            return Err(wrong(0, "the head of a segment in format 1", "something else"));
        }
        let end_at = file.size().saturating_sub(END_BYTES);
        read(end_at, "the end of a segment", end.as_flattened_mut())?;
        let [offset, noted] = end.map(u64::from_le_bytes);
        let len = end_at.checked_sub(offset).and_then(|len| usize::try_from(len).ok());
        let Some(len) = len.filter(|_| noted == checksum) else {
            let expected = format!("the end of segment {checksum:016x}");
            return Err(wrong(end_at, &expected, "something else"));
        };
        let mut bytes = vec![0; len];
        read(offset, "an index", &mut bytes)?;
        if hash(&bytes, offset) != checksum {
            let expected = format!("an index with the checksum {checksum:016x}");
            return Err(wrong(offset, &expected, "another one"));
        }
        Ok(Index { offset, checksum, bytes })
    }

    /// Returns the index with the end of the file.
    pub(super) fn into_bytes(mut self) -> Vec<u8> {
        self.bytes.extend([self.offset, self.checksum].into_iter().flat_map(u64::to_le_bytes));
        self.bytes
    }

    /// Calls `visit` with the number, the key and the numbers of each record, and returns the
    /// segment.
    pub(crate) fn open(
        self,
        file: Arc<dyn SegmentFile>,
        mut visit: impl FnMut(usize, &[u8], Meta) -> Result<(), &'static str>,
    ) -> Result<Segment, &'static str> {
        let invalid = "the index of a segment is invalid";
        let (mut rest, mut table) = (&self.bytes[..], Vec::<Entry>::new());
        let mut next = HEAD.len() as u64;
        while !rest.is_empty() {
            let (numbers, behind) = rest.split_first_chunk::<16>().ok_or(invalid)?;
            let numbers = numbers.as_chunks().0;
            let [word, crc, len, fields_len] =
                [0, 1, 2, 3].map(|at| u32::from_le_bytes(numbers[at]));
            let encoded;
            (encoded, rest) = behind.split_at_checked(fields_len as usize).ok_or(invalid)?;
            let fields = KeyValue::decode(encoded).ok_or(invalid)?;
            let offset = u32::try_from(next).map_err(|_| invalid)?;
            let entry = Entry { revision: Revision(fields.mod_revision), word, crc, offset, len };
            let is_next = table.last().is_none_or(|last| last.change() < entry.change());
            let message_len = match split_word(word).1 {
                Kind::Put => len as usize,
                Kind::Delete => encoded.len(),
            };
            if !is_next || fields.key.is_empty() || message_len < encoded.len() {
                return Err(invalid);
            }
            visit(table.len(), fields.key, Meta::new(word, &fields, message_len))?;
            table.push(entry);
            next = entry.end();
        }
        if table.is_empty() || next != self.offset {
            return Err(invalid);
        }
        let checksum = self.checksum;
        Ok(Segment { file, checksum, table: Table::new(&table), damage: Mutex::default() })
    }
}
