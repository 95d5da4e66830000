//! A repository in a directory.
//!
//! All calls run on other threads, because a volume on the network may hang.

mod permissions;

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use backup_core::clock::{Millis, SECOND, since_1970};
use backup_core::file::UNFINISHED;
use backup_core::store::{Cause, Content, Entry, Sink, StoreError};
use member::random::random;
use tokio::io::AsyncReadExt;

use self::permissions::{Readers, explain_denial};

/// Size of the pieces in which files are read, in bytes.
const PIECE_BYTES: usize = 1 << 20;

/// A directory with backups.
#[derive(Clone, Debug)]
pub(crate) struct Volume {
    /// The directory that the URL names.
    root: PathBuf,
    /// That directory with the prefix.
    path: PathBuf,
}

impl Volume {
    pub(crate) fn new(root: &Path, prefix: &str) -> Volume {
        Volume { root: root.to_owned(), path: root.join(prefix) }
    }

    /// Runs file operations on a path in the repository, if the volume is there.
    async fn run<T: Send + 'static>(
        &self,
        path: &str,
        work: impl FnOnce(&Volume, &Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let (volume, path) = (self.clone(), self.path.join(path));
        let done = tokio::task::spawn_blocking(move || {
            // The directory itself is not created, because that would hide a missing mount.
            let is_denied = |error: io::Error| error.kind() == io::ErrorKind::PermissionDenied;
            if !volume.root.is_dir() && !fs::metadata(&volume.root).is_err_and(is_denied) {
                let root = volume.root.display();
                let text = format!(
                    "the directory {root} does not exist, or its volume is not mounted: create or \
                     mount it"
                );
                return Err(StoreError::new(Cause::Other, text));
            }
            work(&volume, &path).map_err(|error| {
                if error.kind() != io::ErrorKind::PermissionDenied {
                    return failure(error);
                }
                let why = explain_denial(&volume.root, &path);
                StoreError::new(Cause::Denied, format_args!("{error}: {why}"))
            })
        });
        done.await.map_err(|error| StoreError::new(Cause::Other, error))?
    }

    pub(crate) async fn directories(&self) -> Result<Vec<String>, StoreError> {
        self.run("", |_, path| {
            let mut names = names(path)?;
            names.retain(|name| path.join(name).is_dir() && name != "lost+found");
            Ok(names)
        })
        .await
    }

    pub(crate) async fn list(
        &self,
        directory: &str,
        after: &str,
    ) -> Result<Vec<Entry>, StoreError> {
        let after = after.to_owned();
        self.run(directory, move |_, directory| {
            let mut entries = Vec::new();
            for name in names(directory)?.into_iter().filter(|name| after < *name) {
                match fs::metadata(directory.join(&name)) {
                    Ok(found) if found.is_file() => {
                        entries.push(Entry { name, bytes: found.len() })
                    }
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                    Ok(_) | Err(_) => {}
                }
            }
            Ok(entries)
        })
        .await
    }

    pub(crate) async fn put(&self, path: &str, content: Content) -> Result<u64, StoreError> {
        let unfinished = self.path.join(format!("{path}{UNFINISHED}{:x}", random()));
        self.run(path, move |volume, path| {
            let readers = Readers::of(&volume.root);
            let directory = path.parent().expect("files are in directories");
            volume.create_directory(directory, readers)?;
            let written = readers.create_file(&unfinished).and_then(|file| write(file, content));
            let stored = written.and_then(|bytes| fs::rename(&unfinished, path).map(|()| bytes));
            let bytes = stored.inspect_err(|_| drop(fs::remove_file(&unfinished)))?;
            File::open(directory)?.sync_all()?;
            Ok(bytes)
        })
        .await
    }

    /// Creates a directory durably.
    fn create_directory(&self, directory: &Path, readers: Readers) -> io::Result<()> {
        if directory.is_dir() {
            return Ok(());
        }
        readers.create_directories(&self.root, directory)?;
        let mut above = directory.ancestors().skip(1).take_while(|one| one.starts_with(&self.root));
        above.try_for_each(|one| File::open(one)?.sync_all())
    }

    pub(crate) async fn read(&self, path: &str, sink: Sink<'_>) -> Result<(), StoreError> {
        let (file, bytes) = self.run(path, |_, path| File::open(path).and_then(sized)).await?;
        let mut file = tokio::fs::File::from_std(file);
        let mut piece = vec![0; usize::try_from(bytes).unwrap_or(usize::MAX).clamp(1, PIECE_BYTES)];
        loop {
            match file.read(&mut piece).await.map_err(failure)? {
                0 => return Ok(()),
                len => sink(&piece[..len])?,
            }
        }
    }

    /// Returns the bytes at an offset, and whether the file ends with them.
    pub(crate) async fn read_piece(
        &self,
        path: &str,
        offset: u64,
    ) -> Result<(Vec<u8>, bool), StoreError> {
        self.run(path, move |_, path| {
            let mut file = File::open(path)?;
            file.seek(SeekFrom::Start(offset))?;
            let mut piece = Vec::new();
            let len = file.take(PIECE_BYTES as u64).read_to_end(&mut piece)?;
            Ok((piece, len < PIECE_BYTES))
        })
        .await
    }

