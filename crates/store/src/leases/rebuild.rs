//! Rebuilds the index of attached keys, which neither snapshots nor etcd's database contain.

use mvcc::{KeyRange, RangeRequest, Store, Version};

use super::{Attached, LeaseTable};

/// Builds the index of attached keys of a store.
pub(crate) fn attached_in(store: &Store, leases: &LeaseTable) -> Result<Attached, &'static str> {
    let all = store.now().range(&RangeRequest::of(KeyRange::all()));
    attached_of(&all.expect("the current revision can be read").versions, leases)
}

/// Builds the index of attached keys from the versions that name a lease.
pub(crate) fn attached_of<'v>(
    leased: impl IntoIterator<Item = &'v Version>,
    leases: &LeaseTable,
) -> Result<Attached, &'static str> {
    let mut pairs = Vec::new();
    for version in leased {
        let Some(lease) = version.lease() else { continue };
        leases.get(lease).ok_or("a key is attached to a lease that does not exist")?;
        pairs.push((lease, version.key()));
    }
    Ok(Attached::of(pairs))
}
