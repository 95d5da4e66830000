//! Notices when ticks fall behind the time that has really passed.
//!
//! A leader measures its lease in ticks. If ticks come late, because the process was paused or is
//! overloaded, the lease would last longer than the followers' promises. So the driver compares the
//! ticks with a clock in every turn, before it answers reads.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use settings::Timing;

/// A clock that also runs while the machine sleeps. It does not run while a hypervisor has stopped
/// the machine: no clock of the machine does.
#[cfg(target_os = "linux")]
const CLOCK: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const CLOCK: ClockId = ClockId::Monotonic;

/// Returns the time since some fixed moment.
pub(crate) fn now() -> Duration {
    let time = clock_gettime(CLOCK);
    let seconds = u64::try_from(time.tv_sec).expect("the clock starts at zero");
    let nanos = u32::try_from(time.tv_nsec).expect("a second has a billion nanoseconds");
    Duration::new(seconds, nanos)
}

/// Compares ticks with a clock.
///
/// Between two times at which ticks were not late, at most [`Timing::LATE_TICKS`] more tick
/// lengths have passed than there were ticks.
#[derive(Debug)]
pub(crate) struct TickClock {
    tick: Duration,
    /// The time for which ticks account.
    counted_to: Duration,
}

impl TickClock {
    pub(crate) fn new(tick: Duration, now: Duration) -> TickClock {
        TickClock { tick, counted_to: now }
    }

    /// Counts a tick.
    pub(crate) fn on_tick(&mut self, now: Duration) {
        self.counted_to = (self.counted_to + self.tick).min(now);
    }

    /// Returns whether ticks are late. If so, forgets the missing ones, so that each delay is
    /// reported once.
    pub(crate) fn take_late(&mut self, now: Duration) -> bool {
        let is_late = self.tick * Timing::LATE_TICKS < now.saturating_sub(self.counted_to);
        if is_late {
            self.counted_to = now;
        }
        is_late
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(100);

    fn millis(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn ticks_in_time_are_never_late() {
        let mut clock = TickClock::new(TICK, millis(0));
        for now in (0..100_000).step_by(10) {
            assert!(!clock.take_late(millis(now)), "at {now} ms");
            if now % 100 == 0 {
                clock.on_tick(millis(now));
            }
        }
    }

    #[test]
    fn pause_is_noticed_before_the_next_tick_and_once() {
        let mut clock = TickClock::new(TICK, millis(0));
        clock.on_tick(millis(100));
        assert!(!clock.take_late(millis(300)));
        assert!(clock.take_late(millis(301)));
        assert!(!clock.take_late(millis(302)));
        clock.on_tick(millis(302));
        assert!(!clock.take_late(millis(502)));
        assert!(clock.take_late(millis(503)));
    }

    #[test]
    fn small_delays_add_up() {
        let mut clock = TickClock::new(TICK, millis(0));
        let late = (1..=100).filter(|tick| {
            let now = millis(tick * 120);
            let is_late = clock.take_late(now);
            clock.on_tick(now);
            is_late
        });
        assert_eq!(late.count(), 16, "every sixth tick makes up for 120 ms");
    }
}
