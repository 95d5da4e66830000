//! The identity of a log: where each of its terms begins and ends, and which process led it.
//!
//! After a rollback or a repeated restore, two logs can have entries with the same index and term,
//! and other contents. So each process draws a random *stamp*, and begins each term that it leads
//! with it. The stamp of the first term is a hash of the state with which the cluster began.
//!
//! Each [`Span`] is a fact of its own. A history may lack some, because a release before 0.4.0 has
//! led or run here. That can hide a fork, but never shows one that is not there.

#[cfg(test)]
mod tests;

use bytes::Bytes;
use mvcc::Revision;
use raft::{Entry, EntryId, Index, Payload, Term};
use store::{Command, RequestId};

/// The number of terms that a member remembers: the first one, and the latest.
const SPANS_MAX: usize = 256;

/// Set in each stamp. The other commands without a client have small sequence numbers.
const STAMP_BIT: u64 = 1 << 63;

/// Entries of one term. The term may have more before and after them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The term.
    pub term: Term,
    /// The first entry that is known.
    pub first: Index,
    /// The last one.
    pub last: Index,
    /// The stamp of its leader, if that is known.
    pub stamp: Option<u64>,
    /// The revision before the term, once its first entry is applied.
    pub revision: Option<Revision>,
}

/// The terms of a log, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct History(Vec<Span>);

/// A member's log at one moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outline<'a> {
    pub(crate) spans: &'a [Span],
    pub(crate) committed: Index,
    /// The member's term. Its committed entries were committed in this term or before.
    pub(crate) term: Term,
}

/// Two logs that Raft cannot make equal without losing committed entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fork {
    /// The last revision that both have, if that is known.
    pub(crate) shared: Option<Revision>,
}

/// Returns the first command of a term. Releases before 0.4.0 execute it without effect.
pub(crate) fn first_command(random: u64) -> Bytes {
    Command::Nothing.encode(RequestId { origin: 0, sequence: random | STAMP_BIT })
}

fn stamp_of(entry: &Entry) -> Option<u64> {
    let Payload::Command(command) = &entry.payload else { return None };
    let RequestId { origin, sequence } = RequestId::of_encoded(command).ok()?;
    (origin == 0 && STAMP_BIT <= sequence).then_some(sequence)
}

impl Span {
    /// Returns the span of one entry.
    pub(crate) fn at(id: EntryId, stamp: Option<u64>) -> Span {
        Span { term: id.term, first: id.index, last: id.index, stamp, revision: None }
    }

    /// Returns it as it is stored and sent. Zero stands for what is not known.
    #[must_use]
    pub fn numbers(&self) -> [u64; 5] {
        let revision = self.revision.map_or(0, |revision| revision.0);
        [self.term.0, self.first.0, self.last.0, self.stamp.unwrap_or(0), revision]
    }

    /// The reverse of [`Span::numbers`].
    #[must_use]
    pub fn of_numbers([term, first, last, stamp, revision]: [u64; 5]) -> Span {
        Span {
            term: Term(term),
            first: Index(first),
            last: Index(last),
            stamp: (stamp != 0).then_some(stamp),
            revision: (revision != 0).then_some(Revision(revision)),
        }
    }
}

impl History {
    pub(crate) fn spans(&self) -> &[Span] {
        &self.0
    }

    /// Forgets the entries after an index.
    pub(crate) fn truncate(&mut self, last: Index) {
        while self.0.pop_if(|span| last < span.first).is_some() {}
        if let Some(span) = self.0.last_mut() {
            span.last = span.last.min(last);
        }
    }

    /// Takes entries that continue the log, or replace its end. Returns whether a term has begun.
    pub(crate) fn append(&mut self, entries: &[Entry]) -> bool {
        let Some(first) = entries.first() else { return false };
        self.truncate(Index(first.index.0 - 1));
        let mut has_begun = false;
        for entry in entries {
            match self.0.last_mut() {
                Some(span) if span.term == entry.term => span.last = entry.index,
                Some(_) | None => {
                    has_begun |= self.learn(&[Span::at(entry.id(), stamp_of(entry))], entry.index);
                }
            }
        }
        has_begun
    }

    /// Adds what another record of this log knows, up to an entry. Returns whether any was new.
    pub(crate) fn learn(&mut self, spans: &[Span], last: Index) -> bool {
        let mut is_new = false;
        for told in spans.iter().filter(|span| Index::ZERO < span.first && span.first <= last) {
            let told = Span { last: told.last.min(last), ..*told };
            match self.0.binary_search_by_key(&told.term, |span| span.term) {
                Ok(at) => {
                    let known = self.0[at];
                    self.0[at] = Span {
                        term: known.term,
                        first: known.first.min(told.first),
                        last: known.last.max(told.last),
                        stamp: known.stamp.or(told.stamp),
                        revision: known.revision.or(told.revision),
                    };
                    is_new |= self.0[at] != known;
                }
                Err(1) if self.0.len() == SPANS_MAX => {}
                Err(at) => {
                    self.0.insert(at, told);
                    if SPANS_MAX < self.0.len() {
                        self.0.remove(1);
                    }
                    is_new = true;
                }
            }
        }
        is_new
    }
}

impl Outline<'_> {
    /// Compares two logs. The result is the same on both sides.
    pub(crate) fn fork(&self, other: &Outline<'_>) -> Option<Fork> {
        let has_two_leaders = |span: &Span| {
            let theirs = other.find(span.term).and_then(|at| other.spans[at].stamp);
            span.stamp.zip(theirs).is_some_and(|(ours, theirs)| ours != theirs)
        };
        let is_fork = self.spans.iter().any(has_two_leaders)
            || self.is_contradicted_by(other)
            || other.is_contradicted_by(self);
        is_fork.then(|| Fork { shared: self.shared_revision(other) })
    }

    fn find(&self, term: Term) -> Option<usize> {
        self.spans.binary_search_by_key(&term, |span| span.term).ok()
    }

    /// Returns whether the other log has other entries in place of committed ones. Its uncommitted
    /// entries count if their leader should have had all that is committed here (paper §5.4).
    fn is_contradicted_by(&self, other: &Outline<'_>) -> bool {
        let newer = other.spans.last().filter(|span| self.term <= span.term);
        let binding = newer.map_or(other.committed, |span| span.last);
        overlaps(self.spans, self.committed, other.spans, binding)
            || overlaps(other.spans, binding, self.spans, self.committed)
    }

    /// Returns the revision at which the first of the two logs has left their last common term.
    fn shared_revision(&self, other: &Outline<'_>) -> Option<Revision> {
        let rests = self.spans.iter().enumerate().rev().find_map(|(at, ours)| {
            let rest = &other.spans[other.find(ours.term)?..];
            (ours.stamp == rest[0].stamp && ours.first == rest[0].first)
                .then(|| [&self.spans[at..], rest])
        })?;
        let end = rests[0][0].last.min(rests[1][0].last);
        let next = rests.iter().filter_map(|rest| rest.get(1));
        next.filter(|span| span.first.0 == end.0.saturating_add(1)).find_map(|span| span.revision)
    }
}

/// Returns whether a term of the second log begins where the first one still has an earlier term.
/// Each log counts up to its index.
fn overlaps(first: &[Span], first_end: Index, second: &[Span], second_end: Index) -> bool {
    second.iter().filter(|later| later.first <= second_end.min(first_end)).any(|later| {
        let earlier = first.partition_point(|it| it.term < later.term && it.first <= first_end);
        first[..earlier].last().is_some_and(|span| later.first <= span.last)
    })
}
