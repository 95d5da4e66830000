//! What others ask of the thread that stores backups.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::pins::Pin;

/// Number of snapshots that can wait to be taken.
const WANTED_MAX: usize = 100;

/// Orders that are not carried out yet. If backups fail, they are dropped, and so are their
/// answers.
#[derive(Debug, Default)]
pub(crate) struct Orders {
    wanted: Mutex<VecDeque<Wanted>>,
    shipping: Mutex<Option<oneshot::Sender<()>>>,
    changed: Notify,
}

/// A snapshot that somebody wants.
#[derive(Debug)]
struct Wanted {
    name: String,
    keep: Duration,
    answer: oneshot::Sender<Pin>,
}

impl Orders {
    /// Orders a snapshot. `None` if too many are waiting.
    pub(crate) fn want(&self, name: String, keep: Duration) -> Option<oneshot::Receiver<Pin>> {
        let (answer, taken) = oneshot::channel();
        let mut wanted = self.wanted.lock();
        if WANTED_MAX <= wanted.len() {
            return None;
        }
        wanted.push_back(Wanted { name, keep, answer });
        drop(wanted);
        self.changed.notify_one();
        Some(taken)
    }

    /// Returns the name of the next wanted snapshot, and how long it is kept.
    pub(crate) fn next(&self) -> Option<(String, Duration)> {
        self.wanted.lock().front().map(|wanted| (wanted.name.clone(), wanted.keep))
    }

    /// Answers the next order.
    pub(crate) fn answer_next(&self, pin: Pin) {
        if let Some(wanted) = self.wanted.lock().pop_front() {
            // The caller may have stopped waiting.
            drop(wanted.answer.send(pin));
        }
    }

    /// Orders that all changes are stored at once.
    pub(crate) fn ship(&self) -> oneshot::Receiver<()> {
        let (answer, shipped) = oneshot::channel();
        *self.shipping.lock() = Some(answer);
        self.changed.notify_one();
        shipped
    }

    pub(crate) fn is_shipping(&self) -> bool {
        self.shipping.lock().is_some()
    }

    pub(crate) fn on_shipped(&self) {
        if let Some(answer) = self.shipping.lock().take() {
            // The caller may have stopped waiting.
            let _ = answer.send(());
        }
    }

    /// Waits for another order.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Drops all orders.
    pub(crate) fn clear(&self) {
        self.wanted.lock().clear();
        *self.shipping.lock() = None;
    }
}
