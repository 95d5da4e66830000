//! Loading snapshots. Streams are untrusted input, so everything in them is checked.

mod records;

use std::fmt;

pub use self::records::{Records, RecordsError};
use super::{ChunkKind, FORMAT, HEADER, MAGIC, TOMBSTONE};
use crate::encoding::KeyValue;
use crate::hash::hash;
use crate::retained::is_kept;
use crate::revision::{Change, Revision};
use crate::store::Store;
use crate::tree::{Builder, ByChange, ByKey, ByKeyAndChange, Tree};
use crate::version::{Kind, Version};
use crate::view::View;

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
}

impl fmt::Display for LoadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LoadError::Damaged(chunk) => {
                write!(f, "chunk {chunk} of the snapshot is damaged or out of order")
            }
            LoadError::Format(found) => {
                write!(f, "the snapshot has format {found}, but only format {FORMAT} is supported")
            }
            LoadError::Wrong(chunk, what) => {
                write!(f, "chunk {chunk} of the snapshot is invalid: {what}")
            }
            LoadError::Unfinished(chunks) => {
                write!(f, "the snapshot is incomplete: it ends after {chunks} chunks")
            }
        }
    }
}

impl std::error::Error for LoadError {}

/// Builds a store from the chunks of a stream.
pub struct Loader {
    chunks: u64,
    checksum: u64,
    stage: Stage,
    view: View,
    live: Builder<ByKey>,
    past: Builder<ByKeyAndChange>,
    versions: u64,
    /// The last version read. It is placed when the next one shows whether it was superseded.
    last: Option<Version>,
    /// The latest versions of existing keys that are attached to a lease.
    leased: Vec<Version>,
    /// Entries of the log, not sorted yet. Each has its change, so that sorting need not read the
    /// version.
    log: Vec<(Change, Version)>,
    scratch: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Head,
    Versions,
    Done,
}

impl fmt::Debug for Loader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loader")
            .field("stage", &self.stage)
            .field("chunks", &self.chunks)
            .field("versions", &self.versions)
            .finish_non_exhaustive()
    }
}

impl Default for Loader {
    fn default() -> Loader {
        Loader::new()
    }
}

impl Loader {
    /// Creates a loader for a new stream.
    pub fn new() -> Loader {
        Loader {
            chunks: 0,
            checksum: 0,
            stage: Stage::Head,
            view: View::empty(),
            live: Builder::new(),
            past: Builder::new(),
            versions: 0,
            last: None,
            leased: Vec::new(),
            log: Vec::new(),
            scratch: Vec::new(),
        }
    }

    /// Loads the next chunk.
    ///
    /// # Errors
    ///
    /// The chunk is damaged or invalid. The loader must then be discarded.
    pub fn push(&mut self, chunk: &[u8]) -> Result<(), LoadError> {
        let (kind, payload) = self.open(chunk).ok_or(LoadError::Damaged(self.chunks))?;
        match (self.stage, kind) {
            (Stage::Head, ChunkKind::Head) => {
                self.head(payload)?;
                self.stage = Stage::Versions;
            }
            (Stage::Versions, ChunkKind::Versions) => {
                let mut rest = payload;
                while !rest.is_empty() {
                    self.version(&mut rest).map_err(|what| self.wrong(what))?;
                }
            }
            (Stage::Versions, ChunkKind::End) => {
                self.end(payload).map_err(|what| self.wrong(what))?;
                self.stage = Stage::Done;
            }
            (Stage::Head | Stage::Versions | Stage::Done, _) => {
                return Err(LoadError::Damaged(self.chunks));
            }
        }
        self.chunks += 1;
        Ok(())
    }

    /// Returns the latest versions of existing keys that are attached to a lease, sorted by key,
    /// and removes them from the loader. Searching the store for them would take as long as loading
    /// it.
    pub fn take_leased(&mut self) -> Vec<Version> {
        std::mem::take(&mut self.leased)
    }

    /// Returns the loaded store.
    ///
    /// # Errors
    ///
    /// The end chunk is missing.
    pub fn finish(self) -> Result<Store, LoadError> {
        match self.stage {
            Stage::Done => Ok(Store::of(self.view)),
            Stage::Head | Stage::Versions => Err(LoadError::Unfinished(self.chunks)),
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
        let kinds = [ChunkKind::Head, ChunkKind::Versions, ChunkKind::End];
        let kind = kinds.into_iter().find(|kind| *kind as u32 == read_u32(&header[4..8]))?;
        is_whole.then_some((kind, payload))
    }

    fn head(&mut self, payload: &[u8]) -> Result<(), LoadError> {
        if payload.len() < 4 {
            return Err(self.wrong("the head is too short"));
        }
        let format = read_u32(payload);
        if format != FORMAT {
            return Err(LoadError::Format(format));
        }
        if payload.len() != 32 {
            return Err(self.wrong("the head must have 32 bytes"));
        }
        self.view.revision = Revision(read_u64(&payload[8..]));
        let compacted = Revision(read_u64(&payload[16..]));
        self.view.compacted = match (read_u32(&payload[4..]), compacted) {
            (0, Revision(0)) => None,
            (1, compacted) if compacted <= self.view.revision => Some(compacted),
            _ => return Err(self.wrong("the compacted revision is invalid")),
        };
        if self.view.revision < Revision::FIRST {
            return Err(self.wrong("the revision is zero"));
        }
        self.view.digest = read_u64(&payload[24..]);
        Ok(())
    }

    fn version(&mut self, rest: &mut &[u8]) -> Result<(), &'static str> {
        let short = "a version is truncated";
        let (header, behind) = rest.split_at_checked(8).ok_or(short)?;
        let len = usize::try_from(read_u32(&header[4..])).map_err(|_| short)?;
        let (encoded, behind) = behind.split_at_checked(len).ok_or(short)?;
        *rest = behind;
        let sub = read_u32(header);
        let kind = if sub & TOMBSTONE == 0 { Kind::Put } else { Kind::Delete };
        self.add(sub & !TOMBSTONE, kind, encoded)
    }

