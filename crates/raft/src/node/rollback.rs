//! What a driver needs to bring back a member whose disk was put back to an earlier state. Such a
//! member has forgotten votes and entries, which Raft does not allow for (thesis §3.8). The driver
//! must find that out, and learn from the other members what it may have promised.

use bytes::Bytes;

use crate::follower::Follower;
use crate::member::MemberId;
use crate::node::{Raft, Role};
use crate::types::Term;

impl Raft {
    /// Sets whether this member may campaign, which it may after each start. If not, it also stops
    /// leading or campaigning. It still votes.
    pub fn set_campaigning(&mut self, campaigns: bool) {
        self.core.campaigns = campaigns;
        if !campaigns && !matches!(self.role, Role::Follower(_)) {
            self.become_follower(Follower::default());
        }
    }

    /// Makes this member give no further vote in `term` or before, by entering that term and voting
    /// for itself. This outlasts a restart once the next write is durable.
    pub fn abstain(&mut self, term: Term) {
        if self.core.term() < term {
            self.enter_term(term);
        }
        if self.core.term() == term && term > Term::ZERO && self.core.vote().is_none() {
            self.core.vote_for(self.core.id());
            self.core.stop_awaiting_winner();
        }
    }

    /// Makes this member begin each term that it leads with this command, in place of a no-op. A
    /// random value in it tells apart two terms that have got the same number after a rollback.
    pub fn set_first_command(&mut self, command: Bytes) {
        self.core.first_command = Some(command);
    }

    /// Makes the next flush store the commit index if it has changed. Otherwise that waits for the
    /// next entry or vote.
    pub fn persist_commit(&mut self) {
        self.core.persists_commit = true;
    }

    /// Stops campaigning, and counts the whole log as committed. Only for a member that has left
    /// its cluster for good, and must show all entries that it may have acknowledged.
    pub fn commit_own_log(&mut self) {
        self.set_campaigning(false);
        self.core.log.commit_to(self.core.log.last().index);
    }

    /// Makes a leader forget which entries a member has acknowledged, so that it sends them again.
    pub fn forget_progress(&mut self, member: MemberId) {
        if let Role::Leader(leader) = &mut self.role {
            leader.forget_progress(member, self.core.log.last().index);
        }
    }
}
