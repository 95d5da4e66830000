//! State of the member that is read when the metrics page is requested, instead of being counted.

use member::Handle;
use metrics::{Page, Type};
use mvcc::Footprint;
use raft::RoleKind;
use replica::StorageFormat;

/// State of a member at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Reading {
    pub(super) member_id: u64,
    has_leader: bool,
    is_leader: bool,
    is_learner: bool,
    term: u64,
    committed: u64,
    applied: u64,
    log_entries: u64,
    log_bytes: u64,
    snapshot_index: u64,
    snapshot_bytes: u64,
    proposals: u64,
    proposals_bytes: u64,
    waiting: u64,
    quota_bytes: u64,
    keys: u64,
    counted_bytes: u64,
    in_use_bytes: u64,
    live_bytes: u64,
    past_versions: u64,
    past_bytes: u64,
    revision: u64,
    compacted_revision: u64,
    leases: u64,
    disk_full: bool,
    dropped: u64,
    violations: u64,
    retries: u64,
    /// Version as `X.Y.Z`; empty until the members have agreed on one.
    cluster_version: String,
    tally: store::Tally,
    format: Option<StorageFormat>,
    footprint: Footprint,
    compaction_backlog: u64,
    is_damaged: bool,
    lost_values: u64,
}

impl Reading {
    /// Reads the state of a member.
    pub(super) fn of(handle: &Handle) -> Reading {
        let published = handle.published();
        let status = handle.status();
        let identity = handle.identity();
        let sizes = published.view.sizes();
        let wide = |number: usize| number as u64;
        Reading {
            member_id: identity.member_id,
            has_leader: published.leader.is_some(),
            is_leader: published.role == RoleKind::Leader,
            is_learner: published.is_learner(identity.member_id),
            term: published.term.0,
            committed: status.core.committed.0.max(published.applied.index.0),
            applied: published.applied.index.0,
            log_entries: status.core.last.index.0.saturating_sub(status.core.base.index.0),
            log_bytes: status.log_bytes,
            snapshot_index: status.snapshot.0,
            snapshot_bytes: status.snapshot_bytes,
            proposals: wide(status.proposals_len),
            proposals_bytes: wide(status.proposals_bytes),
            waiting: wide(handle.waiting_len()),
            quota_bytes: identity.quota_bytes,
            keys: wide(sizes.keys),
            counted_bytes: store::counted_bytes(status.live_bytes, wide(sizes.past_bytes)),
            in_use_bytes: status.live_bytes,
            live_bytes: wide(sizes.live_bytes),
            past_versions: wide(sizes.past_versions),
            past_bytes: wide(sizes.past_bytes),
            revision: published.view.revision().0,
            compacted_revision: published.view.compacted().map_or(0, |revision| revision.0),
            leases: wide(status.leases_len),
            disk_full: status.disk_full
                || status.shortage.as_ref().is_some_and(|it| it.of == replica::Resource::Space),
            dropped: status.dropped,
            violations: status.violations,
            retries: status.retries,
            cluster_version: published.etcd_version().to_owned(),
            tally: published.tally,
            format: status.storage_format,
            footprint: status.footprint,
            compaction_backlog: status.compaction_backlog,
            is_damaged: status.segment_damage.is_some(),
            lost_values: wide(status.lost_len),
        }
    }

    pub(super) fn describe(&self, page: &mut Page) {
        self.describe_cluster(page);
        self.describe_log(page);
        self.describe_store(page);
        self.describe_storage(page);
        self.describe_commands(page);
    }

