//! Reads the whole file of a segment for a peer, so that no damage spreads.

use std::sync::Arc;

use super::format::HEAD;
use super::{Index, READ_BYTES_MAX, Segment, Unreadable};

/// The verified bytes of a segment's file, in pieces that are not empty. Each call of `next`
/// **waits for the disk**.
#[derive(Debug)]
pub struct SegmentBytes {
    segment: Arc<Segment>,
    /// The next record; `None` after the end or an error.
    next: Option<usize>,
}

impl SegmentBytes {
    /// Begins to read a segment.
    pub fn of(segment: Arc<Segment>) -> SegmentBytes {
        SegmentBytes { segment, next: Some(0) }
    }

    fn piece(&mut self, first: usize) -> Result<Vec<u8>, Unreadable> {
        let segment = &self.segment;
        if first == segment.table.len() {
            return segment.read_index().map(Index::into_bytes).ok_or(Unreadable(segment.first()));
        }
        let start = u64::from(segment.table.entry(first).offset);
        let end = segment.table.partition_point(|it| it.end() <= start + READ_BYTES_MAX);
        let records: Vec<usize> = (first..end.max(first + 1)).collect();
        let len = segment.table.entry(first + records.len() - 1).end() - start;
        let mut piece = Vec::with_capacity(HEAD.len() + usize::try_from(len).unwrap_or_default());
        if first == 0 {
            piece.extend_from_slice(HEAD);
        }
        segment.read(&records, |_, record| record.map(|record| piece.extend_from_slice(record)))?;
        self.next = Some(first + records.len());
        Ok(piece)
    }
}

impl Iterator for SegmentBytes {
    type Item = Result<Vec<u8>, Unreadable>;

    fn next(&mut self) -> Option<Self::Item> {
        let first = self.next.take()?;
        Some(self.piece(first))
    }
}
