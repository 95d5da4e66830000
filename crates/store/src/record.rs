//! The record of a change to a key, as it stands in etcd's database. Snapshots for etcd consist of
//! these records, and a cluster that follows another one gets them.
//!
//! ```text
//! key      0                8     9           17
//!          revision (u64)   '_'   sub (u64)   't' for a deletion; otherwise the key ends here
//! message  mvccpb.KeyValue; for a deletion with only the key
//! ```
//!
//! Numbers are big-endian.

use bytes::Bytes;
use mvcc::{Change, Kind, Resident, Revision};

/// Length of a record's key, without the mark of a deletion.
pub(crate) const KEY_BYTES: usize = 17;

/// A change to a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The revision, and the number of the change there.
    pub change: Change,
    /// Whether the key was written or deleted.
    pub kind: Kind,
    /// The encoded `mvccpb.KeyValue` of a put, or only with the key for a deletion.
    pub message: Bytes,
}

impl Record {
    /// Returns the record of the change that made a version.
    pub fn of(version: &Resident) -> Record {
        let message = Bytes::copy_from_slice(version.record());
        Record { change: version.change(), kind: version.kind(), message }
    }
}

/// Encodes the key of a record.
pub(crate) fn key_of(change: Change, kind: Kind) -> Vec<u8> {
    let mut key = Vec::with_capacity(KEY_BYTES + 1);
    key.extend_from_slice(&number(change.revision.0));
    key.push(b'_');
    key.extend_from_slice(&number(change.sub.into()));
    if kind == Kind::Delete {
        key.push(b't');
    }
    key
}

/// Reads the key of a record. Returns `None` if it is invalid.
pub(crate) fn read_key(key: &[u8]) -> Option<(Change, Kind)> {
    let (change, mark) = key.split_at_checked(KEY_BYTES)?;
    let kind = match mark {
        [] => Kind::Put,
        [b't'] => Kind::Delete,
        _ => return None,
    };
    let (revision, sub) = (read_number(&change[..8])?, read_number(&change[9..])?);
    let change = Change { revision: Revision(revision), sub: u32::try_from(sub).ok()? };
    Some((change, kind)).filter(|_| key[8] == b'_')
}

/// Encodes a number as etcd's keys need it.
#[expect(clippy::big_endian_bytes, reason = "the format is etcd's")]
pub(crate) fn number(number: u64) -> [u8; 8] {
    number.to_be_bytes()
}

#[expect(clippy::big_endian_bytes, reason = "the format is etcd's")]
pub(crate) fn read_number(bytes: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(bytes.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_is_that_of_etcd() {
        let change = Change { revision: Revision(5), sub: 2 };
        let mut expected = vec![0, 0, 0, 0, 0, 0, 0, 5, b'_', 0, 0, 0, 0, 0, 0, 0, 2];
        assert_eq!(key_of(change, Kind::Put), expected);
        assert_eq!(read_key(&expected), Some((change, Kind::Put)));
        expected.push(b't');
        assert_eq!(key_of(change, Kind::Delete), expected);
        assert_eq!(read_key(&expected), Some((change, Kind::Delete)));
        for wrong in [&expected[..16], &[&expected[..], b"t"].concat(), &[b'_'; 17]] {
            assert_eq!(read_key(wrong), None, "{wrong:?}");
        }
    }
}
