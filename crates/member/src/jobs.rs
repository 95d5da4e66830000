//! Runs the background jobs of the replica.

use std::sync::Arc;
use std::thread;
use std::time::Instant;

use replica::{Credit, Event, Finished, Job};
use tracing::{debug, warn};

use crate::counters::Metrics;
use crate::handle::Shared;

/// Starts a job on another thread. Its result arrives in the inbox.
pub(crate) fn start(job: Job, credit: Credit, shared: Arc<Shared>, metrics: Arc<Metrics>) {
    tokio::task::spawn_blocking(move || {
        let finished = run_job(job, &metrics, &|| thread::sleep(credit.pay_part()));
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
            warn!(
                "the newest checkpoint was deleted: writing a new one, because a restart needs it"
            );
        }
        Finished::History(Err(error)) => debug!(%error, "cannot save the history"),
        Finished::LastWrite(Err(error)) => debug!(%error, "cannot save the time of the last write"),
        Finished::History(Ok(()))
        | Finished::LastWrite(Ok(()))
        | Finished::Segment(_)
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
