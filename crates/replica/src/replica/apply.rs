//! Executes committed entries.
//!
//! The thread that runs the replica also receives heartbeats, so a flush executes only commands
//! that together read and write at most [`Options::executed_keys_max`] keys. The next command is
//! executed by a [`Job`], which takes the state machine with it. So is one that needs a cold value.
//! Until the job has ended, later entries wait in the backlog, and reads, snapshots and published
//! state show the state before the command.
//!
//! [`Options::executed_keys_max`]: crate::Options::executed_keys_max

use std::collections::VecDeque;
use std::mem;

use mvcc::{PREFETCHED, prefetch_bytes};
use raft::{Entry, Index, Input, MembershipChange, Payload, Snapshot};
use store::{Execution, LeaseChange, StateMachine};

use super::Replica;
use super::background::Load;
use super::change::decode_context;
use crate::fault::Fault;
use crate::job::{ExecutionJob, ExecutionOutcome, Job};
use crate::lease::LeaseClock;

/// How long a command waits for the repair of a value before it is tried again, in ticks.
const BLOCKED_TICKS: u64 = 10;
/// The member stops after this many attempts: nobody may have the value any more.
const ATTEMPTS_MAX: u32 = 10;

/// Committed entries that are not executed yet.
#[derive(Debug)]
pub(super) struct Backlog {
    /// The command that a job is executing.
    executing: Option<Executing>,
    /// The entries after it.
    entries: VecDeque<Entry>,
    /// The size of all that is not applied, in bytes.
    bytes: usize,
    /// The number of keys that the commands of this flush may still read and write.
    keys_left: usize,
    /// The tick until which the first entry waits for a lost value, or for a checkpoint.
    blocked_until: Option<u64>,
    /// How often it has been tried.
    attempts: u32,
}

#[derive(Debug)]
struct Executing {
    entry: Entry,
    /// The tick at which the job began.
    since: u64,
}

