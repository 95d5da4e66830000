//! A snapshot for a peer that takes segments: the checkpoint, and the files that it lacks.
//!
//! A list of the segments that the checkpoint names comes first, so that the peer can delete what
//! is left of earlier attempts. Each file comes just before the chunk of the checkpoint that names
//! it, so that the peer can build its index while later files arrive:
//!
//! ```text
//! 0        4                        12
//! "HFSL"   checksum of a segment    more checksums; the size of the files that follow (7 bytes)
//! "HFSG"   checksum of the segment  the next bytes of its file; none after the last
//! ```
//!
//! Release 0.2.0 sends no size, and ignores it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;

use mvcc::{Base, ChunkContent, SegmentBytes, SegmentFile, SegmentSink, Unreadable};
use store::{Save, Snapshot};

const MAGIC: &[u8; 4] = b"HFSG";
const LIST_MAGIC: &[u8; 4] = b"HFSL";

/// What a member has already, and need not be sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stock {
    /// The checksums of its segments, also of those from an interrupted transfer.
    pub files: BTreeSet<u64>,
    /// Its own versions.
    pub base: Option<Base>,
}

/// The chunks of the snapshot. It holds no view, however long the transfer takes.
#[derive(Debug)]
pub(super) struct Feed(VecDeque<Part>);

#[derive(Debug)]
enum Part {
    Chunk(Vec<u8>),
    /// A segment with its checksum.
    File(u64, SegmentBytes),
}

/// A segment with versions that were not saved yet. It exists only in memory, so that a peer can be
/// fed while the disk is full.
#[derive(Debug, Default)]
struct InMemory(Vec<u8>);

impl SegmentFile for InMemory {
    fn size(&self) -> u64 {
        self.0.len() as u64
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let rest = usize::try_from(offset).ok().and_then(|offset| self.0.get(offset..));
        io::Read::read_exact(&mut rest.unwrap_or_default(), buffer)
    }
}

impl SegmentSink for InMemory {
    type Error = Unreadable;

    fn write(&mut self, bytes: &[u8]) -> Result<(), Unreadable> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }

    fn finish(&mut self, _checksum: u64) -> Result<Arc<dyn SegmentFile>, Unreadable> {
        Ok(Arc::new(std::mem::take(self)))
    }
}

impl Feed {
    pub(super) fn new(
        snapshot: Snapshot,
        mut save: Save,
        stock: Stock,
    ) -> Result<Feed, Unreadable> {
        if let Some(base) = stock.base {
            save.continue_from(base);
        }
        let saved = save.run(&mut InMemory::default())?;
        let lacking = saved.segments().filter(|segment| !stock.files.contains(&segment.checksum()));
        let mut lacking: BTreeMap<_, _> = lacking.map(|it| (it.checksum(), it)).collect();
        let named = saved.checksums().flat_map(u64::to_le_bytes);
        let size = lacking.values().map(|it| it.file().size()).sum::<u64>().to_le_bytes();
        let list =
            LIST_MAGIC.iter().copied().chain(named).chain(size.into_iter().take(7)).collect();
        let mut parts = VecDeque::from([Part::Chunk(list)]);
        for chunk in snapshot.chunks_with(&saved) {
            let chunk = chunk?;
            let files = named_in(&chunk).into_iter().filter_map(|it| lacking.remove(&it));
            parts.extend(files.map(|it| Part::File(it.checksum(), SegmentBytes::of(it.clone()))));
            parts.push_back(Part::Chunk(chunk));
        }
        Ok(Feed(parts))
    }
}

impl Iterator for Feed {
    type Item = Result<Vec<u8>, Unreadable>;

    fn next(&mut self) -> Option<Self::Item> {
        let (checksum, mut bytes) = match self.0.pop_front()? {
            Part::Chunk(chunk) => return Some(Ok(chunk)),
            Part::File(checksum, bytes) => (checksum, bytes),
        };
        let piece = bytes.next().inspect(|_| self.0.push_front(Part::File(checksum, bytes)));
        let piece = piece.unwrap_or(Ok(Vec::new()));
        Some(piece.map(|piece| [MAGIC, &checksum.to_le_bytes()[..], &piece].concat()))
    }
}

/// Returns the checksums of the segments that a chunk of a checkpoint names.
pub(super) fn named_in(chunk: &[u8]) -> Vec<u64> {
    match ChunkContent::of(chunk) {
        ChunkContent::Segment(checksum) => vec![checksum],
        ChunkContent::Versions | ChunkContent::Other => store::segments_of_pieces(chunk),
    }
}

/// Returns the checksum and the bytes in a chunk with a piece of a segment.
pub(crate) fn segment_piece(chunk: &[u8]) -> Option<(u64, &[u8])> {
    let (checksum, bytes) = chunk.strip_prefix(MAGIC)?.split_first_chunk()?;
    Some((u64::from_le_bytes(*checksum), bytes))
}

/// Returns the checksums in a chunk with the list of segments, and the size of those that will be
/// sent, in bytes; zero if it is unknown.
pub(crate) fn segment_list(chunk: &[u8]) -> Option<(BTreeSet<u64>, u64)> {
    let (checksums, size) = chunk.strip_prefix(LIST_MAGIC)?.as_chunks();
    let size = size.iter().rfold(0, |size, byte| size << 8 | u64::from(*byte));
    Some((checksums.iter().copied().map(u64::from_le_bytes).collect(), size))
}
