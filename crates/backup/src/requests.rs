//! Requests to the backup thread.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::pins::Pin;

/// Number of snapshots that can wait to be taken.
const SNAPSHOTS_WAITING_MAX: usize = 100;

/// Requests that are not carried out yet. If backups fail, they are dropped, and so are their
/// answers.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    wanted: Mutex<VecDeque<SnapshotRequest>>,
    flushing: Mutex<Option<oneshot::Sender<()>>>,
    changed: Notify,
}

/// A request for a snapshot.
#[derive(Debug)]
struct SnapshotRequest {
    name: String,
    keep: Duration,
    answer: oneshot::Sender<Pin>,
}

impl Requests {
    /// Requests a snapshot. `None` if too many are waiting.
    pub(crate) fn snapshot(&self, name: String, keep: Duration) -> Option<oneshot::Receiver<Pin>> {
        let (answer, taken) = oneshot::channel();
        let mut wanted = self.wanted.lock();
        if wanted.len() >= SNAPSHOTS_WAITING_MAX {
            return None;
        }
        wanted.push_back(SnapshotRequest { name, keep, answer });
        drop(wanted);
        self.changed.notify_one();
        Some(taken)
    }

    /// Returns the name of the next wanted snapshot, and how long it is kept.
    pub(crate) fn next(&self) -> Option<(String, Duration)> {
        self.wanted.lock().front().map(|wanted| (wanted.name.clone(), wanted.keep))
    }

    /// Answers the next request.
    pub(crate) fn answer_next(&self, pin: Pin) {
        if let Some(wanted) = self.wanted.lock().pop_front() {
            // The caller may have stopped waiting.
            drop(wanted.answer.send(pin));
        }
    }

    /// Requests that all changes be stored at once.
    pub(crate) fn flush(&self) -> oneshot::Receiver<()> {
        let (answer, flushed) = oneshot::channel();
        *self.flushing.lock() = Some(answer);
        self.changed.notify_one();
        flushed
    }

    pub(crate) fn is_flushing(&self) -> bool {
        self.flushing.lock().is_some()
    }

    pub(crate) fn on_flushed(&self) {
        if let Some(answer) = self.flushing.lock().take() {
            // The caller may have stopped waiting.
            let _ = answer.send(());
        }
    }

    /// Waits for another request.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Drops all requests.
    pub(crate) fn clear(&self) {
        self.wanted.lock().clear();
        *self.flushing.lock() = None;
    }
}
