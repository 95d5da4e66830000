//! The pause before a checkpoint that only frees space, while commands come.
//!
//! Without it, the cleaning after a large compaction would take the disk and a processor from the
//! clients. It ends when the segments reach the size that was allowed before that compaction.

use mvcc::{Footprint, Revision};

/// A rest is this many times as long as the last checkpoint took.
const FACTOR: u64 = 4;
/// The longest rest, in ticks.
const TICKS_MAX: u64 = 100;

#[derive(Debug, Default)]
pub(super) struct Rest {
    begun_at: u64,
    until: u64,
    compacted: Option<Revision>,
    /// The size of the records that were needed when that compaction began, in bytes.
    needed_bytes: u64,
}

impl Rest {
    pub(super) fn on_begun(&mut self, now: u64) {
        self.begun_at = now;
    }

    pub(super) fn on_ended(&mut self, now: u64) {
        self.until = now + (FACTOR * (now - self.begun_at)).min(TICKS_MAX);
    }

    pub(super) fn on_tick(&mut self, compacted: Option<Revision>, disk: &Footprint) {
        if self.compacted != compacted {
            (self.compacted, self.needed_bytes) = (compacted, disk.segment_bytes - disk.dead_bytes);
        }
    }

    pub(super) fn lasts(&self, now: u64, disk: &Footprint) -> bool {
        now < self.until && disk.segment_bytes < self.needed_bytes + self.needed_bytes / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rest_ends_with_its_time_or_when_the_segments_outgrow_their_limit() {
        let disk = |segment_bytes, dead_bytes| Footprint {
            segment_bytes,
            dead_bytes,
            ..Default::default()
        };
        let mut rest = Rest::default();
        rest.on_tick(Some(Revision(5)), &disk(120, 20));
        rest.on_tick(Some(Revision(5)), &disk(120, 90));
        rest.on_begun(10);
        rest.on_ended(12);
        assert!(rest.lasts(19, &disk(149, 90)));
        assert!(!rest.lasts(20, &disk(149, 90)));
        assert!(!rest.lasts(19, &disk(150, 90)));
        rest.on_tick(Some(Revision(6)), &disk(120, 90));
        assert!(!rest.lasts(19, &disk(120, 90)), "less was needed before the second compaction");
    }
}
