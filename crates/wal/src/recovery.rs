//! Reads the log, and checks that its segments fit together.

use std::path::{Path, PathBuf};

use disk::{Disk, OpenMode};
use raft::{Entry, EntryId, HardState, Index, SnapshotMeta};

use crate::error::WalError;
use crate::outline::{Outline, Step};
use crate::record::{self, Ending, Record};
use crate::sector::Position;
use crate::segment::{End, Flaw, Scan, Segment, Unit, number_of};

/// The number of segments that may be less than half used before a start begins no further one.
const SPARSE_SEGMENTS_MAX: usize = 6;

/// The contents of a log that was opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// The newest durable snapshot that the log names; `None` if there is none.
    pub mark: Option<SnapshotMeta>,
    /// The entry before the first of `entries`.
    pub base: EntryId,
    /// The entries, in order and without gaps.
    pub entries: Vec<Entry>,
    /// How the log was left.
    pub start: Start,
}

/// How a log was left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// There was no log, and one was created. If the member has run before, it has lost its disk,
    /// and must not vote.
    Created,
    /// It was closed.
    Closed,
    /// It was not closed, and its last write is complete.
    Killed,
    /// Its last write was incomplete, and therefore never acknowledged. It was cut off.
    Torn {
        /// The number of its sectors that were on the disk.
        sectors: u32,
    },
}

/// The contents of one segment, without the commands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Contents {
    /// The number of units, including the header.
    pub(crate) units: u32,
    pub(crate) entries: u32,
    /// The lowest and the highest index of an entry; zero if there is none.
    pub(crate) indexes: (Index, Index),
}

#[derive(Debug)]
pub(crate) struct Summary {
    pub(crate) path: PathBuf,
    pub(crate) contents: Contents,
    /// Whether less than half of the file is used.
    is_sparse: bool,
}

/// The whole log, as it was read.
#[derive(Debug)]
pub(crate) struct Replay {
    pub(crate) outline: Outline,
    pub(crate) entries: Vec<Entry>,
    pub(crate) start: Start,
    pub(crate) id: u64,
    /// All segments, the oldest first. The contents of the last one do not include `rewrite`.
    pub(crate) segments: Vec<Summary>,
    /// The state before `rewrite`.
    pub(crate) trusted: Outline,
    /// The end of the part of the last segment that is certainly durable.
    pub(crate) trusted_end: Position,
    /// The end of the last segment's units, without a footer.
    pub(crate) end: Position,
    /// The end of a footer or a torn write after `end`.
    pub(crate) dirty_to: u32,
    /// The payload of the last unit if it may be only in the page cache, and not on the disk;
    /// otherwise `None`.
    pub(crate) rewrite: Option<Vec<u8>>,
}

impl Replay {
    /// Returns whether restarts have left so many mostly empty segments that the log should
    /// continue in the last one.
    pub(crate) fn has_room_to_use(&self) -> bool {
        let sparse = self.segments.iter().filter(|segment| segment.is_sparse).count();
        SPARSE_SEGMENTS_MAX <= sparse && self.segments.last().is_some_and(|last| last.is_sparse)
    }
}

impl Contents {
    /// Adds a unit.
    pub(crate) fn add<'a>(&mut self, steps: impl IntoIterator<Item = &'a Step>) {
        self.units += 1;
        for step in steps {
            let Step::Entries { first, last } = step else {
                continue;
            };
            let (lowest, highest) = self.indexes;
            self.indexes = match self.entries {
                0 => (*first, last.index),
                _ => (lowest.min(*first), highest.max(last.index)),
            };
            let len = last.index.0 - first.0 + 1;
            self.entries += u32::try_from(len).expect("a unit has no more entries than bytes");
        }
    }
}

