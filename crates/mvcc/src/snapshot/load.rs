//! Loading snapshots. Streams are untrusted input, so everything in them is checked.

mod census;
mod pieces;
mod records;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

pub use self::census::Census;
pub use self::records::{Records, RecordsError};
use super::{ChunkKind, FORMAT, FORMAT_WITH_SEGMENTS, HEADER, MAGIC};
use crate::encoding::KeyValue;
use crate::hash::hash;
use crate::meta::{Meta, Stored};
use crate::revision::Revision;
use crate::segment::{Finding, Index, SegmentFile};
use crate::spill::{Runs, ScratchError, Spill};
use crate::store::{ByChange, ByKey, Store};

/// The files of segments, by their checksums.
pub type SegmentFiles = BTreeMap<u64, Arc<dyn SegmentFile>>;

/// Reasons to reject a stream. Chunks are numbered from 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoadError {
    /// This chunk is damaged, or is not the expected next chunk.
    Damaged(u64),
    /// This program does not support the stream's format.
    Format(u32),
    /// This chunk has a valid checksum, but invalid contents.
    Wrong(u64, &'static str),
    /// The stream ends after this many chunks, without an end chunk.
    Unfinished(u64),
    /// There is no file of the segment with this checksum.
    SegmentMissing(u64),
    /// The index of the segment with this checksum is damaged.
    SegmentDamaged(u64, Finding),
    /// Only with a [`Spill`]: a temporary file fails.
    Scratch(ScratchError),
}

impl fmt::Display for LoadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LoadError::Scratch(error) => error.fmt(f),
            LoadError::Damaged(chunk) => {
                write!(f, "chunk {chunk} of the snapshot is damaged or out of order")
            }
            LoadError::Format(found) => {
                write!(
                    f,
                    "the keys have format {found}, but only formats up to \
                     {FORMAT_WITH_SEGMENTS} are supported"
                )
            }
            LoadError::Wrong(chunk, what) => {
                write!(f, "chunk {chunk} of the snapshot is invalid: {what}")
            }
            LoadError::Unfinished(chunks) => {
                write!(f, "the snapshot is incomplete: it ends after {chunks} chunks")
            }
            LoadError::SegmentMissing(checksum) => write!(f, "segment {checksum:016x} is missing"),
            LoadError::SegmentDamaged(checksum, Finding { offset, expected, found }) => write!(
                f,
                "segment {checksum:016x} is damaged at offset {offset}: expected {expected}, \
                 found {found}"
            ),
        }
    }
}

impl std::error::Error for LoadError {}

/// Builds a store from the chunks of a stream.
#[derive(Default)]
pub struct Loader {
    chunks: u64,
    checksum: u64,
    stage: Stage,
    files: SegmentFiles,
    spill: Option<Spill>,
    versions: u64,
}

#[derive(Default)]
enum Stage {
    #[default]
    Head,
    Versions(Box<ByKey>, Option<Box<Runs>>),
    Segments(Box<ByChange>),
    Done(Box<Store>),
}

impl fmt::Debug for Loader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loader").field("chunks", &self.chunks).finish_non_exhaustive()
    }
}

impl Loader {
    /// Creates a loader for a stream that names no segments.
    pub fn new() -> Loader {
        Loader::default()
    }

    /// Creates a loader for a stream that may name these segments. It reads their indexes, and no
    /// values.
    pub fn with_segments(files: SegmentFiles) -> Loader {
        Loader { files, ..Loader::default() }
    }

    /// Adds the file of a segment that a later chunk may name.
    pub fn add_file(&mut self, checksum: u64, file: Arc<dyn SegmentFile>) {
        Index::prefetch(std::iter::once(&file));
        self.files.insert(checksum, file);
    }

    /// Lets the values of a stream in format 1 go elsewhere, so that all are cold.
    #[must_use]
    pub fn spilling(self, spill: Option<Spill>) -> Loader {
        Loader { spill, ..self }
    }

    /// Loads the next chunk.
    ///
    /// # Errors
    ///
    /// The chunk is damaged or invalid, or so is a segment. The loader must then be discarded.
    pub fn push(&mut self, chunk: &[u8]) -> Result<(), LoadError> {
        let (kind, payload) = self.open(chunk).ok_or(LoadError::Damaged(self.chunks))?;
        self.stage = match (std::mem::take(&mut self.stage), kind) {
            (Stage::Head, ChunkKind::Head) => self.head(payload)?,
            (Stage::Versions(mut builder, mut runs), ChunkKind::Versions) => {
                let mut rest = payload;
                while !rest.is_empty() {
                    self.add_version(&mut builder, runs.as_deref_mut(), &mut rest)?;
                    self.versions += 1;
                }
                Stage::Versions(builder, runs)
            }
            (Stage::Segments(mut builder), ChunkKind::Segment) => {
                self.add_segment(&mut builder, payload)?;
                Stage::Segments(builder)
            }
            (Stage::Versions(builder, runs), ChunkKind::End) => {
                let built =
                    match runs.map(|runs| runs.finish()).transpose().map_err(LoadError::Scratch)? {
                        None => builder.finish(),
                        Some(Some(segments)) => builder.finish_saved(segments),
                        Some(None) => Err(ByKey::SAME_CHANGE),
                    };
                let store = built.map_err(|what| self.wrong(what))?;
                self.end(store, (self.versions, "the number of versions is wrong"), payload)?
            }
            (Stage::Segments(builder), ChunkKind::End) => {
                let store = builder.finish();
                let bytes = store.now().live_bytes as u64;
                self.end(store, (bytes, "the size of the keys is wrong"), payload)?
            }
            (Stage::Head | Stage::Versions(..) | Stage::Segments(_) | Stage::Done(_), _) => {
                return Err(LoadError::Damaged(self.chunks));
            }
        };
        self.chunks += 1;
        Ok(())
    }

