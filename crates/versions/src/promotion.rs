//! The trace that a promotion leaves in its source. Members and operators of all versions read it.

use sha2::{Digest as _, Sha256};

/// How many earlier attempts to promote a copy are recognized.
pub const ATTEMPTS: u64 = 1000;

/// Returns the member ID for which an attempt to promote the cluster `copy` raises the alarm
/// `CORRUPT`. No real member has this ID, and no other attempt, also of other copies.
#[must_use]
pub fn alarm_id(copy: u64, attempt: u64) -> u64 {
    let hash = Sha256::digest(format!("promotion {attempt} of {copy:x}"));
    hash.iter().take(8).rev().fold(0, |id, byte| id << 8 | u64::from(*byte))
}
