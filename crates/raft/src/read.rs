//! Linearizable reads without a log entry (thesis §6.4).
//!
//! A leader may answer a read from its commit index if it still leads *after* the read arrived. To
//! find out, it asks its followers in numbered rounds: each append carries the number of the latest
//! round, and each response repeats it. A read waits for a round that started after the read
//! arrived. It is released when a quorum has answered that round or a later one.
//!
//! ```text
//!   read a ─┐                read b ─┐    b must wait for round 2: the responses to round 1
//!           ▼ round 1                │    may have been sent before b arrived
//!   leader ─────●──────────────●─────▼─●──────────────●──►
//!                ╲ appends     ▲        ╲             ▲
//!                 ╲ round=1   ╱ quorum   ╲ round=2   ╱ quorum
//!   followers ─────●─────────●────────────●─────────●────►
//!                              └► a may be served       └► b may be served
//! ```

use std::collections::VecDeque;

use crate::config::ReadConfirmation;
use crate::effects::ReadId;
use crate::member::MemberId;
use crate::message::Round;
use crate::types::Index;

/// Maximum number of reads that wait at one member. Drivers batch their reads, so more than this
/// means overload.
pub(crate) const READS_MAX: usize = 16_384;

/// Where a read comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Reader {
    /// This member's own driver.
    Local(ReadId),
    /// A follower. It recognizes the response by `nonce`.
    Remote { member: MemberId, nonce: u64 },
}

#[derive(Clone, Copy, Debug, Hash)]
struct Waiting {
    reader: Reader,
    /// Commit index when the read arrived.
    index: Index,
    /// Round that a quorum must answer, or a later one, before the read is released.
    round: Round,
}

/// The reads that wait at a leader, and its lease.
///
/// Invariant: reads wait in the order of their rounds, and for at most one round that has not
/// begun.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Reads {
    /// Latest round that has started.
    round: Round,
    waiting: VecDeque<Waiting>,
    /// Reads that arrived before the leader had committed an entry of its own term. Until then, its
    /// commit index may be lower than that of earlier leaders (thesis §6.4, step 1).
    early: Vec<Reader>,
    lease: Lease,
}

impl Reads {
    pub(crate) fn new(confirmation: ReadConfirmation, election_ticks: u32) -> Reads {
        Reads {
            round: Round::ZERO,
            waiting: VecDeque::new(),
            early: Vec::new(),
            lease: Lease::new(confirmation, election_ticks),
        }
    }

    /// Returns the latest round that has started.
    pub(crate) fn round(&self) -> Round {
        self.round
    }

    pub(crate) fn is_full(&self) -> bool {
        self.waiting.len() + self.early.len() >= READS_MAX
    }

    /// Adds a read that waits until the leader has committed an entry of its own term.
    pub(crate) fn add_early(&mut self, reader: Reader) {
        self.early.push(reader);
    }

    /// Removes and returns the reads that waited for the first commit of the term.
    pub(crate) fn take_early(&mut self) -> Vec<Reader> {
        std::mem::take(&mut self.early)
    }

    /// Adds a read that waits for the next round.
    pub(crate) fn add(&mut self, reader: Reader, index: Index) {
        let round = self.round.next();
        assert!(
            self.waiting.back().is_none_or(|last| last.round <= round && last.index <= index),
            "reads must wait in the order of their rounds and indexes"
        );
        self.waiting.push_back(Waiting { reader, index, round });
    }

    /// Returns whether reads wait for the next round, and none for an earlier one.
    pub(crate) fn wants_round(&self) -> bool {
        self.waiting.front().is_some_and(|first| first.round > self.round)
    }

    /// Returns whether another round would release reads or extend the lease.
    pub(crate) fn wants_confirmation(&self) -> bool {
        !self.waiting.is_empty() || self.lease.length_ticks.is_some()
    }

