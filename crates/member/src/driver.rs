//! The member's event loop: feeds events to the replica and carries out its output.
//!
//! ```text
//!        ┌──────────────────────── a turn ─────────────────────────┐
//!  Inbox │ take all ─► feed ─► flush ─► publish, send, answer      │ then wait for more,
//!        │                       ▲          │ needs a sync         │ or for the clock
//!        │                       └── sync ◄─┘                      │
//!        └─────────────────────────────────────────────────────────┘
//! ```
//!
//! Events that arrive during a turn form the batch of the next turn. Only one write to the log is
//! in progress at a time, and [`GroupCommit`] says when the next one begins. A separate thread
//! writes, so turns continue during a write: however slow its own disk is, a leader sends
//! heartbeats, serves reads, processes its followers' messages, and commits what a quorum of them
//! has stored.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use raft::{MemberId, RoleKind};
use replica::{Clock, Event, Fault, GroupCommit, Output, Published, Replica};
use settings::Timing;
use tokio::time::{MissedTickBehavior, interval_at};
use tracing::{debug, error, info, warn};

use crate::absence::AbsenceLog;
use crate::clocks::unix_millis;
use crate::consistency::{Consistency, ConsistencyLog};
use crate::counters::Metrics;
use crate::handle::Shared;
use crate::jobs;
use crate::log_writer::LogWriter;
use crate::peer::{Local, Peers};
use crate::random::random;
use crate::recorder::Recorder;
use crate::tick_clock::{self, TickClock};

/// What to do with a member whose data was lost.
pub const LOST_DATA_REMEDY: &str = "start it with its data, or remove it from the cluster, add it \
                                  again, and start it with --initial-cluster-state=existing";

/// Gap between two ticks, in ticks, above which the process counts as paused.
const PAUSE_TICKS: u32 = 4;

/// A write to the log that has lasted this long is logged without waiting for its end.
const HUNG_WRITE: Duration = Duration::from_secs(5);

/// Time without events after which the replica continues its compaction or eviction.
const IDLE_AFTER: Duration = Duration::from_millis(1);

/// Why the driver ended.
#[derive(Debug)]
pub enum Exit {
    /// This member was removed from the cluster.
    Removed,
    /// This member ran before, and its data was lost.
    DataLost,
    /// The disk or the data on it failed, so the member can guarantee nothing more.
    Fault(Fault),
    /// The member was asked to stop.
    Stopped,
}

/// Drives one replica.
pub struct Driver {
    replica: Replica,
    shared: Arc<Shared>,
    local: Arc<Local>,
    peers: Peers,
    metrics: Arc<Metrics>,
    log_writer: LogWriter,
    tick: Duration,
    tick_clock: TickClock,
    events: Vec<Event>,
    /// Refusals for messages that could not be sent. Fed to the replica at the next tick.
    refused: Vec<Event>,
    published: Arc<Published>,
    group_commit: GroupCommit,
    /// The moment from which `group_commit` counts.
    started: Instant,
    /// Start of the current write.
    writing_since: Option<Instant>,
    /// Start of the current compaction, for metrics.
    compacting_since: Option<Instant>,
    /// Whether to campaign for the first election without waiting for the timeout.
    hurry: bool,
    removed: bool,
    is_disowned: bool,
    /// Whether this process is known to be the member, and not a copy.
    is_member: bool,
    absence: AbsenceLog,
    consistency: ConsistencyLog,
    recorder: Recorder,
    /// The memory plan that the replica was last given.
    plan: memory::Plan,
}

