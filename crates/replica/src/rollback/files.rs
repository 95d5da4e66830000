//! The files in which the knowledge about rollbacks outlasts a restart.
//!
//! ```text
//! marks    for each peer: ID, term, accepted index, term and index of the kept entry (each u64);
//!          then the CRC-32C of all that (u32). Little-endian.
//! behind   empty; exists from when a rollback is noticed until the member has caught up
//! ```
//!
//! Marks only help to notice a rollback. So they are saved late, and a damaged file counts as none.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use disk::{Cause, Disk, DiskError, OpenMode};
use raft::{EntryId, Index, MemberId, Term};

use super::Mark;

const MARKS: &str = "marks";
const UNFINISHED: &str = "marks.new";
const BEHIND: &str = "behind";

/// Size of one mark in the file, in bytes.
const MARK_BYTES: usize = 40;

/// Maximum size of the file, in bytes.
const FILE_BYTES_MAX: usize = 1 << 20;

/// The files of one member.
#[derive(Clone, Debug)]
pub(crate) struct Files {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
}

/// What the files say.
#[derive(Debug, Default)]
pub(crate) struct Stored {
    pub(crate) marks: BTreeMap<MemberId, Mark>,
    pub(crate) is_behind: bool,
}

/// Marks of peers that wait to be saved, on any thread.
#[derive(Debug)]
pub struct SaveMarks {
    pub(crate) files: Files,
    pub(crate) marks: BTreeMap<MemberId, Mark>,
}

impl Files {
    /// Reads the files. `names` are all that the directory has.
    pub(crate) fn read(&self, names: &[String]) -> Stored {
        let has = |file: &str| names.iter().any(|name| name == file);
        let marks = has(MARKS).then(|| decode(&self.read_marks()?)).flatten();
        Stored { marks: marks.unwrap_or_default(), is_behind: has(BEHIND) }
    }

    fn read_marks(&self) -> Option<Vec<u8>> {
        let file = self.disk.open(&self.dir.join(MARKS), OpenMode::Read).ok()?;
        let len = usize::try_from(file.size().ok()?).ok().filter(|len| *len <= FILE_BYTES_MAX)?;
        let mut bytes = vec![0; len];
        file.read_exact_at(0, &mut bytes).ok()?;
        Some(bytes)
    }

    /// Records whether this member is behind.
    pub(crate) fn set_behind(&self, is_behind: bool) -> Result<(), DiskError> {
        self.set(BEHIND, is_behind)
    }

    /// Creates or removes an empty file. After a failure, it can be repeated.
    pub(crate) fn set(&self, name: &str, exists: bool) -> Result<(), DiskError> {
        let path = self.dir.join(name);
        match (self.disk.list(&self.dir)?.iter().any(|it| it == name), exists) {
            (false, true) => drop(self.disk.open(&path, OpenMode::CreateNew)?),
            (true, false) => self.disk.remove(&path)?,
            (false, false) | (true, true) => {}
        }
        self.disk.sync_dir(&self.dir)
    }
}

impl SaveMarks {
    /// Replaces the file.
    ///
    /// # Errors
    ///
    /// If the disk fails. The member can continue.
    pub fn run(self) -> Result<(), DiskError> {
        let Files { disk, dir } = &self.files;
        let unfinished = dir.join(UNFINISHED);
        match disk.remove(&unfinished) {
            Err(error) if !matches!(error.cause(), Cause::NotFound) => return Err(error),
            Ok(()) | Err(_) => {}
        }
        let file = disk.open(&unfinished, OpenMode::CreateNew)?;
        file.write_all_at(0, &encode(&self.marks))?;
        file.sync_all()?;
        disk.rename(&unfinished, &dir.join(MARKS))?;
        disk.sync_dir(dir)
    }
}

fn encode(marks: &BTreeMap<MemberId, Mark>) -> Vec<u8> {
    let numbers = marks.iter().flat_map(|(peer, Mark { term, accepted, kept })| {
        [peer.0, term.0, accepted.0, kept.term.0, kept.index.0]
    });
    let mut bytes: Vec<u8> = numbers.flat_map(u64::to_le_bytes).collect();
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    bytes
}

fn decode(bytes: &[u8]) -> Option<BTreeMap<MemberId, Mark>> {
    let (marks, sum) = bytes.split_last_chunk()?;
    let (records, rest) = marks.as_chunks::<MARK_BYTES>();
    let mark = |record: &[u8; MARK_BYTES]| {
        let number = |at: usize| u64::from_le_bytes(record.as_chunks().0[at]);
        let kept = EntryId::new(Index(number(4)), Term(number(3)));
        (MemberId(number(0)), Mark { term: Term(number(1)), accepted: Index(number(2)), kept })
    };
    let is_sound = rest.is_empty() && crc32c::crc32c(marks) == u32::from_le_bytes(*sum);
    is_sound.then(|| records.iter().map(mark).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_are_read_back_unless_they_are_damaged() {
        let kept = EntryId::new(Index(4), Term(5));
        let marks = [(MemberId(1), Mark { term: Term(2), accepted: Index(3), kept })].into();
        let sound = encode(&marks);
        assert_eq!(decode(&sound), Some(marks));
        for at in 0..sound.len() {
            let mut damaged = sound.clone();
            damaged[at] ^= 1;
            assert_eq!((decode(&damaged), decode(&sound[..at])), (None, None), "byte {at}");
        }
    }
}
