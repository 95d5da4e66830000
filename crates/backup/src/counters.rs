//! Metrics of backups.

use std::time::UNIX_EPOCH;

use metrics::{Page, Type};

use crate::BackupStatus;

/// Adds the state of the backups to the page.
pub fn describe_metrics(status: &BackupStatus, page: &mut Page) {
    page.value(
        "holdfast_backup_failing",
        "Whether the last attempt of this member to store backups failed. Only leaders try.",
        u64::from(status.fault.is_some()),
    );
    let until = status.until.and_then(|until| until.duration_since(UNIX_EPOCH).ok());
    if let Some(until) = until {
        page.fraction(
            "holdfast_backup_until_timestamp_seconds",
            Type::Gauge,
            "Time up to which everything is stored, in seconds since 1970. Only leaders know it.",
            until.as_secs_f64(),
        );
    }
}
