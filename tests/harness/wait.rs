//! Waits for other processes by polling, with a time limit.

use std::fmt::Display;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
pub use launcher::wait::{PAUSE, until};

/// Polls until there is an answer, without blocking the thread.
///
/// # Errors
///
/// If there is no answer within `limit`.
pub async fn until_async<T>(
    what: impl Display,
    limit: Duration,
    mut ask: impl AsyncFnMut() -> Option<T>,
) -> Result<T> {
    let deadline = Instant::now() + limit;
    loop {
        if let Some(answer) = ask().await {
            return Ok(answer);
        }
        if Instant::now() >= deadline {
            bail!("timed out after {limit:?} waiting for {what}");
        }
        tokio::time::sleep(PAUSE).await;
    }
}
