//! On a slow disk, waits a moment before a write, so that more entries share its sync.
//!
//! Clients send their next requests right after a sync has answered the last ones. If the next
//! write began at once, they would just miss it and wait for two syncs.

use std::time::{Duration, Instant};

/// Duration of writes from which on waiting pays. Timers have a resolution of a millisecond.
const SLOW: Duration = Duration::from_millis(20);
/// The wait is this part of the duration of a write, up to [`WAIT_MAX`].
const PART: u32 = 16;
const WAIT_MAX: Duration = Duration::from_millis(10);

/// Decides when the next write begins.
#[derive(Debug, Default)]
pub(crate) struct Linger {
    /// Durations of the last writes, the newest first. One stall does not make a disk slow.
    writes: [Duration; 3],
    until: Option<Instant>,
}

impl Linger {
    /// Records the duration of a write.
    pub(crate) fn on_written(&mut self, took: Duration) {
        self.writes.rotate_right(1);
        self.writes[0] = took;
    }

    /// Returns the duration of the last write.
    pub(crate) fn last_write(&self) -> Duration {
        self.writes[0]
    }

    /// Returns the end of the current wait.
    pub(crate) fn until(&self) -> Option<Instant> {
        self.until
    }

    /// Returns whether a write must begin now. `is_needed` says whether data waits for one.
    pub(crate) fn is_due(&mut self, is_needed: bool, now: Instant) -> bool {
        let fastest = self.writes.into_iter().min().unwrap_or_default();
        let until = self.until.unwrap_or(now + (fastest / PART).min(WAIT_MAX));
        self.until = (is_needed && fastest >= SLOW && now < until).then_some(until);
        is_needed && self.until.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_wait_only_while_the_disk_is_slow() {
        let (mut linger, now, millis) = (Linger::default(), Instant::now(), Duration::from_millis);
        for _ in 0..3 {
            assert!(linger.is_due(true, now), "single stalls delay the next write");
            linger.on_written(millis(80));
        }
        assert!(!linger.is_due(true, now) && !linger.is_due(true, now + millis(4)));
        assert_eq!(linger.until(), Some(now + millis(5)));
        assert!(linger.is_due(true, now + millis(5)));
        assert!(!linger.is_due(false, now) && linger.until().is_none());
        linger.on_written(millis(1));
        assert!(linger.is_due(true, now));
    }
}
