//! The oracles about who stops and who goes on. They judge by what has really happened to the
//! disks, and do not ask the members.

use std::collections::BTreeSet;

use replica::{Published, Quarantine, SoleMember};

use super::Probe;
use super::machine::{Process, Release, are_compatible};
use super::procedures::InitialCluster;
use super::world::{SECOND, World};
use crate::checker::Verdict;
use crate::replica::limits::Limit;

/// The steps within which a member that starts must have heard of a recovery that it can reach.
const NOTICE_STEPS: u64 = 3 * SECOND;

/// A key that a member shows within so many steps of its proposal was written with that member.
const WRITE_STEPS: u64 = SECOND / 5;

/// A recovery that has happened.
pub(super) struct TrueRecovery {
    at: u64,
    predecessor: u64,
    successor: u64,
    /// The disks that the survivor has known.
    disks: BTreeSet<u64>,
    /// Whether the old cluster has since had a reason to go on.
    is_contested: bool,
}

impl TrueRecovery {
    pub(super) fn new(at: u64, (predecessor, successor): (u64, u64), disks: BTreeSet<u64>) -> Self {
        TrueRecovery { at, predecessor, successor, disks, is_contested: false }
    }
}

impl World {
    /// Returns the recoveries that have given up the cluster of a machine's disk.
    fn recoveries_of(&self, at: usize) -> impl Iterator<Item = &TrueRecovery> {
        let data = self.data(at);
        self.recoveries.iter().filter(move |recovery| {
            recovery.predecessor == data.identity.cluster_id
                && data.disks.all().any(|disk| recovery.disks.contains(&disk))
        })
    }

    /// Records the disk with which a member has first met a peer. If only that disk connects the
    /// member with a recovery, its time to hear of the recovery begins now.
    pub(super) fn meet_disk(&mut self, at: usize, peer: u64, disk: u64) {
        let recoveries_before = self.recoveries_of(at).count();
        self.data_mut(at).disks.met.insert(peer, disk);
        if recoveries_before < self.recoveries_of(at).count() {
            self.process_mut(at).listens_since = self.now;
        }
    }

    /// Records that the predecessor of a recovered cluster may go on.
    pub(super) fn contest(&mut self, successor: u64) {
        for recovery in &mut self.recoveries {
            recovery.is_contested |= recovery.successor == successor;
        }
    }

    fn has_previous_release(&self) -> bool {
        self.machines.iter().any(|machine| machine.release == Release::Previous)
    }

    /// Returns whether a process has started after a recovery, and could reach its successor ever
    /// since.
    fn must_stop_for(&self, at: usize, recovery: &TrueRecovery) -> bool {
        let Some(process) = self.process(at) else { return false };
        let is_successor = |address: &usize| {
            self.process(*address).is_some_and(|other| other.since <= process.since)
                && self.network.reaches(at, *address)
                && self.data(*address).identity.cluster_id == recovery.successor
                && self.data(*address).past.is_established
                && self.machines[*address].release == Release::Current
        };
        let has_booted = recovery.at.max(self.network.changed_at) <= process.since;
        let is_current = self.machines[at].release == Release::Current;
        let was_written_unawares = |key| {
            let before_it_could_hear = recovery.at..process.listens_since;
            self.proposed_at.get(key).is_some_and(|time| before_it_could_hear.contains(time))
        };
        has_booted
            && is_current
            && !recovery.is_contested
            && process.peers().values().any(is_successor)
            && !process.keys.iter().any(was_written_unawares)
    }

    /// Checks a key that a member shows. `is_first` if no member has shown it before.
    pub(super) fn check_write(&mut self, at: usize, key: u64, is_first: bool) -> Verdict {
        let (now, Some(&proposed_at)) = (self.now, self.proposed_at.get(&key)) else {
            return Ok(());
        };
        let process = self.process_mut(at);
        if process.since <= proposed_at && now <= proposed_at + WRITE_STEPS && process.leads() {
            process.writes.push(now);
        }
        if !is_first {
            return Ok(());
        }

        let (mut contested, mut is_unaware) = (Vec::new(), false);
        for recovery in self.recoveries_of(at).filter(|recovery| !recovery.is_contested) {
            let is_new = recovery.at <= proposed_at;
            let is_wrong = is_new && self.must_stop_for(at, recovery);
            self.require("superseded", !is_wrong, "the old cluster takes a write")?;
            is_unaware |= is_new;
            let has_kept_running = self.process(at).is_some_and(|own| own.since <= recovery.at);
            contested.extend((is_new || has_kept_running).then_some(recovery.successor));
        }
        if self.limits.excuses(Limit::SuccessorUnreached, is_unaware) {
            self.note(format!("machine {at} takes a write after a recovery"));
        }
        contested.into_iter().for_each(|successor| self.contest(successor));
        Ok(())
    }

