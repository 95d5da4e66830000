//! The segment to which the log writes.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{Disk, DiskError, DiskFile, OpenMode, SECTOR_BYTES};
use raft::EntryId;

use crate::error::WalError;
use crate::outline::{Outline, Step};
use crate::padding::{block_sectors, padding};
use crate::record::{self, Ending, Footer};
use crate::recovery::{Contents, Replay};
use crate::sector::{self, Position, Salt, offset_of, sectors_for};
use crate::segment::{self, BEGINNING_SECTORS_MAX, Header};
use crate::spare::Spare;

/// The segment to which the log writes.
#[derive(Debug)]
pub(crate) struct Active {
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) sectors: u32,
    pub(crate) at: Position,
    pub(crate) contents: Contents,
    /// Whether the log must continue in another segment, because the contents at `at` are unknown.
    pub(crate) is_ended: bool,
}

impl Active {
    /// Returns the maximum number of sectors for the next unit.
    pub(crate) fn free_sectors(&self) -> u32 {
        // The footer gets a sector of the device to itself.
        let block = block_sectors(&*self.file);
        let end = (self.sectors - 1) / block * block;
        if self.is_ended { 0 } else { end.saturating_sub(self.at.sector) }
    }

    /// Turns a spare segment into the next one: see [`Active::create`].
    ///
    /// # Errors
    ///
    /// If [`WalError::is_temporary`], the spare is used up, and another one may become the same
    /// segment. Nothing may be written to the segment before any more: after a power failure the
    /// new one may appear, and its header says where the one before ends.
    pub(crate) fn begin(
        disk: &dyn Disk,
        dir: &Path,
        spare: Spare,
        header: Header,
        state: &Outline,
        rewrite: Option<&[u8]>,
    ) -> Result<Active, WalError> {
        let path = dir.join(segment::name(header.previous.segment + 1));
        let begun = Active::create(disk, dir, spare, header, state, rewrite);
        if begun.as_ref().is_err_and(WalError::is_temporary) {
            // If they cannot be removed, the next attempt replaces them.
            let _left_behind = disk.remove(&path.with_extension("new"));
            let _left_behind = disk.remove(&path);
        }
        begun
    }

    /// Writes the beginning of a segment and makes it durable. Then gives the file its name, and
    /// returns when that is durable, too.
    fn create(
        disk: &dyn Disk,
        dir: &Path,
        spare: Spare,
        header: Header,
        state: &Outline,
        rewrite: Option<&[u8]>,
    ) -> Result<Active, WalError> {
        let number = header.previous.segment + 1;
        let path = dir.join(segment::name(number));
        let unfinished = path.with_extension("new");
        // The file must lose its old name first. Otherwise an interrupted attempt could be reused,
        // and the same segment would be written to it twice.
        disk.rename(&spare.path, &unfinished)?;
        disk.sync_dir(dir)?;
        let file: Arc<dyn DiskFile> = disk.open(&unfinished, OpenMode::WriteSectors)?.into();
        let mut at = Position { segment: number, sector: 0, chain: header.previous.chain };
        let mut contents = Contents::default();
        let mut out = Vec::new();
        let salt = Salt::of(header.id);
        sector::frame(&mut out, &mut at, salt, &header.to_payload());
        contents.add(&[]);
        let mut beginning = Vec::new();
        state.put_beginning(&mut beginning);
        let len = sectors_for(beginning.len());
        assert!(len <= BEGINNING_SECTORS_MAX, "a segment begins with {len} sectors of state");
        let padded = |from: u32, payload: &[u8], end: u32| {
            let padding = padding(&*file, from, payload.len(), &state.hard_state);
            let fits = from + sectors_for(padding.len() + payload.len()) <= end;
            [if fits { &padding[..] } else { &[] }, payload].concat()
        };
        if rewrite.is_none() {
            beginning = padded(at.sector, &beginning, 1 + BEGINNING_SECTORS_MAX);
        }
        sector::frame(&mut out, &mut at, salt, &beginning);
        contents.add(&[]);
        if let Some(payload) = rewrite {
            let unit = padded(at.sector, payload, header.sectors - 1);
            sector::frame(&mut out, &mut at, salt, &unit);
            contents.add(&steps_of(payload));
        }
        file.write_all_at(0, &out)?;
        file.sync_data()?;
        disk.rename(&unfinished, &path)?;
        disk.sync_dir(dir)?;
        Ok(Active { path, file, sectors: header.sectors, at, contents, is_ended: false })
    }

