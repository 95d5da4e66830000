//! The offline check of every checksum.

use std::fmt;
use std::path::{Path, PathBuf};

use disk::{Disk, OpenMode, SECTOR_BYTES};
use raft::{EntryId, HardState, SnapshotMeta};

use crate::error::WalError;
use crate::recovery::{Start, replay};
use crate::sector::{self, Salt, Sector};
use crate::segment::{Segment, describe, number_of};

/// Number of damaged sectors that the text of a report lists for each segment.
const LISTED_MAX: usize = 20;

/// The contents of a log's directory.
#[derive(Debug)]
pub struct Report {
    /// The segments, in order.
    pub segments: Vec<SegmentReport>,
    /// The state in which a member would start, or the error that would keep it from starting.
    pub verdict: Result<Verdict, WalError>,
    /// The snapshot that the log names; `None` if it names none, or is damaged.
    pub mark: Option<SnapshotMeta>,
}

/// The state in which a member would start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The entry before the first one.
    pub base: EntryId,
    /// The last entry, or `base`.
    pub last: EntryId,
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// How the log was left; [`Start::Created`] if there is none.
    pub start: Start,
}

/// The contents of one segment.
#[derive(Debug)]
pub struct SegmentReport {
    /// The path of the file.
    pub file: PathBuf,
    /// The number of valid sectors that belong to the segment.
    pub sound: u64,
    /// The number of valid sectors from an earlier use of the file, or at a wrong position.
    pub stale: u64,
    /// The number of sectors that were never written.
    pub blank: u64,
    /// The sectors with a wrong checksum: the offset in bytes, and a description. After the end of
    /// the log they do no harm; see the verdict.
    pub damaged: Vec<(u64, String)>,
}

/// Reads every sector of a log that no process uses. Changes nothing but the lock file.
///
/// # Errors
///
/// If the files cannot be read. Damage is not an error: it is in the report.
pub fn verify(disk: &dyn Disk, dir: &Path) -> Result<Report, WalError> {
    let _lock = disk.lock(dir)?;
    let names = disk.list(dir)?;
    let numbers: Vec<u32> = names.iter().filter_map(|name| number_of(name)).collect();
    // A segment without a readable header is checked with the ID of the others.
    let open = |number: &u32| Segment::open(disk, dir, *number, OpenMode::Read).ok();
    let salt = Salt::of(numbers.iter().find_map(open).map(|it| it.header.id).unwrap_or_default());
    let mut segments = Vec::new();
    for number in numbers {
        segments.push(check_segment(disk, &dir.join(crate::segment::name(number)), number, salt)?);
    }
    let replayed = match replay(disk, dir, &names, OpenMode::Read) {
        Err(error @ WalError::Disk(_)) => return Err(error),
        replayed => replayed,
    };
    let mark = replayed.as_ref().ok().and_then(|replayed| replayed.as_ref()?.outline.mark.clone());
    let verdict = replayed.map(|replayed| match replayed {
        Some(replayed) => Verdict {
            base: replayed.outline.base,
            last: replayed.outline.last,
            hard_state: replayed.outline.hard_state,
            start: replayed.start,
        },
        None => Verdict {
            base: EntryId::ZERO,
            last: EntryId::ZERO,
            hard_state: HardState::default(),
            start: Start::Created,
        },
    });
    Ok(Report { segments, verdict, mark })
}

fn check_segment(
    disk: &dyn Disk,
    path: &Path,
    number: u32,
    salt: Salt,
) -> Result<SegmentReport, WalError> {
    let file = disk.open(path, OpenMode::Read)?;
    let sectors = file.size()?.div_ceil(SECTOR_BYTES as u64);
    let mut report =
        SegmentReport { file: path.to_owned(), sound: 0, stale: 0, blank: 0, damaged: Vec::new() };
    for position in 0..sectors {
        let offset = position * SECTOR_BYTES as u64;
        let mut bytes = [0; SECTOR_BYTES];
        let rest = usize::try_from(file.size()? - offset).unwrap_or(SECTOR_BYTES);
        // The last sector of a truncated file is damaged, unless it is blank.
        file.read_exact_at(offset, &mut bytes[..rest.min(SECTOR_BYTES)])?;
        match sector::read(&bytes, salt) {
            Sector::Blank => report.blank += 1,
            Sector::Written(head)
                if (head.segment, u64::from(head.sector)) == (number, position) =>
            {
                report.sound += 1;
            }
            Sector::Written(_) => report.stale += 1,
            damaged @ Sector::Damaged { .. } => report.damaged.push((offset, describe(damaged))),
        }
    }
    Ok(report)
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for segment in &self.segments {
            let SegmentReport { file, sound, stale, blank, damaged } = segment;
            writeln!(
                f,
                "{}: {sound} sectors sound, {stale} of earlier use, {blank} blank, {} damaged",
                file.display(),
                damaged.len()
            )?;
            for (offset, found) in damaged.iter().take(LISTED_MAX) {
                writeln!(f, "  at offset {offset}: {found}")?;
            }
            if LISTED_MAX < damaged.len() {
                writeln!(f, "  and {} more", damaged.len() - LISTED_MAX)?;
            }
        }
        match &self.verdict {
            Ok(Verdict { base, last, hard_state, start }) => {
                let how = match start {
                    Start::Created => "there is no log",
                    Start::Closed => "it was closed",
                    Start::Killed => "it was not closed, and its last write is complete",
                    Start::Torn { .. } => {
                        "it was not closed, and its last write is incomplete: it was never \
                         acknowledged, and will be cut off"
                    }
                };
                writeln!(
                    f,
                    "the log is sound: entries after {base} up to {last}, term {}; {how}",
                    hard_state.term
                )
            }
            Err(error) => writeln!(f, "{error}"),
        }
    }
}
