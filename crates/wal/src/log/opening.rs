//! Finds or creates the segment in which a log continues after it was read.

use std::sync::Arc;

use disk::{Disk, OpenMode};

use crate::active::{Active, footer, seal};
use crate::batch::Options;
use crate::error::WalError;
use crate::outline::Outline;
use crate::record::Ending;
use crate::recovery::{Replay, Start};
use crate::sector::{Position, Salt, offset_of, sectors_for};
use crate::segment::{Header, RESERVED_SECTORS};
use crate::spare::{Leftover, Preparation, Spare};

impl Replay {
    /// Returns the state before the first segment.
    pub(super) fn of_nothing(id: u64) -> Replay {
        Replay {
            outline: Outline::default(),
            entries: Vec::new(),
            start: Start::Created,
            id,
            segments: Vec::new(),
            trusted: Outline::default(),
            trusted_end: Position { segment: 0, sector: 0, chain: 0 },
            end: Position { segment: 0, sector: 0, chain: 0 },
            dirty_to: 0,
            rewrite: None,
        }
    }
}

/// Removes unfinished files of an earlier run. Returns the spare segments that can be used, and the
/// next free number for one.
pub(super) fn usable_spares(
    disk: &Arc<dyn Disk>,
    options: &Options,
    names: &[String],
    start: Start,
) -> Result<(Vec<Spare>, u64), WalError> {
    let mut spares = Vec::new();
    let mut next_spare = 0;
    for name in names {
        let path = options.dir.join(name);
        match Leftover::of(name) {
            None => {}
            Some(Leftover::Unfinished) => disk.remove(&path)?,
            Some(Leftover::Spare(number)) => {
                next_spare = next_spare.max(number + 1);
                let size = disk.open(&path, OpenMode::Read)?.size()?;
                // Valid sectors of another log would look like damaged ones.
                if size == options.segment_bytes && start != Start::Created {
                    spares.push(Spare { path, sectors: options.sectors() });
                } else {
                    disk.remove(&path)?;
                }
            }
        }
    }
    Ok((spares, next_spare))
}

/// Takes a spare segment that has room for the unit to be written again, or creates one with the
/// number `next`.
pub(super) fn take_spare(
    disk: &Arc<dyn Disk>,
    options: &Options,
    replayed: &Replay,
    spares: &mut Vec<Spare>,
    next: u64,
) -> Result<Spare, WalError> {
    let rewritten = replayed.rewrite.as_ref().map_or(0, |unit| sectors_for(unit.len()));
    let sectors = rewritten + RESERVED_SECTORS;
    if let Some(index) = spares.iter().rposition(|spare| sectors <= spare.sectors) {
        return Ok(spares.remove(index));
    }
    let bytes = options.segment_bytes.max(offset_of(sectors));
    Preparation::new(disk, &options.dir, bytes, next, &Arc::default()).run()
}

/// Begins the segment after the ones that were read, and writes the last unit again.
pub(super) fn begin_behind(
    disk: &dyn Disk,
    options: &Options,
    spare: Spare,
    replayed: &Replay,
) -> Result<Active, WalError> {
    let Replay { id, trusted, trusted_end, .. } = replayed;
    let header =
        Header { id: *id, sectors: spare.sectors, previous: *trusted_end, last: trusted.last };
    let rewrite = replayed.rewrite.as_deref();
    let active = Active::begin(disk, &options.dir, spare, header, trusted, rewrite)?;
    if let Some(last) = replayed.segments.last() {
        let file = disk.open(&last.path, OpenMode::Write)?;
        let footer = footer(Ending::Continued, trusted.last, last.contents);
        seal(&*file, *trusted_end, Salt::of(*id), &footer)?;
    }
    Ok(active)
}
