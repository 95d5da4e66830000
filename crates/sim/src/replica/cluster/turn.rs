//! Drives a replica like the server's driver: passes the waiting events to it, flushes, executes
//! the output, syncs, and flushes again, until nothing is left to do.

use std::sync::Arc;
use std::time::Duration;

use mvcc::Segment;
use raft::RoleKind;
use replica::{Event, Fault as ReplicaFault, Finished, Job, Output, Published, UnitWrite};
use store::FollowStage;

use super::Cluster;
use crate::checker::{Verdict, violation};
use crate::replica::clients::lease_of;
use crate::replica::event::SimEvent;
use crate::replica::limits::Limit;
use crate::replica::member::{Running, Standing};
use crate::replica::options::Fault;
use crate::replica::oracle::leases::Leases;
use crate::replica::probe::Probe;
use crate::trace::What;

/// Maximum number of events that wait for a process. Further messages are lost.
const INBOX_MAX: usize = 3000;

impl Cluster {
    /// Gives a process an event, now or as soon as it can handle it.
    pub(super) fn give(&mut self, at: usize, event: Event) -> Verdict {
        let Some(process) = &mut self.members[at].process else { return Ok(()) };
        if process.inbox.len() < INBOX_MAX || !matches!(event, Event::Peer { .. }) {
            process.inbox.push(event);
        }
        self.turn(at)
    }

    pub(super) fn on_tick(&mut self, at: usize, incarnation: u64) -> Verdict {
        if !self.is_current(at, incarnation) {
            return Ok(());
        }
        let tick = self.members[at].clock.next_tick(self.now);
        self.queue.push(self.now + tick, SimEvent::Tick { at, incarnation });
        let accepts = self.members[at].accepts();
        let process = self.members[at].process();
        if !accepts {
            process.missed_ticks = true;
            return Ok(());
        }
        process.inbox.push(Event::Tick);
        let refused = std::mem::take(&mut process.refused);
        process.inbox.extend(refused);
        self.call_peers(at);
        self.turn(at)?;
        self.save_marks(at);
        self.look_at(at)
    }

    /// Checks the status that a member reports.
    fn look_at(&mut self, at: usize) -> Verdict {
        let Some(process) = &self.members[at].process else { return Ok(()) };
        let status = process.replica.status();
        let id = self.members[at].id;
        if status.violations > 0 {
            let text = format!("m{id} has detected {} protocol violations", status.violations);
            return violation("protocol", text);
        }
        let leads = status.core.role == RoleKind::Leader;
        self.probes.hit_if(Probe::CommandRetried, status.retries > 0);
        self.probes.hit_if(Probe::DiskFull, status.disk_full);
        self.probes.hit_if(Probe::LeaderDiskFull, status.disk_full && leads);
        self.probes.hit_if(Probe::LogTrimmed, status.core.base.index.0 > 1);
        self.check_compaction(at, &status)?;
        self.check_comparison(at, &status)?;
        self.check_in_step(at, &status)
    }

    /// Makes a process handle the waiting events.
    pub(super) fn turn(&mut self, at: usize) -> Verdict {
        if !self.members[at].accepts() {
            return Ok(());
        }
        let process = self.members[at].process();
        if std::mem::take(&mut process.missed_ticks) {
            // Only one tick, however many were missed: a paused process does not catch up.
            process.replica.feed(Event::Paused);
            process.replica.feed(Event::Tick);
            let refused = std::mem::take(&mut process.refused);
            process.inbox.extend(refused);
        }
        let (events, is_writing) = (std::mem::take(&mut process.inbox), process.write.is_some());
        let is_beside = is_writing && !events.is_empty();
        self.note_proofs(at, &events);
        let process = self.members[at].process();
        for event in events {
            process.replica.feed(event);
        }
        self.probes.hit_if(Probe::EventsBesideWrite, is_beside);
        self.go_on(at)
    }

    /// Executes the output of the replica, up to the next sync.
    fn go_on(&mut self, at: usize) -> Verdict {
        match self.members[at].process().replica.flush() {
            Ok(output) => {
                self.check_accounts(at)?;
                self.follow_rollback(at)?;
                self.act(at, output)?;
            }
            Err(fault) => return self.on_fault(at, &fault),
        }
        let Some(process) = &mut self.members[at].process else { return Ok(()) };
        let queued = process.replica.needs_sync().then(|| process.replica.unsynced().bytes);
        let was_waiting = process.group_commit.until().is_some();
        if process.group_commit.is_due(queued, Duration::from_micros(self.now)) {
            return self.begin_sync(at);
        }
        if let Some(until) = process.group_commit.until().filter(|_| !was_waiting) {
            let micros = u64::try_from(until.as_nanos().div_ceil(1000)).expect("a run is short");
            self.queue.push(micros, SimEvent::SyncDue { at });
        }
        self.turn_if_due(at)
    }

