//! The thread that writes the log, so that a slow disk does not delay the driver's heartbeats.

use std::sync::Arc;
use std::time::Instant;
use std::{io, thread};

use replica::{Event, UnitWrite, Unsynced};
use tokio::sync::mpsc;

use crate::counters::Metrics;
use crate::handle::Shared;

/// The driver's end of the thread. Dropping it stops the thread after the current write.
#[derive(Debug)]
pub(crate) struct LogWriter(mpsc::Sender<(UnitWrite, Unsynced)>);

impl LogWriter {
    /// Starts the thread.
    ///
    /// # Errors
    ///
    /// If the system cannot start another thread.
    pub(crate) fn start(shared: Arc<Shared>, metrics: Arc<Metrics>) -> io::Result<LogWriter> {
        let (sender, mut writes) = mpsc::channel::<(UnitWrite, Unsynced)>(1);
        thread::Builder::new().name("log-writer".to_owned()).spawn(move || {
            while let Some((write, unsynced)) = writes.blocking_recv() {
                let began = Instant::now();
                let written = write.run();
                if written.has_batches() {
                    metrics.disk.on_sync(unsynced, began.elapsed());
                }
                shared.inbox.push(Event::Written(written));
            }
        })?;
        Ok(LogWriter(sender))
    }

    /// Begins a write. Its result arrives in the inbox as [`Event::Written`].
    pub(crate) fn write(&self, write: UnitWrite, unsynced: Unsynced) {
        self.0.try_send((write, unsynced)).expect("the previous write has ended");
    }
}
