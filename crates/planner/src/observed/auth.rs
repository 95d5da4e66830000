//! Observed state of authentication: users, passwords and the operator's token.

use std::collections::BTreeSet;
use std::hash::Hash;

use super::id::{Ordinal, Uid};
use crate::crd::UsersStatus;

/// Observed state of authentication.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ObservedAuth {
    /// The Secret with the operator's token, if it exists.
    pub token: Option<ObservedToken>,
    /// The password for the user `root` in the Secret that the specification names. `None` if it
    /// names none.
    pub password: Option<Password>,
    /// The report of a member. `None` if no member with a quorum answers.
    pub report: Option<AuthReport>,
    /// Members that do not know the operator's token, although authentication is on.
    pub distrusting: BTreeSet<Ordinal>,
    /// Whether a `RaftUser` names the cluster.
    pub has_raft_users: bool,
    /// This operator's last comparison of the users with the `RaftUser`s.
    pub comparison: Option<UsersStatus>,
}

/// The Secret with the operator's token.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ObservedToken {
    /// UID of the Secret. The token never changes within one Secret.
    pub uid: Uid,
    /// Whether the Secret is deleted with the cluster.
    pub is_owned: bool,
    /// The password that the operator last gave to the user `root`, if it did.
    pub applied: Option<AppliedPassword>,
}

/// What the operator recorded about the password of the user `root`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum AppliedPassword {
    /// The user has no password, and cannot get one.
    NoPassword,
    /// Keyed hash of the password.
    Digest(String),
}

/// The password that a Secret holds for the user `root`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Password {
    /// There is none. Holds the reason, with a remedy.
    Missing(String),
    /// Keyed hash of the password.
    Digest(String),
}

/// A member's report about authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AuthReport {
    /// Whether clients must authenticate.
    pub is_enabled: bool,
    /// A number that rises with each change of a user or a role.
    pub revision: u64,
    /// The user `root`.
    pub root: RootUser,
}

/// The user `root`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RootUser {
    /// The members run a build of version 0.1.0 that does not support users.
    Unsupported,
    /// Authentication is on, and the members refuse to tell the operator.
    Hidden,
    /// It does not exist.
    Absent,
    /// It exists, and lacks the role `root`.
    Ordinary,
    /// It exists, and has the role `root`.
    Administrator,
}