    /// Notes for how long a member has served, and whether it has done so across a recovery.
    pub(super) fn watch_service(&mut self, at: usize, published: &Published) {
        let Some(process) = self.process(at).filter(|_| published.leader.is_some()) else { return };
        let is_settled =
            process.has_leader_since.is_some_and(|since| since + NOTICE_STEPS < self.now);
        let since = process.since;
        if is_settled && !self.has_previous_release() {
            self.data_mut(at).past.is_established = true;
        }
        let survived = self.recoveries_of(at).filter(|recovery| since <= recovery.at);
        for successor in Vec::from_iter(survived.map(|recovery| recovery.successor)) {
            self.contest(successor);
        }
    }

    /// Checks that an old member has stopped that has had time to reach the recovered cluster.
    pub(super) fn check_superseded_in_time(&mut self, at: usize) -> Verdict {
        let Some(process) = self.process(at) else { return Ok(()) };
        let has_had_time = process.listens_since + NOTICE_STEPS <= self.now;
        if !has_had_time || process.published().quarantine.is_some() {
            return Ok(());
        }
        let must_stop = self.recoveries_of(at).any(|recovery| self.must_stop_for(at, recovery));
        self.require("superseded", !must_stop, &format!("the old machine {at} has not stopped"))
    }

    /// Checks a change of a member's quarantine. `before` is its state until then.
    pub(super) fn check_stop(&mut self, at: usize, before: &Published) -> Verdict {
        match (before.quarantine, self.process_mut(at).published().quarantine) {
            (_, Some(Quarantine::Superseded { cluster_id, .. })) => {
                self.probes.hit(Probe::OldMemberStopped);
                self.check_superseded(at, cluster_id)
            }
            (Some(Quarantine::Superseded { cluster_id, .. }), _) => {
                self.probes.hit(Probe::RecoveryOverruledByPeer);
                self.process_mut(at).listens_since = self.now;
                if self.has_peer_written_since(at, cluster_id) {
                    self.contest(cluster_id);
                }
                let mut recoveries = self.recoveries.iter();
                let may_end = recoveries.any(|it| it.successor == cluster_id && it.is_contested);
                self.require("superseded", may_end, "an old member serves again")
            }
            (_, Some(Quarantine::Forked { .. } | Quarantine::Claimed { .. })) => {
                self.check_majority_goes_on(at, before)
            }
            (_, Some(Quarantine::Diverged { .. }) | None) => Ok(()),
        }
    }

    /// Returns whether a peer with this member's history has a write from after a recovery. That
    /// peer may never have met the survivor's disk, so that its write has contested no recovery.
    fn has_peer_written_since(&self, at: usize, successor: u64) -> bool {
        let own = self.process(at).expect("it has just resumed");
        let recovery = self.recoveries_of(at).find(|recovery| recovery.successor == successor);
        let Some(recovery) = recovery else { return false };

        let is_new = |key| self.proposed_at.get(key).is_some_and(|time| recovery.at <= *time);
        self.namesakes(at)
            .any(|(_, peer)| are_compatible(&own.keys, &peer.keys) && peer.keys.iter().any(is_new))
    }

    /// Checks that a recovery was a reason to stop this member.
    fn check_superseded(&self, at: usize, successor: u64) -> Verdict {
        let process = self.process(at).expect("it has just stopped serving");
        let written_at = process.writes.last().copied().or(self.data(at).past.written_at);
        let recovery = self.recoveries_of(at).find(|recovery| recovery.successor == successor);
        self.require("spared", recovery.is_some(), "its cluster was not given up")?;

        let recovered_at = recovery.map_or(0, |recovery| recovery.at);
        self.require("spared", recovered_at <= process.since, "it has kept running")?;

        let has_written_since = Some(recovered_at) < written_at;
        let has_restarted_alone = process.writes.is_empty() && process.listed().len() == 1;
        let is_excused = self.limits.excuses(Limit::SoleMemberRestarted, has_restarted_alone);
        self.require("spared", !has_written_since || is_excused, "it has taken writes since")
    }

