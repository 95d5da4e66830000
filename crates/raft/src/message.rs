//! Messages between members.

use std::fmt;

use crate::member::MemberId;
use crate::types::{Entry, EntryId, Index, Snapshot, Term};

/// One message between two members.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Message {
    /// The member that sends the message.
    pub from: MemberId,
    /// The member that is to receive it.
    pub to: MemberId,
    /// The sender's term. In a [`Body::PreVote`], and in the response that grants it, the term in
    /// which the sender of the request would campaign.
    pub term: Term,
    /// Content of the message.
    pub body: Body,
}

/// Content of a message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Body {
    /// Asks whether the receiver would vote for the sender. Changes no member's term (thesis §9.6).
    PreVote {
        /// Last entry of the sender's log.
        last: EntryId,
    },
    /// Answers a [`Body::PreVote`].
    PreVoteResponse {
        /// Whether the member would vote for the sender of the request.
        ballot: Ballot,
    },
    /// Asks for a vote (paper §5.2).
    RequestVote {
        /// Last entry of the candidate's log.
        last: EntryId,
        /// Why the candidate campaigns.
        campaign: Campaign,
    },
    /// Answers a [`Body::RequestVote`].
    VoteResponse {
        /// Whether the candidate got the vote.
        ballot: Ballot,
    },
    /// Sends log entries to a follower. Without entries, it serves as heartbeat (paper §5.3).
    AppendEntries {
        /// The entry directly before `entries`. A follower that does not have it rejects the
        /// message.
        prev: EntryId,
        /// The entries after `prev`, in order and without gaps.
        entries: Vec<Entry>,
        /// The leader's commit index.
        commit: Index,
        /// The leader's latest round of leadership confirmation (thesis §6.4).
        round: Round,
    },
    /// Answers a [`Body::AppendEntries`] or a [`Body::InstallSnapshot`].
    AppendResponse {
        /// Round of the message that is answered. [`Round::ZERO`] if that was a snapshot, or came
        /// from a leader of an earlier term.
        round: Round,
        /// Whether the follower accepted the entries.
        outcome: AppendOutcome,
    },
    /// Sends a snapshot to a follower that needs entries which the leader has already removed from
    /// its log (paper §7).
    InstallSnapshot {
        /// The snapshot.
        snapshot: Snapshot,
    },
    /// Asks the receiver to campaign at once, because the leader hands leadership over to it
    /// (thesis §3.10).
    TimeoutNow,
    /// Asks the leader from which index a linearizable read may be served (thesis §6.4).
    ReadIndex {
        /// Number by which the sender recognizes the response.
        nonce: u64,
    },
    /// Answers a [`Body::ReadIndex`].
    ReadIndexResponse {
        /// The number from the request.
        nonce: u64,
        /// The read may be served once the state machine has applied this index.
        index: Index,
    },
}

impl Body {
    /// Returns whether the message is a response.
    pub(crate) fn is_answer(&self) -> bool {
        match self {
            Body::PreVoteResponse { .. }
            | Body::VoteResponse { .. }
            | Body::AppendResponse { .. }
            | Body::ReadIndexResponse { .. } => true,
            Body::PreVote { .. }
            | Body::RequestVote { .. }
            | Body::AppendEntries { .. }
            | Body::InstallSnapshot { .. }
            | Body::TimeoutNow
            | Body::ReadIndex { .. } => false,
        }
    }
}

/// A voter's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Ballot {
    /// The candidate gets the vote.
    Granted,
    /// The candidate does not get the vote.
    Refused,
}

/// Why a member campaigns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Campaign {
    /// The member has not heard from a leader for an election timeout. Voters that still hear from
    /// a leader ignore the request.
    Timeout,
    /// The leader asked the member to take over. Voters grant the vote although they hear from a
    /// leader.
    Transfer,
}

/// A follower's answer to an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AppendOutcome {
    /// The follower's log matches the leader's at the requested position.
    Accepted {
        /// The logs are equal up to this index, and the follower has these entries on disk. It is
        /// lower than the requested position if the follower's disk lags behind.
        matched: Index,
    },
    /// The follower does not have the entry before the new ones.
    Rejected {
        /// Index of that entry. It tells the leader which append is answered.
        prev: Index,
        /// The follower's last entry at or before `prev` whose term is not higher than the term of
        /// the requested entry. The logs may match there; between there and `prev` they differ.
        hint: EntryId,
    },
    /// The sender's term is over. The response carries the newer term.
    StaleTerm,
}

