//! A repository: the object store or directory that holds the backups of clusters.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use backup_core::clock::Millis;
use backup_core::file::{CHANGES, File, SNAPSHOTS};
use backup_core::pins::Pin;
use backup_core::store::{Cause, Content, Download, Entry, KeyId, ObjectStore, Sink, StoreError};
use parking_lot::Mutex;
use settings::{Location, RepositoryConfig};
use store::HistoryId;
use tracing::info;

use crate::bucket::Bucket;
use crate::compressed::{Expander, compress, expand};
use crate::credentials::Credentials;
use crate::sealed::{Keys, Opener, seal};
use crate::stall;
use crate::volume::Volume;

/// How long a volume may take no bytes before an upload is given up.
const STALL_MAX: Duration = Duration::from_secs(120);

/// A repository for the backups of clusters. It reads its credentials and keys again for each
/// request, so they can change while it is in use.
pub struct Repository {
    config: RepositoryConfig,
    /// The object store, and the credentials with which it was opened.
    bucket: Mutex<Option<(Credentials, Arc<Bucket>)>>,
    /// Whether new snapshots and files with changes are compressed.
    pub(crate) compresses: bool,
    /// The member through which the files are listed and read, if this machine cannot.
    relay: Option<Arc<dyn Relay>>,
    /// Learns how far reading has come.
    pub(crate) observer: Option<Box<dyn Fn(Reading) + Send + Sync>>,
}

/// Lists and reads the files of a repository as they are stored, on another machine.
#[async_trait]
pub trait Relay: Send + Sync {
    /// Like [`ObjectStore::list`]. The empty path has the directories at the top.
    async fn list(&self, directory: &str, after: &str) -> Result<Vec<Entry>, StoreError>;

    /// Reads a file without decrypting it.
    async fn read(&self, path: &str, sink: Sink<'_>) -> Result<(), StoreError>;
}

/// Progress of a restore or a verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// Files of so many bytes are read from now on.
    Planned(u64),
    /// So many more bytes have arrived.
    Received(u64),
}

/// Where the files are.
enum Backend {
    Volume(Volume),
    Bucket(Arc<Bucket>),
}

impl Repository {
    /// Creates a repository. Nothing is read or sent yet.
    #[must_use]
    pub fn new(config: &RepositoryConfig) -> Repository {
        Repository {
            config: config.clone(),
            bucket: Mutex::default(),
            compresses: false,
            relay: None,
            observer: None,
        }
    }

    /// Creates a repository that is read through a relay, if there is one.
    #[must_use]
    pub fn through(config: &RepositoryConfig, relay: Option<Arc<dyn Relay>>) -> Repository {
        Repository { relay, ..Repository::new(config) }
    }

    /// Returns whether a URL with its prefix names this repository.
    #[must_use]
    pub fn is_at(&self, url: &str) -> bool {
        self.url().trim_end_matches('/') == url.trim_end_matches('/')
    }

    /// Returns whether this machine finds a file.
    ///
    /// # Errors
    ///
    /// If the repository cannot be read.
    pub async fn has_file(&self, path: &str) -> Result<bool, StoreError> {
        if let Backend::Volume(volume) = self.backend()? {
            return volume.has_file(path).await;
        }
        let (directory, name) = path.rsplit_once('/').unwrap_or_default();
        let time = name.split('-').next().unwrap_or_default();
        Ok(self.list(directory, time).await?.iter().any(|entry| entry.name == name))
    }

    /// Returns the URL, with the path below it.
    #[must_use]
    pub fn url(&self) -> String {
        match self.config.prefix.as_str() {
            "" => self.config.url.clone(),
            prefix => format!("{}/{prefix}", self.config.url.trim_end_matches('/')),
        }
    }

    /// Returns the repository in a directory of this one.
    pub(crate) fn below(&self, name: &str) -> Option<Repository> {
        let prefix = format!("{}/{name}", self.config.prefix);
        let config = self.config.with_prefix(prefix.trim_start_matches('/')).ok()?;
        Some(Repository::new(&config))
    }

    /// Returns whether a kept snapshot is there, and its key is not missing.
    pub(crate) async fn has_snapshot(
        &self,
        history: HistoryId,
        pin: &Pin,
    ) -> Result<bool, StoreError> {
        let (entries, keys) =
            (self.list(&format!("{history}/{SNAPSHOTS}"), "").await?, self.keys()?);
        let mut files = entries.iter().filter_map(|entry| File::parse(history, SNAPSHOTS, entry));
        Ok(files.any(|file| {
            file.path == pin.snapshot && file.bytes > 0 && file.missing_key(&keys).is_none()
        }))
    }

    fn backend(&self) -> Result<Backend, StoreError> {
        if let Location::Directory(path) = &self.config.location {
            return Ok(Backend::Volume(Volume::new(path, &self.config.prefix)));
        }
        let denied = |error| StoreError::new(Cause::Denied, format_args!("{error:#}"));
        let credentials = Credentials::read(&self.config).map_err(denied)?;
        let mut opened = self.bucket.lock();
        match &*opened {
            Some((used, bucket)) if *used == credentials => {
                return Ok(Backend::Bucket(bucket.clone()));
            }
            Some(_) => info!(url = self.config.url, "using new credentials for backups"),
            None => {}
        }
        let bucket = Arc::new(Bucket::open(&self.config, &credentials).map_err(other)?);
        *opened = Some((credentials, Arc::clone(&bucket)));
        Ok(Backend::Bucket(bucket))
    }