    /// Adds the next version, by key and then by change.
    fn add(&mut self, sub: u32, kind: Kind, encoded: &[u8]) -> Result<(), &'static str> {
        let fields = KeyValue::decode(encoded).ok_or("the encoding of a version is invalid")?;
        let revision = Revision(fields.mod_revision);
        let change = Change { revision, sub };
        if fields.key.is_empty() || revision <= Revision::FIRST || self.view.revision < revision {
            return Err("a version has no key or an invalid revision");
        }
        self.check_against_last(&fields, kind, change)?;
        let version = Version::of_encoded(change.sub, kind, encoded, &mut self.scratch);
        if self.view.compacted <= Some(revision) {
            self.log.push((change, version.clone()));
        }
        if let Some(last) = self.last.take() {
            let superseded = (last.key() == version.key()).then_some(revision);
            self.add_version(last, superseded)?;
        }
        self.last = Some(version);
        self.versions += 1;
        Ok(())
    }

    /// Checks that a version can follow the previous one, which may have another key.
    fn check_against_last(
        &self,
        fields: &KeyValue<'_>,
        kind: Kind,
        change: Change,
    ) -> Result<(), &'static str> {
        let last = self.last.as_ref();
        if last.is_some_and(|last| (fields.key, change) <= (last.key(), last.change())) {
            return Err("versions are out of order");
        }
        let before = last.filter(|last| last.key() == fields.key);
        let is_possible = match kind {
            Kind::Delete => {
                *fields
                    == KeyValue {
                        key: fields.key,
                        mod_revision: fields.mod_revision,
                        ..KeyValue::default()
                    }
                    && before.is_none_or(|before| !before.is_tombstone())
            }
            Kind::Put => match before {
                Some(before) if !before.is_tombstone() => {
                    fields.create_revision == before.create_revision().0
                        && fields.version == before.version() + 1
                }
                Some(_) => fields.create_revision == change.revision.0 && fields.version == 1,
                None => {
                    (1..=change.revision.0).contains(&fields.create_revision) && fields.version > 0
                }
            },
        };
        if is_possible { Ok(()) } else { Err("a version contradicts the previous one") }
    }

    /// Adds a version to its tree, once it is known whether and when it was superseded.
    fn add_version(
        &mut self,
        version: Version,
        superseded: Option<Revision>,
    ) -> Result<(), &'static str> {
        if !is_kept(&version, superseded, self.view.compacted) {
            return Err("a version should have been compacted");
        }
        let bytes = version.memory_bytes();
        if superseded.is_none() && !version.is_tombstone() {
            self.view.live_bytes += bytes;
            if version.lease().is_some() {
                self.leased.push(version.clone());
            }
            self.live.push(ByKey(version));
        } else {
            self.view.past_bytes += bytes;
            self.past.push(ByKeyAndChange(version));
        }
        Ok(())
    }

    fn end(&mut self, payload: &[u8]) -> Result<(), &'static str> {
        self.add_last()?;
        if payload.len() != 16 || read_u64(payload) != self.versions {
            return Err("the number of versions is wrong");
        }
        if read_u64(&payload[8..]) != self.live.len() as u64 {
            return Err("the number of keys is wrong");
        }
        self.build()
    }

    fn add_last(&mut self) -> Result<(), &'static str> {
        match self.last.take() {
            Some(last) => self.add_version(last, None),
            None => Ok(()),
        }
    }

    /// Builds the trees from all versions.
    fn build(&mut self) -> Result<(), &'static str> {
        let mut log = std::mem::take(&mut self.log);
        log.sort_unstable_by_key(|(change, _)| *change);
        if log.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return Err("two versions have the same change");
        }
        self.view.live = std::mem::replace(&mut self.live, Builder::new()).finish();
        self.view.past = std::mem::replace(&mut self.past, Builder::new()).finish();
        self.view.log = Tree::from_sorted(log.into_iter().map(|(_, version)| ByChange(version)));
        Ok(())
    }
}

fn read_u32(bytes: &[u8]) -> u32 {
    u32::from_le_bytes(bytes[..4].try_into().expect("the slice has four bytes"))
}

fn read_u64(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(bytes[..8].try_into().expect("the slice has eight bytes"))
}