/// Reads the segments that are among these names; `None` if there are none. A start opens them for
/// writing, so that it fails on files that it could not reuse later.
pub(crate) fn replay(
    disk: &dyn Disk,
    dir: &Path,
    names: &[String],
    mode: OpenMode,
) -> Result<Option<Replay>, WalError> {
    let mut numbers: Vec<u32> = names.iter().filter_map(|name| number_of(name)).collect();
    numbers.sort_unstable();
    let open = |number: &u32| Segment::open(disk, dir, *number, mode);
    let segments: Vec<Segment> = numbers.iter().map(open).collect::<Result<_, _>>()?;
    let Some(last) = segments.last() else {
        return Ok(None);
    };
    let first = &segments[0];
    let mut reader = Reader {
        outline: Outline::before_first_segment(first.header.last),
        entries: Vec::new(),
        before_unit: Outline::default(),
    };
    let mut summaries = Vec::new();
    let mut tail = None;
    let mut buffer = Vec::new();
    for (ordinal, segment) in segments.iter().enumerate() {
        check_order(first, segment, segments.get(ordinal + 1))?;
    }
    for (ordinal, segment) in segments.iter().enumerate() {
        let next = segments.get(ordinal + 1);
        let end = next.map_or(End::Open, |next| End::Sealed(next.header.previous));
        let index = reader.outline.last.index.next();
        let scan = segment.scan(end, &mut buffer)?;
        let scan = scan.map_err(|flaw| flaw.into_corruption(&segment.path, index))?;
        let mut contents = Contents { units: 1, ..Contents::default() };
        let mut ending = None;
        for (at, unit) in scan.units.iter().enumerate() {
            let before = contents;
            let is_oldest = if ordinal == 0 { IsOldest::Yes } else { IsOldest::No };
            ending = reader.read(segment, is_oldest, unit, &mut contents)?;
            // Only the initial state counts as a last unit. Any other is written again, or is a
            // footer.
            if next.is_none() && at + 1 == scan.units.len() && unit.at.sector != 1 {
                contents = before;
            }
        }
        let is_sparse = scan.end.sector < segment.header.sectors / 2;
        summaries.push(Summary { path: segment.path.clone(), contents, is_sparse });
        tail = Some((scan, ending));
    }
    let (scan, ending) = tail.expect("the last segment was read");
    reader.finish(last, summaries, scan, ending).map(Some)
}

/// Checks that a segment belongs to the log, and follows the one before.
fn check_order(first: &Segment, segment: &Segment, next: Option<&Segment>) -> Result<(), WalError> {
    if segment.header.id != first.header.id {
        return Err(Flaw {
            sector: 0,
            expected: format!("a segment of the log {:016x}", first.header.id),
            found: format!("one of the log {:016x}", segment.header.id),
        }
        .into_corruption(&segment.path, Index(1))
        .into());
    }
    if let Some(next) = next
        && next.header.previous.segment != segment.number
    {
        return Err(Flaw {
            sector: 0,
            expected: format!("segment {} before this one", next.header.previous.segment),
            found: format!("segment {}", segment.number),
        }
        .into_corruption(&next.path, Index(1))
        .into());
    }
    Ok(())
}

struct Reader {
    outline: Outline,
    entries: Vec<Entry>,
    /// The state before the last unit that was read.
    before_unit: Outline,
}

impl Reader {
    /// Reads one unit. Returns why the segment ended if the unit is its footer.
    fn read(
        &mut self,
        segment: &Segment,
        is_oldest: IsOldest,
        unit: &Unit,
        contents: &mut Contents,
    ) -> Result<Option<Ending>, WalError> {
        self.before_unit.clone_from(&self.outline);
        let index = self.outline.last.index.next();
        let corruption = |expected: &str, found: String| {
            Flaw { sector: unit.at.sector, expected: expected.to_owned(), found }
                .into_corruption(&segment.path, index)
        };
        let records =
            record::read_all(&unit.payload).map_err(|found| corruption("records", found))?;
        let steps: Vec<Step> = records.iter().filter_map(Step::of).collect();
        if unit.at.sector == 1 {
            let mut beginning = self.outline.clone();
            beginning.begin(&records).map_err(|found| corruption("the initial state", found))?;
            let fits = is_oldest == IsOldest::Yes || beginning == self.outline;
            if !fits || segment.header.last != self.outline.last {
                let expected = "the state in which the segment before ended";
                return Err(corruption(expected, "another".to_owned()).into());
            }
            self.outline = beginning;
            self.drop_trimmed();
            contents.add(&[]);
            return Ok(None);
        }
        for (record, step) in records.iter().zip(&steps) {
            let before = self.outline.last;
            self.outline
                .apply(step)
                .map_err(|found| corruption("records that continue the log", found))?;
            self.follow(record, before);
        }
        let footer = records.iter().find_map(|record| match record {
            Record::Footer(footer) => Some(*footer),
            Record::Entry(_)
            | Record::HardState(_)
            | Record::Mark(_)
            | Record::Trim(_)
            | Record::Reset(_) => None,
        });
        if let Some(footer) = footer {
            let counted = (contents.units, contents.entries, contents.indexes);
            let noted = (footer.units, footer.entries, footer.indexes);
            if counted != noted || footer.last != self.outline.last {
                let found = format!("{counted:?} up to {}", self.outline.last);
                let expected = format!("{noted:?} up to {}", footer.last);
                return Err(corruption(&expected, found).into());
            }
        }
        contents.add(&steps);
        Ok(footer.map(|footer| footer.ending))
    }

