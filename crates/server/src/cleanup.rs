//! Removes what a command has begun to write if it fails, or if Ctrl-C or SIGTERM ends it.

use std::fmt;
use std::sync::Arc;

use anyhow::{Context, Result};
use parking_lot::Mutex;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use signal_hook::low_level::emulate_default_handler;

type Undo = Box<dyn FnOnce() + Send>;

/// Runs the undo step when it is dropped, or before a signal ends the process.
pub(crate) struct Cleanup(Gate);

/// Keeps files from being created during and after the removal.
#[derive(Clone)]
pub(crate) struct Gate(Arc<Mutex<Option<Undo>>>);

impl Cleanup {
    /// Runs `create`, which returns a value and how to remove it. No signal comes between the two.
    pub(crate) fn guard<T, U: FnOnce() + Send + 'static>(
        create: impl FnOnce() -> Result<(T, U)>,
    ) -> Result<(T, Cleanup)> {
        let gate = Gate(Arc::default());
        let mut signals = Signals::new([SIGINT, SIGTERM]).context("cannot handle signals")?;
        let shared = gate.clone();
        let mut step = gate.0.lock();
        std::thread::spawn(move || {
            for signal in &mut signals {
                // The lock is held until the process has ended.
                let mut step = shared.0.lock();
                step.take().into_iter().for_each(|undo| undo());
                emulate_default_handler(signal).expect("the signal is a known one");
            }
        });
        let (value, undo) = create()?;
        *step = Some(Box::new(undo));
        drop(step);
        Ok((value, Cleanup(gate)))
    }

    pub(crate) fn gate(&self) -> Gate {
        self.0.clone()
    }

    /// Keeps what was written.
    pub(crate) fn keep(self) {
        self.0.0.lock().take();
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        let mut step = self.0.0.lock();
        step.take().into_iter().for_each(|undo| undo());
    }
}

impl Gate {
    /// Creates or renames a file, unless the process is ending. Then it never returns.
    pub(crate) fn pass<T>(&self, create: impl FnOnce() -> T) -> T {
        let _open = self.0.lock();
        create()
    }
}

impl fmt::Debug for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Gate")
    }
}
