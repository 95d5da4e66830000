//! Long work that runs in the background, beside the replica.

use std::fmt::Debug;

use mvcc::CompactionHash;
use raft::EntryId;
use store::{Applied, LargeCommand, RequestId, StateMachine};

use crate::fault::Fault;
use crate::snapshot_file::{SnapshotJob, SnapshotOutcome};
use crate::snapshot_store::SnapshotStore;

/// Work for the background. The driver runs it on another thread, the simulator at a later time.
#[derive(Debug)]
#[must_use = "nothing is done until it runs"]
pub enum Job {
    /// Writes a snapshot file.
    Snapshot(Box<SnapshotJob>),
    /// Prepares a segment of the log in advance.
    Segment(wal::Preparation),
    /// Executes a command that reads or writes many keys.
    Execution(ExecutionJob),
    /// Computes the hash of a compaction: see [`CompactionHash`].
    Hash(CompactionHash),
    /// Frees the memory of a state that is no longer needed.
    Discard(Box<dyn Debug + Send>),
    /// Deletes the old snapshot file with this name, which takes long if it is large.
    Removal(SnapshotStore, String),
}

/// The result of a job that has ended.
#[derive(Debug)]
pub enum Finished {
    /// The result of a [`Job::Snapshot`].
    Snapshot(SnapshotOutcome),
    /// The result of a [`Job::Segment`].
    Segment(Result<wal::Spare, Fault>),
    /// The result of a [`Job::Execution`].
    Execution(ExecutionOutcome),
    /// A [`Job::Hash`] has ended.
    Hash,
    /// A [`Job::Discard`] has ended.
    Discard,
    /// The result of a [`Job::Removal`].
    Removal(Result<(), Fault>),
}

impl Job {
    /// Runs the job. It uses no file that the replica uses at the same time.
    pub fn run(self) -> Finished {
        match self {
            Job::Snapshot(job) => Finished::Snapshot(job.run()),
            Job::Segment(preparation) => Finished::Segment(preparation.run().map_err(Fault::Wal)),
            Job::Execution(job) => Finished::Execution(job.run()),
            Job::Removal(store, name) => Finished::Removal(store.remove_in_steps(&name)),
            Job::Hash(hash) => {
                hash.compute();
                Finished::Hash
            }
            Job::Discard(state) => {
                drop(state);
                Finished::Discard
            }
        }
    }
}

/// Executes one command on the state machine, which the replica has lent to it.
#[derive(Debug)]
pub struct ExecutionJob {
    pub(crate) at: EntryId,
    /// This member's ID. Only answers for its own clients are kept.
    pub(crate) member: u64,
    pub(crate) command: Box<LargeCommand>,
}

/// The result of an [`ExecutionJob`].
#[derive(Debug)]
pub struct ExecutionOutcome {
    pub(crate) at: EntryId,
    pub(crate) state_machine: Box<StateMachine>,
    /// The answer, if a client of this member may wait for it.
    pub(crate) answer: Option<(RequestId, Applied)>,
}

impl ExecutionJob {
    fn run(self) -> ExecutionOutcome {
        let id = self.command.id();
        let (state_machine, applied) = self.command.run();
        let answer = (id.origin == self.member).then_some((id, applied));
        ExecutionOutcome { at: self.at, state_machine: Box::new(state_machine), answer }
    }
}
