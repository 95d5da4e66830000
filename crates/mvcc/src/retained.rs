//! The rule that decides which versions of a store are kept. All members agree on it.
//!
//! A version is kept if it was written at the compacted revision or later. It is also kept if it is
//! not a tombstone and was still in force at the compacted revision. So a tombstone at the
//! compacted revision itself is kept, because a watch may start there.
//!
//! Compaction drops all other versions gradually. Hashes and snapshots apply this rule, so that
//! they do not depend on which versions have already been dropped.

use crate::meta::Meta;
use crate::revision::Revision;

/// Returns whether a version must be kept, given the revision at which it was superseded.
pub(crate) fn is_kept(
    version: &Meta,
    superseded: Option<Revision>,
    compacted: Option<Revision>,
) -> bool {
    let Some(compacted) = compacted else { return true };
    let is_in_force = superseded.is_none_or(|superseded| compacted < superseded);
    compacted <= version.mod_revision() || (is_in_force && !version.is_tombstone())
}
