//! Requests of clients and of the operator, and their answers.

use std::collections::BTreeMap;

use mvcc::Unreadable;
use raft::membership::Change;
use raft::{MemberId, RoleKind};
use replica::{Bootstrap, Event, LeaseTtl, Reply, Ticket, Unavailable};
use store::{Applied, MemberAttributes, MembershipContext, Rejection, Response};

use super::{CLUSTER_ID, Cluster, attributes, index_of};
use crate::checker::{Verdict, Violation, violation};
use crate::replica::clients::{Ending, Question, key_of, lease_key};
use crate::replica::event::SimEvent;
use crate::replica::limits::Limit;
use crate::replica::member::Standing;
use crate::replica::oracle::history::operation_of;
use crate::replica::probe::Probe;
use crate::trace::What;

/// Number of the operator's first request.
const OPERATOR: u64 = 1 << 40;
/// Maximum number of members, including removed ones.
const MEMBERS_MAX: usize = 8;

/// The operator changes the members and transfers leadership.
#[derive(Debug, Default)]
pub(super) struct Operator {
    asked: u64,
    waiting: BTreeMap<u64, OperatorRequest>,
    /// Answers to the other requests.
    answers: BTreeMap<u64, Reply>,
}

/// Kind of a pending request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OperatorRequest {
    Change,
    Transfer,
    /// A request of backups, of following, or of an administrator.
    Other,
}

impl Cluster {
    /// Sends a client's next request, unless the recovery phase has begun.
    pub(super) fn on_client(&mut self, client: usize) -> Verdict {
        if self.rescue.is_some() {
            return Ok(());
        }
        let (ids, revision) = (self.ids(), self.history.last());
        let (operation, member) = self.clients.ask(client, self.now, revision, &ids);
        self.request(index_of(member), operation)
    }

    /// Delivers an operation to a member.
    pub(super) fn request(&mut self, at: usize, operation: u64) -> Verdict {
        let record = *self.clients.record(operation);
        let ticks = u64::from(self.options.member.request_ticks_max) + 20;
        let deadline = self.now + 2 * ticks * self.options.tick;
        self.queue.push(deadline, SimEvent::Deadline { operation });
        let id = self.members[at].id;
        self.trace_client(operation, id, format!("{:?}", record.question));
        match record.question {
            Question::Grant { id, seconds } => {
                let ttl = u64::try_from(seconds).expect("it is positive") * 1_000_000;
                self.leases.asked(id, ttl);
            }
            Question::Revoke { id } => self.leases.revoking(id),
            Question::Get { .. }
            | Question::Put { .. }
            | Question::Swap { .. }
            | Question::Doomed { .. }
            | Question::Attach { .. }
            | Question::Renew { .. }
            | Question::Left { .. }
            | Question::Compact { .. }
            | Question::Nothing => {}
        }
        if !self.members[at].is_up() {
            return self.end(operation, Ending::Refused);
        }
        let event = self.clients.event(operation);
        self.give(at, event)?;
        if self.clients.is_waiting(operation) && self.clients.forgets() {
            self.probes.hit(Probe::AnswerForgotten);
            self.give(at, Event::Forget(Ticket(operation)))?;
            return self.end(operation, Ending::Unknown);
        }
        Ok(())
    }

    /// Ends an operation. Its client sends the next request after a while.
    fn end(&mut self, operation: u64, ending: Ending) -> Verdict {
        self.trace_client(operation, 0, format!("{ending:?}"));
        self.probes.hit_if(Probe::CommandUnknown, ending == Ending::Unknown);
        if let Some(client) = self.clients.end(operation, self.now, ending) {
            let at = self.now + self.clients.pause();
            self.queue.push(at, SimEvent::Client { client });
        }
        Ok(())
    }

    pub(super) fn on_deadline(&mut self, operation: u64) -> Verdict {
        if self.clients.is_waiting(operation) {
            self.end(operation, Ending::Unknown)
        } else {
            Ok(())
        }
    }

    fn trace_client(&mut self, operation: u64, member: u64, text: String) {
        self.event(|_| What::Client { client: operation, member, text });
    }

