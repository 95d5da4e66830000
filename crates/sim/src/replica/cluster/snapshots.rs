//! Transfers of snapshots between members, in pieces and beside the messages.

use raft::{MemberId, Message};
use replica::{Event, Fault as ReplicaFault, SnapshotReader, SnapshotReceiver};

use super::turn::chain;
use super::{Cluster, index_of};
use crate::checker::{Verdict, violation};
use crate::replica::event::SimEvent;
use crate::replica::limits::Limit;
use crate::replica::options::Fault;
use crate::replica::probe::Probe;

/// A snapshot that is being transferred.
#[derive(Debug)]
pub(super) struct Transfer {
    /// Index and incarnation of the sender.
    from: (usize, u64),
    /// Index and incarnation of the receiver.
    to: (usize, u64),
    reader: SnapshotReader,
    receiver: SnapshotReceiver,
    /// Data that was read but not sent yet.
    rest: Vec<u8>,
}

impl Cluster {
    /// Begins to transfer the snapshot that a message announces.
    pub(super) fn begin_transfer(&mut self, at: usize, message: Message) -> Verdict {
        let (from, to) = (self.members[at].id, message.to.0);
        let target = index_of(to);
        let reaches = !self.wire.is_broken((from, to)) && target < self.members.len();
        let is_withheld = self.limits.excuses(Limit::BeforeTheCheck, self.is_astray(at));
        if !reaches || is_withheld || !self.members[target].is_up() {
            self.members[at].process().refused.push(Event::SnapshotFailed(message.to));
            return Ok(());
        }
        let mut reader = match self.members[at].process().replica.snapshot_store().read(&message) {
            Ok(reader) => reader,
            Err(fault) => {
                // A newer snapshot has already replaced it.
                self.note(|_| format!("m{from} cannot read a snapshot: {}", chain(&fault)));
                self.members[at].process().refused.push(Event::SnapshotFailed(message.to));
                return Ok(());
            }
        };
        let mut receiver =
            match self.members[target].process().replica.snapshot_store().receive(&message) {
                Ok(receiver) => receiver,
                Err(fault) => {
                    self.members[at].process().refused.push(Event::SnapshotFailed(message.to));
                    return self.on_snapshot_fault(target, &fault);
                }
            };
        if reader.has_segments()
            && let Some(stock) = receiver.stock()
        {
            self.probes.hit(Probe::SegmentsSent);
            let has_base = stock.base.as_ref().is_some_and(|base| !base.segments.is_empty());
            self.probes.hit_if(Probe::OnlyLaterVersionsSent, has_base);
            if let Err(fault) = reader.send_segments(stock) {
                self.members[at].process().refused.push(Event::SnapshotFailed(message.to));
                return self.on_unreadable(at, &fault);
            }
        }
        let number = self.next_transfer;
        self.next_transfer += 1;
        let incarnations = (self.members[at].incarnation, self.members[target].incarnation);
        let (from, to) = ((at, incarnations.0), (target, incarnations.1));
        let transfer = Transfer { from, to, reader, receiver, rest: Vec::new() };
        self.transfers.insert(number, transfer);
        let next = self.now + self.wire.delay();
        self.queue.push(next, SimEvent::Piece { transfer: number });
        Ok(())
    }

