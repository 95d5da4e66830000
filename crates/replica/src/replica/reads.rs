//! Requests that only a confirmed leader can answer: reads, and requests about leases.
//!
//! All requests since the last turn go to the core as one read. On the leader, the core asks a
//! quorum; on another member, it asks the leader.

use std::collections::BTreeMap;

use raft::{Index, ReadError, ReadId, ReadOutcome, Term};

use super::Replica;
use super::lead::PeerRequest;
use crate::clients::Waiting;
use crate::event::Ticket;
use crate::lease::ClientRequest;
use crate::output::Reply;

/// The reads that are in progress.
#[derive(Debug, Default)]
pub(super) struct Reads {
    next: u64,
    /// Clients whose read was not passed to the core yet.
    queued: Vec<Ticket>,
    asked: BTreeMap<ReadId, Batch>,
    /// Confirmed reads that wait until this index is applied.
    ready: Vec<(Index, Batch)>,
    /// Whether the core could not accept a read. The next tick tries again.
    is_full: bool,
}

/// The requests that share one read.
#[derive(Debug, Default)]
pub(super) struct Batch {
    /// The term in which the read began.
    pub(super) term: Term,
    /// Clients that want to read.
    readers: Vec<Ticket>,
    /// Requests about leases from this leader's clients.
    pub(super) requests: Vec<ClientRequest>,
    /// Requests about leases from other members.
    pub(super) remote: Vec<PeerRequest>,
}

impl Reads {
    pub(super) fn on_tick(&mut self) {
        self.is_full = false;
    }
}

impl Replica {
    /// Handles a client's read.
    pub(super) fn on_read(&mut self, ticket: Ticket) {
        self.clients.insert(ticket, Waiting::Read, self.deadline());
        self.reads.queued.push(ticket);
    }

    /// Passes all queued requests to the core or to the leader, if one is known.
    pub(super) fn ask_due(&mut self) {
        if self.reads.is_full {
            return;
        }
        let mut batch = Batch { term: self.core.term(), ..Batch::default() };
        if let Some(lead) = &mut self.lead {
            batch.remote = std::mem::take(&mut lead.requests);
            batch.requests = self.lease_requests.take_queued();
        } else {
            let Some(leader) = self.leader_to_ask() else { return };
            self.ask_leader(leader);
        }
        let readers = std::mem::take(&mut self.reads.queued);
        batch.readers =
            readers.into_iter().filter(|ticket| self.clients.contains(*ticket)).collect();
        if batch.readers.is_empty() && batch.requests.is_empty() && batch.remote.is_empty() {
            return;
        }
        let id = ReadId(self.reads.next);
        self.reads.next += 1;
        match self.core.read(id) {
            Ok(()) => {
                self.reads.asked.insert(id, batch);
            }
            Err(ReadError::Busy | ReadError::NoLeader) => {
                self.reads.is_full = true;
                self.ask_again(batch);
            }
        }
    }

    /// Queues the requests of a failed read again. Requests of other members are refused, so that
    /// they can ask the next leader.
    fn ask_again(&mut self, batch: Batch) {
        self.reads.queued.extend(batch.readers);
        self.return_lease_requests(batch.requests, batch.remote);
    }

    /// Handles the results of reads.
    pub(super) fn on_read_outcomes(&mut self, outcomes: Vec<ReadOutcome>) {
        for outcome in outcomes {
            match outcome {
                ReadOutcome::Ready { id, index } => {
                    let batch = self.reads.asked.remove(&id).expect("the core was asked");
                    self.reads.ready.push((index, batch));
                }
                ReadOutcome::Failed { id, reason: _ } => {
                    let batch = self.reads.asked.remove(&id).expect("the core was asked");
                    self.ask_again(batch);
                }
            }
        }
        self.answer_ready();
    }

    /// Answers the requests for which this member has applied enough entries.
    pub(super) fn answer_ready(&mut self) {
        self.answer_postponed_lease_requests();
        let applied = self.applied.index;
        let ready: Vec<_> = self.reads.ready.extract_if(.., |(at, _)| *at <= applied).collect();
        for (_, batch) in ready {
            for ticket in batch.readers.iter().copied() {
                self.answer(ticket, Reply::ReadReady);
            }
            self.answer_lease_requests(batch.term, batch.requests, batch.remote);
        }
    }
}
