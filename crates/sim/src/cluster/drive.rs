//! How a process drives its core: when it handles inputs, and how it executes effects.

use raft::{Input, Message, Persist, Snapshot};

use super::Cluster;
use crate::checker::{Learnt, Step, Verdict, violation};
use crate::disk::Write;
use crate::event::SimEvent;
use crate::member::Inbound;
use crate::options::DiskMode;
use crate::probe::sometimes;

/// Maximum number of turns until a core must have nothing more to do.
const TURNS_MAX: usize = 10_000;
/// Maximum number of inputs that wait for a process. Further messages are lost.
const INBOX_MAX: usize = 2000;

impl Cluster {
    /// Returns whether a process can handle inputs now.
    pub(super) fn accepts(&self, at: usize) -> bool {
        let member = &self.members[at];
        let waits = match self.options.disk.mode {
            DiskMode::Asynchronous => false,
            DiskMode::Synchronous => member.disk.is_busy(),
        };
        member.is_running() && !waits
    }

    /// Passes an input to a core, or keeps it until the process can handle it.
    pub(super) fn feed(&mut self, at: usize, input: Input) {
        let accepts = self.accepts(at);
        let process = self.members[at].process();
        if accepts && process.inbox.is_empty() {
            process.feed(input);
        } else if process.inbox.len() < INBOX_MAX || !matches!(input, Input::Message(_)) {
            process.inbox.push_back(Inbound::Input(input));
        }
    }

    /// Handles the inputs that arrived while the process could not.
    pub(super) fn catch_up(&mut self, at: usize) -> Verdict {
        while self.accepts(at) {
            let together = if self.members[at].random.chance(500) { usize::MAX } else { 1 };
            let process = self.members[at].process();
            if std::mem::take(&mut process.missed_ticks) {
                // Only one tick, however many were missed: a paused process does not catch up.
                process.feed(Input::Paused);
                process.feed(Input::Tick);
            } else if let Some(Inbound::Operation(operation)) = process.inbox.front() {
                let operation = *operation;
                process.inbox.pop_front();
                self.operate(at, operation)?;
                continue;
            } else if process.inbox.is_empty() {
                return Ok(());
            }
            for _ in 0..together {
                let process = self.members[at].process();
                match process.inbox.pop_front() {
                    Some(Inbound::Input(input)) => process.feed(input),
                    Some(operation @ Inbound::Operation(_)) => {
                        process.inbox.push_front(operation);
                        break;
                    }
                    None => break,
                }
            }
            self.settle(at)?;
            if !self.members[at].is_up() {
                return Ok(());
            }
        }
        Ok(())
    }

    pub(super) fn on_tick(&mut self, at: usize, incarnation: u64) -> Verdict {
        let member = &mut self.members[at];
        if member.incarnation != incarnation || !member.is_up() {
            return Ok(());
        }
        let tick = member.clock.next_tick(self.now);
        self.queue.push(self.now + tick, SimEvent::Tick { member: at, incarnation });
        if !self.accepts(at) {
            self.members[at].process().missed_ticks = true;
            return Ok(());
        }
        self.input(at, Input::Tick)
    }

    /// Executes all effects of a member, and everything that follows from them there.
    pub(super) fn settle(&mut self, at: usize) -> Verdict {
        for _ in 0..TURNS_MAX {
            if !self.accepts(at) {
                return Ok(());
            }
            let member = &mut self.members[at];
            let process = member.process();
            let effects = process.core.flush();
            let quiet = effects.is_empty();
            let changed = (process.core.role(), process.core.term())
                != (process.seen.role, process.seen.term);
            if !quiet || changed || std::mem::take(&mut process.touched) {
                self.observe(at, &effects)?;
            }
            if quiet {
                return Ok(());
            }
            self.execute(at, effects)?;
        }
        violation("liveness", format!("{} never stops producing effects", self.members[at].id))
    }

    /// Runs the oracles on a step.
    fn observe(&mut self, at: usize, effects: &raft::Effects) -> Verdict {
        let process = self.members[at].process.as_mut().expect("the process has just taken a step");
        let now = process.core.status();
        let before = std::mem::replace(&mut process.seen, now.clone());
        let members = &self.members;
        let disks = |id: raft::MemberId| members.get(super::index_of(id.0)).map(|m| &m.disk);
        let step = Step { before: &before, now: &now, effects, disks: &disks };
        let result = self.oracles.stepped(&step);
        self.draw(at, Some(&before), &now);
        let learnt: Learnt = result?;
        self.see(at, &before, &now, effects, &learnt);
        Ok(())
    }