impl Driver {
    /// Creates the driver, and starts the thread that writes the log.
    pub fn new(
        replica: Replica,
        shared: Arc<Shared>,
        local: Arc<Local>,
        metrics: Arc<Metrics>,
        timing: Timing,
    ) -> io::Result<Driver> {
        let published = replica.published();
        let mut peers = Peers::new(local.clone());
        peers.follow(&published);
        let me = MemberId(shared.identity.member_id);
        Ok(Driver {
            recorder: Recorder::new(me, shared.record.clone(), &published),
            replica,
            plan: memory::Plan::default(),
            log_writer: LogWriter::start(shared.clone(), metrics.clone())?,
            shared,
            local,
            peers,
            metrics,
            tick: timing.heartbeat,
            tick_clock: TickClock::new(timing.heartbeat, tick_clock::now()),
            hurry: timing.hurry_first_election,
            events: Vec::new(),
            refused: Vec::new(),
            published,
            group_commit: GroupCommit::default(),
            started: Instant::now(),
            writing_since: None,
            compacting_since: None,
            removed: false,
            is_disowned: false,
            is_member: false,
            absence: AbsenceLog::new(),
            consistency: ConsistencyLog::default(),
        })
    }

    /// Runs turns until there is a reason to stop.
    pub async fn run(mut self) -> Exit {
        let exit = self.run_turns().await;
        match &exit {
            Exit::Fault(fault) => error!(fault = fault.with_causes(), "stopping: fatal error"),
            // The second half is etcd's text, which people search for.
            Exit::Removed => warn!(
                "stopping: the member has been permanently removed from the cluster; data-dir \
                 used by this member must be removed. Move it aside, and delete it only after you \
                 have checked that the cluster has its data"
            ),
            Exit::DataLost => error!(
                "stopping: this member has already been bootstrapped, and its original data is \
                 missing: {LOST_DATA_REMEDY}"
            ),
            Exit::Stopped => info!("stopping"),
        }
        if let Exit::Fault(_) = exit {
            self.shared.inbox.stop();
            return exit;
        }
        self.settle().await;
        self.shared.inbox.stop();
        match self.replica.close() {
            Ok(()) => exit,
            Err(fault) => {
                error!(fault = fault.with_causes(), "cannot close the log");
                Exit::Fault(fault)
            }
        }
    }

    async fn run_turns(&mut self) -> Exit {
        let mut clock = interval_at(tokio::time::Instant::now() + self.tick, self.tick);
        clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
        self.watch_memory();
        self.set_clock();
        self.replica.await_profiles();
        // The log may have later members and addresses than the snapshot.
        if let Err(fault) = self.turn() {
            return Exit::Fault(fault);
        }
        self.check_address();
        let shared = self.shared.clone();
        tokio::spawn(async move { shared.address.resolve().await });
        let mut last_tick = Instant::now();
        if self
            .published
            .membership
            .voters()
            .all(|voter| voter == MemberId(self.shared.identity.member_id))
        {
            // This member is the only voter, so it campaigns as soon as the replica lets it.
            self.shared.inbox.push(Event::LeaderGone);
        }
        loop {
            let ticked = tokio::select! {
                () = self.shared.inbox.filled() => false,
                _ = clock.tick() => true,
                () = sleep_until(self.group_commit.until().map(|it| self.started + it)) => false,
                () = tokio::time::sleep(IDLE_AFTER), if self.replica.is_compacting() => false,
            };
            let inspections = self.shared.inbox.take(&mut self.events);
            // After the requests were taken: so a lease that is valid now is valid for them.
            let now = tick_clock::now();
            self.set_clock();
            self.recorder.on_events(&self.events, &self.published, now);
            if self.tick_clock.take_late(now) {
                self.replica.feed(Event::TicksLate);
            }
            if ticked {
                self.tick_clock.on_tick(now);
                self.on_tick(&mut last_tick);
            }
            if let Err(fault) = self.turn() {
                return Exit::Fault(fault);
            }
            for inspection in inspections {
                inspection(&self.replica);
            }
            if self.removed || self.local.is_removed() {
                return Exit::Removed;
            }
            if self.is_disowned {
                return Exit::DataLost;
            }
            if self.shared.inbox.is_stopping() {
                return Exit::Stopped;
            }
        }
    }

