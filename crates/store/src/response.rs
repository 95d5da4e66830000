//! Results of commands.

use mvcc::{Revision, Unreadable, Version};
use thiserror::Error;

use crate::command::{AlarmKind, Target};

/// The result of a command. It is equal on all members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    /// Revision of the store after the command, for the header of the response.
    pub revision: Revision,
    /// The response, or the reason why the command was refused. A refused command changes nothing.
    pub result: Result<Response, Rejection>,
}

/// The response to a command, depending on its kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// To a put: the previous version, if it was requested and the key existed.
    Put(Option<Version>),
    /// To a deletion.
    DeleteRange(DeletedRange),
    /// To a transaction.
    Txn(TxnResponse),
    /// To a compaction.
    Compact,
    /// To the grant of a lease.
    LeaseGrant {
        /// Granted time to live in seconds.
        ttl: i64,
    },
    /// To all other commands.
    Done,
    /// To raising or clearing alarms: the affected alarms, as (member ID, kind).
    Alarm(Vec<(u64, AlarmKind)>),
}

/// The result of a deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeletedRange {
    /// Number of deleted keys.
    pub deleted: i64,
    /// Last versions of the deleted keys, if requested.
    pub previous: Vec<Version>,
}

/// The result of a read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RangeAnswer {
    /// The versions, in the requested order.
    pub versions: Vec<Version>,
    /// Whether the limit omitted versions.
    pub more: bool,
    /// Number of keys in the range, independent of the limit.
    pub count: i64,
    /// Whether to omit the values when sending the versions.
    pub keys_only: bool,
    /// Field that the versions are sorted by.
    pub target: Target,
}

/// The result of a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TxnResponse {
    /// Whether all comparisons held.
    pub succeeded: bool,
    /// Responses to the executed operations, in order.
    pub responses: Vec<OperationResponse>,
}

/// The response to one operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperationResponse {
    /// To a read.
    Range(RangeAnswer),
    /// To a put: the previous version, if it was requested and the key existed.
    Put(Option<Version>),
    /// To a deletion.
    DeleteRange(DeletedRange),
    /// To a nested transaction.
    Txn(TxnResponse),
}

