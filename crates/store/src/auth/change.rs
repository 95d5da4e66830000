//! Changes to users and roles. Who may make them is decided in the module `access`.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use mvcc::KeyRange;

use super::{Auth, ROOT, Role, SecretKind, State, User};
use crate::command::{AuthChange, Permission};
use crate::response::Rejection;

impl Auth {
    /// Makes a change. A refused change has no effect.
    pub(crate) fn change(&mut self, change: &AuthChange) -> Result<(), Rejection> {
        let mut state = State::clone(&self.0);
        if state.change(change)? == Effect::Counted {
            state.revision += 1;
        }
        self.0 = Arc::new(state);
        Ok(())
    }
}

/// Whether a change raises the auth revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Effect {
    Counted,
    NotCounted,
}

impl State {
    fn change(&mut self, change: &AuthChange) -> Result<Effect, Rejection> {
        match change {
            AuthChange::Enable { secret } => return self.enable(secret),
            AuthChange::Disable if !self.is_enabled => return Ok(Effect::NotCounted),
            AuthChange::Disable => {
                self.is_enabled = false;
                self.secret = Bytes::new();
            }
            AuthChange::UserAdd { name, password_hash } => {
                self.add_user(name, password_hash.as_deref())?;
            }
            AuthChange::UserDelete { name } => {
                self.protect(name == ROOT)?;
                self.set_user(name, None).then_some(()).ok_or(Rejection::UserNotFound)?;
            }
            AuthChange::UserChangePassword { name, password_hash } => {
                let since = self.revision + 1;
                self.change_user(name, |user| {
                    user.since = since;
                    if user.password_hash.is_some() {
                        user.password_hash = Some(Arc::from(&**password_hash));
                    }
                    Ok(())
                })?;
            }
            AuthChange::UserGrantRole { user, role } => return self.grant_role(user, role),
            AuthChange::UserRevokeRole { user, role } => {
                self.protect(user == ROOT && role == ROOT)?;
                self.change_user(user, |user| {
                    let was_granted = user.roles.remove(&**role);
                    if was_granted { Ok(()) } else { Err(Rejection::RoleNotGranted) }
                })?;
            }
            AuthChange::RoleAdd { name } => {
                if name.is_empty() {
                    return Err(Rejection::RoleNameEmpty);
                }
                if self.roles.contains_key(&**name) {
                    return Err(Rejection::RoleExists);
                }
                self.set_role(name, Some(Arc::default()));
            }
            AuthChange::RoleDelete { name } => self.delete_role(name)?,
            AuthChange::RoleGrantPermission { role, permission } => {
                let permission = permission.as_ref().ok_or(Rejection::PermissionNotGiven)?;
                if !is_valid(permission) {
                    return Err(Rejection::InvalidAuthManagement);
                }
                self.change_role(role, |role| {
                    role.permissions.grant(permission);
                    Ok(())
                })?;
            }
            AuthChange::RoleRevokePermission { role, key, range_end } => {
                self.change_role(role, |role| {
                    let was_granted = role.permissions.revoke(key, range_end);
                    if was_granted { Ok(()) } else { Err(Rejection::PermissionNotGranted) }
                })?;
            }
        }
        Ok(Effect::Counted)
    }

    /// Refuses a change that would lock out everybody while authentication is on.
    fn protect(&self, concerns_root: bool) -> Result<(), Rejection> {
        if self.is_enabled && concerns_root {
            return Err(Rejection::InvalidAuthManagement);
        }
        Ok(())
    }

    fn enable(&mut self, secret: &Bytes) -> Result<Effect, Rejection> {
        match SecretKind::of(secret) {
            Some(SecretKind::Filling | SecretKind::Replacing) if !self.is_enabled => {
                return Ok(Effect::NotCounted);
            }
            Some(SecretKind::Replacing) => self.secret = Bytes::new(),
            Some(SecretKind::Exposed | SecretKind::Enabling | SecretKind::Filling) | None => {}
        }
        if !self.is_enabled {
            let root = self.users.get(ROOT).ok_or(Rejection::RootUserNotFound)?;
            if !root.is_root() {
                return Err(Rejection::RootRoleNotGranted);
            }
            self.is_enabled = true;
        }
        // What was imported from etcd has no secret.
        if self.secret.is_empty() {
            // The secret must not keep the whole log entry in memory.
            self.secret = Bytes::copy_from_slice(secret);
        }
        // Clients sign tokens with the revision that they read before.
        Ok(Effect::NotCounted)
    }

    fn add_user(&mut self, name: &str, password_hash: Option<&str>) -> Result<(), Rejection> {
        if name.is_empty() {
            return Err(Rejection::UserNameEmpty);
        }
        if self.users.contains_key(name) {
            return Err(Rejection::UserExists);
        }
        let user = User::new(password_hash.map(Arc::from), BTreeSet::new(), self.revision + 1);
        self.set_user(name, Some(Arc::new(user)));
        Ok(())
    }

    fn grant_role(&mut self, user: &str, role: &str) -> Result<Effect, Rejection> {
        let known = self.users.get(user).ok_or(Rejection::UserNotFound)?;
        if role != ROOT && !self.roles.contains_key(role) {
            return Err(Rejection::RoleNotFound);
        }
        if known.roles.contains(role) {
            return Ok(Effect::NotCounted);
        }
        self.change_user(user, |user| {
            user.roles.insert(Arc::from(role));
            Ok(())
        })?;
        Ok(Effect::Counted)
    }

    fn delete_role(&mut self, name: &str) -> Result<(), Rejection> {
        self.protect(name == ROOT)?;
        self.set_role(name, None).then_some(()).ok_or(Rejection::RoleNotFound)?;
        for (holder, _) in self.users.clone().iter().filter(|(_, user)| user.roles.contains(name)) {
            self.change_user(holder, |user| {
                user.roles.remove(name);
                Ok(())
            })?;
        }
        Ok(())
    }

    fn change_user(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut User) -> Result<(), Rejection>,
    ) -> Result<(), Rejection> {
        let mut user = User::clone(self.users.get(name).ok_or(Rejection::UserNotFound)?);
        change(&mut user)?;
        self.set_user(name, Some(Arc::new(user)));
        Ok(())
    }

    fn change_role(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut Role) -> Result<(), Rejection>,
    ) -> Result<(), Rejection> {
        let role = self.roles.get(name).ok_or(Rejection::RoleNotFound)?;
        let mut changed = Role::new(role.permissions.clone());
        change(&mut changed)?;
        self.set_role(name, Some(Arc::new(changed)));
        Ok(())
    }
}

/// Returns whether a permission has a key, and its range is not empty.
fn is_valid(permission: &Permission) -> bool {
    let is_empty = match KeyRange::of_request(&permission.key, &permission.range_end) {
        KeyRange::Between(start, end) => end <= start,
        KeyRange::Single(_) | KeyRange::From(_) => false,
    };
    !permission.key.is_empty() && !is_empty
}
