//! One turn: gives events to the core, and carries out its effects.

use raft::{Body, DropReason, Dropped, Effects, Input, MemberId, Message};
use wal::Written;

use super::Replica;
use super::background::Load;
use crate::clients::Waiting;
use crate::event::Ticket;
use crate::fault::Fault;
use crate::integrity::Integrity;
use crate::journal::Synced;
use crate::message::{MembershipRefusal, PeerMessage};
use crate::output::{Reply, TransferRefusal, Unavailable};

/// How many more rows and keys eviction looks at for each entry that the turn has executed.
const STEPS_PER_ENTRY: usize = 4;

/// Whether the replica has stopped, and whether there is work to do.
#[derive(Debug, Default)]
pub(super) struct RunState {
    is_stopped: bool,
    is_dirty: bool,
    /// A fault from a function that could not return it.
    fault: Option<Fault>,
}

impl RunState {
    /// Records that there is work to do.
    pub(super) fn mark_dirty(&mut self) {
        self.is_dirty = true;
    }

    /// Returns whether there has been work to do since the last call.
    pub(super) fn take_dirty(&mut self) -> Result<bool, Fault> {
        self.check()?;
        Ok(std::mem::take(&mut self.is_dirty))
    }

    pub(super) fn check(&self) -> Result<(), Fault> {
        if self.is_stopped { Err(Fault::Stopped) } else { Ok(()) }
    }

    /// Stops for good because of a fault, and returns the fault.
    pub(super) fn stop(&mut self, fault: Fault) -> Fault {
        self.is_stopped = true;
        fault
    }

    /// Keeps a fault, which the next flush returns.
    pub(super) fn record_fault(&mut self, fault: Fault) {
        self.fault.get_or_insert(fault);
    }

    fn take_fault(&mut self) -> Result<(), Fault> {
        self.fault.take().map_or(Ok(()), Err)
    }
}

impl Replica {
    /// Does everything that is due, and a part of compaction and eviction.
    pub(super) fn turn(&mut self, load: Load) -> Result<(), Fault> {
        self.run_state.take_fault()?;
        let before = self.applied.index;
        loop {
            self.follow_role();
            self.send_due();
            self.ask_due();
            self.try_changes();
            let effects = self.core.flush();
            self.follow_role();
            if effects.is_empty() && !self.with_integrity(Integrity::end_turn) {
                break;
            }
            self.carry_out(effects)?;
            self.campaign_after_refusal();
        }
        self.discard_incoming()?;
        self.answer_forwarded_lease_requests();
        self.follow_transfers();
        let (storage, mut cx) = self.storage();
        storage.measure_space(&mut cx)?;
        self.report_space();
        self.watch_space();
        let executed = usize::try_from(self.applied.index.0 - before.0).unwrap_or(0);
        self.compact(load);
        self.start_jobs();
        self.manage_memory(load.steps().saturating_add(executed.saturating_mul(STEPS_PER_ENTRY)));
        self.renew_backlog();
        self.run_state.take_fault()?;
        self.publish();
        Ok(())
    }

    /// Carries out the effects of the core. Data to persist is only queued here.
    fn carry_out(&mut self, effects: Effects) -> Result<(), Fault> {
        self.with_integrity(|it, cx| it.follow_log(cx, effects.persist.as_ref()));
        for dropped in effects.dropped {
            self.on_dropped(dropped);
        }
        self.succession.note_refusals(&effects.send_now, self.now);
        self.send_all(effects.send_now);
        match effects.persist {
            Some(persist) => {
                if let Some(snapshot) = &persist.snapshot {
                    self.install(snapshot)?;
                }
                self.journal.write(&persist, effects.send_when_durable)?;
            }
            None => {
                let at_once = self.journal.send_after_sync(effects.send_when_durable);
                self.send_all(at_once);
            }
        }
        self.apply_all(effects.apply)?;
        self.on_read_outcomes(effects.reads);
        self.on_snapshot_requests(effects.snapshot_requests);
        if let Some(base) = effects.trim {
            let (storage, mut cx) = self.storage();
            storage.trim_to(&mut cx, base.index)?;
        }
        Ok(())
    }