    /// Continues in the last segment that was read, instead of beginning another one.
    ///
    /// First overwrites the data after the last complete unit, a torn write or a footer, with
    /// zeros, because next to a later unit it would look like damage. Then writes the last unit
    /// again, with the same bytes to the same place: it could be read, but that does not prove that
    /// it is on the disk. After a power failure at any moment, the log is the same as before.
    pub(crate) fn resume(
        disk: &dyn Disk,
        dir: &Path,
        replayed: &Replay,
    ) -> Result<Active, WalError> {
        // The last run may have named or removed a segment without a sync.
        disk.sync_dir(dir)?;
        let Replay { id, trusted_end, end, .. } = replayed;
        let last = replayed.segments.last().expect("a log that was read has segments");
        let file: Arc<dyn DiskFile> = disk.open(&last.path, OpenMode::WriteSectors)?.into();
        let sectors = u32::try_from(file.size()? / offset_of(1)).expect("its header says the same");
        if let Some(left_over) = replayed.dirty_to.checked_sub(end.sector).filter(|len| *len > 0) {
            let zeros = vec![0; SECTOR_BYTES * left_over as usize];
            file.write_all_at(offset_of(end.sector), &zeros)?;
            file.sync_data()?;
        }
        let mut contents = last.contents;
        if let Some(payload) = &replayed.rewrite {
            let (mut out, mut at) = (Vec::new(), *trusted_end);
            sector::frame(&mut out, &mut at, Salt::of(*id), payload);
            assert!(at == *end, "the last unit ends elsewhere than it was read");
            file.write_all_at(offset_of(trusted_end.sector), &out)?;
            file.sync_data()?;
            contents.add(&steps_of(payload));
        }
        let path = last.path.clone();
        Ok(Active { path, file, sectors, at: *end, contents, is_ended: false })
    }
}

/// Returns the steps of a unit that was read before.
fn steps_of(payload: &[u8]) -> Vec<Step> {
    let records = record::read_all(payload).expect("it was read before");
    records.iter().filter_map(Step::of).collect()
}

pub(crate) fn footer(ending: Ending, last: EntryId, contents: Contents) -> Footer {
    let Contents { units, entries, indexes } = contents;
    Footer { ending, last, units, entries, indexes }
}

/// Writes the footer, for which a sector is always free. The log is complete without it, so it is
/// omitted if there is no space, or if it would share a sector of the device with a unit.
pub(crate) fn seal(
    file: &dyn DiskFile,
    at: Position,
    salt: Salt,
    footer: &Footer,
) -> Result<(), WalError> {
    if !at.sector.is_multiple_of(block_sectors(file)) {
        return Ok(());
    }
    match write_footer(file, at, salt, footer) {
        Err(error) if error.is_temporary() => Ok(()),
        other => Ok(other?),
    }
}

fn write_footer(
    file: &dyn DiskFile,
    mut at: Position,
    salt: Salt,
    footer: &Footer,
) -> Result<(), DiskError> {
    let mut payload = Vec::new();
    record::put_footer(&mut payload, footer);
    let mut out = Vec::new();
    let offset = offset_of(at.sector);
    sector::frame(&mut out, &mut at, salt, &payload);
    file.write_all_at(offset, &out)?;
    file.sync_data()
}
