//! Compares the checksums of a snapshot without loading it, so that one chunk is in memory at most.

use mvcc::hash;
use thiserror::Error;

use super::{CHUNK_HEADER_BYTES, MAGIC, chunk_bytes};

/// Size of the largest chunk that is buffered, in bytes. A damaged header can claim any size.
const CHUNK_BYTES_MAX: u64 = 64 << 20;

/// Why a snapshot is not known to be intact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ChecksumError {
    /// The chunk with this number is damaged.
    #[error("chunk {0} does not match its checksum")]
    Mismatch(u64),
    /// The stream ends within a chunk, or before the keys.
    #[error("the snapshot is cut off")]
    Truncated,
    /// The chunk with this number was not checked.
    #[error("chunk {0} is larger than {CHUNK_BYTES_MAX} bytes, and cannot be checked in memory")]
    TooLarge(u64),
}

/// Takes a snapshot in pieces of any size.
#[derive(Debug, Default)]
pub struct ChecksumVerifier {
    /// The beginning of the next chunk.
    pending: Vec<u8>,
    /// Number of verified chunks.
    chunks: u64,
    /// The last checksum of the chunks before the keys.
    head_checksum: u64,
    /// The last checksum of the chunks of the keys, once they have begun.
    keys_checksum: Option<u64>,
}

impl ChecksumVerifier {
    /// Verifies the chunks that these bytes complete.
    ///
    /// # Errors
    ///
    /// If a chunk is damaged or too large.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), ChecksumError> {
        self.pending.extend_from_slice(bytes);
        let mut rest = &self.pending[..];
        while let Some(header) = rest.first_chunk::<CHUNK_HEADER_BYTES>() {
            let len = chunk_bytes(header).ok_or(ChecksumError::Mismatch(self.chunks))?;
            let len = usize::try_from(len).ok().filter(|_| len <= CHUNK_BYTES_MAX);
            let len = len.ok_or(ChecksumError::TooLarge(self.chunks))?;
            let Some((chunk, after)) = rest.split_at_checked(len) else { break };
            let checksum = match header.starts_with(&MAGIC) {
                true => &mut self.head_checksum,
                false => self.keys_checksum.get_or_insert(0),
            };
            *checksum = hash(&chunk[CHUNK_HEADER_BYTES..], hash(&header[..16], *checksum));
            if header[16..] != checksum.to_le_bytes() {
                return Err(ChecksumError::Mismatch(self.chunks));
            }
            self.chunks += 1;
            rest = after;
        }
        let verified = self.pending.len() - rest.len();
        self.pending.drain(..verified);
        Ok(())
    }

    /// Checks the end of the stream.
    ///
    /// # Errors
    ///
    /// If the stream is cut off.
    pub fn finish(self) -> Result<(), ChecksumError> {
        let is_whole = self.pending.is_empty() && self.keys_checksum.is_some();
        if is_whole { Ok(()) } else { Err(ChecksumError::Truncated) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::StateMachine;

    fn verify(stream: &[u8], piece_len: usize) -> Result<(), ChecksumError> {
        let mut verifier = ChecksumVerifier::default();
        stream.chunks(piece_len).try_for_each(|piece| verifier.push(piece))?;
        verifier.finish()
    }

    #[test]
    fn verifier_accepts_a_snapshot_and_notices_every_changed_byte() {
        let chunks = StateMachine::new().snapshot().chunks().map(Result::unwrap);
        let stream = Vec::from_iter(chunks.flatten());
        for piece_len in [1, 7, stream.len()] {
            assert_eq!(verify(&stream, piece_len), Ok(()));
        }
        for at in 0..stream.len() {
            let mut damaged = stream.clone();
            damaged[at] ^= 1;
            assert!(verify(&damaged, 7).is_err(), "byte {at}");
        }
        assert_eq!(verify(&stream[..stream.len() - 1], 7), Err(ChecksumError::Truncated));
    }
}