    fn set_clock(&mut self) {
        let unix_millis = unix_millis(SystemTime::now()).unsigned_abs();
        let uptime_millis = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.replica.set_clock(Clock { unix_millis, uptime_millis });
    }

    fn on_tick(&mut self, last_tick: &mut Instant) {
        let passed = last_tick.elapsed();
        *last_tick = Instant::now();
        if self.tick * PAUSE_TICKS < passed {
            let millis = passed.as_millis();
            warn!(millis, "tick came late: the process was paused or is overloaded");
            self.replica.feed(Event::Paused);
            self.recorder.on_pause(passed - self.tick);
        }
        if let Some(since) = self.writing_since {
            let waited = since.elapsed();
            self.recorder.on_syncing(waited);
            if waited.saturating_sub(passed) < HUNG_WRITE && HUNG_WRITE <= waited {
                warn!(millis = waited.as_millis(), "a write to the log hangs: check the disk");
            }
        }
        self.check_address();
        self.watch_memory();
        self.replica.feed(Event::Tick);
        if let Some(marks) = self.replica.take_marks() {
            tokio::task::spawn_blocking(|| {
                marks
                    .run()
                    .unwrap_or_else(|error| debug!(%error, "cannot save the progress of peers"));
            });
        }
        self.shared.reached.update(self.peers.connected());
        self.maybe_hurry();
        self.shared.pagination_cache.trim(&self.published.view, self.replica.is_short_of_memory());
        if self.local.take_introduced() {
            // Peers that this member did not know have called: connect to them.
            self.peers.follow(&self.published);
        }
        for event in self.refused.drain(..) {
            self.replica.feed(event);
        }
        let status = self.replica.status();
        self.is_disowned = status.is_disowned;
        if !status.compacting
            && let Some(since) = self.compacting_since.take()
        {
            self.metrics.mvcc.compaction_total.observe(since.elapsed());
            self.metrics.mvcc.compacted_at.set_to_now();
        }
        self.consistency.update(&Consistency::of(&self.published, &status));
        self.shared.publish_status(status);
        self.absence.update(self.shared.absence(), self.is_member);
    }

    /// Divides the memory between the clients and the values, by the size of the process.
    fn watch_memory(&mut self) {
        let plan = self.shared.bulk.plan();
        if std::mem::replace(&mut self.plan, plan) != plan {
            self.replica.follow_plan(&plan);
        }
        let usage = self.shared.bulk.lend(self.replica.memory_usage());
        let needed = usage.committed() + self.shared.bulk.clients().wanted();
        self.replica.note_process_bytes(usage.process, needed);
    }

    /// Finds out whether this process is the member, until that is known.
    fn check_address(&mut self) {
        if !self.is_member {
            self.shared.address.compare(self.shared.identity.member_id, &self.published);
            let facts = self.shared.address.facts();
            self.replica.set_campaigning(facts.may_campaign());
            self.is_member = facts.is_member();
        }
    }

    /// Campaigns before the election timeout if this member has not heard of a leader since it
    /// started and can reach a quorum. It does so at random ticks, so that not all members campaign
    /// at once. If there is a leader, the others do not vote, so this disturbs nothing (thesis
    /// §9.6).
    fn maybe_hurry(&mut self) {
        if !self.hurry || self.published.leader.is_some() {
            self.hurry = false;
            return;
        }
        let me = MemberId(self.shared.identity.member_id);
        let reached = |voter: &MemberId| *voter == me || self.peers.is_connected(*voter);
        let voters: Vec<MemberId> = self.published.membership.voters().collect();
        let is_quorum = voters.len() / 2 < voters.iter().copied().filter(reached).count();
        if voters.contains(&me) && is_quorum && random().is_multiple_of(2) {
            self.replica.feed(Event::LeaderGone);
        }
    }

