//! A chunk of the log: rows that never change, and beside them the bodies, which can be dropped.

use std::sync::{Mutex, MutexGuard, OnceLock};

use super::packed::{Numbers, Packed};
use crate::meta::{Body, Meta, Step, Stored};
use crate::revision::Change;
use crate::slot::{Earlier, Slot, lock};
use crate::touch::touch_all;

/// Number of rows in a chunk. A chunk is freed as a whole, so up to this many versions stay in
/// memory at each end of the log after a compaction.
pub(crate) const ROWS: u64 = 64;

/// A row's share of the memory of its chunk in bytes, with the allocator's rounding.
const SHARE_BYTES: usize = 4;

/// Memory of a row that is not packed, in bytes.
pub(crate) const ROW_BYTES: usize = size_of::<OnceLock<Written>>() + SHARE_BYTES;

pub(super) struct Chunk {
    pub(super) first: Change,
    rows: Rows,
    bodies: Mutex<Resident>,
}

#[derive(Clone)]
enum Rows {
    /// They can be written one by one.
    Wide(Box<[OnceLock<Written>]>),
    Packed(Packed),
}

/// What a row keeps until it is compacted.
#[derive(Clone)]
struct Written {
    slot: Slot,
    step: Step,
    /// `None` if neither version has a lease.
    leases: Option<Box<[i64; 2]>>,
    distances: [u32; 2],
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
    form: Form<'l>,
    pub(crate) number: u64,
}

#[derive(Clone, Copy)]
enum Form<'l> {
    Wide(&'l Written),
    Packed(&'l Packed),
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
        let rows = Rows::Wide((0..ROWS).map(|_| OnceLock::new()).collect());
        Chunk { first, rows, bodies: Mutex::default() }
    }

    /// Creates the chunk before the first row.
    pub(super) fn empty() -> Chunk {
        Chunk { first: Change::MIN, rows: Rows::Wide(Box::default()), bodies: Mutex::default() }
    }

    pub(super) fn row(&self, number: u64) -> Row<'_> {
        let form = match &self.rows {
            Rows::Wide(rows) => Form::Wide(
                rows[position(number)].get().expect("rows are written before they are named"),
            ),
            Rows::Packed(packed) => Form::Packed(packed),
        };
        Row { chunk: self, form, number }
    }

    /// Returns the memory of each row in bytes.
    pub(super) fn row_bytes(&self) -> usize {
        match &self.rows {
            Rows::Wide(_) => ROW_BYTES,
            Rows::Packed(packed) => packed.bytes().div_ceil(packed.slots().len()) + SHARE_BYTES,
        }
    }

    pub(super) fn write(&self, row: u64, slot: &Slot, own: Stored, earlier: Earlier) {
        let Earlier { before, back, skip } = earlier;
        let Rows::Wide(rows) = &self.rows else { panic!("a packed chunk is full") };
        let leases = [before.meta, own.meta].map(|meta| meta.lease().unwrap_or(0));
        let written = Written {
            slot: slot.clone(),
            step: Step::new(&before.meta, &own.meta),
            leases: (leases != [0; 2]).then(|| Box::new(leases)),
            distances: [back, skip],
        };
        let mut resident = lock(&self.bodies);
        resident.replace(row, Side::Own, own.body);
        resident.replace(row, Side::Before, before.body);
        drop(resident);
        assert!(rows[position(row)].set(written).is_ok(), "a log has two writers");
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

    /// Returns a packed copy of a full chunk; `None` if it has bodies, or is packed already.
    pub(super) fn packed(&self) -> Option<Chunk> {
        if lock(&self.bodies).len > 0 || matches!(self.rows, Rows::Packed(_)) {
            return None;
        }
        self.touch_slots();
        let rows = || (0..ROWS).map(|row| self.row(row));
        let slots = rows().map(|row| row.slot().clone()).collect();
        let rows = Rows::Packed(Packed::new(slots, self.first.revision, rows().map(Row::numbers)));
        Some(Chunk { first: self.first, rows, bodies: Mutex::default() })
    }

    fn touch_slots(&self) {
        match &self.rows {
            Rows::Wide(rows) => {
                touch_all(rows.iter().filter_map(OnceLock::get).map(|row| row.slot.holders()));
            }
            Rows::Packed(packed) => touch_all(packed.slots().iter().map(Slot::holders)),
        }
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        self.touch_slots();
        touch_all(lock(&self.bodies).bodies.iter().flatten().map(Body::strong_count));
    }
}

impl<'l> Row<'l> {
    pub(crate) fn slot(self) -> &'l Slot {
        match self.form {
            Form::Wide(written) => &written.slot,
            Form::Packed(packed) => &packed.slots()[position(self.number)],
        }
    }

    #[inline]
    fn numbers(self) -> Numbers {
        match self.form {
            Form::Wide(&Written { step, ref leases, distances, .. }) => {
                Numbers { step, leases: leases.as_deref().copied().unwrap_or_default(), distances }
            }
            Form::Packed(packed) => packed.numbers(position(self.number)),
        }
    }

    /// Returns the memory of the row in bytes.
    pub(crate) fn bytes(self) -> usize {
        self.chunk.row_bytes()
    }

    /// Returns the numbers of the version that the change wrote.
    pub(crate) fn own(self) -> Meta {
        let Numbers { step, leases, .. } = self.numbers();
        step.after(leases[1])
    }

    /// Returns the numbers of the version that it superseded.
    pub(crate) fn before(self) -> Meta {
        let Numbers { step, leases, .. } = self.numbers();
        step.before(leases[0])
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
        self.numbers().distances.map(|far| self.number.saturating_sub(far.into()))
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
