//! The leader's clock, which measures how long each lease lives.
//!
//! Only the leader measures, and only while it leads. A new leader gives every lease its full time
//! again, or the remaining time that the log recorded. So a lease may live longer than was granted,
//! but never shorter. Leases expire by a log entry, which a deposed leader cannot commit.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use raft::Index;
use store::{Lease, LeaseTable};

/// The maximum number of leases that one command expires.
pub(crate) const EXPIRED_MAX: usize = 1000;

/// The deadline of each lease, in ticks of this replica.
///
/// Invariant: `order` holds exactly the leases in `running`, each under its deadline.
#[derive(Debug)]
pub(crate) struct LeaseClock {
    tick_millis: u64,
    /// The tick at which each lease runs out.
    running: BTreeMap<i64, u64>,
    order: BTreeSet<(u64, i64)>,
    /// Leases that have run out, with the index of the entry that expires them.
    expiring: BTreeMap<i64, Index>,
    /// No lease expires before this tick.
    held_until: u64,
}

impl LeaseClock {
    /// Starts the clock for all leases, at the beginning of a term.
    pub(crate) fn begin(now: u64, tick_millis: u32, leases: &LeaseTable) -> LeaseClock {
        let mut clock = LeaseClock {
            tick_millis: u64::from(tick_millis),
            running: BTreeMap::new(),
            order: BTreeSet::new(),
            expiring: BTreeMap::new(),
            held_until: 0,
        };
        let deadline = |lease: &Lease| now.saturating_add(clock.ticks(lease.seconds_left()));
        // Collected at once: with a million leases, single insertions would take longer than an
        // election timeout.
        let running: BTreeMap<i64, u64> =
            leases.iter().map(|lease| (lease.id, deadline(&lease))).collect();
        clock.order = running.iter().map(|(id, deadline)| (*deadline, *id)).collect();
        clock.running = running;
        clock.assert_order();
        clock
    }

    /// Starts the time of a lease that was granted.
    pub(crate) fn start(&mut self, now: u64, id: i64, seconds: i64) {
        self.stop(id);
        let deadline = now.saturating_add(self.ticks(seconds));
        self.running.insert(id, deadline);
        self.order.insert((deadline, id));
        self.assert_order();
    }

    /// Removes a lease that was revoked.
    pub(crate) fn stop(&mut self, id: i64) {
        self.expiring.remove(&id);
        if let Some(deadline) = self.running.remove(&id) {
            self.order.remove(&(deadline, id));
        }
        self.assert_order();
    }

    /// Renews a lease to its full time. Returns false if it does not exist or is expiring.
    pub(crate) fn renew(&mut self, now: u64, lease: Lease) -> bool {
        let is_running = self.running.contains_key(&lease.id);
        if is_running {
            self.start(now, lease.id, lease.ttl);
        }
        is_running
    }

    /// Returns the remaining time of a lease in seconds, rounded down; `None` if it does not exist
    /// or is expiring.
    pub(crate) fn seconds_left(&self, now: u64, id: i64) -> Option<i64> {
        let deadline = self.running.get(&id)?;
        let millis = deadline.saturating_sub(now).saturating_mul(self.tick_millis);
        Some(i64::try_from(millis / 1000).unwrap_or(i64::MAX))
    }

    /// Returns whether the entry that expires a lease is proposed, and not applied yet.
    pub(crate) fn is_expiring(&self, id: i64) -> bool {
        self.expiring.contains_key(&id)
    }

    /// Expires no lease for this many ticks. Needed after a time in which clients could not renew
    /// theirs.
    pub(crate) fn hold(&mut self, now: u64, ticks: u32) {
        self.held_until = now + u64::from(ticks);
    }

    /// Returns the leases that ran out first, at most [`EXPIRED_MAX`], sorted by ID.
    pub(crate) fn expired(&self, now: u64) -> Vec<i64> {
        if now < self.held_until {
            return Vec::new();
        }
        let expired = self.order.iter().take_while(|(deadline, _)| *deadline <= now);
        let mut ids: Vec<i64> = expired.take(EXPIRED_MAX).map(|(_, id)| *id).collect();
        ids.sort_unstable();
        ids
    }

    /// Records that the entry at this index expires these leases.
    pub(crate) fn expire(&mut self, ids: &[i64], at: Index) {
        for id in ids {
            self.stop(*id);
            self.expiring.insert(*id, at);
        }
    }

