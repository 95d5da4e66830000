//! Decides whether a leader leaves time between its batches of commands.
//!
//! Each batch costs messages and a sync on every member. At thousands of commands a second, small
//! batches use up the processors, and so delay requests more than waiting for larger ones does. But
//! clients that wait for each answer before they send again would only become slower. The leader
//! cannot see which kind it has, so it tries: it measures the rate of commands, spaces its batches,
//! and stops as soon as the rate falls.

use std::ops::Range;
use std::time::{Duration, Instant};

/// Commands per second at which spacing is tried. Fewer cost little, and more make large batches
/// anyway.
const RATES: Range<f64> = 8000.0..32_000.0;
/// Duration of a measurement.
const MEASURING: Duration = Duration::from_millis(500);
/// Time after which the rate is measured again, because clients may want more by now.
const SPACING_MAX: Duration = Duration::from_secs(30);
/// The part of the measured rate that must keep arriving.
const KEPT: f64 = 0.95;
/// Arrivals may fall this far behind that rate, as they do when a process is paused.
const SLACK: Duration = Duration::from_millis(40);
/// Spacing that ends within this time has failed.
const PROVEN_AFTER: Duration = Duration::from_secs(5);
/// Time before the next measurement, after the first, second and each later failure in a row.
const BACKOFFS: [Duration; 3] =
    [Duration::from_secs(2), Duration::from_secs(8), Duration::from_secs(32)];

/// The state of the decision.
#[derive(Debug)]
pub(crate) struct Spacing {
    phase: Phase,
    /// When the phase begins. During a backoff, this is in the future.
    since: Instant,
    failures: usize,
}

#[derive(Debug)]
enum Phase {
    Measuring {
        commands: f64,
    },
    Spacing {
        /// The rate that must keep arriving, in commands per second.
        rate: f64,
        /// Each command advances this by `1 / rate`. It lags behind the clock if too few arrive.
        covered: Instant,
    },
}

impl Spacing {
    pub(crate) fn new(now: Instant) -> Spacing {
        Spacing { phase: Phase::Measuring { commands: 0.0 }, since: now, failures: 0 }
    }

    /// Counts commands that have just arrived. Returns whether batches are spaced.
    pub(crate) fn on_arrival(&mut self, arrived: u32, now: Instant) -> bool {
        let Some(passed) = now.checked_duration_since(self.since) else { return false };
        match &mut self.phase {
            Phase::Measuring { commands } => {
                *commands += f64::from(arrived);
                if MEASURING <= passed {
                    let rate = *commands / passed.as_secs_f64();
                    self.on_measured(rate, now);
                }
            }
            Phase::Spacing { rate, covered } => {
                *covered = now.min(*covered + Duration::from_secs_f64(f64::from(arrived) / *rate));
                if *covered + SLACK < now || SPACING_MAX <= passed {
                    self.failures = if passed < PROVEN_AFTER { self.failures + 1 } else { 0 };
                    let backoff = BACKOFFS.iter().take(self.failures).next_back();
                    self.measure_from(now + backoff.copied().unwrap_or_default());
                }
            }
        }
        matches!(self.phase, Phase::Spacing { .. })
    }

    fn on_measured(&mut self, rate: f64, now: Instant) {
        if RATES.contains(&rate) {
            (self.phase, self.since) = (Phase::Spacing { rate: KEPT * rate, covered: now }, now);
        } else {
            self.measure_from(now);
        }
    }

    fn measure_from(&mut self, since: Instant) {
        (self.phase, self.since) = (Phase::Measuring { commands: 0.0 }, since);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the milliseconds in which batches are spaced. `load` gets the millisecond and
    /// whether they are spaced, and returns the number of commands that arrive; `None` for a pause.
    fn spaced(seconds: u64, mut load: impl FnMut(u64, bool) -> Option<u32>) -> Vec<u64> {
        let began = Instant::now();
        let (mut spacing, mut is_spaced) = (Spacing::new(began), false);
        let is_spaced_at = |milli: &u64| {
            if let Some(arrived) = load(*milli, is_spaced) {
                is_spaced = spacing.on_arrival(arrived, began + Duration::from_millis(*milli));
            }
            is_spaced
        };
        (1..=1000 * seconds).filter(is_spaced_at).collect()
    }

    #[test]
    fn steady_load_is_spaced_nearly_always_in_spite_of_pauses() {
        let paused = |milli, _| match milli % 100 {
            70..90 => None,
            90 => Some(21 * 14),
            _ => Some(14),
        };
        assert!(spaced(300, paused).len() > 294_000);
    }

    #[test]
    fn low_and_high_rates_are_never_spaced() {
        assert_eq!(spaced(60, |_, _| Some(7)).len(), 0);
        assert_eq!(spaced(60, |_, _| Some(33)).len(), 0);
    }

    #[test]
    fn clients_that_wait_for_answers_lose_less_than_a_percent() {
        for slowed in [1, 10, 18] {
            let spaced = spaced(300, |_, is_spaced| Some(if is_spaced { slowed } else { 20 }));
            let lost = spaced.len() * (20 - slowed as usize);
            assert!((1..20 * 3000).contains(&lost), "{lost} with {slowed} in a millisecond");
        }
    }

    #[test]
    fn spacing_ends_soon_after_the_load() {
        let spaced = spaced(60, |milli, _| Some(if milli < 20_000 { 14 } else { 1 }));
        assert!((20_000..20_050).contains(spaced.last().unwrap()));
    }

    #[test]
    fn clients_that_want_more_than_was_measured_get_it() {
        let wanted = |milli| if milli < 1000 { 14 } else { 40 };
        let spaced =
            spaced(120, |milli, is_spaced| Some(if is_spaced { 14 } else { wanted(milli) }));
        assert!((30_000..31_000).contains(spaced.last().unwrap()));
    }
}
