//! The third phase: disks of the healed quorum stall or become slow, and it must stay available.

use raft::{RoleKind, Term};

use super::{Cluster, index_of};
use crate::checker::{Verdict, violation};
use crate::replica::clients::Question;
use crate::replica::limits::Limit;
use crate::replica::probe::Probe;
use crate::rng::Random;

/// Maximum duration of a stall or a sync, in longest election timeouts.
const TIMEOUTS_MAX: u64 = 10;
/// Maximum duration of a sync, in the leader's patience. A write that begins a log file takes
/// two syncs, and a disk counts as hung after thirty times the patience.
const SYNC_PATIENCES_MAX: u64 = 14;
/// Number of syncs that an election and the first commit after it may take…
const SYNCS: u64 = 14;
/// … in addition to this number of longest election timeouts.
const ELECTION_TIMEOUTS: u64 = 14;

impl Cluster {
    /// Checks that a stall of one disk does not change the leader, and that members with slow disks
    /// can elect one.
    pub(super) fn run_slow_disks(&mut self) -> Verdict {
        let mut random = Random::of(self.options.seed, "slow disks");
        let timeout = self.options.election_timeout_max();
        // The server's driver also never waits for a slow disk.
        self.options.disk.beside = 1000;
        self.run_until(self.now + 2 * timeout)?;
        if self.limits.excuses(Limit::MajorityLost, !self.is_possible()) {
            // The leader has promoted a learner that was cut off just before.
            return Ok(());
        }
        let stall = random.between(1, TIMEOUTS_MAX * timeout);
        self.stall_one_disk(&mut random, stall)?;
        let sync = random.between(1, TIMEOUTS_MAX * timeout);
        let core = &self.options.member.core;
        let sync_max =
            SYNC_PATIENCES_MAX * u64::from(core.election_ticks * core.patience) * self.options.tick;
        let is_hung = self.limits.excuses(Limit::WritesCountAsHung, sync_max < sync);
        self.elect_with_slow_disks(if is_hung { sync_max } else { sync })
    }

    /// Returns the healed member that leads the latest term, and the term.
    fn healed_leader(&self) -> Option<(u64, Term)> {
        let leads = self.healed().into_iter().filter_map(|id| {
            let published = &self.members[index_of(id)].process.as_ref()?.published;
            (published.role == RoleKind::Leader).then_some((id, published.term))
        });
        leads.max_by_key(|(_, term)| *term)
    }

    /// Stalls the disk of a healed member while all members have something to write.
    fn stall_one_disk(&mut self, random: &mut Random, stall: u64) -> Verdict {
        let healed: Vec<u64> = self.healed().into_iter().collect();
        let (Some(before), Some(victim)) = (self.healed_leader(), random.pick(&healed)) else {
            return violation("availability", "the healed members have no leader".to_owned());
        };
        self.note(|_| format!("the disk of m{victim} stalls for {stall} us"));
        self.members[index_of(victim)].stalled_until = self.now + stall;
        self.probes.hit_if(Probe::LeaderDiskStalled, victim == before.0);
        for id in &healed {
            let operation = self.clients.begin(0, self.now, Question::Nothing);
            self.request(index_of(*id), operation)?;
        }
        let end = self.now + stall + self.options.tick;
        // A leader that lacks records for long hands over, whichever disk stalls.
        let mut lacks_records = false;
        while self.now < end {
            let leader = self.members[index_of(before.0)].process.as_ref();
            lacks_records |= leader.is_some_and(|it| it.replica.status().lost_len > 0);
            self.run_until(end.min(self.now + self.options.tick))?;
        }
        let may_hand_over = self.limits.excuses(Limit::DamagedLeaderStays, lacks_records);
        let after = self.healed_leader();
        if after == Some(before) {
            return Ok(());
        }
        // That excuses no election which it wins itself.
        if may_hand_over && after.is_none_or(|(id, _)| id != before.0) {
            return Ok(());
        }
        let text =
            format!("the disk of m{victim} stalled for {stall} us: {before:?}, then {after:?}");
        violation("availability", text)
    }

    /// Slows down the disks of all healed members and restarts the leader. Some member must then
    /// lead and commit within a number of syncs.
    fn elect_with_slow_disks(&mut self, sync: u64) -> Verdict {
        let Some((leader, before)) = self.healed_leader() else { return Ok(()) };
        let at = index_of(leader);
        if self.limits.excuses(Limit::DamagedMemberStarts, self.members[at].is_rotten) {
            return Ok(());
        }
        self.note(|_| format!("syncs take {sync} us, and m{leader} restarts"));
        self.sync_time = Some(sync);
        self.end_process(at);
        self.members[at].disk.kill();
        self.start(at)?;
        let limit = self.now
            + 1000 * u64::from(replica::CALL_WAIT_MILLIS)
            + SYNCS * sync
            + ELECTION_TIMEOUTS * self.options.election_timeout_max();
        while self.now < limit {
            self.run_until(self.now + self.options.tick)?;
            let committed = self.healed().into_iter().any(|id| {
                let process = self.members[index_of(id)].process.as_ref();
                process.is_some_and(|process| before < process.published.applied.term)
            });
            if committed {
                self.probes.hit(Probe::ElectedWithSlowDisks);
                return Ok(());
            }
        }
        let text = format!("with syncs of {sync} us, no member leads and commits in time");
        violation("availability", text)
    }
}
