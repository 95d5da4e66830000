//! The promise to refuse votes, on which a leader's lease rests, beyond a restart.
//!
//! With leader leases, a member promises its leader to vote for no other candidate for an election
//! timeout. If it restarts within that time, without leases or with a shorter timeout, it must
//! still keep the promise. So a file in its directory records the promise before the member can
//! give it:
//!
//! ```text
//!   start with leases of 500 ms     promise-500ms is created and synced; then votes are promised
//!   start without leases            no votes for 500 ms; then promise-500ms is removed
//! ```
//!
//! The file is empty. A name is either there or not, so it cannot be damaged like contents.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use disk::{Disk, OpenMode};
use raft::ReadConfirmation;

use crate::fault::Fault;
use crate::options::Options;

/// Promises that this member may have given before it restarted with other settings.
#[derive(Debug)]
pub(crate) struct EarlierPromises {
    disk: Arc<dyn Disk>,
    files: Vec<PathBuf>,
    /// The longest of them in milliseconds; zero if there are none.
    millis: u64,
    /// The number of ticks after the start for which they are kept.
    ticks: u32,
}

impl EarlierPromises {
    /// Records the promise that this member gives from now on, if it gives any. Returns those that
    /// it may have given before. `names` are the files in its directory.
    pub(crate) fn read(
        disk: Arc<dyn Disk>,
        options: &Options,
        names: &[String],
    ) -> Result<EarlierPromises, Fault> {
        let mut found: Vec<u64> = names.iter().filter_map(|name| millis_of(name)).collect();
        if let Some(millis) = promised_millis(options) {
            if !found.contains(&millis) {
                disk.open(&path_of(&options.dir, millis), OpenMode::CreateNew)?;
            }
            // An earlier start may have ended between the two calls.
            disk.sync_dir(&options.dir)?;
            found.retain(|other| *other != millis);
        }
        let millis = found.iter().copied().max().unwrap_or(0);
        let ticks = millis.div_ceil(u64::from(options.tick_millis));
        let files = found.iter().map(|millis| path_of(&options.dir, *millis)).collect();
        Ok(EarlierPromises { disk, files, millis, ticks: u32::try_from(ticks).unwrap_or(u32::MAX) })
    }

    /// Returns for how many ticks after the start this member must refuse votes.
    pub(crate) fn ticks(&self) -> u32 {
        // The first tick may come at once.
        if self.files.is_empty() { 0 } else { self.ticks.saturating_add(1) }
    }

    /// Returns how long the longest promise lasts; `None` if there is none.
    pub(crate) fn duration(&self) -> Option<Duration> {
        (!self.files.is_empty()).then_some(Duration::from_millis(self.millis))
    }

    /// Removes the files once the promises have been kept. `now` is the number of ticks since the
    /// start.
    pub(crate) fn on_tick(&mut self, now: u64) -> Result<(), Fault> {
        if u64::from(self.ticks()) < now {
            // If a file comes back after a loss of power, the next start waits once more.
            for file in self.files.drain(..) {
                self.disk.remove(&file)?;
            }
        }
        Ok(())
    }
}

/// Returns for how long this member refuses votes after each message from its leader.
fn promised_millis(options: &Options) -> Option<u64> {
    match options.core.read_confirmation {
        ReadConfirmation::Quorum => None,
        ReadConfirmation::LeaderLease { .. } => {
            Some(u64::from(options.core.election_ticks) * u64::from(options.tick_millis))
        }
    }
}

fn path_of(dir: &Path, millis: u64) -> PathBuf {
    dir.join(format!("promise-{millis}ms"))
}

fn millis_of(name: &str) -> Option<u64> {
    name.strip_prefix("promise-")?.strip_suffix("ms")?.parse().ok()
}
