//! A save: writes the new versions of a store into segments, and cleans old ones.
//!
//! It runs on any thread while the store goes on. Its result lists all segments that a checkpoint
//! needs, each with the records that are dead. The dead bits must be stored with that list:
//! otherwise a put would return to life when its tombstone is cleaned away first.

mod base;
mod cleaning;

use std::fmt;
use std::sync::Arc;

pub use self::base::Base;
pub(crate) use self::cleaning::{choose, is_urgent};
use crate::changes::Changes;
use crate::log::Tail;
use crate::revision::Change;
use crate::segment::{Entry, Segment, SegmentSink, Unreadable, Writer};
use crate::touch::prefetch_bytes;
use crate::version::{Resident, Version};
use crate::view::View;

/// A cleaning reads through this many bytes of dead records. Otherwise it makes thousands of small
/// reads a second, which cost more than these bytes, and compete with the syncs of the log.
const DEAD_GAP_BYTES_MAX: u64 = 64 << 10;

/// A segment, and which of its records compactions have dropped.
#[derive(Clone)]
pub(crate) struct Held {
    pub(crate) segment: Arc<Segment>,
    /// One bit for each record, from the lowest bit of the first byte on.
    pub(crate) dead: Vec<u8>,
    pub(crate) bytes: u64,
    pub(crate) dead_bytes: u64,
}

/// The work of a save. See [`crate::Store::begin_save`].
pub struct Save {
    pub(crate) view: View,
    /// The segments so far, without those that are wholly dead.
    pub(crate) held: Vec<Held>,
    /// The neighbors among them to clean.
    pub(crate) cleaned: std::ops::Range<usize>,
    /// Whether these are written again even if some of their values are lost.
    pub(crate) is_salvage: bool,
    /// The first row that is not saved, and the versions since then that have died. `None` if
    /// nothing is saved yet.
    pub(crate) unsaved: Option<(Tail, Vec<Change>)>,
    pub(crate) segment_bytes: u64,
    /// What the receiver has, if the save is for a peer that only lacks later versions.
    pub(crate) base: Base,
}

/// The result of a save: all versions of a view, in segments.
pub struct Saved {
    pub(crate) view: View,
    pub(crate) held: Vec<Held>,
    /// The segments with the new versions.
    pub(crate) added: Vec<Arc<Segment>>,
    pub(crate) base: Base,
}

impl Held {
    pub(crate) fn new(segment: Arc<Segment>) -> Held {
        let dead = vec![0; segment.table().len().div_ceil(8)];
        let bytes = segment.table().entries().map(|entry| entry.bytes()).sum();
        Held { segment, dead, bytes, dead_bytes: 0 }
    }

    pub(crate) fn is_dead(&self, record: usize) -> bool {
        is_set(&self.dead, record)
    }

    /// Marks a record as dead. Returns its size in bytes, or zero if it was dead already.
    pub(crate) fn kill(&mut self, record: usize) -> u64 {
        let bytes =
            if self.is_dead(record) { 0 } else { self.segment.table().entry(record).bytes() };
        self.dead[record / 8] |= 1 << (record % 8);
        self.dead_bytes += bytes;
        bytes
    }

    pub(crate) fn live_bytes(&self) -> u64 {
        self.bytes - self.dead_bytes
    }

    /// Returns the records that are needed and cannot be read.
    pub(crate) fn lost(&self) -> Vec<usize> {
        let mut lost = self.segment.lost();
        lost.retain(|record| !self.is_dead(*record));
        lost
    }
}

/// Returns whether a bit is set. Bits after the end are not.
pub(crate) fn is_set(bits: &[u8], at: usize) -> bool {
    bits.get(at / 8).is_some_and(|byte| byte & (1 << (at % 8)) != 0)
}

impl Save {
    /// Returns whether only the versions since the last save are written.
    pub fn is_incremental(&self) -> bool {
        self.unsaved.is_some()
    }

    /// Leaves out the cleaning, which needs space before it frees any.
    pub fn skip_cleaning(&mut self) {
        self.cleaned = 0..0;
    }

    /// Makes the cleaning write one of [`crate::Store::ruined`] again, without its lost values. A
    /// start can then open the store, and only those values stay lost. That includes values that
    /// the disk cannot read right now: waiting for them would put all others at risk.
    pub fn salvage(&mut self, checksum: u64) {
        if let Some(at) = self.held.iter().position(|held| held.segment.checksum() == checksum) {
            (self.cleaned, self.is_salvage) = (at..at + 1, true);
        }
    }