    /// Starts a round. `now` is the leader's tick count.
    pub(crate) fn begin_round(&mut self, now: u64) {
        self.round = self.round.next();
        assert!(
            self.waiting.back().is_none_or(|last| last.round <= self.round),
            "a read waits for a round after the next"
        );
        self.lease.on_round(self.round, now);
    }

    /// Records that a quorum has promised in `round` or a later one to vote for no other candidate
    /// for an election timeout.
    pub(crate) fn extend_lease(&mut self, round: Round) {
        assert!(round <= self.round, "round {} was promised but never started", round.0);
        self.lease.on_promised(round);
    }

    /// Records that a quorum has answered `round` or a later one. Returns the reads that this
    /// releases, with their indexes.
    pub(crate) fn confirm(&mut self, round: Round) -> Vec<(Reader, Index)> {
        assert!(round <= self.round, "round {} was confirmed but never started", round.0);
        let released = self.waiting.partition_point(|waiting| waiting.round <= round);
        self.waiting.drain(..released).map(|waiting| (waiting.reader, waiting.index)).collect()
    }

    /// Returns all waiting reads, because the leader no longer leads.
    pub(crate) fn abandon(self) -> impl Iterator<Item = Reader> {
        self.waiting.into_iter().map(|waiting| waiting.reader).chain(self.early)
    }

    /// Returns whether the lease is valid at tick `now`, so that a read can be answered at once.
    pub(crate) fn holds_lease(&self, now: u64) -> bool {
        now < self.lease.until
    }

    /// Ends the lease until a quorum has answered a new round, because the configuration has
    /// changed or time has passed without ticks.
    pub(crate) fn void_lease(&mut self) {
        self.lease.void();
    }

    /// Ends the lease for the rest of the term. Another member was asked to campaign, and its
    /// voters ignore that they hear from this leader.
    pub(crate) fn forbid_lease(&mut self) {
        self.lease.void();
        self.lease.length_ticks = None;
    }
}

/// The time during which no other leader can have been elected.
///
/// Followers that gave their promise in a round refuse to vote for an election timeout after they
/// received it. They received it after the leader sent it, so the lease starts when the round
/// starts. A follower that answers without a promise does not count: it may have other settings, or
/// not support leases.
#[derive(Clone, Debug, Hash)]
struct Lease {
    /// Duration of a lease in ticks: an election timeout less the margin for clock drift. `None` if
    /// leases are disabled.
    length_ticks: Option<u64>,
    /// Start ticks of the rounds in which no quorum has given its promise yet, oldest first. Of the
    /// rounds that start in the same tick, only the first. Those that can give no lease any more
    /// are dropped, because the promise may never come.
    begun: VecDeque<(Round, u64)>,
    /// Tick at which the lease ends.
    until: u64,
}

impl Lease {
    fn new(confirmation: ReadConfirmation, election_ticks: u32) -> Lease {
        let length_ticks = match confirmation {
            ReadConfirmation::Quorum => None,
            ReadConfirmation::LeaderLease { drift_ticks } => {
                Some(u64::from(election_ticks - drift_ticks))
            }
        };
        Lease { length_ticks, begun: VecDeque::new(), until: 0 }
    }

    fn on_round(&mut self, round: Round, now: u64) {
        let Some(length_ticks) = self.length_ticks else { return };
        while self.begun.front().is_some_and(|(_, began)| began + length_ticks <= now) {
            self.begun.pop_front();
        }
        if self.begun.back().is_none_or(|(_, began)| *began < now) {
            self.begun.push_back((round, now));
        }
    }

    fn on_promised(&mut self, promised: Round) {
        while let Some((round, began)) = self.begun.front()
            && *round <= promised
        {
            if let Some(length_ticks) = self.length_ticks {
                self.until = self.until.max(began + length_ticks);
            }
            self.begun.pop_front();
        }
    }

    fn void(&mut self) {
        self.begun.clear();
        self.until = 0;
    }
}
