//! How the clocks of peers differ from this member's.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use parking_lot::Mutex;

/// Difference in milliseconds below which two clocks count as equal, as in etcd.
pub(crate) const SKEW_MILLIS_MIN: u64 = 1000;

pub(crate) fn unix_millis(time: SystemTime) -> i64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// The clocks of the peers, each as it was last seen.
#[derive(Debug, Default)]
pub struct Clocks {
    /// By how many milliseconds each peer's clock is ahead.
    offsets: Mutex<BTreeMap<u64, i64>>,
    /// The median of these and of this member's own zero.
    median: AtomicI64,
}

impl Clocks {
    /// Returns the time by the median of all clocks. So members that are connected agree on it, and
    /// one wrong clock of three has no effect. Of two, the later counts: it revives no token.
    pub fn now(&self) -> SystemTime {
        let (own, median) = (SystemTime::now(), self.median.load(Ordering::Relaxed));
        let by = Duration::from_millis(median.unsigned_abs());
        if median < 0 { own.checked_sub(by) } else { own.checked_add(by) }.unwrap_or(own)
    }

    /// Returns by how many milliseconds this member's clock is ahead of that median.
    pub fn ahead_millis(&self) -> i64 {
        self.median.load(Ordering::Relaxed).saturating_neg()
    }

    /// Records by how many milliseconds a peer's clock is ahead; `None` if that is not known any
    /// more.
    pub(crate) fn set(&self, peer: u64, offset: Option<i64>) {
        let mut offsets = self.offsets.lock();
        match offset {
            Some(offset) if offset.unsigned_abs() < SKEW_MILLIS_MIN => offsets.insert(peer, 0),
            Some(offset) => offsets.insert(peer, offset),
            None => offsets.remove(&peer),
        };
        let mut all: Vec<i64> = offsets.values().copied().chain([0]).collect();
        all.sort_unstable();
        self.median.store(all[all.len() / 2], Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_agree_on_the_median_or_the_later_of_two() {
        let median = |offsets: &[i64]| {
            let clocks = Clocks::default();
            (1..).zip(offsets).for_each(|(peer, offset)| clocks.set(peer, Some(*offset)));
            clocks.median.into_inner()
        };
        assert_eq!((median(&[600_000, 3]), median(&[-600_000, -599_000])), (0, -599_000));
        assert_eq!((median(&[5000]), median(&[-5000])), (5000, 0));
    }
}
