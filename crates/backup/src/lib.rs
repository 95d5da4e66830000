//! Runs backups in a member. The crate `backup-core` decides; this one does the I/O.
//!
//! ```text
//!   member ─► Backup (a thread) ─► backup_core::writer ─► Repository ─┬─► S3, Google, Azure
//!   commands, recovery ─► Reader ─► backup_core::restore ─┘  encrypts └─► a volume
//! ```
//!
//! Whoever can accept a write can back it up, so there is no other process that could be missing.
//! The writer runs on a thread of its own, because compressing and encrypting large files would
//! delay clients.

mod bucket;
mod clouds;
mod compressed;
mod counters;
mod credentials;
mod files;
mod host;
mod http;
pub mod lost;
pub mod named;
pub mod reader;
mod refusal;
pub mod repository;
pub mod scratch;
mod sealed;
mod stall;
mod volume;

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use backup_core::clock::{SECOND, millis};
use backup_core::listing::{Depth, Listing};
use backup_core::pins::{self, Named, Pin};
use backup_core::retention::Policy;
use backup_core::store::{Cause, ObjectStore, StoreError};
use backup_core::writer::{self, Member, Settings, Status};
use member::Handle;
use settings::BackupConfig;
use store::HistoryId;
use thiserror::Error;
use tokio::time::timeout;
use tracing::{info, warn};

use self::host::Host;
use self::repository::Repository;

pub use counters::describe_metrics;

/// Time limit for storing the last changes when this member stops.
const FLUSH_MAX: Duration = Duration::from_secs(20);

/// Backs the cluster up whenever this member leads.
#[derive(Debug)]
pub struct Backup {
    config: BackupConfig,
    host: Arc<Host>,
}

/// Whether a kept snapshot must exist already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expectation {
    /// It must not.
    New,
    /// It must.
    Existing,
    /// It may.
    Either,
}

/// Why no snapshot is kept.
#[derive(Clone, Debug, Error)]
pub enum CreateError {
    /// There is one with this name.
    #[error("a backup with this name exists already")]
    Exists(Pin),
    /// There is none.
    #[error("there is no backup with this name")]
    Missing,
    /// The repository does not work.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Backup {
    /// Starts to back the cluster up.
    ///
    /// # Errors
    ///
    /// If no thread can be started.
    pub fn start(config: &BackupConfig, handle: &Handle) -> Result<Arc<Backup>> {
        let host = Arc::new(Host::new(handle.clone()));
        let settings::Retention { every_moment, daily, weekly, monthly } = config.retention;
        let settings = Settings {
            cluster_id: handle.identity().cluster_id,
            loss_max: millis(config.loss_max),
            snapshot_every: millis(config.snapshot_every),
            retention: Policy { every_moment: every_moment.map(millis), daily, weekly, monthly },
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.context("cannot start the asynchronous runtime for backups")?;
        let (member, mut repository) = (Arc::clone(&host), Repository::new(&config.repository));
        repository.compresses = config.is_compressed;
        let run = move || runtime.block_on(writer::run(settings, &*member, &repository));
        let started = thread::Builder::new().name("backup".to_owned()).spawn(run);
        started.context("cannot start the thread for backups")?;
        Ok(Arc::new(Backup { config: config.clone(), host }))
    }

    /// Returns the URL of the repository.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.config.repository.url
    }

    /// Returns the status of the backups. It is empty unless this member leads.
    pub fn status(&self) -> Status {
        self.host.status()
    }

    /// Stores a snapshot and keeps it for some time after it was taken, whatever the retention
    /// says. If there is one with this name, only changes that time.
    ///
    /// # Errors
    ///
    /// If it cannot be stored, or the expectation is wrong.
    pub async fn create(
        &self,
        name: String,
        keep: Duration,
        expectation: Expectation,
    ) -> Result<Pin, CreateError> {
        let repository = Repository::new(&self.config.repository);
        let found = self.find(&repository, &name).await?.into_iter();
        let found = found.filter_map(|named| Some((named.directory, named.pin?))).next();
        match (found, expectation) {
            (Some((_, pin)), Expectation::New) => Err(CreateError::Exists(pin)),
            (None, Expectation::Existing) => Err(CreateError::Missing),
            (Some((directory, old)), Expectation::Existing | Expectation::Either) => {
                if !repository.has_snapshot(directory, &old).await? {
                    return Err(CreateError::Missing);
                }
                let pin = Pin { until: old.taken.saturating_add(millis(keep)), ..old.clone() };
                // The first format counted from the end of the upload.
                if old.until.abs_diff(pin.until) < 60 * SECOND {
                    return Ok(old);
                }
                pins::write(&repository, directory, &name, &pin).await?;
                Ok(pin)
            }
            (None, Expectation::New | Expectation::Either) => {
                let pin = self.host.request(Some((name, millis(keep)))).await?;
                Ok(pin.expect("a snapshot is answered with its pin"))
            }
        }
    }

    /// Keeps a snapshot no longer than the retention says. Returns whether there was one.
    ///
    /// # Errors
    ///
    /// If the repository refuses it.
    pub async fn release(&self, name: &str) -> Result<bool, StoreError> {
        let repository = Repository::new(&self.config.repository);
        let mut was_kept = false;
        for directory in self.directories(&repository).await? {
            // A pin that cannot be read can still be deleted.
            if pins::names(&repository, directory).await?.iter().any(|other| other == name) {
                let deleted = repository.delete(&pins::path(directory, name)).await;
                deleted
                    .map_err(|error| error.context(format_args!("{name} cannot be released")))?;
                was_kept = true;
            }
        }
        Ok(was_kept)
    }

    /// Returns the pins with a name in this history and its predecessors.
    async fn find(&self, repository: &Repository, name: &str) -> Result<Vec<Named>, StoreError> {
        let mut found = Vec::new();
        for directory in self.directories(repository).await? {
            found.extend(pins::read(repository, directory, name).await?);
        }
        Ok(found)
    }

    /// Returns the directories of this history and its predecessors.
    async fn directories(&self, repository: &Repository) -> Result<Vec<HistoryId>, StoreError> {
        let status = self.host.until_opened().await;
        let unknown = || StoreError::new(Cause::Other, "this member is no longer the leader");
        let own = status.history.ok_or_else(|| status.fault.clone().unwrap_or_else(unknown))?;
        let mut directories = vec![own];
        if self.host.has_origin() {
            let listing = Listing::read(repository, Depth::Recent, self.host.now().wall).await?;
            directories.extend(listing.lineage(own).iter().skip(1).map(|one| one.directory));
        }
        Ok(directories)
    }

    /// Stores all changes before this member stops, unless that fails or takes too long.
    pub async fn flush(&self) {
        match timeout(FLUSH_MAX, self.host.request(None)).await {
            Ok(Ok(_)) => info!("stored the last changes"),
            Ok(Err(_)) | Err(_) => warn!("the last changes may be missing from the backups"),
        }
    }
}
