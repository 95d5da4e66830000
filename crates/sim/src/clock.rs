//! Clocks with errors: the duration of a member's ticks.
//!
//! ```text
//!   linear      ────────────────   always a little too fast or too slow
//!   periodic    ╱╲╱╲╱╲╱╲╱╲╱╲╱╲╱╲   now too fast, now too slow
//!   step        ▁▁▁▁▁▁▔▔▔▔▔▔▔▔▔▔   right at first, then wrong
//!   jitter      ▂▅▁▇▃▁▆▂▇▄▁▅▃▇▂▆   each tick different
//! ```
//!
//! Invariant: no tick deviates by more than `skew_max`, because leader leases rely on that.

use crate::rng::Random;

/// How the error of a clock changes over time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Shape {
    /// Constant error.
    Linear,
    /// Error that swings between too fast and too slow.
    Periodic,
    /// No error at first, and a constant one from some time on.
    Step,
    /// Another error in each tick.
    Jitter,
}

impl Shape {
    pub(crate) fn draw(random: &mut Random) -> Shape {
        let shapes = [Shape::Linear, Shape::Periodic, Shape::Step, Shape::Jitter];
        random.pick(&shapes).expect("there are four shapes")
    }
}

/// Clock of a member.
#[derive(Clone, Debug)]
pub(crate) struct Clock {
    /// Correct duration of a tick, in microseconds.
    tick: u64,
    shape: Shape,
    /// Largest error of the clock in thousandths; negative if it is too slow.
    skew: i64,
    /// Maximum absolute value of `skew`.
    skew_max: i64,
    /// Period of a swing, or time of a step, in microseconds.
    moment: u64,
    random: Random,
}

impl Clock {
    /// Creates a clock with ticks of `tick` microseconds and an error of at most `skew_max`
    /// thousandths.
    pub(crate) fn new(tick: u64, shape: Shape, skew_max: u32, mut random: Random) -> Clock {
        let skew_max = i64::from(skew_max);
        let drawn = random.below(2 * skew_max.unsigned_abs() + 1);
        let skew = i64::try_from(drawn).expect("a skew fits into its type") - skew_max;
        let moment = random.between(5_000_000, 60_000_000);
        Clock { tick, shape, skew, skew_max, moment, random }
    }

    /// Removes the error from now on.
    pub(crate) fn mend(&mut self) {
        self.skew = 0;
        self.skew_max = 0;
    }

    /// Returns the duration of the tick that begins at `now`, in microseconds.
    pub(crate) fn next_tick(&mut self, now: u64) -> u64 {
        let skew = match self.shape {
            Shape::Linear => self.skew,
            Shape::Periodic => self.swing(now),
            Shape::Step if now < self.moment => 0,
            Shape::Step => self.skew,
            Shape::Jitter => {
                let drawn = self.random.below(2 * self.skew_max.unsigned_abs() + 1);
                i64::try_from(drawn).expect("a skew fits into its type") - self.skew_max
            }
        };
        assert!(skew.abs() <= self.skew_max, "a clock is wrong by {skew} thousandths");
        let tick = i64::try_from(self.tick).expect("a tick is short");
        u64::try_from(tick + tick * skew / 1000).expect("a clock does not go backwards")
    }

    /// Returns a triangle wave between `-skew` and `skew`.
    fn swing(&self, now: u64) -> i64 {
        let phase = i64::try_from((now % self.moment) * 4000 / self.moment).expect("below 4000");
        let height = match phase {
            ..1000 => phase,
            1000..3000 => 2000 - phase,
            3000.. => phase - 4000,
        };
        self.skew * height / 1000
    }
}

#[cfg(test)]
mod tests {
    use raft::{ReadConfirmation, ReadOutcome, RoleKind};

    use super::*;
    use crate::options::CoreOptions;
    use crate::test_cluster::TestCluster;

    /// Correct duration of a tick, in microseconds.
    const TICK: u64 = 100_000;

