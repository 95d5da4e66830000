//! Repairs lost records with those of another store.

use crate::changes::Changes;
use crate::revision::Change;
use crate::segment::Segment;
use crate::version::Version;
use crate::view::View;

impl View {
    /// Returns the records of some changes for a store that has lost them, up to about `bytes_max`
    /// bytes. Leaves out those that are compacted or lost here too. **Waits for the disk.**
    pub fn records(&self, changes: &[Change], bytes_max: usize) -> Vec<(Change, Vec<u8>)> {
        let (mut found, mut bytes, mut all) = (Vec::new(), 0, None);
        for change in changes {
            let record = match self.segments.find(*change) {
                Some((segment, at)) => segment.read_again(at).ok().map(|record| record.to_vec()),
                None => {
                    let version =
                        all.get_or_insert_with(|| Changes::of(self.clone())).find(*change);
                    version.and_then(|it| it.load().ok()).map(|it| it.record().to_vec())
                }
            };
            bytes += record.as_ref().map_or(0, Vec::len);
            found.extend(record.map(|record| (*change, record)));
            if bytes_max <= bytes {
                break;
            }
        }
        found
    }

    /// Returns the key that a change wrote, and the segment with its record. Takes time and memory
    /// for each key of the store.
    pub fn locate(&self, change: Change) -> Option<(Vec<u8>, &Segment)> {
        let (segment, _) = self.segments.find(change)?;
        Some((Changes::of(self.clone()).find(change)?.key().to_vec(), segment))
    }

    /// Returns the first versions that are known to be lost. Takes as long as [`View::locate`].
    pub fn lost_versions(&self, len_max: usize) -> Vec<Version> {
        let all = Changes::of(self.clone());
        let lost = self.segments.list().iter().flat_map(|segment| {
            segment.lost().into_iter().map(|record| segment.table().change(record))
        });
        lost.filter_map(|change| all.find(change)).take(len_max).collect()
    }

    /// Takes the record of a change that this store has lost, from any source. Returns whether it
    /// was lost and has the right checksum. The next save then writes its segment again.
    pub fn repair(&self, change: Change, record: &[u8]) -> bool {
        self.segments.find(change).is_some_and(|(segment, at)| segment.repair(at, record))
    }
}
