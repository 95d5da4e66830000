//! The followed cluster: a state machine behind members that hang and restart.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use backup_core::clock::Millis;
use bytes::Bytes;
use follow_core::{
    AuthStatus, CallError, Changes, Feed, Hash, MemberStatus, Parts, Position, Rights, Source,
};
use mvcc::{EventFilter, EventLimits, KeyRange, Other, Previous, Revision, View};
use sha2::{Digest, Sha256};
use store::{
    AlarmAction, AlarmKind, Caller, Command, EtcdFile, Listing, Put, Record, Rejection,
    StateMachine,
};

use super::{Run, SOURCE_FAULTS, State, oracle};
use crate::executor::lock;
use crate::rng::Random;

pub(super) const CLUSTER_ID: u64 = 7;
pub(super) const MEMBERS: usize = 3;

/// The text of a denial.
pub(super) const DENIED: &str = "the token is missing or has expired";

/// The followed cluster.
pub(super) struct SourceCluster {
    pub(super) machine: StateMachine,
    /// Whether it is etcd 3.4.
    pub(super) is_old: bool,
    /// Whether it has ever had the alarm of a promotion.
    pub(super) was_frozen: bool,
    /// The member that is out of order.
    pub(super) faulty: Option<usize>,
    /// The outages of each member so far. Each breaks all connections to it.
    pub(super) outages: [Vec<Outage>; MEMBERS],
    token_millis: Millis,
    changes: BTreeMap<u64, Changes>,
    /// The states that the history has not got yet.
    pub(super) unshown: Vec<View>,
    /// When each lease runs out.
    pub(super) deadlines: BTreeMap<i64, Millis>,
    /// Alarms whose callers got an error, and that are still in the log.
    pub(super) late_alarms: Vec<Command>,
}

/// How a member fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    /// Its connections stay open, and never answer again.
    Hang,
    /// Its connections are closed.
    Restart,
}

/// A connection to one of its members.
#[derive(Clone)]
pub(super) struct Connection {
    run: Arc<Run>,
    at: usize,
    /// The index of the outage that breaks it.
    outage: usize,
    /// When the token expires.
    token: Arc<Mutex<Millis>>,
}

impl SourceCluster {
    pub(super) fn new(random: &mut Random) -> SourceCluster {
        SourceCluster {
            machine: StateMachine::new(),
            is_old: random.chance(250),
            was_frozen: false,
            faulty: None,
            outages: Default::default(),
            token_millis: random.between(3000, 30_000),
            changes: BTreeMap::new(),
            unshown: Vec::new(),
            deadlines: BTreeMap::new(),
            late_alarms: Vec::new(),
        }
    }

    pub(super) fn revision(&self) -> u64 {
        self.machine.view_now().revision().0
    }

    pub(super) fn is_frozen(&self) -> bool {
        !self.machine.alarms().is_empty()
    }

    /// Executes a command with all rights.
    pub(super) fn execute(&mut self, command: Command) -> Result<(), Rejection> {
        let before = self.revision();
        let result = self.machine.apply(&command.by(Some(Caller::Operator))).result.map(drop);
        self.was_frozen |= self.is_frozen();
        if before < self.revision() {
            self.record_revision();
        }
        while self.machine.is_compacting() {
            let _progress = self.machine.compact_step(NonZeroUsize::MAX);
        }
        result
    }

    fn record_revision(&mut self) {
        let (view, revision) = (self.machine.view(), self.revision());
        let filter =
            EventFilter { keys: KeyRange::all(), kind: None, previous: Previous::Unwanted };
        let limits = EventLimits { events_max: 1, bytes_max: 1, changes_max: 1 };
        let events = view.events(Revision(revision), &filter, &limits).expect("it is new").events;
        let versions = Vec::from_iter(events.iter().flat_map(|event| event.version.load()));
        let records = Vec::from_iter(versions.iter().map(Record::of));
        let leases = events.iter().filter_map(|it| it.version.lease()).collect();
        let bytes = records.iter().map(|record| record.message.len()).sum();
        self.changes.insert(revision, Changes { revision, records, leases, bytes });
        self.unshown.push(view);
    }