    /// Releases the effects that waited for this sync.
    pub(super) fn on_synced(&mut self, synced: Synced) -> Result<(), Fault> {
        if let Some(ack) = synced.ack {
            self.core.feed(Input::Durable(ack));
        }
        self.send_all(synced.messages);
        if let Some(meta) = synced.marked {
            let (storage, mut cx) = self.storage();
            storage.on_marked(&mut cx, meta.id.index)?;
        }
        Ok(())
    }

    /// Handles the end of a write, and releases the effects that waited for it.
    pub(super) fn end_write(&mut self, written: Written) -> Result<(), Fault> {
        let synced = self.journal.end_write(written)?;
        self.on_synced(synced)
    }

    // === Time ===

    pub(super) fn on_tick(&mut self) {
        self.now += 1;
        self.with_integrity(Integrity::on_tick);
        self.refused_by = None;
        self.busy_leader = None;
        self.journal.on_tick();
        self.renew_credit();
        self.reads.on_tick();
        if let Err(fault) = self.earlier_promises.on_tick(self.now) {
            self.run_state.record_fault(fault);
        }
        self.watch_transfers();
        self.release_entries();
        self.core.feed(Input::Tick);
        let has_successor = || self.core.membership().voters().any(|voter| voter != self.id);
        if self.journal.is_full() && self.core.is_disk_stalled() && has_successor() {
            // A leader must be able to log its clients' commands. The only voter stays, because
            // reads and logins need a leader.
            self.core.resign();
        }
        self.follow_role();
        self.maybe_campaign();
        self.with_integrity(Integrity::campaign_alone);
        self.give_up_until(self.now);
        let (leader, term) = (self.core.leader(), self.core.term());
        self.lease_requests.follow(leader, term, self.now);
        self.expire_leases();
        if let Some(lead) = &mut self.lead {
            lead.stalls.on_tick(&self.core.status(), self.options.tick_millis.into());
        }
        self.promote_ready();
        self.with_integrity(Integrity::send_reports);
        // The rest of a full disk is for commands that free space.
        if self.lead.is_some() && !self.is_out_of_space() {
            self.with_integrity(Integrity::propose_check);
        }
        // Not at once, because its syncs would delay the first writes of a term.
        self.out.jobs.extend(self.integrity.take_history_job());
        if let Some(moves) = &mut self.moves {
            self.publication.is_stale = true;
            if moves.on_tick(
                &mut self.core,
                &self.state_machine,
                self.applied,
                self.journal.commit(),
            ) {
                self.moves = None;
            }
        }
        self.watch_damage();
        let (storage, mut cx) = self.storage();
        if let Err(fault) = storage.on_tick(&mut cx).and_then(|()| self.retry_blocked()) {
            self.run_state.record_fault(fault);
        }
    }

    pub(super) fn on_paused(&mut self) {
        self.core.feed(Input::Paused);
        if let Some(lead) = &mut self.lead {
            lead.clock.hold(self.now, self.core.patience_ticks());
        }
    }

    /// Replies to the clients whose requests time out up to a tick.
    pub(super) fn give_up_until(&mut self, tick: u64) {
        for (ticket, waiting) in self.clients.expire(tick) {
            let reply = self.give_up(waiting);
            self.out.replies.push((ticket, reply));
        }
    }

    /// Returns the reply to a client whose request has timed out.
    fn give_up(&mut self, waiting: Waiting) -> Reply {
        let (term, leader) = (self.core.term(), self.core.leader());
        match waiting {
            Waiting::Command(sequence) | Waiting::Change(sequence) => {
                let Some(proposal) = self.proposals.remove(sequence) else {
                    // The change is committed, but the joint configuration was not left yet.
                    return Reply::Unavailable(Unavailable::Timeout);
                };
                let is_change = matches!(waiting, Waiting::Change(_));
                if is_change && proposal.is_certain() && leader.is_some() {
                    return Reply::Membership(Err(MembershipRefusal::Pending));
                }
                Reply::Unavailable(proposal.reason(term, leader))
            }
            Waiting::Read | Waiting::Lease => Reply::Unavailable(match leader {
                None => Unavailable::NoLeader,
                Some(_) => Unavailable::Timeout,
            }),
            Waiting::Transfer => Reply::Transferred(Err(TransferRefusal::Timeout)),
        }
    }

