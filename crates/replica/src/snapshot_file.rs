//! Snapshot files: written in the background, loaded at start, received from peers.
//!
//! ```text
//!   checkpoint-0000000000000001.tmp     being written
//!   checkpoint-0000000000000001         complete and durable: the state after entry 1
//!   received-000000000000002a-0.tmp     being received from a peer
//! ```
//!
//! A snapshot is valid once the log names it. Before that, the file may disappear. It either has
//! all versions of the keys, or names the segments that have them (module `segment_files`).

mod feed;
mod format;
mod job;
mod reader;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use disk::{Disk, DiskFile, OpenMode};
use mvcc::ChunkContent;
use raft::Index;
use store::{LoadError, SnapshotLoader, StateMachine};

pub(crate) use self::reader::Transfer;
pub use feed::Stock;
pub(crate) use feed::{segment_list, segment_piece};
pub(crate) use format::{Damage, Framer, HEAD_SNAPSHOT, Head, Piece, Scan};
pub(crate) use job::Written;
pub use job::{SnapshotJob, SnapshotOutcome};
pub use reader::SnapshotReader;

use crate::fault::{DamagedSnapshot, Fault, chain_of};
use crate::segment_files::{PREFIX, SegmentDir};

/// The number of bytes that one call reads.
const BLOCK_BYTES: usize = 1 << 20;

/// The kind of a file in a member's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileKind {
    /// A snapshot, with the last entry that it includes.
    Snapshot(Index),
    /// A file that was not finished.
    Unfinished,
}

impl FileKind {
    /// Returns the kind of the file with this name; `None` if it is not a snapshot file.
    pub(crate) fn of(name: &str) -> Option<FileKind> {
        let ours =
            ["checkpoint-", "received-", PREFIX].iter().any(|prefix| name.starts_with(prefix));
        if ours && name.ends_with(".tmp") {
            return Some(FileKind::Unfinished);
        }
        let number = name.strip_prefix("checkpoint-").filter(|number| number.len() == 16)?;
        let index = u64::from_str_radix(number, 16).ok()?;
        (name == name_of(Index(index))).then_some(FileKind::Snapshot(Index(index)))
    }
}

/// Returns the name of the snapshot file for this index.
pub(crate) fn name_of(index: Index) -> String {
    format!("checkpoint-{:016x}", index.0)
}

/// Returns the indexes of all snapshot files in a directory, ascending.
pub(crate) fn list(disk: &dyn Disk, dir: &Path) -> Result<Vec<Index>, Fault> {
    let names = disk.list(dir)?;
    let mut found: Vec<Index> = names
        .iter()
        .filter_map(|name| match FileKind::of(name)? {
            FileKind::Snapshot(index) => Some(index),
            FileKind::Unfinished => None,
        })
        .collect();
    found.sort_unstable();
    Ok(found)
}

/// Removes files that an earlier run did not finish.
pub(crate) fn remove_unfinished(disk: &dyn Disk, dir: &Path) -> Result<(), Fault> {
    for name in disk.list(dir)? {
        if FileKind::of(&name) == Some(FileKind::Unfinished) {
            disk.remove(&dir.join(name))?;
        }
    }
    Ok(())
}

/// A snapshot that was loaded from its file.
#[derive(Debug)]
pub(crate) struct Loaded {
    /// The head of the file.
    pub(crate) head: Head,
    /// The state.
    pub(crate) state_machine: StateMachine,
    /// The size of the file in bytes.
    pub(crate) bytes: u64,
}

/// Reads the head of a snapshot file.
pub(crate) fn read_head(disk: &dyn Disk, path: &Path) -> Result<Head, Fault> {
    let mut pieces = Pieces::open(disk, path)?;
    match pieces.next()? {
        Some(Piece::Head(head)) => Ok(head),
        Some(Piece::Chunk(_) | Piece::End) | None => unreachable!("the head is the first piece"),
    }
}

/// Returns the checksums of the segments that the snapshot at an index names.
pub(crate) fn named_by(disk: &dyn Disk, dir: &Path, index: Index) -> Result<Vec<u64>, Fault> {
    let mut pieces = Pieces::open(disk, &dir.join(name_of(index)))?;
    let mut named = Vec::new();
    while let Some(piece) = pieces.next()? {
        let Piece::Chunk(chunk) = piece else { continue };
        if matches!(ChunkContent::of(&chunk), ChunkContent::Versions) {
            break;
        }
        named.extend(feed::named_in(&chunk));
    }
    Ok(named)
}

