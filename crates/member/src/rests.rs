//! Decides when a background job rests, so that its work is spread over time.
//!
//! At full speed, a checkpoint or the hash of a compaction delays clients on a busy machine, even
//! with low priority. But both keep memory until they end, so they must stay ahead of the writes.

use std::time::{Duration, Instant};

/// The length of a rest. A member that has applied nothing for this long is idle.
pub(crate) const REST: Duration = Duration::from_millis(5);

/// To stay ahead of the writes, a job must finish one part whenever this many bytes are applied.
/// A part of a checkpoint is four times as large.
const BYTES_PER_PART: u64 = 64 << 10;

/// The rests of one job.
#[derive(Debug)]
pub(crate) struct Rests {
    /// The job is ahead of the writes while the number of applied bytes is below this.
    allowed_bytes: u64,
    /// The last number of applied bytes, and when it was first seen; `None` before it has changed.
    seen: (u64, Option<Instant>),
}

impl Rests {
    pub(crate) fn new(applied_bytes: u64) -> Rests {
        Rests { allowed_bytes: applied_bytes, seen: (applied_bytes, None) }
    }

    /// Counts a part of the job, and returns whether a rest follows.
    pub(crate) fn is_due(&mut self, applied_bytes: u64, now: Instant) -> bool {
        self.allowed_bytes += BYTES_PER_PART;
        if self.seen.0 != applied_bytes {
            self.seen = (applied_bytes, Some(now));
        }
        applied_bytes < self.allowed_bytes && self.seen.1.is_some_and(|at| now < at + REST)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many milliseconds 256 parts of one millisecond take beside writes.
    fn millis_beside(bytes_per_milli: u64) -> u64 {
        let (mut rests, began, mut millis) = (Rests::new(7), Instant::now(), 0);
        for _ in 0..256 {
            millis += 1;
            if rests.is_due(7 + bytes_per_milli * millis, began + Duration::from_millis(millis)) {
                millis += u64::from(REST.subsec_millis());
            }
        }
        millis
    }

    #[test]
    fn job_rests_beside_writes_as_long_as_it_stays_ahead_of_them() {
        assert_eq!(millis_beside(0), 256);
        assert_eq!(millis_beside(1 << 10), 6 * 256);
        assert!((510..520).contains(&millis_beside(32 << 10)));
        assert_eq!(millis_beside(64 << 10), 256);
    }
}
