//! Snapshots: a store as a stream of bytes, split into chunks. Format 1 has all versions. Format 2
//! only names the segments that have them.
//!
//! ```text
//! format 1 = head chunk, chunks of versions, end chunk
//! format 2 = head chunk, a chunk for each segment, end chunk
//!
//! chunk    0       4       8              16               24
//!          "HFCK"  kind    payload bytes  checksum         payload
//!                  (u32)   (u64)          (u64)
//!
//! kind 1   0       4             8          16           24
//! head     format  1 if it was   revision   compacted    digest
//!          (u32)   compacted     (u64)      (u64)        (u64)
//!                  (u32)
//!
//! kind 2   0                       4               8
//! each     sub (u32), bit 31 =     bytes that      mvccpb.KeyValue as protobuf
//! version  this is a tombstone     follow (u32)
//!
//! kind 3   0          8
//! end      versions   keys that exist
//!          (u64)      (u64)              in format 2, their bytes instead of the versions
//!
//! kind 4   0               8
//! segment  its checksum    a bit for each record, from the lowest one on: whether it is dead
//! ```
//!
//! Numbers are little-endian. Versions are sorted by key and then by revision. A checksum is the
//! XXH64 hash of the 16 bytes before it, seeded with the checksum of the previous chunk, and then
//! of the payload, seeded with that hash. So the loader detects missing, moved and foreign chunks
//! as well as damaged ones. In format 1, equal contents give equal streams on all members.

mod load;
#[cfg(test)]
mod tests;

use std::fmt;

pub use self::load::{Census, LoadError, Loader, Records, RecordsError, SegmentFiles};
use crate::hash::hash;
use crate::key_range::KeyRange;
use crate::meta::Stored;
use crate::save::Saved;
use crate::segment::Unreadable;
use crate::slot::Slot;
use crate::version::{Resident, Version};
use crate::view::View;

const MAGIC: [u8; 4] = *b"HFCK";
const FORMAT: u32 = 1;
const FORMAT_WITH_SEGMENTS: u32 = 2;
const HEADER: usize = 24;

/// Kind of a chunk. These numbers are on disks and must never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChunkKind {
    Head = 1,
    Versions = 2,
    End = 3,
    Segment = 4,
}

/// Writes a view as a stream in format 1. Each call of `next` returns one chunk, and **waits for
/// the disk** if its versions are cold. The stream ends after an error.
pub struct Snapshot {
    view: View,
    chunk_bytes: usize,
    stage: Stage,
    chain: Chain,
    versions: u64,
    /// The last key that was begun, and its versions that are left, newest first.
    key: Option<(Slot, Vec<Stored>)>,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    Head,
    Versions,
    Done,
}

/// The checksum of the last chunk.
#[derive(Debug, Default)]
struct Chain(u64);

impl Chain {
    /// Fills in the header of a chunk.
    fn seal(&mut self, kind: ChunkKind, mut chunk: Vec<u8>) -> Vec<u8> {
        let (header, payload) = chunk.split_at_mut(HEADER);
        header[..4].copy_from_slice(&MAGIC);
        header[4..8].copy_from_slice(&(kind as u32).to_le_bytes());
        header[8..16].copy_from_slice(&(payload.len() as u64).to_le_bytes());
        self.0 = hash(payload, hash(&header[..16], self.0));
        header[16..].copy_from_slice(&self.0.to_le_bytes());
        chunk
    }

    fn chunk(&mut self, kind: ChunkKind, payload: &[u8]) -> Vec<u8> {
        self.seal(kind, [&[0; HEADER], payload].concat())
    }

    fn head(&mut self, format: u32, view: &View) -> Vec<u8> {
        let mut payload = format.to_le_bytes().to_vec();
        payload.extend_from_slice(&u32::from(view.compacted.is_some()).to_le_bytes());
        payload.extend_from_slice(&view.revision.0.to_le_bytes());
        payload.extend_from_slice(&view.compacted.unwrap_or_default().0.to_le_bytes());
        payload.extend_from_slice(&view.digest.to_le_bytes());
        self.chunk(ChunkKind::Head, &payload)
    }

    fn end(&mut self, first: u64, view: &View) -> Vec<u8> {
        let payload = [first, view.live.len() as u64].map(u64::to_le_bytes);
        self.chunk(ChunkKind::End, payload.as_flattened())
    }
}

