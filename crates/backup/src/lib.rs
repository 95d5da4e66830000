//! Backups: the leader stores snapshots and all changes since, so that any moment can be restored.
//!
//! ```text
//!            ┌─ every moment ─► (time, revision) ─┐
//!   leader ──┤                                    ├─► changes   ─► Directory ─► files, S3, …
//!            └─ history ──────────────────────────┘   snapshots
//! ```
//!
//! Whoever can accept a write can back it up, so there is no other process that could be missing.
//! The history is the buffer: while the backup repository is away, nothing piles up in memory, and
//! clients notice nothing. If it is away for longer than history is kept, a new snapshot begins a
//! new series. The same happens if a new cluster has got the ID of an earlier one: a restore goes
//! by time, so the backups of both stay usable.
//!
//! All of this runs on a thread of its own, because checksums and encryption of large files would
//! delay clients.

mod chunks;
mod counters;
mod credentials;
pub mod directory;
mod http;
pub mod lost;
mod object_store;
pub mod pins;
mod refusal;
pub mod repository;
mod requests;
pub mod restore;
mod retention;
mod sealed;
mod session;
pub mod stored;
#[cfg(test)]
mod tests;
pub mod verify;

use std::sync::Arc;
use std::thread;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, anyhow};
use member::{Handle, random};
use parking_lot::Mutex;
use raft::RoleKind;
use settings::BackupConfig;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use self::pins::Pin;
use self::refusal::{Kind, Refusal};
use self::repository::Repository;
use self::requests::Requests;
use self::session::Session;
use self::stored::Stored;

pub use chunks::ChunkLoader;
pub use counters::describe_metrics;

/// Pause after a failure, on average.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Time limit for storing the last changes when this member stops.
const FLUSH_MAX: Duration = Duration::from_secs(20);

/// Backs the cluster up whenever this member leads.
#[derive(Debug)]
pub struct Backup {
    config: BackupConfig,
    handle: Handle,
    status: Mutex<BackupStatus>,
    requests: Requests,
}

/// The restorable time range, the newest snapshot and the last error.
#[derive(Clone, Debug, Default)]
pub struct BackupStatus {
    /// The first moment that can be restored.
    pub since: Option<SystemTime>,
    /// Everything up to this moment is stored.
    pub until: Option<SystemTime>,
    /// The newest snapshot.
    pub snapshot: Option<Stored>,
    /// Why the last attempt failed.
    pub fault: Option<Fault>,
}

/// Why backups fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The cause, for people.
    pub text: String,
    /// Whether the repository refuses the credentials, or they lack a permission.
    pub is_denied: bool,
}

impl Backup {
    /// Starts to back the cluster up.
    ///
    /// # Errors
    ///
    /// If no thread can be started.
    pub fn start(config: &BackupConfig, handle: &Handle) -> Result<Arc<Backup>> {
        let backup = Arc::new(Backup {
            config: config.clone(),
            handle: handle.clone(),
            status: Mutex::default(),
            requests: Requests::default(),
        });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.context("cannot start the asynchronous runtime for backups")?;
        let lead = Arc::clone(&backup).lead();
        let thread = thread::Builder::new().name("backup".to_owned());
        let started = thread.spawn(move || runtime.block_on(lead));
        started.context("cannot start the thread for backups")?;
        Ok(backup)
    }

    /// Returns the URL of the repository.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.config.repository.url
    }

    /// Returns the status of the backups. It is empty unless this member leads.
    pub fn status(&self) -> BackupStatus {
        self.status.lock().clone()
    }

    /// Stores a snapshot and keeps it for some time, whatever the retention says. If there is one
    /// with this name, returns it.
    ///
    /// # Errors
    ///
    /// If it cannot be stored.
    pub async fn create(&self, name: String, keep: Duration) -> Result<Pin> {
        // The snapshot must contain all writes that were acknowledged before this call.
        self.handle.read_index().await?;
        let taken = self.requests.snapshot(name, keep).context("too many snapshots are waiting")?;
        taken.await.map_err(|_| match self.status().fault {
            Some(fault) => anyhow!(fault.text),
            None => anyhow!("this member does not lead any more"),
        })
    }

    /// Keeps a snapshot no longer than the retention says.
    ///
    /// # Errors
    ///
    /// If the repository refuses it.
    pub async fn release(&self, name: &str) -> Result<()> {
        let repository = Repository::open(&self.config.repository)?;
        repository.directory(self.handle.identity().cluster_id).delete_pin(name).await
    }

    /// Stores all changes before this member stops, unless that fails or takes too long.
    pub async fn flush(&self) {
        match timeout(FLUSH_MAX, self.requests.flush()).await {
            Ok(Ok(())) => info!("stored the last changes"),
            Ok(Err(_)) | Err(_) => warn!("the last changes are not in the backups"),
        }
    }

    async fn lead(self: Arc<Self>) {
        loop {
            if !self.handle.until_role(|role| role == RoleKind::Leader).await {
                return;
            }
            let stopped = tokio::select! {
                stopped = self.store() => stopped,
                _ = self.handle.until_role(|role| role != RoleKind::Leader) => {
                    *self.status.lock() = BackupStatus::default();
                    self.requests.clear();
                    continue;
                }
            };
            if let Err(error) = stopped {
                self.on_fault(&error);
            }
            self.requests.clear();
            tokio::select! {
                () = sleep(random::jitter(RETRY_PAUSE)) => {}
                () = self.requests.changed() => {}
            }
        }
    }

    /// Stores what happens, until something fails.
    async fn store(&self) -> Result<()> {
        let mut session = Session::begin(self).await?;
        loop {
            session.turn().await?;
        }
    }

    fn on_stored(&self, until: SystemTime) {
        let mut status = self.status.lock();
        status.until = Some(until);
        if status.fault.take().is_some() {
            info!(url = self.config.repository.url, "backups work again");
        }
    }

    fn on_fault(&self, error: &anyhow::Error) {
        let refusal = error.chain().find_map(|cause| cause.downcast_ref::<Refusal>());
        let is_denied = refusal.is_some_and(|refusal| refusal.kind == Kind::Denied);
        let fault = Fault { text: format!("{error:#}"), is_denied };
        let mut status = self.status.lock();
        // It may fail for hours.
        if status.fault.as_ref() != Some(&fault) {
            warn!(url = self.config.repository.url, fault = fault.text, "cannot back up for now");
            status.fault = Some(fault);
        }
    }
}
