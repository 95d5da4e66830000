//! Finds the snapshot that a member starts from.

use std::collections::BTreeMap;
use std::path::Path;

use disk::Disk;
use mvcc::SegmentFiles;
use raft::{EntryId, Index, SnapshotMeta};

use crate::fault::Fault;
use crate::segment_files::{SegmentDir, files_of};
use crate::snapshot_file::{self, Damage, Head, Loaded, load, name_of, named_by};

/// The segments that only the newest snapshot names are verified at a start, if they have at most
/// this size in bytes. Damage in them can be undone without another member.
const VERIFIED_BYTES_MAX: u64 = 256 << 20;

/// The snapshots of a member that starts.
pub(super) struct Candidates<'d> {
    pub(super) disk: &'d dyn Disk,
    pub(super) dir: &'d Path,
    pub(super) segments: &'d SegmentDir,
    /// The files up to the one that the log names, the oldest first.
    pub(super) files: &'d [Index],
}

/// The snapshot that a member starts from.
pub(super) struct Origin {
    pub(super) loaded: Loaded,
    /// The damage of the snapshot that the log names, if the member starts from an older one.
    pub(super) damage: Option<String>,
    /// This snapshot and the older ones, each with its segments.
    pub(super) kept: BTreeMap<Index, SegmentFiles>,
}

impl Candidates<'_> {
    /// Loads the snapshot that the log names. If it is damaged or missing, loads the newest one
    /// before it that the log continues, so that nothing is lost.
    pub(super) fn find(
        &self,
        mark: &SnapshotMeta,
        holds: impl Fn(EntryId) -> bool,
    ) -> Result<Origin, Fault> {
        let (fault, can_load) = match self.load_named(mark) {
            Ok(loaded) => {
                let origin = self.origin(loaded, None)?;
                let Some(fault) = self.verify_newest(&origin) else { return Ok(origin) };
                (fault, true)
            }
            Err(fault) if fault.is_damage() => (fault, false),
            Err(fault) => return Err(fault),
        };
        for index in self.files.iter().rev().filter(|file| **file < mark.id.index) {
            match load(self.disk, self.dir, self.segments, *index) {
                Ok(loaded) if holds(loaded.head.meta.id) => {
                    if let Some(found) = loaded.head.foreign_log(mark) {
                        return Err(Fault::Incomplete { dir: self.dir.to_owned(), found });
                    }
                    return self.origin(loaded, Some(fault.finding()));
                }
                Ok(_) => break,
                Err(other) if other.is_damage() => {}
                Err(other) => return Err(other),
            }
        }
        // If only values are damaged, other members can repair them.
        if can_load { self.origin(self.load_named(mark)?, None) } else { Err(fault) }
    }

    /// Loads the snapshot that the log names.
    fn load_named(&self, mark: &SnapshotMeta) -> Result<Loaded, Fault> {
        let name = name_of(mark.id.index);
        if !self.files.contains(&mark.id.index) {
            let found = format!("a log that names {name}, which is missing");
            return Err(Fault::Incomplete { dir: self.dir.to_owned(), found });
        }
        let loaded = load(self.disk, self.dir, self.segments, mark.id.index)?;
        check_head(self.dir, &loaded.head, mark)?;
        Ok(loaded)
    }

    fn origin(&self, loaded: Loaded, damage: Option<String>) -> Result<Origin, Fault> {
        let index = loaded.head.meta.id.index;
        let mut kept = BTreeMap::from([(index, files_of(loaded.state_machine.segments()))]);
        let all = self.segments.all();
        for older in self.files.iter().filter(|file| **file < index) {
            let named = match named_by(self.disk, self.dir, *older) {
                Ok(named) => named,
                // The next snapshot replaces it.
                Err(fault) if fault.is_damage() => Vec::new(),
                Err(fault) => return Err(fault),
            };
            let files =
                named.iter().filter_map(|checksum| Some((*checksum, all.get(checksum)?.clone())));
            kept.insert(*older, files.collect());
        }
        Ok(Origin { loaded, damage, kept })
    }

    /// Returns damage in the segments that the snapshot before does not name.
    fn verify_newest(&self, origin: &Origin) -> Option<Fault> {
        let before = origin.kept.values().nth_back(1)?;
        let segments = origin.loaded.state_machine.segments();
        let mut new = segments.filter(|segment| !before.contains_key(&segment.checksum()));
        if VERIFIED_BYTES_MAX < new.clone().map(|segment| segment.file().size()).sum() {
            return None;
        }
        new.find_map(|segment| Some(self.segments.damage(segment.checksum(), segment.verify()?)))
    }
}

/// Checks that a snapshot is the one that the log names.
fn check_head(dir: &Path, head: &Head, mark: &SnapshotMeta) -> Result<(), Fault> {
    if head.meta != *mark {
        let describe = |meta: &SnapshotMeta| format!("{} of {}", meta.id, meta.membership);
        let (expected, found) = (describe(mark), describe(&head.meta));
        let damage = Damage { offset: snapshot_file::HEAD_SNAPSHOT as u64, expected, found };
        return Err(damage.of(&dir.join(name_of(mark.id.index))));
    }
    Ok(())
}
