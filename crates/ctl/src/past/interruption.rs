//! Lets Ctrl-C or SIGTERM end the writing between two transactions.

use std::io;
use std::time::Duration;

use anyhow::Result;
use futures_util::FutureExt;
use tokio::signal::unix::{SignalKind, signal};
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

impl Interruption {
    /// Handles the signals from now on.
    pub(super) fn listen() -> io::Result<Interruption> {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let (sender, receiver) = watch::channel(None);
        tokio::spawn(async move {
            loop {
                let code = tokio::select! {
                    _ = interrupt.recv() => 130,
                    _ = terminate.recv() => 143,
                };
                if sender.send_replace(Some(Interrupted { code })).is_some() {
                    std::process::exit(code.into());
                }
                note("Waiting for the last writes. Another Ctrl-C exits without the undo.");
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
