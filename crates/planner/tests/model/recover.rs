//! Lost majorities in the model: nodes that are destroyed or cut off, survivors, and a user who
//! approves what the operator proposes.
//!
//! Every volume lies on a node of its own. A process on a node that is cut off keeps running, even
//! if its pod and its claim are deleted, and reaches only others that are cut off.

mod cases;

use std::collections::{BTreeMap, BTreeSet};

use planner::observed::{
    BackupEnd, ClusterId, Location, LogReport, MemberId, NodeState, ObservedRecovery, Ordinal, Uid,
};
use planner::step::{RecoverStep, Survivor};

use super::world::{Raft, World, serving};

/// Number of ticks between the returns of two nodes.
const TICKS_BETWEEN: usize = 2;

/// The log of a cluster.
#[derive(Debug, Default)]
pub(super) struct Log {
    index: u64,
    /// Whether a survivor has begun another cluster.
    pub(super) is_lost: bool,
}

/// What was lost, and what the user does about it.
#[derive(Debug, Default)]
pub(super) struct Loss {
    /// Nodes that are not ready, by the volume on them.
    nodes: BTreeMap<Uid, NodeState>,
    /// Term and index of the last entry on each volume.
    logs: BTreeMap<Uid, (u64, u64)>,
    /// The voters in the log on each volume.
    voters: BTreeMap<Uid, BTreeSet<MemberId>>,
    /// Whether the user approves proposals.
    is_approving: bool,
    approved: BTreeSet<String>,
    /// Number of ticks until the next node returns that is cut off.
    returns_in: Option<usize>,
    /// Revision of the backups.
    backup: i64,
    is_backup_damaged: bool,
    /// Volumes of survivors that could not restore the backups.
    failed_restores: BTreeSet<Uid>,
}

/// Returns the revision of a log with this last entry: every entry is a write.
fn revision((_, index): (u64, u64)) -> i64 {
    i64::try_from(index).unwrap()
}

impl Loss {
    pub(super) fn is_silent(&self, volume: &Uid) -> bool {
        self.nodes.get(volume) == Some(&NodeState::Silent)
    }
}

impl World {
    pub(super) fn node_of(&self, ordinal: Ordinal) -> String {
        format!("node-{}", self.objects.volumes[&ordinal].uid)
    }

    /// Returns whether the operator and most members reach the node of an ordinal.
    pub(super) fn is_reached(&self, ordinal: Ordinal) -> bool {
        let volume = self.objects.volumes.get(&ordinal);
        volume.is_none_or(|volume| !self.loss.nodes.contains_key(&volume.uid))
    }

    fn volume_of(&self, cluster: ClusterId, member: MemberId) -> Option<&Uid> {
        self.disks.iter().find(|(_, held)| **held == (cluster, member)).map(|(uid, _)| uid)
    }

    /// Returns how many voters run on nodes that are cut off.
    fn far_voters(&self, cluster: ClusterId) -> usize {
        let members = self.rafts[&cluster].members.iter();
        let is_far =
            |id| self.volume_of(cluster, id).is_some_and(|volume| self.loss.is_silent(volume));
        members.filter(|(id, member)| !member.is_learner && is_far(**id)).count()
    }

    /// Each leader writes an entry, which all members have that it reaches.
    pub(super) fn write_logs(&mut self) {
        let ids: Vec<ClusterId> = self.rafts.keys().copied().collect();
        let mut serving = Vec::new();
        for id in ids {
            let is_far = World::quorum_of(&self.rafts[&id]) <= self.far_voters(id);
            let raft = &self.rafts[&id];
            if raft.leader.is_none() && !is_far {
                continue;
            }
            serving.push(id);
            let last = (raft.term, raft.log.index + 1);
            if self.spec.backup.is_some() {
                self.loss.backup = revision(last) - 1;
            }
            let held: Vec<Uid> = self
                .disks
                .iter()
                .filter(|(uid, (cluster, _))| *cluster == id && self.loss.is_silent(uid) == is_far)
                .map(|(uid, _)| uid.clone())
                .collect();
            let voters = raft.members.iter().filter(|(_, member)| !member.is_learner);
            let voters: BTreeSet<MemberId> = voters.map(|(id, _)| *id).collect();
            for uid in held {
                self.loss.voters.insert(uid.clone(), voters.clone());
                self.loss.logs.insert(uid, last);
            }
            self.rafts.get_mut(&id).unwrap().log.index += 1;
        }
        assert!(serving.len() <= 1, "two clusters take writes: {serving:?}");
    }

