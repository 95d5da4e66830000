//! A repository in an object store.

use std::sync::Arc;

use anyhow::Result;
use backup_core::clock::Millis;
use backup_core::store::{Cause, Content, Entry, Sink, StoreError};
use futures_util::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    GetOptions, GetRange, MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt, PutPayload,
    PutPayloadMut,
};
use settings::RepositoryConfig;
use tls::CallerTls;
use tokio::task::JoinSet;
use tracing::info;

use crate::clouds;
use crate::credentials::Credentials;
use crate::http::Connector;
use crate::refusal::refusal;

/// Size of the first parts in which a large file is uploaded, in bytes.
const PART_BYTES: usize = 8 << 20;

/// Number of parts that have this size. Later ones have 16 times as much, because S3 allows only
/// 10,000. Some stores want equal parts, so files up to 64 GB get those.
const SMALL_PARTS: usize = 8_000;

/// Number of parts that are uploaded at the same time.
const PARTS_AT_ONCE: usize = 2;

/// Number of times in a row that a download is resumed without getting any further.
const STALLS_MAX: u32 = 3;

/// A path in a bucket.
pub(crate) struct Bucket {
    store: Arc<dyn ObjectStore>,
    connector: Connector,
}

impl Bucket {
    /// Opens an object store. Nothing is sent yet.
    pub(crate) fn open(config: &RepositoryConfig, credentials: &Credentials) -> Result<Bucket> {
        let connector =
            Connector::new(CallerTls::of_object_store(config.trusted_ca.clone())?.into());
        Ok(Bucket { store: clouds::open(config, credentials, connector.clone())?, connector })
    }

    pub(crate) async fn directories(&self) -> Result<Vec<String>, StoreError> {
        let found = self.store.list_with_delimiter(None).await.map_err(refusal)?;
        Ok(found.common_prefixes.iter().filter_map(Path::filename).map(str::to_owned).collect())
    }

    pub(crate) async fn list(
        &self,
        directory: &str,
        after: &str,
    ) -> Result<Vec<Entry>, StoreError> {
        let prefix = Path::from(directory);
        let found = match after {
            "" => self.store.list(Some(&prefix)),
            after => {
                let offset = Path::parse(format!("{directory}/{after}"));
                let offset = offset.map_err(|error| StoreError::new(Cause::Other, error))?;
                self.store.list_with_offset(Some(&prefix), &offset)
            }
        };
        let entry = |file: ObjectMeta| {
            let name = file.location.as_ref().strip_prefix(directory)?.strip_prefix('/')?;
            Some(Entry { name: name.to_owned(), bytes: file.size })
        };
        let files: Vec<ObjectMeta> = found.try_collect().await.map_err(refusal)?;
        Ok(files.into_iter().filter_map(entry).collect())
    }

    /// Returns when a file was last written. A listing shows that also for an archived file.
    pub(crate) async fn modified(&self, path: &str) -> Option<Millis> {
        let (directory, _) = path.rsplit_once('/')?;
        let files: Vec<ObjectMeta> =
            self.store.list(Some(&Path::from(directory))).try_collect().await.ok()?;
        let file = files.into_iter().find(|file| file.location.as_ref() == path)?;
        file.last_modified.timestamp_millis().try_into().ok()
    }

    /// Returns the time in the answer to a listing of nothing.
    pub(crate) async fn time(&self) -> Result<Option<Millis>, StoreError> {
        self.list(".clock", "").await?;
        Ok(self.connector.last_date())
    }

    /// Stores a file at once if it is small, or else in parts. Returns its size in bytes.
    pub(crate) async fn put(&self, path: &str, content: Content) -> Result<u64, StoreError> {
        let (path, parts) = (Path::from(path), Parts { content, rest: Vec::new().into() });
        let (first, parts) = parts.next(PART_BYTES).await?;
        let bytes = first.content_length();
        if bytes < PART_BYTES {
            self.store.put(&path, first).await.map_err(refusal)?;
            return Ok(bytes as u64);
        }
        let mut upload = self.store.put_multipart(&path).await.map_err(refusal)?;
        let stored = put_parts(&mut *upload, first, parts).await;
        if stored.is_err() {
            // Parts that are left behind cost money.
            drop(upload.abort().await);
        }
        stored
    }

