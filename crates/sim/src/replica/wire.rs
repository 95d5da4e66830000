//! Connections between members. Each delivers messages in order and at most once, until it breaks.
//!
//! When a connection breaks, messages in flight are lost. The exception are messages that the other
//! end has received but not read: they may still arrive, even after messages of the next
//! connection.

use std::collections::BTreeMap;

use crate::network::{Mode, Symmetry, cut};
use crate::options::Delay;
use crate::replica::options::NetworkOptions;
use crate::rng::Random;

/// A directed link: sender and receiver.
pub(crate) type Link = (u64, u64);

/// What happens to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// The message arrives at this time, unless the connection breaks before.
    Arrives { at: u64, connection: u64 },
    /// The message is not sent. `is_told` is whether the sender learns of that.
    NotSent { is_told: bool },
    /// The message is lost, and no member learns of that.
    Lost,
}

#[derive(Debug)]
pub(crate) struct Wire {
    options: NetworkOptions,
    random: Random,
    /// Directed links that lose everything.
    broken: Vec<Link>,
    /// Directed links that hold back everything, with the time at which that ends.
    clogged: BTreeMap<Link, u64>,
    connections: BTreeMap<Link, Connection>,
}

/// Connection of a directed link.
#[derive(Clone, Copy, Debug, Default)]
struct Connection {
    number: u64,
    /// Arrival time of its last message.
    latest: u64,
    /// Time until which messages of the previous connection still arrive.
    late_until: u64,
}

impl Wire {
    pub(crate) fn new(options: NetworkOptions, random: Random) -> Wire {
        Wire {
            options,
            random,
            broken: Vec::new(),
            clogged: BTreeMap::new(),
            connections: BTreeMap::new(),
        }
    }

    /// Decides what happens to a message that is sent at `now`.
    pub(crate) fn send(&mut self, link: Link, now: u64) -> Fate {
        if self.is_broken(link) {
            return Fate::NotSent { is_told: self.random.chance(self.options.told) };
        }
        if self.random.chance(self.options.loss) {
            return Fate::Lost;
        }
        let delay = self.delay();
        let clogged = self.clogged.get(&link).copied().unwrap_or(0);
        let connection = self.connections.entry(link).or_default();
        let at = (now + delay).max(clogged).max(connection.latest + 1);
        connection.latest = at;
        Fate::Arrives { at, connection: connection.number }
    }

    /// Returns whether a message that was sent on this connection arrives.
    pub(crate) fn arrives(&self, link: Link, connection: u64, now: u64) -> bool {
        let current = self.connections.get(&link).copied().unwrap_or_default();
        let is_late = connection + 1 == current.number && now <= current.late_until;
        !self.is_broken(link) && (connection == current.number || is_late)
    }

    /// Returns whether this connection has been replaced.
    pub(crate) fn is_replaced(&self, link: Link, connection: u64) -> bool {
        let current = self.connections.get(&link).map_or(0, |current| current.number);
        connection < current
    }

    /// Breaks the connection of a link. The next message creates another one.
    ///
    /// In half of the cases, messages that were received but not read still arrive. If the link
    /// holds back everything, they arrive when that ends. The next connection does not hold back
    /// messages.
    pub(crate) fn reset(&mut self, link: Link, now: u64) {
        let clogged = self.clogged.remove(&link).unwrap_or(0);
        let late_until =
            if self.random.chance(500) { clogged.max(now + self.delay()) } else { now };
        let connection = self.connections.entry(link).or_default();
        let number = connection.number + 1;
        *connection = Connection { number, latest: now, late_until };
    }

    /// Draws the delay of a message.
    pub(crate) fn delay(&mut self) -> u64 {
        let mean = self.options.delay_mean;
        let delay = match self.options.delay {
            Delay::Exponential => self.random.exponential(mean),
            Delay::Uniform => self.random.between(0, 2 * mean),
        };
        delay.max(1)
    }

    /// Decides whether the transfer of a snapshot fails now.
    pub(crate) fn fails_snapshot(&mut self) -> bool {
        // A snapshot has several pieces, so each fails with a lower probability.
        self.random.chance(self.options.snapshot_failures / 4)
    }

    /// Decides whether a follower learns immediately that its leader died.
    pub(crate) fn hears_of_death(&mut self) -> bool {
        self.random.chance(self.options.deaths_heard)
    }

    /// Returns whether a link loses everything.
    pub(crate) fn is_broken(&self, link: Link) -> bool {
        self.broken.contains(&link)
    }

    // === Faults ===

    /// Starts a partition of the members, in this order. Returns the directed links that are now
    /// broken.
    pub(crate) fn part(
        &mut self,
        members: &[u64],
        mode: Mode,
        symmetry: Symmetry,
        random: &mut Random,
    ) -> Vec<Link> {
        self.broken = cut(members, mode, random);
        if symmetry == Symmetry::Both {
            let back: Vec<_> = self.broken.iter().map(|(from, to)| (*to, *from)).collect();
            self.broken.extend(back);
        }
        self.broken.sort_unstable();
        self.broken.dedup();
        self.broken.clone()
    }

    /// Ends the partition.
    pub(crate) fn heal(&mut self) {
        self.broken.clear();
    }

    /// Holds back everything on a link until some time.
    pub(crate) fn clog(&mut self, link: Link, until: u64) {
        self.clogged.insert(link, until);
    }

    /// Removes all faults from now on, except that the given links stay broken.
    pub(crate) fn mend(&mut self, broken: Vec<Link>) {
        self.broken = broken;
        self.clogged.clear();
        for connection in self.connections.values_mut() {
            connection.number += 1;
            connection.latest = 0;
            connection.late_until = 0;
        }
        self.options.loss = 0;
        self.options.snapshot_failures = 0;
        self.options.delay_mean = 500;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::options::Options;

    fn wire() -> Wire {
        let options = NetworkOptions { loss: 0, told: 0, ..Options::draw(1).network };
        Wire::new(options, Random::new(7))
    }

    fn arrival(fate: Fate) -> (u64, u64) {
        match fate {
            Fate::Arrives { at, connection } => (at, connection),
            Fate::NotSent { .. } | Fate::Lost => panic!("nothing is broken, and nothing lost"),
        }
    }

    #[test]
    fn connection_keeps_the_order() {
        let mut wire = wire();
        let arrivals: Vec<u64> = (0..1000).map(|now| arrival(wire.send((1, 2), now)).0).collect();
        assert!(arrivals.is_sorted());
    }

    #[test]
    fn reset_loses_what_is_under_way_but_for_what_was_received() {
        let (mut lost, mut late) = (0, 0);
        for seed in 0..100 {
            let mut wire = wire();
            wire.random = Random::new(seed);
            let (at, connection) = arrival(wire.send((1, 2), 0));
            wire.reset((1, 2), 0);
            if wire.arrives((1, 2), connection, at) {
                late += 1
            } else {
                lost += 1
            }
            let (at, connection) = arrival(wire.send((1, 2), 0));
            assert!(wire.arrives((1, 2), connection, at), "the next connection carries");
        }
        assert!(lost > 20 && late > 10, "{lost} were lost, and {late} came late");
    }
}
