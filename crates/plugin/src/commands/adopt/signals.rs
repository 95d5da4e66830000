//! Defers Ctrl-C while only this command can give clients their store back.

use anyhow::{Result, ensure};
use futures_util::FutureExt as _;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::output::note;

/// The signals that end the command, from the first urgent step on.
#[derive(Default)]
pub(super) struct Signals {
    listeners: Vec<Signal>,
    count: u32,
}

impl Signals {
    /// Fails after a signal, or after the second one if the next step is urgent.
    pub(super) fn handle(&mut self, is_urgent: bool) -> Result<()> {
        if is_urgent && self.listeners.is_empty() {
            let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
            self.listeners = kinds.into_iter().map(signal).collect::<Result<_, _>>()?;
        }
        if self.listeners.iter_mut().any(|signal| signal.recv().now_or_never().is_some()) {
            self.count += 1;
            if is_urgent && self.count == 1 {
                note(
                    "Stopping as soon as clients can reach one of the two clusters. Press Ctrl-C \
                     again to stop now.",
                );
            }
        }
        ensure!(
            self.count <= u32::from(is_urgent),
            "interrupted: run the same command again to continue"
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rustix::process::{self, getpid, kill_process};

    use super::*;

    #[tokio::test]
    async fn signal_ends_the_command_only_after_the_urgent_steps() {
        for sent in [process::Signal::INT, process::Signal::TERM, process::Signal::HUP] {
            let mut signals = Signals::default();
            signals.handle(true).unwrap();
            // This listener also keeps the process alive if the command has none.
            let mut delivery = signal(SignalKind::from_raw(sent.as_raw())).unwrap();
            kill_process(getpid(), sent).unwrap();
            delivery.recv().await;
            signals.handle(true).unwrap();
            assert!(signals.handle(false).is_err(), "{sent:?} is not handled");
        }
    }
}
