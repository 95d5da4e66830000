//! What a view does with whole segments: loading their values, and repairing them.

use std::sync::Arc;

use crate::changes::Changes;
use crate::meta::Body;
use crate::revision::Change;
use crate::segment::Segment;
use crate::tree::Probe;
use crate::view::View;

impl View {
    /// Makes the latest values of keys resident that are in a segment, up to about `bytes_max`
    /// bytes. **Waits for the disk.** Damage is recorded in the segment.
    pub fn warm(&self, segment: &Segment, bytes_max: usize) {
        let (mut records, mut slots, mut bytes) = (Vec::new(), Vec::new(), 0);
        let Some(index) = segment.read_index() else { return };
        let listed = index.open(Arc::clone(segment.file()), |record, key, meta| {
            if bytes < bytes_max
                && let Some(slot) = self.live.get(Probe::key(key))
                && let latest = slot.lock()
                && latest.stored.meta == meta
                && latest.stored.body.is_none()
            {
                bytes += meta.body_bytes();
                records.push(record);
                slots.push((slot, meta));
            }
            Ok(())
        });
        let mut slots = slots.into_iter();
        let _all_visited = listed.and_then(|_| {
            segment.read(&records, |_, record| {
                if let (Some((slot, meta)), Ok(record)) = (slots.next(), record) {
                    let body = Body::from_header_and_slice(meta.word(), record);
                    self.kept.keep(slot, meta.change(), &body, false);
                }
                Ok(())
            })
        });
    }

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
