//! What a store knows of its segments: what is saved, which records are dead, and which are lost.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::{Footprint, Store};
use crate::log::Tail;
use crate::meta::Meta;
use crate::revision::{Change, Revision};
use crate::save::{Base, Held, Save, Saved, choose, is_urgent};
use crate::segment::Segments;

/// The segments of a store, and what the next save has to write.
pub(super) struct Saving {
    /// In the order of the view's list. It and `unsaved` are empty until the first save has ended.
    held: Vec<Held>,
    /// The first row that is not saved.
    unsaved: Option<Tail>,
    /// Rows up to this revision may have versions that were dead before a save could write them.
    skipped_upto: Revision,
    /// The versions that have died and are not saved. During a save also all others that die.
    died: Vec<Change>,
    /// `None` between two saves.
    begun: Option<Begun>,
    disk: Footprint,
    /// Memory of the tables of the segments, in bytes.
    table_bytes: usize,
}

/// The state in which a save began.
struct Begun {
    /// The length of [`Saving::died`].
    died_len: usize,
    unsaved_bytes: u64,
    /// The save may leave out dead versions of the rows up to this revision.
    skipped_upto: Revision,
}

impl Saving {
    fn new() -> Saving {
        let (held, unsaved, skipped_upto, died, begun, disk, table_bytes) = Default::default();
        Saving { held, unsaved, skipped_upto, died, begun, disk, table_bytes }
    }

    /// Returns the sizes on the disk, and the memory of the tables in bytes.
    pub(super) fn footprint(&self) -> (Footprint, usize) {
        (self.disk, self.table_bytes)
    }

    pub(super) fn on_append(&mut self, version: &Meta) {
        self.disk.unsaved_bytes += version.counted_bytes() as u64;
    }

    pub(super) fn on_death(&mut self, change: Change, segments: &Segments) {
        if self.unsaved.is_some() {
            self.kill(change, segments);
        }
        if self.begun.is_some() || segments.upto() < change.revision {
            self.died.push(change);
        }
    }

    fn kill(&mut self, change: Change, segments: &Segments) {
        if let Some((at, record)) = segments.position(change) {
            self.disk.dead_bytes += self.held[at].kill(record);
        }
    }

    /// Returns the segments of a save, and the ranges of changes in the new ones. Old segments keep
    /// their current dead bits. New ones still lack those of versions that died during the save.
    fn carry_over(&self, saved: &[Held]) -> (Vec<Held>, Vec<RangeInclusive<Change>>) {
        let current = |it: &Held| {
            let at = self.held.partition_point(|old| old.segment.first() < it.segment.first());
            self.held.get(at).filter(|old| Arc::ptr_eq(&old.segment, &it.segment))
        };
        let runs = saved.chunk_by(|a, b| current(a).is_none() && current(b).is_none());
        let new = runs.filter(|run| current(&run[0]).is_none());
        let new = new.map(|run| run[0].segment.first()..=run[run.len() - 1].segment.last());
        (saved.iter().map(|it| current(it).unwrap_or(it).clone()).collect(), new.collect())
    }

    /// Takes the segments that hold everything before a row.
    fn hold(&mut self, held: Vec<Held>, unsaved: Tail) {
        self.disk.segments = held.len();
        self.disk.segment_bytes = held.iter().map(|held| held.bytes).sum();
        self.disk.dead_bytes = held.iter().map(|held| held.dead_bytes).sum();
        self.table_bytes = held.iter().map(|held| held.segment.table().bytes()).sum();
        (self.held, self.unsaved) = (held, Some(unsaved));
    }
}

fn list_of(held: &[Held], upto: Revision) -> Segments {
    Segments::new(held.iter().map(|held| Arc::clone(&held.segment)).collect(), upto)
}

impl Store {
    /// Begins a save, which writes all versions the first time, and afterwards the new ones. A
    /// segment is complete when it has `segment_bytes` bytes. Only one save may be in progress.
    pub fn begin_save(&mut self, segment_bytes: u64) -> Save {
        self.assert_writable();
        let mut skipped_upto = self.now.compacted.unwrap_or_default();
        // After the first save, rows that the compaction has not reached yet are saved in full.
        // They must count as saved, or they would block the eviction of all later rows.
        if self.saved_upto().is_some() && self.released < self.now.log.end() {
            skipped_upto = skipped_upto.min(self.now.log.row(self.released).own().mod_revision());
        }
        let saving = self.saving.get_or_insert_with(Saving::new);
        let (died_len, unsaved_bytes) = (saving.died.len(), saving.disk.unsaved_bytes);
        let begun = saving.begun.replace(Begun { died_len, unsaved_bytes, skipped_upto });
        assert!(begun.is_none(), "a save is in progress");
        let mut save = self.plan_save(segment_bytes);
        save.cleaned = choose(&save.held, segment_bytes);
        save
    }

