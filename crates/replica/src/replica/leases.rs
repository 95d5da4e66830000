//! Requests about leases, and their answers.

use std::mem;

use raft::{MemberId, Term};

use super::Replica;
use super::lead::PeerRequest;
use crate::clients::Waiting;
use crate::event::Ticket;
use crate::lease::ClientRequest;
use crate::message::{LeaseRequestKind, LeaseTtl, PeerMessage};
use crate::output::Reply;

/// The maximum number of leases in one message.
const LEASES_MAX: usize = 10_000;

/// Confirmed requests that wait until the expiry of their leases is applied.
#[derive(Debug, Default)]
pub(super) struct Postponed {
    pub(super) requests: Vec<ClientRequest>,
    pub(super) remote: Vec<PeerRequest>,
}

impl Replica {
    /// Handles a client's request.
    pub(super) fn on_lease(&mut self, ticket: Ticket, id: i64, kind: LeaseRequestKind) {
        self.clients.insert(ticket, Waiting::Lease, self.deadline());
        self.lease_requests.push(ClientRequest { ticket, id, kind });
    }

    pub(super) fn extend_leases(&mut self, ids: &[i64]) {
        let Some(lead) = &mut self.lead else { return };
        for lease in ids.iter().filter_map(|id| self.state_machine.lease(*id)) {
            lead.clock.renew(self.now, lease);
        }
    }

    /// Handles a request from another member.
    pub(super) fn on_lease_request(
        &mut self,
        from: MemberId,
        nonce: u64,
        ids: Vec<i64>,
        kind: LeaseRequestKind,
    ) {
        self.follow_role();
        match &mut self.lead {
            Some(lead) => lead.requests.push(PeerRequest { from, nonce, ids, kind }),
            None => self.send(from, PeerMessage::LeaseRefused { nonce }),
        }
    }

    /// Sends all queued requests to another member, which leads.
    pub(super) fn ask_leader(&mut self, leader: MemberId) {
        if !self.lease_requests.has_queued() {
            return;
        }
        let term = self.core.term();
        let mut requests = self.lease_requests.take_queued();
        requests.retain(|request| self.clients.contains(request.ticket));
        let (renew, tell): (Vec<ClientRequest>, Vec<ClientRequest>) =
            requests.into_iter().partition(|request| request.kind == LeaseRequestKind::Renew);
        for (kind, requests) in [(LeaseRequestKind::Renew, renew), (LeaseRequestKind::Query, tell)]
        {
            for requests in requests.chunks(LEASES_MAX) {
                let (nonce, ids) =
                    self.lease_requests.start(leader, term, self.now, requests.to_vec());
                self.send(leader, PeerMessage::LeaseRequest { nonce, ids, kind });
            }
        }
    }

    /// Answers requests that the core has confirmed: this member led in `term` when they arrived,
    /// and has applied everything that was committed then.
    pub(super) fn answer_lease_requests(
        &mut self,
        term: Term,
        requests: Vec<ClientRequest>,
        remote: Vec<PeerRequest>,
    ) {
        self.follow_role();
        if self.lead.as_ref().is_none_or(|lead| lead.term != term) {
            // This member does not lead in that term any more: its clock for leases is gone.
            return self.return_lease_requests(requests, remote);
        }
        let mut postponed = Postponed::default();
        for request in requests {
            match self.ttl_of(request.id, request.kind) {
                Some(ttl) => self.answer_lease(request.ticket, request.kind, ttl),
                None => postponed.requests.push(request),
            }
        }
        for request in remote {
            // The member asks again about the leases that an answer leaves out.
            let leases: Vec<_> =
                request.ids.iter().filter_map(|id| self.ttl_of(*id, request.kind)).collect();
            if leases.is_empty() {
                postponed.remote.push(request);
                continue;
            }
            let (nonce, applied) = (request.nonce, self.applied.index);
            self.send(request.from, PeerMessage::LeaseResponse { nonce, leases, applied });
        }
        if let Some(lead) = &mut self.lead {
            lead.postponed.requests.append(&mut postponed.requests);
            lead.postponed.remote.append(&mut postponed.remote);
        }
    }

    /// Answers the requests about expiring leases that have ended by now.
    pub(super) fn answer_postponed_lease_requests(&mut self) {
        let Some(lead) = &mut self.lead else { return };
        let (term, Postponed { requests, remote }) = (lead.term, mem::take(&mut lead.postponed));
        if !requests.is_empty() || !remote.is_empty() {
            self.answer_lease_requests(term, requests, remote);
        }
    }

    /// Leaves requests to the next leader.
    pub(super) fn return_lease_requests(
        &mut self,
        requests: Vec<ClientRequest>,
        remote: Vec<PeerRequest>,
    ) {
        for request in requests {
            self.lease_requests.push(request);
        }
        for PeerRequest { from, nonce, .. } in remote {
            self.send(from, PeerMessage::LeaseRefused { nonce });
        }
    }

    /// Renews a lease if requested, and returns its remaining time. Returns `None` while the lease
    /// is expiring: its keys still exist, and the next leader may let it live on.
    fn ttl_of(&mut self, id: i64, kind: LeaseRequestKind) -> Option<LeaseTtl> {
        let gone = LeaseTtl { id, granted: None, remaining: 0 };
        let (Some(lead), Some(lease)) = (&mut self.lead, self.state_machine.lease(id)) else {
            return Some(gone);
        };
        if kind == LeaseRequestKind::Renew {
            lead.clock.renew(self.now, lease);
        }
        if lead.clock.is_expiring(id) {
            return None;
        }
        Some(match lead.clock.seconds_left(self.now, id) {
            Some(left) => LeaseTtl { id, granted: Some(lease.ttl), remaining: left.min(lease.ttl) },
            None => gone,
        })
    }

    /// Passes on the leader's answers for which this member has applied enough entries.
    pub(super) fn answer_forwarded_lease_requests(&mut self) {
        for (request, ttl) in self.lease_requests.take_answered(self.applied.index) {
            self.answer_lease(request.ticket, request.kind, ttl);
        }
    }

    fn answer_lease(&mut self, ticket: Ticket, kind: LeaseRequestKind, ttl: LeaseTtl) {
        self.answer(
            ticket,
            match kind {
                LeaseRequestKind::Renew => Reply::LeaseRenewed(ttl),
                LeaseRequestKind::Query => Reply::LeaseTimeToLive(ttl),
            },
        );
    }
}
