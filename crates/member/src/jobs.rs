//! Runs the background jobs of the replica.

use std::cell::RefCell;
use std::sync::Arc;
use std::thread;
use std::time::Instant;

use replica::{Event, Finished, Job};
use tracing::warn;

use crate::counters::Metrics;
use crate::handle::Shared;
use crate::priority;
use crate::rests::{REST, Rests};

/// Starts a job on another thread. Its result arrives in the inbox.
pub(crate) fn start(job: Job, shared: Arc<Shared>, metrics: Arc<Metrics>) {
    tokio::task::spawn_blocking(move || {
        let is_urgent = match &job {
            // Clients wait for these.
            Job::Segment(_) | Job::Execution(_) | Job::Records(..) => true,
            Job::Snapshot(job) => job.is_urgent(),
            Job::Hash(_)
            | Job::Check(..)
            | Job::Discard(_)
            | Job::Removal(_)
            | Job::Verification(_)
            | Job::Places(..)
            | Job::Warming(_) => false,
        };
        let run = || {
            let applied_bytes = || shared.published().applied_bytes;
            let rests = RefCell::new(Rests::new(applied_bytes()));
            run_job(job, &metrics, &|| {
                if rests.borrow_mut().is_due(applied_bytes(), Instant::now()) {
                    thread::sleep(REST);
                }
            })
        };
        let finished = if is_urgent { run() } else { priority::run_low(run) };
        shared.inbox.push(Event::Finished(finished));
    });
}

/// Runs a background job, and records its metrics and warnings.
fn run_job(job: Job, metrics: &Metrics, rest: &dyn Fn()) -> Finished {
    let began = Instant::now();
    let finished = job.run_resting(rest);
    match &finished {
        Finished::Snapshot(outcome) => match outcome.bytes() {
            Some(bytes) => {
                metrics.disk.snapshot.observe(began.elapsed());
                metrics.disk.snapshot_bytes.observe_number(bytes);
            }
            None => metrics.disk.snapshot_failures.increment(),
        },
        Finished::Places { is_checkpoint_missing: true } => {
            warn!("the newest checkpoint was deleted; writing another, which a start needs");
        }
        Finished::Segment(_)
        | Finished::Places { .. }
        | Finished::Execution(_)
        | Finished::Hash
        | Finished::Check(..)
        | Finished::Discard
        | Finished::Verification
        | Finished::Warming(_)
        | Finished::Records(..)
        | Finished::Removal(_) => {}
    }
    finished
}
