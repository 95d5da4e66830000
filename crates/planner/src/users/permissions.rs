//! Brings the permissions of a role to those of its `RaftUser`.

use std::collections::BTreeMap;

use super::UserStep;
use crate::crd::{Access, Permission};

/// Some keys, as etcd's API writes them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Keys {
    /// The first key.
    pub key: Vec<u8>,
    /// The key after the last one. Empty for a single key, and a zero byte for no end.
    pub end: Vec<u8>,
}

/// Access to some keys.
pub type Grant = (Keys, Access);

/// Returns the keys of a permission. An empty prefix has none.
fn keys(permission: &Permission) -> Option<Keys> {
    match (&permission.prefix, &permission.key) {
        (Some(prefix), _) => {
            let mut end = prefix.clone().into_bytes();
            // UTF-8 has no byte 0xff.
            *end.last_mut()? += 1;
            Some(Keys { key: prefix.clone().into_bytes(), end })
        }
        (None, Some(key)) => Some(Keys { key: key.clone().into_bytes(), end: Vec::new() }),
        (None, None) => permission.all_keys.then(|| Keys { key: vec![0], end: vec![0] }),
    }
}

fn union(one: Access, other: Access) -> Access {
    if one == other { one } else { Access::ReadWrite }
}

fn merged(grants: impl Iterator<Item = Grant>) -> BTreeMap<Keys, Access> {
    let mut all = BTreeMap::new();
    for (keys, access) in grants {
        all.entry(keys).and_modify(|known| *known = union(*known, access)).or_insert(access);
    }
    all
}

/// Returns the next change. All that is wanted is granted before anything is taken away, so that a
/// wider prefix ends no watch.
pub(super) fn step(permissions: &[Permission], role: &[Grant]) -> Option<UserStep> {
    let wanted = merged(permissions.iter().filter_map(|it| Some((keys(it)?, it.access))));
    let found = merged(role.iter().cloned());
    let widening = wanted.iter().find_map(|(keys, access)| {
        let both = found.get(keys).map_or(*access, |found| union(*found, *access));
        (found.get(keys) != Some(&both)).then(|| UserStep::Grant((keys.clone(), both)))
    });
    let surplus = found.iter().find(|(keys, access)| wanted.get(*keys) != Some(*access));
    let narrowing = surplus.map(|(keys, _)| {
        // As in etcd, a grant replaces only the first entry with its key, and otherwise adds one.
        let is_repeated = role.iter().filter(|(other, _)| other == keys).count() > 1;
        match wanted.get(keys).filter(|_| !is_repeated) {
            Some(access) => UserStep::Grant((keys.clone(), *access)),
            None => UserStep::Revoke(keys.clone()),
        }
    });
    widening.or(narrowing)
}
