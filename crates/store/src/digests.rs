//! Hashes of the parts of a state, which members compare with each other.

use std::sync::Arc;

use mvcc::hash;

use crate::state_machine::StateMachine;

/// The version of [`StateMachine::digests`] and [`mvcc::View::hash_resting`]. Raise it whenever the
/// same log can lead to other hashes than before. Members compare only hashes of one version.
pub const DIGESTS_VERSION: u8 = 1;

/// The names of the parts, in the order of [`StateMachine::digests`].
pub const DIGEST_PARTS: [&str; 5] = ["changes of keys", "leases", "members", "users", "following"];

impl StateMachine {
    /// Returns a hash of each part of [`StateMachine::digest`].
    pub fn digests(&self) -> [u64; DIGEST_PARTS.len()] {
        let view = self.store.now();
        let compacted = view.compacted().map_or(u64::MAX, |revision| revision.0);
        let keys = [view.revision().0, compacted, view.digest()].map(u64::to_le_bytes);
        [
            hash(keys.as_flattened(), 0),
            self.leases.table.digest(),
            hash_of(|bytes| {
                // Until a founder has started, each member has the name from its own flags.
                let mut cluster = self.cluster.clone();
                let members = Arc::make_mut(&mut cluster.members).values_mut();
                members.filter(|it| it.client_urls.is_empty()).for_each(|it| it.name.clear());
                cluster.encode(bytes);
                cluster.encode_lineage(bytes);
            }),
            hash_of(|bytes| self.auth.encode(bytes)),
            hash_of(|bytes| self.follow.encode(bytes)),
        ]
    }
}

fn hash_of(encode: impl FnOnce(&mut Vec<u8>)) -> u64 {
    let mut bytes = Vec::new();
    encode(&mut bytes);
    hash(&bytes, 0)
}
