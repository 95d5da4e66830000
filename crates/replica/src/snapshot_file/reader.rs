//! Encodes a state as a snapshot file, for the disk or for a peer.

use std::sync::{Arc, Mutex};

use store::{Chunks, Save, Snapshot};

use super::feed::Feed;
use super::{Framer, Head, Stock};
use crate::fault::Fault;
use crate::segment_files::lock;

/// How far the transfer of a snapshot to a peer is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Transfer {
    /// No sender has taken the snapshot yet.
    #[default]
    Offered,
    /// All versions are being sent.
    Whole,
    /// Segments are being sent, so another transfer after it would be small.
    Segments,
    /// The reader was dropped.
    Ended,
}

/// Produces a snapshot file piece by piece, and waits for the disk if values are cold. It keeps the
/// state in memory as it was, so dropping it may take long.
#[derive(Debug)]
pub struct SnapshotReader {
    /// The encoded head, until it is returned.
    head: Vec<u8>,
    /// `None` after the end.
    framer: Option<Framer>,
    content: Content,
    /// What is needed to send segments instead, until the first piece.
    segments: Option<(Snapshot, Save)>,
    transfer: Arc<Mutex<Transfer>>,
}

impl Drop for SnapshotReader {
    fn drop(&mut self) {
        *lock(&self.transfer) = Transfer::Ended;
    }
}

#[derive(Debug)]
enum Content {
    Whole(Box<Chunks>),
    Segments(Feed),
}

impl SnapshotReader {
    pub(crate) fn new(head: &Head, chunks: Chunks) -> SnapshotReader {
        let (head, framer) = head.encode();
        let content = Content::Whole(Box::new(chunks));
        SnapshotReader {
            head,
            framer: Some(framer),
            content,
            segments: None,
            transfer: Arc::default(),
        }
    }

    /// Creates a reader for a peer. With `save`, it can send segments.
    pub(crate) fn for_peer(head: &Head, snapshot: Snapshot, save: Option<Save>) -> SnapshotReader {
        let mut reader = SnapshotReader::new(head, snapshot.clone().chunks());
        reader.segments = save.map(|save| (snapshot, save));
        reader
    }

    /// Returns the state of its transfer, which it keeps up to date.
    pub(crate) fn transfer(&self) -> Arc<Mutex<Transfer>> {
        Arc::clone(&self.transfer)
    }

    /// Returns whether [`SnapshotReader::send_segments`] has an effect.
    #[must_use]
    pub fn has_segments(&self) -> bool {
        self.segments.is_some()
    }

    /// Sends the segments that a peer lacks, instead of all versions. Must be called before the
    /// first piece is read.
    ///
    /// # Errors
    ///
    /// As [`SnapshotReader::read_into`].
    pub fn send_segments(&mut self, stock: Stock) -> Result<(), Fault> {
        if let Some((snapshot, save)) = self.segments.take() {
            self.content = Content::Segments(Feed::new(snapshot, save, stock)?);
            *lock(&self.transfer) = Transfer::Segments;
        }
        Ok(())
    }

    /// Appends the next piece. Returns false if there is none.
    ///
    /// # Errors
    ///
    /// If a value cannot be read from the disk.
    pub fn read_into(&mut self, out: &mut Vec<u8>) -> Result<bool, Fault> {
        let Some(mut framer) = self.framer.take() else { return Ok(false) };
        self.segments = None;
        out.append(&mut self.head);
        let chunk = match &mut self.content {
            Content::Whole(chunks) => chunks.next(),
            Content::Segments(feed) => feed.next(),
        };
        match chunk.transpose()? {
            Some(chunk) => {
                framer.put_chunk(out, &chunk);
                self.framer = Some(framer);
            }
            None => framer.put_end(out),
        }
        Ok(true)
    }
}