    /// Begins a sync, which blocks the process or runs in another thread.
    fn begin_sync(&mut self, at: usize) -> Verdict {
        let (mean, beside) = (self.options.disk.sync_mean, self.options.disk.beside);
        let member = &mut self.members[at];
        let drawn = 1 + member.random.exponential(mean);
        let ends = self.now.max(member.stalled_until) + self.sync_time.unwrap_or(drawn);
        let is_beside = member.random.chance(beside);
        let process = member.process();
        process.group_commit.on_written(Duration::from_micros(ends - self.now));
        if is_beside {
            match process.replica.begin_sync() {
                Ok(Some(write)) => process.write = Some(write),
                Ok(None) => return self.go_on(at),
                Err(fault) => return self.on_fault(at, &fault),
            }
        } else {
            process.is_syncing = true;
        }
        self.queue.push(ends, SimEvent::Synced { at, incarnation: self.members[at].incarnation });
        if is_beside { self.turn_if_due(at) } else { Ok(()) }
    }

    /// Makes a process handle the events that arrived while it was busy.
    fn turn_if_due(&mut self, at: usize) -> Verdict {
        let process = self.members[at].process();
        if process.inbox.is_empty() && !process.missed_ticks { Ok(()) } else { self.turn(at) }
    }

    pub(super) fn on_synced(&mut self, at: usize, incarnation: u64) -> Verdict {
        if !self.is_current(at, incarnation) {
            return Ok(());
        }
        let member = &mut self.members[at];
        if self.now < member.stalled_until {
            self.queue.push(member.stalled_until, SimEvent::Synced { at, incarnation });
            return Ok(());
        }
        let process = member.process();
        if process.running == Running::Paused {
            process.is_sync_due = true;
            return Ok(());
        }
        if let Some(write) = process.write.take() {
            return self.on_written(at, write);
        }
        if !process.is_syncing {
            return Ok(());
        }
        let was_full = process.replica.status().disk_full;
        let synced = process.replica.sync();
        let is_full = process.replica.status().disk_full;
        self.probes.hit_if(Probe::DiskFullOver, was_full && !is_full && synced.is_ok());
        if let Err(fault) = synced {
            self.probes.hit_if(Probe::CrashInSync, self.members[at].disk.is_off());
            return self.on_fault(at, &fault);
        }
        let stalled = self.members[at].disk.take_stalled_ticks();
        if stalled > 0 {
            self.strike(Fault::Slow);
            let until = self.now + stalled * self.options.tick;
            self.queue.push(until, SimEvent::Unblocked { at, incarnation });
            return Ok(());
        }
        self.members[at].process().is_syncing = false;
        self.go_on(at)
    }

    /// Executes a write of another thread, and tells the process.
    fn on_written(&mut self, at: usize, write: UnitWrite) -> Verdict {
        let written = write.run();
        let disk = &self.members[at].disk;
        // The process did not wait for the write.
        let _ = disk.take_stalled_ticks();
        if disk.is_off() {
            self.probes.hit(Probe::CrashInSync);
            self.lose_power(at);
            return Ok(());
        }
        self.give(at, Event::Written(written))
    }

    pub(super) fn on_unblocked(&mut self, at: usize, incarnation: u64) -> Verdict {
        if !self.is_current(at, incarnation) {
            return Ok(());
        }
        self.members[at].process().is_syncing = false;
        self.go_on(at)
    }

    // === Effects ===

    /// Executes an output. The process may die between any two effects.
    fn act(&mut self, at: usize, output: Output) -> Verdict {
        let Output { published, messages, replies, jobs, removed } = output;
        if let Some(published) = published {
            self.on_published(at, published)?;
        }
        for outgoing in messages {
            if self.boundary(at) {
                return Ok(());
            }
            self.send(at, outgoing)?;
        }
        for (ticket, reply) in replies {
            if self.boundary(at) {
                return Ok(());
            }
            self.on_reply(at, ticket, reply)?;
        }
        if !self.members[at].is_up() {
            return Ok(());
        }
        for job in jobs {
            self.begin_job(at, job);
        }
        if removed {
            self.probes.hit(Probe::MemberRemovedAnswered);
            self.retire(at);
        }
        Ok(())
    }

