//! Writes a snapshot file.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::Disk;
use raft::SnapshotMeta;
use store::Snapshot;

use super::{BlockFile, Head, SnapshotReader, name_of};
use crate::fault::Fault;

/// Writes a snapshot of the state, as it was when the job was created, to a file.
#[derive(Debug)]
pub struct SnapshotJob {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    head: Head,
    snapshot: Snapshot,
}

/// The result of a [`SnapshotJob`].
#[derive(Debug)]
pub struct SnapshotOutcome {
    /// The last entry that the snapshot includes, and the configuration there.
    pub(crate) meta: SnapshotMeta,
    /// The size of the durable file in bytes.
    pub(crate) bytes: Result<u64, Fault>,
}

impl SnapshotOutcome {
    /// Returns the size of the durable file in bytes; `None` if it could not be written.
    #[must_use]
    pub fn bytes(&self) -> Option<u64> {
        self.bytes.as_ref().ok().copied()
    }
}

impl SnapshotJob {
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: PathBuf, head: Head, snapshot: Snapshot) -> Self {
        SnapshotJob { disk, dir, head, snapshot }
    }

    /// Runs the job. If there is no space, no file is left behind.
    pub(crate) fn run(self) -> SnapshotOutcome {
        let meta = self.head.meta.clone();
        SnapshotOutcome { meta, bytes: self.write() }
    }

    /// Writes the file and makes it durable before it gets its final name.
    fn write(self) -> Result<u64, Fault> {
        let path = self.dir.join(name_of(self.head.meta.id.index));
        let (unfinished, bytes) = self.write_unfinished()?;
        self.disk.rename(&unfinished, &path)?;
        self.disk.sync_dir(&self.dir)?;
        Ok(bytes)
    }

    /// Writes the file under a temporary name and makes it durable. Returns that name and the size
    /// in bytes. If there is no space, no file is left behind.
    pub(crate) fn write_unfinished(&self) -> Result<(PathBuf, u64), Fault> {
        let path = self.dir.join(format!("{}.tmp", name_of(self.head.meta.id.index)));
        match self.write_to(&path) {
            Ok(bytes) => Ok((path, bytes)),
            Err(fault) => {
                if fault.is_temporary() {
                    // If it cannot be removed, the next start removes it.
                    let _left_behind = self.disk.remove(&path);
                }
                Err(fault)
            }
        }
    }

    fn write_to(&self, path: &Path) -> Result<u64, Fault> {
        let mut file = BlockFile::create(self.disk.clone(), path.to_owned())?;
        let mut reader = SnapshotReader::new(&self.head, self.snapshot.clone());
        while reader.read_into(&mut file.pending)? {
            file.write_blocks()?;
        }
        let bytes = file.write_rest()?;
        file.sync_all()?;
        Ok(bytes)
    }
}
