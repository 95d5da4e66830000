//! Counts the memory of messages until the last stream has sent them.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use super::Message;

/// A number of bytes. Clones share it.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct Tally(Arc<AtomicUsize>);

/// The bytes of a message, which count until they are dropped.
struct Counted {
    bytes: Bytes,
    memory: usize,
    tally: Tally,
}

impl Tally {
    pub(in super::super) fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    /// Counts new messages.
    pub(in super::super) fn count(&self, mut messages: Vec<Message>) -> Vec<Message> {
        for message in &mut messages {
            let (memory, bytes) = (message.memory(), std::mem::take(&mut message.bytes));
            self.0.fetch_add(memory, Ordering::Relaxed);
            message.bytes = Bytes::from_owner(Counted { bytes, memory, tally: self.clone() });
        }
        messages
    }
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.tally.0.fetch_sub(self.memory, Ordering::Relaxed);
    }
}
