//! The backups of one cluster.
//!
//! ```text
//! URL/CLUSTER-ID/snapshots/TIME-REVISION-DIGEST     everything, in the format of `store::Snapshot`
//! URL/CLUSTER-ID/changes/TIME-AFTER-LAST-DIGEST     all changes after a revision (`ChangeFile`)
//! ```
//!
//! TIME is the end of what the file holds, and DIGEST that of all changes up to there
//! (`View::digest`). No file is ever changed. Two leaders may store the same changes twice, which
//! does no harm.

mod clusters;

use std::fs::DirBuilder;
use std::future::ready;
use std::iter;
use std::os::unix::fs::DirBuilderExt;
use std::time::SystemTime;

use anyhow::{Context, Result};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, PutPayloadMut, WriteMultipart};
use store::{ChangeFile, Snapshot};

use crate::refusal::Refusal;
use crate::repository::Repository;
use crate::sealed::{self, Opener, seal};
use crate::stored::{CHANGES, Content, Position, SNAPSHOTS, Stored, path, read_path, time_text};

pub use clusters::latest;

/// Smallest size of the parts in which snapshots are uploaded, in bytes.
const PART_BYTES: u64 = 8 << 20;

/// Number of parts that a snapshot has at most, by its estimated size. S3 allows 10,000.
const PARTS_PLANNED: u64 = 8_000;

/// Number of parts that are uploaded at the same time.
const PARTS_MAX: usize = 2;

/// The backups of a cluster.
#[derive(Clone, Debug)]
pub struct Directory {
    pub(crate) repository: Repository,
    /// ID of the cluster.
    pub cluster_id: u64,
}

