//! Counters, gauges and histograms that many threads can update at once.
//!
//! Counters and histograms have several *shards*, each on its own cache lines. A thread always
//! writes to the same shard, so that threads do not wait for each other. Reading adds up the
//! shards.

use std::cell::Cell;
use std::sync::atomic::{AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Number of shards. If there are more threads, some share a shard, which is slower but correct.
const SHARDS: usize = 4;

/// Numbers per cache line.
const LINE_LEN: usize = 8;

/// A cache line of numbers.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Line([AtomicU64; LINE_LEN]);

/// Returns the shard of this thread.
fn shard() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static SHARD: Cell<usize> = Cell::new(NEXT.fetch_add(1, Ordering::Relaxed) % SHARDS);
    }
    SHARD.with(Cell::get)
}

/// A number that only increases.
#[derive(Debug, Default)]
pub struct Counter {
    shards: [Line; SHARDS],
}

impl Counter {
    /// Adds one.
    pub fn increment(&self) {
        self.add(1);
    }

    /// Adds `count`.
    pub fn add(&self, count: u64) {
        self.shards[shard()].0[0].fetch_add(count, Ordering::Relaxed);
    }

    /// Returns the sum of all additions.
    #[must_use]
    pub fn value(&self) -> u64 {
        self.shards.iter().map(|line| line.0[0].load(Ordering::Relaxed)).sum()
    }
}

/// A number that can be set, increased and decreased.
#[derive(Debug, Default)]
pub struct Gauge {
    value: AtomicI64,
}

impl Gauge {
    /// Sets the value.
    pub fn set(&self, value: u64) {
        self.value.store(i64::try_from(value).unwrap_or(i64::MAX), Ordering::Relaxed);
    }

    /// Sets the value to the current time in seconds since 1970.
    pub fn set_to_now(&self) {
        self.set(SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs()));
    }

    /// Adds one.
    pub fn increment(&self) {
        self.value.fetch_add(1, Ordering::Relaxed);
    }

    /// Subtracts one.
    pub fn decrement(&self) {
        self.value.fetch_sub(1, Ordering::Relaxed);
    }

    /// Replaces one part of the total, `from`, by `to`.
    pub fn shift(&self, from: usize, to: usize) {
        let [from, to] = [from, to].map(|part| i64::try_from(part).unwrap_or(i64::MAX));
        self.value.fetch_add(to - from, Ordering::Relaxed);
    }

    /// Returns the value, or zero if it is negative, which can happen briefly while two threads
    /// write.
    #[must_use]
    pub fn value(&self) -> u64 {
        u64::try_from(self.value.load(Ordering::Relaxed)).unwrap_or(0)
    }
}

/// Unit in which a histogram is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// Durations, in seconds.
    Seconds,
    /// Durations, in milliseconds.
    Milliseconds,
    /// Numbers without a unit.
    Plain,
}

impl Unit {
    /// Returns how many stored units make one shown unit. Durations are stored in nanoseconds.
    pub(crate) fn scale(self) -> f64 {
        match self {
            Unit::Seconds => 1e9,
            Unit::Milliseconds => 1e6,
            Unit::Plain => 1.0,
        }
    }

    fn kept(self, shown: f64) -> u64 {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "bounds are constants, positive and far below 2^53"
        )]
        let kept = (shown * self.scale()).round() as u64;
        kept
    }
}

/// A histogram.
#[derive(Debug)]
pub struct Histogram {
    unit: Unit,
    /// Upper bounds in stored units, inclusive, ascending.
    bounds: Box<[u64]>,
    /// For each shard: the count of each bucket, the count above the last bound, and the sum.
    lines: Box<[Line]>,
    lines_per_shard: usize,
}

impl Histogram {
    /// Creates a histogram with `len` bounds. The first is `first`, and each other is twice the
    /// previous one.
    #[must_use]
    pub fn doubling(unit: Unit, first: f64, len: u32) -> Histogram {
        Histogram::new(unit, (0..len).map(|at| unit.kept(first) << at).collect())
    }

