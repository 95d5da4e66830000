//! Temporary files for the values of a store that is being restored.
//!
//! They have no names, so they vanish however the process ends. They are not encrypted, like the
//! files of a member. Nothing is synced: while memory is plentiful, the system need not write them.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use member::random::random;
use mvcc::{Scratch, ScratchError, SegmentFile, Spill};
use settings::escaped_path;

/// So many bytes stay in memory if no file can be written, so that a small store needs no room.
const MEMORY_BYTES: usize = 16 << 20;

/// A directory for temporary files.
#[derive(Debug)]
pub struct TemporaryFiles {
    dir: PathBuf,
    /// What the user can do if they cannot be written.
    remedy: &'static str,
    /// Gets a warning if no file can be created. All bytes then stay in memory.
    warn: Option<fn(&str)>,
    has_warned: AtomicBool,
    memory_bytes: Arc<AtomicUsize>,
}

/// Returns where the values go that a member restores when it starts. One that writes no segments
/// must have them in memory: it would read from the temporary files for ever.
#[must_use]
pub fn spill_of_member(data_dir: &Path, has_segments: bool) -> Option<Spill> {
    let remedy = "a restore needs twice the size of the keys on this volume";
    has_segments.then(|| TemporaryFiles::beside(data_dir, remedy).spill())
}

/// An open file that does not change.
#[derive(Debug)]
pub struct OpenFile {
    file: File,
    bytes: u64,
}

/// Bytes that count as used memory until they are dropped.
struct InMemory(Vec<u8>, Arc<AtomicUsize>);

impl TemporaryFiles {
    /// Uses a directory. `remedy` ends the errors. Nothing is created yet.
    #[must_use]
    pub fn new(dir: &Path, remedy: &'static str) -> TemporaryFiles {
        let (has_warned, memory_bytes) = Default::default();
        TemporaryFiles { dir: dir.to_owned(), remedy, warn: None, has_warned, memory_bytes }
    }

    /// Uses the volume on which a data directory is, or will be.
    #[must_use]
    pub fn beside(data_dir: &Path, remedy: &'static str) -> TemporaryFiles {
        let existing = data_dir.ancestors().find(|dir| dir.is_dir());
        TemporaryFiles::new(existing.unwrap_or(Path::new(".")), remedy)
    }

    /// Goes on in memory, with one warning, if no file can be created.
    #[must_use]
    pub fn or_memory(self, warn: fn(&str)) -> TemporaryFiles {
        TemporaryFiles { warn: Some(warn), ..self }
    }

    /// Checks that files can be created.
    ///
    /// # Errors
    ///
    /// If they cannot.
    pub fn checked(self) -> Result<TemporaryFiles, ScratchError> {
        create(&self.dir).map_err(|error| self.failure(&error))?;
        Ok(self)
    }

    /// Returns what makes a loader use the files.
    #[must_use]
    pub fn spill(self) -> Spill {
        Spill::to(Arc::new(self))
    }

    fn in_memory(&self, mut bytes: Vec<u8>) -> Arc<dyn SegmentFile> {
        bytes.shrink_to_fit();
        self.memory_bytes.fetch_add(bytes.len(), Ordering::Relaxed);
        Arc::new(InMemory(bytes, Arc::clone(&self.memory_bytes)))
    }

    fn failure(&self, error: &io::Error) -> ScratchError {
        let (dir, remedy) = (escaped_path(&self.dir), self.remedy);
        ScratchError(format!("a temporary file in {dir} cannot be written: {error}; {remedy}"))
    }
}