    /// Returns a save for another member, which cleans nothing and does not come back to this
    /// store. `None` before the first save has ended, and while the store is lent.
    pub fn save_for_peer(&self, segment_bytes: u64) -> Option<Save> {
        self.saved_upto().map(|_| self.plan_save(segment_bytes))
    }

    fn plan_save(&self, segment_bytes: u64) -> Save {
        let saving = self.saving.as_ref().expect("a save has begun");
        let held = saving.held.iter().filter(|held| held.live_bytes() > 0).cloned().collect();
        let unsaved = saving.unsaved.clone().map(|from| (from, saving.died.clone()));
        Save {
            view: self.view(),
            held,
            cleaned: 0..0,
            is_salvage: false,
            unsaved,
            segment_bytes,
            base: Base::default(),
        }
    }

    /// Ends a save, whose versions may then be evicted. `saved` is `None` if it has failed. The
    /// result of a save that another store has begun is ignored.
    pub fn end_save(&mut self, saved: Option<&Saved>) {
        self.assert_writable();
        let Some(saving) = &mut self.saving else { return };
        let Some(Begun { died_len, unsaved_bytes, skipped_upto }) = saving.begun.take() else {
            return;
        };
        let segments = &mut self.now.segments;
        if let Some(Saved { view, held, added, .. }) =
            saved.filter(|it| it.view.offers.is_same(&self.now.offers))
        {
            if saving.unsaved.is_none() || segments.upto() < skipped_upto {
                saving.skipped_upto = skipped_upto;
            }
            segments.advance(list_of(held, view.revision), added.clone());
            let (held, new) = saving.carry_over(held);
            saving.hold(held, view.log.tail().clone());
            saving.disk.unsaved_bytes -= unsaved_bytes;
            for at in died_len..saving.died.len() {
                // Looking up every dead version would stall the writer during a compaction.
                if new.iter().any(|changes| changes.contains(&saving.died[at])) {
                    saving.kill(saving.died[at], segments);
                }
            }
            self.memory.on_saved();
        }
        saving.died.retain(|change| segments.upto() < change.revision);
        if saving.unsaved.is_none() {
            self.saving = None;
        }
    }

    /// Returns what the store has in segments; `None` before the first save has ended.
    pub fn base(&self) -> Option<Base> {
        let held = self.saving.iter().flat_map(|saving| &saving.held);
        let segments = held.map(|held| (held.segment.checksum(), held.dead.clone())).collect();
        Some(Base { revision: self.saved_upto()?, segments, changes: Vec::new() })
    }

    /// Returns whether a save would free space, merge many files or replace a damaged one, even
    /// without new versions.
    pub fn is_cleaning_due(&self, segment_bytes: u64) -> bool {
        self.saving.as_ref().is_some_and(|Saving { held, .. }| {
            held.iter().any(|held| held.live_bytes() == 0) || is_urgent(held, segment_bytes)
        })
    }

    /// Returns the changes that are needed but cannot be read from their segments, in order.
    pub fn lost(&self) -> Vec<Change> {
        let held = self.saving.iter().flat_map(|saving| &saving.held);
        let of = |held: &Held| {
            let table = held.segment.table();
            held.lost().into_iter().map(|record| table.change(record)).collect::<Vec<_>>()
        };
        held.flat_map(of).collect()
    }

    /// Returns the checksums of the segments that a start could not open, and that no save writes
    /// again by itself, because they have lost values. See [`Save::salvage`], which must not be
    /// used during a compaction.
    pub fn ruined(&self) -> impl Iterator<Item = u64> {
        let held = self.saving.iter().flat_map(|saving| &saving.held);
        let ruined = held.filter(|held| held.segment.is_ruined() && !held.lost().is_empty());
        ruined.map(|held| held.segment.checksum())
    }

    /// Makes segments that were just loaded the store's own.
    pub(super) fn hold_loaded(&mut self, held: Vec<Held>) {
        self.now.segments = list_of(&held, self.now.revision);
        self.saving.insert(Saving::new()).hold(held, self.now.log.tail().clone());
        self.memory.pass(self.now.log.end() - 1, 0);
    }

    /// Returns the last revision that is saved; `None` before the first save has ended.
    pub fn saved_upto(&self) -> Option<Revision> {
        self.saving.as_ref()?.unsaved.as_ref().map(|_| self.now.segments.upto())
    }

    /// Returns whether both versions of each row of a revision were written to segments. Every view
    /// that can read them then finds them there.
    pub(super) fn is_saved(&self, revision: Revision) -> bool {
        Some(revision) <= self.saved_upto()
            && self.saving.as_ref().is_some_and(|saving| saving.skipped_upto < revision)
    }
}
