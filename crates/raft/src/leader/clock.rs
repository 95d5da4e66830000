//! Effects of time on a leader: it sends heartbeats, and steps down when its quorum or its disk is
//! silent.

use crate::core::Core;
use crate::leader::Leader;
use crate::member::MemberId;
use crate::quorum::VoteResult;

/// A leader with a stalled disk steps down when the entries that wait for the disk exceed this many
/// times `uncommitted_bytes_max`, because they all take memory.
const BACKLOG_MAX: usize = 2;

/// Why a leader must stop leading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepDown {
    /// No quorum has answered within the leader's patience (thesis §6.2).
    QuorumSilent,
    /// The leader's disk may never answer again, and the other members can commit without it.
    DiskHung,
    /// A configuration in which this member is not a voter is committed (paper §6).
    Removed,
}

impl Leader {
    /// Counts a tick.
    pub(crate) fn tick(&mut self, core: &Core) {
        self.ticks += 1;
        for peer in self.peers.values_mut() {
            peer.contact_ticks = peer.contact_ticks.saturating_add(1);
            peer.progress.tick(core.config.snapshot_ticks);
        }
        if let Some(transfer) = &mut self.transfer {
            transfer.ticks += 1;
            // The successor first writes its missing entries and then its vote. Each of these
            // writes may have to wait for another one.
            if transfer.ticks >= core.patience_ticks() + 2 * core.voting_ticks() {
                self.transfer = None;
            }
        }
        self.is_backlog_full = core.is_disk_stalled() && {
            let waiting = core.log.bytes_between(core.log.durable(), core.log.last().index);
            core.config.uncommitted_bytes_max.saturating_mul(BACKLOG_MAX) < waiting
        };
        self.heartbeat_ticks += 1;
        if self.heartbeat_ticks >= core.config.heartbeat_ticks {
            self.heartbeat_ticks = 0;
            self.heartbeat_due = true;
        }
    }

    /// Records that a member is alive.
    pub(crate) fn hear_from(&mut self, member: MemberId) {
        self.peers.entry(member).and_modify(|peer| peer.contact_ticks = 0);
    }

    /// Returns why this member must stop leading, if it must.
    ///
    /// A slow disk is no reason. If the other members are a quorum, they commit without it; if they
    /// are not, no other leader could commit either. The leader gives up only if its disk seems to
    /// hang and the others are a quorum. Then one of them can lead just as well, and this member
    /// need not keep all unwritten entries in memory.
    pub(crate) fn must_step_down(&self, core: &Core) -> Option<StepDown> {
        let membership = core.log.membership();
        if core.log.membership_index() <= core.log.committed() && !membership.is_voter(core.id()) {
            return Some(StepDown::Removed);
        }
        if !self.is_quorum_answering(core, |member| member == core.id()) {
            return Some(StepDown::QuorumSilent);
        }
        let gives_up_disk = core.is_disk_hung() || self.is_backlog_full;
        (gives_up_disk && self.is_quorum_answering(core, |_| false)).then_some(StepDown::DiskHung)
    }

    /// Returns whether a quorum has answered recently. Members for which `counts` is true count as
    /// if they had.
    fn is_quorum_answering(&self, core: &Core, counts: impl Fn(MemberId) -> bool) -> bool {
        let result = core.log.membership().quorum().vote_result(|member| {
            let peer = self.peers.get(&member);
            let answers = peer.is_some_and(|peer| peer.contact_ticks < core.patience_ticks());
            Some(counts(member) || answers)
        });
        result == VoteResult::Won
    }
}