impl Directory {
    /// Creates the directory, if the repository is one. Only this user can read it: it holds
    /// everything that the cluster does, also hashes of passwords.
    ///
    /// # Errors
    ///
    /// If the repository cannot be written.
    pub fn create(&self) -> Result<()> {
        let Some(repository) = self.repository.local() else { return Ok(()) };
        let path = repository.join(format!("{:016x}", self.cluster_id));
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&path);
        created.with_context(|| format!("{} cannot be created", path.display()))
    }

    pub(crate) fn path(&self, below: &str) -> Path {
        Path::from(format!("{:016x}/{below}", self.cluster_id))
    }

    /// Lists all snapshots, in order of time.
    ///
    /// # Errors
    ///
    /// If the repository cannot be read.
    pub async fn snapshots(&self) -> Result<Vec<Stored>> {
        self.read_names(self.repository.store()?.list(Some(&self.path(SNAPSHOTS)))).await
    }

    /// Returns the last moment that is stored.
    ///
    /// # Errors
    ///
    /// If the repository cannot be read.
    pub async fn newest(&self) -> Result<Option<SystemTime>> {
        let Some(snapshot) = self.snapshots().await?.pop() else { return Ok(None) };
        let changes = self.changes_since(snapshot.until).await?;
        Ok(changes.last().map(|file| file.until).max(Some(snapshot.until)))
    }

    /// Lists the files with changes that end at a moment or later, in order of time.
    ///
    /// # Errors
    ///
    /// If the repository cannot be read.
    pub async fn changes_since(&self, from: SystemTime) -> Result<Vec<Stored>> {
        let offset = self.path(&format!("{CHANGES}/{}", time_text(from)));
        let store = self.repository.store()?;
        self.read_names(store.list_with_offset(Some(&self.path(CHANGES)), &offset)).await
    }

    /// Lists the files with changes that end before a moment, in order of time.
    ///
    /// # Errors
    ///
    /// If the repository cannot be read.
    pub async fn changes_until(&self, end: SystemTime) -> Result<Vec<Stored>> {
        let end = self.path(&format!("{CHANGES}/{}", time_text(end)));
        let found = self.repository.store()?.list(Some(&self.path(CHANGES)));
        // Object stores list files in the order of their names, and directories do not.
        let is_sorted = self.repository.local().is_none();
        let is_listed = move |file: &object_store::Result<ObjectMeta>| {
            file.as_ref().map_or(true, |file| file.location < end)
        };
        let found = match is_sorted {
            true => found.take_while(move |file| ready(is_listed(file))).boxed(),
            false => found.filter(move |file| ready(is_listed(file))).boxed(),
        };
        self.read_names(found).await
    }

    /// Reads the names of files. Others than ours are skipped.
    async fn read_names(
        &self,
        mut found: BoxStream<'static, object_store::Result<ObjectMeta>>,
    ) -> Result<Vec<Stored>> {
        let mut stored = Vec::new();
        while let Some(file) = found.next().await {
            let file = file.map_err(Refusal::from);
            let file =
                file.with_context(|| format!("{} cannot be listed", self.repository.url()))?;
            if let Some((content, last, until)) = read_path(&file.location) {
                let (path, bytes) = (file.location, file.size);
                stored.push(Stored { path, content, last, until, bytes });
            }
        }
        stored.sort_by_key(|file| (file.until, file.last.revision));
        Ok(stored)
    }

    /// Stores changes.
    ///
    /// # Errors
    ///
    /// If the repository refuses it.
    pub async fn put_changes(&self, file: &ChangeFile, until: SystemTime) -> Result<()> {
        let last = Position { revision: file.last, digest: file.digest };
        let path = path(self.cluster_id, Content::Changes(file.after), last, until);
        let content = Box::new(iter::once(file.encode().into()));
        let content = seal(self.repository.keys(), path.as_ref(), content)?;
        let put = self.repository.store()?.put(&path, content.map(Bytes::from).collect()).await;
        put.map_err(Refusal::from)
            .with_context(|| format!("changes cannot be stored at {}", self.repository.url()))?;
        Ok(())
    }

    /// Stores a snapshot.
    ///
    /// # Errors
    ///
    /// If the repository refuses it.
    pub async fn put_snapshot(&self, snapshot: Snapshot, until: SystemTime) -> Result<Stored> {
        let last = Position { revision: snapshot.revision(), digest: snapshot.digest_of_changes() };
        let path = path(self.cluster_id, Content::Snapshot, last, until);
        let part_bytes = PART_BYTES.max(snapshot.bytes_hint().div_ceil(PARTS_PLANNED));
        let content = seal(self.repository.keys(), path.as_ref(), Box::new(snapshot.chunks()))?;
        let stored = self.put_content(&path, content, usize::try_from(part_bytes)?).await;
        let refused = || format!("a snapshot cannot be stored at {}", self.repository.url());
        let bytes = stored.with_context(refused)?;
        Ok(Stored { path, content: Content::Snapshot, last, until, bytes })
    }

    /// Stores a file at once if it is small, or else in parts. Returns its size in bytes.
    async fn put_content(
        &self,
        path: &Path,
        mut content: sealed::Content,
        part_bytes: usize,
    ) -> Result<u64> {
        let store = self.repository.store()?;
        let mut first = PutPayloadMut::new();
        for chunk in content.by_ref() {
            first.push(chunk.into());
            if part_bytes <= first.content_length() {
                break;
            }
        }
        let mut bytes = first.content_length() as u64;
        if first.content_length() < part_bytes {
            store.put(path, first.freeze()).await.map_err(Refusal::from)?;
            return Ok(bytes);
        }
        let upload = store.put_multipart(path).await.map_err(Refusal::from)?;
        let mut upload = WriteMultipart::new_with_chunk_size(upload, part_bytes);
        first.freeze().into_iter().for_each(|chunk| upload.put(chunk));
        for chunk in content {
            bytes += chunk.len() as u64;
            upload.put(chunk.into());
            if let Err(error) = upload.wait_for_capacity(PARTS_MAX).await {
                // Parts that are left behind cost money.
                drop(upload.abort().await);
                return Err(Refusal::from(error).into());
            }
        }
        upload.finish().await.map_err(Refusal::from)?;
        Ok(bytes)
    }

    /// Reads a file. `take` gets its content piece by piece.
    ///
    /// # Errors
    ///
    /// If it cannot be read, or `take` fails.
    pub async fn read(
        &self,
        file: &Stored,
        mut take: impl FnMut(&[u8]) -> Result<()>,
    ) -> Result<()> {
        let unreadable = || format!("{} cannot be read", file.path);
        let found = self.repository.store()?.get(&file.path).await.map_err(Refusal::from);
        let mut pieces = found.with_context(unreadable)?.into_stream();
        let mut opener = Opener::new(self.repository.keys().cloned(), file.name());
        while let Some(piece) = pieces.next().await {
            let piece = piece.map_err(Refusal::from).with_context(unreadable)?;
            take(&opener.push(&piece).with_context(unreadable)?)?;
        }
        take(&opener.finish().with_context(unreadable)?)
    }

    /// Reads a whole file.
    ///
    /// # Errors
    ///
    /// If it cannot be read.
    pub async fn get(&self, file: &Stored) -> Result<Vec<u8>> {
        let mut content = Vec::new();
        self.read(file, |piece| {
            content.extend_from_slice(piece);
            Ok(())
        })
        .await?;
        Ok(content)
    }

    /// Deletes files. Stops at the first one that the repository refuses to delete.
    ///
    /// # Errors
    ///
    /// If the repository refuses it.
    pub async fn delete(&self, files: Vec<Path>) -> Result<()> {
        let store = self.repository.store()?;
        let mut deleted = store.delete_stream(stream::iter(files.into_iter().map(Ok)).boxed());
        while let Some(done) = deleted.next().await {
            done.map_err(Refusal::from).with_context(|| {
                format!("a file cannot be deleted at {}", self.repository.url())
            })?;
        }
        Ok(())
    }
}
