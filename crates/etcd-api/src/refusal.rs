//! Errors that clients receive: etcd's codes and texts.
//!
//! Clients match the exact text, and then the code, so both are defined only here.

use tonic::{Code, Status};

/// Declares [`Refusal`] with the code and text of each variant.
macro_rules! refusals {
    ($($(#[doc = $doc:literal])+ $name:ident = $code:ident, $text:literal;)+) => {
        /// Error that a client receives.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Refusal {
            $($(#[doc = $doc])+ $name,)+
        }

        impl Refusal {
            /// All variants.
            #[cfg(test)]
            const ALL: &[Refusal] = &[$(Refusal::$name,)+];

            /// Returns etcd's code for the error.
            #[must_use]
            pub fn code(self) -> Code {
                match self {
                    $(Refusal::$name => Code::$code,)+
                }
            }

            /// Returns etcd's text for the error.
            #[must_use]
            pub fn text(self) -> &'static str {
                match self {
                    $(Refusal::$name => $text,)+
                }
            }
        }
    };
}

refusals! {
    /// A key is empty.
    EmptyKey = InvalidArgument, "etcdserver: key is not provided";
    /// A put with `ignore_value` or `ignore_lease` names a key that does not exist, or a
    /// transaction contains an empty operation.
    KeyNotFound = InvalidArgument, "etcdserver: key not found";
    /// A put has both `ignore_value` and a value.
    ValueProvided = InvalidArgument, "etcdserver: value is provided";
    /// A put has both `ignore_lease` and a lease.
    LeaseProvided = InvalidArgument, "etcdserver: lease is provided";
    /// A transaction has more comparisons or operations than `--max-txn-ops`.
    TooManyOperations = InvalidArgument, "etcdserver: too many operations in txn request";
    /// A transaction writes a key twice in one branch.
    DuplicateKey = InvalidArgument, "etcdserver: duplicate key given in txn request";
    /// The sort order of a range is unknown.
    InvalidSortOption = InvalidArgument, "etcdserver: invalid sort option";
    /// A request is larger than `--max-request-bytes`.
    RequestTooLarge = InvalidArgument, "etcdserver: request is too large";
    /// The client's version is not text.
    InvalidClientVersion = InvalidArgument, "etcdserver: invalid client api version";
    /// The revision was compacted.
    Compacted = OutOfRange, "etcdserver: mvcc: required revision has been compacted";
    /// The revision does not exist yet.
    FutureRevision = OutOfRange, "etcdserver: mvcc: required revision is a future revision";
    /// The quota is exceeded.
    NoSpace = ResourceExhausted, "etcdserver: mvcc: database space exceeded";
    /// The lease does not exist.
    LeaseNotFound = NotFound, "etcdserver: requested lease not found";
    /// A lease with this ID exists already.
    LeaseExists = FailedPrecondition, "etcdserver: lease already exists";
    /// The time to live exceeds 9,000,000,000 s.
    LeaseTtlTooLarge = OutOfRange, "etcdserver: too large lease TTL";
    /// The watch was closed.
    WatchCanceled = Cancelled, "etcdserver: watch canceled";
    /// A member with this ID exists already.
    MemberExists = FailedPrecondition, "etcdserver: member ID already exist";
    /// Another member has one of these peer URLs.
    PeerUrlExists = FailedPrecondition, "etcdserver: Peer URLs already exists";
    /// The change would leave the cluster without a quorum of started members.
    NotEnoughStarted =
        FailedPrecondition, "etcdserver: re-configuration failed due to not enough started members";
    /// The peer URLs are invalid.
    BadMemberUrls = InvalidArgument, "etcdserver: given member URLs are invalid";
    /// The member does not exist, or was removed.
    MemberNotFound = NotFound, "etcdserver: member not found";
    /// The member is a voter already.
    MemberNotLearner = FailedPrecondition, "etcdserver: can only promote a learner member";
    /// The learner's log is too far behind.
    LearnerNotReady = FailedPrecondition,
        "etcdserver: can only promote a learner member which is in sync with leader";
    /// The cluster has as many learners as it may have.
    TooManyLearners = FailedPrecondition, "etcdserver: too many learner members in cluster";
    /// Learners do not serve this RPC.
    NotSupportedForLearner = FailedPrecondition, "etcdserver: rpc not supported for learner";
    /// Too many requests are waiting.
    TooManyRequests = ResourceExhausted, "etcdserver: too many requests";
    /// No leader is known.
    NoLeader = Unavailable, "etcdserver: no leader";
    /// Only the leader can do this.
    NotLeader = FailedPrecondition, "etcdserver: not leader";
    /// Another member became the leader, and the request was lost.
    LeaderChanged = Unavailable, "etcdserver: leader changed";
    /// The member that is to become leader is not a voter.
    BadTransferee = FailedPrecondition, "etcdserver: bad leader transferee";
    /// The member is shutting down.
    Stopped = Unavailable, "etcdserver: server stopped";
    /// The member's data is in doubt. The request had no effect. etcd has no such error.
    Quarantined = Unavailable,
        "holdfast: this member's data differs from its cluster's: use another member";
    /// A recovery has replaced the member's cluster. The request had no effect. etcd has no such
    /// error.
    Superseded = Unavailable, "holdfast: this member has stopped serving, because a recovery has \
         replaced its cluster: use a member of the recovered cluster";
    /// Both for etcd's Go client, which sends a write to another member only after this text.
    NoConnection = Unavailable, "there is no connection available";
    /// No leader was found before the client's deadline. The text is Go's.
    NeverProposed = DeadlineExceeded, "context deadline exceeded";
    /// The request timed out.
    Timeout = Unavailable, "etcdserver: request timed out";
    /// The request timed out, and the leader was lost in the meantime.
    TimeoutLeaderLost =
        Unavailable, "etcdserver: request timed out, possibly due to previous leader failure";
    /// The request timed out, and the connection to the leader was lost in the meantime.
    TimeoutConnectionLost = Unavailable,
        "etcdserver: request timed out, possibly due to connection lost";
    /// This member did not catch up with the leader in time.
    TimeoutWaitingForApplied =
        Unavailable, "etcdserver: request timed out, waiting for the applied index took too long";
    /// The leadership transfer timed out.
    TimeoutTransfer = Unavailable, "etcdserver: request timed out, leader transfer took too long";
    /// Too few members are reachable, or have been connected for long enough.
    Unhealthy = Unavailable, "etcdserver: unhealthy cluster";
    /// Members have different data.
    Corrupt = DataLoss, "etcdserver: corrupt cluster";
    /// The cluster follows another one.
    Follows = FailedPrecondition, "holdfast: this cluster follows another one and takes no writes: \
         write to the other one, or promote this one with `holdfast follow promote`";
    /// A cluster with data is to follow another one.
    NotEmpty = FailedPrecondition,
        "holdfast: this cluster has data of its own, so it cannot follow another one";
    /// A change in following another cluster comes too late.
    OutOfStep = FailedPrecondition,
        "holdfast: this cluster does not follow another one, or the request came too late";
    /// The target version of a downgrade is malformed.
    WrongDowngradeVersion = InvalidArgument, "etcdserver: wrong downgrade target version format";
    /// The cluster cannot be downgraded to this version.
    InvalidDowngradeTarget = InvalidArgument, "etcdserver: invalid downgrade target version";
    /// The cluster has not agreed on a version yet.
    ClusterVersionUnavailable =
        FailedPrecondition, "etcdserver: cluster version not found during downgrade";
    /// A downgrade is in progress.
    DowngradeInProgress = FailedPrecondition, "etcdserver: cluster has a downgrade job in progress";
    /// No downgrade is in progress.
    NoDowngrade = FailedPrecondition, "etcdserver: no inflight downgrade job";
    /// A client logs in, but there are no users.
    AuthNotEnabled = FailedPrecondition, "etcdserver: authentication is not enabled";
    /// A client needs an identity and has none, or a new user has no name.
    UserNameEmpty = InvalidArgument, "etcdserver: user name is empty";
    /// A new role has no name.
    RoleNameEmpty = InvalidArgument, "etcdserver: role name is empty";
    /// A role is to get a permission, but the request has none.
    PermissionNotGiven = InvalidArgument, "etcdserver: permission not given";
    /// The change would lock out the administrator, or the range of a permission is empty.
    InvalidAuthManagement = InvalidArgument, "etcdserver: invalid auth management";
    /// The user has changed since the login.
    OldAuthRevision = InvalidArgument, "etcdserver: revision of auth store is old";
    /// The name or password of a login is wrong.
    AuthFailed = InvalidArgument,
        "etcdserver: authentication failed, invalid user ID or password";
    /// Authentication needs a user `root`.
    RootUserNotFound = FailedPrecondition, "etcdserver: root user does not exist";
    /// Authentication needs a user `root` with the role `root`.
    RootRoleNotGranted = FailedPrecondition, "etcdserver: root user does not have root role";
    /// The user exists already.
    UserExists = FailedPrecondition, "etcdserver: user name already exists";
    /// The user does not exist.
    UserNotFound = FailedPrecondition, "etcdserver: user name not found";
    /// The role exists already.
    RoleExists = FailedPrecondition, "etcdserver: role name already exists";
    /// The role does not exist.
    RoleNotFound = FailedPrecondition, "etcdserver: role name not found";
    /// The user does not have the role.
    RoleNotGranted = FailedPrecondition, "etcdserver: role is not granted to the user";
    /// The role does not have the permission.
    PermissionNotGranted = FailedPrecondition,
        "etcdserver: permission is not granted to the role";
    /// The user may not do this.
    PermissionDenied = PermissionDenied, "etcdserver: permission denied";
    /// The token is unknown or has expired.
    InvalidAuthToken = Unauthenticated, "etcdserver: invalid auth token";
    /// A user without password tries to log in.
    NoPasswordUser = Unknown,
        "auth: authentication failed, password was given for no password user";
    /// This member has no key to sign tokens with.
    VerifyOnly = Unknown, "auth: token signing attempted with verify-only key";
    /// bcrypt ignores what follows 72 bytes.
    PasswordTooLong = Unknown, "bcrypt: password length exceeds 72 bytes";
    /// The action of a request is unknown.
    UnknownMethod = InvalidArgument, "etcdserver: unknown method";
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Status {
        Status::new(refusal.code(), refusal.text())
    }
}

/// Returns the error for an unknown enum value in a request.
pub fn unknown(field: &str, value: i32, known: &str) -> Status {
    Status::invalid_argument(format!("etcdserver: {field} is {value}, but must be one of {known}"))
}

#[cfg(test)]
mod tests;
