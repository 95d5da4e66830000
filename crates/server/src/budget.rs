//! Makes the memory plan from the flags and the limits of the process, and follows their changes.

pub(crate) mod guard;
mod limits;
pub(crate) mod release;
pub(crate) mod tuning;

use std::sync::Arc;
use std::time::Duration;

use member::Handle;
use memory::{Inputs, LIMIT_MIN, Plan};
use replica::StorageFormat;
use settings::Config;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};
use transport::addresses::GRPC_OVERHEAD_BYTES;

use self::limits::{Limits, bytes_in_memory};
use crate::layout;

/// A budget below this was probably meant in another unit, in bytes.
const BYTES_SMALL: usize = 16 << 20;

/// How often the limits and the size of files in memory are read: at rest, and during writes.
const LIMITS_INTERVAL: Duration = Duration::from_secs(1);
const WRITING_INTERVAL: Duration = Duration::from_millis(50);

/// How often a member that joins looks whether it knows its format.
const FORMAT_INTERVAL: Duration = Duration::from_secs(1);

/// Returns what the plan follows from, without any flags.
pub(crate) fn process_inputs() -> Inputs {
    let Limits { cgroup, machine, .. } = Limits::now();
    let limit = cgroup.or(machine).unwrap_or(Plan::default().limit);
    Inputs { is_machine: cgroup.is_none(), ..Inputs::container(limit) }
}

fn inputs(config: &Config) -> Inputs {
    let dir = layout::member_dir(&config.data_dir);
    Inputs {
        budget: config.storage.memory_bytes,
        message: config.limits.request_bytes + GRPC_OVERHEAD_BYTES,
        files: bytes_in_memory(&dir) + bytes_in_memory(&dir.join("wal")),
        ..process_inputs()
    }
}

/// Returns the plan for the limits that the process has now.
pub(crate) fn plan(config: &Config) -> Plan {
    Plan::new(inputs(config))
}

/// Logs the plan, and warns if it does not fit or the budget is tiny.
pub(crate) fn log(config: &Config) {
    let inputs = Inputs { files: 0, ..inputs(config) };
    let plan = Plan::new(inputs);
    let (bytes, limit_bytes, needed_bytes) = (plan.store.budget, plan.limit, plan.total());
    let source = match inputs {
        Inputs { budget: Some(_), .. } => "--memory-budget-bytes",
        Inputs { is_machine: false, .. } => "half of the container's memory limit",
        Inputs { limit, .. } if bytes == limit / 2 => "half of the machine's memory",
        Inputs { .. } => "the default without a memory limit",
    };
    let (index_bytes_max, process_bytes_max) = (plan.store.index, plan.evict_above);
    info!(bytes, source, index_bytes_max, process_bytes_max, "chose the memory budget");
    info!(
        limit_bytes,
        store_bytes = plan.store.room,
        clients_bytes_min = plan.clients.floor,
        log_bytes = plan.log.kept,
        "divided the memory"
    );
    if bytes < BYTES_SMALL {
        warn!(bytes, "the memory budget is tiny, so most reads wait for the disk; it is in bytes");
    }
    let remedy = match inputs.budget {
        _ if needed_bytes <= limit_bytes => return,
        Some(budget) if limit_bytes / 2 < budget => "lower --memory-budget-bytes to half of it",
        _ if limit_bytes < LIMIT_MIN => "raise it to 256 MiB",
        _ => "raise it, or lower --max-request-bytes",
    };
    warn!(needed_bytes, limit_bytes, "the member may exceed its memory limit: {remedy}");
}

/// Gives the member a new plan whenever the limit changes, or the size of its files in memory.
pub(crate) async fn follow_limits(config: Config, handle: Handle) {
    let (config, mut limit) = (Arc::new(config), process_inputs().limit);
    loop {
        let shared = Arc::clone(&config);
        let read = move || {
            let now = inputs(&shared);
            (now, if now.is_machine { 0 } else { limits::kernel_bytes() })
        };
        let Ok((now, kernel_bytes)) = spawn_blocking(read).await else { return };
        handle.bulk().follow_plan(Plan::new(now));
        handle.bulk().note_kernel_bytes(kernel_bytes);
        if std::mem::replace(&mut limit, now.limit) != now.limit {
            tuning::limit_pages();
            log(&config);
        }
        if now.is_machine {
            member::periodic::next_period(LIMITS_INTERVAL).await;
            continue;
        }
        // Within a second, writes can use up a lowered limit or a tmpfs, and clients their sockets.
        let activity = || (handle.published().applied, handle.bulk().clients().used() >> 20);
        let (before, begun) = (activity(), Instant::now());
        sleep(WRITING_INTERVAL).await;
        while activity() == before && begun.elapsed() < LIMITS_INTERVAL {
            sleep(2 * WRITING_INTERVAL).await;
        }
    }
}

/// Logs the format of the member's data as soon as it is known, and what it means for memory.
pub(crate) async fn log_format(handle: Handle, is_budget_given: bool) {
    let format = loop {
        match handle.status().storage_format {
            Some(format) => break format,
            None => sleep(FORMAT_INTERVAL).await,
        }
    };
    match format {
        StorageFormat::Segments => info!("the storage format is segments"),
        StorageFormat::Snapshots if is_budget_given => warn!(
            "--memory-budget-bytes has no effect, because the storage format is snapshots: switch \
             with --storage-format=segments, after which older releases cannot read the data"
        ),
        StorageFormat::Snapshots => info!(
            "the storage format is snapshots, so all values stay in memory, whatever the budget; \
             see --storage-format"
        ),
    }
}
