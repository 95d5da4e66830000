//! Majorities of one set of voters and, during a membership change, of two sets at once.
//!
//! A majority is more than half of **all** voters, not of those that answer (paper §2). A voter
//! that does not answer counts against it. This module knows nothing else about Raft.

use std::collections::BTreeSet;
use std::fmt;

use crate::member::MemberId;

#[cfg(test)]
mod tests;

/// State of a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum VoteResult {
    /// A majority has voted yes.
    Won,
    /// So many voters have voted no that a majority can no longer vote yes.
    Lost,
    /// The result depends on voters that have not answered yet.
    Pending,
}

/// The majority of one set of voters.
#[derive(Clone, Copy, Debug)]
pub struct Majority<'a>(pub &'a BTreeSet<MemberId>);

impl Majority<'_> {
    /// Returns the highest value that a majority of the voters has reached.
    ///
    /// `reached` returns a voter's value; `None` is lower than any value. Returns `None` if no
    /// majority has reached a value. For an empty set of voters, returns `everything`, which must
    /// be the highest value of `T`, so that an empty set does not limit a joint quorum.
    #[must_use]
    pub fn reached<T: Ord + Copy>(
        &self,
        everything: T,
        reached: impl Fn(MemberId) -> Option<T>,
    ) -> Option<T> {
        let voters = self.0.len();
        if voters == 0 {
            return Some(everything);
        }
        // Clusters rarely have more than a few voters, so that their values fit on the stack.
        let mut stack = [None; 9];
        let mut heap = Vec::new();
        let numbers: &mut [Option<T>] = if voters <= stack.len() {
            &mut stack[..voters]
        } else {
            heap.resize(voters, None);
            &mut heap
        };
        for (number, voter) in numbers.iter_mut().zip(self.0) {
            *number = reached(*voter);
        }
        numbers.sort_unstable();
        // In ascending order, the values from this position on belong to the smallest majority.
        numbers[voters - self.needed()]
    }

    /// Returns the state of a vote.
    ///
    /// `ballot` returns a voter's answer, or `None` if there is none yet. An empty set of voters
    /// has always won, so that it does not limit a joint quorum.
    #[must_use]
    pub fn vote_result(&self, ballot: impl Fn(MemberId) -> Option<bool>) -> VoteResult {
        let mut yes = 0;
        let mut no = 0;
        for voter in self.0 {
            match ballot(*voter) {
                Some(true) => yes += 1,
                Some(false) => no += 1,
                None => {}
            }
        }
        if yes >= self.needed() {
            VoteResult::Won
        } else if self.0.len() - no < self.needed() {
            VoteResult::Lost
        } else {
            VoteResult::Pending
        }
    }

    /// Returns how many voters make a majority. Zero for an empty set.
    #[must_use]
    pub fn needed(&self) -> usize {
        if self.0.is_empty() { 0 } else { self.0.len() / 2 + 1 }
    }
}

/// Majorities of two sets of voters, which both must agree (paper §6). An empty set always agrees.
#[derive(Clone, Copy, Debug)]
pub struct Joint<'a> {
    /// The current voters; during a joint change, the voters after it.
    pub incoming: Majority<'a>,
    /// The voters before a joint change. Empty if no such change is under way.
    pub outgoing: Majority<'a>,
}

impl Joint<'_> {
    /// Returns the highest value that a majority of each set has reached. See
    /// [`Majority::reached`].
    #[must_use]
    pub fn reached<T: Ord + Copy>(
        &self,
        everything: T,
        reached: impl Fn(MemberId) -> Option<T>,
    ) -> Option<T> {
        let incoming = self.incoming.reached(everything, &reached);
        let outgoing = self.outgoing.reached(everything, &reached);
        incoming.min(outgoing)
    }

    /// Returns the state of a vote that must be won in both sets. See [`Majority::vote_result`].
    #[must_use]
    pub fn vote_result(&self, ballot: impl Fn(MemberId) -> Option<bool>) -> VoteResult {
        match (self.incoming.vote_result(&ballot), self.outgoing.vote_result(&ballot)) {
            (VoteResult::Lost, _) | (_, VoteResult::Lost) => VoteResult::Lost,
            (VoteResult::Won, VoteResult::Won) => VoteResult::Won,
            (VoteResult::Pending, _) | (_, VoteResult::Pending) => VoteResult::Pending,
        }
    }

    /// Draws a bar for each voter, longer for higher values, and the value that a quorum has
    /// reached in the last line. For scripts, logs and debugging.
    #[must_use]
    pub fn describe(&self, reached: impl Fn(MemberId) -> Option<u64>) -> String {
        use fmt::Write;
        let all: BTreeSet<MemberId> =
            self.incoming.0.iter().chain(self.outgoing.0).copied().collect();
        let numbers: BTreeSet<u64> = all.iter().filter_map(|id| reached(*id)).collect();
        let mut text = String::new();
        for id in &all {
            let bar = reached(*id).map_or(0, |n| numbers.range(..=n).count());
            let sets = match (self.incoming.0.contains(id), self.outgoing.0.contains(id)) {
                (true, true) => "both",
                (true, false) => "incoming",
                (false, true) => "outgoing",
                (false, false) => unreachable!("the voter came from one of the two sets"),
            };
            let number = reached(*id).map_or_else(|| "?".to_owned(), |n| n.to_string());
            let sets = if self.outgoing.0.is_empty() { "" } else { sets };
            let line = format!("{}{} {id} {number} {sets}", "=".repeat(bar), ">");
            writeln!(text, "{}", line.trim_end()).expect("writing to a String cannot fail");
        }
        match self.reached(u64::MAX, reached) {
            Some(u64::MAX) => text.push_str("quorum: everything"),
            Some(number) => {
                write!(text, "quorum: {number}").expect("writing to a String cannot fail");
            }
            None => text.push_str("quorum: nothing"),
        }
        text
    }
}
