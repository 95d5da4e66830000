//! Damaged records of a segment, and their repair with bytes from another member.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

use super::format::Failure;
use super::{Index, Segment, Unreadable};
use crate::slot::lock;

/// What is known to be wrong with a file.
#[derive(Default)]
pub(super) struct Damage {
    /// The first damage that was found.
    finding: Option<Finding>,
    /// Whether it is certain that a start could not open the file.
    is_ruined: bool,
    /// The records that cannot be read.
    lost: BTreeSet<usize>,
    /// Verified bytes of records that the file has lost.
    repaired: BTreeMap<usize, Arc<[u8]>>,
}

/// Damage in the file of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The offset in the file, in bytes.
    pub offset: u64,
    /// What should be there.
    pub expected: String,
    /// What is there.
    pub found: String,
}

impl Segment {
    /// Returns the first damage that was found in the file. It stays until the file is replaced.
    pub fn finding(&self) -> Option<Finding> {
        lock(&self.damage).finding.clone()
    }

    /// Records as damage if the file was deleted, replaced or resized. What is still open can be
    /// read, so a save writes the segment again from that.
    pub fn check_place(&self) {
        let Some(finding) = self.file.displacement() else { return };
        let was_ruined = self.is_ruined();
        self.on_ruined(finding);
        // Otherwise each save would fail at the next record that a truncation has taken.
        if !was_ruined && self.read_index().is_none() {
            self.verify();
        }
    }

    fn on_ruined(&self, finding: Finding) {
        let mut damage = lock(&self.damage);
        damage.finding.get_or_insert(finding);
        damage.is_ruined = true;
    }

    /// Returns whether it is certain that a start could not open the file.
    pub fn is_ruined(&self) -> bool {
        lock(&self.damage).is_ruined
    }

    /// Reads the whole file and checks it. Returns the first damage that was ever found.
    pub fn verify(&self) -> Option<Finding> {
        self.read_index();
        let (all, lost): (Vec<usize>, _) = ((0..self.table.len()).collect(), self.lost());
        let Ok(()) = self.read(&all, |record, bytes| {
            // A failure of the disk may have passed.
            if let Ok(bytes) = bytes
                && lost.binary_search(&record).is_ok()
            {
                self.repair(record, bytes);
            }
            Ok::<(), Infallible>(())
        });
        self.finding()
    }

    /// Reads the index again. Records its damage.
    pub(crate) fn read_index(&self) -> Option<Index> {
        match Index::read_from(&*self.file, self.checksum) {
            Ok(index) => return Some(index),
            Err(Failure::Disk(finding)) => _ = lock(&self.damage).finding.get_or_insert(finding),
            Err(Failure::Contents(finding)) => self.on_ruined(finding),
        }
        None
    }

    /// Returns the numbers of the records that cannot be read.
    pub(crate) fn lost(&self) -> Vec<usize> {
        lock(&self.damage).lost.iter().copied().collect()
    }

    /// Takes the bytes of a lost record, if they are the right ones.
    pub(crate) fn repair(&self, record: usize, bytes: &[u8]) -> bool {
        let mut damage = lock(&self.damage);
        let is_repaired = self.table.entry(record).fits(bytes) && damage.lost.remove(&record);
        if is_repaired {
            damage.repaired.insert(record, bytes.into());
        }
        is_repaired
    }

    /// Reads one record after a failure, which may have been that of a neighbor, or a passing one.
    pub(crate) fn read_again(&self, record: usize) -> Result<Arc<[u8]>, Unreadable> {
        if let Some(bytes) = lock(&self.damage).repaired.get(&record) {
            return Ok(Arc::clone(bytes));
        }
        let entry = self.table.entry(record);
        let (offset, mut bytes) = (entry.offset.into(), vec![0; entry.len as usize]);
        let found = match self.file.read_at(offset, &mut bytes) {
            Ok(()) if entry.fits(&bytes) => return Ok(bytes.into()),
            Ok(()) => "other bytes".to_owned(),
            Err(error) => format!("an error: {error}"),
        };
        let expected = format!("a record of revision {}", entry.revision);
        let mut damage = lock(&self.damage);
        damage.finding.get_or_insert(Finding { offset, expected, found });
        if !damage.repaired.contains_key(&record) {
            damage.lost.insert(record);
        }
        Err(Unreadable(entry.change()))
    }
}