    fn check_history(&self, from: u64) -> Result<(), CallError> {
        match self.machine.view_now().compacted().filter(|compacted| from < compacted.0) {
            Some(compacted) => Err(CallError::Compacted(compacted.0.cast_signed())),
            None => Ok(()),
        }
    }
}

impl State {
    /// Puts some key at the source. Returns the revision.
    pub(super) fn put_at_source(&mut self) -> Result<u64, CallError> {
        let key = Bytes::from(format!("key-{}", self.random.below(5)));
        let put = Command::Put(Put { key, ..Put::default() });
        self.source.execute(put).map_err(|_| CallError::Frozen)?;
        let revision = self.source.revision();
        let verdict = oracle::check_source_write(self);
        self.judge(verdict);
        self.announce_change();
        Ok(revision)
    }
}

impl Connection {
    pub(super) async fn open(run: Arc<Run>, at: usize) -> Result<Connection, CallError> {
        let outage = {
            let source = &run.state().source;
            source.outages[at].len() - usize::from(source.faulty == Some(at))
        };
        let connection = Connection { run, at, outage, token: Arc::default() };
        connection.travel().await.map(|()| connection)
    }

    /// Makes a client's put.
    pub(super) async fn put(&self, rights: Rights) -> Result<u64, CallError> {
        self.call(rights, |state| {
            let verdict = oracle::check_forwarded_write(state);
            state.judge(verdict);
            state.put_at_source()
        })
        .await?
    }

    fn broken(&self, state: &State) -> Option<Outage> {
        state.source.outages[self.at].get(self.outage).copied()
    }

    /// Carries a request or an answer.
    async fn travel(&self) -> Result<(), CallError> {
        self.run.pause(1, 8).await;
        let broken = self.broken(&self.run.state());
        match broken {
            None => Ok(()),
            Some(Outage::Restart) => Err(closed()),
            Some(Outage::Hang) => std::future::pending().await,
        }
    }

    async fn call<T>(
        &self,
        rights: Rights,
        serve: impl FnOnce(&mut State) -> T,
    ) -> Result<T, CallError> {
        self.travel().await?;
        let answer = {
            let mut state = self.run.state();
            let has_token = rights == Rights::Own && self.run.timers.now() < *lock(&self.token);
            (has_token || !state.source.machine.auth().is_enabled()).then(|| serve(&mut state))
        };
        self.travel().await?;
        answer.ok_or_else(|| CallError::Denied(DENIED.to_owned()))
    }

    async fn ask<T>(&self, serve: impl FnOnce(&mut SourceCluster) -> T) -> Result<T, CallError> {
        self.call(Rights::Own, |state| serve(&mut state.source)).await
    }
}

fn closed() -> CallError {
    CallError::Failed("the connection is closed".to_owned())
}

#[async_trait]
impl Source for Connection {
    fn is_closed(&self) -> bool {
        self.broken(&self.run.state()) == Some(Outage::Restart)
    }

    async fn log_in(&self) -> Result<(), CallError> {
        self.travel().await?;
        let lasts = {
            let source = &self.run.state().source;
            if source.machine.auth().is_enabled() { source.token_millis } else { 0 }
        };
        *lock(&self.token) = self.run.timers.now() + lasts;
        self.travel().await
    }

    async fn status(&self) -> Result<MemberStatus, CallError> {
        let leads = self.at == 0;
        self.ask(|source| MemberStatus {
            revision: source.revision(),
            leads,
            has_leader: true,
            is_learner: false,
        })
        .await
    }

    async fn position(&self, rights: Rights) -> Result<Position, CallError> {
        self.call(rights, |state| Position {
            cluster_id: CLUSTER_ID,
            revision: state.source.revision(),
        })
        .await
    }

    async fn can_read_at(&self, revision: u64) -> Result<bool, CallError> {
        self.ask(|source| source.check_history(revision).is_ok()).await
    }

    async fn snapshot(&self) -> Result<Box<dyn Parts>, CallError> {
        let snapshot = self.ask(|source| source.machine.snapshot()).await?;
        let mut file: Vec<u8> = Vec::new();
        EtcdFile::new(&snapshot, 1, 1)
            .map(Result::unwrap)
            .for_each(|part| file.extend_from_slice(&part));
        file.extend(Sha256::digest(&file));
        Ok(Box::new(File { connection: self.clone(), rest: Some(file.into()) }))
    }

