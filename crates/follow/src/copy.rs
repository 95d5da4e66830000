//! Copying the whole source through the log.

use anyhow::{Context, anyhow};
use bytes::Bytes;
use sha2::{Digest, Sha256};
use store::FollowChange;
use tracing::info;

use crate::feed::Feed;
use crate::source::SourceClient;
use crate::{Mirror, PIECE_BYTES, Stop};

/// Length of the hash behind the file.
const HASH_BYTES: usize = 32;

/// The first bytes of a snapshot in format 1.
const FORMAT_1_MAGIC: &[u8] = b"HFIM";

impl Mirror {
    /// Copies the source. Returns the changes since then, and perhaps some before.
    pub(crate) async fn copy(&self, source: &SourceClient) -> Result<Feed, Stop> {
        let (_, revision) = source.revision().await?;
        let feed = Feed::open(source, revision + 1).await?;
        info!(source = source.text, revision, "copying the source");
        let mut parts = source.snapshot().await?;
        let mut hasher = Sha256::new();
        // The hash comes last, so that many bytes are held back.
        let mut rest: Vec<u8> = Vec::new();
        let mut at = 0;
        while let Some(part) = parts.message().await.context("receiving a copy")? {
            rest.extend_from_slice(&part.blob);
            while PIECE_BYTES + HASH_BYTES <= rest.len() {
                let behind = rest.split_off(PIECE_BYTES);
                let piece = Bytes::from(std::mem::replace(&mut rest, behind));
                hasher.update(&piece);
                at = self.send(at, piece).await?;
            }
        }
        let len = rest.len().checked_sub(HASH_BYTES).context("the copy is incomplete")?;
        let hash = rest.split_off(len);
        hasher.update(&rest);
        let expected = hasher.finalize();
        if *hash != *expected {
            return Err(Stop::Failed(anyhow!("the copy was damaged on its way")));
        }
        if !rest.is_empty() {
            at = self.send(at, Bytes::from(rest)).await?;
        }
        self.propose(FollowChange::Load { bytes: at }).await??;
        let published = self.handle.published();
        let (revision, stage) = (published.view.revision().0, published.follow.stage());
        info!(bytes = at, revision, ?stage, "copied the source");
        Ok(feed)
    }

    /// Proposes a piece of the file. Returns the position behind it.
    async fn send(&self, at: u64, bytes: Bytes) -> Result<u64, Stop> {
        if at == 0 && bytes.starts_with(FORMAT_1_MAGIC) {
            return Err(Stop::Failed(anyhow!(
                "the source sends snapshots in format 1: upgrade it to Holdfast 0.2.0 first"
            )));
        }
        let behind = at + bytes.len() as u64;
        self.propose(FollowChange::Piece { at, bytes }).await??;
        Ok(behind)
    }
}
