//! Estimates whether the store of a member of version 0.2.0 takes writes after an upgrade.
//!
//! That version counts neither leases nor the room for deleting keys, and has no limit for the
//! values of the format `snapshots`.

use crate::{MIB, PROGRAM_BYTES};

/// The least that a key takes in the index besides its own bytes.
const KEY_BYTES_MIN: usize = 150;

/// The least that a change takes until it is compacted.
const CHANGE_BYTES_MIN: usize = 35;

/// What later versions count for a lease, and for a key that has one.
const LEASE_BYTES: usize = 160;
const LEASED_KEY_BYTES: usize = 72;

/// What version 0.3.0 counts for the deletion of a key.
const DELETION_BYTES: usize = 85;

/// The store of such a member. Sizes are in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnplannedStore {
    /// What this version would count against the limit of the index, at most.
    pub pinned: usize,
    /// That limit, which is the same in this version.
    pub pinned_max: usize,
    keys: usize,
}

impl UnplannedStore {
    /// Reads the member's page of metrics. `None` if one is missing.
    #[must_use]
    pub fn of_metrics(page: &str) -> Option<UnplannedStore> {
        #[expect(clippy::cast_possible_truncation, reason = "the metrics are whole numbers")]
        let metric = |name: &str| {
            let text = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
            Some((text.parse::<f64>().ok()? as usize).min(1 << 44))
        };
        let (index, leases) = (metric("holdfast_index_bytes")?, metric("holdfast_leases")?);
        let (keys, past) =
            (metric("etcd_debugging_mvcc_keys_total")?, metric("holdfast_past_versions")?);
        let key_bytes = index.saturating_sub(keys * KEY_BYTES_MIN + past * CHANGE_BYTES_MIN);
        // The metrics tell neither how long the keys are, nor how many have a lease.
        let key_bytes = key_bytes.min(metric("etcd_mvcc_db_total_size_in_use_in_bytes")?);
        let long_keys = 2 * key_bytes.saturating_sub(keys * (80 + DELETION_BYTES));
        let leased = if leases == 0 { 0 } else { keys * LEASED_KEY_BYTES + key_bytes };
        let has_segments = metric("holdfast_storage_format{format=\"segments\"}")? == 1;
        let values = if has_segments { 0 } else { metric("holdfast_resident_value_bytes")? };
        let pinned = index + leases * LEASE_BYTES + leased + long_keys + values;
        Some(UnplannedStore { pinned, pinned_max: metric("holdfast_index_limit_bytes")?, keys })
    }

    /// Returns the memory limit, in steps of 64 MiB, with which version 0.3.0 takes writes. Each
    /// upgrade passes that version, which leaves less for the index than this one.
    #[must_use]
    pub fn limit_for_next_version(&self) -> usize {
        let pinned = self.pinned + self.keys * DELETION_BYTES;
        // Two indexes, each with another eighth, had 23/32 of the limit besides the program.
        let limit = (pinned / 4 * 9 + PROGRAM_BYTES) / 23 * 32;
        // With small limits, they had half of it.
        let limit =
            if limit < crate::LIMIT_MIN { (5 * pinned).clamp(1, crate::LIMIT_MIN) } else { limit };
        limit.next_multiple_of(64 * MIB)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a member with a limit of 256 MiB, and keys of 60 bytes with values of 200.
    fn store(keys: usize, leases: usize, has_segments: u8) -> UnplannedStore {
        let (index, values) = (keys * 257, keys * 300);
        let page = format!(
            "holdfast_index_bytes {index}\nholdfast_index_limit_bytes 8.9478485e+07\n\
             holdfast_leases {leases}\netcd_debugging_mvcc_keys_total {keys}\n\
             holdfast_past_versions 0\netcd_mvcc_db_total_size_in_use_in_bytes {values}\n\
             holdfast_storage_format{{format=\"segments\"}} {has_segments}\n\
             holdfast_resident_value_bytes {values}"
        );
        UnplannedStore::of_metrics(&page).unwrap()
    }

    #[test]
    fn only_leases_and_values_that_cannot_be_evicted_keep_a_usual_store_from_fitting() {
        let stores = [store(340_000, 0, 1), store(200_000, 200_000, 1), store(200_000, 0, 0)];
        assert_eq!(stores.map(|it| it.pinned < it.pinned_max), [true, false, false]);
        assert_eq!(UnplannedStore::of_metrics("etcd_server_has_leader 1"), None);
    }

    #[test]
    fn index_at_seven_tenths_needs_more_memory_in_the_next_version() {
        let limits = [0, 200_000, 243_200].map(|keys| store(keys, 0, 1).limit_for_next_version());
        assert_eq!(limits, [64 * MIB, 256 * MIB, 320 * MIB]);
    }
}
