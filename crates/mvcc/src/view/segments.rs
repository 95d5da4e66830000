//! What a view does with whole segments: loading their values, and repairing them.

use std::sync::Arc;

use super::View;
use crate::meta::Body;
use crate::revision::Change;
use crate::segment::{Index, Segment};
use crate::tree::Probe;

impl View {
    /// Makes the latest values of keys resident that are in a segment, up to about `bytes_max`
    /// bytes. **Waits for the disk.** Damage is recorded in the segment.
    pub fn warm(&self, segment: &Segment, bytes_max: usize) {
        let (mut records, mut slots, mut bytes) = (Vec::new(), Vec::new(), 0);
        let Ok(index) = Index::read(&**segment.file(), segment.checksum()) else { return };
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

    /// Takes the record of a change that this store has lost, from any source. Returns whether it
    /// was lost and has the right checksum. The next save then writes its segment again.
    pub fn repair(&self, change: Change, record: &[u8]) -> bool {
        self.segments.find(change).is_some_and(|(segment, at)| segment.repair(at, record))
    }
}
