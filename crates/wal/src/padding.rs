//! Fills units up to the end of a device's sector, if those are larger than the log's.
//!
//! The filling repeats the hard state before the unit, so every release can read it.

use disk::{DiskFile, SECTOR_BYTES};
use raft::HardState;

use crate::record;
use crate::sector::sectors_for;

/// Returns how many sectors of the log make one of the device.
pub(crate) fn block_sectors(file: &dyn DiskFile) -> u32 {
    u32::try_from(file.block_bytes() / SECTOR_BYTES).expect("a sector is small")
}

/// Returns the records to put before a payload of `len` bytes that begins in sector `from`.
pub(crate) fn padding(file: &dyn DiskFile, from: u32, len: usize, state: &HardState) -> Vec<u8> {
    let (block, mut padding) = (block_sectors(file), Vec::new());
    while !(from + sectors_for(padding.len() + len)).is_multiple_of(block) {
        record::put_hard_state(&mut padding, state);
    }
    padding
}