    /// Counts an effect. Returns whether the process died before it.
    fn boundary(&mut self, at: usize) -> bool {
        if !self.members[at].is_up() {
            return true;
        }
        match &mut self.members[at].doom {
            None => false,
            Some(0) => {
                self.probes.hit(Probe::CrashAtEffect);
                self.die(at);
                true
            }
            Some(left) => {
                *left -= 1;
                false
            }
        }
    }

    pub(super) fn on_published(&mut self, at: usize, published: Arc<Published>) -> Verdict {
        let id = self.members[at].id;
        let process = self.members[at].process.as_mut().expect("it publishes");
        let before = std::mem::replace(&mut process.published, published.clone());
        let digest = process.replica.digest();
        let shown = std::mem::replace(&mut process.shown, published.view.revision().0);
        if self.may_fork(at) {
            return Ok(());
        }
        self.ledger.publishes(id, &before, &published)?;
        self.witnesses.voters.extend(published.membership.voters());
        self.witnesses.note_bypassed(id, &before, &published);
        self.trace_published(id, &before, &published);
        if self.is_astray(at) {
            return self.see_odd_member(at, &before, &published);
        }
        self.ledger.reached(id, digest)?;
        if let FollowStage::Promoted(revision) = published.follow.stage() {
            self.history.forks_at(revision.0)?;
        }
        let may_add = !self.is_copy(&published);
        let news = self.history.shows(id, &published.view, shown, may_add)?;
        self.check_segments(at, &before, &published)?;
        let first = self.shown.last_key_value().map_or(2, |(last, _)| last + 1);
        self.shown.extend((first..=published.view.revision().0).map(|it| (it, self.now)));
        for (_, change) in news {
            if change.value.is_none()
                && let Some(lease) = lease_of(&change.key)
            {
                self.probes.hit(Probe::LeaseRanOut);
                Leases::gone(&mut self.leases, lease, self.now)?;
            }
        }
        self.see_published(&before, &published);
        self.show_to_follower(at)
    }

    fn trace_published(&mut self, id: u64, before: &Published, published: &Published) {
        let is_news = (before.role, before.term, before.leader)
            != (published.role, published.term, published.leader);
        if is_news {
            let (role, term, leader) = (published.role, published.term, published.leader);
            self.event(|_| What::role(raft::MemberId(id), role, term, leader));
        }
        if before.membership != published.membership {
            let membership = published.membership.to_string();
            self.event(|_| What::Membership { member: id, membership });
        }
    }

    /// Checks that segments are damaged only by faults, so that the oracles may excuse lost values.
    pub(super) fn check_segments(
        &mut self,
        at: usize,
        before: &Published,
        now: &Published,
    ) -> Verdict {
        let (old, new) = (before.view.segments(), now.view.segments());
        let is_gone = |old: &Arc<Segment>| !new.iter().any(|new| Arc::ptr_eq(old, new));
        self.probes.hit_if(
            Probe::SegmentCleaned,
            before.applied == now.applied && old.iter().any(is_gone),
        );
        let Some(finding) = new.iter().find_map(|segment| segment.finding()) else { return Ok(()) };
        self.probes.hit(Probe::SegmentDamaged);
        let member = &self.members[at];
        if member.may_lose() {
            return Ok(());
        }
        violation("fault", format!("m{} has a damaged segment: {finding:?}", member.id))
    }

    fn see_published(&mut self, before: &Published, now: &Published) {
        let became_leader = now.role == RoleKind::Leader && before.role != RoleKind::Leader;
        let has_alarm = |published: &Published| !published.alarms.is_empty();
        self.probes.hit_if(Probe::LeaderElected, became_leader);
        self.probes.hit_if(Probe::LaterTermElected, became_leader && now.term.0 > 2);
        self.probes.hit_if(Probe::SpaceAlarmRaised, has_alarm(now) && !has_alarm(before));
        self.probes.hit_if(Probe::SpaceAlarmLowered, !has_alarm(now) && has_alarm(before));
        self.probes.hit_if(Probe::Compacted, before.view.compacted() < now.view.compacted());
        self.probes
            .hit_if(Probe::AuthenticationOn, now.auth.is_enabled() && !before.auth.is_enabled());
        let (old, new) = (before.follow.stage(), now.follow.stage());
        let is_loaded = *old == FollowStage::Copying && *new == FollowStage::Following;
        let is_promoted = |stage: &FollowStage| matches!(stage, FollowStage::Promoted(_));
        self.probes.hit_if(Probe::CopyLoaded, is_loaded);
        self.probes.hit_if(Probe::Promoted, is_promoted(new) && !is_promoted(old));
        let (old, new) = (&before.membership, &now.membership);
        self.probes.hit_if(Probe::LearnerAdded, old.learners().len() < new.learners().len());
        let is_promoted = new.incoming().iter().any(|id| old.learners().contains(id));
        self.probes.hit_if(Probe::LearnerPromoted, is_promoted);
        self.probes.hit_if(Probe::MemberRemoved, before.removed.len() < now.removed.len());
    }

