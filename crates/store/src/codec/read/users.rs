//! Decoding who sent a command, and changes to users and roles.

use super::super::{DecodeError, auth_change, caller};
use super::Reader;
use crate::command::{AuthChange, CallerRef, Permission, PermissionKind};

impl<'a> Reader<'a> {
    pub(crate) fn caller(&mut self) -> Result<CallerRef<'a>, DecodeError> {
        match self.byte()? {
            caller::USER => {
                Ok(CallerRef::User { name: self.borrowed_text()?, revision: self.unsigned()? })
            }
            caller::OPERATOR => Ok(CallerRef::Operator),
            other => Err(self.unknown("kind of a caller", other)),
        }
    }

    pub(super) fn auth_change(&mut self) -> Result<AuthChange, DecodeError> {
        Ok(match self.byte()? {
            auth_change::ENABLE => AuthChange::Enable { secret: self.blob()? },
            auth_change::DISABLE => AuthChange::Disable,
            auth_change::USER_ADD => {
                let name = self.text()?;
                let has_password = self.flag("whether a user has a password")?;
                let password_hash = if has_password { Some(self.text()?) } else { None };
                AuthChange::UserAdd { name, password_hash }
            }
            auth_change::USER_DELETE => AuthChange::UserDelete { name: self.text()? },
            auth_change::USER_CHANGE_PASSWORD => {
                AuthChange::UserChangePassword { name: self.text()?, password_hash: self.text()? }
            }
            auth_change::USER_GRANT_ROLE => {
                AuthChange::UserGrantRole { user: self.text()?, role: self.text()? }
            }
            auth_change::USER_REVOKE_ROLE => {
                AuthChange::UserRevokeRole { user: self.text()?, role: self.text()? }
            }
            auth_change::ROLE_ADD => AuthChange::RoleAdd { name: self.text()? },
            auth_change::ROLE_DELETE => AuthChange::RoleDelete { name: self.text()? },
            auth_change::ROLE_GRANT_PERMISSION => {
                let role = self.text()?;
                let is_given = self.flag("whether a permission is given")?;
                let permission = if is_given { Some(self.permission()?) } else { None };
                AuthChange::RoleGrantPermission { role, permission }
            }
            auth_change::ROLE_REVOKE_PERMISSION => AuthChange::RoleRevokePermission {
                role: self.text()?,
                key: self.blob()?,
                range_end: self.blob()?,
            },
            other => return Err(self.unknown("change to users or roles", other)),
        })
    }

    pub(crate) fn permission(&mut self) -> Result<Permission, DecodeError> {
        let kind = match self.byte()? {
            0 => PermissionKind::Read,
            1 => PermissionKind::Write,
            2 => PermissionKind::ReadWrite,
            other => return Err(self.unknown("kind of a permission", other)),
        };
        Ok(Permission { kind, key: self.blob()?, range_end: self.blob()? })
    }
}
