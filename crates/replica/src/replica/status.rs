//! Collects the status of the replica.

use super::Replica;
use crate::status::Status;

impl Replica {
    /// Returns the status of the replica.
    #[must_use]
    pub fn status(&self) -> Status {
        Status {
            core: self.core.status(),
            cluster_id: self.identity.cluster_id,
            applied: self.applied.index,
            durable: self.journal.durable(),
            snapshot: self.snapshots.durable_index(),
            snapshot_bytes: self.snapshots.durable_bytes(),
            snapshot_under_way: self.snapshots.is_under_way(),
            log_bytes: self.snapshots.log_bytes(),
            sizes: self.state_machine.view_now().sizes(),
            storage_format: self.snapshots.format,
            footprint: self.state_machine.store().footprint(),
            index_bytes_max: self.options.storage.index_bytes_max,
            segment_damage: self.repair.damage.clone(),
            replaced: self.repair.replaced.clone(),
            lost_len: self.repair.lost_len,
            live_bytes: self.state_machine.live_bytes(),
            leases_len: self.state_machine.leases().len(),
            waiting_len: self.clients.len(),
            proposals_len: self.proposals.len(),
            proposals_bytes: self.proposals.bytes(),
            disk_full: self.journal.is_full(),
            disk_hung: self.core.is_disk_hung(),
            shortage: self.shortage().or(self.upkeep.receiving_shortage()).cloned(),
            full: self.cause_of_space_alarm(),
            compacting: self.state_machine.is_compacting(),
            dropped: self.dropped,
            violations: self.violations,
            retries: self.proposals.retries(),
            behind: self.behind(),
            rival: self.rival(),
            comparison: self.comparison(),
        }
    }
}
