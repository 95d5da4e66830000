//! The change to the next segment. It takes several syncs, so it can run on any thread.

use std::path::PathBuf;
use std::sync::Arc;

use disk::{Disk, DiskFile};

use crate::active::{Active, footer, seal};
use crate::error::WalError;
use crate::outline::Outline;
use crate::record::Ending;
use crate::recovery::Contents;
use crate::sector::{Position, Salt};
use crate::segment::Header;
use crate::spare::{Preparation, Spare};

/// Begins the next segment, and seals the current one.
#[derive(Debug)]
pub(crate) struct Rotation {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    /// The ID of the log.
    pub(crate) id: u64,
    /// The file for the next segment, or the job that creates one.
    pub(crate) spare: Result<Spare, Preparation>,
    pub(crate) durable: Outline,
    /// The current segment: its file, end and contents.
    pub(crate) current: (Arc<dyn DiskFile>, Position, Contents),
    /// The path of the current segment.
    pub(crate) path: PathBuf,
}

impl Rotation {
    /// Returns the next segment, or fails if the current one was deleted.
    pub(crate) fn run(self) -> Result<Active, WalError> {
        let (disk, path) = (self.disk.clone(), self.path.clone());
        let deleted = || disk.is_missing(&path).then(|| WalError::Deleted(path.clone()));
        match deleted() {
            Some(deleted) => Err(deleted),
            None => self.rotate().map_err(|error| deleted().unwrap_or(error)),
        }
    }

    fn rotate(self) -> Result<Active, WalError> {
        let Rotation { disk, dir, id, spare, durable, current: (file, end, contents), .. } = self;
        let spare = spare.or_else(Preparation::run)?;
        let header = Header { id, sectors: spare.sectors, previous: end, last: durable.last };
        let next = Active::begin(&*disk, &dir, spare, header, &durable, None)?;
        seal(&*file, end, Salt::of(id), &footer(Ending::Continued, durable.last, contents))?;
        Ok(next)
    }
}
