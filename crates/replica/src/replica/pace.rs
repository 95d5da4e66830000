//! Decides how much compacted history a turn drops.
//!
//! All members compact at the same moment. At full speed, that would delay clients for seconds. So
//! a busy member compacts only a little faster than it writes. That also spreads the cleaning and
//! the deletion of segments, which follow the compaction. It hurries if a client waits, if
//! space is short, or if eviction is blocked.

use std::num::NonZeroUsize;

/// Number of changes for a turn while requests may wait: it takes some ten microseconds.
pub(super) const STEPS_WHEN_BUSY: NonZeroUsize = NonZeroUsize::new(100).expect("more than none");
/// Number of changes for a turn without other work: it takes about a millisecond.
pub(super) const STEPS_WHEN_IDLE: NonZeroUsize = NonZeroUsize::new(2000).expect("more than none");
/// The busy turns of one tick together get this many, unless their writes earn more.
const STEPS_PER_TICK: usize = 2000;
/// Upper limit for the changes of a turn. Their count jumps when a snapshot replaces the store.
const WRITTEN_MAX: u64 = 10_000;
/// With this many changes in a tick, a member is busy even in the gaps between its requests.
const BUSY_CHANGES_PER_TICK: usize = 100;

/// Whether a turn has anything to do besides compaction and eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    Busy,
    Idle,
}

/// What the turns so far have used.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// The steps that busy turns have had in this tick.
    spent: usize,
    /// The store's number of changes at the last turn.
    changes: u64,
    /// The number of changes that were written in this tick, and in the one before.
    written: [usize; 2],
    /// Whether the limit of this tick is lifted.
    is_hurried: bool,
}

impl Load {
    /// Returns the number of steps of a turn that has written nothing.
    pub(super) fn steps(self) -> NonZeroUsize {
        match self {
            Load::Busy => STEPS_WHEN_BUSY,
            Load::Idle => STEPS_WHEN_IDLE,
        }
    }
}

/// Returns the steps that this many writes earn: 1.5 each, so that compaction catches up.
fn earned_by(written: usize) -> usize {
    written + written.div_ceil(2)
}

impl Pace {
    pub(super) fn on_tick(&mut self) {
        (self.spent, self.written, self.is_hurried) = (0, [0, self.written[0]], false);
    }

    pub(super) fn hurry_for_tick(&mut self) {
        self.is_hurried = true;
    }

    pub(super) fn is_hurried(&self) -> bool {
        self.is_hurried
    }

    /// Treats an idle turn as busy if many changes were written recently. Even a busy member has an
    /// idle turn after each write to the log.
    pub(super) fn load(&self, of_turn: Load) -> Load {
        let is_busy = self.written.iter().any(|written| BUSY_CHANGES_PER_TICK <= *written);
        if is_busy { Load::Busy } else { of_turn }
    }

    /// Returns the number of changes that this turn may look at. `changes` is the number that the
    /// store has written so far.
    pub(super) fn take(&mut self, load: Load, changes: u64) -> usize {
        let written = changes.saturating_sub(std::mem::replace(&mut self.changes, changes));
        let written = usize::try_from(written.min(WRITTEN_MAX)).expect("the number is small");
        self.written[0] += written;
        let load = if self.is_hurried { load } else { self.load(load) };
        let mut steps = load.steps().get();
        if load == Load::Busy && !self.is_hurried {
            // Expect as many writes as in the last tick, so that no tick starts with a burst.
            let earned = earned_by(self.written[0].max(self.written[1]));
            steps = steps.min(STEPS_PER_TICK.saturating_sub(self.spent + earned));
            self.spent += steps;
        }
        steps + earned_by(written)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_turns(pace: &mut Pace, turns: usize, load: Load) -> usize {
        (0..turns).map(|_| pace.take(load, 0)).sum()
    }

    #[test]
    fn more_busy_turns_in_a_tick_do_not_compact_more() {
        let mut pace = Pace::default();
        assert_eq!(of_turns(&mut pace, 1000, Load::Busy), STEPS_PER_TICK);
        pace.on_tick();
        assert_eq!(of_turns(&mut pace, 100, Load::Busy), STEPS_PER_TICK);
    }

    #[test]
    fn idle_member_and_one_that_hurries_are_not_held_back() {
        let mut pace = Pace::default();
        of_turns(&mut pace, 1000, Load::Busy);
        assert_eq!(of_turns(&mut pace, 10, Load::Idle), 20_000);
        pace.hurry_for_tick();
        assert_eq!(of_turns(&mut pace, 1000, Load::Busy), 100_000);
    }

    #[test]
    fn gaps_between_many_writes_do_not_count_as_idle() {
        let mut pace = Pace::default();
        pace.take(Load::Busy, 200);
        let of_tick = |_| {
            pace.on_tick();
            (0..100).map(|_| pace.take(Load::Idle, 200)).sum::<usize>()
        };
        assert_eq!([1, 2].map(of_tick), [STEPS_PER_TICK - earned_by(200), 200_000]);
    }

    #[test]
    fn steps_that_writes_have_earned_count_towards_those_of_the_tick() {
        let mut pace = Pace::default();
        let steps = (1..=100).map(|turn| pace.take(Load::Busy, 30 * turn));
        assert!((4500..6500).contains(&steps.sum::<usize>()));
    }

    #[test]
    fn steady_writes_spread_the_steps_evenly_over_each_tick() {
        let mut pace = Pace::default();
        pace.take(Load::Busy, 1400);
        pace.on_tick();
        let steps = (1..=100).map(|turn| pace.take(Load::Busy, 1400 + 14 * turn));
        assert_eq!(steps.collect::<Vec<_>>(), [earned_by(14); 100]);
    }

    #[test]
    fn compaction_stays_ahead_of_the_writes_without_a_long_turn() {
        let mut pace = Pace::default();
        of_turns(&mut pace, 1000, Load::Busy);
        let steps = [128, 256, 9_000_000, 5].map(|changes| pace.take(Load::Busy, changes));
        assert_eq!(steps, [192, 192, 15_000, 0]);
    }
}
