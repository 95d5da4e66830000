//! The cluster that follows: a state machine behind a log with delays.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use backup_core::clock::Millis;
use follow_core::{CallError, Condition, Space, Support, World};
use mvcc::{Scratch, ScratchError, SegmentFile, Spill};
use replica::Unavailable;
use store::{Command, FollowStage, LeaseTable, ReadAt, Rejection, StateMachine};

use super::source::{self, Connection};
use super::{Run, State, oracle};
use crate::executor::Slot;
use crate::rng::Random;

/// What each revision adds to the size that is compared with the quota, in bytes.
const REVISION_BYTES: u64 = 1000;

/// Where the result of a command goes.
type Answer = Slot<Result<(), Rejection>>;

/// The cluster that follows.
pub(super) struct CopyCluster {
    pub(super) machine: StateMachine,
    pub(super) leader: usize,
    quota: Option<u64>,
    /// The proposed commands, each with the time at which it is executed.
    log: VecDeque<(Millis, Command, Answer)>,
}

/// One of its members.
pub(super) struct CopyMember {
    pub(super) run: Arc<Run>,
    pub(super) at: usize,
}

/// Temporary files, and one of them.
#[derive(Debug, Default)]
struct InMemory(Vec<u8>);

impl Scratch for InMemory {
    fn keep(&self, bytes: Vec<u8>) -> Result<Arc<dyn SegmentFile>, ScratchError> {
        Ok(Arc::new(InMemory(bytes)))
    }
}

impl SegmentFile for InMemory {
    fn size(&self) -> u64 {
        self.0.len() as u64
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.0.read_at(offset, buffer)
    }
}

impl CopyCluster {
    pub(super) fn new(random: &mut Random) -> CopyCluster {
        let quota = random.chance(200).then(|| REVISION_BYTES * random.between(10, 300));
        CopyCluster { machine: StateMachine::new(), leader: 0, quota, log: VecDeque::new() }
    }

    pub(super) fn next_due(&self) -> Option<Millis> {
        self.log.front().map(|(due, ..)| *due)
    }

    pub(super) fn is_promoted(&self) -> bool {
        matches!(self.machine.follow().stage(), FollowStage::Promoted(_))
    }

    pub(super) fn space(&self) -> Space {
        let counted = self.machine.view_now().revision().0 * REVISION_BYTES;
        Space { counted, quota: self.quota, has_alarm: false, index: 0, index_max: usize::MAX }
    }

    fn published(&self, at: usize) -> follow_core::State {
        let (auth, follow) = (self.machine.auth().clone(), self.machine.follow().clone());
        follow_core::State { view: self.machine.view(), auth, follow, leads: self.leader == at }
    }
}

impl State {
    /// Executes the commands of the copy that are due.
    pub(super) fn apply_due(&mut self, now: Millis) {
        while let Some((_, command, answer)) = self.copy.log.pop_front_if(|(due, ..)| *due <= now) {
            let before = self.copy.machine.snapshot().into_state_machine();
            let result = self.copy.machine.apply(&command).result.map(drop);
            if result.is_ok() {
                let verdict = oracle::check_command(self, &before, &command);
                self.judge(verdict);
            }
            answer.fill(result);
            self.announce_change();
        }
    }
}

#[async_trait]
impl World for CopyMember {
    type Source = Connection;

    fn cluster_id(&self) -> u64 {
        source::CLUSTER_ID + 1
    }

    fn state(&self) -> follow_core::State {
        self.run.state().copy.published(self.at)
    }

    fn support(&self) -> Support {
        Support::Users
    }

    fn space(&self) -> Space {
        self.run.state().copy.space()
    }

    /// While faults strike, the disk is full now and then.
    fn shortage(&self) -> Option<String> {
        let is_full = self.run.has_faults() && self.run.state().random.chance(10);
        is_full.then(|| "the disk is full".to_owned())
    }

    fn spill(&self) -> Spill {
        Spill::to(Arc::new(InMemory::default())).in_runs_of(1)
    }

    fn now(&self) -> Duration {
        Duration::from_millis(self.run.timers.now())
    }

    fn urls(&self) -> Vec<String> {
        (0..source::MEMBERS).map(|at| format!("source-{at}")).collect()
    }

    async fn sleep(&self, duration: Duration) {
        self.run.timers.sleep(Millis::try_from(duration.as_millis()).expect("it is short")).await;
    }

    async fn until(&self, is_met: &Condition) {
        self.run.until(|state| is_met(&state.copy.published(self.at)).then_some(())).await;
    }

    async fn latest(&self) -> Result<follow_core::State, Unavailable> {
        self.propose(Command::Nothing).await.map(|_| self.state())
    }

    /// While faults strike, a command or its answer may be lost.
    async fn propose(&self, command: Command) -> Result<Result<(), Rejection>, Unavailable> {
        let (answer, answered) = Slot::pair();
        let is_lost = {
            let state = &mut *self.run.state();
            let is_lost = self.run.has_faults() && state.random.chance(10);
            if !is_lost || state.random.chance(500) {
                let due = self.run.timers.now() + state.random.between(1, 20);
                state.copy.log.push_back((due, command, answer));
            }
            is_lost
        };
        if is_lost {
            self.run.pause(500, 3000).await;
            return Err(Unavailable::Timeout);
        }
        Ok(answered.take().await)
    }

    async fn leases(&self) -> Result<LeaseTable, Unavailable> {
        Ok(self.run.state().copy.machine.leases().clone())
    }

    async fn compute<T: Send + 'static>(&self, work: Box<dyn FnOnce() -> T + Send>) -> T {
        self.run.pause(0, 5).await;
        work()
    }

    async fn connect(&self, index: usize) -> Result<Connection, CallError> {
        Connection::open(self.run.clone(), index).await
    }
}
