//! Encoding in snapshots.
//!
//! ```text
//! follow  stage (u8: 0 never, 1 copying, 2 following, 3 parted and why (text), 4 promoted and at
//!         which revision (u64)); source, attempt, detached keys (each u64); list of: skip (u64);
//!         bytes and digest of the pieces (each u64)
//! ```
//!
//! The pieces, or the checksums of their segments, follow in chunks of their own. Numbers, lists
//! and texts have the format of the module `snapshot`.

use std::sync::Arc;

use mvcc::{Blob, LoadError, Revision, ScratchError, SegmentFiles, Spill};

use super::{Follow, FollowStage, Pieces};
use crate::codec::{DecodeError, Reader, bytes, length};

/// A decoded state whose pieces are still to come.
#[derive(Debug, Default)]
pub(crate) struct Incomplete {
    follow: Follow,
    bytes: u64,
    digest: u64,
}

impl Follow {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        match &self.stage {
            FollowStage::Never => out.push(0),
            FollowStage::Copying => out.push(1),
            FollowStage::Following => out.push(2),
            FollowStage::Parted(why) => {
                out.push(3);
                bytes(out, why.as_bytes());
            }
            FollowStage::Promoted(revision) => {
                out.push(4);
                out.extend_from_slice(&revision.0.to_le_bytes());
            }
        }
        for number in [self.source, self.attempt, self.detached] {
            out.extend_from_slice(&number.to_le_bytes());
        }
        length(out, self.skips.len());
        for skip in &*self.skips {
            out.extend_from_slice(&skip.0.to_le_bytes());
        }
        for number in [self.pieces.len(), self.pieces.digest] {
            out.extend_from_slice(&number.to_le_bytes());
        }
    }
}

impl Incomplete {
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Incomplete, DecodeError> {
        let stage = match reader.byte()? {
            0 => FollowStage::Never,
            1 => FollowStage::Copying,
            2 => FollowStage::Following,
            3 => FollowStage::Parted(Arc::from(reader.text()?)),
            4 => FollowStage::Promoted(Revision(reader.unsigned()?)),
            other => return Err(reader.unknown("stage of following", other)),
        };
        let follow = Follow {
            stage,
            source: reader.unsigned()?,
            attempt: reader.unsigned()?,
            detached: reader.unsigned()?,
            skips: Arc::new(reader.list(8, |reader| reader.unsigned().map(Revision))?),
            pieces: Pieces::default(),
        };
        Ok(Incomplete { follow, bytes: reader.unsigned()?, digest: reader.unsigned()? })
    }

    /// Returns whether all pieces have come.
    pub(crate) fn is_complete(&self) -> bool {
        self.follow.pieces.len() == self.bytes
    }

    /// Adds the next piece. Returns false if it is too long.
    pub(crate) fn add(&mut self, piece: &[u8]) -> bool {
        let at = self.follow.pieces.len();
        self.follow.pieces.add(at, piece) && self.follow.pieces.len() <= self.bytes
    }

    /// Moves the pieces so far out of memory.
    pub(crate) fn spill(&mut self, spill: &Spill) -> Result<(), ScratchError> {
        spill.relieve_blob(&mut self.follow.pieces.blob)
    }

    /// Takes all pieces from the segments with these checksums, which vouch for their digest.
    pub(crate) fn open(
        &mut self,
        checksums: &[u64],
        files: &SegmentFiles,
    ) -> Result<(), LoadError> {
        let blob = Blob::open(checksums, files, self.bytes)?;
        self.follow.pieces = Pieces { blob, digest: self.digest };
        Ok(())
    }

    /// Returns the state, or `None` if its pieces are not those that it was written with.
    pub(crate) fn finish(self) -> Option<Follow> {
        let is_whole = self.is_complete() && self.follow.pieces.digest == self.digest;
        is_whole.then_some(self.follow)
    }
}
