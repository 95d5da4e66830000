//! The thread that writes the log, so that a slow disk does not delay the driver's ticks.
//!
//! With a single client, writing on the driver's thread would be faster. But then a disk that
//! stalls for a moment would also stop heartbeats, and the member could lose its leadership. So the
//! driver waits briefly for the writer, which is nearly as fast, and continues if the write takes
//! longer.

use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{io, thread};

use parking_lot::{Condvar, Mutex};
use replica::{Event, UnitWrite, Unsynced};
use wal::Written;

use crate::counters::Metrics;
use crate::handle::Shared;

/// The driver's end of the thread. Dropping it stops the thread after the current write.
#[derive(Debug)]
pub(crate) struct LogWriter {
    queue: Arc<WriteQueue>,
}

/// State shared by the driver and the writer.
#[derive(Debug, Default)]
struct WriteQueue {
    state: Mutex<State>,
    /// Signals the writer that there is a task, or that it must stop.
    given: Condvar,
    /// Signals the driver that the write it waits for has ended.
    ended: Condvar,
}

#[derive(Debug, Default)]
struct State {
    task: Option<(UnitWrite, Unsynced)>,
    /// Whether the driver waits for the write. If not, the result goes to its inbox.
    is_awaited: bool,
    written: Option<Written>,
    is_closed: bool,
}

impl LogWriter {
    /// Starts the thread.
    ///
    /// # Errors
    ///
    /// If the system cannot start another thread.
    pub(crate) fn start(shared: Arc<Shared>, metrics: Arc<Metrics>) -> io::Result<LogWriter> {
        let queue = Arc::new(WriteQueue::default());
        let writers = queue.clone();
        thread::Builder::new()
            .name("log-writer".to_owned())
            .spawn(move || writers.work(&shared, &metrics))?;
        Ok(LogWriter { queue })
    }

    /// Begins a write and waits up to `patience` for its end. If the write takes longer, its result
    /// arrives in the inbox as [`Event::Written`].
    ///
    /// # Panics
    ///
    /// If the previous write has not ended.
    pub(crate) fn write(
        &self,
        write: UnitWrite,
        unsynced: Unsynced,
        patience: Duration,
    ) -> Option<Written> {
        let mut state = self.queue.state.lock();
        let before = state.task.replace((write, unsynced));
        assert!(before.is_none(), "the previous write to the log has not started");
        state.is_awaited = !patience.is_zero();
        self.queue.given.notify_one();
        let until = Instant::now() + patience;
        while state.is_awaited && state.written.is_none() {
            if self.queue.ended.wait_until(&mut state, until).timed_out() {
                state.is_awaited = false;
            }
        }
        state.written.take()
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        self.queue.state.lock().is_closed = true;
        self.queue.given.notify_one();
    }
}

impl WriteQueue {
    fn work(&self, shared: &Shared, metrics: &Metrics) {
        while let Some((write, unsynced)) = self.next() {
            let began = Instant::now();
            let written = write.run();
            if written.has_batches() {
                metrics.disk.on_sync(unsynced, began.elapsed());
            }
            let mut state = self.state.lock();
            if state.is_awaited {
                state.written = Some(written);
                self.ended.notify_one();
            } else {
                drop(state);
                shared.inbox.push(Event::Written(written));
            }
        }
    }

    /// Waits for the next task. `None` if the thread must stop.
    fn next(&self) -> Option<(UnitWrite, Unsynced)> {
        let mut state = self.state.lock();
        loop {
            if let Some(task) = state.task.take() {
                return Some(task);
            }
            if state.is_closed {
                return None;
            }
            self.given.wait(&mut state);
        }
    }
}
