//! Metrics of the disk and the keys.

use std::time::Duration;

use metrics::{Counter, Gauge, Histogram, Page, Unit};
use replica::Unsynced;

/// Metrics of the disk.
#[derive(Debug)]
pub struct DiskMetrics {
    /// Time to write queued entries to the log and to sync them.
    pub wal_fsync: Histogram,
    /// Bytes written to the log.
    pub wal_written_bytes: Counter,
    /// Time to apply a batch of commands and to publish the result. It takes the place of etcd's
    /// commit to the database.
    batch_apply: Histogram,
    /// Time to send a snapshot to a client.
    pub snapshot_send: Histogram,
    /// Time to write a snapshot file, from the start until it is durable.
    pub snapshot: Histogram,
    /// Time to complete and sync a snapshot from a peer.
    pub snapshot_fsync: Histogram,
    /// Sizes of snapshot files in bytes.
    pub snapshot_bytes: Histogram,
    /// Snapshot files that could not be written.
    pub snapshot_failures: Counter,
    /// Number of entries per sync of the log.
    pub batch_entries: Histogram,
    /// Number of bytes per sync of the log.
    pub batch_bytes: Histogram,
}

impl DiskMetrics {
    pub(super) fn new() -> DiskMetrics {
        let millis_on = || Histogram::doubling(Unit::Seconds, 0.001, 14);
        DiskMetrics {
            wal_fsync: millis_on(),
            wal_written_bytes: Counter::default(),
            batch_apply: millis_on(),
            snapshot_send: Histogram::doubling(Unit::Seconds, 0.01, 17),
            snapshot: Histogram::doubling(Unit::Seconds, 0.1, 10),
            snapshot_fsync: millis_on(),
            snapshot_bytes: Histogram::doubling(Unit::Plain, 65_536.0, 20),
            snapshot_failures: Counter::default(),
            batch_entries: Histogram::doubling(Unit::Plain, 1.0, 14),
            batch_bytes: Histogram::doubling(Unit::Plain, 256.0, 18),
        }
    }

    /// Records a batch of commands that was applied and published.
    pub(super) fn on_apply(&self, duration: Duration) {
        self.batch_apply.observe(duration);
    }

    /// Records a sync of the log. `unsynced` was made durable by it.
    pub fn on_sync(&self, unsynced: Unsynced, duration: Duration) {
        let Unsynced { entries, bytes } = unsynced;
        self.wal_fsync.observe(duration);
        self.batch_entries.observe_number(entries);
        self.batch_bytes.observe_number(bytes as u64);
        self.wal_written_bytes.add(bytes as u64);
    }

    pub(super) fn describe(&self, page: &mut Page) {
        let histograms = [
            (
                "etcd_disk_wal_fsync_duration_seconds",
                "Time to write to the log and to sync it, in seconds.",
                &self.wal_fsync,
            ),
            (
                "etcd_disk_backend_commit_duration_seconds",
                "Time to apply and publish a batch of commands, in seconds.",
                &self.batch_apply,
            ),
            (
                "etcd_disk_backend_snapshot_duration_seconds",
                "Time to send a snapshot to a client, in seconds.",
                &self.snapshot_send,
            ),
            (
                "etcd_snap_db_save_total_duration_seconds",
                "Time to write a checkpoint, in seconds.",
                &self.snapshot,
            ),
            (
                "etcd_snap_db_fsync_duration_seconds",
                "Time to complete and sync a received snapshot, in seconds.",
                &self.snapshot_fsync,
            ),
            ("holdfast_checkpoint_bytes", "Size of checkpoints in bytes.", &self.snapshot_bytes),
            ("holdfast_wal_batch_entries", "Entries per sync of the log.", &self.batch_entries),
            ("holdfast_wal_batch_bytes", "Bytes per sync of the log.", &self.batch_bytes),
        ];
        for (name, help, histogram) in histograms {
            page.histogram(name, help, histogram);
        }
        // Like in etcd, a gauge, although it only increases.
        page.value(
            "etcd_disk_wal_write_bytes_total",
            "Bytes written to the log.",
            self.wal_written_bytes.value(),
        );
        page.counter(
            "holdfast_checkpoint_failures_total",
            "Checkpoints that could not be written.",
            &self.snapshot_failures,
        );
    }
}

/// Metrics of the keys.
#[derive(Debug)]
pub struct MvccMetrics {
    /// Range requests.
    pub ranges: Counter,
    /// Time to hash all keys.
    pub hash: Histogram,
    /// Time to hash the keys of a revision.
    pub hash_revision: Histogram,
    /// Time from the start to the end of a compaction.
    pub compaction_total: Histogram,
    /// Time that each step of a compaction blocked commands.
    pub compaction_pause: Histogram,
    /// End of the last compaction, in seconds since 1970.
    pub compacted_at: Gauge,
}

impl MvccMetrics {
    pub(super) fn new() -> MvccMetrics {
        MvccMetrics {
            ranges: Counter::default(),
            hash: Histogram::doubling(Unit::Seconds, 0.01, 15),
            hash_revision: Histogram::doubling(Unit::Seconds, 0.01, 15),
            compaction_total: Histogram::doubling(Unit::Milliseconds, 100.0, 14),
            compaction_pause: Histogram::doubling(Unit::Milliseconds, 1.0, 13),
            compacted_at: Gauge::default(),
        }
    }

    pub(super) fn describe(&self, page: &mut Page) {
        page.counter("etcd_mvcc_range_total", "Range requests.", &self.ranges);
        let histograms = [
            ("etcd_mvcc_hash_duration_seconds", "Time to hash all keys, in seconds.", &self.hash),
            (
                "etcd_mvcc_hash_rev_duration_seconds",
                "Time to hash the keys of a revision, in seconds.",
                &self.hash_revision,
            ),
            (
                "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
                "Time from the start to the end of a compaction, in milliseconds.",
                &self.compaction_total,
            ),
            (
                "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
                "Time that a step of a compaction blocked commands, in milliseconds.",
                &self.compaction_pause,
            ),
        ];
        for (name, help, histogram) in histograms {
            page.histogram(name, help, histogram);
        }
        page.gauge(
            "etcd_debugging_mvcc_db_compaction_last",
            "When the last compaction finished, in seconds since 1970.",
            &self.compacted_at,
        );
    }
}
