//! Writes to segments all that is large in a state machine: the versions of the keys, and the
//! pieces of the file with which the cluster copies another one.

use std::sync::Arc;

use mvcc::{Base, Blob, Segment, SegmentSink};

use crate::state_machine::StateMachine;

/// The work of a save: an [`mvcc::Save`], and the pieces.
#[derive(Debug)]
pub struct Save {
    keys: mvcc::Save,
    pieces: Blob,
}

/// The result of a save.
#[derive(Debug)]
pub struct Saved {
    pub(crate) keys: mvcc::Saved,
    pub(crate) pieces: Blob,
}

impl StateMachine {
    /// Begins a save: see [`mvcc::Store::begin_save`].
    pub fn begin_save(&mut self, segment_bytes: u64) -> Save {
        Save { keys: self.store.begin_save(segment_bytes), pieces: self.follow.file().clone() }
    }

    /// Returns a save for another member: see [`mvcc::Store::save_for_peer`].
    pub fn save_for_peer(&self, segment_bytes: u64) -> Option<Save> {
        let keys = self.store.save_for_peer(segment_bytes)?;
        Some(Save { keys, pieces: self.follow.file().clone() })
    }

    /// Ends a save: see [`mvcc::Store::end_save`]. The saved pieces leave memory at once.
    pub fn end_save(&mut self, saved: Option<&Saved>) {
        self.store.end_save(saved.map(|saved| &saved.keys));
        if let Some(saved) = saved {
            self.follow.pieces.blob.end_save(&saved.pieces);
        }
    }

    /// Returns the segments of the keys, and then those of the pieces.
    pub fn segments(&self) -> impl Iterator<Item = &Arc<Segment>> + Clone {
        self.view_now().segments().iter().chain(self.follow.file().segments())
    }
}

impl Save {
    /// Returns whether only what is new since the last save is written.
    pub fn is_incremental(&self) -> bool {
        self.keys.is_incremental()
    }

    /// Leaves out the cleaning, which needs space before it frees any.
    pub fn skip_cleaning(&mut self) {
        self.keys.skip_cleaning();
    }

    /// Writes a ruined segment again: see [`mvcc::Save::salvage`].
    pub fn salvage(&mut self, checksum: u64) {
        self.keys.salvage(checksum);
    }

    /// Restricts a save for a peer: see [`mvcc::Save::continue_from`].
    pub fn continue_from(&mut self, base: Base) {
        self.keys.continue_from(base);
    }

    /// Writes the segments. **Waits for the disk.**
    ///
    /// # Errors
    ///
    /// As [`mvcc::Save::run`].
    pub fn run<S: SegmentSink>(self, sink: &mut S) -> Result<Saved, S::Error> {
        Ok(Saved { keys: self.keys.run(sink)?, pieces: self.pieces.save(sink)? })
    }
}

impl Saved {
    /// Returns the checksums of all segments that a checkpoint names.
    pub fn checksums(&self) -> impl Iterator<Item = u64> {
        let base = self.keys.base().segments.iter().map(|(checksum, _)| *checksum);
        base.chain(self.segments().map(|segment| segment.checksum()))
    }

    /// Returns the segments that a checkpoint names, without those of a [`Base`].
    pub fn segments(&self) -> impl Iterator<Item = &Arc<Segment>> {
        self.keys.segments().chain(self.pieces.segments())
    }
}