    fn describe_cluster(&self, page: &mut Page) {
        let gauges = [
            ("etcd_server_has_leader", "Whether this member knows a leader.", self.has_leader),
            ("etcd_server_is_leader", "Whether this member is the leader.", self.is_leader),
            ("etcd_server_is_learner", "Whether this member is a learner.", self.is_learner),
        ];
        for (name, help, is_so) in gauges {
            page.value(name, help, u64::from(is_so));
        }
        page.value("holdfast_term", "Current Raft term of the member.", self.term);
        let name = "etcd_server_id";
        page.family(name, Type::Gauge, "ID of the member in hexadecimal, as a label.");
        page.series(name, &[("server_id", &format!("{:x}", self.member_id))], 1);
        // Like in etcd, without the patch version.
        if let Some((version, _)) = self.cluster_version.rsplit_once('.') {
            let name = "etcd_cluster_version";
            page.family(
                name,
                Type::Gauge,
                "Version whose features all members support, as a label.",
            );
            page.series(name, &[("cluster_version", version)], 1);
        }
    }

    fn describe_log(&self, page: &mut Page) {
        let lag = self.committed.saturating_sub(self.applied);
        let gauges = [
            ("etcd_server_proposals_committed_total", "Entries committed.", self.committed),
            ("etcd_server_proposals_applied_total", "Entries applied.", self.applied),
            (
                "etcd_server_proposals_pending",
                "Commands waiting to be committed and applied.",
                self.proposals,
            ),
            (
                "holdfast_proposals_pending_bytes",
                "Size of the commands waiting to be committed and applied, in bytes.",
                self.proposals_bytes,
            ),
            (
                "holdfast_waiting_requests",
                "Requests waiting for an answer of the member.",
                self.waiting,
            ),
            ("holdfast_apply_lag_entries", "Entries committed but not yet applied.", lag),
            ("holdfast_log_entries", "Entries in the log.", self.log_entries),
            (
                "holdfast_log_bytes",
                "Size of the log since the last checkpoint, in bytes.",
                self.log_bytes,
            ),
            (
                "holdfast_checkpoint_index",
                "Log index of the newest durable checkpoint.",
                self.snapshot_index,
            ),
            (
                "holdfast_checkpoint_size_bytes",
                "Size of the newest durable checkpoint in bytes, without its segments.",
                self.snapshot_bytes,
            ),
            (
                "holdfast_disk_full",
                "Whether the disk is full, or writes are waiting because no more files can be \
                 opened.",
                u64::from(self.disk_full),
            ),
        ];
        for (name, help, value) in gauges {
            page.value(name, help, value);
        }
        let counters = [
            (
                "holdfast_messages_dropped_total",
                "Messages dropped because they were outdated.",
                self.dropped,
            ),
            (
                "holdfast_protocol_violations_total",
                "Messages that violate the protocol.",
                self.violations,
            ),
            ("holdfast_proposals_retried_total", "Commands proposed again.", self.retries),
        ];
        for (name, help, value) in counters {
            page.count(name, help, value);
        }
    }

    fn describe_store(&self, page: &mut Page) {
        let size = "Bytes that count against the quota: the live data, or half of all data with \
                    its history if that is more.";
        let gauges = [
            ("etcd_server_quota_backend_bytes", "Quota for live data in bytes.", self.quota_bytes),
            ("etcd_mvcc_db_total_size_in_bytes", size, self.counted_bytes),
            (
                "etcd_mvcc_db_total_size_in_use_in_bytes",
                "Size of live data in bytes.",
                self.in_use_bytes,
            ),
            ("etcd_debugging_mvcc_keys_total", "Number of keys.", self.keys),
            ("etcd_debugging_mvcc_current_revision", "Current revision.", self.revision),
            (
                "etcd_debugging_mvcc_compact_revision",
                "Revision of the last compaction.",
                self.compacted_revision,
            ),
            (
                "holdfast_past_versions",
                "Number of superseded versions of keys.",
                self.past_versions,
            ),
            ("holdfast_leases", "Number of leases.", self.leases),
        ];
        for (name, help, value) in gauges {
            page.value(name, help, value);
        }
        let name = "holdfast_memory_bytes";
        let help = "Size of the current values (live), old revisions (past) and waiting commands \
                    (proposals), in bytes. With the storage format segments, most values may be \
                    on disk: holdfast_resident_value_bytes is the part in memory.";
        page.family(name, Type::Gauge, help);
        let parts = [
            ("live", self.live_bytes),
            ("past", self.past_bytes),
            ("proposals", self.proposals_bytes),
        ];
        for (part, bytes) in parts {
            page.series(name, &[("part", part)], bytes);
        }
    }

