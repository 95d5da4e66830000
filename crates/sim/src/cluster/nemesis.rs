//! Injects the faults that the nemesis chooses.

use raft::MemberId;

use super::Cluster;
use crate::checker::Verdict;
use crate::event::SimEvent;
use crate::options::Fault;

impl Cluster {
    pub(super) fn inject_fault(&mut self) -> Verdict {
        if self.rescue.is_some() {
            return Ok(());
        }
        let at = self.now + self.nemesis.next_fault(&self.options.nemesis);
        self.queue.push(at, SimEvent::Fault);
        if self.options.nemesis.weights.is_empty() {
            return Ok(());
        }
        let fault = self.nemesis.random.weighted(&self.options.nemesis.weights);
        let victim = self.nemesis.victim(&self.options.nemesis, self.leader(), self.members.len());
        match fault {
            Fault::Partition => self.part(),
            Fault::Clog => self.clog(),
            Fault::Crash => {
                self.strike(fault);
                self.crash_for_a_while(victim);
            }
            Fault::EffectCrash => {
                self.strike(fault);
                let effects = u32::try_from(self.nemesis.random.below(30)).expect("a few");
                self.members[victim].doom = Some(effects);
            }
            Fault::PowerCut => {
                self.strike(fault);
                for at in 0..self.members.len() {
                    self.crash_for_a_while(at);
                }
            }
            Fault::Bounce => return self.bounce(),
            Fault::Pause => {
                self.strike(fault);
                self.pause(victim);
            }
            Fault::Stall => self.stall(victim),
            Fault::Membership => return self.change_membership(),
            Fault::Transfer => return self.transfer(),
            Fault::Snapshot => {
                if self.members[victim].is_running() {
                    self.strike(fault);
                    self.make_snapshot(victim);
                }
            }
            Fault::Nudge => return self.nudge(victim),
            Fault::Loss
            | Fault::Duplication
            | Fault::Stragglers
            | Fault::LostWrites
            | Fault::TornWrites
            | Fault::Skew
            | Fault::SnapshotFailure => unreachable!("{fault} is not injected here"),
        }
        Ok(())
    }

    /// Returns the leader of the latest term, if a member that is up leads.
    pub(super) fn leader(&self) -> Option<usize> {
        let leads = |at: &usize| {
            let process = self.members[*at].process.as_ref();
            process.is_some_and(|process| process.seen.role == raft::RoleKind::Leader)
        };
        (0..self.members.len()).filter(leads).max_by_key(|at| {
            let process = self.members[*at].process.as_ref();
            process.map(|process| process.seen.term)
        })
    }

    /// Returns the IDs of all members.
    pub(super) fn ids(&self) -> Vec<u64> {
        self.members.iter().map(|member| member.id.0).collect()
    }

    /// Returns a random member other than the one at `at`, if there is one.
    pub(super) fn other(&mut self, at: usize) -> Option<MemberId> {
        let id = self.members[at].id;
        let others: Vec<MemberId> =
            self.members.iter().map(|member| member.id).filter(|other| *other != id).collect();
        self.nemesis.random.pick(&others)
    }
}