    /// The user approves a proposal, and nodes return in time.
    pub(super) fn approve(&mut self) {
        let status = self.objects.cluster.as_ref().map(|cluster| &cluster.status);
        let proposal = status.and_then(|status| status.proposal.as_ref());
        if let Some(proposal) = proposal.filter(|_| self.loss.is_approving) {
            self.loss.approved.insert(proposal.id.clone());
            self.spec.approve = Some(proposal.id.clone());
        }
        match &mut self.loss.returns_in {
            Some(0) => {
                self.loss.returns_in = Some(TICKS_BETWEEN);
                self.reconnect();
            }
            Some(ticks) => *ticks -= 1,
            None => {}
        }
    }

    pub(super) fn recover_seen(&self) -> ObservedRecovery {
        let mut observed = ObservedRecovery::default();
        for ordinal in self.objects.pods.keys().filter(|ordinal| self.runs_member(**ordinal)) {
            let (cluster, _) = self.disk(*ordinal).unwrap();
            let raft = &self.rafts[&cluster];
            let volume = &self.objects.volumes[ordinal].uid;
            let last = self.loss.logs.get(volume).copied().unwrap_or((1, 0));
            let report = LogReport {
                last,
                revision: revision(last),
                voters: self.loss.voters.get(volume).cloned().unwrap_or_default(),
                has_leader: raft.leader.is_some(),
                leader_heard_at: None,
                copy_of: None,
                is_rolled_back: false,
            };
            observed.reports.insert(*ordinal, report);
        }
        let is_asked = |at: &&Ordinal| self.spec.backup.is_some() && self.runs(**at);
        for ordinal in self.objects.pods.keys().filter(is_asked) {
            let end = match self.loss.failed_restores.contains(&self.objects.volumes[ordinal].uid) {
                true => BackupEnd::Unrestorable("damaged".to_owned()),
                false => BackupEnd::Stored(self.loss.backup, Default::default()),
            };
            observed.backups.insert(*ordinal, end);
        }
        let status = self.objects.cluster.as_ref().map(|cluster| &cluster.status);
        let restoring = status.and_then(|status| status.recovery.clone()?.empty_volume);
        let members = status.iter().flat_map(|status| &status.members);
        let names = members.filter_map(|member| member.data_node.clone());
        for name in names.chain(restoring.map(|volume| volume.node)) {
            let volume = Uid(name.trim_start_matches("node-").to_owned());
            let state = self.loss.nodes.get(&volume).copied().unwrap_or(NodeState::Ready);
            observed.nodes.insert(name, state);
        }
        observed
    }

    // === Steps ===

    /// Executes a step of a recovery, with the refusals of the operator and the server.
    pub(super) fn recover(&mut self, step: &RecoverStep) -> bool {
        match step {
            RecoverStep::Retire(survivor) => {
                let Some((volume, last)) = self.log_of(*survivor) else { return false };
                let status = &self.objects.cluster.as_ref().unwrap().status;
                if let Some(chosen) = &status.recovery
                    && !chosen.started
                {
                    let chosen = MemberId::parse(&chosen.member_id).unwrap();
                    let chosen = self.volume_of(survivor.cluster_id, chosen).unwrap();
                    assert!(
                        last <= self.loss.logs[chosen],
                        "{survivor:?} has more than the chosen one"
                    );
                }
                self.disks.remove(&volume);
            }
            RecoverStep::Begin { survivor, approval, last: observed, gone, backup } => {
                let Some((volume, last)) = self.log_of(*survivor) else { return false };
                if *observed != last || !self.may_begin(approval, gone) {
                    return false;
                }
                if backup.is_some() && self.loss.is_backup_damaged {
                    self.loss.failed_restores.insert(volume);
                    return true;
                }
                let kept = backup.unwrap_or(revision(last));
                let is_newest = self.loss.backup <= kept || self.loss.is_backup_damaged;
                assert!(is_newest, "writes are lost that the backups have");
                self.begin(*survivor, survivor.cluster_id.recovered(approval), volume);
            }
            RecoverStep::Restore { ordinal, claim, cluster_id, approval, gone, .. } => {
                let is_empty = self.runs(*ordinal) && self.disk(*ordinal).is_none();
                if !is_empty
                    || self.objects.volumes[ordinal].uid != *claim
                    || !self.may_begin(approval, gone)
                {
                    return false;
                }
                let founder = Survivor {
                    ordinal: *ordinal,
                    cluster_id: *cluster_id,
                    member_id: MemberId(0xf000),
                };
                self.begin(founder, cluster_id.recovered(approval), claim.clone());
            }
        }
        true
    }

