//! A chunk of the log: rows that never change, and beside them the bodies, which can be dropped.

use std::sync::{Mutex, MutexGuard, OnceLock};

use crate::meta::{Body, Meta, Step, Stored};
use crate::revision::Change;
use crate::slot::{Earlier, Slot, lock};
use crate::touch::touch_all;

/// Number of rows in a chunk. A chunk is freed as a whole, so up to this many versions stay in
/// memory at each end of the log after a compaction.
pub(crate) const ROWS: u64 = 64;

/// Memory of a row in bytes, with its share of the chunk.
pub(crate) const ROW_BYTES: usize = size_of::<OnceLock<Written>>() + 4;

pub(super) struct Chunk {
    pub(super) first: Change,
    rows: Box<[OnceLock<Written>]>,
    bodies: Mutex<Resident>,
}

/// What a row keeps until it is compacted.
#[derive(Clone)]
struct Written {
    slot: Slot,
    step: Step,
    back: u32,
    skip: u32,
}

/// The bodies of a chunk. Most chunks of a long history have none, and then no memory for them.
#[derive(Clone, Default)]
struct Resident {
    /// Empty, or two for each row, in the order of [`Side`].
    bodies: Box<[Option<Body>]>,
    len: usize,
}

/// One of the two versions of a row.
#[derive(Clone, Copy)]
pub(crate) enum Side {
    /// The one that the change wrote.
    Own,
    /// The one that it superseded.
    Before,
}

/// One change.
#[derive(Clone, Copy)]
pub(crate) struct Row<'l> {
    chunk: &'l Chunk,
    written: &'l Written,
    pub(crate) number: u64,
}

/// The locked bodies of a row. No slot and no other row may be locked while they are held.
pub(crate) struct Bodies<'l> {
    resident: MutexGuard<'l, Resident>,
    row: u64,
}

fn position(row: u64) -> usize {
    usize::try_from(row % ROWS).expect("a chunk is short")
}

impl Resident {
    fn get(&self, row: u64, side: Side) -> Option<&Body> {
        self.bodies.get(2 * position(row) + side as usize)?.as_ref()
    }

    fn replace(&mut self, row: u64, side: Side, body: Option<Body>) -> Option<Body> {
        if body.is_some() && self.bodies.is_empty() {
            self.bodies = (0..2 * ROWS).map(|_| None).collect();
        }
        let place = self.bodies.get_mut(2 * position(row) + side as usize)?;
        self.len = self.len + usize::from(body.is_some()) - usize::from(place.is_some());
        let old = std::mem::replace(place, body);
        if self.len == 0 {
            self.bodies = Box::default();
        }
        old
    }
}

impl Chunk {
    /// Creates a chunk whose first row will have this change.
    pub(super) fn new(first: Change) -> Chunk {
        let rows = (0..ROWS).map(|_| OnceLock::new()).collect();
        Chunk { first, rows, bodies: Mutex::default() }
    }

    /// Creates the chunk before the first row.
    pub(super) fn empty() -> Chunk {
        Chunk { first: Change::MIN, rows: Box::default(), bodies: Mutex::default() }
    }

    pub(super) fn row(&self, number: u64) -> Row<'_> {
        let written = self.rows[position(number)].get();
        Row {
            chunk: self,
            written: written.expect("rows are written before they are named"),
            number,
        }
    }

    pub(super) fn write(&self, row: u64, slot: &Slot, own: Stored, earlier: Earlier) {
        let Earlier { before, back, skip } = earlier;
        let step = Step::new(&before.meta, &own.meta);
        let mut resident = lock(&self.bodies);
        resident.replace(row, Side::Own, own.body);
        resident.replace(row, Side::Before, before.body);
        drop(resident);
        let is_new = self.rows[position(row)].set(Written { slot: slot.clone(), step, back, skip });
        assert!(is_new.is_ok(), "a log has two writers");
    }

    /// Returns the versions that some rows of this chunk wrote.
    pub(super) fn written(&self, rows: std::ops::Range<u64>) -> Vec<(&Slot, Stored)> {
        let resident = lock(&self.bodies);
        let body = |row| resident.get(row, Side::Own);
        touch_all(rows.clone().filter_map(body).map(Body::strong_count));
        let version = |row: Row<'_>| Stored { meta: row.own(), body: body(row.number).cloned() };
        rows.map(|row| self.row(row)).map(|row| (row.slot(), version(row))).collect()
    }

    /// Copies a full chunk, without the bodies that earlier transactions wrote.
    pub(super) fn without_earlier(&self) -> Chunk {
        let mut resident = lock(&self.bodies).clone();
        for row in (0..ROWS).map(|row| self.row(row)) {
            if row.before().mod_revision() < row.own().mod_revision() {
                resident.replace(row.number, Side::Before, None);
            }
        }
        Chunk { first: self.first, rows: self.rows.clone(), bodies: Mutex::new(resident) }
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        touch_all(self.rows.iter().filter_map(OnceLock::get).map(|row| row.slot.holders()));
        touch_all(lock(&self.bodies).bodies.iter().flatten().map(Body::strong_count));
    }
}

impl<'l> Row<'l> {
    pub(crate) fn slot(self) -> &'l Slot {
        &self.written.slot
    }

    /// Returns the numbers of the version that the change wrote.
    pub(crate) fn own(self) -> Meta {
        self.written.step.after()
    }

    /// Returns the numbers of the version that it superseded.
    pub(crate) fn before(self) -> Meta {
        self.written.step.before()
    }

    /// Returns one of its versions, with the body if that is resident.
    pub(crate) fn stored(self, side: Side) -> Stored {
        let meta = match side {
            Side::Own => self.own(),
            Side::Before => self.before(),
        };
        Stored { meta, body: self.bodies().get(side).cloned() }
    }

    pub(crate) fn bodies(self) -> Bodies<'l> {
        Bodies { resident: lock(&self.chunk.bodies), row: self.number }
    }

    /// Returns the row of the previous version, and that of the previous landmark of the key.
    pub(crate) fn earlier(self) -> [u64; 2] {
        [self.written.back, self.written.skip].map(|far| self.number.saturating_sub(far.into()))
    }
}

impl Bodies<'_> {
    pub(crate) fn get(&self, side: Side) -> Option<&Body> {
        self.resident.get(self.row, side)
    }

    pub(crate) fn take(&mut self, side: Side) -> Option<Body> {
        self.resident.replace(self.row, side, None)
    }

    /// Replaces the body that the change wrote by a copy, if it is resident.
    pub(crate) fn exchange_own(&mut self, copy: &Body) {
        if self.get(Side::Own).is_some() {
            self.resident.replace(self.row, Side::Own, Some(copy.clone()));
        }
    }

    /// Returns the memory of one of the bodies in bytes; zero if it is not resident.
    pub(crate) fn bytes(&self, side: Side, meta: &Meta) -> usize {
        self.get(side).map_or(0, |_| meta.body_bytes())
    }
}
