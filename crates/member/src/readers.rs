//! The threads that read cold values from the disk, so that no event loop waits for it.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use mvcc::{Resident, Version};
use raft::EntryId;
use replica::{Published, Unavailable};
use store::{Applied, Command};
use tonic::Status;
use transport::Workers;

use crate::counters::ColdMetrics;
use crate::refusal::refused;

/// Number of threads in each of the two pools. A network disk that answers in a millisecond needs
/// about ten to deliver 10,000 reads a second.
const THREADS_MAX: usize = 16;

/// Threads for single values, which never wait behind the batches of lists.
static SINGLES: Workers = Workers::new(THREADS_MAX);
static BATCHES: Workers = Workers::new(THREADS_MAX);

/// Number of threads among which one batch is divided.
const SHARES_MAX: usize = 8;

/// Number of values that are worth a thread of their own.
const SHARE_LEN_MIN: usize = 4;

/// Whether the values of a read are likely to be read again soon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reuse {
    /// Yes, as with a get of a single key. The store is offered them, to keep in memory.
    Likely,
    /// No, as with a list or a watch, which would only displace the values that are in use.
    Unlikely,
}

/// Gives the refusal of a command and the state that it refers to; `None` if it may be proposed.
type Check = Pin<Box<dyn Future<Output = Result<Option<(Applied, EntryId)>, Unavailable>> + Send>>;

/// Runs reads on a limited number of blocking threads. Clones share the threads.
#[derive(Clone, Debug, Default)]
pub struct Readers {
    metrics: Arc<ColdMetrics>,
}

impl Readers {
    /// Returns the metrics of the reads.
    #[must_use]
    pub fn metrics(&self) -> &ColdMetrics {
        &self.metrics
    }

    /// Runs work that waits for the disk for a few values.
    ///
    /// # Errors
    ///
    /// Only if the member stops.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Unavailable> {
        SINGLES.run(work).await.map_err(|_| Unavailable::Stopped)
    }

    /// Returns the check that the cold values of a command can be read, if this member is the only
    /// one. Nobody could repair them, so the member would stop at the command, at every start.
    pub(crate) fn check(&self, published: &Published, command: &Command) -> Option<Check> {
        if published.members.len() > 1 || !command.needs_cold_values(&published.view) {
            return None;
        }
        let (view, at, command) = (published.view.clone(), published.applied, command.clone());
        let work = move || {
            let lost = command.check_values(&view).err()?;
            Some((Applied { revision: view.revision(), result: Err(lost.into()) }, at))
        };
        let readers = self.clone();
        Some(Box::pin(async move { readers.run(work).await }))
    }

    /// Returns the versions with their values, in the same order.
    ///
    /// # Errors
    ///
    /// As [`Readers::load_in_place`].
    pub async fn load(
        &self,
        mut versions: Vec<Version>,
        reuse: Reuse,
    ) -> Result<Vec<Resident>, Status> {
        self.load_in_place(versions.iter_mut().collect(), reuse).await?;
        // None is cold any more, so this does not wait.
        Resident::load_all(versions).map_err(refused)
    }

    /// Returns one version with its value, and offers that to the store.
    ///
    /// # Errors
    ///
    /// As [`Readers::load_in_place`].
    pub async fn load_one(&self, mut version: Version) -> Result<Resident, Status> {
        self.load_in_place(vec![&mut version], Reuse::Likely).await?;
        // It is not cold any more, so this does not wait.
        version.load().map_err(refused)
    }

    /// Replaces the cold versions by resident ones.
    ///
    /// # Errors
    ///
    /// `UNAVAILABLE`, if a value cannot be read or the member stops.
    pub async fn load_in_place(
        &self,
        mut versions: Vec<&mut Version>,
        reuse: Reuse,
    ) -> Result<(), Status> {
        versions.retain(|version| version.is_cold());
        if versions.is_empty() {
            return Ok(());
        }
        let begun = Instant::now();
        // Neighbors in a file go to the same thread, which reads them together.
        versions.sort_by_cached_key(|version| version.change());
        let pool = if versions.len() == 1 { &SINGLES } else { &BATCHES };
        let share_len = versions.len().div_ceil(SHARES_MAX).max(SHARE_LEN_MIN);
        let mut started = Vec::new();
        for share in versions.chunks_mut(share_len) {
            let cold: Vec<Version> = share.iter().map(|version| Version::clone(version)).collect();
            let load = move || Resident::load_all(cold);
            started.push((share, pool.start(load).await));
        }
        for (share, thread) in started {
            let loaded = thread.await.map_err(|_| refused(Unavailable::Stopped))?;
            let loaded = loaded.inspect_err(|_| self.metrics.on_failure()).map_err(refused)?;
            for (place, version) in share.iter_mut().zip(loaded) {
                if reuse == Reuse::Likely {
                    place.offer(&version);
                }
                **place = version.into();
            }
        }
        let bytes = versions.iter().map(|version| version.encoded_len()).sum();
        self.metrics.on_read(versions.len(), bytes, begun.elapsed());
        Ok(())
    }
}
