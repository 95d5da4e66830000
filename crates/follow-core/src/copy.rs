//! Copying the whole source through the log.

use std::time::Duration;

use bytes::Bytes;
use replica::Unavailable;
use sha2::{Digest, Sha256};
use store::{FollowChange, FollowStage};
use tracing::info;

use crate::error::Error;
use crate::follower::{Follower, PIECE_BYTES};
use crate::link::Link;
use crate::world::{Feed, Parts, Source, Support, World};

/// Length of the hash behind the file.
const HASH_BYTES: usize = 32;

/// The first bytes of a snapshot in format 1.
const FORMAT_1_MAGIC: &[u8] = b"HFIM";

/// Time limit for each part of the file.
const PART_TIMEOUT: Duration = Duration::from_secs(30);

/// The source's database file while it arrives.
pub(crate) struct Download {
    parts: Box<dyn Parts>,
    hasher: Sha256,
    /// What has arrived and is not returned yet. The hash comes last, so that many bytes stay here.
    rest: Vec<u8>,
    has_ended: bool,
}

impl Download {
    pub(crate) async fn begin<W: World>(link: &Link<W>) -> Result<Download, Error> {
        let parts = link.call_within("a snapshot", PART_TIMEOUT, || link.source.snapshot()).await?;
        Ok(Download { parts, hasher: Sha256::new(), rest: Vec::new(), has_ended: false })
    }

    /// Returns the next piece. `None` once all have come, and have the right hash.
    pub(crate) async fn next<W: World>(&mut self, link: &Link<W>) -> Result<Option<Bytes>, Error> {
        while !self.has_ended && self.rest.len() < PIECE_BYTES + HASH_BYTES {
            match link.once("receiving a copy", PART_TIMEOUT, self.parts.next()).await? {
                Some(part) => self.rest.extend_from_slice(&part),
                None => self.has_ended = true,
            }
        }
        let len = self.rest.len().saturating_sub(HASH_BYTES).min(PIECE_BYTES);
        if len == 0 {
            let is_sound = *self.rest == *self.hasher.finalize_reset();
            let damaged = || Error::NotNow("the copy was damaged in transit".to_owned());
            return is_sound.then_some(None).ok_or_else(damaged);
        }
        let behind = self.rest.split_off(len);
        let piece = Bytes::from(std::mem::replace(&mut self.rest, behind));
        self.hasher.update(&piece);
        Ok(Some(piece))
    }
}

impl<W: World> Follower<W> {
    /// Copies the source. Returns the changes since then, and perhaps some before.
    pub(crate) async fn copy(&self, link: &Link<W>) -> Result<Box<dyn Feed>, Error> {
        self.check_disk()?;
        let revision = link.position().await?.revision;
        let feed = link.call("watching", || link.source.watch(revision + 1)).await?;
        info!(source = link.url, revision, "copying the source");
        let users_before = self.world.state().auth.revision();
        let (mut download, mut at) = (Download::begin(link).await?, 0);
        while let Some(bytes) = download.next(link).await? {
            if at == 0 && bytes.starts_with(FORMAT_1_MAGIC) {
                let why =
                    "the source sends snapshots in format 1: upgrade it to Holdfast 0.2.0 first";
                return Err(Error::NotNow(why.to_owned()));
            }
            self.check_disk()?;
            let behind = at + bytes.len() as u64;
            self.propose(FollowChange::Piece { at, bytes }).await??;
            at = behind;
        }
        if self.world.state().auth.revision() != users_before {
            let why = "users were updated during the download, so it is repeated";
            return Err(Error::NotNow(why.to_owned()));
        }
        let is_following = *self.world.state().follow.stage() == FollowStage::Following;
        let load = match is_following && self.world.support() == Support::Users {
            true => FollowChange::Reload { bytes: at },
            false => FollowChange::Load { bytes: at },
        };
        match self.propose(load).await {
            Err(Error::Member(Unavailable::Timeout)) => self.await_load(revision).await?,
            loaded => loaded??,
        }
        let state = self.world.state();
        let (revision, stage) = (state.view.revision().0, state.follow.stage());
        info!(bytes = at, revision, ?stage, "copied the source");
        Ok(feed)
    }

    /// Waits for a copy whose loading takes longer than a command may. Beginning anew would lose
    /// the watch that began after `revision`, and a busy source would be too far ahead by then.
    async fn await_load(&self, revision: u64) -> Result<(), Error> {
        let state = loop {
            match self.world.latest().await {
                Err(Unavailable::Timeout) => {}
                state => break state?,
            }
        };
        let is_loaded = *state.follow.stage() == FollowStage::Following
            && state.follow.copied_bytes() == 0
            && revision <= state.view.revision().0;
        if is_loaded { Ok(()) } else { Err(Unavailable::Timeout.into()) }
    }

    /// Checks that more pieces can be saved. Otherwise they would pile up in memory.
    fn check_disk(&self) -> Result<(), Error> {
        let Some(shortage) = self.world.shortage() else { return Ok(()) };
        Err(Error::NotNow(format!(
            "the copy cannot be stored: {shortage}; each member needs free space of twice the \
             size of the source's database; the copy begins again once files can be written"
        )))
    }
}
