//! Reads and verifies snapshot files.
//!
//! A snapshot file holds what `Maintenance.Snapshot` sends: etcd's database file, and its SHA-256.
//! Members that write format 1 send the chunks of a snapshot in the format of `store` instead,
//! with zeros up to a multiple of 512 bytes.

use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use backup_core::chunks::{ChunkLoader, scratch_failure};
use ctl::Progress;
use mvcc::Spill;
use sha2::{Digest, Sha256};
use store::{CHUNK_HEADER_BYTES, StateMachine};

use super::etcd_file;

/// Block size in bytes. The length of a snapshot without its hash is a multiple of it.
pub(crate) const BLOCK_BYTES: u64 = 512;

/// Length of the hash in bytes.
pub(crate) const HASH_BYTES: u64 = 32;

/// Whether the hash at the end of a snapshot is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HashCheck {
    /// The hash must match.
    Done,
    /// The hash must match if there is one. A copy of an etcd member's database has none.
    IfPresent,
    /// The hash is ignored. Each chunk still has its own checksum.
    Skipped,
}

/// A snapshot that was read and verified.
#[derive(Debug)]
pub(crate) struct Snapshot {
    /// The data.
    pub(crate) state_machine: StateMachine,
    /// SHA-256 at the end of the file, which identifies the snapshot.
    pub(crate) hash: [u8; 32],
    /// Size of the file in bytes.
    pub(crate) bytes: u64,
    /// Number of keys whose lease did not exist in the snapshot.
    pub(crate) detached: usize,
}

/// Reads and verifies a snapshot. The values of etcd's format stay in the file, and those of ours
/// go to `spill`.
pub(crate) fn read_snapshot(path: &Path, check: HashCheck, spill: Spill) -> Result<Snapshot> {
    let unreadable = || format!("the snapshot {} cannot be read", path.display());
    let no_stream =
        "a snapshot is read more than once: write it to a file, and give the file's path";
    ensure!(path != "-" || path.exists(), "the standard input cannot be used, because {no_stream}");
    let metadata = fs::metadata(path).with_context(unreadable)?;
    ensure!(!metadata.is_dir(), "{} is a directory, not a snapshot", path.display());
    ensure!(metadata.is_file(), "{} is a pipe or a device, but {no_stream}", path.display());
    let file = File::open(path).with_context(unreadable)?;
    let bytes = file.metadata().with_context(unreadable)?.len();
    if let Some(program) = compression(&file) {
        bail!("{} is compressed: unpack it with {program}, and use the result", path.display());
    }
    if etcd_file::is_one(&file) {
        return etcd_file::read(path, &file, bytes, check);
    }
    ensure!(
        bytes % BLOCK_BYTES == HASH_BYTES && bytes > BLOCK_BYTES,
        "{} is incomplete or not a snapshot: its size is {bytes} bytes, but must be a multiple of \
         {BLOCK_BYTES} plus {HASH_BYTES}",
        path.display()
    );
    let mut content = Hashing {
        reader: BufReader::with_capacity(1 << 20, file),
        hash: Sha256::new(),
        left: bytes - HASH_BYTES,
        progress: Progress::new("Reading", bytes),
    };
    let state_machine = content.state_machine(path, spill)?;
    let computed: [u8; 32] = content.hash.finalize().into();
    let mut hash = [0; 32];
    content.reader.read_exact(&mut hash).with_context(unreadable)?;
    ensure!(
        check == HashCheck::Skipped || computed == hash,
        "{} is damaged: its SHA-256 is {}, but {} was expected",
        path.display(),
        hex::encode(computed),
        hex::encode(hash)
    );
    Ok(Snapshot { state_machine, hash, bytes, detached: 0 })
}

/// Returns the program that unpacks a file, if it is compressed.
fn compression(file: &File) -> Option<&'static str> {
    let mut begin = [0; 4];
    file.read_exact_at(&mut begin, 0).ok()?;
    match begin {
        [0x1f, 0x8b, ..] => Some("gzip"),
        [b'P', b'K', 3, 4] => Some("unzip"),
        [0x28, 0xb5, 0x2f, 0xfd] => Some("zstd"),
        [0xfd, b'7', b'z', b'X'] => Some("xz"),
        [b'B', b'Z', b'h', _] => Some("bzip2"),
        [0x04, 0x22, 0x4d, 0x18] => Some("lz4"),
        _ => None,
    }
}

/// A reader that hashes what it reads.
struct Hashing<R> {
    reader: R,
    hash: Sha256,
    /// Bytes that are left to read.
    left: u64,
    progress: Progress,
}

impl<R: Read> Hashing<R> {
    fn fill(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        self.reader.read_exact(buffer)?;
        self.hash.update(&*buffer);
        self.left -= buffer.len() as u64;
        self.progress.advance(buffer.len() as u64);
        Ok(())
    }

    /// Reads the chunks of the snapshot and the padding of the last block.
    fn state_machine(&mut self, path: &Path, spill: Spill) -> Result<StateMachine> {
        let unreadable = || format!("the snapshot {} cannot be read", path.display());
        let damaged = || format!("{} is damaged", path.display());
        let mut loader = ChunkLoader::new(Some(spill));
        let mut buffer = vec![0; 1 << 20];
        while self.left > 0 && loader.end().is_none_or(|end| end.len() < CHUNK_HEADER_BYTES) {
            let len = self.left.min(buffer.len() as u64);
            let piece = &mut buffer[..usize::try_from(len)?];
            self.fill(piece).with_context(unreadable)?;
            let pushed = loader.push(piece);
            if let Some(failure) = pushed.as_ref().err().and_then(scratch_failure) {
                bail!(failure.clone());
            }
            pushed.with_context(damaged)?;
        }
        let end = loader.end();
        let end = end.with_context(|| format!("{} ends within a chunk", path.display()))?;
        ensure!(
            loader.is_begun(),
            "{} is neither a snapshot of etcd nor of Holdfast: it begins with {}",
            path.display(),
            hex::encode(end.get(..4).unwrap_or(end))
        );
        let mut rest = end.to_vec();
        let begun = rest.len();
        rest.resize(begun + usize::try_from(self.left)?, 0);
        self.fill(&mut rest[begun..]).with_context(unreadable)?;
        ensure!(
            (rest.len() as u64) < BLOCK_BYTES && rest.iter().all(|byte| *byte == 0),
            "{} has {} bytes after the data, where fewer than {BLOCK_BYTES} zeros are expected",
            path.display(),
            rest.len()
        );
        loader.finish_padded().with_context(damaged)
    }
}
