//! Why a member keeps clients away from its data, and the files in which that outlasts a restart.
//!
//! ```text
//! forked     the ID of the peer that showed it, and the last shared revision or 0
//! claimed    the ID of the cluster that called
//! diverged   the index of the check that showed it
//! ```
//!
//! Numbers are u64, little-endian. The name alone decides; missing numbers count as 0.

use disk::{DiskError, OpenMode};
use mvcc::Revision;
use raft::{Index, MemberId};

use crate::rollback::Files;

const FORKED: &str = "forked";
const CLAIMED: &str = "claimed";
const DIVERGED: &str = "diverged";

/// Why a member's data must not be served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quarantine {
    /// It has committed entries that the cluster does not have. It exchanges only reports, so that
    /// its data stays as it is.
    Forked {
        /// The peer that showed it.
        peer: MemberId,
        /// The revision after which only this member has the writes, if that is known.
        shared: Option<Revision>,
    },
    /// It has founded an empty cluster, and another one calls it as its member.
    Claimed {
        /// The other cluster.
        cluster_id: u64,
    },
    /// Its state differs from that of the majority. It still votes and stores entries, because its
    /// log is not in doubt.
    Diverged {
        /// The first check that showed it.
        at: Index,
    },
}

impl Quarantine {
    /// Returns whether its log is in doubt too, so that no check of the data can end it.
    pub(crate) fn is_final(self) -> bool {
        !matches!(self, Quarantine::Diverged { .. })
    }

    /// Reads the files. `names` are all that the directory has.
    pub(crate) fn read(files: &Files, names: &[String]) -> Option<Quarantine> {
        let name = [FORKED, CLAIMED, DIVERGED]
            .into_iter()
            .find(|it| names.iter().any(|name| name == it))?;
        let number = |at: u64| {
            let (mut bytes, file) =
                ([0; 8], files.disk.open(&files.dir.join(name), OpenMode::Read));
            let read = file.and_then(|file| file.read_exact_at(8 * at, &mut bytes));
            read.map_or(0, |()| u64::from_le_bytes(bytes))
        };
        Some(if name == FORKED {
            let shared = Some(Revision(number(1))).filter(|revision| revision.0 > 0);
            Quarantine::Forked { peer: MemberId(number(0)), shared }
        } else if name == CLAIMED {
            Quarantine::Claimed { cluster_id: number(0) }
        } else {
            Quarantine::Diverged { at: Index(number(0)) }
        })
    }

    /// Returns whether a directory with these names belongs to a member that has forked.
    pub(crate) fn is_forked(names: &[String]) -> bool {
        names.iter().any(|name| name == FORKED)
    }

    /// Records a quarantine, or its end. After a failure, it can be repeated.
    pub(crate) fn save(quarantine: Option<Quarantine>, files: &Files) -> Result<(), DiskError> {
        let Files { disk, dir } = files;
        let (name, numbers) = match quarantine {
            Some(Quarantine::Forked { peer, shared }) => {
                (FORKED, vec![peer.0, shared.map_or(0, |revision| revision.0)])
            }
            Some(Quarantine::Diverged { at }) => (DIVERGED, vec![at.0]),
            Some(Quarantine::Claimed { cluster_id }) => (CLAIMED, vec![cluster_id]),
            None => return files.set(DIVERGED, false).and_then(|()| files.set(FORKED, false)),
        };
        let path = dir.join(name);
        let file = disk.open(&path, OpenMode::CreateNew);
        let file = file.or_else(|_| disk.open(&path, OpenMode::Write))?;
        // The name first: a full disk may have no room for the numbers.
        disk.sync_dir(dir)?;
        let bytes: Vec<u8> = numbers.into_iter().flat_map(u64::to_le_bytes).collect();
        file.write_all_at(0, &bytes)?;
        file.sync_all()
    }
}
