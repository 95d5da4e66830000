//! The messages between members.

use bytes::Bytes;
use raft::membership::Change;
use raft::{Message, Term};
use store::{MembershipContext, RequestId};
use thiserror::Error;

use crate::comparison::CheckResults;
use crate::rollback::Report;

/// A message between members. The driver sends each once over an ordered connection, so messages
/// may be lost, but are never delivered twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMessage {
    /// A message of the Raft core.
    Raft(Message),
    /// Asks the leader to propose commands. Refused unless the receiver leads in exactly this term.
    Forward {
        /// The term in which the sender considers the receiver the leader.
        term: Term,
        /// The encoded commands, each with its request ID.
        commands: Vec<Bytes>,
    },
    /// Asks the leader to change the configuration. Refused like [`PeerMessage::Forward`].
    ForwardChange {
        /// As in [`PeerMessage::Forward`].
        term: Term,
        /// The ID of the request, which the log entry repeats.
        id: RequestId,
        /// The changes, which take effect together.
        changes: Vec<Change>,
        /// The data about the change that every member stores.
        context: MembershipContext,
    },
    /// Tells that commands were not proposed by the receiver, and never will be.
    ForwardRefused {
        /// The term in the refused message.
        term: Term,
        /// The sequence numbers of the refused commands.
        sequences: Vec<u64>,
        /// The reason.
        reason: ForwardRefusal,
    },
    /// Asks the leader to renew leases, or for their remaining time.
    LeaseRequest {
        /// A number that the response repeats.
        nonce: u64,
        /// The IDs of the leases.
        ids: Vec<i64>,
        /// The kind of request.
        kind: LeaseRequestKind,
    },
    /// The response to a [`PeerMessage::LeaseRequest`].
    LeaseResponse {
        /// The number from the request.
        nonce: u64,
        /// The leader's view of each lease in the request.
        leases: Vec<LeaseTtl>,
        /// The leader's last applied entry. The receiver reports a remaining time, or the end of a
        /// lease, once it has applied it, too.
        applied: raft::Index,
    },
    /// Refuses a [`PeerMessage::LeaseRequest`]: the sender does not lead, or cannot tell now. Ask
    /// again.
    LeaseRefused {
        /// The number from the request.
        nonce: u64,
    },
    /// Tells how far the disks of both are. Only for peers that send reports themselves.
    Report(Box<Report>),
    /// Asks for the records of changes that the sender cannot read from its disk. Only for peers
    /// that send reports.
    RecordsWanted(Vec<mvcc::Change>),
    /// Some of those records, in the form of etcd's database. The receiver checks them.
    Records(Vec<(mvcc::Change, Bytes)>),
    /// Tells the leader that the sender's disk is nearly full. Only for peers that send reports.
    ShortOfSpace,
    /// Tells the hashes of the sender's state. The driver drops it for peers that do not know it.
    CheckResults(Box<CheckResults>),
}

/// Why a forwarded command was not proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ForwardRefusal {
    /// The receiver does not lead in that term: ask the current leader.
    NotLeader,
    /// The leader is overloaded.
    Busy,
    /// The change does not fit the configuration, or another is in progress.
    Membership(MembershipRefusal),
}

/// The kind of a request about leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseRequestKind {
    /// Renew the leases to their full time.
    Renew,
    /// Only tell the remaining time.
    Query,
}

/// The leader's view of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseTtl {
    /// The ID of the lease.
    pub id: i64,
    /// The granted time in seconds; `None` if the lease does not exist.
    pub granted: Option<i64>,
    /// The remaining time in seconds, rounded down.
    pub remaining: i64,
}

/// Why the configuration was not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum MembershipRefusal {
    /// The member exists already.
    #[error("the member exists already")]
    Exists,
    /// The member does not exist.
    #[error("the member does not exist")]
    NotFound,
    /// The member was removed, and its ID cannot be used again.
    #[error("the member was removed, and its ID cannot be used again")]
    Removed,
    /// Only a learner can be promoted.
    #[error("only a learner can be promoted")]
    NotLearner,
    /// The learner's log is too far behind.
    #[error("the learner is too far behind the leader")]
    LearnerNotReady,
    /// The last voter cannot be removed.
    #[error("the last voter cannot be removed")]
    LastVoter,
    /// Too few voters respond for the cluster to keep its quorum after the change.
    #[error("too few voters respond for the cluster to keep its quorum after the change")]
    Unhealthy,
    /// Another change is still in progress.
    #[error("another membership change is in progress")]
    Pending,
    /// The number of learners is at its limit.
    #[error("the number of learners is at its limit")]
    TooManyLearners,
    /// Another member has one of the peer URLs.
    #[error("another member has one of these peer URLs")]
    PeerUrlExists,
    /// The list of changes is empty, or the changes contradict each other.
    #[error("the list of changes is empty, or the changes contradict each other")]
    Contradictory,
}
