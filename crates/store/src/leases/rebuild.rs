//! Rebuilds the index of attached keys, which neither snapshots nor etcd's database contain.

use mvcc::{Answer, Filter, KeyRange, RangeRequest, SortTarget, Store, Version};

use super::{Attached, LeaseTable};

/// Builds the index of attached keys of a store.
pub(crate) fn attached_in(store: &Store, leases: &LeaseTable) -> Result<Attached, &'static str> {
    attached_of(all_of(store), leases)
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

/// Returns the latest versions of all keys.
fn all_of(store: &Store) -> Vec<&Version> {
    let all = RangeRequest {
        keys: KeyRange::all(),
        revision: None,
        limit: None,
        answer: Answer::Versions,
        target: SortTarget::Key,
        order: None,
        filter: Filter::default(),
    };
    store.now().range(&all).expect("the current revision can be read").versions
}