    fn turn(&mut self) -> Result<(), Fault> {
        for event in self.events.drain(..) {
            if let Event::Written(_) = event
                && let Some(since) = self.writing_since.take()
            {
                let duration = since.elapsed();
                self.group_commit.on_written(duration);
                self.recorder.on_synced(duration);
            }
            self.replica.feed(event);
        }
        loop {
            let began = Instant::now();
            let output = self.replica.flush()?;
            let is_news = output.published.is_some();
            self.perform(output);
            if is_news {
                self.metrics.on_apply(began.elapsed());
            }
            if self.compacting_since.is_some() {
                self.metrics.mvcc.compaction_pause.observe(began.elapsed());
            }
            let unsynced = self.replica.unsynced();
            let queued = self.replica.needs_sync().then_some(unsynced.bytes);
            if !self.group_commit.is_due(queued, began - self.started) {
                return Ok(());
            }
            if let Some(write) = self.replica.begin_sync()? {
                self.writing_since = Some(Instant::now());
                self.log_writer.write(write, unsynced);
                return Ok(());
            }
        }
    }

    /// Waits for the current write, because the log can be closed only after it.
    async fn settle(&mut self) {
        while self.replica.is_writing() {
            self.shared.inbox.filled().await;
            self.shared.inbox.take(&mut self.events);
            for event in self.events.drain(..) {
                if let Event::Written(_) = event {
                    self.replica.feed(event);
                }
            }
        }
    }

    fn perform(&mut self, output: Output) {
        let Output { published, messages, replies, jobs, removed } = output;
        if let Some(published) = &published {
            self.recorder.on_published(&self.published, published);
        }
        if !messages.is_empty() {
            self.recorder.on_outgoing(&messages);
            self.refused.extend(self.peers.send(messages));
        }
        if let Some(published) = published {
            self.publish(published);
        }
        self.recorder.on_replies(replies.iter().map(|(_, reply)| reply));
        self.shared.inbox.answer(replies);
        for job in jobs {
            jobs::start(
                job,
                self.replica.credit().clone(),
                self.shared.clone(),
                self.metrics.clone(),
            );
        }
        self.removed |= removed;
    }

    fn publish(&mut self, published: Arc<Published>) {
        let before = std::mem::replace(&mut self.published, published.clone());
        if !Arc::ptr_eq(&before.members, &published.members)
            || !Arc::ptr_eq(&before.membership, &published.membership)
        {
            self.peers.follow(&published);
        }
        if before.view.compacted() != published.view.compacted() {
            self.compacting_since.get_or_insert_with(Instant::now);
        }
        if (before.role, before.leader) != (published.role, published.leader) {
            if published.leader.is_some() && before.leader != published.leader {
                self.metrics.leader_changes.increment();
            }
            if before.leader.is_some() && published.leader.is_none() {
                self.shared.on_leader_lost();
            }
            self.on_leadership(&before, &published);
        }
        // Other tasks wait for these changes, and then rely on the status.
        if before.leader != published.leader
            || before.follow.stage() != published.follow.stage()
            || before.alarms != published.alarms
            || before.quarantine != published.quarantine
        {
            self.shared.publish_status(self.replica.status());
        }
        self.shared.publish(published);
    }

    fn on_leadership(&self, before: &Published, now: &Published) {
        let term = now.term.0;
        let index = now.applied.index.0;
        match (now.role, now.leader) {
            (RoleKind::Leader, _) => info!(term, index, "became leader"),
            (_, Some(leader)) if before.leader != now.leader => {
                info!(term, index, leader = format!("{:x}", leader.0), "following a leader");
            }
            (_, None) if before.leader.is_some() => info!(term, index, "lost its leader"),
            (_, Some(_) | None) => {}
        }
    }
}

/// Waits until a moment, or for ever if there is none.
async fn sleep_until(moment: Option<Instant>) {
    match moment {
        Some(moment) => tokio::time::sleep_until(moment.into()).await,
        None => std::future::pending().await,
    }
}
