//! Runs the background jobs of the replica.

use std::cell::Cell;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use raft::Index;
use replica::{Event, Finished, Job};
use tracing::warn;

use crate::counters::Metrics;
use crate::handle::Shared;
use crate::priority;

/// How long a busy member pauses between two parts of a compaction's hash.
const HASH_REST: Duration = Duration::from_millis(3);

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
            | Job::Places(..)
            | Job::Warming(_) => false,
        };
        let run = || {
            if let Job::Hash(hash) = &job {
                let seen = Cell::new((Index::ZERO, Instant::now()));
                hash.compute_resting(&|| rest_if_busy(&shared, &seen));
            }
            run_job(job, &metrics)
        };
        let finished = if is_urgent { run() } else { priority::run_low(run) };
        shared.inbox.push(Event::Finished(finished));
    });
}

/// Pauses if the member has just applied entries. All members hash at the same moment, and even
/// with low priority that delays clients on a busy machine. `seen` is the last applied index, and
/// when it was first seen.
fn rest_if_busy(shared: &Shared, seen: &Cell<(Index, Instant)>) {
    let applied = shared.published().applied.index;
    if seen.get().0 != applied {
        seen.set((applied, Instant::now()));
    }
    if seen.get().1.elapsed() < HASH_REST {
        thread::sleep(HASH_REST);
    }
}

/// Runs a background job, and records its metrics and warnings.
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
        Finished::Places { is_checkpoint_missing: true } => {
            warn!("the newest checkpoint was deleted; writing another, which a start needs");
        }
        Finished::Segment(_)
        | Finished::Places { .. }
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
