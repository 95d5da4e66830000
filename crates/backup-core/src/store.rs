//! What backups need from an object store or a directory.

use std::fmt;

use async_trait::async_trait;
use mvcc::Unreadable;
use thiserror::Error;

use crate::clock::Millis;

/// The content of a file, in pieces. Each may wait for the member's disk. After an error, the
/// content is incomplete and must not be stored.
pub type Content = Box<dyn Iterator<Item = Result<Vec<u8>, StoreError>> + Send>;

/// Gets the content of a file, piece by piece.
pub type Sink<'a> = &'a mut (dyn FnMut(&[u8]) -> Result<(), StoreError> + Send);

/// A place for files. Paths are relative, with `/` between their parts.
#[async_trait]
pub trait ObjectStore: Send + Sync {
    /// Returns the names of the directories at the top.
    async fn directories(&self) -> Result<Vec<String>, StoreError>;

    /// Lists the files in a directory whose names sort after `after`. It may leave out the last
    /// ones, but not all.
    async fn list(&self, directory: &str, after: &str) -> Result<Vec<Entry>, StoreError>;

    /// Stores a file whole or not at all. Returns its stored size in bytes.
    async fn put(&self, path: &str, key: KeyId, content: Content) -> Result<u64, StoreError>;

    /// Reads a file, and decrypts and expands it as needed.
    async fn read(&self, path: &str, sink: Sink<'_>) -> Result<(), StoreError>;

    /// Reads a whole file, but leaves it compressed.
    async fn download(&self, path: &str) -> Result<Download, StoreError> {
        Ok(Download { bytes: get(self, path).await?, expand: Ok })
    }

    /// Learns that files of so many bytes are read next, for those who show the progress.
    fn on_planned_reads(&self, _bytes: u64) {}

    /// Deletes a file, if it exists.
    async fn delete(&self, path: &str) -> Result<(), StoreError>;

    /// Returns the time by the store's own clock, to the second, if the store tells it.
    async fn time(&self) -> Result<Option<Millis>, StoreError>;

    /// Returns when a file was last written, by the store's own clock, if the store tells it. This
    /// also works for a file that cannot be read.
    async fn modified(&self, _path: &str) -> Option<Millis> {
        None
    }

    /// Returns today's encryption keys. New files get the first one. Empty without encryption.
    ///
    /// # Errors
    ///
    /// If they cannot be read.
    fn keys(&self) -> Result<Vec<KeyId>, StoreError>;
}

/// A whole file in memory, which is about as large as the listing says.
#[derive(Debug)]
pub struct Download {
    /// The bytes.
    pub bytes: Vec<u8>,
    /// Turns them into the content.
    pub expand: fn(Vec<u8>) -> Result<Vec<u8>, StoreError>,
}

/// A file in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Name in its directory.
    pub name: String,
    /// Size in bytes.
    pub bytes: u64,
}

/// Identifies an encryption key without disclosing it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyId(pub u64);

impl KeyId {
    /// Stands for no encryption.
    pub const NONE: KeyId = KeyId(0);
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Why a store did not do what it was asked for.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{text}")]
pub struct StoreError {
    /// The cause, for people. It stays the same as long as the cause does.
    pub text: String,
    /// The kind of cause.
    pub cause: Cause,
}

/// Kinds of causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The credentials are wrong, or lack a permission.
    Denied,
    /// There is no such file.
    Missing,
    /// The file is damaged, or its key is not there.
    Unusable,
    /// The store has moved the file to an archive, from which somebody must fetch it.
    Archived,
    /// Anything else. Another attempt may succeed.
    Other,
}

impl StoreError {
    /// Creates an error.
    pub fn new(cause: Cause, text: impl fmt::Display) -> StoreError {
        StoreError { text: text.to_string(), cause }
    }

    /// Puts what was attempted before the cause.
    #[must_use]
    pub fn context(self, attempt: impl fmt::Display) -> StoreError {
        StoreError { text: format!("{attempt}: {}", self.text), ..self }
    }

    /// Returns whether the file itself is at fault, so that another attempt would fail too.
    #[must_use]
    pub fn is_of_file(&self) -> bool {
        matches!(self.cause, Cause::Missing | Cause::Unusable | Cause::Archived)
    }
}

impl From<Unreadable> for StoreError {
    /// The files of the backups are not at fault, and the member may repair its own.
    fn from(lost: Unreadable) -> StoreError {
        StoreError::new(Cause::Other, lost).context("this member's data is damaged")
    }
}

/// Lists all files in a directory whose names sort after `after`, in order.
pub(crate) async fn list(
    store: &dyn ObjectStore,
    directory: &str,
    after: &str,
) -> Result<Vec<Entry>, StoreError> {
    let mut all: Vec<Entry> = Vec::new();
    loop {
        let last = all.last().map_or(after, |entry| &entry.name);
        let mut page = store.list(directory, last).await?;
        page.retain(|entry| last < entry.name.as_str());
        if page.is_empty() {
            return Ok(all);
        }
        page.sort_by(|a, b| a.name.cmp(&b.name));
        all.append(&mut page);
    }
}

/// Reads a whole file.
pub(crate) async fn get(
    store: &(impl ObjectStore + ?Sized),
    path: &str,
) -> Result<Vec<u8>, StoreError> {
    let mut content = Vec::new();
    let mut append = |piece: &[u8]| {
        content.extend_from_slice(piece);
        Ok(())
    };
    store.read(path, &mut append).await?;
    Ok(content)
}

/// Returns the key with which new files are encrypted.
pub(crate) fn current_key(keys: &[KeyId]) -> KeyId {
    keys.first().copied().unwrap_or(KeyId::NONE)
}
