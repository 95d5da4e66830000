//! Users, roles and permissions, as in etcd.
//!
//! ```text
//!   user alice ──┬─► role reader   READ       /config/ … /config0
//!                └─► role app      READWRITE  /app/    … /app0
//!   user root  ────► role root     everything, and all administration
//! ```
//!
//! A command carries its [`Caller`](crate::Caller). Whether the caller may execute it is decided
//! when the command is applied, with the permissions at that position of the log, so all members
//! decide alike.
//!
//! # Decisions
//!
//! - **Passwords never get here**, only their hashes.
//! - **An identity stays valid until its own user changes.** etcd refuses every identity that is
//!   older than the last change to any user or role, so that each new tenant disturbs all others.
//!   Here each user remembers the revision of its creation or last password, and only older
//!   identities are refused.
//! - **The ranges of a user are merged when a role changes**, so that a check is one search.
//!
//! Reference: etcd 3.7.1, `server/auth`.

mod access;
mod change;
mod encoding;
mod ranges;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

pub use self::access::Access;
use self::ranges::Ranges;
use crate::command::{Permission, PermissionKind};
use crate::response::Rejection;

/// A user that was read from a file of etcd: name, hash of the password, and roles.
pub(crate) type ImportedUser = (Arc<str>, Option<Arc<str>>, Vec<Arc<str>>);

/// The name of the first administrator, who must exist while authentication is on.
pub const ROOT: &str = "root";

/// The auth revision of a new cluster.
const FIRST_REVISION: u64 = 1;

/// Users, roles, and whether authentication is on. Clones share their data until one changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Auth(Arc<State>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct State {
    is_enabled: bool,
    /// Counts the changes. Independent of the revision of the keys.
    revision: u64,
    /// With which members sign and check the tokens of users. Empty while authentication is off.
    secret: Bytes,
    users: BTreeMap<Arc<str>, Arc<User>>,
    roles: BTreeMap<Arc<str>, Arc<Role>>,
}

/// A user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// The hash of the password. `None` for a user who has none and needs a certificate.
    pub password_hash: Option<Arc<str>>,
    /// Names of the user's roles.
    pub roles: BTreeSet<Arc<str>>,
    /// The auth revision of the user's creation or last password. Older identities are refused.
    pub since: u64,
    readable: Ranges,
    writable: Ranges,
}

/// A role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Role {
    /// The permissions, sorted by key.
    pub permissions: Vec<Permission>,
}

impl Default for Auth {
    fn default() -> Auth {
        Auth(Arc::new(State {
            is_enabled: false,
            revision: FIRST_REVISION,
            secret: Bytes::new(),
            users: BTreeMap::new(),
            roles: BTreeMap::new(),
        }))
    }
}

impl Auth {
    /// Returns whether clients need an identity.
    pub fn is_enabled(&self) -> bool {
        self.0.is_enabled
    }

    /// Returns whether this is the same state, and not only an equal one.
    pub fn is_same_as(&self, other: &Auth) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns the auth revision, which counts the changes.
    pub fn revision(&self) -> u64 {
        self.0.revision
    }

    /// Returns the secret with which tokens are signed.
    pub fn secret(&self) -> &[u8] {
        &self.0.secret
    }

    /// Returns a user.
    pub fn user(&self, name: &str) -> Option<&User> {
        self.0.users.get(name).map(Arc::as_ref)
    }

    /// Returns a role.
    pub fn role(&self, name: &str) -> Option<&Role> {
        self.0.roles.get(name).map(Arc::as_ref)
    }

    /// Returns the names of all users, sorted.
    pub fn users(&self) -> impl Iterator<Item = &str> {
        self.0.users.keys().map(AsRef::as_ref)
    }

    /// Returns the names of all roles, sorted.
    pub fn roles(&self) -> impl Iterator<Item = &str> {
        self.0.roles.keys().map(AsRef::as_ref)
    }

    /// Returns whether nothing was ever changed, as snapshot format 1 requires.
    pub(crate) fn is_new(&self) -> bool {
        *self == Auth::default()
    }

    /// Returns users and roles that were read from a file of etcd. All identities from before are
    /// invalid.
    pub(crate) fn import(
        is_enabled: bool,
        revision: Option<u64>,
        secret: Bytes,
        users: Vec<ImportedUser>,
        roles: Vec<(Arc<str>, Vec<Permission>)>,
    ) -> Auth {
        let revision = revision.unwrap_or(FIRST_REVISION).max(FIRST_REVISION);
        let role = |(name, permissions)| (name, Arc::new(Role { permissions }));
        let roles = roles.into_iter().map(role).collect();
        let mut state = State { is_enabled, revision, secret, users: BTreeMap::new(), roles };
        for (name, password_hash, roles) in users {
            let (readable, writable) = (Ranges::default(), Ranges::default());
            let roles = roles.into_iter().collect();
            let mut user = User { password_hash, roles, since: revision, readable, writable };
            state.merge(&mut user);
            state.users.insert(name, Arc::new(user));
        }
        Auth(Arc::new(state))
    }

    /// Returns this state with the secret of another one, unless it has its own.
    pub(crate) fn with_secret_of(mut self, other: &Auth) -> Auth {
        if self.secret().is_empty() && !other.secret().is_empty() {
            Arc::make_mut(&mut self.0).secret = other.0.secret.clone();
        }
        self
    }

    /// Makes all identities from before a restore invalid.
    pub(crate) fn reset_for_new_cluster(&mut self, passed_over: u64) {
        if self.is_new() {
            return;
        }
        let state = Arc::make_mut(&mut self.0);
        state.revision = state.revision.saturating_add(passed_over.max(1));
        for user in state.users.values_mut() {
            Arc::make_mut(user).since = state.revision;
        }
    }
}

impl State {
    /// Computes the ranges of a user from the user's roles.
    fn merge(&self, user: &mut User) {
        let permissions: Vec<&Permission> = user
            .roles
            .iter()
            .filter_map(|role| self.roles.get(role))
            .flat_map(|role| &role.permissions)
            .collect();
        let allowing = |kind| {
            let allow = move |permission: &&&Permission| {
                permission.kind == kind || permission.kind == PermissionKind::ReadWrite
            };
            Ranges::merge(permissions.iter().filter(allow).copied())
        };
        let ranges = (allowing(PermissionKind::Read), allowing(PermissionKind::Write));
        (user.readable, user.writable) = ranges;
    }

    /// Changes a user.
    fn change_user(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut User) -> Result<(), Rejection>,
    ) -> Result<(), Rejection> {
        let mut user = User::clone(self.users.get(name).ok_or(Rejection::UserNotFound)?);
        change(&mut user)?;
        self.merge(&mut user);
        self.users.insert(Arc::from(name), Arc::new(user));
        Ok(())
    }

    /// Merges the ranges of all users with a role again.
    fn merge_members(&mut self, role: &str) {
        let mut users = std::mem::take(&mut self.users);
        for user in users.values_mut().filter(|user| user.roles.contains(role)) {
            self.merge(Arc::make_mut(user));
        }
        self.users = users;
    }
}

impl User {
    /// Returns whether the user may do everything.
    pub fn is_root(&self) -> bool {
        self.roles.contains(ROOT)
    }
}
