//! Maps the errors of the replica and the store to the errors that clients receive.

use std::sync::Arc;

use etcd_api::Refusal;
use mvcc::{ReadError, Unreadable};
use replica::{MembershipRefusal, Quarantine, Resource, TransferRefusal, Unavailable};
use store::Rejection;
use tonic::Status;
use transport::Limit;

/// An error that has a counterpart in etcd's API.
pub trait IntoRefusal: Sized {
    /// Returns the error that the client receives.
    fn into_refusal(self) -> Refusal;

    /// Returns the code of that error, with a text that may be more exact.
    fn into_status(self) -> Status {
        self.into_refusal().into()
    }
}

/// The refusals that stand for a limit.
const LIMITS: [(Refusal, Limit); 4] = [
    (Refusal::NoSpace, Limit::NoSpace),
    (Refusal::TooManyRequests, Limit::Queue),
    (Refusal::RequestTooLarge, Limit::RequestSize),
    (Refusal::TooManyOperations, Limit::TransactionSize),
];

/// Converts an error to a gRPC status, and counts it if it stands for a limit.
pub fn refused(why: impl IntoRefusal) -> Status {
    let status = why.into_status();
    let limit = LIMITS.iter().find(|(refusal, _)| refusal.text() == status.message());
    limit.inspect(|(_, limit)| limit.count());
    status
}

impl IntoRefusal for Refusal {
    fn into_refusal(self) -> Refusal {
        self
    }
}

impl IntoRefusal for Rejection {
    fn into_refusal(self) -> Refusal {
        match self {
            Rejection::EmptyKey => Refusal::EmptyKey,
            Rejection::KeyNotFound => Refusal::KeyNotFound,
            Rejection::ValueProvided => Refusal::ValueProvided,
            Rejection::LeaseProvided => Refusal::LeaseProvided,
            Rejection::TooManyOperations => Refusal::TooManyOperations,
            Rejection::MemberExists => Refusal::MemberExists,
            Rejection::DuplicateKey => Refusal::DuplicateKey,
            Rejection::Compacted => Refusal::Compacted,
            Rejection::FutureRevision => Refusal::FutureRevision,
            Rejection::LeaseNotFound => Refusal::LeaseNotFound,
            Rejection::LeaseExists => Refusal::LeaseExists,
            Rejection::LeaseTtlTooLarge => Refusal::LeaseTtlTooLarge,
            Rejection::NoSpace => Refusal::NoSpace,
            Rejection::Corrupt => Refusal::Corrupt,
            Rejection::Unreadable(lost) => lost.into_refusal(),
            Rejection::MemberNotFound => Refusal::MemberNotFound,
            Rejection::PeerUrlExists => Refusal::PeerUrlExists,
            Rejection::DowngradeInProgress => Refusal::DowngradeInProgress,
            Rejection::NoDowngrade => Refusal::NoDowngrade,
            Rejection::Follows => Refusal::Follows,
            Rejection::NotEmpty => Refusal::NotEmpty,
            Rejection::OutOfStep => Refusal::OutOfStep,
            Rejection::UserNameEmpty => Refusal::UserNameEmpty,
            Rejection::RoleNameEmpty => Refusal::RoleNameEmpty,
            Rejection::PermissionDenied => Refusal::PermissionDenied,
            Rejection::OldAuthRevision => Refusal::OldAuthRevision,
            Rejection::UserExists => Refusal::UserExists,
            Rejection::UserNotFound => Refusal::UserNotFound,
            Rejection::RoleExists => Refusal::RoleExists,
            Rejection::RoleNotFound => Refusal::RoleNotFound,
            Rejection::RoleNotGranted => Refusal::RoleNotGranted,
            Rejection::PermissionNotGiven => Refusal::PermissionNotGiven,
            Rejection::PermissionNotGranted => Refusal::PermissionNotGranted,
            Rejection::InvalidAuthManagement => Refusal::InvalidAuthManagement,
            Rejection::RootUserNotFound => Refusal::RootUserNotFound,
            Rejection::RootRoleNotGranted => Refusal::RootRoleNotGranted,
        }
    }

    fn into_status(self) -> Status {
        let Rejection::Unreadable(lost) = self else { return self.into_refusal().into() };
        lost.into_status()
    }
}

impl IntoRefusal for ReadError {
    fn into_refusal(self) -> Refusal {
        Rejection::from(self).into_refusal()
    }

    fn into_status(self) -> Status {
        Rejection::from(self).into_status()
    }
}

/// etcd has no such error. After this code, its clients try another member.
impl IntoRefusal for Unreadable {
    fn into_refusal(self) -> Refusal {
        Refusal::Timeout
    }

    fn into_status(self) -> Status {
        let text =
            format!("holdfast: {self} of this member: its log reports the file and the remedy");
        let mut status = Status::unavailable(text);
        status.set_source(Arc::new(self));
        status
    }
}

impl IntoRefusal for Unavailable {
    fn into_refusal(self) -> Refusal {
        match self {
            Unavailable::NoLeader => Refusal::NeverProposed,
            Unavailable::Busy => Refusal::TooManyRequests,
            Unavailable::Timeout => Refusal::Timeout,
            Unavailable::TimeoutLeaderLost => Refusal::TimeoutLeaderLost,
            Unavailable::TimeoutConnectionLost => Refusal::TimeoutConnectionLost,
            Unavailable::TooLarge => Refusal::RequestTooLarge,
            Unavailable::Quarantined => Refusal::Quarantined,
            Unavailable::Stopped => Refusal::Stopped,
        }
    }
}

impl IntoRefusal for Quarantine {
    fn into_refusal(self) -> Refusal {
        match self {
            Quarantine::Superseded { .. } => Refusal::Superseded,
            Quarantine::Diverged { .. }
            | Quarantine::Forked { .. }
            | Quarantine::Claimed { .. } => Refusal::Quarantined,
        }
    }
}

impl IntoRefusal for MembershipRefusal {
    fn into_refusal(self) -> Refusal {
        match self {
            MembershipRefusal::Exists => Refusal::MemberExists,
            MembershipRefusal::NotFound | MembershipRefusal::Removed => Refusal::MemberNotFound,
            MembershipRefusal::NotLearner => Refusal::MemberNotLearner,
            MembershipRefusal::LearnerNotReady => Refusal::LearnerNotReady,
            MembershipRefusal::LastVoter => Refusal::NotEnoughStarted,
            // The services request one change at a time, which cannot contradict itself.
            MembershipRefusal::Unhealthy | MembershipRefusal::Contradictory => Refusal::Unhealthy,
            // etcd drops the second change, and its client waits until it times out.
            MembershipRefusal::Pending => Refusal::Timeout,
            MembershipRefusal::PeerUrlExists => Refusal::PeerUrlExists,
            MembershipRefusal::TooManyLearners => Refusal::TooManyLearners,
        }
    }
}

impl IntoRefusal for TransferRefusal {
    fn into_refusal(self) -> Refusal {
        match self {
            TransferRefusal::NotLeader => Refusal::NotLeader,
            TransferRefusal::NotVoter => Refusal::BadTransferee,
            TransferRefusal::NoCandidate => Refusal::Unhealthy,
            TransferRefusal::Timeout => Refusal::TimeoutTransfer,
        }
    }
}

/// Describes why a member cannot write its files.
#[must_use]
pub fn describe_shortage(shortage: &replica::Shortage) -> String {
    match shortage.of {
        Resource::Space => format!("{}: {}", etcd_api::DISK_FULL, shortage.error),
        Resource::Other => shortage.error.to_string(),
    }
}
