//! A member: a disk that outlives the process, and a process that drives a replica like the
//! server's driver.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use disk::SimDisk;
use replica::{AddressFacts, Bootstrap, Event, Job, Published, Replica, UnitWrite};

use super::limits::{Limit, Limits};
use super::oracle::proofs::Proofs;
use crate::clock::Clock;
use crate::rng::Random;

/// A member, whether its process is running or not.
#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) id: u64,
    /// How the member is created.
    pub(crate) bootstrap: Bootstrap,
    /// Number of starts. Events of earlier starts are ignored.
    pub(crate) incarnation: u64,
    pub(crate) disk: SimDisk,
    pub(crate) process: Option<Process>,
    pub(crate) standing: Standing,
    pub(crate) clock: Clock,
    pub(crate) random: Random,
    /// Number of further effects after which the process dies.
    pub(crate) doom: Option<u32>,
    /// Time until which its disk does not answer.
    pub(crate) stalled_until: u64,
    /// Whether disk calls may have failed since the last start.
    pub(crate) has_errors: bool,
    /// Whether a bit in its files may be flipped.
    pub(crate) is_rotten: bool,
    /// Time of the last start or death of the process.
    pub(crate) since: u64,
    /// Whether a peer has ever called it.
    pub(crate) was_called: bool,
    /// What it knew about the disks of its peers when it last saved that.
    pub(crate) saved_proofs: Proofs,
    /// A copy of its disk from some time ago, with the proofs on it.
    pub(crate) image: Option<(SimDisk, Proofs)>,
}

/// Whether a member can ever run again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Sound,
    /// Its data is damaged or wrong, and it waits for its replacement.
    Broken,
    /// It was removed, and knows it.
    Removed,
}

/// Process of a member.
#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) replica: Replica,
    pub(crate) running: Running,
    /// Events that the replica has not got yet.
    pub(crate) inbox: Vec<Event>,
    /// Refusals that the replica gets after the next tick.
    pub(crate) refused: Vec<Event>,
    pub(crate) group_commit: replica::GroupCommit,
    /// The state of its compaction, and for how many ticks that has been the same.
    pub(crate) compaction: ((Option<mvcc::Revision>, u64), u64),
    /// Whether the process is blocked by a sync.
    pub(crate) is_syncing: bool,
    /// A write to the log in another thread, while the process continues.
    pub(crate) write: Option<UnitWrite>,
    /// Whether a sync has ended during a pause.
    pub(crate) is_sync_due: bool,
    /// Whether ticks were missed while the process was paused or blocked.
    pub(crate) missed_ticks: bool,
    /// Whether a checkpoint has ever had to wait for more than the disk's speed.
    pub(crate) could_not_save: bool,
    /// Background jobs.
    pub(crate) jobs: BTreeMap<u64, Job>,
    pub(crate) published: Arc<Published>,
    /// Last revision that this process has shown to the oracles.
    pub(crate) shown: u64,
    pub(crate) facts: AddressFacts,
    /// The peers to which it is connected.
    pub(crate) connected: BTreeSet<u64>,
    pub(crate) proofs: Proofs,
}

/// Whether a process is running or paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Running {
    Yes,
    Paused,
}

impl Process {
    pub(crate) fn new(replica: Replica, facts: AddressFacts, proofs: Proofs) -> Process {
        let published = replica.published();
        Process {
            replica,
            could_not_save: false,
            running: Running::Yes,
            inbox: Vec::new(),
            refused: Vec::new(),
            group_commit: replica::GroupCommit::default(),
            compaction: Default::default(),
            is_syncing: false,
            write: None,
            is_sync_due: false,
            missed_ticks: false,
            jobs: BTreeMap::new(),
            published,
            shown: 1,
            facts,
            connected: BTreeSet::new(),
            proofs,
        }
    }
}

impl Member {
    /// Returns whether a read of this member's disk may fail, or may have failed.
    pub(crate) fn may_lose(&self) -> bool {
        self.has_errors || self.is_rotten || self.disk.is_off()
    }

    /// Returns whether the member is excused if a restart ends its quarantine.
    pub(crate) fn may_lose_quarantine(&self, limits: &Limits) -> bool {
        limits.excuses(Limit::QuarantineUnsaved, self.may_lose())
    }

    pub(crate) fn is_up(&self) -> bool {
        self.process.is_some()
    }

    /// Returns whether the process can handle events now.
    pub(crate) fn accepts(&self) -> bool {
        let process = self.process.as_ref();
        process.is_some_and(|process| process.running == Running::Yes && !process.is_syncing)
    }

    /// Returns the process.
    ///
    /// # Panics
    ///
    /// If the member is down.
    pub(crate) fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("the member is up")
    }
}