    /// Restricts a save for a peer to the versions after its base. A deletion that is compacted
    /// here would never reach the peer, so after a later compaction the base must list its changes.
    /// Otherwise this does nothing.
    pub fn continue_from(&mut self, mut base: Base) {
        let revision = base.revision;
        if self.view.revision < revision {
            return;
        }
        if Some(revision) < self.view.compacted && base.compact_like(&self.view).is_none() {
            return;
        }
        let is_later = |entry: &Entry| revision < entry.change().revision;
        self.held.retain(|held| revision < held.segment.last().revision);
        if let Some(first) = self.held.first_mut() {
            let known = first.segment.table().partition_point(|entry| !is_later(entry));
            (0..known).for_each(|record| _ = first.kill(record));
            self.cleaned = 0..usize::from(known > 0);
        }
        self.base = base;
    }

    /// Writes the segments. **Waits for the disk.**
    ///
    /// # Errors
    ///
    /// The sink fails, or a record that is to be moved cannot be read. The next save does not try
    /// to move that record again until it is repaired.
    pub fn run<S: SegmentSink>(self, sink: &mut S) -> Result<Saved, S::Error> {
        let Save { view, mut held, cleaned, is_salvage, unsaved, segment_bytes, base } = self;
        let mut writer = Writer::new(sink, segment_bytes);
        match unsaved {
            Some((from, mut died)) => {
                died.sort_unstable();
                let new = from.written(view.log.end());
                let new = new.filter(|(_, own)| base.revision < own.meta.mod_revision());
                let alive = new.filter(|(_, own)| died.binary_search(&own.meta.change()).is_err());
                write_all(&mut writer, alive.map(|(slot, own)| view.version(slot, own)))?;
            }
            None => write_all(&mut writer, Changes::of(view.clone()).iter_from(0))?,
        }
        let added = writer.finish()?;
        let mut writer = Writer::new(sink, segment_bytes);
        let all = is_salvage.then(|| Changes::of(view.clone()));
        for old in &held[cleaned.clone()] {
            let table = old.segment.table();
            let alive: Vec<usize> = (0..table.len()).filter(|at| !old.is_dead(*at)).collect();
            let mut next = 0;
            old.segment.read_across(DEAD_GAP_BYTES_MAX, &alive, |at, record| {
                writer.skip((std::mem::replace(&mut next, at + 1)..at).map(|it| table.entry(it)));
                let entry = table.entry(at);
                match (record, &all) {
                    (Err(lost), Some(all)) => salvage(&mut writer, &entry, all.find(lost.0)),
                    (record, _) => writer.add(entry.change().revision, entry.word(), record?),
                }
            })?;
            // Otherwise a cleaning would push gigabytes of dead records through the kernel's cache.
            // A damaged file keeps its cache, because the disk may not be able to read it again.
            if !is_salvage {
                old.segment.file().uncache();
            }
        }
        let moved = writer.finish()?;
        if is_salvage {
            // Marks the lost values in the new segments too, so that they are still reported.
            moved.iter().for_each(|segment| _ = segment.verify());
        }
        held.splice(cleaned, moved.into_iter().map(Held::new));
        held.extend(added.iter().cloned().map(Held::new));
        Ok(Saved { view, held, added, base })
    }
}

/// Writes a record that its segment has lost: from memory if it is there, or else without a value.
fn salvage<S: SegmentSink>(
    writer: &mut Writer<'_, S>,
    entry: &Entry,
    version: Option<Version>,
) -> Result<(), S::Error> {
    let version = version.ok_or(Unreadable(entry.change()))?;
    match version.load() {
        Ok(loaded) => writer.add(loaded.mod_revision(), loaded.word(), loaded.record()),
        Err(_) => writer.add_lost(entry, version.meta().fields(version.key())),
    }
}

fn write_all<S: SegmentSink>(
    writer: &mut Writer<'_, S>,
    versions: impl Iterator<Item = Version>,
) -> Result<(), S::Error> {
    let mut versions = Resident::stream(versions).peekable();
    while let Some(version) = versions.next().transpose()? {
        if let Some(Ok(next)) = versions.peek() {
            prefetch_bytes(next.encoded());
        }
        writer.add(version.mod_revision(), version.word(), version.record())?;
    }
    Ok(())
}

impl Saved {
    /// Returns what the peer has already, if the save was restricted to later versions.
    pub fn base(&self) -> &Base {
        &self.base
    }

    /// Returns the segments, oldest first, without those of a [`Base`].
    pub fn segments(&self) -> impl Iterator<Item = &Arc<Segment>> {
        self.held.iter().map(|held| &held.segment)
    }
}

impl fmt::Debug for Save {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Save").field("view", &self.view).finish_non_exhaustive()
    }
}

impl fmt::Debug for Saved {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Saved").field("segments", &self.held.len()).finish_non_exhaustive()
    }
}
