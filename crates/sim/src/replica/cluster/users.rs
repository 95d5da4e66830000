//! Changes of users and roles.

use bytes::Bytes;
use replica::Event;
use store::{AuthChange, Caller, Command, Permission, PermissionKind, ROOT};

use super::Cluster;
use crate::checker::Verdict;
use crate::replica::options::Fault;
use crate::rng::Random;

/// The users apart from root.
pub(super) const USERS: [&str; 2] = ["alice", "bob"];

/// The key about which permissions are.
const KEY: &[u8] = b"key-0";

impl Cluster {
    /// Changes some users through a member. A copy gets its users from the source.
    pub(super) fn change_users(&mut self, at: usize) -> Verdict {
        if self.options.follows {
            return Ok(());
        }
        self.strike(Fault::Users);
        let drawn = [(); 3].map(|()| draw_change(&mut self.nemesis.random));
        for change in root().into_iter().chain(drawn) {
            let command = Command::Auth(change).by(Some(Caller::Operator));
            self.request_other(at, |ticket| Event::Propose { ticket, command })?;
        }
        Ok(())
    }
}

/// Returns the changes without which authentication cannot be turned on.
pub(super) fn root() -> Vec<AuthChange> {
    let (user, role) = (ROOT.to_owned(), ROOT.to_owned());
    vec![
        AuthChange::UserAdd { name: user.clone(), password_hash: Some("hash".to_owned()) },
        AuthChange::RoleAdd { name: role.clone() },
        AuthChange::UserGrantRole { user, role },
    ]
}

pub(super) fn draw_change(random: &mut Random) -> AuthChange {
    let user = USERS[random.index(USERS.len())].to_owned();
    let (role, hash) = (format!("role-{}", random.below(2)), format!("hash-{}", random.draw()));
    let (key, range_end) = (Bytes::from_static(KEY), Bytes::new());
    match random.below(20) {
        0..=2 => AuthChange::Enable { secret: Bytes::from_static(&[1; store::SECRET_BYTES]) },
        3 => AuthChange::Disable,
        4..=5 => AuthChange::UserAdd { name: user, password_hash: Some(hash) },
        6 => AuthChange::UserDelete { name: user },
        7 => AuthChange::UserChangePassword { name: user, password_hash: hash },
        8..=11 => AuthChange::UserGrantRole { user, role },
        12 => AuthChange::UserRevokeRole { user, role },
        13..=14 => AuthChange::RoleAdd { name: role },
        15 => AuthChange::RoleDelete { name: role },
        16 => AuthChange::RoleRevokePermission { role, key, range_end },
        _ => {
            let permission = Some(Permission { kind: PermissionKind::Read, key, range_end });
            AuthChange::RoleGrantPermission { role, permission }
        }
    }
}