impl Backlog {
    pub(super) fn new(keys_max: usize) -> Backlog {
        Backlog {
            executing: None,
            entries: VecDeque::new(),
            bytes: 0,
            keys_left: keys_max,
            blocked_until: None,
            attempts: 0,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn is_executing(&self) -> bool {
        self.executing.is_some()
    }

    /// Returns whether a command is blocked, or a job has been executing it for more than a tick.
    pub(super) fn is_slow(&self, now: u64) -> bool {
        self.blocked_until.is_some()
            || self.executing.as_ref().is_some_and(|executing| executing.since + 1 < now)
    }
}

impl Replica {
    /// Queues committed entries, and executes those that may be executed now.
    pub(super) fn apply_all(&mut self, entries: Vec<Entry>) -> Result<(), Fault> {
        if entries.is_empty() {
            return Ok(());
        }
        self.backlog.bytes += entries.iter().map(Entry::size).sum::<usize>();
        self.backlog.entries.extend(entries);
        self.work_off()
    }

    /// Resets the number of keys that a flush may read and write.
    pub(super) fn renew_backlog(&mut self) {
        self.backlog.keys_left = self.options.executed_keys_max;
    }

    /// Executes entries in order until one needs a job, and replies to the clients of this member
    /// that wait for them.
    fn work_off(&mut self) -> Result<(), Fault> {
        let (before, mut prefetched) = (self.applied, 0);
        while !self.backlog.is_executing() && self.backlog.blocked_until.is_none() {
            if !self.backlog.entries.is_empty() && self.must_save_first() {
                self.backlog.blocked_until = Some(self.now + 1);
                break;
            }
            if prefetched == 0 {
                prefetched = self.prefetch();
            }
            let Some(entry) = self.backlog.entries.pop_front() else { break };
            prefetched -= 1;
            if let Some(Entry { payload: Payload::Command(next), .. }) =
                self.backlog.entries.front()
            {
                prefetch_bytes(next);
            }
            self.apply(entry)?;
        }
        if before != self.applied {
            self.core.feed(Input::Applied(self.applied.index));
            self.follow_leases(self.applied.index);
        }
        Ok(())
    }

    /// Loads the keys of the next entries into the processor's cache. Returns how many entries.
    fn prefetch(&self) -> usize {
        let entries = self.backlog.entries.iter().take(PREFETCHED);
        let len = entries.len();
        if len > 1 {
            self.state_machine.prefetch(entries.filter_map(|entry| match &entry.payload {
                Payload::Command(command) => Some(command),
                Payload::Noop | Payload::Membership(_) => None,
            }));
        }
        len
    }

    fn apply(&mut self, entry: Entry) -> Result<(), Fault> {
        let (id, before) = (entry.id(), self.applied);
        assert!(id.index == before.index.next(), "entry {id} is executed after {before}");
        assert!(before.term <= id.term, "entry {id} is executed after {before}");
        if before.term < id.term {
            // Called before the entry is executed: its own command was sent in its term, and is not
            // lost.
            self.proposals.on_term_applied(id.term);
            self.with_integrity(|it, cx| it.on_new_term(cx, id));
        }
        let wrong = |found: String| Fault::Entry { at: id, found };
        match &entry.payload {
            Payload::Noop => {}
            Payload::Command(command) => {
                let execution =
                    self.state_machine.apply_within(command, &mut self.backlog.keys_left);
                match execution.map_err(|error| wrong(error.to_string()))? {
                    Execution::Done(command, applied) => self.on_executed(command, applied, id),
                    Execution::TooLarge(mut command) => {
                        self.limit_response(&mut command);
                        let job = ExecutionJob { at: id, member: self.id.0, command };
                        self.out.jobs.push(Job::Execution(job));
                        self.backlog.executing = Some(Executing { entry, since: self.now });
                        return Ok(());
                    }
                }
            }
            Payload::Membership(change) => self.apply_membership(change).map_err(wrong)?,
        }
        self.on_applied(&entry);
        Ok(())
    }

    fn on_applied(&mut self, entry: &Entry) {
        self.applied = entry.id();
        self.backlog.bytes -= entry.size();
        self.storage.on_applied(entry);
        if let Some(changes) = &mut self.user_changes {
            changes.on_applied(entry.index, &self.state_machine);
        }
        self.transfers.applied_bytes += entry.size() as u64;
        self.with_integrity(|it, cx| it.take_check(cx, entry));
    }

    /// Tries a command again that has waited.
    pub(super) fn retry_blocked(&mut self) -> Result<(), Fault> {
        if self.backlog.blocked_until.take_if(|until| *until <= self.now).is_none() {
            return Ok(());
        }
        if let Some(lead) = &mut self.lead {
            // Renewals had to wait for the command.
            lead.clock.hold(self.now, self.core.patience_ticks());
        }
        self.work_off()?;
        self.answer_ready();
        Ok(())
    }

    /// Takes over the state machine from a job that has executed a command, and continues with the
    /// next entry.
    pub(super) fn on_execution(&mut self, outcome: ExecutionOutcome) -> Result<(), Fault> {
        let ExecutionOutcome { at, state_machine, answer } = outcome;
        let is_slow = self.backlog.is_slow(self.now);
        let executing = self.backlog.executing.take_if(|executing| executing.entry.id() == at);
        let Some(Executing { entry, .. }) = executing else {
            // A snapshot from the leader has replaced the state that the job started with.
            self.discard(*state_machine);
            return Ok(());
        };
        if is_slow && let Some(lead) = &mut self.lead {
            // Renewals had to wait for the command.
            lead.clock.hold(self.now, self.core.patience_ticks());
        }
        let before = mem::replace(&mut self.state_machine, *state_machine);
        self.discard(before);
        self.backlog.attempts = if answer.is_ok() { 0 } else { self.backlog.attempts + 1 };
        if (1..ATTEMPTS_MAX).contains(&self.backlog.attempts) {
            self.backlog.entries.push_front(entry);
            self.backlog.blocked_until = Some(self.now + BLOCKED_TICKS);
            return Ok(());
        }
        if let Some((command, applied)) = answer.map_err(|lost| self.unrepaired(at, lost))? {
            applied.unreadable().map_or(Ok(()), Err)?;
            self.on_executed(command, applied, at);
        }
        self.on_applied(&entry);
        self.core.feed(Input::Applied(at.index));
        self.follow_leases(at.index);
        // The next command may take the store away again.
        self.start_checkpoint();
        self.on_snapshot_requests(Vec::new());
        self.manage_memory(Load::Idle.steps());
        self.work_off()?;
        self.answer_ready();
        Ok(())
    }

    /// Frees the memory of a state machine on another thread, because that takes long with many
    /// keys.
    fn discard(&mut self, state_machine: StateMachine) {
        self.out.jobs.push(Job::Discard(Box::new(state_machine)));
    }

    fn apply_membership(&mut self, change: &MembershipChange) -> Result<(), String> {
        let MembershipChange { membership, context } = change;
        self.applied_membership.clone_from(membership);
        // The entry that leaves a joint configuration has no context.
        let mut author = None;
        if !context.is_empty() {
            let (id, context) = decode_context(context)?;
            self.state_machine.apply_membership(&context);
            author = Some(id);
        }
        self.on_changed(author, membership);
        Ok(())
    }

    /// Updates the clock with the leases that were granted and revoked.
    fn follow_leases(&mut self, applied: Index) {
        let changes = self.state_machine.take_lease_changes();
        let Some(lead) = &mut self.lead else { return };
        for change in changes {
            match change {
                LeaseChange::Granted { id, ttl } => lead.clock.start(self.now, id, ttl),
                LeaseChange::Revoked { id } => lead.clock.stop(id),
                LeaseChange::Restarted => {
                    let (tick_millis, leases) =
                        (self.options.tick_millis, self.state_machine.leases());
                    lead.clock = LeaseClock::begin(self.now, tick_millis, leases);
                }
            }
        }
        lead.clock.on_applied(self.now, applied);
        lead.growth.on_applied(applied);
    }

    /// Replaces the state by a snapshot from the leader.
    pub(super) fn install(&mut self, snapshot: &Snapshot) -> Result<(), Fault> {
        let received = self.transfers.take_incoming(&snapshot.data);
        let received = received.expect("the core only installs snapshots that have arrived");
        let meta = &snapshot.meta;
        assert!(received.meta == *meta, "snapshot {} arrived as {}", received.meta.id, meta.id);
        let (before, revision) = (self.applied, received.state_machine.view_now().revision());
        assert!(before.index < meta.id.index, "a snapshot at {} after {before}", meta.id);
        if revision < self.state_machine.view_now().revision() {
            // Clients have seen these revisions, which must not come again with other contents.
            let found = format!("the leader's snapshot has the older revision {revision:?}");
            return Err(Fault::Entry { at: meta.id, found });
        }
        let (storage, mut cx) = self.storage();
        storage.install(&mut cx, received)?;
        // The snapshot includes all entries before it.
        self.backlog = Backlog::new(self.backlog.keys_left);
        self.applied = meta.id;
        self.applied_membership.clone_from(&meta.membership);
        self.integrity.on_installed(meta.id.index);
        self.proposals.on_skipped(meta.id.term);
        // If a change of a client here was skipped, its result is unknown. Clients whose change is
        // already committed can still learn that the joint configuration was left.
        self.on_changed(None, &meta.membership);
        Ok(())
    }
}
