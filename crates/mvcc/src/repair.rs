//! Repairs lost records with those of another store.

use crate::changes::Changes;
use crate::revision::Change;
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

    /// Takes the record of a change that this store has lost, from any source. Returns whether it
    /// was lost and has the right checksum. The next save then writes its segment again.
    pub fn repair(&self, change: Change, record: &[u8]) -> bool {
        self.segments.find(change).is_some_and(|(segment, at)| segment.repair(at, record))
    }
}