    // === Answers ===

    pub(super) fn on_reply(&mut self, at: usize, ticket: Ticket, reply: Reply) -> Verdict {
        let is_answer =
            !matches!(reply, Reply::Unavailable(_) | Reply::Membership(_) | Reply::Transferred(_));
        if is_answer && self.members[at].process().published.quarantine.is_some() {
            return violation(
                "comparison",
                format!("m{} answers in quarantine: {reply:?}", at + 1),
            );
        }
        if ticket.0 >= OPERATOR {
            return self.on_operator_reply(ticket.0, &reply);
        }
        let operation = ticket.0;
        if !self.clients.is_waiting(operation) {
            // The client has given up. An answer is correct here only if the member had not
            // answered before.
            return Ok(());
        }
        let record = *self.clients.record(operation);
        let ending = match reply {
            _ if is_answer && self.limits.excuses(Limit::LateCall, self.may_fork(at)) => {
                Ending::Unknown
            }
            _ if is_answer && self.limits.excuses(Limit::BeforeTheCheck, self.is_astray(at)) => {
                Ending::Unknown
            }
            Reply::Applied { applied, .. } => {
                return self.on_applied(at, operation, record.question, &applied);
            }
            Reply::ReadReady => {
                let Question::Get { key } = record.question else {
                    return violation("answers", format!("operation {operation} may read"));
                };
                self.value_at(at, key).map_or(Ending::Refused, Ending::Read)
            }
            Reply::LeaseRenewed(ttl) => {
                return self.on_lease_reply(at, operation, record.call, ttl, LeaseReply::Renewed);
            }
            Reply::LeaseTimeToLive(ttl) => {
                return self.on_lease_reply(at, operation, record.call, ttl, LeaseReply::Left);
            }
            Reply::Unavailable(why) => self.on_unavailable(why),
            Reply::Membership(_) | Reply::Transferred(_) => {
                return violation("answers", format!("operation {operation} gets {reply:?}"));
            }
        };
        self.end(operation, ending)
    }

    fn on_unavailable(&mut self, why: Unavailable) -> Ending {
        let probes = &mut self.probes;
        probes.hit_if(Probe::CommandNoLeader, why == Unavailable::NoLeader);
        probes.hit_if(Probe::CommandBusy, why == Unavailable::Busy);
        probes.hit_if(Probe::ConnectionLostTold, why == Unavailable::TimeoutConnectionLost);
        match why {
            Unavailable::NoLeader
            | Unavailable::Busy
            | Unavailable::TooLarge
            | Unavailable::Quarantined => Ending::Refused,
            Unavailable::Timeout
            | Unavailable::TimeoutLeaderLost
            | Unavailable::TimeoutConnectionLost
            | Unavailable::Stopped => Ending::Unknown,
        }
    }

    /// Returns the value of a register at a member, right after the member has allowed the read.
    fn value_at(&mut self, at: usize, key: u64) -> Result<Option<u64>, Unreadable> {
        let published = self.members[at].process().published.clone();
        let leads = published.role == RoleKind::Leader;
        self.probes.hit(if leads { Probe::ReadAtLeader } else { Probe::ReadAtFollower });
        let Some(version) = published.view.get(key_of(key).as_bytes()) else { return Ok(None) };
        self.probes.hit_if(Probe::ColdValueRead, version.is_cold());
        let loaded = version.load()?;
        version.offer(&loaded);
        let text = String::from_utf8_lossy(loaded.value());
        Ok(Some(operation_of(&text).expect("only operations write")))
    }