    #[test]
    fn ticks_keep_within_the_skew_and_differ_unless_it_is_zero() {
        for shape in [Shape::Linear, Shape::Periodic, Shape::Step, Shape::Jitter] {
            let mut clock = Clock::new(100_000, shape, 200, Random::new(3));
            let mut now = 0;
            let mut ticks = Vec::new();
            while now < 120_000_000 {
                let tick = clock.next_tick(now);
                now += tick;
                ticks.push(tick);
            }
            let in_bounds = ticks.iter().all(|tick| (80_000..=120_000).contains(tick));
            assert!(in_bounds, "{shape:?} exceeds its skew");
            assert!(ticks.iter().any(|tick| *tick != 100_000), "{shape:?} is never wrong");
            clock.mend();
            assert_eq!(clock.next_tick(now), 100_000, "{shape:?} was mended");
        }
    }

    /// Returns a clock whose ticks are too long by `skew` thousandths.
    fn wrong_by(skew: i64) -> Clock {
        let (shape, skew_max, moment) = (Shape::Linear, skew.abs(), 1);
        Clock { tick: TICK, shape, skew, skew_max, moment, random: Random::new(1) }
    }

    /// Cuts the leader m1, which has a lease, off from m2 and m3. They elect another leader as soon
    /// as their promises allow it. The clock of m1 is too slow by `skew` thousandths, those of the
    /// others are too fast by as much, and tick for the first time at `first_tick`. Returns whether
    /// m1 answers a read that misses what the others have committed before.
    fn reads_the_past(core: &CoreOptions, skew: i64, first_tick: u64) -> bool {
        let read_confirmation = core.read_confirmation;
        let election_ticks = core.election_ticks;
        let mut cluster = TestCluster::builder(3)
            .configure(move |config| {
                config.read_confirmation = read_confirmation;
                config.election_ticks = election_ticks;
            })
            .build();
        cluster.run(3 * election_ticks);
        let first = cluster.leader().expect("there is a leader");
        cluster.transfer(first, Some(1)).expect("m1 votes");
        cluster.stabilize();
        cluster.run(2);
        cluster.isolate(1);
        let mut clocks = [wrong_by(skew), wrong_by(-skew)];
        let mut next = [clocks[0].next_tick(0), first_tick];
        for read in 0..20 * u64::from(election_ticks) {
            let at = usize::from(next[1] < next[0]);
            next[at] += clocks[at].next_tick(next[at]);
            if at == 0 {
                cluster.tick(1);
            } else {
                cluster.tick(2);
                cluster.tick(3);
                cluster.campaign(2);
                cluster.stabilize();
            }
            if cluster.role(2) == RoleKind::Leader {
                cluster.propose(2, "a=1").expect("m2 leads");
                cluster.stabilize();
            }
            let committed = cluster.committed(2);
            if cluster.role(1) == RoleKind::Leader && cluster.read(1, read).is_ok() {
                let outcome = cluster.read_outcome(1, read);
                if matches!(outcome, Some(ReadOutcome::Ready { index, .. }) if index.0 < committed)
                {
                    return true;
                }
            }
        }
        assert_eq!(cluster.role(2), RoleKind::Leader, "m2 is elected sooner or later");
        false
    }

    /// A lease is only as good as the clocks: if they keep within their limit, no read is stale. If
    /// they do not, some reads are.
    #[test]
    fn reads_from_a_lease_are_stale_only_if_clocks_exceed_their_limit() {
        for (election_ticks, drift_ticks) in [(5, 3), (10, 2), (10, 5), (20, 4)] {
            let core = CoreOptions {
                election_ticks,
                read_confirmation: ReadConfirmation::LeaderLease { drift_ticks },
                ..CoreOptions::draw(&mut Random::new(1))
            };
            let limit = i64::try_from(core.skew_bound()).expect("it is less than a thousand");
            let is_stale = |skew| {
                [1, TICK / 4].iter().any(|first_tick| reads_the_past(&core, skew, *first_tick))
            };
            assert!(!is_stale(limit), "{election_ticks} and {drift_ticks} ticks, within {limit}");
            assert!(is_stale(limit + 100), "{election_ticks} and {drift_ticks} ticks, beyond it");
        }
    }
}