    /// Drops the request of a client that does not wait any more.
    pub(super) fn on_forget(&mut self, ticket: Ticket) {
        match self.clients.remove(ticket) {
            Some(Waiting::Command(sequence) | Waiting::Change(sequence)) => {
                self.proposals.remove(sequence);
            }
            Some(Waiting::Read | Waiting::Lease | Waiting::Transfer) | None => {}
        }
    }

    // === Peers ===

    /// Tells the leader that this member is short of space: at once, and then in each tick.
    fn report_space(&mut self) {
        if let Some(leader) = self.core.leader().filter(|leader| *leader != self.id)
            && self.storage.must_report(&self.journal, self.now, leader)
        {
            self.send(leader, PeerMessage::ShortOfSpace);
        }
    }

    pub(super) fn on_peer(&mut self, from: MemberId, message: PeerMessage) {
        if self.integrity.shuns(from) && !matches!(message, PeerMessage::Report(_)) {
            return;
        }
        self.unreachable.remove(&from);
        match message {
            PeerMessage::Raft(message) => self.on_raft(from, message),
            PeerMessage::Report(report) => {
                // The core may have won an election since the last flush.
                self.follow_role();
                self.with_integrity(|it, cx| it.on_report(cx, from, *report));
            }
            PeerMessage::CheckResults(results) => {
                self.with_integrity(|it, cx| it.on_check_results(cx, from, *results));
            }
            PeerMessage::RecordsWanted(changes) => self.on_records_wanted(from, changes),
            PeerMessage::Records(records) => self.on_records(from, &records),
            PeerMessage::ShortOfSpace => self.on_short_of_space(from),
            PeerMessage::Forward { term, commands } => self.on_forward(from, term, commands),
            PeerMessage::ForwardChange { term, id, changes, context } => {
                self.on_forward_change(from, term, id, changes, context);
            }
            PeerMessage::ForwardRefused { term, sequences, reason } => {
                self.on_forward_refused(from, term, &sequences, reason);
            }
            PeerMessage::LeaseRequest { nonce, ids, kind } => {
                self.on_lease_request(from, nonce, ids, kind);
            }
            PeerMessage::LeaseResponse { nonce, leases, applied } => {
                if !self.lease_requests.on_answer(from, nonce, &leases, applied) {
                    self.dropped += 1;
                }
            }
            PeerMessage::LeaseRefused { nonce } => {
                match self.lease_requests.on_refusal(from, nonce) {
                    Some(term) => self.refused_by = Some((term, from)),
                    None => self.dropped += 1,
                }
            }
        }
    }

    fn on_raft(&mut self, from: MemberId, message: Message) {
        if message.from != from {
            self.violations += 1;
            return;
        }
        if !self.integrity.admit(&message) {
            self.dropped += 1;
            return;
        }
        if let Body::InstallSnapshot { snapshot } = &message.body
            && self.core.committed() < snapshot.meta.id.index
        {
            // The snapshot itself is missing. The message comes again once it has been received.
            self.dropped += 1;
            return;
        }
        self.core.feed(Input::Message(message));
    }

    pub(super) fn on_unreachable(&mut self, member: MemberId) {
        self.core.feed(Input::Unreachable(member));
        self.unreachable.insert(member);
        // A snapshot that had arrived may be lost, too, if the member crashed before it confirmed.
        self.core.feed(Input::SnapshotFailed { to: member });
        self.proposals.unreachable(member);
        self.lease_requests.unreachable(member);
    }

    fn on_dropped(&mut self, Dropped { from, reason }: Dropped) {
        if matches!(reason, DropReason::SecondLeader | DropReason::ContradictsCommitted) {
            self.with_integrity(|it, cx| it.on_contradiction(cx, from));
        }
        if reason.is_violation() {
            self.violations += 1;
        } else {
            self.dropped += 1;
        }
    }
}