    /// Creates a histogram with these bounds, which must ascend.
    #[must_use]
    pub fn with_bounds(unit: Unit, bounds: &[f64]) -> Histogram {
        Histogram::new(unit, bounds.iter().map(|bound| unit.kept(*bound)).collect())
    }

    fn new(unit: Unit, bounds: Box<[u64]>) -> Histogram {
        assert!(bounds.is_sorted(), "bounds must ascend: {bounds:?}");
        let lines_per_shard = (bounds.len() + 2).div_ceil(LINE_LEN);
        let lines = (0..SHARDS * lines_per_shard).map(|_| Line::default()).collect();
        Histogram { unit, bounds, lines, lines_per_shard }
    }

    /// Records a duration.
    pub fn observe(&self, duration: Duration) {
        self.observe_number(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX));
    }

    /// Records a number.
    pub fn observe_number(&self, number: u64) {
        let shard = shard();
        let bucket = self.bounds.partition_point(|bound| *bound < number);
        self.slot(shard, bucket).fetch_add(1, Ordering::Relaxed);
        self.slot(shard, self.bounds.len() + 1).fetch_add(number, Ordering::Relaxed);
    }

    fn slot(&self, shard: usize, at: usize) -> &AtomicU64 {
        &self.lines[shard * self.lines_per_shard + at / LINE_LEN].0[at % LINE_LEN]
    }

    fn sum_of(&self, at: usize) -> u64 {
        (0..SHARDS)
            .map(|shard| self.slot(shard, at).load(Ordering::Relaxed))
            .fold(0, u64::wrapping_add)
    }

    /// Returns the unit in which the histogram is shown.
    pub(crate) fn unit(&self) -> Unit {
        self.unit
    }

    /// Returns each bound in stored units with the number of values up to it, the number of all
    /// values, and their sum.
    pub fn read(&self) -> (Vec<(u64, u64)>, u64, u64) {
        let mut count = 0;
        let mut buckets = Vec::with_capacity(self.bounds.len());
        for (at, bound) in self.bounds.iter().enumerate() {
            count += self.sum_of(at);
            buckets.push((*bound, count));
        }
        count += self.sum_of(self.bounds.len());
        (buckets, count, self.sum_of(self.bounds.len() + 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_add_up_what_all_threads_add() {
        let counter = Counter::default();
        std::thread::scope(|scope| {
            for _ in 0..2 * SHARDS {
                scope.spawn(|| (0..1000).for_each(|_| counter.increment()));
            }
        });
        assert_eq!(counter.value(), 2000 * SHARDS as u64);
    }

    #[test]
    fn bounds_are_inclusive_and_larger_values_count_only_in_the_total() {
        let histogram = Histogram::doubling(Unit::Plain, 1.0, 3);
        for number in [0, 1, 2, 3, 4, 5, 100] {
            histogram.observe_number(number);
        }
        let (buckets, count, sum) = histogram.read();
        assert_eq!(buckets, [(1, 2), (2, 3), (4, 5)]);
        assert_eq!((count, sum), (7, 115));
    }

    #[test]
    fn durations_are_kept_in_nanoseconds() {
        let histogram = Histogram::with_bounds(Unit::Milliseconds, &[0.5, 1.0]);
        histogram.observe(Duration::from_micros(500));
        histogram.observe(Duration::from_micros(501));
        let (buckets, count, sum) = histogram.read();
        assert_eq!(buckets, [(500_000, 1), (1_000_000, 2)]);
        assert_eq!((count, sum), (2, 1_001_000));
    }

    #[test]
    fn a_negative_gauge_shows_zero() {
        let gauge = Gauge::default();
        gauge.decrement();
        assert_eq!(gauge.value(), 0);
        gauge.increment();
        gauge.increment();
        assert_eq!(gauge.value(), 1);
    }
}