/// Number of a leadership confirmation, in which the leader asks its followers whether they still
/// follow it. Counts from one in each term.
///
/// The leader chooses the number, and responses repeat it. So a late response to an earlier round
/// cannot be mistaken for a response to a later one.
///
/// With leader leases, the upper bits carry more than the number (thesis §6.4.1):
///
/// ```text
///   63         62 ─────────── 47  46 ────────────────── 0
///   promised   election timeout   number of the round
/// ```
///
/// The leader sends its election timeout, and so asks for a promise: to vote for no other candidate
/// for this time. A follower that gives it sets the highest bit of its response. A follower without
/// leases, with another election timeout, or without support for these bits repeats
/// what it received. Its response confirms the round, but no lease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Round(pub u64);

impl Round {
    /// The time before the first round.
    pub const ZERO: Round = Round(0);

    /// Number of bits for the number. A leader that starts a million rounds in each second of a
    /// term needs them all after four years.
    const NUMBER_BITS: u32 = 47;

    const PROMISED: u64 = 1 << 63;

    /// Returns the next round.
    #[must_use]
    pub fn next(self) -> Round {
        Round(self.0 + 1)
    }

    /// Returns the number of the round alone.
    pub(crate) fn number(self) -> Round {
        Round(self.0 & ((1 << Round::NUMBER_BITS) - 1))
    }

    /// Returns this round with the question for a promise of the given time.
    pub(crate) fn asking_for(self, time: u16) -> Round {
        assert!(self == self.number(), "round {} does not fit into its bits", self.0);
        Round(self.0 | u64::from(time) << Round::NUMBER_BITS)
    }

    /// Returns for how long the leader asks its followers to vote for no other candidate. Zero if
    /// it does not ask.
    pub(crate) fn asked_time(self) -> u64 {
        (self.0 & !Round::PROMISED) >> Round::NUMBER_BITS
    }

    /// Returns this round with the promise that the leader asked for.
    pub(crate) fn promised(self) -> Round {
        Round(self.0 | Round::PROMISED)
    }
}

/// Formats a message as one line, such as `m1@2 → m3 Append prev=1@1 [2@2] commit=1`.
impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{} → {} {}", self.from, self.term, self.to, self.body)
    }
}

impl fmt::Display for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Body::PreVote { last } => write!(f, "PreVote last={last}"),
            Body::PreVoteResponse { ballot } => write!(f, "PreVoteResponse {ballot}"),
            Body::RequestVote { last, campaign: Campaign::Timeout } => {
                write!(f, "RequestVote last={last}")
            }
            Body::RequestVote { last, campaign: Campaign::Transfer } => {
                write!(f, "RequestVote last={last} transfer")
            }
            Body::VoteResponse { ballot } => write!(f, "VoteResponse {ballot}"),
            Body::AppendEntries { prev, entries, commit, round } => {
                let kind = if entries.is_empty() { "Heartbeat" } else { "Append" };
                write!(f, "{kind} prev={prev}")?;
                match entries.as_slice() {
                    [] => {}
                    [one] => write!(f, " [{}]", one.id())?,
                    [first, .., last] => write!(f, " [{}..{}]", first.id(), last.id())?,
                }
                write!(f, " commit={commit}")?;
                fmt_round(f, *round)
            }
            Body::AppendResponse { round, outcome } => {
                match outcome {
                    AppendOutcome::Accepted { matched } => write!(f, "Accepted matched={matched}")?,
                    AppendOutcome::Rejected { prev, hint } => {
                        write!(f, "Rejected prev={prev} hint={hint}")?;
                    }
                    AppendOutcome::StaleTerm => write!(f, "StaleTerm")?,
                }
                fmt_round(f, *round)
            }
            Body::InstallSnapshot { snapshot } => {
                write!(f, "InstallSnapshot {} {}", snapshot.meta.id, snapshot.meta.membership)
            }
            Body::TimeoutNow => write!(f, "TimeoutNow"),
            Body::ReadIndex { .. } => write!(f, "ReadIndex"),
            Body::ReadIndexResponse { index, .. } => write!(f, "ReadIndexResponse index={index}"),
        }
    }
}

fn fmt_round(f: &mut fmt::Formatter<'_>, round: Round) -> fmt::Result {
    if round != Round::ZERO {
        write!(f, " round={}", round.number().0)?;
    }
    match (round.asked_time(), round == round.promised()) {
        (0, false) => Ok(()),
        (time, false) => write!(f, " lease={time}"),
        (time, true) => write!(f, " promised={time}"),
    }
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Ballot::Granted => "granted",
            Ballot::Refused => "refused",
        })
    }
}