    /// Updates the entries after the outline has applied the same record.
    fn follow(&mut self, record: &Record, last_before: EntryId) {
        match record {
            Record::Entry(entry) => {
                let overwritten = last_before.index.0 + 1 - entry.index.0;
                let overwritten = usize::try_from(overwritten).unwrap_or(usize::MAX);
                self.entries.truncate(self.entries.len().saturating_sub(overwritten));
                self.entries.push(entry.clone());
            }
            Record::Trim(_) => self.drop_trimmed(),
            Record::Reset(_) => self.entries.clear(),
            Record::HardState(_) | Record::Mark(_) | Record::Footer(_) => {}
        }
    }

    fn drop_trimmed(&mut self) {
        let base = self.outline.base.index;
        let trimmed = self.entries.partition_point(|entry| entry.index <= base);
        self.entries.drain(..trimmed);
    }

    /// Checks the log as a whole, and returns it.
    fn finish(
        self,
        last: &Segment,
        segments: Vec<Summary>,
        mut scan: Scan,
        footer: Option<Ending>,
    ) -> Result<Replay, WalError> {
        let Reader { outline, entries, before_unit } = self;
        let index = outline.last.index.next();
        let missing = |sector: u32, expected: &str| -> WalError {
            let (expected, found) = (expected.to_owned(), "none".to_owned());
            Flaw { sector, expected, found }.into_corruption(&last.path, index).into()
        };
        let Some(unit) = scan.units.pop() else {
            return Err(missing(1, "the state at the segment's beginning"));
        };
        if footer == Some(Ending::Continued) {
            return Err(missing(unit.at.sector, "the segment that continues this one"));
        }
        if outline.base.index < outline.unseen {
            let index = outline.base.index.next();
            let expected = format!("the entries from index {index}, in an earlier segment");
            let found = format!("a log without the entries up to {}", outline.unseen);
            return Err(Flaw { sector: 0, expected, found }
                .into_corruption(&segments[0].path, index)
                .into());
        }
        let len = entries.len() as u64;
        assert!(
            outline.base.index.0 + len == outline.last.index.0,
            "{len} entries between {} and {}",
            outline.base,
            outline.last
        );
        let start = match (footer, scan.torn_sectors) {
            (Some(_), _) => Start::Closed,
            (None, 0) => Start::Killed,
            (None, sectors) => Start::Torn { sectors },
        };
        let (trusted, trusted_end, rewrite) = if unit.at.sector == 1 {
            // The beginning was durable before the segment got its name.
            (outline.clone(), scan.end, None)
        } else {
            // A footer is written after everything before it is durable, and does not change the
            // state.
            (before_unit, unit.at, footer.is_none().then_some(unit.payload))
        };
        let (end, dirty_to) =
            if footer.is_some() { (unit.at, scan.end.sector) } else { (scan.end, scan.torn_end) };
        let id = last.header.id;
        Ok(Replay {
            outline,
            entries,
            start,
            id,
            segments,
            trusted,
            trusted_end,
            end,
            dirty_to,
            rewrite,
        })
    }
}

/// Whether a segment is the oldest one, before which nothing is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum IsOldest {
    Yes,
    No,
}
