//! Loads snapshots that come in pieces of any size, as from a file or an object store.

use mvcc::{ScratchError, Spill};
use store::{CHUNK_HEADER_BYTES, LoadError, SnapshotLoader, StateMachine, chunk_bytes};

/// Splits a stream of bytes into the chunks of a snapshot, and loads them.
#[derive(Debug)]
pub struct ChunkLoader {
    loader: SnapshotLoader,
    /// The beginning of a chunk, or what follows the last one.
    rest: Vec<u8>,
    /// Number of loaded chunks.
    loaded: u64,
}

/// Returns the failure of a temporary file, if it is that and not the snapshot that is at fault.
pub fn scratch_failure(error: &LoadError) -> Option<&ScratchError> {
    let LoadError::Keys(mvcc::LoadError::Scratch(failure)) = error else { return None };
    Some(failure)
}

impl ChunkLoader {
    /// Creates a loader. Without a spill, all values stay in memory.
    pub fn new(spill: Option<Spill>) -> ChunkLoader {
        ChunkLoader { loader: SnapshotLoader::spilling(spill), rest: Vec::new(), loaded: 0 }
    }

    /// Adds bytes.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), LoadError> {
        self.rest.extend_from_slice(bytes);
        let mut begin = 0;
        while let Some(header) = self.rest[begin..].first_chunk::<CHUNK_HEADER_BYTES>()
            && let Some(len) = chunk_bytes(header)
            && let Some(chunk) =
                self.rest[begin..].get(..usize::try_from(len).unwrap_or(usize::MAX))
        {
            self.loader.push(chunk)?;
            self.loaded += 1;
            begin += chunk.len();
        }
        self.rest.drain(..begin);
        Ok(())
    }

    /// Returns whether a chunk was loaded.
    pub fn is_begun(&self) -> bool {
        self.loaded > 0
    }

    /// Returns the bytes after the last chunk; `None` if another chunk begins with them.
    pub fn end(&self) -> Option<&[u8]> {
        let header = self.rest.first_chunk::<CHUNK_HEADER_BYTES>();
        header.and_then(chunk_bytes).is_none().then_some(&self.rest)
    }

    /// Returns the state machine, if the stream consisted only of chunks.
    pub(crate) fn finish(self) -> Result<StateMachine, LoadError> {
        if !self.rest.is_empty() {
            return Err(LoadError::Damaged(self.loaded));
        }
        self.finish_padded()
    }

    /// Returns the state machine, whatever follows the last chunk.
    pub fn finish_padded(self) -> Result<StateMachine, LoadError> {
        self.loader.finish()
    }
}
