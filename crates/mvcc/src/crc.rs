//! The CRC-32C of a record in etcd's database, and how CRCs are joined without the records.
//!
//! ```text
//! key     0                       8    9                  17
//!         revision, big-endian    _    sub, big-endian    t, if this is a tombstone
//! value   mvccpb.KeyValue as protobuf; of a tombstone the key alone
//! ```

use std::sync::LazyLock;

use crate::meta::Kind;
use crate::revision::Change;

/// The polynomial 1. The coefficient of x^0 is in the highest bit.
const ONE: u32 = 1 << 31;

/// Number of bits of a length that one table covers.
const DIGIT_BITS: usize = 11;

/// For each digit of a length in bytes, x to the power of its number of bits.
static SHIFTS: LazyLock<[Vec<u32>; 3]> = LazyLock::new(|| {
    let mut unit = ONE >> 8;
    [(); 3].map(|()| {
        let powers = std::iter::successors(Some(ONE), |power| Some(multiply(*power, unit)));
        let mut powers: Vec<u32> = powers.take((1 << DIGIT_BITS) + 1).collect();
        unit = powers.pop().expect("the table is not empty");
        powers
    })
});

/// The CRC of a record, and the number of bytes that it covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecordCrc {
    pub(crate) crc: u32,
    len: usize,
}

impl RecordCrc {
    /// Computes the CRC of a record with this value.
    pub(crate) fn of(change: Change, kind: Kind, value: &[u8]) -> RecordCrc {
        let mut key = [b'_'; 18];
        // Swapped and then written as little-endian, numbers are big-endian, as in etcd.
        key[..8].copy_from_slice(&change.revision.0.swap_bytes().to_le_bytes());
        key[9..17].copy_from_slice(&u64::from(change.sub).swap_bytes().to_le_bytes());
        key[17] = b't';
        let crc = crc32c::crc32c_append(crc32c::crc32c(&key[..key_len(kind)]), value);
        RecordCrc::known(crc, kind, value.len())
    }

    /// Describes a record whose CRC is known.
    pub(crate) fn known(crc: u32, kind: Kind, value_len: usize) -> RecordCrc {
        RecordCrc { crc, len: key_len(kind) + value_len }
    }

    /// Returns the CRC of some bytes followed by this record, given the CRC of those bytes.
    pub(crate) fn after(self, mut crc: u32) -> u32 {
        for (at, shifts) in SHIFTS.iter().enumerate() {
            let digit = (self.len >> (at * DIGIT_BITS)) % (1 << DIGIT_BITS);
            if digit != 0 {
                crc = multiply(crc, shifts[digit]);
            }
        }
        crc ^ self.crc
    }
}

fn key_len(kind: Kind) -> usize {
    17 + usize::from(kind == Kind::Delete)
}

/// Multiplies two polynomials, modulo that of the CRC.
fn multiply(a: u32, b: u32) -> u32 {
    // With only every fourth bit set, the carries of a multiplication stay in the gaps.
    const SPACED: u64 = 0x1111_1111_1111_1111;
    let [a, b] = [a, b].map(|it| [0, 1, 2, 3].map(|shift| u64::from(it) & (SPACED << shift)));
    let part = |shift: usize| {
        (0..4).fold(0, |sum, at| sum ^ (a[at] * b[(4 + shift - at) % 4])) & (SPACED << shift)
    };
    let product = (0..4).fold(0, |product, shift| product | part(shift));
    // The first bytes have the powers from x^32 on. Their plain CRC is their remainder.
    let [high @ .., b4, b5, b6, b7] = (product << 1).to_le_bytes();
    u32::from_le_bytes([b4, b5, b6, b7]) ^ !crc32c::crc32c_append(u32::MAX, &high)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::revision::Revision;

    #[test]
    fn joined_crc_is_that_of_the_joined_bytes() {
        let change = Change { revision: Revision(5), sub: 2 };
        let key = [&[0, 0, 0, 0, 0, 0, 0, 5, b'_', 0, 0, 0, 0, 0, 0, 0, 2][..], b"t"].concat();
        for len in [0, 1, 2030, 2031, 70_000, (1 << 22) + 5] {
            let value: Vec<u8> = (0..=250).cycle().take(len).collect();
            for (kind, key) in [(Kind::Put, &key[..17]), (Kind::Delete, &key[..])] {
                let joined = RecordCrc::of(change, kind, &value).after(crc32c::crc32c(b"before"));
                assert_eq!(joined, crc32c::crc32c(&[b"before", key, &value].concat()), "{len}");
            }
        }
    }
}
