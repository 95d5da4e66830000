//! Decides how the users of a store follow the `RaftUser`s.
//!
//! Each `RaftUser` has one role, and one user with a random suffix. A rotation adds a second user
//! with the same role, because a new password would end the tokens of the first one at once.
//!
//! ```text
//!  add the user ─► grant the role ─► write the Secret ─► overlap ─► delete the previous user
//! ```
//!
//! [`next`] decides about one name at a time, so one bad `RaftUser` holds up no other.
//!
//! # Invariants
//!
//! - The Secret decides the credentials, and the `RaftUser` the permissions. While the Secret is
//!   missing or unusable, the status stands in for it.
//! - Credentials work before they are in the Secret, and until their overlap ends.
//! - A managed user that neither names is deleted. So no finalizer is needed.
//! - Every change rests on objects that were just read. An error is never absence.
//! - Other users and roles never change.

mod decide;
mod gate;
mod names;
mod permissions;
mod status;

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::Timestamp;

use crate::crd::{PreviousUser, RaftUser, UserReason};

pub use decide::{next, overlap_end};
pub use gate::{Gate, gate, is_reserved};
pub(crate) use gate::{awaits_comparison, cluster_status, foreign_warning};
pub use names::{Scope, owner_of};
pub use permissions::{Grant, Keys};
pub use status::{event, is_settled, status};

/// What is known about one name.
#[derive(Clone, Debug)]
pub struct Facts<'a> {
    /// Time of the observation.
    pub now: Timestamp,
    /// The cluster.
    pub scope: &'a Scope,
    /// Name of the `RaftUser`, which may be gone.
    pub name: &'a str,
    /// The object, if it exists, or why it cannot be read.
    pub user: Result<Option<&'a RaftUser>, &'a str>,
    /// Its Secret.
    pub secret: SecretState,
    /// Whether both were read after the last step. Otherwise they come from an earlier list.
    pub is_fresh: bool,
    /// The permissions of its role, if that exists.
    pub role: Option<&'a [Grant]>,
    /// The users whose names have the form of its users' names, with their roles.
    pub users: &'a BTreeMap<String, BTreeSet<String>>,
    /// Result of a login with the Secret.
    pub login: Login,
    /// A name from [`Scope::new_user`] that was never in a Secret. The caller keeps it, and its
    /// password, from step to step.
    pub candidate: &'a str,
    /// Whether the cluster has `spec.auth`.
    pub has_auth: bool,
    /// Whether authentication is on.
    pub is_enforced: bool,
    /// Whether a new Secret can have what its client needs for TLS.
    pub can_issue: bool,
}

/// The Secret of a `RaftUser`.
#[derive(Clone, Debug, PartialEq)]
pub enum SecretState {
    /// It does not exist.
    Absent,
    /// It cannot be read. Holds the error.
    Unreadable(String),
    /// It has another owner or purpose. Holds that.
    Foreign(String),
    /// It lacks the user name or the password.
    Incomplete,
    /// It belongs to the `RaftUser`.
    Own {
        /// The users that it names.
        record: Record,
        /// Whether its metadata, endpoints and certificate need no change.
        is_current: bool,
    },
}

/// The users that a Secret names.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// The user whose password it holds.
    pub username: String,
    /// The `spec.rotation.generation` of that user.
    pub generation: u32,
    /// The users that it held before.
    pub previous: Vec<PreviousUser>,
}

/// Result of a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Login {
    /// The password is right, or cannot be tried.
    NotRefused,
    /// The password is wrong.
    Refused,
    /// The user was added without a password, and cannot get one.
    NoPassword,
}

/// One change. Steps about permissions concern the role of the `RaftUser`.
#[derive(Clone, Debug, PartialEq)]
pub enum UserStep {
    /// Adds the role.
    AddRole,
    /// Deletes the role.
    DeleteRole,
    /// Sets the access to some keys.
    Grant(Grant),
    /// Ends the access to some keys.
    Revoke(Keys),
    /// Adds the candidate, or the user in the Secret, with its password.
    AddUser(String),
    /// Deletes a user, which ends its password, certificate, tokens and watches.
    DeleteUser(String),
    /// Gives a user the password in the Secret.
    SetPassword(String),
    /// Grants the role to a user.
    GrantRole(String),
    /// Takes another role from a user: user and role.
    RevokeRole(String, String),
    /// Creates the Secret if none exists, or changes it at the version that was read.
    WriteSecret(Record),
}

/// What to do about one name.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// Read the `RaftUser` and its Secret from the API server, and ask again.
    ReadAgain,
    /// Execute a step, and ask again.
    Step(UserStep),
    /// Nothing is left to do for now.
    Rest(Verdict),
}

/// The state of a `RaftUser`, for its status.
#[derive(Clone, Debug, PartialEq)]
pub struct Verdict {
    /// Reason of the condition `Ready`.
    pub reason: UserReason,
    /// Its message.
    pub message: String,
    /// The users that are valid. `None` leaves those in the status.
    pub record: Option<Record>,
}

impl Verdict {
    /// Returns a verdict that leaves the users in the status.
    pub fn new(reason: UserReason, message: impl Into<String>) -> Verdict {
        Verdict { reason, message: message.into(), record: None }
    }

    /// Returns whether the Secret and the store are as the `RaftUser` asks.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        matches!(self.reason, UserReason::Applied | UserReason::NotEnforced)
    }
}
