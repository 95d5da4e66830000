//! The members of the cluster that follows, as their followers see them.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use async_trait::async_trait;
use backup_core::clock::Millis;
use follow_core::{CallError, Condition, Follower, Space, Support, World};
use mvcc::{Scratch, ScratchError, SegmentFile, Spill};
use raft::RoleKind;
use replica::{Published, Replica, Reply, Unavailable};
use store::{Command, FollowChange, LeaseTable, ReadAt, Rejection};

use super::source::{self, Connection};
use super::{Run, oracle};
use crate::executor::Slot;
use crate::rng::Random;

/// What each revision adds to the size that is compared with the quota, in bytes.
const REVISION_BYTES: u64 = 1000;

pub(super) type Member = Arc<Follower<CopyMember>>;

/// The cluster that follows.
pub(super) struct CopyCluster {
    pub(super) hosts: BTreeMap<usize, Host>,
    /// How often a process was paused or continued.
    pub(super) pauses: usize,
    /// The requests that have not reached their members yet.
    pub(super) calls: Vec<(usize, Call)>,
    quota: Option<u64>,
}

/// A process with a follower.
pub(super) struct Host {
    pub(super) follower: Member,
    pub(super) incarnation: u64,
    pub(super) runs: bool,
    published: Arc<Published>,
    leases: LeaseTable,
    is_full: bool,
}

pub(super) enum Call {
    /// A read if there is no command.
    Ask(Option<Box<Command>>, Slot<Reply>),
    Extend(Vec<i64>),
}

/// What a follower knows of its process. It must only be used in [`in_process`].
pub(super) struct CopyMember {
    run: Arc<Run>,
    at: usize,
    incarnation: u64,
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
        CopyCluster { hosts: BTreeMap::new(), pauses: 0, calls: Vec::new(), quota }
    }

    /// Records the state of a process. Returns its follower if that is new.
    pub(super) fn update(
        &mut self,
        run: &Arc<Run>,
        (at, incarnation): (usize, u64),
        replica: &Replica,
    ) -> Option<Member> {
        let old = self.hosts.remove(&at).filter(|host| host.incarnation == incarnation);
        let new = || Arc::new(Follower::new(CopyMember { run: run.clone(), at, incarnation }));
        let follower = old.as_ref().map_or_else(new, |host| host.follower.clone());
        let host = Host {
            follower: follower.clone(),
            incarnation,
            runs: old.as_ref().is_none_or(|host| host.runs),
            published: replica.published(),
            leases: replica.leases(),
            is_full: replica.status().shortage.is_some(),
        };
        self.hosts.insert(at, host);
        old.is_none().then_some(follower)
    }

    pub(super) fn runs(&self, member: &Member) -> bool {
        self.hosts[&member.world().at].runs
    }

    pub(super) fn space(&self, published: &Published) -> Space {
        let counted = published.view.revision().0 * REVISION_BYTES;
        let has_alarm = !published.alarms.is_empty();
        Space { counted, quota: self.quota, has_alarm, index: 0, index_max: usize::MAX }
    }

    fn published(&self, at: usize) -> follow_core::State {
        let Published { view, auth, follow, role, .. } = &*self.hosts[&at].published;
        let (view, auth, follow) = (view.clone(), auth.clone(), follow.clone());
        follow_core::State { view, auth, follow, leads: *role == RoleKind::Leader }
    }
}

/// Runs work while the process of a follower runs. Returns `None` if that ends first, or stays
/// paused for good.
pub(super) async fn in_process<T>(member: &Member, work: impl Future<Output = T>) -> Option<T> {
    let (CopyMember { run, at, incarnation }, mut work) = (member.world(), pin!(work));
    poll_fn(|context| {
        let mut state = run.state();
        state.wake_at_change(context.waker());
        let host = state.copy.hosts.get(at).filter(|host| host.incarnation == *incarnation);
        let (runs, is_final) = (host.map(|host| host.runs), state.healed.is_some());
        drop(state);
        match runs {
            Some(true) => work.as_mut().poll(context).map(Some),
            Some(false) if !is_final => Poll::Pending,
            Some(false) | None => Poll::Ready(None),
        }
    })
    .await
}

impl CopyMember {
    async fn ask(&self, command: Option<Command>) -> Result<Reply, Unavailable> {
        let (theirs, ours) = Slot::pair();
        self.run.state().copy.calls.push((self.at, Call::Ask(command.map(Box::new), theirs)));
        let reply = ours.take().await;
        if let Reply::Unavailable(why) = reply { Err(why) } else { Ok(reply) }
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
        let copy = &self.run.state().copy;
        copy.space(&copy.hosts[&self.at].published)
    }

    fn shortage(&self) -> Option<String> {
        let is_full = self.run.state().copy.hosts[&self.at].is_full;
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
        self.ask(None).await.map(|_| self.state())
    }

    async fn propose(&self, command: Command) -> Result<Result<(), Rejection>, Unavailable> {
        oracle::check_proposal(&mut self.run.state(), &command, self.run.timers.now());
        let promotes = matches!(command, Command::Follow(FollowChange::Promote { .. }));
        if promotes && self.run.has_faults() && self.run.state().random.chance(500) {
            // A cancellation may overtake it.
            self.run.pause(0, 3000).await;
        }
        let reply = self.ask(Some(command)).await?;
        let Reply::Applied { applied, .. } = reply else { panic!("a command gets {reply:?}") };
        Ok(applied.result.map(drop))
    }

    async fn leases(&self) -> Result<LeaseTable, Unavailable> {
        Ok(self.run.state().copy.hosts[&self.at].leases.clone())
    }

    fn extend_leases(&self, ids: Vec<i64>) {
        self.run.state().copy.calls.push((self.at, Call::Extend(ids)));
    }

    async fn compute<T: Send + 'static>(&self, work: Box<dyn FnOnce() -> T + Send>) -> T {
        self.run.pause(0, 5).await;
        work()
    }

    async fn connect(&self, index: usize) -> Result<Connection, CallError> {
        Connection::open(self.run.clone(), index).await
    }
}
