//! Encodes a state as a snapshot file, for the disk or for a peer.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use store::{Chunks, Save, Snapshot};

use super::feed::Feed;
use super::{Framer, Head, Stock};
use crate::fault::Fault;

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
    /// Whether it sends segments.
    alive: Arc<AtomicBool>,
}

#[derive(Debug)]
enum Content {
    Whole(Box<Chunks>),
    Segments(Feed),
}

impl SnapshotReader {
    pub(crate) fn new(head: &Head, chunks: Chunks) -> SnapshotReader {
        let (head, framer) = head.encode();
        let (content, alive) = (Content::Whole(Box::new(chunks)), Arc::default());
        SnapshotReader { head, framer: Some(framer), content, segments: None, alive }
    }

    /// Creates a reader for a peer. With `save`, it can send segments.
    pub(crate) fn for_peer(head: &Head, snapshot: Snapshot, save: Option<Save>) -> SnapshotReader {
        let segments = save.map(|save| (snapshot.clone(), save));
        SnapshotReader { segments, ..SnapshotReader::new(head, snapshot.chunks()) }
    }

    /// Returns a reference that shows whether this reader still exists, and sends segments.
    pub(crate) fn liveness(&self) -> Weak<AtomicBool> {
        Arc::downgrade(&self.alive)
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
            self.alive.store(true, Ordering::Relaxed);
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
