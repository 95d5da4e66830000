//! Runs the background jobs of the replica.

use std::sync::Arc;
use std::time::Instant;

use replica::{Event, Finished, Job};

use crate::counters::Metrics;
use crate::handle::Shared;
use crate::priority;

/// Starts a job on another thread. Its result arrives in the inbox.
pub(crate) fn start(job: Job, shared: Arc<Shared>, metrics: Arc<Metrics>) {
    tokio::task::spawn_blocking(move || {
        let is_urgent = match &job {
            // Clients wait for these.
            Job::Segment(_) | Job::Execution(_) | Job::Records(..) => true,
            Job::Snapshot(job) => job.is_urgent(),
            Job::Hash(_)
            | Job::Discard(_)
            | Job::Removal(_)
            | Job::Verification(_)
            | Job::Places(_)
            | Job::Warming(_) => false,
        };
        let run = || run_job(job, &metrics);
        let finished = if is_urgent { run() } else { priority::run_low(run) };
        shared.inbox.push(Event::Finished(finished));
    });
}

/// Runs a background job and records its metrics.
fn run_job(job: Job, metrics: &Metrics) -> Finished {
    let began = Instant::now();
    let finished = job.run();
    match &finished {
        Finished::Snapshot(outcome) => match outcome.bytes() {
            Some(bytes) => {
                metrics.disk.snapshot.observe(began.elapsed());
                metrics.disk.snapshot_bytes.observe_number(bytes);
            }
            None => metrics.disk.snapshot_failures.increment(),
        },
        Finished::Segment(_)
        | Finished::Execution(_)
        | Finished::Hash
        | Finished::Discard
        | Finished::Verification
        | Finished::Warming(_)
        | Finished::Records(..)
        | Finished::Removal(_) => {}
    }
    finished
}
