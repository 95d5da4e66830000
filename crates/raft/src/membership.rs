//! Configurations: which members vote, which are learners, and how to change from one configuration
//! to the next.
//!
//! A change of at most one voter takes one step, because any majority before the change shares a
//! member with any majority after it (thesis §4.1). Other changes go through a joint configuration,
//! in which both the old and the new voters must agree. The leader leaves it by itself (paper §6).
//!
//! ```text
//!          change, at most one voter
//!     simple ─────────────────────────────────────► simple
//!        │                                             ▲
//!        └─ change, several voters ─► joint ── leave ──┘
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::member::MemberId;
use crate::quorum::{Joint, Majority};

#[cfg(test)]
mod tests;

/// A configuration of the cluster.
///
/// Invariant: no member is both a voter and a learner.
/// Invariant: `demoted` is a subset of `outgoing`, and has no member in common with `incoming`.
/// Invariant: without `outgoing` there is no `demoted`.
/// Invariant: with `outgoing` there is `incoming`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Membership {
    /// The voters. In a joint configuration, the voters after the change.
    incoming: BTreeSet<MemberId>,
    /// In a joint configuration, the voters before the change. Otherwise empty.
    outgoing: BTreeSet<MemberId>,
    /// Members that receive the log but do not vote (thesis §4.2.1).
    learners: BTreeSet<MemberId>,
    /// Voters that become learners when the joint configuration ends. Until then they vote.
    demoted: BTreeSet<MemberId>,
}

/// One step of a membership change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Change {
    /// Adds a member as a voter.
    AddVoter(MemberId),
    /// Adds a member as a learner, which receives the log but does not vote.
    AddLearner(MemberId),
    /// Turns a learner into a voter.
    Promote(MemberId),
    /// Turns a voter into a learner.
    Demote(MemberId),
    /// Removes a voter or a learner.
    Remove(MemberId),
}

impl Change {
    /// Returns the member that the change is about.
    #[must_use]
    pub fn member(self) -> MemberId {
        match self {
            Change::AddVoter(id)
            | Change::AddLearner(id)
            | Change::Promote(id)
            | Change::Demote(id)
            | Change::Remove(id) => id,
        }
    }
}

/// Why a membership change is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ChangeError {
    /// The list of changes is empty.
    Empty,
    /// The current configuration is joint: a change is still under way.
    Joint,
    /// The list contains a member twice.
    Twice(MemberId),
    /// The member to add is already in the configuration.
    Exists(MemberId),
    /// The member is not in the configuration.
    Unknown(MemberId),
    /// The member to promote is already a voter.
    Votes(MemberId),
    /// The member to demote is already a learner.
    Learns(MemberId),
    /// The change would leave no voters.
    NoVoters,
}

impl fmt::Display for ChangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ChangeError::Empty => write!(f, "the list of changes is empty: add at least one"),
            ChangeError::Joint => {
                write!(f, "a joint configuration is in force: wait until it is left")
            }
            ChangeError::Twice(id) => write!(f, "{id} is listed twice: list each member once"),
            ChangeError::Exists(id) => write!(f, "{id} is already a member"),
            ChangeError::Unknown(id) => write!(f, "{id} is not a member"),
            ChangeError::Votes(id) => {
                write!(f, "{id} is already a voter: only learners can be promoted")
            }
            ChangeError::Learns(id) => write!(f, "{id} is already a learner"),
            ChangeError::NoVoters => {
                write!(f, "the change would leave no voters: keep at least one")
            }
        }
    }
}

impl std::error::Error for ChangeError {}

impl Membership {
    /// Returns a configuration in which all of `voters` vote.
    #[must_use]
    pub fn of_voters(voters: impl IntoIterator<Item = MemberId>) -> Membership {
        Membership { incoming: voters.into_iter().collect(), ..Membership::default() }
    }

    /// Builds a configuration from its parts, for example when it is read from a file or a message.
    ///
    /// Returns `None` if the parts contradict each other.
    #[must_use]
    pub fn from_parts(
        incoming: BTreeSet<MemberId>,
        outgoing: BTreeSet<MemberId>,
        learners: BTreeSet<MemberId>,
        demoted: BTreeSet<MemberId>,
    ) -> Option<Membership> {
        let membership = Membership { incoming, outgoing, learners, demoted };
        membership.is_consistent().then_some(membership)
    }

    /// Returns the voters. In a joint configuration, the voters after the change.
    #[must_use]
    pub fn incoming(&self) -> &BTreeSet<MemberId> {
        &self.incoming
    }

    /// Returns the voters before the change in a joint configuration. Otherwise empty.
    #[must_use]
    pub fn outgoing(&self) -> &BTreeSet<MemberId> {
        &self.outgoing
    }

    /// Returns the members that receive the log but do not vote.
    #[must_use]
    pub fn learners(&self) -> &BTreeSet<MemberId> {
        &self.learners
    }

    /// Returns the voters that become learners when the joint configuration ends.
    #[must_use]
    pub fn demoted(&self) -> &BTreeSet<MemberId> {
        &self.demoted
    }

    /// Returns whether this is a joint configuration, with a change under way.
    #[must_use]
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns whether the member is a voter. In a joint configuration, old and new voters count.
    #[must_use]
    pub fn is_voter(&self, id: MemberId) -> bool {
        self.incoming.contains(&id) || self.outgoing.contains(&id)
    }

    /// Returns whether the member is a voter, or will be once a joint change is complete.
    #[must_use]
    pub fn will_vote(&self, id: MemberId) -> bool {
        self.incoming.contains(&id)
    }