impl Saved {
    /// Returns the chunks of a stream in format 2.
    pub fn chunks(&self) -> Vec<Vec<u8>> {
        let mut chain = Chain::default();
        let mut chunks = vec![chain.head(FORMAT_WITH_SEGMENTS, &self.view)];
        let base = self.base.segments.iter().map(|(checksum, dead)| (*checksum, dead));
        for (checksum, dead) in
            base.chain(self.held.iter().map(|it| (it.segment.checksum(), &it.dead)))
        {
            let payload = [&checksum.to_le_bytes(), &dead[..]].concat();
            chunks.push(chain.chunk(ChunkKind::Segment, &payload));
        }
        chunks.push(chain.end(self.view.live_bytes as u64, &self.view));
        chunks
    }
}

/// What a chunk has of the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChunkContent {
    /// Versions. Its stream names no segments.
    Versions,
    /// The segment with this checksum.
    Segment(u64),
    /// Neither.
    Other,
}

impl ChunkContent {
    /// Looks at a chunk of any stream, without verifying it.
    pub fn of(chunk: &[u8]) -> ChunkContent {
        let kind = chunk.strip_prefix(&MAGIC).and_then(<[u8]>::first_chunk).copied();
        let is = |wanted: ChunkKind| kind == Some((wanted as u32).to_le_bytes());
        match chunk.get(HEADER..).and_then(<[u8]>::first_chunk) {
            Some(checksum) if is(ChunkKind::Segment) => {
                ChunkContent::Segment(u64::from_le_bytes(*checksum))
            }
            _ if is(ChunkKind::Versions) => ChunkContent::Versions,
            _ => ChunkContent::Other,
        }
    }
}

impl Snapshot {
    /// Starts a stream. A chunk is complete when its payload has at least `chunk_bytes` bytes.
    pub fn new(view: View, chunk_bytes: usize) -> Snapshot {
        let chain = Chain::default();
        Snapshot { view, chunk_bytes, stage: Stage::Head, chain, versions: 0, key: None }
    }

    /// Returns the versions of the next chunk, and its size in bytes.
    fn next_versions(&mut self) -> (Vec<Version>, usize) {
        let view = &self.view;
        let after = self.key.as_ref().map(|(slot, _)| [slot.key(), &[0]].concat());
        let mut slots = view.slots(KeyRange::From(after.as_deref().unwrap_or_default()));
        let (mut versions, mut bytes) = (Vec::new(), 0);
        while bytes < self.chunk_bytes.max(1) {
            if let Some((slot, left)) = &mut self.key
                && let Some(stored) = left.pop()
            {
                bytes += 8 + stored.meta.encoded_len();
                versions.push(view.version(slot, stored));
                continue;
            }
            let Some(slot) = slots.next() else { break };
            let mut left = self.key.take().map(|(_, empty)| empty).unwrap_or_default();
            left.extend(view.history(slot, view.log.end()));
            self.key = Some((slot.clone(), left));
        }
        (versions, HEADER + bytes)
    }

    fn next_chunk(&mut self) -> Result<Vec<u8>, Unreadable> {
        self.stage = Stage::Done;
        let (versions, bytes) = self.next_versions();
        if versions.is_empty() {
            return Ok(self.chain.end(self.versions, &self.view));
        }
        self.versions += versions.len() as u64;
        let mut chunk = Vec::with_capacity(bytes);
        chunk.resize(HEADER, 0);
        for version in Resident::load_all(versions)? {
            let len =
                u32::try_from(version.encoded_len()).expect("a version is shorter than 4 GiB");
            chunk.extend_from_slice([version.word(), len].map(u32::to_le_bytes).as_flattened());
            chunk.extend_from_slice(version.encoded());
        }
        self.stage = Stage::Versions;
        Ok(self.chain.seal(ChunkKind::Versions, chunk))
    }
}

impl Iterator for Snapshot {
    type Item = Result<Vec<u8>, Unreadable>;

    fn next(&mut self) -> Option<Self::Item> {
        match self.stage {
            Stage::Head => {
                self.stage = Stage::Versions;
                Some(Ok(self.chain.head(FORMAT, &self.view)))
            }
            Stage::Versions => Some(self.next_chunk()),
            Stage::Done => None,
        }
    }
}

impl fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Snapshot").field("stage", &self.stage).finish_non_exhaustive()
    }
}