    /// Handles the result of an executed command.
    fn on_applied(
        &mut self,
        at: usize,
        operation: u64,
        question: Question,
        applied: &Applied,
    ) -> Verdict {
        let call = self.clients.record(operation).call;
        let response = match &applied.result {
            Ok(response) => response,
            Err(rejection) => return self.on_rejected(operation, question, *rejection),
        };
        let succeeded = if let Response::Txn(txn) = response { txn.succeeded } else { true };
        self.probes.hit_if(Probe::SwapFailed, !succeeded);
        let writes = matches!(
            question,
            Question::Put { .. } | Question::Swap { .. } | Question::Attach { .. }
        );
        if writes && succeeded {
            // A member must publish a write before it answers.
            let revision = applied.revision.0;
            if self.history.revision_of(operation) != Some(revision) {
                let found = self.history.revision_of(operation);
                let text = format!(
                    "operation {operation} was answered with revision {revision}, but has written \
                     at {found:?}"
                );
                return violation("answers", text);
            }
        }
        if let Question::Doomed { .. } = question {
            return violation(
                "answers",
                format!("operation {operation} must fail, but was executed"),
            );
        }
        if let Question::Grant { id, .. } = question {
            let leader = self.members[at].process().published.leader;
            self.leases.is_of_another(id, leader);
            self.leases.confirmed(id, call)?;
        }
        self.end(operation, Ending::Done { succeeded })
    }

    fn on_rejected(&mut self, operation: u64, question: Question, rejection: Rejection) -> Verdict {
        self.probes.hit_if(Probe::WriteRefusedForSpace, rejection == Rejection::NoSpace);
        match (question, rejection) {
            (Question::Compact { .. }, Rejection::Compacted | Rejection::FutureRevision) => {
                self.probes.hit(Probe::CompactionRefused);
            }
            (Question::Attach { id } | Question::Revoke { id }, Rejection::LeaseNotFound) => {
                self.leases.gone(id, self.now)?;
                self.clients.lose_lease(operation);
            }
            (Question::Doomed { .. }, Rejection::LeaseNotFound) => {
                self.probes.hit(Probe::TransactionRefused);
            }
            (_, Rejection::NoSpace) => self.clients.lose_lease(operation),
            (question, rejection) => {
                let text = format!("operation {operation}, {question:?}, gets {rejection:?}");
                return violation("answers", text);
            }
        }
        self.end(operation, Ending::Refused)
    }

    /// Handles an answer with the remaining time of a lease.
    fn on_lease_reply(
        &mut self,
        at: usize,
        operation: u64,
        call: u64,
        ttl: LeaseTtl,
        reply: LeaseReply,
    ) -> Verdict {
        let Some(granted) = ttl.granted else {
            self.probes.hit(Probe::LeaseGone);
            self.leases.gone(ttl.id, self.now)?;
            let view = &self.members[at].process().published.view;
            if view.get(lease_key(ttl.id).as_bytes()).is_some() {
                return violation("leases", format!("lease {} is gone, but not its key", ttl.id));
            }
            self.clients.lose_lease(operation);
            return self.end(operation, Ending::Refused);
        };
        if granted < ttl.remaining {
            return violation("leases", format!("{ttl:?} exceeds the granted time"));
        }
        if reply == LeaseReply::Renewed {
            let published = &self.members[at].process().published;
            let (leads, leader) = (published.role == RoleKind::Leader, published.leader);
            let is_of_another = self.leases.is_of_another(ttl.id, leader);
            self.probes.hit_if(Probe::LeaseOutlivedLeader, is_of_another);
            let probe =
                if leads { Probe::LeaseRenewedAtLeader } else { Probe::LeaseRenewedAtFollower };
            self.probes.hit(probe);
            self.leases.confirmed(ttl.id, call)?;
        }
        self.end(operation, Ending::Done { succeeded: true })
    }

    // === The operator ===

    fn operator_ticket(&mut self, request: OperatorRequest) -> Ticket {
        let number = OPERATOR + self.operator.asked;
        self.operator.asked += 1;
        self.operator.waiting.insert(number, request);
        Ticket(number)
    }

    /// Sends a member a request that is not a client's. Returns its number.
    pub(super) fn request_other(
        &mut self,
        at: usize,
        event: impl FnOnce(Ticket) -> Event,
    ) -> Result<u64, Violation> {
        let ticket = self.operator_ticket(OperatorRequest::Other);
        self.give(at, event(ticket))?;
        Ok(ticket.0)
    }

    /// Takes the answer to such a request, if there is one.
    pub(super) fn take_answer(&mut self, number: u64) -> Option<Reply> {
        self.operator.answers.remove(&number)
    }

