//! Comparing this cluster with its source by the hash of all keys.

use std::convert::Infallible;
use std::sync::atomic::Ordering;
use std::time::Duration;

use mvcc::{Other, Revision};
use tracing::{debug, warn};

use crate::error::Error;
use crate::follower::Follower;
use crate::link::Link;
use crate::world::{Source, World};

/// Time limit for hashing everything that the source stores.
const HASH_TIMEOUT: Duration = Duration::from_secs(300);

/// Pause before the first comparison.
const FIRST_PAUSE: Duration = Duration::from_secs(5);

/// Shortest pause between two comparisons.
const PAUSE_MIN: Duration = Duration::from_secs(60);

/// The pause between two comparisons is this many times as long as the last one took, because
/// nobody can write to a member of etcd while it hashes.
const PAUSE_FACTOR: u32 = 1000;

impl<W: World> Follower<W> {
    /// Compares the hashes from time to time.
    pub(crate) async fn compare_regularly(&self, link: &Link<W>) -> Result<Infallible, Error> {
        if !self.world.state().follow.is_comparable() {
            warn!("keys of the source had leases that do not exist: hashes cannot be compared");
            return std::future::pending().await;
        }
        let mut pause = FIRST_PAUSE;
        loop {
            self.world.sleep(pause).await;
            let begun = self.world.now();
            self.compare(link).await?;
            pause = PAUSE_MIN.max((self.world.now() - begun) * PAUSE_FACTOR);
        }
    }

    /// Compares the hashes at the current revision.
    pub(crate) async fn compare(&self, link: &Link<W>) -> Result<(), Error> {
        let published = self.world.state();
        let revision = published.view.revision();
        let theirs = link.call_within("hashing", HASH_TIMEOUT, || link.source.hash(revision.0));
        let Some(theirs) = theirs.await? else { return Ok(()) };
        let compacted = theirs.compacted.map(Revision);
        let ours = self.world.compute(Box::new(move || {
            let skips = published.follow.skips();
            let hash = |skips| {
                let of = |it| {
                    published
                        .view
                        .hash_kv_of(revision, &Other { compacted, skips, is_remembered: it })
                };
                // The source does not say whether it has compacted this revision meanwhile.
                match of(false) {
                    Ok(ours) if ours.hash != theirs.hash && published.view.sizes().keys == 0 => {
                        of(true)
                    }
                    ours => ours,
                }
            };
            // Holdfast does not count skipped revisions, and etcd does.
            [hash(&[]), hash(skips)].map(|hash| hash.map(|hash| hash.hash))
        }));
        let [plain, with_skips] = ours.await;
        let (Ok(plain), Ok(with_skips)) = (plain, with_skips) else {
            // This cluster has less history than the source.
            return Ok(());
        };
        if theirs.hash != plain && theirs.hash != with_skips {
            return Err(Error::Diverged(format!(
                "at revision {revision}, the source has the hash {:08x}, and this cluster \
                 {plain:08x}",
                theirs.hash
            )));
        }
        debug!(%revision, hash = theirs.hash, "has the same contents as the source");
        self.compared.store(revision.0, Ordering::Relaxed);
        Ok(())
    }
}
