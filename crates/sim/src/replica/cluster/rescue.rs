//! The recovery phase: a quorum is healed, the other members keep their faults, and the quorum must
//! make progress.

use std::collections::BTreeSet;

use raft::quorum::VoteResult;
use raft::{Index, MemberId, Membership};

use super::{Cluster, index_of};
use crate::checker::{Verdict, violation};
use crate::replica::clients::Question;
use crate::replica::event::SimEvent;
use crate::replica::limits::Limit;
use crate::replica::member::{Process, Running, Standing};
use crate::replica::options::CHECK_INTERVAL;
use crate::replica::probe::Probe;
use crate::trace::What;

/// Time limit without progress of the healed quorum, in election timeouts.
const TIMEOUTS: u64 = 20;
/// Interval at which the progress of the healed quorum is checked, in microseconds.
const LOOK_INTERVAL: u64 = 20_000;

/// ID of the first lease that the recovery phase may grant.
const RESCUE_LEASES: i64 = 1 << 40;

/// State of the recovery phase.
#[derive(Debug, Default)]
pub(super) struct Rescue {
    pub(super) healed: BTreeSet<u64>,
    /// Pending requests: member, operation and task.
    asked: Vec<(u64, u64, u64)>,
    /// Finished tasks of each member: a write, a read and a renewed lease.
    done: BTreeSet<(u64, u8)>,
    /// Lease that each member has granted.
    leases: std::collections::BTreeMap<u64, i64>,
    /// The highest index that any member had executed when the phase began.
    backlog: Index,
    is_over: bool,
}

/// Tasks of each healed member.
const TASKS: [u8; 4] = [0, 1, 2, 3];

impl Cluster {
    /// Returns whether a member that is down or paused may return by itself. In the recovery phase,
    /// only healed members may.
    pub(super) fn may_return(&self, at: usize) -> bool {
        match &self.rescue {
            None => true,
            Some(rescue) => rescue.healed.contains(&self.members[at].id),
        }
    }

    /// Returns the configurations that may be in force at any member.
    fn memberships(&self) -> Vec<Membership> {
        self.memberships_of(|_| true)
    }

    /// Returns the configurations of the healed members. Other members cannot change theirs any
    /// more and may be far behind, so that theirs do not count.
    fn healed_memberships(&self) -> Vec<Membership> {
        let healed = self.healed();
        self.memberships_of(|id| healed.contains(&id))
    }

    fn memberships_of(&self, is_meant: impl Fn(u64) -> bool) -> Vec<Membership> {
        let mut memberships: Vec<Membership> = Vec::new();
        let meant = self.members.iter().filter(|member| is_meant(member.id));
        for process in meant.filter_map(|member| member.process.as_ref()) {
            let membership = &*process.published.membership;
            if !membership.incoming().is_empty() && !memberships.contains(membership) {
                memberships.push(membership.clone());
            }
        }
        memberships
    }

    /// Returns whether the other members have a quorum without this one, so that it may be damaged
    /// permanently.
    pub(super) fn can_do_without(&self, at: usize) -> bool {
        let is_sound = |id: MemberId| {
            let member = self.members.get(index_of(id.0));
            let sound = member.is_some_and(|member| {
                index_of(id.0) != at
                    && member.standing == Standing::Sound
                    && !member.is_rotten
                    && !self.is_astray(index_of(id.0))
            });
            Some(sound)
        };
        let memberships = self.memberships();
        !memberships.is_empty()
            && memberships
                .iter()
                .all(|membership| membership.quorum().vote_result(is_sound) == VoteResult::Won)
    }

    /// Heals a quorum.
    pub(super) fn begin_rescue(&mut self) -> Verdict {
        self.end_faults_of_source();
        self.rescue = Some(Rescue { backlog: self.ledger.highest, ..Rescue::default() });
        self.options.disk.sync_mean = 300;
        self.options.disk.job_mean = 300;
        self.options.disk.stall = 0;
        self.wire.mend(Vec::new());
        // A member that was put back needs all voters, and one that differs a majority beside it.
        if self.rollback.is_some() || self.has_odd_member() {
            self.heal_all()?;
        }
        // Healed members may have configurations that no other member has seen. Each of these must
        // have its quorum.
        loop {
            let healed = self.rescue.as_ref().map_or(0, |rescue| rescue.healed.len());
            if healed == 0 {
                // At least one member must be up to know the configurations.
                self.heal_any_member()?;
            }
            for membership in self.memberships() {
                self.extend_to_quorum(&membership)?;
            }
            let now = self.rescue.as_ref().map_or(0, |rescue| rescue.healed.len());
            if now == healed {
                break;
            }
        }
        let healed = self.healed();
        let names: Vec<String> = healed.iter().map(|id| format!("m{id}")).collect();
        self.note(|_| format!("{} are healed", names.join(" ")));
        self.cut_off_others(&healed);
        self.queue.push(self.now + 1, SimEvent::Look);
        Ok(())
    }

