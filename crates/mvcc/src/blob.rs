//! A large file that arrives in pieces. Like versions, they stay in memory until a save has written
//! them to segments.
//!
//! A piece is cut into blocks, and each block is the value of a record. Its revision is the
//! position of the piece in the file, and its number within the revision is that of the block. So a
//! short read fetches and verifies only one block.

use std::fmt;
use std::io;
use std::sync::{Arc, Mutex, OnceLock};

use crate::encoding::KeyValue;
use crate::meta::{Kind, word_of};
use crate::revision::{Change, Revision};
use crate::segment::{Entry, Segment, SegmentFile, SegmentSink, Unreadable, Writer};
use crate::slot::lock;

/// Size of all blocks of a piece but the last, in bytes. It is part of the format.
const BLOCK_BYTES: usize = 16 << 10;

/// The key of all records.
const KEY: &[u8] = b"piece";

/// A save should have this fraction of all bytes so far, so that a large blob needs few files.
const SAVE_DIVISOR: u64 = 64;
const SAVE_BYTES_MAX: u64 = 64 << 20;

/// The beginning of a file. Clones share their data.
#[derive(Clone, Default)]
pub struct Blob {
    /// Shared by the clones, so that a save is not taken for that of another file.
    identity: Arc<()>,
    /// They have the first `saved_len` bytes.
    segments: Arc<[Arc<Segment>]>,
    saved_len: u64,
    /// Whether the segments are somebody else's, so that the next save writes all pieces.
    is_borrowed: bool,
    /// The later pieces, each with its position.
    unsaved: Arc<Vec<(u64, Arc<[u8]>)>>,
    len: u64,
}

/// Reads a blob at any position, and remembers whether that has ever failed.
pub struct BlobReader {
    blob: Blob,
    /// The last block that was read, with its position.
    last: Mutex<(u64, Arc<[u8]>)>,
    lost: OnceLock<Unreadable>,
}

/// Returns the position of a block in the file.
fn position_of(entry: &Entry) -> u64 {
    let Change { revision, sub } = entry.change();
    revision.0.saturating_add(u64::from(sub) * BLOCK_BYTES as u64)
}

impl Blob {
    /// Returns the blob of `len` bytes in some segments; `None` if their blocks are out of order.
    pub(crate) fn of_segments(segments: Vec<Arc<Segment>>, len: u64) -> Option<Blob> {
        let positions = segments
            .iter()
            .flat_map(|segment| segment.table().entries())
            .map(|entry| position_of(&entry));
        let is_sorted = positions.chain([len]).is_sorted_by(|a, b| a < b);
        is_sorted.then(|| Blob {
            segments: segments.into(),
            saved_len: len,
            len,
            ..Blob::default()
        })
    }

    /// Returns the length of all pieces in bytes.
    pub fn bytes(&self) -> u64 {
        self.len
    }

    /// Returns the length of the pieces that are in memory, in bytes.
    pub fn unsaved_bytes(&self) -> u64 {
        self.len - self.saved_len
    }

    /// Returns how many unsaved bytes are worth a save; at least `bytes_min`.
    pub fn save_bytes(&self, bytes_min: u64) -> u64 {
        (self.len / SAVE_DIVISOR).min(SAVE_BYTES_MAX).max(bytes_min)
    }

    /// Returns the segments with the saved pieces, in order.
    pub fn segments(&self) -> &[Arc<Segment>] {
        &self.segments
    }

    /// Appends a piece, which must not be empty.
    pub fn push(&mut self, piece: &[u8]) {
        assert!(!piece.is_empty(), "a piece at {} is empty", self.len);
        Arc::make_mut(&mut self.unsaved).push((self.len, piece.into()));
        self.len += piece.len() as u64;
    }

    /// Returns the blob for another owner, whose first save writes all pieces.
    #[must_use]
    pub fn borrowed(self) -> Blob {
        Blob { identity: Arc::default(), is_borrowed: true, ..self }
    }

    /// Writes the unsaved pieces, and returns the blob with all pieces in segments. **Waits for the
    /// disk.**
    ///
    /// # Errors
    ///
    /// The sink fails, or a piece of a [borrowed](Blob::borrowed) blob cannot be read.
    pub fn save<S: SegmentSink>(&self, sink: &mut S) -> Result<Blob, S::Error> {
        let (kept, mut at) =
            if self.is_borrowed { (&[][..], 0) } else { (self.segments(), self.saved_len) };
        let (mut writer, mut record) = (Writer::new(sink, 2 * SAVE_BYTES_MAX), Vec::new());
        while let Some(piece) = self.piece_at(at)? {
            for (number, value) in (0..).zip(piece.chunks(BLOCK_BYTES)) {
                record.clear();
                KeyValue { key: KEY, value, ..KeyValue::default() }.encode(&mut record);
                writer.add(Revision(at), word_of(number, Kind::Put), &record)?;
            }
            at += piece.len() as u64;
        }
        let segments = kept.iter().cloned().chain(writer.finish()?).collect();
        let identity = Arc::clone(&self.identity);
        Ok(Blob { identity, segments, saved_len: self.len, len: self.len, ..Blob::default() })
    }

