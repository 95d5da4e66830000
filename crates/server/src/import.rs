//! Reads the data of other clusters: snapshot files, and the directories of stopped etcd members.
//!
//! etcd's database may lack the last writes, which are then only in its log. If several members are
//! given, the one counts whose log ends last: it would have won the next election.

mod etcd_file;
mod etcd_log;
mod etcd_restore;
mod snapshot_file;

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use backup::scratch::OpenFile;
use ctl::Progress;
use sha2::{Digest, Sha256};
use store::{EtcdDatabase, Imported};

use crate::layout::joined::is_mark;
use etcd_file::Database;
use etcd_log::EtcdLog;

pub(crate) use etcd_restore::fresh_restore;
pub(crate) use snapshot_file::{HashCheck, Snapshot, read_snapshot};

/// A member of etcd that is not running.
pub(crate) struct EtcdMember {
    pub(crate) dir: PathBuf,
    /// The database, locked so that etcd cannot start with it.
    database: File,
    log: EtcdLog,
}

/// What was read from a member.
pub(crate) struct Read {
    pub(crate) snapshot: Snapshot,
    /// Number of entries that were only in the log.
    pub(crate) replayed: usize,
    /// Number of voting members of the cluster.
    pub(crate) voters: usize,
}

/// Returns the number of members whose directories are given. They must belong to one cluster.
pub(crate) fn count_members(members: &[EtcdMember]) -> Result<usize> {
    for pair in members.windows(2) {
        ensure!(
            pair[0].log.metadata.cluster == pair[1].log.metadata.cluster,
            "{} and {} belong to different clusters: use the directories of one cluster",
            pair[0].dir.display(),
            pair[1].dir.display()
        );
    }
    let members = members.iter().map(|member| member.log.metadata.member);
    Ok(members.collect::<BTreeSet<_>>().len())
}

impl EtcdMember {
    /// Locks the database of a member and reads its log.
    pub(crate) fn open(dir: &Path, log_dir: Option<&Path>) -> Result<EtcdMember> {
        let path = dir.join("member/snap/db");
        ensure!(
            !is_mark(&dir.join("member/snap")),
            "{} is not the data directory of an etcd member, but of Holdfast",
            dir.display()
        );
        let database = File::open(&path).with_context(|| {
            format!(
                "{} is not the data directory of an etcd member: {} cannot be read",
                dir.display(),
                path.display()
            )
        })?;
        match database.try_lock_shared() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                bail!("etcd runs with {}: stop it first, or use a snapshot", dir.display())
            }
            Err(TryLockError::Error(error)) => {
                return Err(error).with_context(|| format!("{} cannot be locked", path.display()));
            }
        }
        let log = match log_dir {
            Some(log_dir) => log_dir.to_owned(),
            None => dir.join("member/wal"),
        };
        // Damage matters only in the database that is read in the end.
        let applied = EtcdDatabase::open(&Database(&database, None)).map_or(0, |it| it.index());
        Ok(EtcdMember { dir: dir.to_owned(), database, log: EtcdLog::read(&log, applied)? })
    }

    /// Reads the database, and applies the entries that are only in the log.
    pub(crate) fn read(&self) -> Result<Read> {
        let damaged = || {
            format!(
                "the data in {} is damaged or incomplete; use the directories of other members, or \
                 a snapshot",
                self.dir.display()
            )
        };
        let bytes = self.database.metadata().with_context(damaged)?.len();
        let progress = Progress::new("Reading the database", bytes);
        let own = Database(&self.database, Some(&progress));
        let mut database = EtcdDatabase::open(&own).with_context(damaged)?;
        // The leader may have sent a newer database, which etcd had not taken yet.
        let received = if database.index() < self.log.snapshot() {
            let name = format!("member/snap/{:016x}.snap.db", self.log.snapshot());
            let path = self.dir.join(name);
            let unreadable = || format!("{} cannot be read", path.display());
            Some(File::open(&path).with_context(unreadable).with_context(damaged)?)
        } else {
            None
        };
        let values = OpenFile::share(received.as_ref().unwrap_or(&self.database))?;
        let received = received.as_ref().map(|file| Database(file, Some(&progress)));
        if let Some(received) = &received {
            database = EtcdDatabase::open(received).with_context(damaged)?;
        }
        let (index, voters) = (database.index(), database.voters().with_context(damaged)?);
        let Imported { mut state_machine, detached, .. } =
            database.leaving_values_in(values).import().with_context(damaged)?;
        let replayed = self.log.replay(index, &mut state_machine).with_context(damaged)?;
        // Members that are created from the same data must agree on the ID of the new cluster.
        let mut hash = Sha256::new();
        hash.update(state_machine.digest().to_le_bytes());
        let hash = hash.finalize().into();
        let snapshot = Snapshot { state_machine, hash, bytes, detached };
        Ok(Read { snapshot, replayed, voters })
    }
}

/// Returns the member whose log ends last.
pub(crate) fn newest(members: &[EtcdMember]) -> Option<&EtcdMember> {
    members.iter().max_by_key(|member| member.log.last())
}
