//! Leases: their time to live, and the keys attached to them.
//!
//! This module does not measure time. The leader does, and reports expired leases through the log.

mod attached;
mod rebuild;
mod table;
#[cfg(test)]
mod tests;

use std::mem;

pub use self::attached::{Attached, LeaseKeys};
pub(crate) use self::rebuild::attached_in;
pub use self::table::{Lease, LeaseTable};

/// A granted or revoked lease. Reported to the component that measures the time of leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseChange {
    /// A lease was granted.
    Granted {
        /// Lease ID.
        id: i64,
        /// Time to live in seconds.
        ttl: i64,
    },
    /// A lease was revoked or has expired.
    Revoked {
        /// Lease ID.
        id: i64,
    },
    /// All leases begin anew with their full time to live. Others than before may exist.
    Restarted,
}

/// All leases and the keys attached to them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Leases {
    pub(crate) table: LeaseTable,
    pub(crate) attached: Attached,
    changes: Vec<LeaseChange>,
}

impl Leases {
    pub(crate) fn of(table: LeaseTable, attached: Attached) -> Leases {
        Leases { table, attached, changes: Vec::new() }
    }

    pub(crate) fn contains(&self, id: i64) -> bool {
        self.table.get(id).is_some()
    }

    /// Adds a lease, which must not exist yet.
    pub(crate) fn grant(&mut self, id: i64, ttl: i64) {
        let before = self.table.insert(Lease { id, ttl, remaining: None });
        assert!(before.is_none(), "lease {id} is granted twice");
        self.changes.push(LeaseChange::Granted { id, ttl });
    }

    /// Removes a lease, which must have no keys.
    pub(crate) fn revoke(&mut self, id: i64) {
        assert!(self.attached.keys(id).len() == 0, "revoking lease {id}, which still has keys");
        let revoked = self.table.remove(id);
        assert!(revoked.is_some(), "revoking lease {id}, which does not exist");
        self.changes.push(LeaseChange::Revoked { id });
    }

    /// Records the remaining time of a lease in seconds. Zero or less means the full time to live.
    /// Has no effect if the lease does not exist.
    pub(crate) fn checkpoint(&mut self, id: i64, seconds: i64) {
        if let Some(lease) = self.table.get(id) {
            let remaining = Some(seconds).filter(|seconds| *seconds > 0);
            self.table.insert(Lease { remaining, ..lease });
        }
    }

    /// Moves a key from one lease to another. `None` stands for no lease.
    pub(crate) fn move_key(&mut self, key: &[u8], from: Option<i64>, to: Option<i64>) {
        if from == to {
            return;
        }
        if let Some(id) = from {
            self.attached.detach(id, key);
        }
        if let Some(id) = to {
            assert!(self.contains(id), "attaching a key to lease {id}, which does not exist");
            self.attached.attach(id, key);
        }
    }

    /// Lets all leases begin anew with their full time to live.
    pub(crate) fn begin_anew(&mut self) {
        let shortened: Vec<Lease> =
            self.table.iter().filter(|lease| lease.remaining.is_some()).collect();
        for lease in shortened {
            self.table.insert(Lease { remaining: None, ..lease });
        }
        self.changes.push(LeaseChange::Restarted);
    }

    pub(crate) fn take_changes(&mut self) -> Vec<LeaseChange> {
        mem::take(&mut self.changes)
    }
}