    /// Takes the result of [`Blob::save`], and frees the memory of the pieces that it has. The save
    /// of another blob is ignored.
    pub fn end_save(&mut self, saved: &Blob) {
        if Arc::ptr_eq(&self.identity, &saved.identity) {
            Arc::make_mut(&mut self.unsaved).retain(|(at, _)| saved.len <= *at);
            self.segments = Arc::clone(&saved.segments);
            (self.saved_len, self.is_borrowed) = (saved.len, false);
        }
    }

    /// Returns the piece that begins at a position; `None` at the end. **Waits for the disk** if it
    /// is saved.
    ///
    /// # Errors
    ///
    /// Its segment is damaged, or the disk fails.
    pub fn piece_at(&self, position: u64) -> Result<Option<Arc<[u8]>>, Unreadable> {
        if self.saved_len <= position {
            let found = self.unsaved.binary_search_by_key(&position, |(at, _)| *at);
            return Ok(found.ok().map(|found| Arc::clone(&self.unsaved[found].1)));
        }
        let (mut piece, mut at) = (Vec::new(), position);
        while at < self.saved_len
            && let (segment, record) = self.find(at)?
            && segment.table().change(record).revision.0 == position
        {
            piece.extend_from_slice(&self.block_at(at)?.1);
            at = position + piece.len() as u64;
        }
        if piece.is_empty() { Err(Unreadable::PIECE) } else { Ok(Some(piece.into())) }
    }

    /// Returns a reader for the pieces so far.
    pub fn reader(&self) -> BlobReader {
        BlobReader { blob: self.clone(), last: Mutex::default(), lost: OnceLock::new() }
    }

    /// Returns the segment and the record with a saved byte.
    fn find(&self, position: u64) -> Result<(&Segment, usize), Unreadable> {
        let has_begun = |entry: &Entry| position_of(entry) <= position;
        let begun = self.segments.partition_point(|segment| has_begun(&segment.table().entry(0)));
        let segment = self.segments[..begun].last().ok_or(Unreadable::PIECE)?;
        Ok((segment, segment.table().partition_point(has_begun) - 1))
    }

    /// Returns the block or the unsaved piece that has a byte, with its position.
    fn block_at(&self, position: u64) -> Result<(u64, Arc<[u8]>), Unreadable> {
        if self.saved_len <= position {
            let begun = self.unsaved.partition_point(|(at, _)| *at <= position);
            return Ok(self.unsaved[begun - 1].clone());
        }
        let (segment, record) = self.find(position)?;
        let (start, mut block) = (position_of(&segment.table().entry(record)), None);
        segment.read(&[record], |_, bytes| {
            block =
                KeyValue::decode(bytes.map_err(|_| Unreadable::PIECE)?).map(|it| it.value.into());
            Ok::<(), Unreadable>(())
        })?;
        let has_byte = |block: &Arc<[u8]>| position - start < block.len() as u64;
        Ok((start, block.filter(has_byte).ok_or(Unreadable::PIECE)?))
    }
}

impl BlobReader {
    /// Checks that no read has failed so far, except behind the end.
    ///
    /// # Errors
    ///
    /// A segment is damaged, or the disk has failed.
    pub fn check(&self) -> Result<(), Unreadable> {
        self.lost.get().copied().map_or(Ok(()), Err)
    }

    fn block_at(&self, position: u64) -> io::Result<(u64, Arc<[u8]>)> {
        let (start, block) = lock(&self.last).clone();
        if (start..start + block.len() as u64).contains(&position) {
            return Ok((start, block));
        }
        let found = self.blob.block_at(position);
        let found = found.map_err(|lost| io::Error::other(*self.lost.get_or_init(|| lost)))?;
        lock(&self.last).clone_from(&found);
        Ok(found)
    }
}

impl SegmentFile for BlobReader {
    fn size(&self) -> u64 {
        self.blob.len
    }

    fn read_at(&self, mut offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        if self.size().checked_sub(offset).is_none_or(|left| left < buffer.len() as u64) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        while !buffer.is_empty() {
            let (start, block) = self.block_at(offset)?;
            let rest = &block[usize::try_from(offset - start).expect("a block is in memory")..];
            let part;
            (part, buffer) = buffer.split_at_mut(rest.len().min(buffer.len()));
            part.copy_from_slice(&rest[..part.len()]);
            offset += part.len() as u64;
        }
        Ok(())
    }
}

impl fmt::Debug for Blob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Blob { len, saved_len, .. } = self;
        write!(f, "Blob of {len} bytes, {saved_len} of them saved")
    }
}

impl fmt::Debug for BlobReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BlobReader").field("blob", &self.blob).finish_non_exhaustive()
    }
}
