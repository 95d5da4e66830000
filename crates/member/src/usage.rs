//! Counts what fills the store beside the requests of clients, and names it when the store is full.

use std::time::Duration;

use mvcc::{Depth, RowKind, UsageRow, View};
use replica::{Full, Status, StorageFormat, Unavailable};
use store::AlarmKind;
use tracing::{info, warn};
use transport::Workers;

use crate::Handle;

/// Number of rows if the caller names none.
pub const ROWS_DEFAULT: usize = 20;

/// Number of prefixes that the warning names.
const NAMED: usize = 3;

/// Longest name of a prefix in the warning, in bytes.
const NAME_BYTES_MAX: usize = 200;

/// How often the member looks for the alarm.
const ALARM_INTERVAL: Duration = Duration::from_secs(1);

/// Counting takes at most one processor. Large reads have their own, and do not wait for it.
static WORKER: Workers = Workers::new(1);

/// Runs [`View::usage`] on another thread. Also returns the view that was counted.
///
/// # Errors
///
/// Only if the member stops.
pub async fn count(
    handle: &Handle,
    prefix: Vec<u8>,
    rows_max: usize,
    depth: Depth,
) -> Result<(View, Vec<UsageRow>), Unavailable> {
    let handle = handle.clone();
    let work = move || {
        // Taken after the wait, so that waiting callers keep no old versions in memory.
        let view = handle.published().view.clone();
        let rows = view.usage(&prefix, rows_max, depth);
        (view, rows)
    };
    WORKER.run(work).await.map_err(|_| Unavailable::Stopped)
}

/// Logs when the alarm `NOSPACE` is raised, with the largest prefixes, and when it ends.
pub(crate) async fn report_alarm(handle: Handle) {
    let mut was_raised = false;
    loop {
        let is_full = |(_, kind): &(u64, AlarmKind)| *kind == AlarmKind::NoSpace;
        let is_raised = handle.published().alarms.iter().any(is_full);
        if is_raised && !was_raised {
            let counted = count(&handle, Vec::new(), ROWS_DEFAULT, Depth::Largest).await;
            let Ok((view, rows)) = counted else { return };
            let (sizes, quota_bytes) = (view.sizes(), handle.identity().quota_bytes);
            let status = handle.status();
            warn!(
                live_bytes = sizes.live_bytes,
                history_bytes = sizes.past_bytes,
                quota_bytes,
                index_bytes = status.footprint.index_bytes,
                largest = largest(&rows),
                "alarm NOSPACE refuses writes, because {}, or delete keys and compact; see \
                 `holdfast usage`",
                cause_and_remedy(&status, &handle.bulk().plan())
            );
        } else if was_raised && !is_raised {
            info!("alarm NOSPACE was cleared");
        }
        was_raised = is_raised;
        crate::periodic::next_period(ALARM_INTERVAL).await;
    }
}

fn cause_and_remedy(status: &Status, plan: &memory::Plan) -> &'static str {
    match status.full {
        Some(Full::Index | Full::Memory) if plan.limit / 2 < plan.files => {
            "the files on a tmpfs fill the memory: raise the memory limit or use a disk"
        }
        Some(Full::Index) if status.storage_format == Some(StorageFormat::Snapshots) => {
            "the data fills its memory: raise the memory limit or set --storage-format=segments"
        }
        Some(Full::Memory) => "this member is close to its memory limit: raise it",
        Some(Full::Disk) => "the disk of this member is full: enlarge it",
        Some(Full::Quota) => "the quota is used up: raise --quota-backend-bytes",
        Some(Full::Index) => {
            "the key index fills its memory: raise the memory limit and --memory-budget-bytes"
        }
        None => {
            "the quota, a disk or the key index was full a moment ago, or is full on another \
             member: enlarge it"
        }
    }
}

/// Names the largest rows with their sizes.
fn largest(rows: &[UsageRow]) -> String {
    let named = rows.iter().take(NAMED).map(|row| {
        let name = row.prefix[..row.prefix.len().min(NAME_BYTES_MAX)].escape_ascii();
        let keys = match row.kind {
            RowKind::Key => "",
            RowKind::Prefix => "*",
            RowKind::Others => "* (other keys)",
        };
        format!("{name}{keys}: {} bytes", row.amount.bytes())
    });
    named.collect::<Vec<_>>().join(", ")
}
