//! Handles what the clock, the disk and the state machine report.

use crate::effects::Durable;
use crate::member::MemberId;
use crate::node::{Raft, Role};
use crate::quorum::VoteResult;
use crate::types::Index;

impl Raft {
    pub(super) fn on_tick(&mut self) {
        self.core.tick();
        match &mut self.role {
            Role::Leader(leader) => return leader.tick(&self.core),
            Role::Follower(follower) => follower.tick(&mut self.core),
            Role::PreCandidate(_) | Role::Candidate(_) => {}
        }
        // The election timer stops while the disk writes this member's term and vote. So an
        // election may take as long as that, however slow the disk is.
        if self.core.is_vote_durable() && self.core.timer.tick() && !self.core.has_promised() {
            self.campaign();
        }
    }

    /// Reports that a member is alive, although heartbeats or their responses wait behind a long
    /// message. A follower of that member restarts its election timer, and a leader counts it as
    /// answering. This confirms no read and no lease.
    pub fn hear_from(&mut self, member: MemberId) {
        match &mut self.role {
            Role::Leader(leader) => leader.hear_from(member),
            Role::Follower(follower) if follower.leader() == Some(member) => {
                follower.hear_from(member);
                self.core.reset_timer();
            }
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {}
        }
    }

    pub(super) fn on_durable(&mut self, durable: Durable) {
        let was_vote_durable = self.core.is_vote_durable();
        if !self.core.on_durable(durable) {
            return;
        }
        if !was_vote_durable && self.core.is_election_under_way() {
            self.core.reset_timer_for_votes();
        }
        let id = self.core.id();
        match &mut self.role {
            Role::Leader(leader) => leader.maybe_commit(&mut self.core),
            Role::Candidate(candidate) => {
                // The write that contained this term also contained this member's vote for itself.
                candidate.record(id, true);
                self.count_votes();
            }
            Role::PreCandidate(candidate) => {
                if candidate.record_vote(&self.core, id, true) == Some(VoteResult::Won) {
                    self.become_leader();
                }
            }
            Role::Follower(_) => {}
        }
    }

    pub(super) fn on_snapshotted(&mut self, index: Index) {
        self.core.log.set_snapshot_index(index);
        let kept =
            self.core.log.snapshot_index().0.saturating_sub(self.core.config.catch_up_entries);
        if let Some(base) = self.core.log.trim(Index(kept).min(self.trim_limit())) {
            self.core.outbox.trim = Some(base);
        }
    }

    pub(super) fn on_applied(&mut self, index: Index) {
        self.core.log.applied_to(index);
        self.core.log.evict(self.core.config.catch_up_bytes, self.trim_limit());
    }

    /// Removes the applied and durable entries up to `index` from memory, although they fit into
    /// [`Config::catch_up_bytes`](crate::Config::catch_up_bytes). Call it when all members have
    /// them: a member that still lacks them will need a snapshot.
    pub fn release_entries(&mut self, index: Index) {
        self.core.log.evict(0, index.min(self.trim_limit()));
    }

    /// Returns the index up to which the log is not needed for a snapshot that is on its way to a
    /// follower.
    fn trim_limit(&self) -> Index {
        match &self.role {
            Role::Leader(leader) => leader.trim_limit(),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => Index(u64::MAX),
        }
    }
}