    /// Returns the loaded store.
    ///
    /// # Errors
    ///
    /// The end chunk is missing.
    pub fn finish(self) -> Result<Store, LoadError> {
        match self.stage {
            Stage::Done(store) => Ok(*store),
            Stage::Head | Stage::Versions(..) | Stage::Segments(_) => {
                Err(LoadError::Unfinished(self.chunks))
            }
        }
    }

    fn wrong(&self, what: &'static str) -> LoadError {
        LoadError::Wrong(self.chunks, what)
    }

    /// Checks the header and the checksum of a chunk. Returns its kind and payload.
    fn open<'c>(&mut self, chunk: &'c [u8]) -> Option<(ChunkKind, &'c [u8])> {
        let (header, payload) = chunk.split_at_checked(HEADER)?;
        let len = read_u64(&header[8..16]);
        let checksum = hash(payload, hash(&header[..16], self.checksum));
        let is_whole = header[..4] == MAGIC
            && usize::try_from(len) == Ok(payload.len())
            && read_u64(&header[16..]) == checksum;
        self.checksum = checksum;
        let kinds = [ChunkKind::Head, ChunkKind::Versions, ChunkKind::End, ChunkKind::Segment];
        let kind = kinds.into_iter().find(|kind| *kind as u32 == read_u32(&header[4..8]))?;
        is_whole.then_some((kind, payload))
    }

    fn head(&self, payload: &[u8]) -> Result<Stage, LoadError> {
        if payload.len() < 4 {
            return Err(self.wrong("the head is too short"));
        }
        let format = read_u32(payload);
        if !(FORMAT..=FORMAT_WITH_SEGMENTS).contains(&format) {
            return Err(LoadError::Format(format));
        }
        if payload.len() != 32 {
            return Err(self.wrong("the head must have 32 bytes"));
        }
        let revision = Revision(read_u64(&payload[8..]));
        let compacted = match (read_u32(&payload[4..]), Revision(read_u64(&payload[16..]))) {
            (0, Revision(0)) => None,
            (1, compacted) if compacted <= revision => Some(compacted),
            _ => return Err(self.wrong("the compacted revision is invalid")),
        };
        if revision < Revision::FIRST {
            return Err(self.wrong("the revision is zero"));
        }
        let digest = read_u64(&payload[24..]);
        Ok(match format {
            FORMAT => {
                let runs = self.spill.clone().map(|spill| Box::new(Runs::new(spill, revision)));
                Stage::Versions(Box::new(ByKey::new(revision, compacted, digest)), runs)
            }
            _ => {
                Index::prefetch(self.files.values());
                Stage::Segments(Box::new(ByChange::new(revision, compacted, digest)))
            }
        })
    }

    /// Adds the version at the front of a payload, and removes it there.
    fn add_version(
        &self,
        builder: &mut ByKey,
        runs: Option<&mut Runs>,
        rest: &mut &[u8],
    ) -> Result<(), LoadError> {
        let (word, fields, encoded) = take_version(rest).map_err(|what| self.wrong(what))?;
        let meta = Meta::new(word, &fields, encoded.len());
        if meta.is_tombstone() && !fields.value.is_empty() {
            return Err(self.wrong("a version contradicts the previous one"));
        }
        let stored = match runs {
            Some(_) => Stored { meta, body: None },
            None => Stored::of(word, &fields, encoded),
        };
        builder.add(fields.key, stored).map_err(|what| self.wrong(what))?;
        runs.map_or(Ok(()), |runs| runs.add(fields.key, meta, encoded)).map_err(LoadError::Scratch)
    }

    fn add_segment(&self, builder: &mut ByChange, payload: &[u8]) -> Result<(), LoadError> {
        let (checksum, dead) = payload.split_first_chunk().ok_or(self.wrong("it is too short"))?;
        let checksum = u64::from_le_bytes(*checksum);
        let file = self.files.get(&checksum).ok_or(LoadError::SegmentMissing(checksum))?;
        let index = Index::read(&**file, checksum);
        let index = index.map_err(|finding| LoadError::SegmentDamaged(checksum, finding))?;
        builder.add(Arc::clone(file), index, dead).map_err(|what| self.wrong(what))
    }

    /// Checks the numbers in the end chunk. The first one is given with its error.
    fn end(
        &self,
        store: Store,
        first: (u64, &'static str),
        payload: &[u8],
    ) -> Result<Stage, LoadError> {
        if payload.len() != 16 || read_u64(payload) != first.0 {
            return Err(self.wrong(first.1));
        }
        if read_u64(&payload[8..]) != store.now().live.len() as u64 {
            return Err(self.wrong("the number of keys is wrong"));
        }
        Ok(Stage::Done(Box::new(store)))
    }
}

/// Removes the version at the front of a payload. Returns its word, its fields and their encoding.
fn take_version<'p>(rest: &mut &'p [u8]) -> Result<(u32, KeyValue<'p>, &'p [u8]), &'static str> {
    let short = "a version is truncated";
    let (header, behind) = rest.split_at_checked(8).ok_or(short)?;
    let len = usize::try_from(read_u32(&header[4..])).map_err(|_| short)?;
    let (encoded, behind) = behind.split_at_checked(len).ok_or(short)?;
    *rest = behind;
    let fields = KeyValue::decode(encoded).ok_or("the encoding of a version is invalid")?;
    Ok((read_u32(header), fields, encoded))
}

fn read_u32(bytes: &[u8]) -> u32 {
    u32::from_le_bytes(bytes[..4].try_into().expect("the slice has four bytes"))
}

fn read_u64(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(bytes[..8].try_into().expect("the slice has eight bytes"))
}
