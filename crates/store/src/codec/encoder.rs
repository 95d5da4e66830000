//! Encodes short commands next to each other.
//!
//! The log frees its entries long after they were made. So an allocation for each would wait for
//! memory that has left the processor's cache.

use bytes::{Bytes, BytesMut};

use super::write;
use crate::{Command, RequestId};

/// The size of a block, which stays in memory as long as one of its commands does, in bytes.
const BLOCK_BYTES: usize = 32 << 10;
/// A longer command gets memory of its own.
const SHORT_BYTES_MAX: usize = BLOCK_BYTES / 8;

/// Encodes commands that are freed in about the same order.
#[derive(Debug, Default)]
pub struct Encoder {
    scratch: Vec<u8>,
    /// The unused part of the current block.
    rest: BytesMut,
}

impl Encoder {
    /// Returns the same bytes as [`Command::encode`].
    pub fn encode(&mut self, command: &Command, id: RequestId) -> Bytes {
        if SHORT_BYTES_MAX < write::len_hint(command) {
            return command.encode(id);
        }
        self.scratch.clear();
        command.encode_into(id, &mut self.scratch);
        if self.rest.capacity() < self.scratch.len() {
            self.rest = BytesMut::with_capacity(BLOCK_BYTES);
        }
        self.rest.extend_from_slice(&self.scratch);
        self.rest.split().freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_of_any_length_keep_their_bytes_and_short_ones_are_neighbors() {
        let id = RequestId { origin: 1, sequence: 2 };
        let expiry = |len: i64| Command::LeaseExpire { ids: (0..len).collect() };
        let commands = Vec::from_iter((0..5000).step_by(7).map(expiry));
        let mut encoder = Encoder::default();
        let encoded = Vec::from_iter(commands.iter().map(|command| encoder.encode(command, id)));
        assert!(commands.iter().map(|command| command.encode(id)).eq(encoded.iter().cloned()));
        assert_eq!(encoded[0].as_ptr_range().end, encoded[1].as_ptr());
    }
}