/// Estimates the memory of the snapshot at an index in bytes, without loading it.
pub(crate) fn census(
    disk: &dyn Disk,
    dir: &Path,
    segments: &SegmentDir,
    index: Index,
) -> Result<usize, Fault> {
    let mut pieces = Pieces::open(disk, &dir.join(name_of(index)))?;
    let mut census = mvcc::Census::new(segments.all());
    while let Some(piece) = pieces.next()? {
        if let Piece::Chunk(chunk) = piece {
            census.push(&chunk);
        }
    }
    Ok(census.bytes())
}

/// Loads the snapshot at an index. Of segments, it reads no values.
pub(crate) fn load(
    disk: &dyn Disk,
    dir: &Path,
    segments: &SegmentDir,
    index: Index,
) -> Result<Loaded, Fault> {
    let mut pieces = Pieces::open(disk, &dir.join(name_of(index)))?;
    let mut head = None;
    let mut loader = SnapshotLoader::new();
    segments.all().into_iter().for_each(|(checksum, file)| loader.add_segment(checksum, file));
    while let Some(piece) = pieces.next()? {
        match piece {
            Piece::Head(found) => head = Some(found),
            Piece::Chunk(chunk) => match loader.push(&chunk) {
                Ok(()) => {}
                Err(LoadError::Keys(mvcc::LoadError::SegmentDamaged(checksum, finding))) => {
                    return Err(segments.fault(checksum, finding));
                }
                Err(error @ LoadError::Keys(mvcc::LoadError::SegmentMissing(_))) => {
                    let found = format!("{}, but {}", name_of(index), chain_of(&error));
                    return Err(Fault::Incomplete { dir: dir.to_owned(), found });
                }
                Err(error) => return Err(pieces.wrong(&error)),
            },
            Piece::End => {}
        }
    }
    let head = head.expect("the head is the first piece");
    let state_machine = loader.finish().map_err(|error| pieces.wrong(&error))?;
    Ok(Loaded { head, state_machine, bytes: pieces.offset })
}

/// Reads a file piece by piece.
#[derive(Debug)]
struct Pieces {
    file: Box<dyn DiskFile>,
    path: PathBuf,
    scan: Scan,
    /// The number of bytes that were read.
    offset: u64,
    is_at_end: bool,
    /// The buffer for reading.
    block: Vec<u8>,
}

impl Pieces {
    fn open(disk: &dyn Disk, path: &Path) -> Result<Pieces, Fault> {
        let file = disk.open(path, OpenMode::Read)?;
        let scan = Scan::default();
        let (path, block) = (path.to_owned(), vec![0; BLOCK_BYTES]);
        Ok(Pieces { file, path, scan, offset: 0, is_at_end: false, block })
    }

    /// Returns the next piece; `None` after the end piece, if the file ends there.
    fn next(&mut self) -> Result<Option<Piece>, Fault> {
        loop {
            if let Some(piece) = self.scan.next().map_err(|damage| damage.of(&self.path))? {
                return Ok(Some(piece));
            }
            if self.is_at_end {
                self.scan.finish().map_err(|damage| damage.of(&self.path))?;
                return Ok(None);
            }
            let bytes = self.file.read_at(self.offset, &mut self.block)?;
            self.offset += bytes as u64;
            self.is_at_end = bytes == 0;
            self.scan.push(&self.block[..bytes]);
        }
    }

    /// Describes damage that the checksums of the frames did not reveal.
    fn wrong(&self, error: &LoadError) -> Fault {
        let expected = "a snapshot of the state machine".to_owned();
        Damage { offset: self.offset, expected, found: chain_of(error) }.of(&self.path)
    }
}

impl Damage {
    /// Adds the path of the file.
    pub(crate) fn of(self, file: &Path) -> Fault {
        let Damage { offset, expected, found } = self;
        Box::new(DamagedSnapshot { file: file.to_owned(), offset, expected, found }).into()
    }
}
