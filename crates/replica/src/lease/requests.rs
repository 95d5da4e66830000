//! Requests of this member's clients about leases, which only the leader can answer.

use std::collections::{BTreeMap, BTreeSet};

use raft::{Index, MemberId, Term};

use crate::event::Ticket;
use crate::message::{LeaseRequestKind, LeaseTtl};

/// A request is repeated if there is no answer for this many ticks.
pub(crate) const PATIENCE_TICKS: u64 = 10;

/// A client's request about one lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClientRequest {
    /// The client's ticket.
    pub(crate) ticket: Ticket,
    /// The ID of the lease.
    pub(crate) id: i64,
    pub(crate) kind: LeaseRequestKind,
}

/// The requests without a reply, by their progress.
///
/// A lease may be renewed twice without harm, so a request that may be lost is repeated.
#[derive(Debug)]
pub(crate) struct LeaseRequests {
    /// The number of the next message to a leader.
    next: u64,
    /// Requests that were not sent yet.
    queued: Vec<ClientRequest>,
    /// Requests that were sent to another member, which leads, by the number of the message.
    in_flight: BTreeMap<u64, InFlight>,
    /// Answers that must wait until this index is applied here.
    answered: Vec<(Index, Vec<(ClientRequest, LeaseTtl)>)>,
}

#[derive(Debug)]
struct InFlight {
    to: MemberId,
    term: Term,
    /// The tick at which the message was sent.
    at: u64,
    requests: Vec<ClientRequest>,
}

impl LeaseRequests {
    /// Returns an empty queue. `first` follows from the seed, so that answers to messages from
    /// before a restart are not mistaken for current ones.
    pub(crate) fn new(first: u64) -> LeaseRequests {
        let (queued, answered) = (Vec::new(), Vec::new());
        LeaseRequests { next: first, queued, in_flight: BTreeMap::new(), answered }
    }

    /// Queues a request, new or repeated.
    pub(crate) fn push(&mut self, request: ClientRequest) {
        self.queued.push(request);
    }

    pub(crate) fn has_queued(&self) -> bool {
        !self.queued.is_empty()
    }

    /// Takes all requests that were not sent yet.
    pub(crate) fn take_queued(&mut self) -> Vec<ClientRequest> {
        std::mem::take(&mut self.queued)
    }

    /// Records that these requests are sent to the leader of a term. Returns the number of the
    /// message and the IDs of the leases.
    pub(crate) fn start(
        &mut self,
        to: MemberId,
        term: Term,
        now: u64,
        requests: Vec<ClientRequest>,
    ) -> (u64, Vec<i64>) {
        let number = self.next;
        self.next = self.next.wrapping_add(1);
        let ids: BTreeSet<i64> = requests.iter().map(|request| request.id).collect();
        self.in_flight.insert(number, InFlight { to, term, at: now, requests });
        (number, ids.into_iter().collect())
    }

    /// Queues the requests again that were sent to a former leader or too long ago.
    pub(crate) fn follow(&mut self, leader: Option<MemberId>, term: Term, now: u64) {
        let is_stale = |in_flight: &InFlight| {
            (Some(in_flight.to), in_flight.term) != (leader, term)
                || in_flight.at + PATIENCE_TICKS <= now
        };
        for (_, in_flight) in self.in_flight.extract_if(.., |_, in_flight| is_stale(in_flight)) {
            self.queued.extend(in_flight.requests);
        }
    }

    /// Queues the requests again that were sent to this member.
    pub(crate) fn unreachable(&mut self, member: MemberId) {
        for (_, in_flight) in self.in_flight.extract_if(.., |_, in_flight| in_flight.to == member) {
            self.queued.extend(in_flight.requests);
        }
    }

    /// Handles the leader's answer. Returns false if none was expected.
    pub(crate) fn on_answer(
        &mut self,
        from: MemberId,
        number: u64,
        ttls: &[LeaseTtl],
        applied: Index,
    ) -> bool {
        let Some(in_flight) = self.take_in_flight(from, number) else { return false };
        let ttls: BTreeMap<i64, LeaseTtl> = ttls.iter().map(|ttl| (ttl.id, *ttl)).collect();
        let (mut renewed, mut answered) = (Vec::new(), Vec::new());
        for request in in_flight.requests {
            match ttls.get(&request.id) {
                Some(ttl) if request.kind == LeaseRequestKind::Renew && ttl.granted.is_some() => {
                    renewed.push((request, *ttl));
                }
                Some(ttl) => answered.push((request, *ttl)),
                None => self.queued.push(request),
            }
        }
        // A renewal says nothing about keys. So a member that lags, for example because its disk
        // stalls, does not cost its clients their sessions.
        let due = [(Index::ZERO, renewed), (applied, answered)];
        self.answered.extend(due.into_iter().filter(|(_, answers)| !answers.is_empty()));
        true
    }

    /// Handles a refusal. Returns the term in which the request was sent; `None` if no answer was
    /// expected.
    pub(crate) fn on_refusal(&mut self, from: MemberId, number: u64) -> Option<Term> {
        let in_flight = self.take_in_flight(from, number)?;
        self.queued.extend(in_flight.requests);
        Some(in_flight.term)
    }

    fn take_in_flight(&mut self, from: MemberId, number: u64) -> Option<InFlight> {
        let is_from = self.in_flight.get(&number).is_some_and(|in_flight| in_flight.to == from);
        if is_from { self.in_flight.remove(&number) } else { None }
    }

    /// Takes the answers that may be given to clients, now that this index is applied.
    pub(crate) fn take_answered(&mut self, applied: Index) -> Vec<(ClientRequest, LeaseTtl)> {
        let due = self.answered.extract_if(.., |(index, _)| *index <= applied);
        due.flat_map(|(_, answers)| answers).collect()
    }
}
