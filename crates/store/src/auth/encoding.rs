//! Encoding in snapshots.
//!
//! ```text
//! users   whether authentication is on (u8), auth revision (u64), secret
//!         list of: name, whether there is a password (u8), its hash if so, since (u64),
//!                  list of: role
//!         list of: role, list of: kind (u8: 0 read, 1 write, 2 both), key, range end
//! ```
//!
//! Numbers, lists, texts and bytes have the format of the module `snapshot`.
//!
//! If the first user's name comes twice, the first entry has the names of deleted users in place of
//! roles. Releases before 0.4.0 replace it with the second, so the format keeps its number.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::{Auth, Deleted, Role, State, User, UsersUpdate};
use crate::codec::{DecodeError, Reader, bytes, length, permission};

impl Auth {
    /// Encodes what all members agree on.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        self.encode_with(&Deleted::default(), out);
    }

    /// Encodes it with the names of deleted users.
    pub(crate) fn encode_for_snapshot(&self, out: &mut Vec<u8>) {
        self.encode_with(&self.0.deleted, out);
    }

    fn encode_with(&self, deleted: &Deleted, out: &mut Vec<u8>) {
        let State { is_enabled, revision, secret, users, roles, .. } = &*self.0;
        out.push(u8::from(*is_enabled));
        out.extend_from_slice(&revision.to_le_bytes());
        bytes(out, secret);
        match users.first() {
            Some((first, _)) if deleted.names().len() > 0 => {
                length(out, users.size() + 1);
                bytes(out, first.as_bytes());
                out.push(u8::from(false));
                out.extend_from_slice(&0_u64.to_le_bytes());
                length(out, deleted.names().len());
                deleted.names().for_each(|name| bytes(out, name.as_bytes()));
            }
            Some(_) | None => length(out, users.size()),
        }
        for (name, user) in users.iter() {
            bytes(out, name.as_bytes());
            out.push(u8::from(user.password_hash.is_some()));
            if let Some(hash) = &user.password_hash {
                bytes(out, hash.as_bytes());
            }
            out.extend_from_slice(&user.since.to_le_bytes());
            length(out, user.roles.len());
            for role in &user.roles {
                bytes(out, role.as_bytes());
            }
        }
        length(out, roles.size());
        for (name, role) in roles.iter() {
            bytes(out, name.as_bytes());
            length(out, role.permissions.iter().count());
            for granted in role.permissions.iter() {
                permission(out, granted);
            }
        }
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Auth, DecodeError> {
        let is_enabled = reader.flag("whether authentication is on")?;
        let revision = reader.unsigned()?;
        let secret = reader.blob()?;
        let users = reader.list(17, |reader| {
            let name: Arc<str> = Arc::from(reader.text()?);
            let has_password = reader.flag("whether a user has a password")?;
            let password_hash = if has_password { Some(Arc::from(reader.text()?)) } else { None };
            let since = reader.unsigned()?;
            Ok((name, User::new(password_hash, BTreeSet::new(), since), reader.texts()?))
        })?;
        let roles = reader.list(8, |reader| {
            let name: Arc<str> = Arc::from(reader.text()?);
            let permissions = reader.list(9, Reader::permission)?;
            Ok((name, Arc::new(Role::new(permissions.into_iter().collect()))))
        })?;
        let mut state = State::new(is_enabled, revision, secret);
        let mut deleted = Deleted::default();
        if let [(first, _, names), (second, ..), ..] = &users[..]
            && first == second
        {
            names.iter().for_each(|name| deleted.add(name));
        }
        for (name, mut user, granted) in users {
            user.roles.extend(granted.into_iter().map(Arc::from));
            state.set_user(&name, Some(Arc::new(user)));
        }
        state.deleted = deleted;
        for (name, role) in roles {
            state.set_role(&name, Some(role));
        }
        Ok(Auth(Arc::new(state)))
    }
}

impl UsersUpdate {
    /// Encodes it for the log: the auth revision before (u64), whether authentication was on (u8),
    /// what has changed, and the names of the users and of the roles that are gone.
    pub fn encode(&self) -> Bytes {
        let mut out = self.before.0.to_le_bytes().to_vec();
        out.push(u8::from(self.before.1));
        self.changed.encode(&mut out);
        for names in [&self.gone_users, &self.gone_roles] {
            length(&mut out, names.len());
            names.iter().for_each(|name| bytes(&mut out, name.as_bytes()));
        }
        out.into()
    }

    pub(crate) fn decode(encoded: &Bytes) -> Result<UsersUpdate, DecodeError> {
        let mut reader = Reader::new(encoded);
        let update = UsersUpdate {
            before: (reader.unsigned()?, reader.flag("whether authentication was on")?),
            changed: Auth::decode(&mut reader)?,
            gone_users: reader.texts()?,
            gone_roles: reader.texts()?,
        };
        reader.finish().map(|()| update)
    }
}