    /// Returns the other running members with a machine's cluster ID.
    fn running_with_cluster_id_of(&self, at: usize) -> impl Iterator<Item = (usize, &Process)> {
        let cluster_id = self.data(at).identity.cluster_id;
        self.running().filter(move |(other, _)| {
            *other != at && self.data(*other).identity.cluster_id == cluster_id
        })
    }

    /// Returns the other running members with a machine's cluster ID that it can reach.
    fn namesakes(&self, at: usize) -> impl Iterator<Item = (usize, &Process)> {
        self.running_with_cluster_id_of(at)
            .filter(move |(other, _)| self.network.reaches(at, *other))
    }

    /// Checks that a member which stops or exits was not part of a majority that served keys.
    fn check_majority_goes_on(&self, at: usize, before: &Published) -> Verdict {
        let own = self.process(at).expect("it has just stopped serving");
        let mut same_history = Vec::from_iter(self.namesakes(at));
        same_history.retain(|(_, other)| are_compatible(&own.keys, &other.keys));
        let serves_with_it = |(other, process): &&(usize, &Process)| {
            let published = process.published();
            (published.leader, published.term) == (before.leader, before.term)
                && process.keys.len() > self.data(*other).past.restored_len
                && before.membership.is_voter(self.id(*other))
        };
        let voters_len = before.membership.voters().count();
        let others = same_history.iter().filter(serves_with_it).map(|(other, _)| *other);
        let serving = Vec::from_iter(others.chain([at]).map(|member| self.id(member)));
        // Followers still name a leader that has just died.
        let has_leader = before.leader.is_some_and(|leader| serving.contains(&leader));
        let has_written = own.keys.len() > self.data(at).past.restored_len;
        let has_served_with_peers = has_leader && voters_len > 1 && voters_len / 2 < serving.len();
        if !has_served_with_peers || !has_written {
            return Ok(());
        }

        // It is right to stop a member whose own history knows it with another disk, or without it.
        let (id, disk) = (self.id(at).0, self.data(at).disks.own);
        let is_refused = same_history.iter().any(|(other, process)| {
            let met = self.data(*other).disks.met.get(&id);
            let refuses =
                met.is_some_and(|met| *met != disk) || process.published().removed.contains(&id);
            refuses && !process.keys.is_empty()
        });
        let is_put_back = self.limits.excuses(Limit::MajorityPutBack, self.data(at).past.is_copy);
        let is_mixed =
            self.limits.excuses(Limit::RefusalOfEarlierRelease, self.has_previous_release());
        let is_contested = self.limits.excuses(Limit::TwoMajorities, self.meets_other_majority(at));
        let is_right = is_refused || is_put_back || is_mixed || is_contested;
        self.require("majority", is_right, &format!("machine {at} has left a serving majority"))
    }

    /// Returns whether a member has stopped for a peer whose diverged history has other voters, and
    /// a leader of its own.
    fn meets_other_majority(&self, at: usize) -> bool {
        let own = self.process(at).expect("it has just stopped serving");
        let Some(Quarantine::Forked { peer, .. }) = own.published().quarantine else {
            return false;
        };
        let voters = |it: &Process| BTreeSet::from_iter(it.published().membership.voters());
        self.namesakes(at).any(|(other, process)| {
            self.id(other) == peer
                && !are_compatible(&own.keys, &process.keys)
                && process.published().leader.is_some()
                && voters(process) != voters(own)
        })
    }

    /// Checks a process that exits, and is told to replace its data: others must have that data.
    pub(super) fn check_exit(&mut self, at: usize) -> Verdict {
        let own = self.process(at).expect("it is about to exit");
        let published = own.published();
        let has_written = own.keys.len() > self.data(at).past.restored_len;
        if !has_written || published.removed.contains(&self.id(at).0) {
            return Ok(());
        }
        let has_its_history = |other: &Process| are_compatible(&own.keys, &other.keys);
        // The network may have split since a peer has told it.
        let is_kept = self.running_with_cluster_id_of(at).any(|(_, other)| has_its_history(other));
        let is_bare = own.is_removed && self.has_previous_release();
        let is_excused = self.limits.excuses(Limit::RefusalOfEarlierRelease, is_bare);
        let text = format!("machine {at} exits with data that no member of its cluster has");
        self.require("exit", is_kept || is_excused, &text)?;
        self.check_majority_goes_on(at, &published)
    }

