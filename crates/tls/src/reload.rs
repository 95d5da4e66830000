//! Values that are created from files, and created again when the files change.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use tracing::{info, warn};

use crate::error::TlsError;

/// Minimum time between two checks of the files.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

type Make<T> = Box<dyn Fn() -> Result<T, TlsError> + Send + Sync>;

/// A value that is created from files.
///
/// Checking the files costs a system call for each. It is done when the value is used, if enough
/// time has passed since the last check, by one thread only. Other threads use the existing value.
pub(crate) struct Reloading<T> {
    value: ArcSwap<T>,
    make: Make<T>,
    files: Vec<PathBuf>,
    interval: Duration,
    seen: Mutex<FileStates>,
}

/// State of the files when the value was created.
struct FileStates {
    checked_at: Instant,
    stamps: Vec<Option<Stamp>>,
    /// Error that was logged last, so that it is logged only once.
    complaint: Option<String>,
}

/// Metadata that changes when a file is written, replaced, or reached through a changed link, as in
/// Kubernetes' secret volumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    device: u64,
    inode: u64,
    len: u64,
    modified: (i64, i64),
}

impl From<Metadata> for Stamp {
    fn from(metadata: Metadata) -> Stamp {
        Stamp {
            device: metadata.dev(),
            inode: metadata.ino(),
            len: metadata.size(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
        }
    }
}

impl<T> Reloading<T> {
    /// Creates the value for the first time.
    pub(crate) fn new(
        files: Vec<PathBuf>,
        interval: Duration,
        make: impl Fn() -> Result<T, TlsError> + Send + Sync + 'static,
    ) -> Result<Reloading<T>, TlsError> {
        // Taken before the files are read, so that later changes are noticed.
        let stamps = stamps(&files);
        let value = ArcSwap::from_pointee(make()?);
        let seen = FileStates { checked_at: Instant::now(), stamps, complaint: None };
        Ok(Reloading { value, make: Box::new(make), files, interval, seen: Mutex::new(seen) })
    }

    /// Returns the value, after checking the files for changes.
    pub(crate) fn current(&self) -> Arc<T> {
        if let Ok(mut seen) = self.seen.try_lock() {
            self.refresh(&mut seen);
        }
        self.value.load_full()
    }

    fn refresh(&self, seen: &mut FileStates) {
        if seen.checked_at.elapsed() < self.interval {
            return;
        }
        seen.checked_at = Instant::now();
        let stamps = stamps(&self.files);
        if stamps == seen.stamps {
            return;
        }
        match (self.make)() {
            Ok(value) => {
                self.value.store(Arc::new(value));
                *seen = FileStates { checked_at: seen.checked_at, stamps, complaint: None };
                info!(files = ?self.files, "reloaded certificates");
            }
            // The next check tries again: perhaps only one of two files has been replaced.
            Err(error) => {
                let complaint = error.to_string();
                if seen.complaint.as_ref() != Some(&complaint) {
                    warn!(
                        error = complaint,
                        "cannot reload certificates, keeping the previous ones"
                    );
                    seen.complaint = Some(complaint);
                }
            }
        }
    }
}

fn stamps(files: &[PathBuf]) -> Vec<Option<Stamp>> {
    files.iter().map(|file| std::fs::metadata(file).ok().map(Stamp::from)).collect()
}

impl<T> std::fmt::Debug for Reloading<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reloading").field("files", &self.files).finish_non_exhaustive()
    }
}
