//! Packs the rows of a full chunk, usually into less than half the memory.
//!
//! Most numbers of a row are small, or close to its revision. So they fit into narrow columns.

use crate::columns::Columns;
use crate::meta::Step;
use crate::revision::Revision;
use crate::slot::Slot;

/// All that a row has besides its slot and its bodies.
#[derive(Clone, Copy)]
pub(super) struct Numbers {
    pub(super) step: Step,
    /// The leases of the superseded and of the written version; zero for none.
    pub(super) leases: [i64; 2],
    /// The distances to the row of the previous version, and to the previous landmark of the key.
    pub(super) distances: [u32; 2],
}

#[derive(Clone)]
pub(super) struct Packed {
    slots: Box<[Slot]>,
    /// The revision of the first row.
    base: Revision,
    columns: Columns<12>,
    /// Rows refer to a lease by its position in this list, counted from 1. Zero means no lease.
    leases: Box<[i64]>,
}

/// Returns the columns of a row, and adds its leases to the list.
fn columns_of(row: Numbers, base: Revision, leases: &mut Vec<i64>) -> [u64; 12] {
    let Step { revisions: [before, own], words, lens, create_revision, version } = row.step;
    let positions = row.leases.map(|lease| {
        if lease == 0 {
            return 0;
        }
        let at = leases.iter().position(|known| *known == lease).unwrap_or_else(|| {
            leases.push(lease);
            leases.len() - 1
        });
        at as u64 + 1
    });
    // Keeps the numbers small: the tombstone bit moves to the bottom, and `u32::MAX` becomes zero.
    let words = words.map(|word| word.rotate_left(1));
    let distances = row.distances.map(|distance| distance.wrapping_add(1));
    [
        own.0 - base.0,
        own.0 - before.0,
        own.0.wrapping_sub(create_revision.0),
        version,
        words[0].into(),
        words[1].into(),
        lens[0].into(),
        lens[1].into(),
        distances[0].into(),
        distances[1].into(),
        positions[0],
        positions[1],
    ]
}

impl Packed {
    /// Packs rows. `base` is the revision of the first.
    pub(super) fn new(
        slots: Box<[Slot]>,
        base: Revision,
        rows: impl Iterator<Item = Numbers>,
    ) -> Packed {
        let mut leases = Vec::new();
        let rows: Vec<_> = rows.map(|row| columns_of(row, base, &mut leases)).collect();
        Packed { slots, base, columns: Columns::new(rows.iter().copied()), leases: leases.into() }
    }

    pub(super) fn slots(&self) -> &[Slot] {
        &self.slots
    }

    /// Returns the memory of its allocations in bytes.
    pub(super) fn bytes(&self) -> usize {
        size_of_val(&*self.slots) + self.columns.bytes() + size_of_val(&*self.leases)
    }

    #[inline]
    pub(super) fn numbers(&self, at: usize) -> Numbers {
        let long = |column| self.columns.get(at, column);
        let short = |column| self.columns.get_u32(at, column);
        let lease =
            |column| (short(column) as usize).checked_sub(1).map_or(0, |it| self.leases[it]);
        let own = self.base.0 + long(0);
        let step = Step {
            revisions: [Revision(own - long(1)), Revision(own)],
            create_revision: Revision(own.wrapping_sub(long(2))),
            version: long(3),
            words: [short(4).rotate_right(1), short(5).rotate_right(1)],
            lens: [short(6), short(7)],
        };
        let distances = [short(8).wrapping_sub(1), short(9).wrapping_sub(1)];
        Numbers { step, leases: [lease(10), lease(11)], distances }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(Numbers { step, leases, distances }: Numbers) -> String {
        let Step { revisions, words, lens, create_revision, version } = step;
        format!("{:?}", (revisions, words, lens, create_revision, version, leases, distances))
    }

    #[test]
    fn rows_with_small_and_extreme_numbers_are_read_as_they_were_packed() {
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..2000 {
            let mut long = || [0, 1, rng.u64(..1000), rng.u64(..), u64::MAX][rng.usize(..5)];
            let base = long();
            let rows = [(); 5].map(|()| {
                let own = base.saturating_add(long());
                let [words, lens, distances] =
                    [[(); 2]; 3].map(|two| two.map(|()| u32::try_from(long()).unwrap_or(u32::MAX)));
                let revisions = [own.saturating_sub(long()), own].map(Revision);
                let (create_revision, version) = (Revision(long()), long());
                let step = Step { revisions, words, lens, create_revision, version };
                Numbers { step, leases: [long(), long()].map(u64::cast_signed), distances }
            });
            let packed = Packed::new(Box::default(), Revision(base), rows.into_iter());
            assert_eq!([0, 1, 2, 3, 4].map(|at| describe(packed.numbers(at))), rows.map(describe));
        }
    }
}