impl Scratch for TemporaryFiles {
    fn keep(&self, bytes: Vec<u8>) -> Result<Arc<dyn SegmentFile>, ScratchError> {
        let fits = self.memory_bytes.load(Ordering::Relaxed) + bytes.len() <= MEMORY_BYTES;
        let mut file = match (create(&self.dir), self.warn) {
            (Ok(file), _) => file,
            (Err(_), _) if fits => return Ok(self.in_memory(bytes)),
            (Err(error), None) => return Err(self.failure(&error)),
            (Err(error), Some(warn)) => {
                if !self.has_warned.swap(true, Ordering::Relaxed) {
                    warn(&format!("all values stay in memory, because {}", self.failure(&error)));
                }
                return Ok(self.in_memory(bytes));
            }
        };
        match file.write_all(&bytes) {
            Ok(()) => Ok(Arc::new(OpenFile { file, bytes: bytes.len() as u64 })),
            Err(_) if fits => Ok(self.in_memory(bytes)),
            Err(error) => Err(self.failure(&error)),
        }
    }
}

/// Creates a file without a name.
fn create(dir: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).mode(0o600);
    #[cfg(target_os = "linux")]
    {
        let unnamed = rustix::fs::OFlags::TMPFILE.bits().cast_signed();
        // Some file systems, such as NFS, cannot do this.
        if let Ok(file) = options.clone().custom_flags(unnamed).open(dir) {
            return Ok(file);
        }
    }
    let path = dir.join(format!(".holdfast-{:016x}", random()));
    let file = options.create_new(true).open(&path)?;
    fs::remove_file(path)?;
    Ok(file)
}

impl OpenFile {
    /// Shares a file, whose lock lasts as long as either is open.
    ///
    /// # Errors
    ///
    /// If the process has too many open files.
    pub fn share(file: &File) -> io::Result<Arc<OpenFile>> {
        Ok(Arc::new(OpenFile { file: file.try_clone()?, bytes: file.metadata()?.len() }))
    }
}

impl SegmentFile for OpenFile {
    fn size(&self) -> u64 {
        self.bytes
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(buffer, offset)
    }
}

impl SegmentFile for InMemory {
    fn size(&self) -> u64 {
        self.0.len() as u64
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        store::ReadAt::read_at(&self.0, offset, buffer)
    }
}

impl Drop for InMemory {
    fn drop(&mut self) {
        self.1.fetch_sub(self.0.len(), Ordering::Relaxed);
    }
}

impl fmt::Debug for InMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InMemory").field("bytes", &self.0.len()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn last_byte(file: &dyn SegmentFile) -> u8 {
        let mut byte = [0];
        file.read_at(file.size() - 1, &mut byte).unwrap();
        byte[0]
    }

    #[test]
    fn files_have_no_names_and_no_directory_is_created() {
        let dir = tempfile::tempdir().unwrap();
        let files = TemporaryFiles::beside(&dir.path().join("new/data"), "");
        let file = files.keep(vec![7; MEMORY_BYTES + 1]).unwrap();
        assert_eq!((last_byte(&*file), files.memory_bytes.load(Ordering::Relaxed)), (7, 0));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn only_large_stores_need_the_directory() {
        let dir = tempfile::tempdir().unwrap();
        let files = TemporaryFiles::new(&dir.path().join("missing"), "create it");
        let first = files.keep(vec![1; MEMORY_BYTES]).unwrap();
        let ScratchError(text) = files.keep(vec![2]).unwrap_err();
        assert!(
            text.contains("missing cannot be written") && text.ends_with("create it"),
            "{text}"
        );
        drop(first);
        assert_eq!(last_byte(&*files.keep(vec![2]).unwrap()), 2);

        static WARNINGS: AtomicUsize = AtomicUsize::new(0);
        let files = files.or_memory(|_| _ = WARNINGS.fetch_add(1, Ordering::Relaxed));
        let kept = [3, 4, 5].map(|byte| files.keep(vec![byte; MEMORY_BYTES]).unwrap());
        assert_eq!(kept.map(|file| last_byte(&*file)), [3, 4, 5]);
        assert_eq!(WARNINGS.load(Ordering::Relaxed), 1);
        files.checked().unwrap_err();
    }
}
