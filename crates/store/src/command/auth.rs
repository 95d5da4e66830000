//! The sender of a command, and the commands that change users and roles.

use std::sync::Arc;

use bytes::Bytes;

/// The identity of the client that sent a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Caller {
    /// A user.
    User {
        /// Name of the user.
        name: Arc<str>,
        /// The auth revision at which the identity was proven.
        revision: u64,
    },
    /// The program that runs the cluster. It may do everything, whatever users there are.
    Operator,
}

/// A [`Caller`] that borrows its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallerRef<'a> {
    /// A user.
    User {
        /// Name of the user.
        name: &'a str,
        /// The auth revision at which the identity was proven.
        revision: u64,
    },
    /// The program that runs the cluster.
    Operator,
}

impl Caller {
    /// Returns the caller with its name borrowed.
    pub fn as_ref(&self) -> CallerRef<'_> {
        match self {
            Caller::User { name, revision } => CallerRef::User { name, revision: *revision },
            Caller::Operator => CallerRef::Operator,
        }
    }
}

/// A change to users or roles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AuthChange {
    /// Turns authentication on.
    Enable {
        /// The secret for tokens, if there is none yet. See [`SecretKind`](crate::SecretKind).
        secret: Bytes,
    },
    /// Turns authentication off.
    Disable,
    /// Adds a user.
    UserAdd {
        /// Name.
        name: String,
        /// Hash of the password. `None` for a user without password.
        password_hash: Option<String>,
    },
    /// Deletes a user.
    UserDelete {
        /// Name.
        name: String,
    },
    /// Changes a password. Users without password keep having none.
    UserChangePassword {
        /// Name.
        name: String,
        /// Hash of the password.
        password_hash: String,
    },
    /// Grants a role to a user.
    UserGrantRole {
        /// Name of the user.
        user: String,
        /// Name of the role.
        role: String,
    },
    /// Takes a role from a user.
    UserRevokeRole {
        /// Name of the user.
        user: String,
        /// Name of the role.
        role: String,
    },
    /// Adds a role without permissions.
    RoleAdd {
        /// Name.
        name: String,
    },
    /// Deletes a role, and takes it from all users.
    RoleDelete {
        /// Name.
        name: String,
    },
    /// Gives a permission to a role.
    RoleGrantPermission {
        /// Name of the role.
        role: String,
        /// The permission. A request without one is refused.
        permission: Option<Permission>,
    },
    /// Takes a permission from a role, whatever its kind.
    RoleRevokePermission {
        /// Name of the role.
        role: String,
        /// First key, as it was granted.
        key: Bytes,
        /// End of the range, as it was granted.
        range_end: Bytes,
    },
}

/// What a role allows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permission {
    /// Whether to read, write or both.
    pub kind: PermissionKind,
    /// First key.
    pub key: Bytes,
    /// End of the range: empty for a single key, `\0` for all keys from `key` on.
    pub range_end: Bytes,
}

/// The kind of a permission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PermissionKind {
    /// Only to read.
    Read,
    /// Only to write.
    Write,
    /// To read and to write.
    ReadWrite,
}
