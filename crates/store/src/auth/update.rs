//! Taking over the users and roles of a followed cluster, without disturbing those that stay.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::{Auth, ROOT, Role, State, User};
use crate::command::Permission;
use crate::response::Rejection;

/// What a client can ask about users and roles: all but the passwords.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listing {
    /// The roles of each user.
    pub users: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
    /// The permissions of each role. None for the role `root`, whose own ones are never shown.
    pub roles: BTreeMap<Arc<str>, Vec<Permission>>,
}

/// The difference between two states of users and roles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsersUpdate {
    /// The auth revision of the state that it fits, and whether authentication is on there.
    pub(crate) before: (u64, bool),
    /// The later state, with only the users and roles that are new or differ.
    pub(crate) changed: Auth,
    pub(crate) gone_users: Vec<String>,
    pub(crate) gone_roles: Vec<String>,
}

impl Auth {
    /// Returns what a client can ask about this state.
    pub fn listing(&self) -> Listing {
        let user = |(name, user): (&Arc<str>, &Arc<User>)| (name.clone(), user.roles.clone());
        let role = |(name, role): (&Arc<str>, &Arc<Role>)| {
            (name.clone(), role.permissions.iter().filter(|_| **name != *ROOT).cloned().collect())
        };
        Listing {
            users: self.0.users.iter().map(user).collect(),
            roles: self.0.roles.iter().map(role).collect(),
        }
    }

    /// Returns this state with another auth revision, and with authentication on or off.
    pub fn at(&self, revision: u64, is_enabled: bool) -> Auth {
        Auth(Arc::new(State { revision, is_enabled, ..State::clone(&self.0) }))
    }

    /// Returns this state with the roles and grants of a listing. Users that it lacks are gone, and
    /// those that only it has are left out, because their passwords are unknown.
    pub fn with_listing(&self, listing: &Listing) -> Auth {
        let mut state = State::new(self.is_enabled(), self.revision(), Bytes::new());
        for (name, roles) in &listing.users {
            let user = self.user(name).map(|user| User { roles: roles.clone(), ..user.clone() });
            state.set_user(name, user.map(Arc::new));
        }
        for (name, permissions) in &listing.roles {
            let hidden = self.0.roles.get(name).filter(|_| **name == *ROOT).cloned();
            let listed = || Arc::new(Role::new(permissions.iter().cloned().collect()));
            state.set_role(name, Some(hidden.unwrap_or_else(listed)));
        }
        Auth(Arc::new(state))
    }

    /// Returns what turns this state into a later one; `None` if they do not differ.
    pub fn update_to(&self, later: &Auth) -> Option<UsersUpdate> {
        let mut changed = State::new(later.is_enabled(), later.revision(), Bytes::new());
        for (name, user) in later.0.users.iter() {
            let is_same = |ours: &User| {
                (&ours.password_hash, &ours.roles) == (&user.password_hash, &user.roles)
            };
            if !self.user(name).is_some_and(is_same) {
                changed.set_user(name, Some(user.clone()));
            }
        }
        for (name, role) in
            later.0.roles.iter().filter(|(name, role)| self.role(name) != Some(role))
        {
            changed.set_role(name, Some(role.clone()));
        }
        let update = UsersUpdate {
            before: (self.revision(), self.is_enabled()),
            changed: Auth(Arc::new(changed)),
            gone_users: self
                .users()
                .filter(|name| later.user(name).is_none())
                .map(Into::into)
                .collect(),
            gone_roles: self
                .roles()
                .filter(|name| later.role(name).is_none())
                .map(Into::into)
                .collect(),
        };
        let has_changes = update.before != (later.revision(), later.is_enabled())
            || update.changed.bytes() + update.gone_users.len() + update.gone_roles.len() != 0;
        has_changes.then_some(update)
    }

    /// Returns an update that fits this state, and changes nothing.
    pub fn empty_update(&self) -> UsersUpdate {
        let changed = Auth(Arc::new(State::new(self.is_enabled(), self.revision(), Bytes::new())));
        let before = (self.revision(), self.is_enabled());
        UsersUpdate { before, changed, gone_users: Vec::new(), gone_roles: Vec::new() }
    }

    /// Makes an update. Identities stay valid, except those of users with another password.
    pub(crate) fn update(&mut self, update: &UsersUpdate) -> Result<(), Rejection> {
        let UsersUpdate { before, changed, gone_users, gone_roles } = update;
        if *before != (self.revision(), self.is_enabled()) || changed.revision() < self.revision() {
            return Err(Rejection::OutOfStep);
        }
        let mut state = State::clone(&self.at(changed.revision(), changed.is_enabled()).0);
        for name in gone_users {
            state.set_user(name, None);
        }
        for name in gone_roles {
            state.set_role(name, None);
        }
        for (name, user) in changed.0.users.iter() {
            let mut user =
                User::new(user.password_hash.clone(), user.roles.clone(), state.revision);
            if let Some(ours) = self.user(name) {
                user.created = ours.created;
                if ours.password_hash == user.password_hash {
                    user.since = ours.since;
                }
            }
            state.set_user(name, Some(Arc::new(user)));
        }
        for (name, role) in changed.0.roles.iter() {
            state.set_role(name, Some(role.clone()));
        }
        self.0 = Arc::new(state);
        Ok(())
    }

    /// Returns a later state in which identities stay valid, as after [`Auth::update`]. `None` if
    /// it is an earlier one.
    pub(crate) fn continued_by(&self, later: &Auth) -> Option<Auth> {
        let mut continued = self.clone();
        self.update_to(later).map_or(Ok(()), |update| continued.update(&update)).ok()?;
        Some(continued)
    }
}
