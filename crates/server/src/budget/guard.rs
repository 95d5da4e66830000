//! Ends a start that the kernel is about to kill, and says how much memory it needs.
//!
//! An estimate could refuse a start that would succeed, so the guard watches the real size. Loading
//! cannot be interrupted. Executing the program again ends it, and frees its memory.

use std::os::unix::process::CommandExt;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{env, thread};

use anyhow::{Context, Result, bail};
use disk::RealDisk;
use replica::Replica;
use settings::Config;

use super::limits::Limits;
use super::tuning;
use crate::layout;

/// Tells the program why it was executed again.
const VARIABLE: &str = "_HOLDFAST_LACKS_MEMORY";

/// Time between two checks. A start allocates up to a megabyte in it.
const INTERVAL: Duration = Duration::from_micros(500);

/// The least that the program's code and the kernel take of the limit, in bytes.
const MARGIN_BYTES: usize = 8 << 20;

/// Watches the size of the process until it is dropped.
pub(crate) struct Guard(#[expect(dead_code, reason = "dropped")] mpsc::Sender<()>);

impl Guard {
    /// Starts to watch; `None` without a limit at which the process is killed.
    pub(crate) fn start() -> Option<Guard> {
        let (limit, mut again) = (Limits::now().fatal?, tuning::this_program()?);
        // Page tables take a 512th of the memory that they map.
        let bytes_max = (limit - limit / 256).saturating_sub(MARGIN_BYTES) as u64;
        let (guard, dropped) = mpsc::channel();
        let watch = move || {
            while dropped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                if Some(bytes_max) < metrics::Process::anonymous_bytes() {
                    // If that fails, the start may still succeed.
                    return drop(again.env(VARIABLE, "1").exec());
                }
            }
        };
        thread::Builder::new().name("guard".to_owned()).spawn(watch).ok().map(|_| Guard(guard))
    }

    /// Goes on watching until the log is replayed up to an index.
    pub(crate) fn until_applied(self, handle: member::Handle, committed: raft::Index) {
        tokio::spawn(async move {
            while handle.published().applied.index < committed {
                tokio::time::sleep(100 * INTERVAL).await;
            }
            drop(self);
        });
    }
}

/// Fails with the limit that the data needs, if a guard has ended this start.
pub(crate) fn check(config: &Config) -> Result<()> {
    if env::var_os(VARIABLE).is_none() {
        return Ok(());
    }
    let limit = Limits::now().fatal.unwrap_or(0);
    let cause = format!("the data does not fit into the memory limit of {} MiB", limit >> 20);
    let dir = layout::member_dir(&config.data_dir);
    let estimate = Replica::estimate_memory(Arc::new(RealDisk::new()), &dir);
    let (stored, log) = estimate.context(cause.clone())?;
    let starting = ((stored + log).max(limit) / 4 * 5).next_multiple_of(64 << 20);
    bail!(
        "{cause}: it needs about {} MiB to start, and {} MiB to take writes; raise the limit",
        starting >> 20,
        memory::limit_for(stored).max(starting) >> 20
    )
}
