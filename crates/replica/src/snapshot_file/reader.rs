//! Encodes a state in memory as a snapshot file, for the disk or for a peer.

use std::sync::{Arc, Weak};

use store::{Chunks, Snapshot};

use super::{Framer, Head};
use crate::fault::Fault;

/// Produces a snapshot file piece by piece. It keeps the state in memory as it was, so
/// dropping it may take long.
#[derive(Debug)]
pub struct SnapshotReader {
    /// The encoded head, until it is returned.
    head: Vec<u8>,
    /// `None` after the end.
    framer: Option<Framer>,
    chunks: Chunks,
    alive: Arc<()>,
}

impl SnapshotReader {
    pub(crate) fn new(head: &Head, snapshot: Snapshot) -> SnapshotReader {
        let (head, framer) = head.encode();
        SnapshotReader {
            head,
            framer: Some(framer),
            chunks: snapshot.chunks(),
            alive: Arc::new(()),
        }
    }

    /// Returns a reference that shows whether this reader still exists.
    pub(crate) fn liveness(&self) -> Weak<()> {
        Arc::downgrade(&self.alive)
    }

    /// Appends the next piece. Returns false if there is none.
    ///
    /// # Errors
    ///
    /// If a value cannot be read from the disk.
    pub fn read_into(&mut self, out: &mut Vec<u8>) -> Result<bool, Fault> {
        let Some(mut framer) = self.framer.take() else { return Ok(false) };
        out.append(&mut self.head);
        match self.chunks.next().transpose()? {
            Some(chunk) => {
                framer.put_chunk(out, &chunk);
                self.framer = Some(framer);
            }
            None => framer.put_end(out),
        }
        Ok(true)
    }
}
