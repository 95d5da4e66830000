//! Writes that bypass the kernel's cache.
//!
//! The cache writes whole pages. For a log that grows by one sector at a time, that is 8 times the
//! data, or 128 times with pages of 64 KiB. Direct writes send only the sectors. Not every file
//! system supports them, and devices with sectors of 4 KiB accept only larger pieces. Writes that
//! cannot go this way go through the cache; the kernel keeps both consistent.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use rustix::fs::OFlags;
use rustix::io::Errno;

use crate::SECTOR_BYTES;

/// Alignment of buffers for direct I/O, in bytes. A device requires at most the size of its
/// sectors, independent of the kernel's page size.
const ALIGNMENT: usize = 4096;

/// Maximum length of one write, in bytes.
const PIECE_BYTES_MAX: usize = 1 << 20;

/// A file opened for writes that bypass the cache.
#[derive(Debug)]
pub(super) struct Direct {
    file: File,
    /// The smallest piece that the device accepts, in bytes.
    pub(super) block_bytes: usize,
    /// Whether the device has rejected pieces as small as ours.
    is_refused: AtomicBool,
    /// Buffer with an aligned range, to which data that is not aligned is copied.
    buffer: Mutex<Vec<u8>>,
}

impl Direct {
    /// Opens an existing file. Returns `None` if its file system does not support direct I/O.
    pub(super) fn open(path: &Path) -> Option<Direct> {
        let flags = i32::try_from(OFlags::DIRECT.bits()).ok()?;
        let file = OpenOptions::new().read(true).write(true).custom_flags(flags).open(path).ok()?;
        // `statx` tells the size only since Linux 6.1, but every kernel refuses a smaller read.
        let mut probe = vec![0; 2 * ALIGNMENT];
        let start = probe.as_ptr().align_offset(ALIGNMENT);
        let read = file.read_at(probe.get_mut(start..)?.get_mut(..SECTOR_BYTES)?, 0);
        let is_large = read.is_err_and(|error| Errno::from_io_error(&error) == Some(Errno::INVAL));
        let block_bytes = if is_large { ALIGNMENT } else { SECTOR_BYTES };
        Some(Direct {
            file,
            block_bytes,
            is_refused: AtomicBool::new(false),
            buffer: Mutex::default(),
        })
    }

    /// Writes like [`crate::DiskFile::write_at`]. Returns `None` if the data must go through the
    /// cache instead; the contents of the range are then unknown.
    pub(super) fn write_at(&self, offset: u64, bytes: &[u8]) -> Option<usize> {
        let bytes = &bytes[..bytes.len().min(PIECE_BYTES_MAX)];
        let are_sectors = offset.is_multiple_of(self.block_bytes as u64)
            && bytes.len().is_multiple_of(self.block_bytes)
            && !bytes.is_empty();
        if !are_sectors || self.is_refused.load(Ordering::Relaxed) {
            return None;
        }
        // The allocator aligns large buffers.
        if bytes.as_ptr().addr().is_multiple_of(ALIGNMENT) {
            return self.write_aligned(offset, bytes);
        }
        let mut buffer = self.buffer.lock().unwrap_or_else(PoisonError::into_inner);
        let room = bytes.len() + ALIGNMENT;
        if buffer.len() < room {
            buffer.resize(room, 0);
        }
        let start = buffer.as_ptr().align_offset(ALIGNMENT);
        let aligned = buffer.get_mut(start..start.checked_add(bytes.len())?)?;
        aligned.copy_from_slice(bytes);
        self.write_aligned(offset, aligned)
    }

    fn write_aligned(&self, offset: u64, aligned: &[u8]) -> Option<usize> {
        match self.file.write_at(aligned, offset) {
            Ok(written) => Some(written).filter(|written| *written > 0),
            // Any real error will occur again when the write goes through the cache.
            Err(error) => {
                if Errno::from_io_error(&error) == Some(Errno::INVAL) {
                    self.is_refused.store(true, Ordering::Relaxed);
                }
                None
            }
        }
    }
}
