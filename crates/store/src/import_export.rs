//! Converts between a state machine and etcd's database file.

use mvcc::Revision;

use crate::cluster::Cluster;
use crate::etcd_db::{Contents, DatabaseError, EtcdDatabase, EtcdFile};
use crate::snapshot::Snapshot;
use crate::state_machine::StateMachine;

/// What was read from a database.
#[derive(Debug)]
pub struct Imported {
    /// Keys with their history, leases, users and roles. There are no members and no alarms.
    pub state_machine: StateMachine,
    /// Number of keys whose lease does not exist. They are no longer attached to it.
    pub detached: usize,
    /// The revisions at which a restore of etcd skipped others, ascending.
    pub skips: Vec<Revision>,
}

impl EtcdDatabase<'_> {
    /// Reads the whole file into a state machine.
    ///
    /// # Errors
    ///
    /// The file is damaged, and the error says where.
    pub fn import(&self) -> Result<Imported, DatabaseError> {
        let Contents { store, leases, auth, detached, skips } = self.contents()?;
        let state_machine = StateMachine::of(store, leases, Cluster::default(), auth);
        Ok(Imported { state_machine, detached, skips })
    }
}

impl EtcdFile {
    /// Plans the file of a snapshot. `index` and `term` are those of the last applied log entry.
    pub fn new(snapshot: &Snapshot, index: u64, term: u64) -> EtcdFile {
        EtcdFile::plan(snapshot.view(), snapshot.leases(), snapshot.auth(), index, term, None)
    }

    /// The same for a member whose data differs: see [`EtcdDatabase::is_marked`].
    pub fn marked(snapshot: &Snapshot, index: u64, term: u64) -> EtcdFile {
        EtcdFile::plan(
            snapshot.view(),
            snapshot.leases(),
            snapshot.auth(),
            index,
            term,
            Some(index),
        )
    }
}