    // === The disk ===

    /// Queues a write, and the messages that wait for it.
    pub(super) fn write(
        &mut self,
        at: usize,
        persist: Option<Persist>,
        messages: Vec<Message>,
    ) -> Verdict {
        let disk = &mut self.members[at].disk;
        match persist {
            Some(persist) => disk.write(persist, messages),
            None => {
                let free = disk.wait(messages);
                self.send_all(at, free)?;
            }
        }
        self.begin_sync(at);
        Ok(())
    }

    fn begin_sync(&mut self, at: usize) {
        let options = &self.options.disk;
        let member = &mut self.members[at];
        if member.disk.is_syncing() || !member.disk.begin_sync(options.sync_writes_max) {
            return;
        }
        let latency = 1 + member.random.exponential(options.latency_mean);
        let begins = self.now.max(member.disk.stalled_until);
        let synced = SimEvent::Synced { member: at, incarnation: member.incarnation };
        self.queue.push(begins + latency, synced);
    }

    pub(super) fn on_synced(&mut self, at: usize, incarnation: u64) -> Verdict {
        let now = self.now;
        let member = &mut self.members[at];
        if member.incarnation != incarnation || !member.is_up() {
            return Ok(());
        }
        if !member.is_running() {
            member.process().postponed.push(SimEvent::Synced { member: at, incarnation });
            return Ok(());
        }
        if member.disk.stalled_until > now {
            let until = member.disk.stalled_until;
            self.queue.push(until, SimEvent::Synced { member: at, incarnation });
            return Ok(());
        }
        let count = member.disk.end_sync();
        for position in 1..=count {
            if self.boundary(at) {
                return Ok(());
            }
            let Some(write) = self.members[at].disk.finish() else { break };
            self.finish_write(at, write, count - position)?;
            if !self.members[at].is_up() {
                return Ok(());
            }
        }
        self.members[at].disk.maybe_trim();
        self.begin_sync(at);
        self.settle(at)?;
        if self.members[at].is_up() { self.catch_up(at) } else { Ok(()) }
    }

    /// Acknowledges a durable write, and sends the messages that waited for it. `others` is the
    /// number of further writes in the same sync.
    fn finish_write(&mut self, at: usize, write: Write, others: usize) -> Verdict {
        let member = &mut self.members[at];
        self.oracles.durable(member.id, &member.disk)?;
        let skipped = others > 0 && member.random.chance(self.options.disk.coalesced);
        let term = member.process().core.term();
        sometimes!(
            self.probes,
            AckSkipped if skipped,
            AckOfEarlierTerm if write.persist.ack.written_in < term,
        );
        if !skipped {
            // Does not use the inbox, because inputs there may wait for this write.
            member.process().feed(Input::Durable(write.persist.ack));
        }
        self.send_all(at, write.messages)
    }

    /// Sends messages one after the other. The process may die between two of them.
    pub(super) fn send_all(&mut self, at: usize, messages: Vec<Message>) -> Verdict {
        for message in messages {
            if self.boundary(at) {
                return Ok(());
            }
            self.send(at, message)?;
        }
        Ok(())
    }

    /// Counts an effect. Returns whether the process died before it.
    pub(super) fn boundary(&mut self, at: usize) -> bool {
        match &mut self.members[at].doom {
            None => false,
            Some(0) => {
                self.probes.hit(crate::probe::Probe::CrashAtEffect);
                self.crash_for_a_while(at);
                true
            }
            Some(left) => {
                *left -= 1;
                false
            }
        }
    }

    /// Handles a member's own snapshot that has become durable.
    pub(super) fn on_snapshot_made(
        &mut self,
        at: usize,
        incarnation: u64,
        snapshot: Snapshot,
    ) -> Verdict {
        let member = &mut self.members[at];
        if member.incarnation != incarnation || !member.is_up() {
            return Ok(());
        }
        if !member.is_running() {
            let made = SimEvent::SnapshotMade { member: at, incarnation, snapshot };
            member.process().postponed.push(made);
            return Ok(());
        }
        member.process().imaging = false;
        member.disk.store_snapshot(&snapshot);
        self.probes.hit(crate::probe::Probe::SnapshotMade);
        self.input(at, Input::Snapshotted(snapshot.meta.id.index))
    }
}
