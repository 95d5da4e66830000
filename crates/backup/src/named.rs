//! Lists and verifies named backups, for clients that cannot reach the repository themselves.

use backup_core::listing::Depth;
use backup_core::pins::{Named, Pin};
use backup_core::store::{Cause, ObjectStore, StoreError};
use store::{ChecksumError, ChecksumVerifier, HistoryId};
use thiserror::Error;

use crate::Backup;
use crate::reader::{Audience, ReadError, Reader};
use crate::repository::Repository;

/// A named backup whose snapshot is in the repository.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedBackup {
    /// Its name.
    pub name: String,
    /// The history that it belongs to.
    pub history: HistoryId,
    /// Its snapshot and expiry.
    pub pin: Pin,
}

/// Why a named backup is not known to be intact.
#[derive(Clone, Debug, Error)]
pub enum VerifyError {
    /// The backup, its snapshot or its encryption key is gone.
    #[error("there is no backup with this name")]
    Missing,
    /// The snapshot cannot be restored. Holds its path and the cause.
    #[error("{0}")]
    Damaged(String),
    /// The snapshot cannot be read now, which says nothing about its content.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Backup {
    /// Lists the named backups at this cluster's path, oldest first. They include those of earlier
    /// clusters with the same path.
    ///
    /// # Errors
    ///
    /// If the repository cannot be listed.
    pub async fn list_named(&self) -> Result<Vec<NamedBackup>, ReadError> {
        let reader = Reader::open(&self.config.repository, Depth::All, Audience::Manifest).await?;
        let with_history = |named: Named| {
            let pin = named.pin?;
            let mut histories = reader.listing.histories.iter();
            let history = histories.find(|history| history.can_restore(&pin.snapshot))?.id;
            Some(NamedBackup { name: named.name, history, pin })
        };
        let mut found = Vec::from_iter(reader.pins().await?.into_iter().filter_map(with_history));
        found.sort_by_key(|named| named.pin.taken);
        Ok(found)
    }

    /// Reads the snapshot of a named backup and compares its checksums, without loading it.
    ///
    /// # Errors
    ///
    /// If it is gone, damaged, or cannot be read now.
    pub async fn verify_named(&self, name: &str) -> Result<(), VerifyError> {
        let repository = Repository::new(&self.config.repository);
        let mut found = self.find(&repository, name).await?.into_iter();
        let found = found.find_map(|named| Some((named.directory, named.pin?)));
        let (directory, pin) = found.ok_or(VerifyError::Missing)?;
        if !repository.has_snapshot(directory, &pin).await? {
            return Err(VerifyError::Missing);
        }
        let mut verifier = ChecksumVerifier::default();
        let mut push = |piece: &[u8]| verifier.push(piece).map_err(store_error);
        let read = repository.read(&pin.snapshot, &mut push).await;
        let checked = read.and_then(|()| verifier.finish().map_err(store_error));
        match checked.map_err(|error| error.context(&pin.snapshot)) {
            Ok(()) => Ok(()),
            Err(error) if error.cause == Cause::Missing => Err(VerifyError::Missing),
            Err(error) if error.cause == Cause::Unusable => Err(VerifyError::Damaged(error.text)),
            Err(error) => Err(error.into()),
        }
    }
}

fn store_error(error: ChecksumError) -> StoreError {
    let cause = match error {
        ChecksumError::Mismatch(_) | ChecksumError::Truncated => Cause::Unusable,
        ChecksumError::TooLarge(_) => Cause::Other,
    };
    StoreError::new(cause, error)
}