    /// Transfers leadership to a random member, or to the one that the leader chooses.
    pub(super) fn transfer(&mut self) -> Verdict {
        let Some(at) = self.leader() else { return Ok(()) };
        let ids = self.ids();
        let chosen = self.nemesis.random.pick(&ids).filter(|_| self.nemesis.random.chance(600));
        let to = chosen.map(MemberId);
        let ticket = self.operator_ticket(OperatorRequest::Transfer);
        self.give(at, Event::Transfer { ticket, to })
    }

    /// Adds, promotes or removes a member.
    pub(super) fn change_members(&mut self) -> Verdict {
        let running: Vec<usize> = (0..self.members.len())
            .filter(|at| self.is_running(*at) && !self.may_fork(*at))
            .collect();
        let Some(at) = self.nemesis.random.pick(&running) else { return Ok(()) };
        let published = self.members[at].process().published.clone();
        let membership = &published.membership;
        let learners: Vec<MemberId> = membership.learners().iter().copied().collect();
        let broken = self.members.iter().find(|member| {
            member.standing == Standing::Broken && membership.contains(MemberId(member.id))
        });
        let (change, context) = match (self.nemesis.random.below(4), broken) {
            (0, Some(broken)) => removal(broken.id),
            (0 | 1, _) if self.members.len() < MEMBERS_MAX => self.addition(),
            (2, _) if !learners.is_empty() => {
                let id = self.nemesis.random.pick(&learners).expect("the list is not empty");
                (Change::Promote(id), MembershipContext::Promoted { member: id.0 })
            }
            _ => {
                let members: Vec<MemberId> = membership.members().into_iter().collect();
                let Some(id) = self.nemesis.random.pick(&members) else { return Ok(()) };
                removal(id.0)
            }
        };
        let ticket = self.operator_ticket(OperatorRequest::Change);
        self.note(|_| format!("the operator requests {change:?}"));
        self.give(at, Event::ChangeMembership { ticket, changes: vec![change], context })
    }

    /// Creates a new member, which starts after a while, and returns the change that adds it.
    fn addition(&mut self) -> (Change, MembershipContext) {
        let at = self.add_member(Bootstrap::Joining { cluster_id: CLUSTER_ID });
        let member = self.members[at].id;
        self.restart_later(at);
        let id = MemberId(member);
        let votes = self.nemesis.random.chance(200);
        let change = if votes { Change::AddVoter(id) } else { Change::AddLearner(id) };
        let becomes_voter = !votes && self.nemesis.random.chance(500);
        let attributes = MemberAttributes { becomes_voter, ..attributes(member) };
        (change, MembershipContext::Added { member, attributes })
    }

    fn on_operator_reply(&mut self, number: u64, reply: &Reply) -> Verdict {
        let Some(request) = self.operator.waiting.remove(&number) else {
            return violation("answers", format!("the operator is answered twice: {reply:?}"));
        };
        self.note(|_| format!("the operator gets {reply:?}"));
        match (request, reply) {
            (
                OperatorRequest::Other,
                Reply::Applied { .. } | Reply::ReadReady | Reply::Unavailable(_),
            ) => {
                self.operator.answers.insert(number, reply.clone());
            }
            (OperatorRequest::Change, Reply::Membership(Ok(())) | Reply::Unavailable(_)) => {}
            (OperatorRequest::Change, Reply::Membership(Err(_))) => {
                self.probes.hit(Probe::ChangeRefused)
            }
            (OperatorRequest::Transfer, Reply::Transferred(Ok(()))) => {
                self.probes.hit(Probe::TransferDone)
            }
            (OperatorRequest::Transfer, Reply::Transferred(Err(_))) => {
                self.probes.hit(Probe::TransferRefused);
            }
            (request, reply) => {
                return violation("answers", format!("the operator's {request:?} gets {reply:?}"));
            }
        }
        Ok(())
    }
}

/// Kind of an answered request about a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeaseReply {
    Renewed,
    Left,
}

fn removal(member: u64) -> (Change, MembershipContext) {
    (Change::Remove(MemberId(member)), MembershipContext::Removed { member })
}
