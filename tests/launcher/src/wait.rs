//! Waits for other processes by polling, with a time limit.

use std::fmt::Display;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

/// Pause between two polls.
pub const PAUSE: Duration = Duration::from_millis(10);

/// Polls until there is an answer, blocking the thread.
///
/// # Errors
///
/// If there is no answer within `limit`.
pub fn until<T>(
    what: impl Display,
    limit: Duration,
    mut ask: impl FnMut() -> Option<T>,
) -> Result<T> {
    let deadline = Instant::now() + limit;
    loop {
        if let Some(answer) = ask() {
            return Ok(answer);
        }
        if Instant::now() >= deadline {
            bail!("timed out after {limit:?} waiting for {what}");
        }
        thread::sleep(PAUSE);
    }
}
