//! Loading snapshots. Streams are untrusted input, so everything in them is checked.

use std::sync::Arc;

use bytes::Bytes;
use mvcc::{SegmentFile, SegmentFiles, Spill, Store, hash};
use thiserror::Error;

use super::{
    CHUNK_HEADER_BYTES, FIRST_FORMAT, FORMAT, HEAD, LEASE_BYTES, LEASES, MAGIC, PIECE,
    PIECE_SEGMENTS, Snapshot, segments_of_pieces,
};
use crate::auth::Auth;
use crate::cluster::Cluster;
use crate::codec::Reader;
use crate::follow::Incomplete;
use crate::leases::{Lease, LeaseTable, Leases, attached_in};
use crate::state_machine::StateMachine;

/// Reasons to reject a stream. Chunks are numbered from 0.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum LoadError {
    /// This chunk is damaged, or is not the expected next chunk.
    #[error("chunk {0} of the snapshot is damaged or out of order")]
    Damaged(u64),
    /// This program does not support the stream's format.
    #[error("the snapshot has format {0}, but only formats up to {FORMAT} are supported")]
    Format(u32),
    /// This chunk has a valid checksum, but invalid contents.
    #[error("chunk {0} of the snapshot is invalid: {1}")]
    Wrong(u64, &'static str),
    /// The keys could not be loaded. In the source error, chunks are numbered from the first one
    /// with keys.
    #[error("the keys of the snapshot could not be loaded")]
    Keys(#[source] mvcc::LoadError),
    /// The stream ends after this many chunks, before it is complete.
    #[error("the snapshot is incomplete: it ends after {0} chunks")]
    Unfinished(u64),
}

/// Builds a state machine from the chunks of a stream.
#[derive(Debug, Default)]
pub struct SnapshotLoader {
    chunks: u64,
    checksum: u64,
    stage: Stage,
    /// Expected digest of the loaded state machine.
    digest: u64,
    leases: LeaseTable,
    /// Number of leases that are still missing.
    leases_left: usize,
    /// ID of the last lease loaded.
    last: Option<i64>,
    cluster: Cluster,
    auth: Auth,
    follow: Incomplete,
    segments: SegmentFiles,
    spill: Option<Spill>,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Head,
    Leases,
    Keys(Box<mvcc::Loader>),
}

impl Snapshot {
    /// Builds a state machine that shares its values with the snapshot.
    pub(crate) fn rebuild(self) -> StateMachine {
        let store = Store::copy_of(&self.view);
        drop(self.view);
        let attached = attached_in(&store, &self.leases);
        let attached = attached.expect("keys are attached to existing leases");
        let leases = Leases::of(self.leases, attached);
        let mut state_machine = StateMachine::of(store, leases, self.cluster, self.auth);
        state_machine.follow = self.follow;
        state_machine.follow.pieces.blob = state_machine.follow.file().clone().borrowed();
        state_machine
    }
}

impl SnapshotLoader {
    /// Creates a loader for a new stream.
    pub fn new() -> SnapshotLoader {
        SnapshotLoader::default()
    }

    /// Creates a loader that keeps no values in memory, if a spill is given.
    pub fn spilling(spill: Option<Spill>) -> SnapshotLoader {
        SnapshotLoader { spill, ..SnapshotLoader::default() }
    }

    /// Makes a segment available. Must be called before the chunk that names it is pushed.
    pub fn add_segment(&mut self, checksum: u64, file: Arc<dyn SegmentFile>) {
        match &mut self.stage {
            Stage::Head | Stage::Leases => _ = self.segments.insert(checksum, file),
            Stage::Keys(loader) => loader.add_file(checksum, file),
        }
    }

    /// Loads the next chunk, as returned by [`super::Chunks`].
    ///
    /// # Errors
    ///
    /// The chunk is damaged or invalid. The loader must then be discarded.
    pub fn push(&mut self, chunk: &[u8]) -> Result<(), LoadError> {
        match &mut self.stage {
            Stage::Head => {
                let payload = self.open(HEAD, chunk)?;
                self.head(payload)?;
                self.stage = Stage::Leases;
            }
            Stage::Leases if self.leases_left == 0 && !self.follow.is_complete() => {
                self.take_pieces(chunk)?;
            }
            Stage::Leases if self.leases_left == 0 => {
                let loader = mvcc::Loader::with_segments(std::mem::take(&mut self.segments));
                let mut loader = Box::new(loader.spilling(self.spill.take()));
                loader.push(chunk).map_err(LoadError::Keys)?;
                self.stage = Stage::Keys(loader);
            }
            Stage::Leases => {
                let payload = self.open(LEASES, chunk)?;
                self.take_leases(payload).map_err(|what| self.wrong(what))?;
            }
            Stage::Keys(loader) => loader.push(chunk).map_err(LoadError::Keys)?,
        }
        self.chunks += 1;
        Ok(())
    }

    /// Returns the loaded state machine.
    ///
    /// # Errors
    ///
    /// The stream is incomplete, or the parts are from different snapshots.
    pub fn finish(self) -> Result<StateMachine, LoadError> {
        let last = self.chunks.saturating_sub(1);
        let wrong = |what| LoadError::Wrong(last, what);
        let Stage::Keys(loader) = self.stage else {
            return Err(LoadError::Unfinished(self.chunks));
        };
        let store = loader.finish().map_err(LoadError::Keys)?;
        let attached = attached_in(&store, &self.leases).map_err(wrong)?;
        let follow = self.follow.finish().ok_or(wrong("the pieces of a file do not fit"))?;
        let leases = Leases::of(self.leases, attached);
        let mut state_machine = StateMachine::of(store, leases, self.cluster, self.auth);
        state_machine.follow = follow;
        if state_machine.digest() != self.digest {
            return Err(wrong("the parts are from different snapshots"));
        }
        Ok(state_machine)
    }

    fn wrong(&self, what: &'static str) -> LoadError {
        LoadError::Wrong(self.chunks, what)
    }

    /// Checks the header, kind and checksum of a chunk. Returns its payload.
    fn open<'c>(&mut self, kind: u32, chunk: &'c [u8]) -> Result<&'c [u8], LoadError> {
        let damaged = LoadError::Damaged(self.chunks);
        let Some((header, payload)) = chunk.split_at_checked(CHUNK_HEADER_BYTES) else {
            return Err(damaged);
        };
        let mut wanted = MAGIC.to_vec();
        wanted.extend_from_slice(&kind.to_le_bytes());
        wanted.extend_from_slice(&(payload.len() as u64).to_le_bytes());
        self.checksum = hash(payload, hash(&wanted, self.checksum));
        wanted.extend_from_slice(&self.checksum.to_le_bytes());
        if header == wanted { Ok(payload) } else { Err(damaged) }
    }

    fn head(&mut self, payload: &[u8]) -> Result<(), LoadError> {
        let payload = Bytes::copy_from_slice(payload);
        let mut reader = Reader::new(&payload);
        let short = |_| LoadError::Wrong(0, "the head is invalid");
        let format = reader.word().map_err(short)?;
        if !(FIRST_FORMAT..=FORMAT).contains(&format) {
            return Err(LoadError::Format(format));
        }
        if reader.word().map_err(short)? != 0 {
            return Err(self.wrong("an unused field is not zero"));
        }
        self.digest = reader.unsigned().map_err(short)?;
        self.leases_left = reader.word().map_err(short)? as usize;
        self.cluster = Cluster::decode(&mut reader).map_err(short)?;
        if format != FIRST_FORMAT {
            self.auth = Auth::decode(&mut reader).map_err(short)?;
            self.follow = Incomplete::decode(&mut reader).map_err(short)?;
        }
        if format == FORMAT {
            self.cluster.decode_lineage(&mut reader).map_err(short)?;
        }
        reader.finish().map_err(short)
    }

    /// Takes the next piece of a file, or the segments with all of them.
    fn take_pieces(&mut self, chunk: &[u8]) -> Result<(), LoadError> {
        let checksums = segments_of_pieces(chunk);
        if !checksums.is_empty() {
            self.open(PIECE_SEGMENTS, chunk)?;
            return self.follow.open(&checksums, &self.segments).map_err(LoadError::Keys);
        }
        let payload = self.open(PIECE, chunk)?;
        if !self.follow.add(payload) {
            return Err(self.wrong("a piece of a file is too long"));
        }
        let spilled = self.spill.iter().try_for_each(|spill| self.follow.spill(spill));
        spilled.map_err(|error| LoadError::Keys(mvcc::LoadError::Scratch(error)))
    }

    fn take_leases(&mut self, payload: &[u8]) -> Result<(), &'static str> {
        let (leases, rest) = payload.as_chunks::<LEASE_BYTES>();
        if leases.is_empty() || !rest.is_empty() || self.leases_left < leases.len() {
            return Err("the number of leases is wrong");
        }
        self.leases_left -= leases.len();
        for bytes in leases {
            let lease = Lease::from_bytes(bytes).ok_or("a lease is invalid")?;
            if Some(lease.id) <= self.last {
                return Err("leases are out of order");
            }
            self.last = Some(lease.id);
            self.leases.insert(lease);
        }
        Ok(())
    }
}