    pub(crate) async fn delete(&self, path: &str) -> Result<(), StoreError> {
        let path = Path::parse(path).map_err(|error| StoreError::new(Cause::Other, error))?;
        self.store.delete(&path).await.map_err(refusal)
    }

    /// Reads a file. A download that breaks is resumed, as long as it gets further.
    pub(crate) async fn read(&self, path: &str, sink: Sink<'_>) -> Result<(), StoreError> {
        let (location, mut received, mut stalls) = (Path::from(path), 0, 0);
        loop {
            let range = (received > 0).then_some(GetRange::Offset(received));
            let options = GetOptions { range, ..GetOptions::default() };
            let found = self.store.get_opts(&location, options).await.map_err(refusal)?;
            let (before, size, mut pieces) = (received, found.meta.size, found.into_stream());
            let error = loop {
                match pieces.next().await {
                    None if size <= received => return Ok(()),
                    None => break StoreError::new(Cause::Other, "the download ends too early"),
                    Some(Ok(piece)) => {
                        received += piece.len() as u64;
                        sink(&piece)?;
                    }
                    Some(Err(error)) => break refusal(error),
                }
            };
            stalls = if before < received { 0 } else { stalls + 1 };
            if STALLS_MAX <= stalls {
                return Err(error);
            }
            info!(path, received, error = error.text, "resuming a download");
        }
    }
}

/// Cuts a content into parts.
struct Parts {
    content: Content,
    rest: bytes::Bytes,
}

impl Parts {
    /// Returns the next part. Only the last one is smaller than `bytes`.
    async fn next(mut self, bytes: usize) -> Result<(PutPayload, Parts), StoreError> {
        // The content may wait for the disk, and changes are uploaded on this thread too.
        let cut = tokio::task::spawn_blocking(move || Ok((self.cut(bytes)?, self)));
        cut.await.map_err(|error| StoreError::new(Cause::Other, error))?
    }

    fn cut(&mut self, bytes: usize) -> Result<PutPayload, StoreError> {
        let mut part = PutPayloadMut::new();
        while part.content_length() < bytes {
            if self.rest.is_empty() {
                let Some(piece) = self.content.next() else { break };
                self.rest = piece?.into();
            }
            part.push(self.rest.split_to(self.rest.len().min(bytes - part.content_length())));
        }
        Ok(part.freeze())
    }
}

async fn put_parts(
    upload: &mut dyn MultipartUpload,
    mut part: PutPayload,
    mut parts: Parts,
) -> Result<u64, StoreError> {
    let (mut running, mut bytes, mut count) = (JoinSet::new(), 0, 0);
    while part.content_length() > 0 || !running.is_empty() {
        if part.content_length() > 0 && running.len() < PARTS_AT_ONCE {
            (bytes, count) = (bytes + part.content_length() as u64, count + 1);
            running.spawn(upload.put_part(part));
            let bytes_next = if count < SMALL_PARTS { PART_BYTES } else { 16 * PART_BYTES };
            (part, parts) = parts.next(bytes_next).await?;
        } else if let Some(done) = running.join_next().await {
            done.map_err(|error| StoreError::new(Cause::Other, error))?.map_err(refusal)?;
        }
    }
    upload.complete().await.map_err(refusal)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;

    use super::*;

    #[tokio::test]
    async fn content_that_fails_in_any_part_leaves_no_file() {
        let connector = Connector::new(CallerTls::of_object_store(None).unwrap().into());
        let bucket = Bucket { store: Arc::new(InMemory::new()), connector };
        let failure = StoreError::new(Cause::Other, "damaged");
        for bytes in [1, PART_BYTES, 2 * PART_BYTES + 1] {
            let content = Box::new([Ok(vec![7; bytes]), Err(failure.clone())].into_iter());
            assert_eq!(bucket.put("a/b", content).await, Err(failure.clone()));
            assert_eq!(bucket.list("a", "").await, Ok(Vec::new()));
        }
    }
}
