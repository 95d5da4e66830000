//! Users, roles and permissions, as in etcd.
//!
//! ```text
//!   user alice ──┬─► role reader   READ       /config/ … /config0
//!                └─► role app      READWRITE  /app/    … /app0
//!   user root  ────► role root     everything, and all administration
//! ```
//!
//! A command carries its [`Caller`]. Whether the caller may execute it is decided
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
//! - **The ranges of a role are merged at the first check after a change**, and all its users share
//!   them. A check is one search for each role of the user.
//! - **The maps are persistent.** Each published state keeps its own users and roles, so a change
//!   copies one path of a tree, not all of them.
//!
//! Reference: etcd 3.7.1, `server/auth`.

mod access;
mod change;
mod deleted;
mod encoding;
mod permissions;
mod ranges;
mod secret;
#[cfg(test)]
mod tests;
mod update;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use rpds::RedBlackTreeMapSync;

pub use self::access::Access;
use self::deleted::Deleted;
pub use self::permissions::Permissions;
use self::ranges::Ranges;
pub use self::secret::{SECRET_BYTES, SecretKind};
pub use self::update::{Listing, UsersUpdate};
use crate::command::{Caller, Permission, PermissionKind};

/// A user that was read from a file of etcd: name, hash of the password, and roles.
pub(crate) type ImportedUser = (Arc<str>, Option<Arc<str>>, Vec<Arc<str>>);

/// The name of the first administrator, who must exist while authentication is on.
pub const ROOT: &str = "root";

/// The auth revision of a new cluster.
const FIRST_REVISION: u64 = 1;

/// Size that a user, a role, a grant or a permission counts in addition to its texts, in bytes.
const ENTRY_BYTES: usize = 64;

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
    users: RedBlackTreeMapSync<Arc<str>, Arc<User>>,
    roles: RedBlackTreeMapSync<Arc<str>, Arc<Role>>,
    deleted: Deleted,
    /// Size of all users and roles, in bytes.
    bytes: usize,
}

/// A user.
#[derive(Clone, Debug, Eq)]
pub struct User {
    /// The hash of the password. `None` for a user who has none and needs a certificate.
    pub password_hash: Option<Arc<str>>,
    /// Names of the user's roles.
    pub roles: BTreeSet<Arc<str>>,
    /// The auth revision of the user's creation or last password. Older identities are refused.
    pub since: u64,
    /// The auth revision of its creation. It is not stored, so it is `since` after a snapshot.
    created: u64,
}

/// A role.
#[derive(Clone, Debug, Default, Eq)]
pub struct Role {
    /// What it allows.
    pub permissions: Permissions,
    readable: OnceLock<Ranges>,
    writable: OnceLock<Ranges>,
}

impl Default for Auth {
    fn default() -> Auth {
        Auth(Arc::new(State::new(false, FIRST_REVISION, Bytes::new())))
    }
}

impl State {
    fn new(is_enabled: bool, revision: u64, secret: Bytes) -> State {
        let (users, roles) = (RedBlackTreeMapSync::new_sync(), RedBlackTreeMapSync::new_sync());
        State { is_enabled, revision, secret, users, roles, deleted: Deleted::default(), bytes: 0 }
    }

    /// Adds, replaces or removes a user. Returns whether there was one.
    fn set_user(&mut self, name: &str, user: Option<Arc<User>>) -> bool {
        match (self.users.contains_key(name), &user) {
            (true, None) => self.deleted.add(name),
            (false, Some(_)) => self.deleted.remove(name),
            (true, Some(_)) | (false, None) => {}
        }
        set(&mut self.users, &mut self.bytes, (name, user), User::bytes)
    }

    /// Adds, replaces or removes a role. Returns whether there was one.
    fn set_role(&mut self, name: &str, role: Option<Arc<Role>>) -> bool {
        set(&mut self.roles, &mut self.bytes, (name, role), |role| role.permissions.bytes())
    }
}