    fn describe_storage(&self, page: &mut Page) {
        let name = "holdfast_storage_format";
        page.family(
            name,
            Type::Gauge,
            "1 for the storage format of the member's data, 0 for the other.",
        );
        for (label, format) in
            [("segments", StorageFormat::Segments), ("snapshots", StorageFormat::Snapshots)]
        {
            page.series(name, &[("format", label)], u64::from(self.format == Some(format)));
        }
        let Footprint {
            index_bytes,
            value_bytes,
            unsaved_bytes,
            segments,
            segment_bytes,
            dead_bytes,
            ..
        } = self.footprint;
        let gauges = [
            (
                "holdfast_index_bytes",
                "Memory of the key index, in bytes: keys, their history and leases, plus a \
                 reserve for deleting all keys.",
                index_bytes as u64,
            ),
            (
                "holdfast_resident_value_bytes",
                "Size of the values that are held in memory, in bytes.",
                value_bytes as u64,
            ),
            (
                "holdfast_unsaved_bytes",
                "Size of the writes that are in the log, but not yet in a segment (a data file), \
                 in bytes.",
                unsaved_bytes,
            ),
            (
                "holdfast_compaction_backlog_changes",
                "Compacted changes that background work has not dropped yet.",
                self.compaction_backlog,
            ),
            ("holdfast_segments", "Number of segments.", segments as u64),
            ("holdfast_segment_bytes", "Approximate size of the segments in bytes.", segment_bytes),
            (
                "holdfast_segment_dead_bytes",
                "Space in segments that compaction has freed, but that is not reclaimed yet, in \
                 bytes.",
                dead_bytes,
            ),
            (
                "holdfast_segment_damaged",
                "Whether a segment that is in use is damaged.",
                u64::from(self.is_damaged),
            ),
            (
                "holdfast_lost_values",
                "Damaged values that cannot be read until another member has sent a good copy.",
                self.lost_values,
            ),
        ];
        for (name, help, value) in gauges {
            page.value(name, help, value);
        }
    }

    fn describe_commands(&self, page: &mut Page) {
        let tally = self.tally;
        let counters = [
            ("etcd_mvcc_put_total", "Puts.", tally.puts),
            ("etcd_mvcc_delete_total", "Deletions.", tally.deletes),
            ("etcd_mvcc_txn_total", "Transactions with more than one operation.", tally.txns),
            (
                "etcd_debugging_mvcc_db_compaction_keys_total",
                "Versions of keys removed by compactions.",
                tally.versions_dropped,
            ),
            ("etcd_debugging_lease_granted_total", "Leases granted.", tally.leases_granted),
            ("etcd_debugging_lease_revoked_total", "Leases revoked.", tally.leases_revoked),
            ("etcd_debugging_server_lease_expired_total", "Leases expired.", tally.leases_expired),
        ];
        for (name, help, value) in counters {
            page.count(name, help, value);
        }
        // Like in etcd, a gauge, although it only increases.
        page.value(
            "etcd_debugging_mvcc_total_put_size_in_bytes",
            "Size of all keys and values that were put, in bytes.",
            tally.put_bytes,
        );
    }
}

#[cfg(test)]
impl Reading {
    /// State of a leader of version 3.7 with two keys.
    pub(super) fn sample() -> Reading {
        Reading {
            member_id: 0xabc,
            has_leader: true,
            is_leader: true,
            committed: 9,
            applied: 7,
            keys: 2,
            live_bytes: 100,
            cluster_version: "3.7.0".to_owned(),
            ..Reading::default()
        }
    }
}
