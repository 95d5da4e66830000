//! Comparing this cluster with its source by the hash of all keys.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use mvcc::{Other, Revision};
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::{debug, warn};

use crate::source::SourceClient;
use crate::{Mirror, Stop};

/// Pause before the first comparison.
const FIRST_PAUSE: Duration = Duration::from_secs(5);

/// Shortest pause between two comparisons.
const PAUSE_MIN: Duration = Duration::from_secs(60);

/// The pause between two comparisons is this many times as long as the last one took, because
/// nobody can write to a member of etcd while it hashes.
const PAUSE_FACTOR: u32 = 1000;

impl Mirror {
    /// Compares the hashes from time to time.
    pub(crate) async fn compare_regularly(
        &self,
        source: &SourceClient,
    ) -> Result<Infallible, Stop> {
        if !self.handle.published().follow.is_comparable() {
            warn!("keys of the source had leases that do not exist: hashes cannot be compared");
            return std::future::pending().await;
        }
        let mut pause = FIRST_PAUSE;
        loop {
            sleep(pause).await;
            let begun = Instant::now();
            self.compare(source).await?;
            pause = PAUSE_MIN.max(begun.elapsed() * PAUSE_FACTOR);
        }
    }

    /// Compares the hashes at the current revision.
    pub(crate) async fn compare(&self, source: &SourceClient) -> Result<(), Stop> {
        let published = self.handle.published();
        let revision = published.view.revision();
        let Some(theirs) = source.hash(revision.0).await? else { return Ok(()) };
        let compacted = u64::try_from(theirs.compact_revision).ok().map(Revision);
        let ours = spawn_blocking(move || {
            let skips = published.follow.skips();
            let hash = |skips| published.view.hash_kv_of(revision, &Other { compacted, skips });
            // Holdfast does not count skipped revisions, and etcd does.
            [hash(&[]), hash(skips)].map(|hash| hash.map(|hash| hash.hash))
        });
        let [plain, with_skips] = ours.await?;
        let (Ok(plain), Ok(with_skips)) = (plain, with_skips) else {
            // This cluster has less history than the source.
            return Ok(());
        };
        if theirs.hash != plain && theirs.hash != with_skips {
            return Err(Stop::Diverged(format!(
                "at revision {revision}, the source has the hash {:08x}, and this cluster \
                 {plain:08x}",
                theirs.hash
            )));
        }
        debug!(%revision, hash = theirs.hash, "has the same contents as the source");
        self.observed.lock().compared = revision.0;
        Ok(())
    }
}
