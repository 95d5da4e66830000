//! Writes a large file so that syncs of the log do not wait behind it.

use std::path::PathBuf;
use std::sync::Arc;

use disk::{Cause, Disk, DiskError, DiskFile, OpenMode};

/// The size of one write in bytes. Writes bypass the kernel's cache, which would pass gigabytes to
/// the device at once. So a sync of the log waits behind only one of them.
pub(crate) const WRITE_BYTES: usize = 256 << 10;
/// The number of bytes between two syncs, for file systems and devices that cache writes anyway.
const SYNC_BYTES: u64 = 16 << 20;

/// A new file that is written from its beginning to its end.
#[derive(Debug)]
pub(crate) struct BlockFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Box<dyn DiskFile>,
    /// Data that was not written yet, which begins at `offset` in the file.
    pub(crate) pending: Vec<u8>,
    offset: u64,
}

impl BlockFile {
    /// Creates a file. Replaces one that was left behind.
    pub(crate) fn create(disk: Arc<dyn Disk>, path: PathBuf) -> Result<BlockFile, DiskError> {
        let file = match disk.open(&path, OpenMode::CreateNew) {
            Err(error) if matches!(error.cause(), Cause::Exists) => {
                disk.remove(&path)?;
                disk.open(&path, OpenMode::CreateNew)?
            }
            created => created?,
        };
        Ok(BlockFile { disk, path, file, pending: Vec::new(), offset: 0 })
    }

    /// Appends bytes, and writes the whole blocks. The buffer does not grow with their number.
    pub(crate) fn append(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        bytes.chunks(WRITE_BYTES).try_for_each(|piece| {
            self.pending.extend_from_slice(piece);
            self.write_blocks()
        })
    }

    /// Writes the whole blocks of the pending data.
    pub(crate) fn write_blocks(&mut self) -> Result<(), DiskError> {
        let blocks = self.pending.chunks_exact(WRITE_BYTES);
        let written = self.pending.len() - blocks.remainder().len();
        for block in blocks {
            if self.offset == 0 {
                self.file = self.disk.open(&self.path, OpenMode::WriteSectors)?;
            }
            self.file.write_all_at(self.offset, block)?;
            self.offset += WRITE_BYTES as u64;
            if self.offset.is_multiple_of(SYNC_BYTES) {
                self.file.sync_data()?;
            }
        }
        self.pending.drain(..written);
        Ok(())
    }

    /// Writes the end of the file, and returns its size in bytes.
    pub(crate) fn write_rest(&self) -> Result<u64, DiskError> {
        self.file.write_all_at(self.offset, &self.pending)?;
        Ok(self.offset + self.pending.len() as u64)
    }

    /// Makes what was written durable.
    pub(crate) fn sync_all(&self) -> Result<(), DiskError> {
        self.file.sync_all()
    }
}