    // === Background jobs ===

    fn begin_job(&mut self, at: usize, job: Job) {
        let mean = self.options.disk.job_mean;
        let member = &mut self.members[at];
        let ends = self.now.max(member.stalled_until) + 1 + member.random.exponential(mean);
        let number = self.next_transfer;
        self.next_transfer += 1;
        member.process().jobs.insert(number, job);
        self.queue.push(ends, SimEvent::Job { at, incarnation: member.incarnation, job: number });
    }

    pub(super) fn on_job(&mut self, at: usize, incarnation: u64, number: u64) -> Verdict {
        if !self.is_current(at, incarnation) {
            return Ok(());
        }
        let process = self.members[at].process();
        let Some(job) = process.jobs.remove(&number) else { return Ok(()) };
        // The job spends credit, but its pauses are not simulated: its duration is random.
        let finished = job.run_resting(&|| _ = process.replica.credit().pay_part());
        let _ = self.members[at].disk.take_stalled_ticks();
        if self.members[at].disk.is_off() {
            self.probes.hit(Probe::CrashInJob);
            self.lose_power(at);
            return Ok(());
        }
        if let Finished::Snapshot(outcome) = &finished {
            let is_made = outcome.bytes().is_some();
            self.probes.hit_if(Probe::SnapshotMade, is_made);
            self.probes.hit_if(Probe::SnapshotFull, !is_made);
        }
        self.give(at, Event::Finished(finished))
    }

    // === Errors of the replica ===

    /// Handles a replica that has stopped. This is a violation, unless the power is off or disk
    /// calls failed.
    pub(super) fn on_fault(&mut self, at: usize, fault: &ReplicaFault) -> Verdict {
        let member = &self.members[at];
        if member.disk.is_off() {
            self.lose_power(at);
            return Ok(());
        }
        let (id, has_errors) = (member.id, member.has_errors);
        let lacks_value =
            matches!(fault, ReplicaFault::Unreadable(_) | ReplicaFault::Unrepaired { .. });
        if self.limits.excuses(Limit::DamagedMemberRuns, member.is_rotten && lacks_value) {
            // Nobody could send the value in time.
            self.note(|_| format!("m{id} is damaged: {}", chain(fault)));
            self.give_up(at);
            return Ok(());
        }
        let is_ahead = self.is_astray(at) && matches!(fault, ReplicaFault::Entry { .. });
        if self.limits.excuses(Limit::DamagedMemberRuns, is_ahead) {
            // It has more revisions than the leader's snapshot.
            self.give_up(at);
            return Ok(());
        }
        if !has_errors {
            return violation("fault", format!("m{id} stops: {}", chain(fault)));
        }
        self.probes.hit(Probe::DiskErrorStopped);
        self.note(|_| format!("m{id} stops: {}", chain(fault)));
        self.die(at);
        Ok(())
    }

    /// Handles a replica that does not start.
    pub(super) fn on_failed_start(
        &mut self,
        at: usize,
        fault: &ReplicaFault,
        may_be_damaged: bool,
    ) -> Verdict {
        let member = &mut self.members[at];
        let id = member.id;
        let is_damage = matches!(
            fault,
            ReplicaFault::DamagedSnapshot(_)
                | ReplicaFault::Incomplete { .. }
                | ReplicaFault::Wal(wal::WalError::Corruption(_))
        );
        if is_damage && may_be_damaged {
            member.standing = Standing::Broken;
            self.probes.hit(Probe::DamageFound);
            self.note(|_| format!("m{id} is damaged: {}", chain(fault)));
            return Ok(());
        }
        if fault.is_full() || member.has_errors && !is_damage {
            self.note(|_| format!("m{id} cannot start now: {}", chain(fault)));
            self.restart_later(at);
            return Ok(());
        }
        violation("fault", format!("m{id} does not start: {}", chain(fault)))
    }
}

/// Returns the text of an error, followed by those of its causes.
pub(super) fn chain(fault: &ReplicaFault) -> String {
    let mut text = fault.to_string();
    let mut source = std::error::Error::source(fault);
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text
}
