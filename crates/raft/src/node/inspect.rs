//! Read access to a member's state.

use crate::member::MemberId;
use crate::membership::Membership;
use crate::node::{Raft, Role};
use crate::status::{MemberStatus, RoleKind, Status};
use crate::types::{Entry, EntryId, Index, SnapshotMeta, Term};

impl Raft {
    /// Returns this member's ID.
    #[must_use]
    pub fn id(&self) -> MemberId {
        self.core.id()
    }

    /// Returns the current term.
    #[must_use]
    pub fn term(&self) -> Term {
        self.core.term()
    }

    /// Returns this member's role.
    #[must_use]
    pub fn role(&self) -> RoleKind {
        match &self.role {
            Role::Follower(_) => RoleKind::Follower,
            Role::PreCandidate(_) => RoleKind::PreCandidate,
            Role::Candidate(_) => RoleKind::Candidate,
            Role::Leader(_) => RoleKind::Leader,
        }
    }

    /// Returns the leader of the current term, if this member knows it. On the leader, its own ID.
    #[must_use]
    pub fn leader(&self) -> Option<MemberId> {
        match &self.role {
            Role::Follower(follower) => follower.leader(),
            Role::PreCandidate(_) | Role::Candidate(_) => None,
            Role::Leader(_) => Some(self.core.id()),
        }
    }

    /// Returns the configuration in force.
    #[must_use]
    pub fn membership(&self) -> &Membership {
        self.core.log.membership()
    }

    /// Returns the last entry of the log.
    #[must_use]
    pub fn last(&self) -> EntryId {
        self.core.log.last()
    }

    /// Returns the last index that this member knows to be committed.
    #[must_use]
    pub fn committed(&self) -> Index {
        self.core.log.committed()
    }

    /// Returns the entries that are in memory, oldest first.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.core.log.iter()
    }

    /// Returns the metadata for a snapshot of the state machine at `index`. Returns `None` if no
    /// snapshot can be made there, because the index
    ///
    /// - is not committed,
    /// - is no longer in memory,
    /// - lies before the latest snapshot, or
    /// - lies before the first configuration in the log of a member that joined an existing
    ///   cluster.
    #[must_use]
    pub fn snapshot_meta(&self, index: Index) -> Option<SnapshotMeta> {
        self.core.log.snapshot_meta(index)
    }

    /// Returns the term of an entry; `None` if the log does not have it in memory.
    #[must_use]
    pub fn term_at(&self, index: Index) -> Option<Term> {
        self.core.log.term_at(index)
    }

    /// Like [`Raft::term_at`], but also for entries that are only on disk, from [`Status::base`].
    #[must_use]
    pub fn known_term_at(&self, index: Index) -> Option<Term> {
        self.core.log.known_term_at(index)
    }

    /// Returns this member's status.
    #[must_use]
    pub fn status(&self) -> Status {
        let log = &self.core.log;
        let contact_ticks = match &self.role {
            Role::Follower(follower) => follower.contact_ticks(),
            Role::PreCandidate(_) | Role::Candidate(_) => u32::MAX,
            Role::Leader(_) => 0,
        };
        Status {
            id: self.core.id(),
            role: self.role(),
            term: self.core.term(),
            vote: self.core.vote(),
            leader: self.leader(),
            base: log.trimmed(),
            evicted: log.base(),
            last: log.last(),
            durable: log.durable(),
            committed: log.committed(),
            applied: log.applied(),
            membership: log.membership().clone(),
            membership_committed: log.membership_index() <= log.committed(),
            transferring_to: match &self.role {
                Role::Leader(leader) => leader.transferring_to(),
                Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => None,
            },
            leader_contact_ticks: contact_ticks,
            election_timeout_ticks: self.core.timer.timeout(),
            members: self.member_statuses(),
        }
    }

    fn member_statuses(&self) -> Vec<MemberStatus> {
        let Role::Leader(leader) = &self.role else { return Vec::new() };
        leader
            .peers()
            .map(|(id, peer)| MemberStatus {
                id,
                progress: peer.progress.kind(),
                matched: peer.progress.matched(),
                next: peer.progress.next(),
                last_contact_ticks: peer.contact_ticks,
            })
            .collect()
    }
}
