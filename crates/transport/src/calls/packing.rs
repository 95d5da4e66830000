//! Copies the messages of unary calls next to each other.
//!
//! With many calls in flight, an allocation for each would wait for memory that has left the
//! processor's cache.

use std::cell::RefCell;
use std::ops::RangeInclusive;

use bytes::{Bytes, BytesMut};

/// The size of a block, which stays in memory as long as one of its messages does, in bytes.
const BLOCK_BYTES: usize = 16 << 10;
/// The lengths of the messages that share blocks. Shorter ones are mostly reads, which can wait for
/// long, and would keep many times their size.
const PACKED_BYTES: RangeInclusive<usize> = 256..=BLOCK_BYTES / 4;

thread_local! {
    /// The unused part of the current block.
    static REST: RefCell<BytesMut> = RefCell::default();
}

/// Returns a copy of a message.
pub(super) fn copy(message: &[u8]) -> Bytes {
    if !PACKED_BYTES.contains(&message.len()) {
        return Bytes::copy_from_slice(message);
    }
    REST.with_borrow_mut(|rest| {
        if rest.capacity() < message.len() {
            *rest = BytesMut::with_capacity(BLOCK_BYTES);
        }
        rest.extend_from_slice(message);
        rest.split().freeze()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_keep_their_bytes_and_only_those_of_middle_length_are_neighbors() {
        let lens = [300, 10, 5000, 4000, 4000, 4000, 4000, 4000];
        let messages = Vec::from_iter((0..).zip(lens).map(|(byte, len)| vec![byte; len]));
        let copies = Vec::from_iter(messages.iter().map(|message| copy(message)));
        assert_eq!(copies, messages);
        assert_eq!(copies[0].as_ptr_range().end, copies[3].as_ptr());
    }
}