    /// Checks that no other member of a cluster runs where the one that is recovered lists it.
    pub(super) fn check_no_survivor(&self, at: usize, own: &SoleMember) -> Verdict {
        let is_listed = |other: usize| {
            let known = own.current.get(&self.id(other).0);
            known.is_some_and(|known| known.peer_urls == [other.to_string()])
        };
        let survivor = self.namesakes(at).find(|(other, _)| is_listed(*other));
        self.require("survivor", survivor.is_none(), "a recovery ignores a running member")
    }

    /// Returns whether a running member with keys lists an address or is named by its flags, so
    /// that a member without data must not bootstrap there. Only a late initial member may.
    pub(super) fn is_listed_with_data(&self, at: usize, initial: &InitialCluster<'_>) -> bool {
        let own = initial.identity(at);
        self.running().any(|(peer, process)| {
            let data = self.data(peer);
            let listed = process.listed();
            let is_late_starter = data.identity.cluster_id == own.cluster_id
                && listed.contains_key(&own.member_id)
                && !data.disks.met.contains_key(&own.member_id);
            // A member that lists itself at a wrong address does not call that address.
            let calls_it =
                process.facts.is_member() && process.peers().values().any(|address| *address == at);
            let is_found = initial.addresses.contains(&peer) || calls_it;
            let are_current =
                [at, peer].iter().all(|at| self.machines[*at].release == Release::Current);
            let is_named = initial.addresses.contains(&peer)
                && listed.get(&data.identity.member_id) == Some(&peer);
            let lists_it =
                peer != at && (is_named || listed.values().any(|address| *address == at));
            let has_keys = !process.keys.is_empty();
            lists_it
                && has_keys
                && is_found
                && are_current
                && !is_late_starter
                && self.network.reaches(at, peer)
        })
    }

    /// Returns whether two running members have a cluster ID, a listed address or a recovery in
    /// common. Otherwise one calls the other only because a stray member once ran at its address.
    fn are_related(&self, one: usize, other: usize) -> bool {
        let cluster_id = |at: usize| self.data(at).identity.cluster_id;
        let listed = |at: usize| {
            BTreeSet::from_iter(
                self.process(at).into_iter().flat_map(|it| it.listed().into_values()),
            )
        };
        let was_replaced = |old: usize, new: usize| {
            self.recoveries_of(old).any(|recovery| recovery.successor == cluster_id(new))
        };
        cluster_id(one) == cluster_id(other)
            || !listed(one).is_disjoint(&listed(other))
            || was_replaced(one, other)
            || was_replaced(other, one)
    }

    /// Checks that two histories which both take writes report that, if one calls the other.
    pub(super) fn check_split_brains(&mut self, serving: &BTreeSet<usize>) -> Verdict {
        let processes = || self.running().filter(|(at, _)| serving.contains(at));
        let (mut is_reported, mut is_unnoticed) = (false, false);
        for (at, own) in processes() {
            for (peer, other) in processes().filter(|(_, it)| !are_compatible(&own.keys, &it.keys))
            {
                let calls_it = own.peers().values().any(|address| *address == peer)
                    && other.listed().get(&self.id(peer).0) == Some(&peer)
                    && self.network.reaches(at, peer)
                    && self.are_related(at, peer);
                let are_current =
                    [at, peer].iter().all(|at| self.machines[*at].release == Release::Current);
                if !calls_it || !are_current {
                    is_unnoticed = true;
                    continue;
                }
                for status in [own, other].map(|process| process.replica.status()) {
                    let reports = status.has_split_brain || status.rival.is_some();
                    self.require("alert", reports, &format!("{at} calls {peer} unnoticed"))?;
                }
                is_reported = true;
            }
        }
        if self.limits.excuses(Limit::ClustersNeverMeet, is_unnoticed) {
            self.note("two clusters take writes, and one does not call the other".to_owned());
        }
        if is_reported {
            self.probes.hit(Probe::SplitBrainReported);
        }
        Ok(())
    }
}
