//! Reads etcd's database files.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use backup::scratch::OpenFile;
use ctl::Progress;
use sha2::{Digest, Sha256};
use store::{CHUNK_HEADER_BYTES, DatabaseError, EtcdDatabase, Imported, ReadAt, chunk_bytes};

use super::snapshot_file::{BLOCK_BYTES, HASH_BYTES, HashCheck, Snapshot};

/// The magic number after the header of the first page.
const MAGIC: [u8; 4] = 0xed0c_daed_u32.to_le_bytes();

/// Number of bytes that are hashed at once.
const PART_BYTES: usize = 1 << 20;

/// A database file, and what counts the bytes that are read of it.
pub(super) struct Database<'f>(pub(super) &'f File, pub(super) Option<&'f Progress>);

impl ReadAt for Database<'_> {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.1.iter().for_each(|progress| progress.advance(buffer.len() as u64));
        self.0.read_exact_at(buffer, offset)
    }
}

/// Returns whether a file is a database of etcd, from a snapshot or a data directory. One with a
/// damaged first page is recognised by its second one.
pub(super) fn is_one(file: &File) -> bool {
    let mut begin = [0; CHUNK_HEADER_BYTES];
    if file.read_exact_at(&mut begin, 0).is_err() || chunk_bytes(&begin).is_some() {
        return false;
    }
    let is_unknown =
        || matches!(EtcdDatabase::open(&Database(file, None)), Err(DatabaseError::NoMeta));
    begin[16..20] == MAGIC || !is_unknown()
}

/// Reads a snapshot of etcd, or a copy of a member's database, which has no hash at its end.
pub(super) fn read(path: &Path, file: &File, bytes: u64, check: HashCheck) -> Result<Snapshot> {
    let has_hash = bytes % BLOCK_BYTES == HASH_BYTES;
    let content_bytes = if has_hash { bytes - HASH_BYTES } else { bytes };
    let unreadable = || format!("the snapshot {} cannot be read", path.display());
    let (values, progress) =
        (OpenFile::share(file).with_context(unreadable)?, Progress::new("Reading", bytes));
    // The pages are checked first, because their errors say which page is damaged.
    let database = Database(file, Some(&progress));
    let imported = EtcdDatabase::open(&database).and_then(|database| {
        match check {
            HashCheck::Done | HashCheck::IfPresent => database.check_meta()?,
            HashCheck::Skipped => {}
        }
        if database.is_marked() {
            ctl::failure::note(
                "warning: this snapshot is from a member that a recovery has replaced, or whose \
                 data differs from that of other members: use it only to read what that member \
                 had, or if it has the right data",
            );
        }
        database.leaving_values_in(values).import()
    });
    let Imported { state_machine, detached, .. } = imported.with_context(|| {
        format!("{} is damaged or incomplete; use another snapshot", path.display())
    })?;
    ensure!(
        has_hash || bytes.is_multiple_of(BLOCK_BYTES) || check == HashCheck::Skipped,
        "{} is incomplete: its pages are followed by {} bytes, but a SHA-256 has {HASH_BYTES}; use \
         another snapshot",
        path.display(),
        bytes % BLOCK_BYTES
    );
    ensure!(
        has_hash || check != HashCheck::Done,
        "{} has no SHA-256 at its end, so damage would not be found; use another snapshot, or give \
         --skip-hash-check if this is a copy of a member's database",
        path.display()
    );
    drop(progress);
    let progress = Progress::new("Checking", content_bytes);
    let hash = hash(&Database(file, Some(&progress)), content_bytes).with_context(unreadable)?;
    if has_hash {
        let mut expected = [0; 32];
        file.read_exact_at(&mut expected, content_bytes).with_context(unreadable)?;
        ensure!(
            check == HashCheck::Skipped || hash == expected,
            "{} is damaged: its SHA-256 is {}, but {} was expected; use another snapshot",
            path.display(),
            hex::encode(hash),
            hex::encode(expected)
        );
    }
    Ok(Snapshot { state_machine, hash, bytes, detached })
}

fn hash(file: &Database<'_>, bytes: u64) -> io::Result<[u8; 32]> {
    let mut hash = Sha256::new();
    let mut buffer = vec![0; PART_BYTES];
    let mut at = 0;
    while at < bytes {
        let len = usize::try_from(bytes - at).unwrap_or(PART_BYTES).min(PART_BYTES);
        file.read_at(at, &mut buffer[..len])?;
        hash.update(&buffer[..len]);
        at += len as u64;
    }
    Ok(hash.finalize().into())
}
