//! The one limit for background work: compactions, hashes, checkpoints, cleaning and deletions.
//!
//! All members do that work at the same moment, and at full speed it would delay clients. But it
//! holds memory or space until it ends, so it must stay ahead of the writes.
//!
//! ```text
//!   writes ────┐              ┌─► a compaction: a step for each change; without credit, it waits
//!              ├─► credit ────┤
//!   idle time ─┘              └─► a job: a part at a time; without credit, it rests after each
//! ```
//!
//! Credit expires at each tick. A shortage lifts the limit until then, and so does a client that
//! waits for a compaction.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// What a written change earns: twice the steps that it takes to compact it.
const STEPS_PER_CHANGE: u64 = 2;
/// The number of written bytes that earn a step: a quarter of what a step of a checkpoint writes.
const BYTES_PER_STEP: u64 = 32;
/// The pause of a job after a part for which there was no credit.
const REST: Duration = Duration::from_millis(5);
/// More steps than a tick has time for.
const UNLIMITED: u64 = 1 << 40;

/// Turns writes and idle time into credit for background work.
#[derive(Debug)]
pub(crate) struct Throttle {
    credit: Credit,
    tick_millis: u64,
    /// An estimate of how long this tick has been busy.
    busy_millis: u64,
}

/// The work that may be done now. Clones share it, on any thread.
#[derive(Clone, Debug)]
pub struct Credit {
    steps: Arc<AtomicU64>,
    /// The number of steps in a part, which takes about a millisecond.
    part: u64,
}

impl Throttle {
    pub(crate) fn new(part: usize, tick_millis: u32) -> Throttle {
        let credit = Credit { steps: Arc::new(UNLIMITED.into()), part: part as u64 };
        Throttle { credit, tick_millis: tick_millis.into(), busy_millis: 0 }
    }

    pub(crate) fn credit(&self) -> &Credit {
        &self.credit
    }

    /// Earns a part for each idle millisecond of the last tick, and at least one.
    pub(crate) fn on_tick(&mut self) {
        let idle_millis = self.tick_millis.saturating_sub(std::mem::take(&mut self.busy_millis));
        let steps = self.credit.part.saturating_mul(idle_millis.max(1));
        self.credit.steps.store(steps.min(UNLIMITED), Relaxed);
    }

    /// Counts a busy turn as a millisecond, or as one for each change that it wrote. Earns their
    /// credit, and returns the steps that keep a compaction ahead of them.
    pub(crate) fn on_busy_turn(&mut self, changes: u64, bytes: u64) -> u64 {
        self.busy_millis += changes.max(1);
        let steps = STEPS_PER_CHANGE * changes;
        self.credit.steps.fetch_add(steps + bytes / BYTES_PER_STEP, Relaxed);
        steps
    }

    /// Lifts the limit until the next tick.
    pub(crate) fn lift(&self) {
        self.credit.steps.store(UNLIMITED, Relaxed);
    }
}

impl Credit {
    /// Pays for a part of a job. Returns how long the job must rest before the next one.
    #[must_use]
    pub fn pay_part(&self) -> Duration {
        let paid = self.steps.fetch_update(Relaxed, Relaxed, |left| left.checked_sub(self.part));
        if paid.is_ok() { Duration::ZERO } else { REST }
    }

    /// Takes up to this many steps, and returns their number.
    pub(crate) fn take(&self, wanted: u64) -> u64 {
        self.steps.update(Relaxed, Relaxed, |left| left.saturating_sub(wanted)).min(wanted)
    }

    pub(crate) fn is_left(&self) -> bool {
        self.steps.load(Relaxed) > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after_tick_with(changes: u64) -> Throttle {
        let mut throttle = Throttle::new(2000, 100);
        throttle.on_busy_turn(changes, 0);
        throttle.on_tick();
        throttle
    }

    fn parts(throttle: &Throttle) -> usize {
        (0..1000).take_while(|_| throttle.credit().pay_part().is_zero()).count()
    }

    #[test]
    fn idle_time_earns_credit_and_a_busy_tick_still_earns_some() {
        assert_eq!([0, 40, 100, 9000].map(|it| parts(&after_tick_with(it))), [99, 60, 1, 1]);
    }

    #[test]
    fn writes_earn_credit_that_jobs_and_compactions_share() {
        let mut throttle = after_tick_with(100);
        throttle.on_busy_turn(50, 128_000);
        assert_eq!(throttle.credit().take(2000), 2000);
        assert_eq!(parts(&throttle), 2);
        assert_eq!(throttle.credit().take(2000), 100);
        assert!(!throttle.credit().is_left());
    }

    #[test]
    fn limit_is_lifted_until_the_next_tick() {
        let mut throttle = after_tick_with(100);
        throttle.lift();
        assert_eq!(parts(&throttle), 1000);
        throttle.on_tick();
        assert_eq!(parts(&throttle), 100);
    }
}
