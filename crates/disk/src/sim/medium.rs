//! The contents of one file: as reads see them, as a crash leaves them, and the writes in between.

use super::faults::{Fault, Rng};
use crate::SECTOR_BYTES;

/// Which unsynced writes and changes of names survive a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Survivors {
    /// None of them.
    None,
    /// All of them.
    All,
    /// A prefix: of each file, the sectors that were written first; of all changes of names, the
    /// first ones.
    InOrder,
    /// A random subset. The disk reorders writes, so a sector may end up in any of its past states.
    Any,
}

impl Survivors {
    /// All variants.
    pub const EACH: [Survivors; 4] =
        [Survivors::None, Survivors::All, Survivors::InOrder, Survivors::Any];

    /// Decides for each of `len` changes whether it survives.
    pub(super) fn draw(self, len: usize, rng: &mut Rng) -> Vec<bool> {
        let cut = rng.below(len as u64 + 1);
        (0..len as u64)
            .map(|index| match self {
                Survivors::None => false,
                Survivors::All => true,
                Survivors::InOrder => index < cut,
                Survivors::Any => rng.below(2) == 0,
            })
            .collect()
    }
}

/// A file without its name.
#[derive(Clone, Debug, Default)]
pub(super) struct Inode {
    /// Contents as reads see them.
    pub(super) cached: Vec<u8>,
    /// Contents that survive a power loss.
    stored: Vec<u8>,
    /// Writes that are not durable yet, oldest first.
    pending: Vec<Pending>,
    /// Number of open handles.
    pub(super) open: u64,
}

#[derive(Clone, Debug)]
enum Pending {
    /// One sector, shorter at the end of the file.
    Sector { offset: usize, bytes: Vec<u8> },
    /// The file was truncated or extended to this size.
    Len(usize),
}

impl Inode {
    /// Returns a file with durable contents.
    pub(super) fn of(contents: &[u8]) -> Inode {
        Inode { cached: contents.to_vec(), stored: contents.to_vec(), pending: Vec::new(), open: 0 }
    }

    pub(super) fn size(&self) -> u64 {
        self.cached.len() as u64
    }

    pub(super) fn read(&self, offset: u64, buffer: &mut [u8]) -> usize {
        let from = to_usize(offset).min(self.cached.len());
        let len = buffer.len().min(self.cached.len() - from);
        buffer[..len].copy_from_slice(&self.cached[from..from + len]);
        len
    }

    pub(super) fn write(&mut self, offset: u64, bytes: &[u8], fault: Option<Fault>) {
        let from = to_usize(offset);
        let to = from + bytes.len();
        if self.cached.len() < to {
            self.cached.resize(to, 0);
        }
        self.cached[from..to].copy_from_slice(bytes);
        let displaced_bytes = match fault {
            Some(Fault::Lose) => return,
            Some(Fault::Misdirect { sectors }) => to_usize(sectors) * SECTOR_BYTES,
            Some(
                Fault::Fail
                | Fault::FailAndForget
                | Fault::Short
                | Fault::Full
                | Fault::Unavailable
                | Fault::Stall { .. },
            )
            | None => 0,
        };
        let first = from - from % SECTOR_BYTES;
        for offset in (first..to).step_by(SECTOR_BYTES) {
            let end = (offset + SECTOR_BYTES).min(self.cached.len());
            let bytes = self.cached[offset..end].to_vec();
            self.pending.push(Pending::Sector { offset: offset + displaced_bytes, bytes });
        }
    }

    pub(super) fn set_len(&mut self, bytes: u64) {
        self.cached.resize(to_usize(bytes), 0);
        self.pending.push(Pending::Len(to_usize(bytes)));
    }

    /// Makes all pending writes durable.
    pub(super) fn sync(&mut self) {
        for pending in std::mem::take(&mut self.pending) {
            self.store(pending);
        }
    }

    /// Drops the pending writes, as kernels do after a failed sync.
    pub(super) fn forget(&mut self) {
        self.pending.clear();
    }

    pub(super) fn crash(&mut self, survivors: Survivors, rng: &mut Rng) {
        let pending = std::mem::take(&mut self.pending);
        let survives = survivors.draw(pending.len(), rng);
        for (pending, survives) in pending.into_iter().zip(survives) {
            if survives {
                self.store(pending);
            }
        }
        self.cached.clone_from(&self.stored);
        self.open = 0;
    }

    pub(super) fn flip(&mut self, bit: u64) {
        let (byte, mask) = (to_usize(bit / 8), 1 << (bit % 8));
        self.cached[byte] ^= mask;
        if let Some(byte) = self.stored.get_mut(byte) {
            *byte ^= mask;
        }
    }

    fn store(&mut self, pending: Pending) {
        match pending {
            Pending::Sector { offset, bytes } => {
                let end = offset + bytes.len();
                if self.stored.len() < end {
                    self.stored.resize(end, 0);
                }
                self.stored[offset..end].copy_from_slice(&bytes);
            }
            Pending::Len(bytes) => self.stored.resize(bytes, 0),
        }
    }
}

fn to_usize(offset: u64) -> usize {
    usize::try_from(offset).expect("a simulated file fits into memory")
}