    async fn watch(&self, from: u64) -> Result<Box<dyn Feed>, CallError> {
        self.ask(|source| source.check_history(from)).await??;
        Ok(Box::new(Watch { connection: self.clone(), from }))
    }

    async fn leases(&self) -> Result<Vec<i64>, CallError> {
        self.ask(|source| source.machine.leases().iter().map(|lease| lease.id).collect()).await
    }

    async fn lease_ttl(&self, id: i64) -> Result<Option<i64>, CallError> {
        self.ask(|source| source.machine.lease(id).map(|lease| lease.ttl)).await
    }

    async fn lease_seconds_left(&self, id: i64) -> Result<i64, CallError> {
        let left = |deadline: &Millis| deadline.checked_sub(self.run.timers.now());
        let left = self.ask(|source| source.deadlines.get(&id).and_then(left)).await?;
        Ok(left.map_or(-1, |millis| (millis / 1000).cast_signed()))
    }

    async fn hash(&self, revision: u64) -> Result<Option<Hash>, CallError> {
        let view = self.ask(|source| source.machine.view()).await?;
        let compacted = view.compacted();
        let hashed =
            view.hash_kv_of(Revision(revision), &Other { compacted, ..Other::default() }).ok();
        Ok(hashed.map(|hashed| Hash { hash: hashed.hash, compacted: compacted.map(|one| one.0) }))
    }

    async fn auth_status(&self) -> Result<Option<AuthStatus>, CallError> {
        let (auth, is_old) =
            self.ask(|source| (source.machine.auth().clone(), source.is_old)).await?;
        Ok((!is_old)
            .then(|| AuthStatus { revision: auth.revision(), is_enabled: auth.is_enabled() }))
    }

    /// Users and roles are asked for one after the other, and may change meanwhile.
    async fn listing(&self) -> Result<Listing, CallError> {
        let users = self.ask(|source| source.machine.auth().listing().users).await?;
        Ok(Listing {
            users,
            roles: self.ask(|source| source.machine.auth().listing().roles).await?,
        })
    }

    async fn alarms(&self) -> Result<Vec<u64>, CallError> {
        self.ask(|source| source.machine.alarms().iter().map(|(member, _)| *member).collect()).await
    }

    async fn set_alarm(&self, member: u64, is_raised: bool) -> Result<Option<u64>, CallError> {
        let action = if is_raised { AlarmAction::Activate } else { AlarmAction::Deactivate };
        let command = Command::Alarm { action, member, kind: AlarmKind::Corrupt };
        self.call(Rights::Own, |state| {
            if state.has_faults && state.random.chance(100) {
                state.struck.push(SOURCE_FAULTS[2]);
                state.source.late_alarms.push(command);
                return Err(CallError::Timeout);
            }
            state.source.execute(command).expect("it has all rights");
            Ok((!state.source.is_old).then(|| state.source.revision()))
        })
        .await?
    }
}

struct File {
    connection: Connection,
    rest: Option<Bytes>,
}

#[async_trait]
impl Parts for File {
    async fn next(&mut self) -> Result<Option<Bytes>, CallError> {
        self.connection.run.pause(0, 300).await;
        self.connection.travel().await.map(|()| self.rest.take())
    }
}

struct Watch {
    connection: Connection,
    from: u64,
}

impl Watch {
    fn take(&mut self, state: &State) -> Result<Option<Changes>, CallError> {
        match self.connection.broken(state) {
            Some(Outage::Hang) => return Ok(None),
            Some(Outage::Restart) => return Err(closed()),
            None => state.source.check_history(self.from)?,
        }
        let next =
            state.source.changes.range(self.from..).next().map(|(_, changes)| changes.clone());
        Ok(next.inspect(|changes| self.from = changes.revision + 1))
    }
}

#[async_trait]
impl Feed for Watch {
    async fn next(&mut self) -> Result<Changes, CallError> {
        self.connection.run.clone().until(|state| self.take(state).transpose()).await
    }

    fn ready(&mut self) -> Result<Option<Changes>, CallError> {
        self.take(&self.connection.run.clone().state())
    }
}
