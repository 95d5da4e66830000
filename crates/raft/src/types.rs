//! Basic types: terms, indexes, entries, and the state that must survive a crash.

use std::fmt;

use bytes::Bytes;

use crate::member::MemberId;
use crate::membership::Membership;

/// Number of an election term, Raft's logical clock: each term has at most one leader (paper §5.1).
/// Zero is the time before the first election.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Term(pub u64);

impl Term {
    /// The time before the first election.
    pub const ZERO: Term = Term(0);

    /// Returns the next term, in which a candidate of this term campaigns.
    #[must_use]
    pub fn next(self) -> Term {
        Term(self.0 + 1)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// Position in the log. The first entry has index one; zero is the position before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Index(pub u64);

impl Index {
    /// The position before the first entry, where all logs agree.
    pub const ZERO: Index = Index(0);

    /// Returns the next position.
    #[must_use]
    pub fn next(self) -> Index {
        Index(self.0 + 1)
    }

    /// Returns the previous position, or zero for zero.
    #[must_use]
    pub fn previous(self) -> Index {
        Index(self.0.saturating_sub(1))
    }
}

impl fmt::Display for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// Identifies an entry by position and term. If two logs hold an entry with the same `EntryId`,
/// they are equal up to and including that entry (Log Matching, paper §5.3). Displayed as
/// `index@term`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct EntryId {
    /// Position of the entry in the log.
    pub index: Index,
    /// Term of the leader that created the entry.
    pub term: Term,
}

impl EntryId {
    /// The position before the first entry.
    pub const ZERO: EntryId = EntryId { index: Index::ZERO, term: Term::ZERO };

    /// Returns the ID of the entry at `index` that the leader of `term` created.
    #[must_use]
    pub fn new(index: Index, term: Term) -> EntryId {
        EntryId { index, term }
    }

    /// Returns whether a log that ends with this entry is at least as up to date as one that ends
    /// with `other`: the later last term wins, then the longer log (paper §5.4.1).
    #[must_use]
    pub fn is_up_to_date_with(self, other: EntryId) -> bool {
        (self.term, self.index) >= (other.term, other.index)
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.index, self.term)
    }
}

/// One entry of the replicated log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// Position of the entry in the log. At least 1.
    pub index: Index,
    /// Term of the leader that created the entry. At least 1.
    pub term: Term,
    /// Content of the entry.
    pub payload: Payload,
}

impl Entry {
    /// Loads the reference counts of commands into the processor's cache, in parallel. Dropping the
    /// entries would wait for the memory of each in turn.
    pub(crate) fn prefetch<'e>(entries: impl Iterator<Item = &'e Entry>) {
        let is_last = |it: &&Entry| matches!(&it.payload, Payload::Command(it) if it.is_unique());
        std::hint::black_box(entries.filter(is_last).count());
    }

    /// Returns the entry's ID.
    #[must_use]
    pub fn id(&self) -> EntryId {
        EntryId { index: self.index, term: self.term }
    }

    /// Returns the size that counts towards limits, in bytes: the payload plus a fixed overhead, so
    /// that empty entries count too.
    #[must_use]
    pub fn size(&self) -> usize {
        const OVERHEAD: usize = 24;
        OVERHEAD
            + match &self.payload {
                Payload::Noop => 0,
                Payload::Command(command) => command.len(),
                Payload::Membership(change) => change.context.len() + change.membership.size(),
            }
    }
}

/// Content of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Payload {
    /// Nothing. A new leader first appends a no-op, because it can commit entries of earlier terms
    /// only together with one of its own (paper §8).
    Noop,
    /// A command for the state machine. Opaque to Raft.
    Command(Bytes),
    /// A new configuration. It takes effect as soon as it is in the log, before it is committed
    /// (paper §6).
    Membership(MembershipChange),
}

/// Content of a configuration entry. It holds the complete new configuration, so that truncating
/// the log restores the previous one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MembershipChange {
    /// The configuration that takes effect with this entry.
    pub membership: Membership,
    /// Opaque bytes from the caller, such as the addresses of a new member. Empty in the entry that
    /// the leader appends to leave a joint configuration.
    pub context: Bytes,
}

/// The state besides the log that must survive a crash (paper, Figure 2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct HardState {
    /// Latest term that this member has seen. Never decreases.
    pub term: Term,
    /// Candidate that got this member's vote in `term`; `None` if it has not voted. Set at most
    /// once per term.
    pub vote: Option<MemberId>,
    /// An index known to be committed. It is a hint that lets a restarted member apply entries
    /// sooner: it may be outdated, and a new value alone causes no write. It never points beyond
    /// the entries that were written before it or with it.
    pub commit: Index,
}

/// Describes which state a snapshot holds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SnapshotMeta {
    /// Last entry that the snapshot includes.
    pub id: EntryId,
    /// The configuration in force at that entry.
    pub membership: Membership,
}

/// A snapshot of the state machine and its position in the log (paper §7).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Snapshot {
    /// Position in the log, and the configuration there.
    pub meta: SnapshotMeta,
    /// The state itself, or a token by which the receiving driver can find it. Opaque to Raft.
    pub data: Bytes,
}

/// Everything that a member finds on its disk when it starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DurableState {
    /// Term, vote and committed index.
    pub hard_state: HardState,
    /// The snapshot from which the state machine was loaded; at index zero if there is none.
    pub snapshot: SnapshotMeta,
    /// The entry before the first of `entries`: the log has been trimmed up to here.
    pub base: EntryId,
    /// The stored log, in order and without gaps.
    pub entries: Vec<Entry>,
}

impl DurableState {
    /// Returns the state of a member that starts for the first time.
    ///
    /// `membership` is the cluster's initial configuration, which must be the same on all initial
    /// members. It is empty on a member that will be added to an existing cluster.
    #[must_use]
    pub fn bootstrap(membership: Membership) -> DurableState {
        DurableState {
            hard_state: HardState::default(),
            snapshot: SnapshotMeta { id: EntryId::ZERO, membership },
            base: EntryId::ZERO,
            entries: Vec::new(),
        }
    }
}
