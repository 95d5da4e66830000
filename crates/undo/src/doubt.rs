//! Finds the revisions of transactions whose answers were lost.
//!
//! A revision counts as such a transaction if it made exactly its changes to the selected keys.

use std::collections::BTreeMap;

use xxhash_rust::xxh64::xxh64;

use crate::event::Event;
use crate::spool::Change;

/// The changes since a plan began to be written.
#[derive(Debug, Default)]
pub struct Search {
    /// The [`signature`] of each revision.
    pub(crate) signatures: BTreeMap<i64, u64>,
}

fn hash(key: &[u8], value: Option<&[u8]>) -> u64 {
    let of_key = xxh64(key, 0);
    value.map_or(of_key, |value| xxh64(value, of_key))
}

/// Returns a hash of changes that does not depend on their order.
pub(crate) fn signature(changes: &[Change]) -> u64 {
    changes.iter().fold(0, |sum, change| sum ^ hash(&change.key, change.value.as_deref()))
}

impl Search {
    /// Adds a change. Each may come once.
    pub fn add(&mut self, event: &Event<'_>) {
        let value = (event.version > 0).then_some(event.value);
        *self.signatures.entry(event.revision).or_default() ^= hash(event.key, value);
    }
}
