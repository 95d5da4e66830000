//! The one rule for group commit: when the next write to the log begins.
//!
//! All that is queued during one write shares the next. Clients send their next requests right
//! after a sync has answered the last ones, so they would just miss that write, and wait for two
//! syncs. A write therefore first waits for a sixteenth of a sync, unless it is full.

use std::time::Duration;

const SYNC_DIVISOR: u32 = 16;
/// A shorter wait is left out, because timers have no finer resolution.
const WAIT_MIN: Duration = Duration::from_millis(1);
const WAIT_MAX: Duration = Duration::from_millis(10);
/// A write of this size takes a disk about as long as the longest wait.
const FULL_BYTES: usize = 4 << 20;

/// Decides when a driver syncs. Times count from any fixed moment.
#[derive(Debug, Default)]
pub struct GroupCommit {
    /// Durations of the last writes. The shortest counts: one stall does not make a disk slow.
    writes: [Duration; 3],
    until: Option<Duration>,
}

impl GroupCommit {
    /// Records the duration of a write with its sync.
    pub fn on_written(&mut self, took: Duration) {
        self.writes.rotate_right(1);
        self.writes[0] = took;
    }

    /// Returns when to ask again, if a write is waiting.
    #[must_use]
    pub fn until(&self) -> Option<Duration> {
        self.until
    }

    /// Returns whether a write must begin now. `queued_bytes` is `None` if none is needed.
    pub fn is_due(&mut self, queued_bytes: Option<usize>, now: Duration) -> bool {
        let wait = self.writes.into_iter().min().unwrap_or_default() / SYNC_DIVISOR;
        let until = self.until.unwrap_or(now + wait.min(WAIT_MAX));
        let has_room = queued_bytes.is_some_and(|bytes| bytes < FULL_BYTES);
        self.until = (has_room && WAIT_MIN <= wait && now < until).then_some(until);
        queued_bytes.is_some() && self.until.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_waits_only_while_the_disk_is_slow_and_it_has_room() {
        let (mut rule, millis) = (GroupCommit::default(), Duration::from_millis);
        for _ in 0..3 {
            assert!(rule.is_due(Some(1), millis(0)), "single stalls delay the next write");
            rule.on_written(millis(80));
        }
        assert!(!rule.is_due(Some(1), millis(0)) && !rule.is_due(Some(2), millis(4)));
        assert_eq!(rule.until(), Some(millis(5)));
        assert!(rule.is_due(Some(2), millis(5)));
        assert!(!rule.is_due(None, millis(6)) && rule.until().is_none());
        assert!(!rule.is_due(Some(1), millis(6)) && rule.is_due(Some(FULL_BYTES), millis(7)));
        rule.on_written(millis(1));
        assert!(rule.is_due(Some(1), millis(8)));
    }
}
