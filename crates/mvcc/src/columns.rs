//! Rows of numbers, in which each column takes only as many bytes as its largest number needs.

/// Numbers are read and written as eight bytes, so this many follow the last row.
const PADDING_BYTES: usize = size_of::<u64>();

/// Immutable rows of `N` numbers. Any number can be read directly.
#[derive(Clone)]
pub(crate) struct Columns<const N: usize> {
    /// Where each column ends in a row.
    ends: [u8; N],
    bytes: Box<[u8]>,
}

impl<const N: usize> Columns<N> {
    pub(crate) fn new(rows: impl ExactSizeIterator<Item = [u64; N]> + Clone) -> Columns<N> {
        let joined = |all: [u64; N], row: [u64; N]| std::array::from_fn(|at| all[at] | row[at]);
        let mut end = 0;
        let ends = rows.clone().fold([0; N], joined).map(|all| {
            end += (u64::BITS - all.leading_zeros()).div_ceil(8);
            u8::try_from(end).expect("a row is shorter than 256 bytes")
        });
        let mut columns = Columns { ends, bytes: Box::default() };
        let mut bytes = vec![0; rows.len() * columns.start(N) + PADDING_BYTES];
        for (at, row) in rows.enumerate() {
            for (column, number) in row.into_iter().enumerate() {
                let start = at * columns.start(N) + columns.start(column);
                bytes[start..start + PADDING_BYTES].copy_from_slice(&number.to_le_bytes());
            }
        }
        columns.bytes = bytes.into();
        columns
    }

    /// Returns the offset of a column in a row; for `N`, the length of a row.
    #[inline]
    fn start(&self, column: usize) -> usize {
        column.checked_sub(1).map_or(0, |before| self.ends[before].into())
    }

    #[inline]
    pub(crate) fn get(&self, row: usize, column: usize) -> u64 {
        let (start, end) = (self.start(column), self.start(column + 1));
        let bytes = self.bytes[row * self.start(N) + start..].first_chunk();
        let number = u64::from_le_bytes(*bytes.expect("padding follows the last row"));
        if end - start < PADDING_BYTES {
            number & !(u64::MAX << (8 * (end - start)))
        } else {
            number
        }
    }

    /// Like [`Columns::get`], for a column whose numbers all have 32 bits.
    #[inline]
    pub(crate) fn get_u32(&self, row: usize, column: usize) -> u32 {
        u32::try_from(self.get(row, column)).expect("the column has numbers of 32 bits")
    }

    /// Returns the memory of the rows in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_any_width_are_read_as_they_were_written() {
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..2000 {
            let shifts = [(); 3].map(|()| rng.u32(..=u64::BITS));
            let mut row = || shifts.map(|shift| rng.u64(..).checked_shr(shift).unwrap_or(0));
            let rows = [(); 4].map(|()| row());
            let columns = Columns::new(rows.into_iter());
            assert_eq!([0, 1, 2, 3].map(|row| [0, 1, 2].map(|at| columns.get(row, at))), rows);
        }
    }

    #[test]
    fn column_takes_the_bytes_of_its_largest_number() {
        let columns = Columns::new([[0, 255, 1], [0, 7, 256]].into_iter());
        assert_eq!(columns.bytes(), 2 * 3 + PADDING_BYTES);
    }
}
