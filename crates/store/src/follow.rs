//! Following another cluster: what the cluster follows, and the changes that come from there.
//!
//! ```text
//!            Begin            Load               Promote
//!   Never ──────────► Copying ─────► Following ──────────► Promoted
//!                        ▲               │ Part, or a Load that does not fit
//!                        │ Begin, told   ▼
//!                        └────────── Parted ────────► Promoted, told
//! ```
//!
//! The leader reads the source, and proposes what it reads. A copy of the whole source arrives in
//! pieces ([`FollowChange::Piece`]) of etcd's database file, which [`FollowChange::Load`] then
//! reads. Until that moment, the old contents stay. Afterwards each revision of the source is
//! replayed exactly ([`FollowChange::Replay`]).
//!
//! Saves write the pieces to segments. A store that is loaded from such pieces reads its values
//! there, until its own first save has written them again.
//!
//! # Rules
//!
//! - While a cluster follows, clients cannot write, and no lease expires: the source decides that.
//! - A change names the position that it continues from. So it has an effect once, even if two
//!   leaders propose it.
//! - What does not fit is never repaired: the cluster keeps what it has, and waits for a person.
//! - [`FollowChange::Promote`] names the revision and the attempt. An attempt that was called off
//!   can no longer succeed, however late its command arrives.
//!
//! [`FollowChange::Piece`]: crate::FollowChange::Piece
//! [`FollowChange::Load`]: crate::FollowChange::Load
//! [`FollowChange::Replay`]: crate::FollowChange::Replay
//! [`FollowChange::Promote`]: crate::FollowChange::Promote

mod encoding;
mod pieces;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use mvcc::{Blob, Revision};

pub(crate) use self::encoding::Incomplete;
pub(crate) use self::pieces::Pieces;

/// Whether and how a cluster follows another one. Clones share their data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Follow {
    pub(crate) stage: FollowStage,
    /// The cluster ID of the source.
    pub(crate) source: u64,
    /// Number of the attempt to promote this cluster.
    pub(crate) attempt: u64,
    /// Number of keys whose lease the source no longer knew. Such a key has no lease here.
    pub(crate) detached: u64,
    /// The revisions at which a restore of the source skipped others.
    pub(crate) skips: Arc<Vec<Revision>>,
    pub(crate) pieces: Pieces,
}

/// How far a cluster has come in following another one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum FollowStage {
    /// It has never followed another one.
    #[default]
    Never,
    /// It waits for the first copy of the source.
    Copying,
    /// It replays the changes of the source.
    Following,
    /// Something did not fit. The text says what.
    Parted(Arc<str>),
    /// It is a cluster of its own since this revision.
    Promoted(Revision),
}

impl Follow {
    /// Returns how far the cluster has come.
    pub fn stage(&self) -> &FollowStage {
        &self.stage
    }

    /// Returns the cluster ID of the source; 0 if there was never one.
    pub fn source(&self) -> u64 {
        self.source
    }

    /// Returns the number of the current attempt to promote this cluster.
    pub fn attempt(&self) -> u64 {
        self.attempt
    }

    /// Returns how many bytes of a new copy of the source have arrived.
    pub fn copied_bytes(&self) -> u64 {
        self.pieces.len()
    }

    /// Returns these bytes, to decide when they should be saved.
    pub fn file(&self) -> &Blob {
        &self.pieces.blob
    }

    /// Returns the revisions at which a restore of the source skipped others, for comparing hashes.
    pub fn skips(&self) -> &[Revision] {
        &self.skips
    }

    /// Returns whether hashes of this cluster and the source are comparable. They are not if a key
    /// of the source had a lease that did not exist.
    pub fn is_comparable(&self) -> bool {
        self.detached == 0
    }

    /// Returns whether the contents come from another cluster, so that clients cannot write.
    pub fn is_active(&self) -> bool {
        match self.stage {
            FollowStage::Never | FollowStage::Promoted(_) => false,
            FollowStage::Copying | FollowStage::Following | FollowStage::Parted(_) => true,
        }
    }

    /// Returns whether the cluster has never followed one, as snapshot format 1 requires.
    pub(crate) fn is_new(&self) -> bool {
        *self == Follow::default()
    }

    pub(crate) fn part(&mut self, why: &str) {
        self.stage = FollowStage::Parted(Arc::from(why));
        self.pieces = Pieces::default();
    }
}