    /// Restarts the leases whose expiry was refused, with one more second. Call this when the
    /// entries up to this index are applied, after [`LeaseClock::stop`] for the leases that they
    /// revoked.
    pub(crate) fn on_applied(&mut self, now: u64, upto: Index) {
        let refused = self.expiring.iter().filter(|(_, index)| **index <= upto);
        let ids: Vec<i64> = refused.map(|(id, _)| *id).collect();
        for id in ids {
            self.start(now, id, 1);
        }
    }

    /// Returns up to `len_max` leases after `after`, in the order in which they run out, each with
    /// the tick of its deadline.
    pub(crate) fn by_deadline(&self, after: Option<(u64, i64)>, len_max: usize) -> Vec<(u64, i64)> {
        let behind = after.map_or(Unbounded, Excluded);
        self.order.range((behind, Unbounded)).take(len_max).copied().collect()
    }

    /// Returns a number of ticks that certainly lasts so many seconds. The current tick does not
    /// count, because it may be almost over.
    fn ticks(&self, seconds: i64) -> u64 {
        let millis = u64::try_from(seconds).unwrap_or(0).saturating_mul(1000);
        millis.div_ceil(self.tick_millis).saturating_add(1)
    }

    fn assert_order(&self) {
        let (order, running) = (self.order.len(), self.running.len());
        assert!(order == running, "{running} leases are running, but {order} are in `order`");
    }
}

#[cfg(test)]
mod tests {
    use store::StateMachine;

    use super::*;

    fn clock(tick_millis: u32) -> LeaseClock {
        LeaseClock::begin(0, tick_millis, StateMachine::new().leases())
    }

    #[test]
    fn lease_never_runs_out_early() {
        for tick_millis in [1, 7, 100, 999, 1000, 1500] {
            for seconds in [1, 2, 5, 60] {
                let mut clock = clock(tick_millis);
                // The tick in which it is granted may be almost over.
                clock.start(10, 7, seconds);
                let early = (0..).find(|now| !clock.expired(*now).is_empty()).expect("it ends");
                let whole_ticks = early - 11;
                let lived = whole_ticks * u64::from(tick_millis);
                let granted = u64::try_from(seconds).expect("it is positive") * 1000;
                assert!(granted <= lived, "{seconds} s at {tick_millis} ms lived {lived} ms");
            }
        }
    }

    #[test]
    fn enormous_times_are_counted() {
        let mut clock = clock(100);
        clock.start(10, 7, i64::MAX);
        assert_eq!(clock.expired(1 << 50), Vec::<i64>::new());
        assert!(clock.seconds_left(10, 7).is_some_and(|seconds| seconds > 9_000_000_000));
    }

    #[test]
    fn those_that_ran_out_first_are_given_up_first() {
        let mut clock = clock(1000);
        for id in 0..3000 {
            clock.start(0, id, 3000 - id);
        }
        let first = clock.expired(10_000);
        assert_eq!(first, (2000..3000).collect::<Vec<i64>>());
        clock.expire(&first, Index(5));
        assert_eq!(clock.expired(10_000), (1000..2000).collect::<Vec<i64>>());
    }

    #[test]
    fn leases_are_listed_in_parts() {
        let mut clock = clock(1000);
        for id in 0..5 {
            clock.start(0, id, 5 - id / 2);
        }
        let mut listed = Vec::new();
        while let part = clock.by_deadline(listed.last().copied(), 2)
            && !part.is_empty()
        {
            assert!(part.len() <= 2, "{part:?} has more than were asked for");
            listed.extend(part);
        }
        assert_eq!(listed.iter().map(|(_, id)| *id).collect::<Vec<i64>>(), [4, 2, 3, 0, 1]);
    }

    #[test]
    fn lease_whose_expiry_was_refused_runs_on() {
        let mut clock = clock(1000);
        clock.start(0, 7, 1);
        clock.expire(&[7], Index(5));
        assert_eq!(clock.seconds_left(1, 7), None);
        clock.on_applied(10, Index(4));
        assert_eq!(clock.seconds_left(10, 7), None);
        clock.on_applied(10, Index(5));
        assert_eq!(clock.expired(11), Vec::<i64>::new());
        assert_eq!(clock.expired(12), [7]);
    }
}