    /// Returns whether the member is in the configuration.
    #[must_use]
    pub fn contains(&self, id: MemberId) -> bool {
        self.is_voter(id) || self.learners.contains(&id)
    }

    /// Returns all voters. In a joint configuration, old and new ones.
    pub fn voters(&self) -> impl Iterator<Item = MemberId> {
        self.incoming.union(&self.outgoing).copied()
    }

    /// Returns all members.
    #[must_use]
    pub fn members(&self) -> BTreeSet<MemberId> {
        self.voters().chain(self.learners.iter().copied()).collect()
    }

    /// Returns the majorities that must agree on a decision.
    #[must_use]
    pub fn quorum(&self) -> Joint<'_> {
        Joint { incoming: Majority(&self.incoming), outgoing: Majority(&self.outgoing) }
    }

    /// Returns the size that counts towards limits, in bytes.
    pub(crate) fn size(&self) -> usize {
        8 * (self.incoming.len() + self.outgoing.len() + self.learners.len() + self.demoted.len())
    }

    /// Returns the configuration after `changes`, which take effect together.
    ///
    /// It is joint if more than one voter is added or removed.
    ///
    /// # Errors
    ///
    /// If the changes do not fit this configuration or each other.
    pub fn change(&self, changes: &[Change]) -> Result<Membership, ChangeError> {
        if changes.is_empty() {
            return Err(ChangeError::Empty);
        }
        if self.is_joint() {
            return Err(ChangeError::Joint);
        }
        let mut next = self.clone();
        let mut named = BTreeSet::new();
        for change in changes {
            if !named.insert(change.member()) {
                return Err(ChangeError::Twice(change.member()));
            }
            next.change_one(*change)?;
        }
        if next.incoming.is_empty() {
            return Err(ChangeError::NoVoters);
        }
        if self.incoming.symmetric_difference(&next.incoming).count() > 1 {
            next.outgoing = self.incoming.clone();
            // A demoted voter still votes in `outgoing`, so it must not be a learner yet.
            next.demoted = next.learners.intersection(&next.outgoing).copied().collect();
            next.learners = next.learners.difference(&next.outgoing).copied().collect();
        }
        next.assert_consistent();
        Ok(next)
    }

    fn change_one(&mut self, change: Change) -> Result<(), ChangeError> {
        match change {
            Change::AddVoter(id) | Change::AddLearner(id) if self.contains(id) => {
                return Err(ChangeError::Exists(id));
            }
            Change::Promote(id) | Change::Demote(id) | Change::Remove(id) if !self.contains(id) => {
                return Err(ChangeError::Unknown(id));
            }
            Change::AddVoter(id) => {
                self.incoming.insert(id);
            }
            Change::AddLearner(id) => {
                self.learners.insert(id);
            }
            Change::Promote(id) => {
                if !self.learners.remove(&id) {
                    return Err(ChangeError::Votes(id));
                }
                self.incoming.insert(id);
            }
            Change::Demote(id) => {
                if !self.incoming.remove(&id) {
                    return Err(ChangeError::Learns(id));
                }
                self.learners.insert(id);
            }
            Change::Remove(id) => {
                self.incoming.remove(&id);
                self.learners.remove(&id);
            }
        }
        Ok(())
    }

    /// Returns the configuration that follows a joint one. Returns a simple one unchanged.
    #[must_use]
    pub fn leave(&self) -> Membership {
        let mut next = self.clone();
        next.outgoing.clear();
        next.learners.append(&mut next.demoted);
        next.assert_consistent();
        next
    }

    fn is_consistent(&self) -> bool {
        let votes_and_learns = self.learners.iter().any(|id| self.is_voter(*id));
        let demoted_well = self.demoted.is_subset(&self.outgoing)
            && self.demoted.is_disjoint(&self.incoming)
            && self.demoted.is_disjoint(&self.learners);
        let joint_without_incoming = self.is_joint() && self.incoming.is_empty();
        !votes_and_learns && demoted_well && !joint_without_incoming
    }

    fn assert_consistent(&self) {
        assert!(self.is_consistent(), "inconsistent configuration: {self:?}");
    }
}

/// Formats a configuration: `(m1 m2 m3)`, joint `(m1 m4)&(m1 m2 m3)`, followed by `learners(…)` and
/// `demoted(…)` if there are any.
impl fmt::Display for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fn list(f: &mut fmt::Formatter<'_>, ids: &BTreeSet<MemberId>) -> fmt::Result {
            f.write_str("(")?;
            for (position, id) in ids.iter().enumerate() {
                if position > 0 {
                    f.write_str(" ")?;
                }
                write!(f, "{id}")?;
            }
            f.write_str(")")
        }
        list(f, &self.incoming)?;
        if self.is_joint() {
            f.write_str("&")?;
            list(f, &self.outgoing)?;
        }
        if !self.learners.is_empty() {
            f.write_str(" learners")?;
            list(f, &self.learners)?;
        }
        if !self.demoted.is_empty() {
            f.write_str(" demoted")?;
            list(f, &self.demoted)?;
        }
        Ok(())
    }
}

/// The voters' answers in an election. The first answer of each voter counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Ballots(BTreeMap<MemberId, bool>);

impl Ballots {
    /// Records an answer. A second answer of the same voter has no effect.
    pub(crate) fn record(&mut self, voter: MemberId, granted: bool) {
        self.0.entry(voter).or_insert(granted);
    }

    /// Returns the result among the voters of the configuration.
    pub(crate) fn result(&self, membership: &Membership) -> crate::quorum::VoteResult {
        membership.quorum().vote_result(|id| self.0.get(&id).copied())
    }
}
