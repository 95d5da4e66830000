//! The write of one unit, which can run on any thread.

use std::sync::Arc;

use disk::{DirLock, DiskError, DiskFile};

use crate::active::Active;
use crate::error::WalError;
use crate::rotation::Rotation;

/// One write and one sync, which make batches durable. If the next batch does not fit into the
/// segment, this begins the next segment instead, and another write must follow.
#[derive(Debug)]
#[must_use = "nothing is written until it runs"]
pub struct UnitWrite {
    pub(crate) work: Work,
    /// Keeps other processes from opening the log before the write has ended.
    pub(crate) _lock: Arc<DirLock>,
}

#[derive(Debug)]
pub(crate) enum Work {
    Unit(Unit),
    Rotation(Box<Rotation>),
}

#[derive(Debug)]
pub(crate) struct Unit {
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) offset: u64,
    pub(crate) bytes: Vec<u8>,
}

/// The result of a [`UnitWrite`], for [`crate::Wal::end_write`].
#[derive(Debug)]
#[must_use = "the log waits for it"]
pub struct Written(pub(crate) Outcome);

#[derive(Debug)]
pub(crate) enum Outcome {
    /// With the written bytes, which go to another segment if the write failed for lack of space.
    Unit(Result<(), DiskError>, Vec<u8>),
    Rotation(Box<Result<Active, WalError>>),
}

impl UnitWrite {
    /// Writes the unit, and returns when it is durable.
    pub fn run(self) -> Written {
        Written(match self.work {
            Work::Unit(unit) => Outcome::Unit(unit.write(), unit.bytes),
            Work::Rotation(rotation) => Outcome::Rotation(Box::new(rotation.run())),
        })
    }
}

impl Written {
    /// Returns whether the write was for batches, and not for the next segment.
    #[must_use]
    pub fn has_batches(&self) -> bool {
        matches!(self.0, Outcome::Unit(..))
    }
}

impl Unit {
    fn write(&self) -> Result<(), DiskError> {
        self.file.write_all_at(self.offset, &self.bytes)?;
        self.file.sync_data()?;
        Ok(())
    }
}
