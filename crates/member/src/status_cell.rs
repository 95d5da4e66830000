//! The replica's status, as other threads see it.

use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use replica::Status;

/// The newest status.
#[derive(Debug)]
pub(crate) struct StatusCell {
    newest: ArcSwap<Status>,
    /// The last status with a shortage, until the log takes it.
    unlogged: ArcSwapOption<Status>,
}

impl StatusCell {
    pub(crate) fn new(status: Status) -> StatusCell {
        StatusCell { newest: ArcSwap::from_pointee(status), unlogged: ArcSwapOption::empty() }
    }

    pub(crate) fn load(&self) -> Arc<Status> {
        self.newest.load_full()
    }

    pub(crate) fn store(&self, status: Status) {
        let status = Arc::new(status);
        if status.shortage.is_some() {
            self.unlogged.store(Some(status.clone()));
        }
        self.newest.store(status);
    }

    /// Returns the last status with a shortage since the previous call, or else the newest one. A
    /// shortage can refuse a write and end between two calls.
    pub(crate) fn take_for_log(&self) -> Arc<Status> {
        self.unlogged.swap(None).unwrap_or_else(|| self.load())
    }
}