/// Changes an entry of a map, and keeps count of the bytes. Returns whether there was one.
fn set<T>(
    map: &mut RedBlackTreeMapSync<Arc<str>, Arc<T>>,
    bytes: &mut usize,
    (name, value): (&str, Option<Arc<T>>),
    bytes_of: impl Fn(&T) -> usize,
) -> bool {
    let size = |value: &Arc<T>| ENTRY_BYTES + name.len() + bytes_of(value);
    let before = map.get(name).map(size);
    *bytes = *bytes + value.as_ref().map_or(0, size) - before.unwrap_or(0);
    match value {
        Some(value) => map.insert_mut(Arc::from(name), value),
        None => drop(map.remove_mut(name)),
    }
    before.is_some()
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

    /// Returns the size of all users and roles in bytes, which counts for the quota.
    pub fn bytes(&self) -> usize {
        self.0.bytes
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

    /// Returns the identity of a stream that was valid when the stream began. It outlasts new
    /// passwords, but not its user.
    pub fn renewed(&self, caller: &Caller) -> Caller {
        match caller {
            Caller::User { name, revision }
                if self.user(name).is_some_and(|user| user.created <= *revision) =>
            {
                Caller::User { name: Arc::clone(name), revision: self.revision() }
            }
            Caller::User { .. } | Caller::Operator => caller.clone(),
        }
    }

    /// Returns whether an identity is from before its user's creation or last password.
    pub fn is_outdated(&self, caller: &Caller) -> bool {
        match caller {
            Caller::User { name, revision } => {
                self.user(name).is_some_and(|user| *revision < user.since)
            }
            Caller::Operator => false,
        }
    }

    /// Returns this state for a file that leaves the member. A cluster that is restored from it
    /// makes a secret of its own.
    pub fn without_secret(&self) -> Auth {
        Auth(Arc::new(State { secret: Bytes::new(), ..State::clone(&self.0) }))
    }

    /// Returns whether nothing was ever changed, as snapshot format 1 requires.
    pub fn is_new(&self) -> bool {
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
        let mut state = State::new(is_enabled, revision, secret);
        for (name, password_hash, roles) in users {
            let user = User::new(password_hash, roles.into_iter().collect(), revision);
            state.set_user(&name, Some(Arc::new(user)));
        }
        for (name, permissions) in roles {
            state.set_role(&name, Some(Arc::new(Role::new(permissions.into_iter().collect()))));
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

    /// Makes all identities from before a restore invalid, and drops the secret, which files of
    /// 0.1.0 hold.
    pub(crate) fn reset_for_new_cluster(&mut self, passed_over: u64) {
        if self.is_new() {
            return;
        }
        let state = Arc::make_mut(&mut self.0);
        state.revision = state.revision.saturating_add(passed_over.max(1));
        state.secret = Bytes::new();
        for name in state.users.clone().keys() {
            let user = state.users.get_mut(name).expect("it was listed");
            Arc::make_mut(user).since = state.revision;
        }
    }
}

impl User {
    fn new(password_hash: Option<Arc<str>>, roles: BTreeSet<Arc<str>>, since: u64) -> User {
        User { password_hash, roles, since, created: since }
    }

    fn bytes(&self) -> usize {
        let grants: usize = self.roles.iter().map(|role| ENTRY_BYTES + role.len()).sum();
        self.password_hash.as_ref().map_or(0, |hash| hash.len()) + grants
    }

    /// Returns whether the user may do everything.
    pub fn is_root(&self) -> bool {
        self.roles.contains(ROOT)
    }
}

impl PartialEq for User {
    /// Compares what is stored.
    fn eq(&self, other: &User) -> bool {
        let User { password_hash, roles, since, created: _ } = self;
        (password_hash, roles, since) == (&other.password_hash, &other.roles, &other.since)
    }
}

impl Role {
    fn new(permissions: Permissions) -> Role {
        Role { permissions, ..Role::default() }
    }

    /// Returns the keys that the role allows to read or write.
    fn ranges(&self, access: Access) -> &Ranges {
        let (merged, kind) = match access {
            Access::Read => (&self.readable, PermissionKind::Read),
            Access::Write => (&self.writable, PermissionKind::Write),
        };
        let allows = |permission: &&Permission| {
            permission.kind == kind || permission.kind == PermissionKind::ReadWrite
        };
        merged.get_or_init(|| Ranges::of(self.permissions.iter().filter(allows)))
    }
}

impl PartialEq for Role {
    fn eq(&self, other: &Role) -> bool {
        self.permissions == other.permissions
    }
}
