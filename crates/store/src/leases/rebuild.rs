//! Rebuilds the index of attached keys, which neither snapshots nor etcd's database contain.

use mvcc::Store;

use super::{Attached, LeaseTable};

/// Builds the index of attached keys of a store.
pub(crate) fn attached_in(store: &Store, leases: &LeaseTable) -> Result<Attached, &'static str> {
    let pairs = store.now().leased().map(|(key, meta)| Some((leases.get(meta.lease()?)?.id, key)));
    let pairs: Option<Vec<_>> = pairs.collect();
    let pairs = pairs.ok_or("a key is attached to a lease that does not exist")?;
    Ok(Attached::of(pairs))
}
