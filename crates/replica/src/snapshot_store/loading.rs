//! Builds the state of a snapshot while the rest of it still arrives.
//!
//! With small keys, the index takes as long to build as the segments take to arrive.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use mvcc::SegmentFile;
use store::{LoadError, SnapshotLoader, StateMachine};

use crate::segment_files::lock;

/// A snapshot's loader and its queue of input. Clones share both. Dropping the last clone frees the
/// partly built index, which can be slow.
#[derive(Clone, Debug, Default)]
pub struct Loading {
    /// Locked before the queue, so that steps run in their order.
    loader: Arc<Mutex<SnapshotLoader>>,
    queue: Arc<Mutex<Queue>>,
}

#[derive(Debug, Default)]
struct Queue {
    steps: VecDeque<Step>,
    /// Whether a thread is working through the queue, or is about to.
    is_claimed: bool,
    failure: Option<LoadError>,
}

/// An input of the loader.
#[derive(Debug)]
pub(super) enum Step {
    Segment(u64, Arc<dyn SegmentFile>),
    Chunk(Vec<u8>),
}

impl Loading {
    /// Loads all that has arrived, on any thread. **Waits for the disk.** The receiver reports a
    /// failure.
    pub fn run(&self) {
        let mut loader = lock(&self.loader);
        while let Some(step) = self.next() {
            match step {
                Step::Segment(checksum, file) => loader.add_segment(checksum, file),
                Step::Chunk(chunk) => {
                    let failure = loader.push(&chunk).err();
                    lock(&self.queue).failure = failure;
                }
            }
        }
    }

    fn next(&self) -> Option<Step> {
        let mut queue = lock(&self.queue);
        let step = queue.steps.pop_front().filter(|_| queue.failure.is_none());
        queue.is_claimed &= step.is_some();
        step
    }

    pub(super) fn push(&self, step: Step) {
        lock(&self.queue).steps.push_back(step);
    }

    /// Returns a clone to run, if steps are queued and no thread is working on them.
    pub(super) fn claim(&self) -> Option<Loading> {
        let mut queue = lock(&self.queue);
        let is_due = !queue.is_claimed && !queue.steps.is_empty();
        queue.is_claimed |= is_due;
        is_due.then(|| self.clone())
    }

    /// Returns the error of a step that has failed. It does not wait for one that runs.
    pub(super) fn check(&self) -> Result<(), LoadError> {
        lock(&self.queue).failure.clone().map_or(Ok(()), Err)
    }

    /// Runs the remaining steps, and returns the state.
    pub(super) fn finish(&self) -> Result<StateMachine, LoadError> {
        self.run();
        self.check()?;
        std::mem::take(&mut *lock(&self.loader)).finish()
    }

    /// Drops the steps that have not begun.
    pub(super) fn cancel(&self) {
        lock(&self.queue).steps.clear();
    }
}
