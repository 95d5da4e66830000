//! Warming: reads the latest values of keys from a segment, and offers them to the writer.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use crate::meta::Body;
use crate::offers::{OFFERED_BYTES_MAX, Offer, Offers};
use crate::segment::Segment;
use crate::slot::Slot;
use crate::store::Progress;
use crate::tree::Probe;
use crate::view::View;

/// A step fills the queue of offers up to this many bytes. The rest is for the reads of clients.
const QUEUED_BYTES_MAX: usize = OFFERED_BYTES_MAX / 2;

/// The warming of one segment. Between its steps, call [`crate::Store::adopt_values`].
pub struct Warming {
    segment: Arc<Segment>,
    offers: Offers,
    /// Until the first step: the view whose keys are warmed, and the limit in bytes.
    unplanned: Option<(View, usize)>,
    /// The records that are still to be read, in ascending order, and the slots of their keys.
    records: VecDeque<(usize, Slot)>,
}

impl Warming {
    /// Prepares to warm the keys of a view with up to about `bytes_max` bytes from a segment.
    pub fn new(view: View, segment: Arc<Segment>, bytes_max: usize) -> Warming {
        let offers = view.offers.clone();
        Warming { segment, offers, unplanned: Some((view, bytes_max)), records: VecDeque::new() }
    }

    /// Returns whether the values are offered to the store of this view.
    pub fn is_for(&self, view: &View) -> bool {
        self.offers.is_same(&view.offers)
    }

    /// Offers the next few megabytes, or less if earlier offers still wait. **Waits for the disk.**
    /// Damage is recorded in the segment.
    pub fn step(&mut self) -> Progress {
        if let Some((view, bytes_max)) = self.unplanned.take() {
            self.plan(&view, bytes_max);
        }
        let (table, mut bytes) = (self.segment.table(), self.offers.bytes());
        let (mut records, mut slots) = (Vec::new(), VecDeque::new());
        while bytes < QUEUED_BYTES_MAX
            && let Some((record, slot)) = self.records.pop_front()
        {
            bytes += Offer::bytes(table.entry(record).record_len());
            records.push(record);
            slots.push_back(slot);
        }
        let Ok(()) = self.segment.read(&records, |at, record| {
            if let (Some(slot), Ok(record)) = (slots.pop_front(), record) {
                let body = Body::from_header_and_slice(table.entry(at).word(), record);
                self.offers.push(Offer { slot, change: table.change(at), body, is_used: false });
            }
            Ok::<(), std::convert::Infallible>(())
        });
        if self.records.is_empty() { Progress::Finished } else { Progress::Unfinished }
    }

    /// Finds the records that are the latest versions of their keys, and cold.
    fn plan(&mut self, view: &View, bytes_max: usize) {
        let Some(index) = self.segment.read_index() else { return };
        let mut bytes = 0;
        let listed = index.open(Arc::clone(self.segment.file()), |record, key, meta| {
            if bytes < bytes_max
                && !meta.is_tombstone()
                && let Some(slot) = view.live.get(Probe::key(key))
                && let latest = slot.lock()
                && latest.stored.meta == meta
                && latest.stored.body.is_none()
            {
                bytes += meta.body_bytes();
                self.records.push_back((record, slot.clone()));
            }
            Ok(())
        });
        if listed.is_err() {
            self.records.clear();
        }
    }
}

impl fmt::Debug for Warming {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Warming").field("segment", &self.segment).finish_non_exhaustive()
    }
}
