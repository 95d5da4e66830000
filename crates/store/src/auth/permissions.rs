//! The permissions of a role.

use bytes::Bytes;
use rpds::RedBlackTreeMapSync;

use super::ENTRY_BYTES;
use crate::command::Permission;

/// Permissions, sorted by key. Those with the same key are in the order in which they were granted.
/// Clones share their data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Permissions {
    by_key: RedBlackTreeMapSync<Bytes, Vec<Permission>>,
    bytes: usize,
}

impl Permissions {
    /// Returns all permissions in their order.
    pub fn iter(&self) -> impl Iterator<Item = &Permission> {
        self.by_key.values().flatten()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a permission. As in etcd, it replaces only the first one with the same key, and only if
    /// that has the same end.
    pub(super) fn grant(&mut self, permission: &Permission) {
        let first = self.by_key.get_mut(&permission.key).and_then(|same| same.first_mut());
        match first {
            Some(first) if first.range_end == permission.range_end => first.kind = permission.kind,
            // The bytes must not keep the whole log entry in memory.
            Some(_) | None => self.push(Permission {
                kind: permission.kind,
                key: Bytes::copy_from_slice(&permission.key),
                range_end: Bytes::copy_from_slice(&permission.range_end),
            }),
        }
    }

    /// Removes all permissions for a range. Returns whether there was one.
    pub(super) fn revoke(&mut self, key: &[u8], range_end: &[u8]) -> bool {
        let Some(same) = self.by_key.get_mut(key) else { return false };
        let revoked = same.extract_if(.., |permission| permission.range_end == range_end);
        let bytes: usize = revoked.map(|permission| size(&permission)).sum();
        if same.is_empty() {
            self.by_key.remove_mut(key);
        }
        self.bytes -= bytes;
        bytes != 0
    }

    fn push(&mut self, permission: Permission) {
        self.bytes += size(&permission);
        match self.by_key.get_mut(&permission.key) {
            Some(same) => same.push(permission),
            None => self.by_key.insert_mut(permission.key.clone(), vec![permission]),
        }
    }
}

impl FromIterator<Permission> for Permissions {
    fn from_iter<I: IntoIterator<Item = Permission>>(all: I) -> Permissions {
        let mut permissions = Permissions::default();
        all.into_iter().for_each(|permission| permissions.push(permission));
        permissions
    }
}

fn size(permission: &Permission) -> usize {
    ENTRY_BYTES + permission.key.len() + permission.range_end.len()
}
