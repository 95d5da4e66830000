//! The users of a store, and the role of one `RaftUser`.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use planner::crd::Access;
use planner::users::{Grant, Keys, Login, Record, UserStep};

pub(super) const ROLE: &str = "raftuser:shop/demo/orders";

/// The keys by which permissions are judged.
pub(super) const KEYS: [&str; 7] = ["/a", "/a/1", "/a/b/1", "/a0", "/c", "/cc", "z"];

/// Users with names of the same form: one made by hand, and one from a restored copy.
const OTHERS: [(&str, &str); 2] =
    [("orders.readonly", "reader"), ("orders.k3f9x2qb", "raftuser:live/demo/orders")];

/// Keys, each with `Read` or `Write`.
pub(super) type Rights = BTreeSet<(&'static str, &'static str)>;

pub(super) fn allow(rights: &mut Rights, key: &'static str, access: Access) {
    rights.extend((access != Access::Write).then_some((key, "Read")));
    rights.extend((access != Access::Read).then_some((key, "Write")));
}

#[derive(Clone)]
pub(super) struct Store {
    pub(super) role: Option<Vec<Grant>>,
    pub(super) users: BTreeMap<String, BTreeSet<String>>,
    /// The users whose password is not the one that they were added with.
    refused: BTreeMap<String, Login>,
}

impl Default for Store {
    fn default() -> Store {
        let users = OTHERS.map(|(name, role)| (name.to_owned(), [role.to_owned()].into()));
        Store { role: None, users: users.into(), refused: BTreeMap::new() }
    }
}

impl Store {
    pub(super) fn others(&self) -> BTreeMap<String, Option<BTreeSet<String>>> {
        OTHERS.map(|(name, _)| (name.to_owned(), self.users.get(name).cloned())).into()
    }

    pub(super) fn login(&self, name: &str) -> Login {
        self.refused.get(name).copied().unwrap_or(Login::NotRefused)
    }

    /// Returns what the role allows a user. `None` if the user cannot log in.
    pub(super) fn rights(&self, name: &str) -> Option<Rights> {
        let roles = self.users.get(name).filter(|_| self.login(name) == Login::NotRefused)?;
        let mut rights = Rights::new();
        for (keys, access) in self.role.iter().flatten().filter(|_| roles.contains(ROLE)) {
            let covers = |key: &[u8]| match &keys.end[..] {
                [] => key == keys.key,
                end => *keys.key <= *key && (end == [0] || key < end),
            };
            let covered = KEYS.into_iter().filter(|key| covers(key.as_bytes()));
            covered.for_each(|key| allow(&mut rights, key, *access));
        }
        Some(rights)
    }

    /// Returns whether the role has the same keys twice. Those can only be revoked together.
    pub(super) fn has_repeats(&self) -> bool {
        let all = self.role.iter().flatten().map(|(keys, _)| keys);
        BTreeSet::from_iter(all.clone()).len() < all.count()
    }

    /// Executes a step, which must be possible.
    pub(super) fn execute(&mut self, step: UserStep) {
        match step {
            UserStep::AddRole => assert!(self.role.replace(Vec::new()).is_none()),
            UserStep::DeleteRole => {
                self.role = None;
                self.users.values_mut().for_each(|roles| roles.retain(|role| role != ROLE));
            }
            UserStep::Grant((keys, access)) => {
                let role = self.role.as_mut().unwrap();
                match role.iter_mut().find(|(other, _)| other.key == keys.key) {
                    Some(first) if first.0 == keys => first.1 = access,
                    Some(_) | None => role.push((keys, access)),
                }
            }
            UserStep::Revoke(keys) => self.role.as_mut().unwrap().retain(|it| it.0 != keys),
            UserStep::AddUser(name) => assert!(self.users.insert(name, [].into()).is_none()),
            UserStep::DeleteUser(name) => {
                self.users.remove(&name).unwrap();
                self.refused.remove(&name);
            }
            UserStep::SetPassword(it) => assert_eq!(self.refused.remove(&it), Some(Login::Refused)),
            UserStep::GrantRole(name) => {
                assert!(self.role.is_some() && self.roles(&name).insert(ROLE.to_owned()));
            }
            UserStep::RevokeRole(name, role) => assert!(self.roles(&name).remove(&role)),
            UserStep::WriteSecret(_) => panic!("the store has no Secrets"),
        }
    }

    fn roles(&mut self, name: &str) -> &mut BTreeSet<String> {
        self.users.get_mut(name).unwrap()
    }

    /// Changes the role, or the user in the Secret, by hand.
    pub(super) fn tamper(&mut self, rng: &mut Rng, secret: Option<&Record>) {
        let name = secret.map(|it| it.username.clone()).filter(|it| self.users.contains_key(it));
        let Some(name) = name.filter(|_| self.role.is_some()) else { return };
        let keys = Keys { key: b"z".to_vec(), end: Vec::new() };
        match rng.u8(..6) {
            0 => self.execute(UserStep::DeleteRole),
            1 => self.execute(UserStep::DeleteUser(name)),
            2 => self.execute(UserStep::Grant((keys, Access::Write))),
            3 => *self.roles(&name) = ["root".to_owned()].into(),
            4 => drop(self.refused.insert(name, Login::Refused)),
            _ => drop(self.refused.insert(name, Login::NoPassword)),
        }
    }
}