    pub(super) fn on_piece(&mut self, number: u64) -> Verdict {
        let Some(mut transfer) = self.transfers.remove(&number) else { return Ok(()) };
        let (from, to) = (transfer.from, transfer.to);
        let link = (self.members[from.0].id, self.members[to.0].id);
        let holds = self.is_current(from.0, from.1)
            && self.is_current(to.0, to.1)
            && self.is_running(from.0)
            && self.is_running(to.0)
            && !self.wire.is_broken(link);
        if !holds || self.wire.fails_snapshot() {
            if holds {
                self.strike(Fault::SnapshotFailure);
            }
            return self.break_off(transfer);
        }
        // In steps, so that the sender evicts, cleans and deletes files meanwhile.
        for _ in 0..=self.nemesis.random.below(8) {
            if let Err(fault) = transfer.reader.read_into(&mut transfer.rest) {
                self.on_unreadable(from.0, &fault)?;
                return self.break_off(transfer);
            }
        }
        if transfer.rest.is_empty() {
            return self.end_transfer(transfer);
        }
        let most = transfer.rest.len().div_ceil(3).max(300).min(transfer.rest.len());
        let length = 1 + self.nemesis.random.index(most);
        let piece: Vec<u8> = transfer.rest.drain(..length).collect();
        if let Err(fault) = transfer.receiver.push(&piece) {
            self.break_off(transfer)?;
            return self.on_snapshot_fault(to.0, &fault);
        }
        // The thread that loads keeps up with some pieces, and lags behind others.
        if length.is_multiple_of(2)
            && let Some(loading) = transfer.receiver.loading()
        {
            loading.run();
        }
        let next = self.now + 1 + self.wire.delay() / 4;
        self.transfers.insert(number, transfer);
        self.queue.push(next, SimEvent::Piece { transfer: number });
        Ok(())
    }

    fn end_transfer(&mut self, transfer: Transfer) -> Verdict {
        let Transfer { from, to, receiver, .. } = transfer;
        match receiver.finish() {
            Ok(message) => {
                self.probes.hit(Probe::SnapshotReceived);
                let before = self.members[to.0].process().published.applied;
                self.connect(to.0, message.from.0);
                self.give(to.0, Event::SnapshotReceived { message })?;
                let Some(process) = &self.members[to.0].process else { return Ok(()) };
                let is_news = before != process.published.applied;
                let probe =
                    if is_news { Probe::SnapshotInstalled } else { Probe::SnapshotNotWanted };
                self.probes.hit(probe);
                Ok(())
            }
            Err(fault) => {
                let peer = MemberId(self.members[to.0].id);
                self.tell_failure(from, peer)?;
                self.on_snapshot_fault(to.0, &fault)
            }
        }
    }

    /// Gives up a transfer.
    fn break_off(&mut self, transfer: Transfer) -> Verdict {
        self.probes.hit(Probe::SnapshotBrokeOff);
        let (from, peer) = (transfer.from, MemberId(self.members[transfer.to.0].id));
        drop(transfer);
        self.tell_failure(from, peer)
    }

    /// Gives up the transfers to a member that dies, and tells the senders that their connections
    /// broke. This must happen immediately: dropping a transfer removes its file, and after a
    /// restart another file may have the same name.
    pub(super) fn break_off_incoming(&mut self, at: usize) {
        let before = self.transfers.len();
        self.transfers.retain(|_, transfer| transfer.to.0 != at);
        self.probes.hit_if(Probe::SnapshotBrokeOff, self.transfers.len() < before);
    }

    fn tell_failure(&mut self, (at, incarnation): (usize, u64), peer: MemberId) -> Verdict {
        if self.is_current(at, incarnation) {
            self.give(at, Event::SnapshotFailed(peer))
        } else {
            Ok(())
        }
    }

    /// Checks that a sender has a reason for not being able to read its segments.
    fn on_unreadable(&self, at: usize, fault: &ReplicaFault) -> Verdict {
        let member = &self.members[at];
        if member.may_lose() {
            return Ok(());
        }
        violation("fault", format!("m{} cannot send a snapshot: {}", member.id, chain(fault)))
    }

    /// Handles an error of a receiver that stores a snapshot.
    fn on_snapshot_fault(&mut self, at: usize, fault: &ReplicaFault) -> Verdict {
        let member = &self.members[at];
        if member.disk.is_off() {
            self.probes.hit(Probe::CrashInSnapshot);
            if member.is_up() {
                self.lose_power(at);
            }
            return Ok(());
        }
        // A damaged segment of the receiver may have been taken as the base.
        let has_wrong_base = member.is_rotten || self.is_astray(at);
        let has_wrong_base = self.limits.excuses(Limit::DamagedBase, has_wrong_base);
        if fault.is_full() || has_wrong_base && matches!(fault, ReplicaFault::Snapshot(_)) {
            return Ok(());
        }
        if member.is_up() { self.on_fault(at, fault) } else { Ok(()) }
    }
}