    /// Returns the volume and the last entry of a survivor, if it runs and has no leader.
    fn log_of(&self, survivor: Survivor) -> Option<(Uid, (u64, u64))> {
        let Survivor { ordinal, cluster_id, member_id } = survivor;
        let is_it = self.disk(ordinal) == Some((cluster_id, member_id)) && self.runs(ordinal);
        (is_it && self.rafts[&cluster_id].leader.is_none()).then(|| {
            let volume = &self.objects.volumes[&ordinal].uid;
            (volume.clone(), self.loss.logs[volume])
        })
    }

    fn may_begin(&self, approval: &str, gone: &[Ordinal]) -> bool {
        assert!(self.loss.approved.contains(approval), "nobody approved {approval}");
        let recovery = self.objects.cluster.as_ref().unwrap().status.recovery.as_ref();
        recovery.is_some_and(|recovery| recovery.id == approval && recovery.started)
            && gone.iter().all(|ordinal| self.is_lost(*ordinal))
    }

    fn is_lost(&self, ordinal: Ordinal) -> bool {
        let is_lost = self
            .objects
            .volumes
            .get(&ordinal)
            .is_none_or(|volume| volume.is_deleting || volume.location == Location::Gone);
        is_lost || (self.runs(ordinal) && self.disk(ordinal).is_none())
    }

    fn begin(
        &mut self,
        Survivor { ordinal, cluster_id, member_id }: Survivor,
        new: ClusterId,
        volume: Uid,
    ) {
        let old = self.rafts.get_mut(&cluster_id).unwrap();
        assert!(!old.log.is_lost, "a second survivor begins a cluster");
        old.log.is_lost = true;
        // The old cluster still counts the survivor as a voter, and never hears from it again.
        old.members.entry(member_id).and_modify(|member| member.ordinal = None);
        let log = Log { index: old.log.index, is_lost: false };
        let (term, follow) = (old.term, old.follow);
        let users = std::mem::take(&mut old.users);
        let members = [(member_id, serving(ordinal, false, true))].into();
        self.rafts.insert(new, Raft { members, leader: None, term, users, follow, log });
        self.disks.insert(volume, (new, member_id));
    }

    /// The user turns backups on.
    fn back_up(&mut self) {
        self.spec.backup = Some(serde_yaml::from_str("url: 'pvc://nfs'").unwrap());
        self.tick();
    }

    // === Faults ===

    /// Destroys a node with its volume.
    fn destroy(&mut self, ordinal: u32) {
        let volume = self.objects.volumes.get_mut(&Ordinal(ordinal)).unwrap();
        volume.location = Location::Gone;
        self.loss.nodes.insert(volume.uid.clone(), NodeState::Absent);
    }

    /// Cuts a node off.
    fn cut_off(&mut self, ordinal: u32) {
        let volume = &self.objects.volumes[&Ordinal(ordinal)].uid;
        self.loss.nodes.insert(volume.clone(), NodeState::Silent);
    }

    /// The first node returns that is cut off. Its process ends if its pod or its claim is gone.
    fn reconnect(&mut self) {
        let mut silent = self.loss.nodes.iter().filter(|(_, state)| **state == NodeState::Silent);
        let Some(node) = silent.next().map(|(node, _)| node.clone()) else { return };
        self.loss.nodes.remove(&node);
        if self.objects.volumes.values().all(|volume| volume.uid != node) {
            self.disks.remove(&node);
        }
    }

    /// The user deletes pod and claim of a node that is cut off.
    fn delete_by_force(&mut self, ordinal: u32) {
        self.objects.pods.remove(&Ordinal(ordinal));
        self.objects.volumes.remove(&Ordinal(ordinal));
    }
}
