//! Metrics of backups.

use backup_core::writer::Status;
use metrics::{Page, Type};

/// Adds the state of the backups to the page.
pub fn describe_metrics(status: &Status, page: &mut Page) {
    page.value(
        "holdfast_backup_failing",
        "Whether backups are failing: uploads of changes or full backups fail, or lag by more \
         than --backup-max-loss. Only the leader uploads.",
        u64::from(status.is_failing()),
    );
    for (name, help, time) in [
        (
            "holdfast_backup_until_timestamp_seconds",
            "Newest point in time that is backed up, in seconds since 1970. Only the leader \
             reports it.",
            status.until,
        ),
        (
            "holdfast_backup_since_timestamp_seconds",
            "Start of the window for point-in-time recovery, in seconds since 1970.",
            status.since(),
        ),
        (
            "holdfast_backup_snapshot_timestamp_seconds",
            "Time of the newest full backup, in seconds since 1970.",
            status.snapshot.as_ref().map(|snapshot| snapshot.time),
        ),
    ] {
        if let Some(time) = time {
            page.fraction(name, Type::Gauge, help, time as f64 / 1000.0);
        }
    }
    let Some(history) = status.history else { return };
    page.value(
        "holdfast_backup_ranges",
        "Number of time ranges that can be restored. More than 1 means that there is a gap.",
        status.ranges.iter().filter(|range| range.history == history).count() as u64,
    );
    page.value(
        "holdfast_backup_recent_loss",
        "Whether this leader has found stored backups missing or unreadable within a day.",
        u64::from(status.has_recent_loss),
    );
    page.fraction(
        "holdfast_backup_clock_offset_seconds",
        Type::Gauge,
        "The repository's clock minus this member's, in seconds; 0 if they agree. While they \
         differ, no old backups are deleted.",
        status.clock_offset as f64 / 1000.0,
    );
    page.value(
        "holdfast_backup_undeleted_files",
        "Number of expired files that the repository has refused to delete.",
        status.undeleted as u64,
    );
}
