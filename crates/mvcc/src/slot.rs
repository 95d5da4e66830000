//! The slot of a key. It holds the latest version, so that an update changes no tree.

use std::sync::{Mutex, MutexGuard, PoisonError};

use triomphe::ThinArc;

use crate::meta::{Body, Stored};
use crate::touch::touch_all;
use crate::tree::{Entry, Probe};

/// Every so many versions of a key, a row is a landmark, of the first or of both levels. A search
/// for an old version jumps from landmark to landmark.
const LANDMARK_EVERY: [u16; 2] = [64, 4096];

/// Memory of a slot and its entry in a tree, without the key, in bytes.
pub(crate) const SLOT_BYTES: usize = 136;

/// Number of slots that are loaded into the processor's cache together.
pub const PREFETCHED: usize = 32;

/// A key and its latest version, in one allocation. Clones share it.
#[derive(Clone)]
pub(crate) struct Slot(ThinArc<Mutex<Latest>, u8>);

/// The latest version of a key, which may be later than the view that has found the slot.
pub(crate) struct Latest {
    pub(crate) stored: Stored,
    /// The row that wrote it; 0 if it was loaded without one.
    pub(crate) row: u64,
    /// Distances from that row back to the last landmark of each level.
    landmarks: [u32; 2],
    writes: u16,
    /// Whether the value was read or updated since the last sweep.
    pub(crate) is_used: bool,
}

/// What a new row knows of the earlier rows of its key. Distances saturate: a row that is 2^32 rows
/// away is in no view.
pub(crate) struct Earlier {
    /// The previous version.
    pub(crate) before: Stored,
    /// Distance to its row.
    pub(crate) back: u32,
    /// Distance to the previous landmark: one of the second level if this row is a landmark.
    pub(crate) skip: u32,
}

/// Locks a mutex. Nothing in this crate leaves data half changed when it panics.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Loads the next [`PREFETCHED`] slots and their latest bodies into the processor's cache.
///
/// A body can only be read while its slot is locked, and each lock waits for all earlier reads. So
/// all slots are locked first. One that is in use is skipped, so this cannot deadlock.
pub(crate) fn prefetch<'s>(slots: &mut impl Iterator<Item = &'s Slot>) {
    let slots = [(); PREFETCHED].map(|()| slots.next());
    touch_all(slots.iter().flatten().map(|slot| slot.holders()));
    let locked = slots.map(|slot| slot?.0.header.header.try_lock().ok());
    let bodies = locked.iter().flatten().filter_map(|latest| latest.stored.body.as_ref());
    touch_all(bodies.map(Body::strong_count));
}

impl Slot {
    /// Creates the slot of a key without versions.
    pub(crate) fn new(key: &[u8]) -> Slot {
        assert!(!key.is_empty(), "a version without a key");
        let (stored, landmarks) = (Stored::ABSENT, [u32::MAX; 2]);
        let latest = Latest { stored, row: 0, landmarks, writes: 0, is_used: false };
        Slot(ThinArc::from_header_and_slice(Mutex::new(latest), key))
    }

    pub(crate) fn key(&self) -> &[u8] {
        &self.0.slice
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Latest> {
        lock(&self.0.header.header)
    }

    /// Returns the number of clones.
    pub(crate) fn holders(&self) -> usize {
        ThinArc::strong_count(&self.0)
    }

    /// Returns the memory of the slot without the value, in bytes.
    pub(crate) fn index_bytes(&self) -> usize {
        SLOT_BYTES + self.key().len()
    }
}

impl Latest {
    /// Makes the version of a new row the latest one.
    pub(crate) fn replace(&mut self, stored: Stored, row: u64) -> Earlier {
        let back = u32::try_from(row - self.row).unwrap_or(u32::MAX);
        self.row = row;
        self.writes = self.writes.wrapping_add(1);
        let landmarks = self.landmarks.map(|distance| distance.saturating_add(back));
        let is_landmark = LANDMARK_EVERY.map(|every| self.writes.is_multiple_of(every));
        self.landmarks = [0, 1].map(|level| if is_landmark[level] { 0 } else { landmarks[level] });
        let before = std::mem::replace(&mut self.stored, stored);
        // A watcher will want this value as the previous one of the next update.
        self.is_used = !before.meta.is_tombstone();
        Earlier { before, back, skip: landmarks[usize::from(is_landmark[0])] }
    }
}

impl Entry for Slot {
    fn probe(&self) -> Probe<'_> {
        Probe::key(self.key())
    }

    fn touch(&self) -> usize {
        self.holders()
    }
}