    pub(super) fn healed(&self) -> BTreeSet<u64> {
        self.rescue.as_ref().map(|rescue| rescue.healed.clone()).unwrap_or_default()
    }

    /// Heals every member that can run.
    fn heal_all(&mut self) -> Verdict {
        self.ids().into_iter().try_for_each(|id| self.heal_member(id))?;
        self.cut_off_others(&self.healed());
        Ok(())
    }

    fn heal_any_member(&mut self) -> Verdict {
        let sound = self.members.iter().filter(|member| member.standing == Standing::Sound);
        let founders: Vec<u64> =
            sound.map(|member| member.id).filter(|id| *id <= self.options.members).collect();
        for id in founders {
            self.heal_member(id)?;
            if self.members[index_of(id)].is_up() {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Heals random members until there is a quorum of the configuration.
    fn extend_to_quorum(&mut self, membership: &Membership) -> Verdict {
        let mut voters: Vec<MemberId> = membership.voters().collect();
        self.nemesis.random.shuffle(&mut voters);
        for voter in voters {
            let healed = self.healed();
            let votes = |id: MemberId| Some(healed.contains(&id.0));
            if membership.quorum().vote_result(votes) == VoteResult::Won {
                return Ok(());
            }
            self.heal_member(voter.0)?;
        }
        Ok(())
    }

    /// Starts a member, with a working disk and clock.
    fn heal_member(&mut self, id: u64) -> Verdict {
        let at = index_of(id);
        if self.members[at].standing != Standing::Sound || self.healed().contains(&id) {
            return Ok(());
        }
        self.members[at].disk.set_capacity(None);
        self.mend_disk(at);
        let member = &mut self.members[at];
        member.stalled_until = 0;
        member.clock.mend();
        member.doom = None;
        // Cancels a scheduled power failure.
        member.disk.cut_power_at(u64::MAX);
        if let Some(rescue) = &mut self.rescue {
            rescue.healed.insert(id);
        }
        if !self.members[at].is_up() {
            self.start(at)?;
        } else if self.members[at].process().running == Running::Paused {
            let incarnation = self.members[at].incarnation;
            self.on_resume(at, incarnation)?;
        }
        let is_syncing = |process: &Process| process.is_syncing || process.write.is_some();
        if self.members[at].process.as_ref().is_some_and(is_syncing) {
            // A sync that was delayed by a stall ends now.
            let incarnation = self.members[at].incarnation;
            self.queue.push(self.now + 1, SimEvent::Synced { at, incarnation });
        }
        if self.members[at].standing == Standing::Broken
            && let Some(rescue) = &mut self.rescue
        {
            rescue.healed.remove(&id);
        }
        Ok(())
    }

    /// Cuts off the other members, each in its own way. Some of them are down anyway.
    fn cut_off_others(&mut self, healed: &BTreeSet<u64>) {
        let others: Vec<u64> = self.ids().into_iter().filter(|id| !healed.contains(id)).collect();
        self.probes.hit_if(Probe::RescueWithOutsiders, !others.is_empty());
        let mut broken = Vec::new();
        for other in others {
            let way = self.nemesis.random.below(4);
            for id in healed {
                if way != 0 {
                    broken.push((other, *id));
                }
                if way != 1 {
                    broken.push((*id, other));
                }
            }
        }
        broken.sort_unstable();
        self.wire.mend(broken.clone());
        self.reconnect();
        self.event(|_| What::Links { broken });
    }

    // === Demands ===

    /// Runs until all tasks are finished, or there is no more progress.
    pub(super) fn run_rescue(&mut self) -> Verdict {
        // A command with an unknown outcome is given up only after its time limit, and then
        // requested again.
        let request = u64::from(self.options.member.request_ticks_max) * self.options.tick;
        let patience = TIMEOUTS * self.options.election_timeout_max()
            + 2 * self.options.workload.ttl_max * 1_000_000
            + 2 * request
            + 8 * CHECK_INTERVAL;
        let (mut reached, mut since) = (self.reached(), self.now);
        let mut has_healed_all = false;
        while !self.is_over() {
            if self.limits.excuses(Limit::MajorityLost, !self.is_possible()) {
                // Too many disks are damaged, or too few members are left after membership changes.
                return Ok(());
            }
            let end = self.now + LOOK_INTERVAL;
            self.run_until(end)?;
            let now = self.reached();
            if now != reached {
                (reached, since) = (now, self.now);
            }
            let is_excused = self.limits.excuses(Limit::OnlyCopyDamaged, self.is_only_copy_lost());
            if since + patience < self.now {
                if is_excused {
                    if !std::mem::replace(&mut has_healed_all, true) {
                        // Another member may have the record.
                        self.heal_all()?;
                        since = self.now;
                        continue;
                    }
                    return Ok(());
                }
                let text = format!("the healed members make no progress: {}", self.missing());
                return violation("liveness", text);
            }
        }
        self.check_healed()
    }

    /// Returns whether the healed members have a quorum in all their configurations.
    pub(super) fn is_possible(&self) -> bool {
        let healed = self.healed();
        let votes = |id: MemberId| Some(healed.contains(&id.0));
        let wins = |membership: &Membership| membership.quorum().vote_result(votes);
        !healed.is_empty() && self.healed_memberships().iter().all(|of| wins(of) == VoteResult::Won)
    }

    /// Returns whether a healed member has lost a record of a revision that no other healed member
    /// has reached. It cannot feed them then, and they cannot repair it.
    fn is_only_copy_lost(&self) -> bool {
        let healed = self.healed();
        let view_of =
            |id: &u64| Some(&self.members[index_of(*id)].process.as_ref()?.published.view);
        healed.iter().any(|id| {
            let others = healed.iter().filter(|other| *other != id).filter_map(view_of);
            let reached = others.map(mvcc::View::revision).max();
            let lost = view_of(id).map(|view| view.lost_versions(usize::MAX)).unwrap_or_default();
            reached.is_some_and(|reached| lost.iter().any(|it| reached < it.mod_revision()))
        })
    }

    /// Follows membership changes that come into force among the healed members. Removed members
    /// need not make progress, and newly needed members are healed as well.
    fn follow_changes(&mut self) -> Verdict {
        let before = self.healed();
        let memberships = self.healed_memberships();
        let leader = self.leader().and_then(|at| self.members[at].process.as_ref());
        let leader = leader.map(|it| &it.published).filter(|it| it.applied.term == it.term);
        // A member waits in vain if it never learnt of its removal, or its addition was undone.
        let is_gone = |id: &u64| {
            self.members[index_of(*id)].standing == Standing::Removed
                || leader.is_some_and(|it| {
                    it.applied.index == self.ledger.highest && !it.members.contains_key(id)
                })
                || !memberships.iter().any(|membership| membership.contains(MemberId(*id)))
        };
        let gone: Vec<u64> = before.iter().copied().filter(is_gone).collect();
        if let Some(rescue) = &mut self.rescue {
            rescue.healed.retain(|id| !gone.contains(id));
        }
        for membership in self.healed_memberships() {
            self.extend_to_quorum(&membership)?;
        }
        let healed = self.healed();
        if !healed.is_subset(&before) {
            self.note(|_| "more members are needed and healed".to_owned());
            self.cut_off_others(&healed);
        }
        Ok(())
    }

    pub(super) fn is_over(&self) -> bool {
        self.rescue.as_ref().is_some_and(|rescue| rescue.is_over)
    }

    /// Returns the total progress of the healed members. Checks alone add entries, and are none.
    fn reached(&self) -> (u64, usize) {
        let backlog = self.rescue.as_ref().map_or(Index::ZERO, |rescue| rescue.backlog);
        let applied = self.healed().into_iter().map(|id| self.applied(id).min(backlog).0);
        let applied = applied.sum::<u64>() + self.history.last();
        (applied, self.rescue.as_ref().map_or(0, |rescue| rescue.done.len()))
    }

    fn applied(&self, id: u64) -> Index {
        let process = self.members[index_of(id)].process.as_ref();
        process.map_or(Index::ZERO, |process| process.published.applied.index)
    }

    /// Describes what is still missing.
    fn missing(&self) -> String {
        let lines = self.healed().into_iter().map(|id| {
            let Some(process) = &self.members[index_of(id)].process else {
                return format!("m{id} is down");
            };
            let (published, status) = (&process.published, process.replica.status());
            let rescue = self.rescue.as_ref();
            let done: Vec<u8> = rescue
                .map(|rescue| rescue.done.iter().filter(|(who, _)| *who == id))
                .into_iter()
                .flatten()
                .map(|(_, task)| *task)
                .collect();
            format!(
                "m{id} {}@{} of {:?} at {}, log {}..{}, has done {done:?}, {} leases, damage {:?}",
                published.role,
                published.term,
                published.leader,
                published.applied,
                status.core.base,
                status.core.last,
                status.leases_len,
                (status.segment_damage, status.behind)
            )
        });
        lines.collect::<Vec<_>>().join("; ")
    }

    /// Checks the progress of the healed members, and sends the next requests.
    pub(super) fn on_look(&mut self) -> Verdict {
        if self.is_over() {
            return Ok(());
        }
        self.settle_rollback();
        self.settle_divergence()?;
        self.follow_changes()?;
        let Some(rescue) = &mut self.rescue else { return Ok(()) };
        let clients = &self.clients;
        let mut done = Vec::new();
        rescue.asked.retain(|(id, operation, task)| {
            if clients.is_answered(*operation) {
                done.push((*id, u8::try_from(*task).expect("there are four tasks")));
            }
            clients.is_waiting(*operation)
        });
        rescue.done.extend(done);
        for id in self.healed() {
            self.demand(id)?;
        }
        let healed = self.healed();
        let all_done = |rescue: &Rescue| {
            healed.iter().all(|id| TASKS.iter().all(|task| rescue.done.contains(&(*id, *task))))
        };
        let applied: BTreeSet<Index> = healed.iter().map(|id| self.applied(*id)).collect();
        let leases_left = !self.options.follows
            && healed.iter().any(|id| {
                let process = self.members[index_of(*id)].process.as_ref();
                process.is_some_and(|process| !process.replica.leases().is_empty())
            });
        let is_in_step = self.is_possible()
            && self.rollback.is_none()
            && !self.has_odd_member()
            && self.is_repaired();
        if let Some(rescue) = &mut self.rescue {
            rescue.is_over = all_done(rescue) && applied.len() == 1 && !leases_left && is_in_step;
        }
        self.queue.push(self.now + LOOK_INTERVAL, SimEvent::Look);
        Ok(())
    }

    /// Returns whether the healed members have replaced their damaged segments, as far as one of
    /// them has sound files.
    fn is_repaired(&self) -> bool {
        let healed: Vec<_> =
            self.healed().into_iter().map(|id| &self.members[index_of(id)]).collect();
        let mut processes = healed.iter().filter_map(|member| member.process.as_ref());
        healed.iter().all(|member| member.is_rotten)
            || processes.all(|process| process.replica.status().segment_damage.is_none())
    }

    /// Sends a healed member the request for its first unfinished task.
    fn demand(&mut self, id: u64) -> Verdict {
        let Some(rescue) = &self.rescue else { return Ok(()) };
        if self.is_astray(index_of(id)) || rescue.asked.iter().any(|(who, ..)| *who == id) {
            return Ok(());
        }
        let task = TASKS.into_iter().find(|task| !rescue.done.contains(&(id, *task)));
        let Some(task) = task else { return Ok(()) };
        let process = self.members[index_of(id)].process.as_ref();
        let takes_no_writes = process.is_some_and(|process| {
            !process.published.alarms.is_empty() || self.is_copy(&process.published)
        });
        let lease = rescue.leases.get(&id).copied();
        if task >= 2 && (takes_no_writes || task == 3 && lease.is_none()) {
            // No leases are granted during an alarm, or while the cluster follows another one.
            if let Some(rescue) = &mut self.rescue {
                rescue.done.insert((id, task));
            }
            return Ok(());
        }
        let number = i64::try_from(self.clients.next_number()).expect("operations are few");
        let question = match (task, lease) {
            (0, _) => Question::Nothing,
            (1, _) => Question::Get { key: self.options.workload.first },
            // Another cluster that this one followed may have used small numbers.
            (2, _) => Question::Grant { id: RESCUE_LEASES + number, seconds: 1 },
            (_, Some(id)) => Question::Renew { id },
            (_, None) => unreachable!("a lease was granted before"),
        };
        if let (Some(rescue), Question::Grant { id: lease, .. }) = (&mut self.rescue, question) {
            rescue.leases.insert(id, lease);
        }
        let operation = self.clients.begin(0, self.now, question);
        if let Some(rescue) = &mut self.rescue {
            rescue.asked.push((id, operation, u64::from(task)));
        }
        self.request(index_of(id), operation)
    }

    /// Checks that all healed members have the contents of the history.
    fn check_healed(&mut self) -> Verdict {
        for id in self.healed() {
            let Some(process) = &self.members[index_of(id)].process else { continue };
            let published = process.published.clone();
            self.history.contains(id, &published.view)?;
            self.check_segments(index_of(id), &published, &published)?;
            self.verify_files(index_of(id))?;
        }
        Ok(())
    }
}