/// Reasons to refuse a command or a read. All members refuse it for the same reason. The server
/// maps these to etcd's codes and texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Rejection {
    /// The key is empty.
    #[error("the key is empty")]
    EmptyKey,
    /// A put is to keep the value or lease of a key that does not exist.
    #[error("the key does not exist")]
    KeyNotFound,
    /// A put has `ignore_value` and a value.
    #[error("ignore_value is set, so value must be empty")]
    ValueProvided,
    /// A put has `ignore_lease` and a lease.
    #[error("ignore_lease is set, so lease must be 0")]
    LeaseProvided,
    /// A branch of a transaction puts a key twice, or both puts and deletes it.
    #[error("the transaction writes a key twice")]
    DuplicateKey,
    /// A transaction has too many operations or too many levels of nesting.
    #[error("the transaction has too many operations")]
    TooManyOperations,
    /// The requested revision has been compacted.
    #[error("the revision has been compacted")]
    Compacted,
    /// The requested revision is in the future.
    #[error("the revision is in the future")]
    FutureRevision,
    /// The lease does not exist.
    #[error("the lease does not exist")]
    LeaseNotFound,
    /// A lease with this ID already exists.
    #[error("the lease already exists")]
    LeaseExists,
    /// The time to live exceeds 9,000,000,000 seconds.
    #[error("the time to live exceeds 9000000000 seconds")]
    LeaseTtlTooLarge,
    /// The space quota is exceeded. Only commands that need no more space are accepted.
    #[error("the quota is exceeded")]
    NoSpace,
    /// The members' contents differ. An administrator has to resolve this.
    #[error("the members' contents differ")]
    Corrupt,
    /// The member does not exist.
    #[error("the member does not exist")]
    MemberNotFound,
    /// A member with this ID already exists.
    #[error("the member already exists")]
    MemberExists,
    /// Another member uses one of these peer URLs.
    #[error("another member uses one of these peer URLs")]
    PeerUrlExists,
    /// A downgrade is already in progress.
    #[error("a downgrade is already in progress")]
    DowngradeInProgress,
    /// There is no downgrade to cancel.
    #[error("there is no downgrade to cancel")]
    NoDowngrade,
    /// The cluster follows another one, where all changes are made.
    #[error("the cluster follows another one, and clients cannot write to it")]
    Follows,
    /// The cluster has data, so it cannot begin to follow another one.
    #[error("the cluster has data of its own")]
    NotEmpty,
    /// The change comes too late, or does not fit to what the cluster has of its source.
    #[error("the change does not fit to the state of following")]
    OutOfStep,
    /// The client has no identity, or a new user no name.
    #[error("the name of the user is empty")]
    UserNameEmpty,
    /// A new role has no name.
    #[error("the name of the role is empty")]
    RoleNameEmpty,
    /// The user has no permission for this.
    #[error("the user has no permission for this")]
    PermissionDenied,
    /// The user was created or got a new password after the identity was proven.
    #[error("the user has changed since the login")]
    OldAuthRevision,
    /// The user exists already.
    #[error("the user exists already")]
    UserExists,
    /// This member cannot read a value from its disk. Unlike all others, this differs between
    /// members. After a command that gives it, the state machine must be discarded.
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    /// The user does not exist.
    #[error("the user does not exist")]
    UserNotFound,
    /// The role exists already.
    #[error("the role exists already")]
    RoleExists,
    /// The role does not exist.
    #[error("the role does not exist")]
    RoleNotFound,
    /// The user does not have the role.
    #[error("the user does not have the role")]
    RoleNotGranted,
    /// The request has no permission to grant.
    #[error("no permission was given")]
    PermissionNotGiven,
    /// The role does not have the permission.
    #[error("the role does not have the permission")]
    PermissionNotGranted,
    /// The change would lock out the administrator, or the range of a permission is empty.
    #[error("the change to users or roles is not allowed")]
    InvalidAuthManagement,
    /// Authentication needs a user `root`.
    #[error("there is no user `root`")]
    RootUserNotFound,
    /// Authentication needs a user `root` with the role `root`.
    #[error("the user `root` does not have the role `root`")]
    RootRoleNotGranted,
}

impl Applied {
    /// Returns the value that the command could not read. The state machine must then be discarded.
    pub fn unreadable(&self) -> Option<Unreadable> {
        let Err(Rejection::Unreadable(lost)) = self.result else { return None };
        Some(lost)
    }
}

impl TxnResponse {
    /// Returns whether the transaction changed anything, and so has its own revision.
    pub fn has_changed(&self) -> bool {
        self.responses.iter().any(OperationResponse::has_changed)
    }

    /// Returns the number of versions in all responses.
    pub fn versions_len(&self) -> usize {
        let len = |response: &OperationResponse| match response {
            OperationResponse::Range(answer) => answer.versions.len(),
            OperationResponse::Put(previous) => usize::from(previous.is_some()),
            OperationResponse::DeleteRange(answer) => answer.previous.len(),
            OperationResponse::Txn(txn) => txn.versions_len(),
        };
        self.responses.iter().map(len).sum()
    }
}

impl OperationResponse {
    /// Returns whether the operation changed anything. In a transaction, the responses to the first
    /// such operation and all later ones have the transaction's revision in their headers. Earlier
    /// responses have the previous revision.
    pub fn has_changed(&self) -> bool {
        match self {
            OperationResponse::Range(_) => false,
            OperationResponse::Put(_) => true,
            OperationResponse::DeleteRange(deleted) => deleted.deleted != 0,
            OperationResponse::Txn(txn) => txn.has_changed(),
        }
    }
}
