//! Lets Ctrl-C, SIGTERM or a lost terminal end the writing between two transactions.

use std::io;
use std::time::Duration;

use anyhow::Result;
use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::failure::note;

/// A signal has ended the writing.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("interrupted")]
pub(crate) struct Interrupted {
    /// The exit code that a shell reports for the signal.
    pub(crate) code: u8,
}

/// The first signal, once it has arrived. A second one ends the process.
pub(crate) struct Interruption(watch::Receiver<Option<Interrupted>>);

/// Returns whether SIGHUP would end this process. Under `nohup`, a handler would undo that.
fn ends_at_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    ignored
        .and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
        .is_some_and(|mask| mask & 1 == 0)
}

impl Interruption {
    /// Handles the signals from now on.
    pub(super) fn listen() -> io::Result<Interruption> {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let mut hangup = ends_at_hangup().then(|| signal(SignalKind::hangup())).transpose()?;
        let (sender, receiver) = watch::channel(None);
        tokio::spawn(async move {
            loop {
                let code = tokio::select! {
                    _ = interrupt.recv() => 130,
                    _ = terminate.recv() => 143,
                    Some(_) = OptionFuture::from(hangup.as_mut().map(Signal::recv)) => 129,
                };
                // The terminal and the shell each send one.
                hangup = None;
                if sender.send_replace(Some(Interrupted { code })).is_some() {
                    std::process::exit(code.into());
                }
                note("Waiting for the last writes. Another Ctrl-C exits at once.");
                // `timeout` and `sudo` can deliver one signal twice.
                tokio::time::sleep(Duration::from_millis(500)).await;
                interrupt.recv().now_or_never();
                terminate.recv().now_or_never();
            }
        });
        Ok(Interruption(receiver))
    }

    /// Fails if a signal has arrived.
    pub(super) fn check(&self) -> Result<()> {
        self.0.borrow().map_or(Ok(()), |signal| Err(signal.into()))
    }

    /// Waits for some time, or for a signal.
    pub(super) async fn sleep(&self, duration: Duration) {
        drop(timeout(duration, self.0.clone().wait_for(Option::is_some)).await);
    }
}