    /// Opens the file, because a volume on the network may have cached an older listing.
    pub(crate) async fn has_file(&self, path: &str) -> Result<bool, StoreError> {
        match self.run(path, |_, path| File::open(path)).await {
            Err(error) if error.cause == Cause::Missing => Ok(false),
            opened => opened.map(|_| true),
        }
    }

    pub(crate) async fn delete(&self, path: &str) -> Result<(), StoreError> {
        self.run(path, move |_, path| {
            fs::remove_file(path)?;
            // The directories of a history go with its last file.
            drop(path.ancestors().skip(1).take(2).try_for_each(fs::remove_dir));
            Ok(())
        })
        .await
    }

    /// Returns when a file was last written.
    pub(crate) async fn modified(&self, path: &str) -> Option<Millis> {
        self.run(path, |_, path| fs::metadata(path)?.modified()).await.ok().map(since_1970)
    }

    /// Returns the time that a new file gets, which on a volume on the network is the server's.
    /// `None` if no file can be created.
    pub(crate) async fn time(&self) -> Option<Millis> {
        let stamped = self.run("", |volume, _| {
            let directory = if volume.path.is_dir() { &volume.path } else { &volume.root };
            let path = directory.join(format!(".clock-{:x}", random()));
            let found = rustix::fs::fstat(Readers::Owner.create_file(&path)?);
            fs::remove_file(&path)?;
            Ok(found?.st_mtime)
        });
        u64::try_from(stamped.await.ok()?).ok()?.checked_mul(SECOND)
    }
}

fn sized(file: File) -> io::Result<(File, u64)> {
    let bytes = file.metadata()?.len();
    Ok((file, bytes))
}

/// Returns the names in a directory; none if it does not exist.
fn names(directory: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().into_string().ok()));
    names.filter_map(Result::transpose).collect()
}

fn write(mut file: File, content: Content) -> io::Result<u64> {
    let mut bytes = 0;
    for piece in content {
        let piece = piece.map_err(io::Error::other)?;
        file.write_all(&piece)?;
        bytes += piece.len() as u64;
    }
    file.sync_all()?;
    Ok(bytes)
}

fn failure(error: io::Error) -> StoreError {
    let causes = [
        (io::ErrorKind::NotFound, Cause::Missing),
        (io::ErrorKind::PermissionDenied, Cause::Denied),
        (io::ErrorKind::ReadOnlyFilesystem, Cause::Denied),
    ];
    let found = causes.into_iter().find(|(kind, _)| *kind == error.kind());
    StoreError::new(found.map_or(Cause::Other, |(_, cause)| cause), error)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn content() -> Content {
        Box::new(std::iter::once(Ok(b"secret".to_vec())))
    }

    #[tokio::test]
    async fn missing_directory_is_not_created_and_not_empty() {
        let directory = tempfile::tempdir().unwrap();
        let missing = directory.path().join("volume");
        let volume = Volume::new(&missing, "a");
        let error = volume.put("b/c/d", content()).await.unwrap_err();
        assert!(error.text.contains("is not mounted"), "{error}");
        assert_eq!(volume.directories().await, Err(error));
        assert!(!missing.exists());
    }

    #[tokio::test]
    async fn content_that_fails_leaves_no_file() {
        let directory = tempfile::tempdir().unwrap();
        let volume = Volume::new(directory.path(), "a");
        let failure = StoreError::new(Cause::Other, "damaged");
        let failing = Box::new(content().chain([Err(failure.clone())]));
        assert_eq!(volume.put("b/c", failing).await, Err(failure));
        assert_eq!(volume.list("b", "").await, Ok(Vec::new()));
    }

    #[tokio::test]
    async fn only_a_directory_with_mode_2770_shares_its_files_with_its_group() {
        let (private, shared) = ([0o700, 0o700, 0o600], [0o770, 0o770, 0o640]);
        for (root, modes) in
            [(0o2770, shared), (0o770, private), (0o2775, private), (0o2777, private)]
        {
            let directory = tempfile::tempdir().unwrap();
            fs::set_permissions(&directory, fs::Permissions::from_mode(root)).unwrap();
            Volume::new(directory.path(), "a").put("b/c/d", content()).await.unwrap();
            let mode =
                |path| fs::metadata(directory.path().join(path)).unwrap().permissions().mode();
            assert_eq!(["a", "a/b/c", "a/b/c/d"].map(|path| mode(path) & 0o777), modes, "{root:o}");
        }
    }

    #[tokio::test]
    async fn files_are_private_and_directories_go_with_them() {
        let directory = tempfile::tempdir().unwrap();
        let volume = Volume::new(directory.path(), "a");
        assert_eq!(volume.put("b/c/d", content()).await, Ok(6));
        for (path, mode) in [("a", 0o700), ("a/b/c", 0o700), ("a/b/c/d", 0o600)] {
            let found = fs::metadata(directory.path().join(path)).unwrap().permissions().mode();
            assert_eq!(found & 0o777, mode, "{path}");
        }
        volume.delete("b/c/d").await.unwrap();
        assert_eq!(volume.directories().await, Ok(Vec::new()));
    }
}
