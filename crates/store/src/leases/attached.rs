//! The keys attached to each lease. This set is an index: it can be rebuilt from the lease that
//! each key's latest version names.

use mvcc::KeySet;

/// Length of the lease ID in front of each key, in bytes.
const LEASE_BYTES: usize = 8;

/// Pairs of lease and key, sorted. Most leases have a single key, so one set for all leases takes
/// less memory than one set per lease.
///
/// ```text
/// 0                    8
/// lease, big-endian    key
/// ```
#[derive(Clone, Debug, Default)]
pub struct Attached {
    entries: KeySet,
    bytes: usize,
    /// A buffer to encode pairs in.
    scratch: Vec<u8>,
}

/// The keys of one lease at one moment. Can be read on any thread.
#[derive(Clone, Debug)]
pub struct LeaseKeys {
    lease: i64,
    attached: KeySet,
}

impl Attached {
    /// Builds the set from pairs of lease and key, in any order.
    pub(crate) fn of(mut pairs: Vec<(i64, &[u8])>) -> Attached {
        pairs.sort_unstable_by_key(|(lease, key)| (lease.cast_unsigned(), *key));
        let bytes = pairs.iter().map(|(_, key)| memory_of(key)).sum();
        let entries = pairs.into_iter().map(|(lease, key)| [&prefix(lease), key].concat());
        Attached { entries: KeySet::from_sorted(entries), bytes, scratch: Vec::new() }
    }

    /// Returns the memory of the set in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Attaches a key, which must not be attached to the lease yet.
    pub(crate) fn attach(&mut self, lease: i64, key: &[u8]) {
        self.write(lease, key);
        let is_new = self.entries.insert(&self.scratch);
        assert!(is_new, "a key is attached to lease {lease} twice");
        self.bytes += memory_of(key);
    }

    /// Detaches a key, which must be attached to the lease.
    pub(crate) fn detach(&mut self, lease: i64, key: &[u8]) {
        self.write(lease, key);
        let was_there = self.entries.remove(&self.scratch);
        assert!(was_there, "detaching a key that is not attached to lease {lease}");
        self.bytes -= memory_of(key);
    }

    /// Detaches all keys of a lease.
    pub(crate) fn detach_all(&mut self, lease: i64) {
        self.bytes -= self.keys(lease).map(memory_of).sum::<usize>();
        let (start, end) = bounds(lease);
        self.entries.remove_between(&start, end.as_ref().map(|end| &end[..]));
    }

    /// Returns the keys of a lease, sorted.
    pub(crate) fn keys(&self, lease: i64) -> impl ExactSizeIterator<Item = &[u8]> {
        keys_in(&self.entries, lease)
    }

    /// Returns the keys of a lease for reading on another thread. Copies only a pointer.
    pub fn share(&self, lease: i64) -> LeaseKeys {
        LeaseKeys { lease, attached: self.entries.clone() }
    }

    fn write(&mut self, lease: i64, key: &[u8]) {
        self.scratch.clear();
        self.scratch.extend_from_slice(&prefix(lease));
        self.scratch.extend_from_slice(key);
    }
}

impl LeaseKeys {
    /// Iterates over the keys, sorted.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        keys_in(&self.attached, self.lease)
    }

    /// Returns the number of keys in `start..end`, or from `start` on if `end` is `None`.
    pub(crate) fn len_between(&self, start: &[u8], end: Option<&[u8]>) -> usize {
        let prefix = prefix(self.lease);
        let first = [&prefix, start].concat();
        let behind = match end {
            Some(end) => Some([&prefix, end].concat()),
            None => bounds(self.lease).1.map(|next| next.to_vec()),
        };
        self.attached.between(&first, behind.as_deref()).len()
    }
}

/// Returns the memory of a pair with its place in the tree, in bytes.
fn memory_of(key: &[u8]) -> usize {
    key.len() + 72
}

/// Returns the encoded lease ID that precedes the lease's keys.
fn prefix(lease: i64) -> [u8; LEASE_BYTES] {
    // Swapped and then written as little-endian, the number is big-endian, so that bytes sort like
    // numbers.
    lease.cast_unsigned().swap_bytes().to_le_bytes()
}

/// Returns the range of a lease's pairs: start (inclusive) and end (exclusive). The end is `None`
/// for the last possible lease.
fn bounds(lease: i64) -> ([u8; LEASE_BYTES], Option<[u8; LEASE_BYTES]>) {
    let next = lease.cast_unsigned().checked_add(1);
    (prefix(lease), next.map(|next| prefix(next.cast_signed())))
}

fn keys_in(entries: &KeySet, lease: i64) -> impl ExactSizeIterator<Item = &[u8]> {
    let (start, end) = bounds(lease);
    let found = entries.between(&start, end.as_ref().map(|end| &end[..]));
    found.map(|entry| &entry[LEASE_BYTES..])
}
