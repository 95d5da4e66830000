//! Answers the calls of the service `BackupFiles`.
//!
//! Callers choose the paths, so only those of backups are accepted. A directory may also hold the
//! backups of other clusters, so data is sent only if it is encrypted.

use backup_core::file::{CHANGES, File, SNAPSHOTS};
use backup_core::listing::Listing;
use backup_core::pins::{PINS, is_name};
use backup_core::store::{Cause, Entry, KeyId, ObjectStore, StoreError};
use backup_core::writer::Member;
use etcd_api::holdfast as api;
use settings::Location;
use store::HistoryId;
use tonic::Status;

use crate::Backup;
use crate::repository::Repository;
use crate::volume::Volume;

/// Number of files in one answer.
const LISTED_MAX: usize = 10_000;

/// What a path names.
#[derive(Debug, PartialEq, Eq)]
enum Named {
    Pin,
    Encrypted,
    Plain,
}

fn parse_history(name: &str) -> Option<HistoryId> {
    u64::from_str_radix(name, 16).ok().map(HistoryId).filter(|id| id.to_string() == name)
}

fn parse_directory(path: &str) -> Option<(HistoryId, &str)> {
    let (history, part) = path.split_once('/')?;
    [SNAPSHOTS, CHANGES, PINS].contains(&part).then_some((parse_history(history)?, part))
}

fn parse_file(path: &str) -> Option<Named> {
    let (directory, name) = path.rsplit_once('/')?;
    let (history, part) = parse_directory(directory)?;
    if part == PINS {
        return is_name(name).then_some(Named::Pin);
    }
    let file = File::parse(history, part, &Entry { name: name.to_owned(), bytes: 0 })?;
    let is_encrypted = file.details.is_some_and(|details| details.key != KeyId::NONE);
    Some(if is_encrypted { Named::Encrypted } else { Named::Plain })
}

fn foreign_path() -> Status {
    Status::invalid_argument("holdfast: the path is not that of a backup")
}

fn refusal(error: StoreError) -> Status {
    match error.cause {
        Cause::Missing => Status::not_found(error.text),
        Cause::Denied | Cause::Unusable | Cause::Archived | Cause::Other => {
            Status::unavailable(error.text)
        }
    }
}

impl Backup {
    /// Answers `BackupFiles.Probe`.
    pub async fn probe(
        &self,
        request: &api::ProbeRepositoryRequest,
    ) -> Result<api::ProbeRepositoryResponse, Status> {
        if !request.path.is_empty() {
            parse_file(&request.path).ok_or_else(foreign_path)?;
        }
        let repository = Repository::new(&self.config.repository);
        let mut seen = api::ProbeRepositoryResponse {
            has_repository: true,
            has_url: repository.is_at(&request.url),
            ..Default::default()
        };
        if let Err(error) = self.inspect(&repository, &request.path, &mut seen).await {
            seen.fault = error.text;
        }
        Ok(seen)
    }

    async fn inspect(
        &self,
        repository: &Repository,
        path: &str,
        seen: &mut api::ProbeRepositoryResponse,
    ) -> Result<(), StoreError> {
        seen.key = repository.keys()?.first().map_or(0, |key| key.0);
        if let Ok(volume) = self.volume() {
            seen.is_read_only = volume.time().await.is_none();
        }
        if !path.is_empty() {
            seen.has_file = repository.has_file(path).await?;
            return Ok(());
        }
        // The status comes first, so the listing must have all that it claims.
        let status = self.status();
        let Some(stored) = status.ranges.last().filter(|it| Some(it.history) == status.history)
        else {
            return Ok(());
        };
        seen.history = stored.history.0;
        seen.stored_revision = stored.last.0;
        if let Some(history) =
            Listing::recent(repository, stored.history, self.host.now().wall).await?
        {
            seen.listed_revision = history.latest().map_or(0, |point| point.revision.0);
            seen.newest_path.clone_from(&history.newest().path);
        }
        Ok(())
    }

    /// Answers `BackupFiles.List`.
    pub async fn list_files(
        &self,
        request: &api::ListBackupFilesRequest,
    ) -> Result<api::ListBackupFilesResponse, Status> {
        if !Repository::new(&self.config.repository).is_at(&request.url) {
            return Err(Status::failed_precondition(
                "holdfast: this member has another --backup-url",
            ));
        }
        let volume = self.volume()?;
        let mut entries = if request.directory.is_empty() {
            let mut names = volume.directories().await.map_err(refusal)?;
            names.retain(|name| parse_history(name).is_some() && request.after < *name);
            names.into_iter().map(|name| Entry { name, bytes: 0 }).collect()
        } else {
            parse_directory(&request.directory).ok_or_else(foreign_path)?;
            volume.list(&request.directory, &request.after).await.map_err(refusal)?
        };
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        entries.truncate(LISTED_MAX);
        let files =
            entries.into_iter().map(|it| api::BackupFile { name: it.name, size_bytes: it.bytes });
        Ok(api::ListBackupFilesResponse { files: files.collect() })
    }

    /// Answers `BackupFiles.Read`.
    pub async fn read_file(
        &self,
        request: &api::ReadBackupFileRequest,
    ) -> Result<api::ReadBackupFileResponse, Status> {
        if parse_file(&request.path).ok_or_else(foreign_path)? == Named::Plain {
            return Err(Status::failed_precondition(
                "holdfast: members send only encrypted backups: run the command on a machine that \
                 mounts the backup directory, as the members' user",
            ));
        }
        let read = self.volume()?.read_piece(&request.path, request.offset).await;
        let (piece, is_last) = read.map_err(refusal)?;
        Ok(api::ReadBackupFileResponse { piece: piece.into(), is_last })
    }

    fn volume(&self) -> Result<Volume, Status> {
        let config = &self.config.repository;
        let Location::Directory(path) = &config.location else {
            return Err(Status::failed_precondition(
                "holdfast: the backups are in an object store",
            ));
        };
        Ok(Volume::new(path, &config.prefix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paths_of_backups_are_accepted() {
        let history = HistoryId(7);
        let snapshot = |key| format!("snapshots/20261221T194000.000Z-1-0-{key}-0-1-1-{history}");
        for (path, named) in [
            (snapshot(5), Some(Named::Encrypted)),
            (snapshot(0), Some(Named::Plain)),
            ("pins/first".to_owned(), Some(Named::Pin)),
            ("pins/../../other".to_owned(), None),
            ("snapshots/other".to_owned(), None),
        ] {
            assert_eq!(parse_file(&format!("{history}/{path}")), named, "{path}");
            assert_eq!(parse_file(&format!("../{path}")), None, "{path}");
        }
    }
}