    fn read_keys(&self) -> Result<Option<Keys>, StoreError> {
        self.config.encryption_keys.as_deref().map(Keys::read).transpose().map_err(other)
    }

    async fn read_decrypted(&self, path: &str, sink: Sink<'_>) -> Result<(), StoreError> {
        let unusable = |error| StoreError::new(Cause::Unusable, format_args!("{error:#}"));
        let mut opener = Opener::new(self.read_keys()?, path);
        let mut decrypt = |piece: &[u8]| {
            self.observer.iter().for_each(|tell| tell(Reading::Received(piece.len() as u64)));
            sink(&opener.push(piece).map_err(unusable)?)
        };
        match (&self.relay, self.backend()?) {
            (Some(relay), _) => relay.read(path, &mut decrypt).await?,
            (None, Backend::Volume(volume)) => volume.read(path, &mut decrypt).await?,
            (None, Backend::Bucket(bucket)) => bucket.read(path, &mut decrypt).await?,
        }
        sink(&opener.finish().map_err(unusable)?)
    }

    fn unlisted(&self, error: StoreError) -> StoreError {
        // A bucket that does not exist is no missing file.
        let cause = if error.cause == Cause::Denied { Cause::Denied } else { Cause::Other };
        StoreError { cause, ..error }.context(format_args!("{} cannot be listed", self.url()))
    }
}

fn other(error: anyhow::Error) -> StoreError {
    StoreError::new(Cause::Other, format_args!("{error:#}"))
}

#[async_trait]
impl ObjectStore for Repository {
    async fn directories(&self) -> Result<Vec<String>, StoreError> {
        if let Some(relay) = &self.relay {
            return Ok(relay.list("", "").await?.into_iter().map(|entry| entry.name).collect());
        }
        let found = match self.backend()? {
            Backend::Volume(volume) => volume.directories().await,
            Backend::Bucket(bucket) => bucket.directories().await,
        };
        found.map_err(|error| self.unlisted(error))
    }

    async fn list(&self, directory: &str, after: &str) -> Result<Vec<Entry>, StoreError> {
        if let Some(relay) = &self.relay {
            return relay.list(directory, after).await;
        }
        let found = match self.backend()? {
            Backend::Volume(volume) => volume.list(directory, after).await,
            Backend::Bucket(bucket) => bucket.list(directory, after).await,
        };
        found.map_err(|error| self.unlisted(error))
    }

    async fn put(&self, path: &str, key: KeyId, content: Content) -> Result<u64, StoreError> {
        // Pins stay plain, so that the retention of 0.2.0 still respects them.
        let has_data = path.split('/').nth(1).is_some_and(|it| [SNAPSHOTS, CHANGES].contains(&it));
        let content = if self.compresses && has_data { compress(content)? } else { content };
        let content = match key {
            KeyId::NONE => content,
            key => {
                let gone = || StoreError::new(Cause::Other, "the encryption key has just changed");
                let keys = self.read_keys()?.filter(|keys| keys.ids().first() == Some(&key));
                seal(&keys.ok_or_else(gone)?, path, content).map_err(other)?
            }
        };
        match self.backend()? {
            Backend::Volume(volume) => {
                stall::watch(content, STALL_MAX, |content| volume.put(path, content)).await
            }
            Backend::Bucket(bucket) => bucket.put(path, content).await,
        }
    }

    async fn read(&self, path: &str, sink: Sink<'_>) -> Result<(), StoreError> {
        let mut expander = Expander::default();
        self.read_decrypted(path, &mut |piece| expander.push(piece, sink)).await?;
        expander.finish(sink)
    }

    async fn download(&self, path: &str) -> Result<Download, StoreError> {
        let mut bytes = Vec::new();
        let mut append = |piece: &[u8]| {
            bytes.extend_from_slice(piece);
            Ok(())
        };
        self.read_decrypted(path, &mut append).await?;
        Ok(Download { bytes, expand })
    }

    fn on_planned_reads(&self, bytes: u64) {
        self.observer.iter().for_each(|tell| tell(Reading::Planned(bytes)));
    }

    async fn delete(&self, path: &str) -> Result<(), StoreError> {
        let deleted = match self.backend()? {
            Backend::Volume(volume) => volume.delete(path).await,
            Backend::Bucket(bucket) => bucket.delete(path).await,
        };
        deleted.or_else(|error| if error.cause == Cause::Missing { Ok(()) } else { Err(error) })
    }

    async fn time(&self) -> Result<Option<Millis>, StoreError> {
        match self.backend()? {
            Backend::Volume(_) if self.relay.is_some() => Ok(None),
            Backend::Volume(volume) => Ok(volume.time().await),
            Backend::Bucket(bucket) => bucket.time().await.map_err(|error| self.unlisted(error)),
        }
    }

    async fn modified(&self, path: &str) -> Option<Millis> {
        match self.backend().ok().filter(|_| self.relay.is_none())? {
            Backend::Volume(volume) => volume.modified(path).await,
            Backend::Bucket(bucket) => bucket.modified(path).await,
        }
    }

    fn keys(&self) -> Result<Vec<KeyId>, StoreError> {
        Ok(self.read_keys()?.map(|keys| keys.ids()).unwrap_or_default())
    }
}

impl fmt::Debug for Repository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Repository").field("url", &self.url()).finish_non_exhaustive()
    }
}
