//! Model of everything that the operator acts on: objects, the controllers of Kubernetes, and
//! members.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use planner::crd::{FollowState, RaftClusterSpec, Retention};
use planner::observed::{
    Child, ClusterId, Domain, Health, LeaderReport, Location, MemberId, Membership, Observed,
    ObservedBudget, ObservedChild, ObservedCluster, ObservedMember, ObservedPod,
    ObservedStatefulSet, ObservedToken, ObservedVolume, Ordinal, PodState, Uid,
};
use planner::step::Step;

use super::auth::Users;
use super::follow::CertificateSource;
use super::recover::{Log, Loss};
use super::storage::{Driver, mount};

/// Duration of a tick.
const TICK: SignedDuration = SignedDuration::from_secs(10);

/// The objects in the API server, of which a cache may show an older state.
#[derive(Clone, Default)]
pub(super) struct Objects {
    pub(super) cluster: Option<ObservedCluster>,
    pub(super) set: Option<ObservedStatefulSet>,
    pub(super) pods: BTreeMap<Ordinal, ObservedPod>,
    pub(super) volumes: BTreeMap<Ordinal, ObservedVolume>,
    pub(super) children: BTreeMap<Child, ObservedChild>,
    pub(super) budget: Option<ObservedBudget>,
    /// The Secret with the operator's token.
    pub(super) token: Option<ObservedToken>,
}

/// The true state of a cluster of members.
pub(super) struct Raft {
    pub(super) members: BTreeMap<MemberId, ObservedMember>,
    pub(super) leader: Option<MemberId>,
    pub(super) term: u64,
    pub(super) users: Users,
    pub(super) follow: FollowState,
    pub(super) log: Log,
}

/// The whole model.
pub(super) struct World {
    pub(super) now: Timestamp,
    pub(super) spec: RaftClusterSpec,
    pub(super) objects: Objects,
    /// Data on each volume, by the UID of its claim.
    pub(super) disks: BTreeMap<Uid, (ClusterId, MemberId)>,
    pub(super) rafts: BTreeMap<ClusterId, Raft>,
    /// Volumes that the user destroyed.
    pub(super) sacrificed: BTreeSet<Uid>,
    /// Digests of pod templates that cannot run.
    pub(super) bad: BTreeSet<String>,
    pub(super) digest: String,
    /// Digest of the pods in the operator's last plan.
    pub(super) planned_pods: String,
    /// Whether members know the operator's certificate. It gives the operator no rights.
    pub(super) has_certificate: bool,
    /// Whether a user turns authentication on when the next learner starts.
    pub(super) surprises_learner: bool,
    /// Password for the user `root` in a Secret.
    pub(super) password: Option<String>,
    /// The cluster that this one may follow.
    pub(super) source: CertificateSource,
    pub(super) driver: Driver,
    /// What was lost, and what the user approves.
    pub(super) loss: Loss,
    pub(super) writes: usize,
    pub(super) next: u64,
}

impl World {
    pub(super) fn new(replicas: u32) -> World {
        let mut spec = RaftClusterSpec { replicas, ..RaftClusterSpec::default() };
        spec.repair.replace_after_seconds = 60;
        let mut world = World {
            now: Timestamp::UNIX_EPOCH,
            spec,
            objects: Objects::default(),
            disks: BTreeMap::new(),
            rafts: BTreeMap::new(),
            sacrificed: BTreeSet::new(),
            bad: BTreeSet::new(),
            digest: "v1".to_owned(),
            planned_pods: String::new(),
            has_certificate: false,
            surprises_learner: false,
            password: None,
            source: CertificateSource::default(),
            driver: Driver::default(),
            loss: Loss::default(),
            writes: 0,
            next: 1,
        };
        world.create();
        world
    }

    /// The user applies the `RaftCluster`.
    pub(super) fn create(&mut self) {
        let uid = self.uid();
        self.objects.cluster = Some(ObservedCluster {
            name: "demo".to_owned(),
            namespace: "default".to_owned(),
            uid,
            generation: 1,
            is_deleting: false,
            status: planner::crd::RaftClusterStatus::default(),
        });
    }

    pub(super) fn uid(&mut self) -> Uid {
        self.next += 1;
        Uid(format!("u{}", self.next))
    }

    pub(super) fn quorum_of(raft: &Raft) -> usize {
        raft.members.values().filter(|member| !member.is_learner).count() / 2 + 1
    }

    pub(super) fn up_voters(&self, raft: &Raft) -> BTreeSet<MemberId> {
        let voters = raft.members.iter().filter(|(_, member)| !member.is_learner);
        voters.filter(|(id, member)| self.is_up(**id, member)).map(|(id, _)| *id).collect()
    }

    /// Returns whether a member's process runs on its own data.
    fn is_up(&self, id: MemberId, member: &ObservedMember) -> bool {
        let Some(ordinal) = member.ordinal else { return false };
        self.runs(ordinal) && self.disk(ordinal).is_some_and(|(_, held)| held == id)
    }

    pub(super) fn runs(&self, ordinal: Ordinal) -> bool {
        let has_volume =
            self.objects.volumes.get(&ordinal).is_some_and(|v| v.location == Location::Present);
        let pod = self.objects.pods.get(&ordinal);
        let is_reached = self.is_reached(ordinal);
        is_reached
            && has_volume
            && pod.is_some_and(|pod| !pod.is_deleting && !self.is_bad(&pod.revision))
    }

    /// Returns whether a process with the data of a member runs at an ordinal.
    pub(super) fn runs_member(&self, ordinal: Ordinal) -> bool {
        self.runs(ordinal) && self.disk(ordinal).is_some()
    }

    /// Returns whether a voter runs at an ordinal.
    pub(super) fn votes(&self, ordinal: Ordinal) -> bool {
        let held = self.disk(ordinal).filter(|_| self.runs(ordinal));
        let member = held.and_then(|(cluster, id)| self.rafts[&cluster].members.get(&id));
        member.is_some_and(|member| !member.is_learner)
    }

    pub(super) fn disk(&self, ordinal: Ordinal) -> Option<(ClusterId, MemberId)> {
        self.disks.get(&self.objects.volumes.get(&ordinal)?.uid).copied()
    }

    pub(super) fn leader_report(&self) -> Option<LeaderReport> {
        let (id, raft) = self.rafts.iter().find(|(_, raft)| raft.leader.is_some())?;
        let members = raft.members.iter().map(|(id, member)| {
            let mut member = member.clone();
            if !self.is_up(*id, &member) || !member.has_started {
                member.health = Health::Silent;
            }
            (*id, member)
        });
        Some(LeaderReport {
            cluster_id: *id,
            leader: raft.leader?,
            term: raft.term,
            members: members.collect(),
            alarm: None,
        })
    }

    /// Returns the observed state: objects from the operator's cache, and the current state of the
    /// members.
    pub(super) fn observe(&self, cache: &Objects) -> Option<Observed> {
        let mut pods = cache.pods.clone();
        for (ordinal, pod) in &mut pods {
            pod.membership = match (self.runs(*ordinal), self.disk(*ordinal)) {
                (false, _) => Membership::Silent,
                (true, None) => Membership::Awaiting("waits".to_owned()),
                (true, Some((cluster_id, member_id))) => {
                    Membership::Member { cluster_id, member_id }
                }
            };
        }
        let cluster = cache.cluster.clone()?;
        Some(Observed {
            now: self.now,
            wanted_pods: self.wanted_pods(&cluster),
            follow: self.follow_seen(&cluster),
            adoption: None,
            backup: None,
            rehearsal: Default::default(),
            revert: Default::default(),
            cluster,
            wanted: [(Child::PeerService, "p".to_owned())].into(),
            wanted_claims: self.wanted_claims(),
            children: cache.children.clone(),
            budget: cache.budget.clone(),
            stateful_set: cache.set.clone(),
            pods,
            volumes: cache.volumes.clone(),
            certificates: BTreeMap::new(),
            issued: BTreeMap::new(),
            issuer_error: None,
            clients: BTreeMap::new(),
            platform: Default::default(),
            auth: self.auth_seen(cache),
            problems: BTreeMap::new(),
            failures: Vec::new(),
            is_plain: None,
            recover: self.recover_seen(),
            leader_report: self.heard_report(),
        })
    }

    // === Time ===

    /// Advances controllers, members and clock by one tick.
    pub(super) fn tick(&mut self) {
        self.now = self.now.checked_add(TICK).unwrap();
        self.collect_garbage();
        self.run_set();
        self.drop_volumes();
        self.run_driver();
        self.run_members();
        self.surprise_learner();
        self.follow_source();
        self.write_logs();
        self.approve();
    }

    fn collect_garbage(&mut self) {
        if self.objects.cluster.as_ref().is_some_and(|cluster| !cluster.is_deleting) {
            return;
        }
        self.objects.cluster = None;
        self.objects.set = None;
        self.objects.children.clear();
        self.objects.budget = None;
        self.objects.token = None;
        self.objects.pods.clear();
        for volume in self.objects.volumes.values_mut().filter(|volume| volume.mark.is_owned) {
            volume.is_deleting = true;
            self.sacrificed.insert(volume.uid.clone());
        }
    }

    fn run_set(&mut self) {
        self.objects.pods.retain(|_, pod| !pod.is_deleting);
        let Some(set) = &mut self.objects.set else { return };
        // The revision depends on the pod template alone.
        set.revision = set.digest.split('/').next().map(str::to_owned);
        let set = set.clone();
        self.objects.pods.retain(|ordinal, _| ordinal.0 < set.replicas);
        for ordinal in (0..set.replicas).map(Ordinal) {
            if self.objects.pods.contains_key(&ordinal)
                || self.objects.volumes.get(&ordinal).is_some_and(|volume| volume.is_deleting)
            {
                continue;
            }
            if !self.objects.volumes.contains_key(&ordinal) {
                let volume = self.new_volume(set.claims.as_ref().unwrap());
                self.objects.volumes.insert(ordinal, volume);
            }
            mount(self.objects.volumes.get_mut(&ordinal).unwrap());
            let pod = ObservedPod {
                is_being_filled: false,
                has_started: true,
                data: None,
                storage: Default::default(),
                created: None,
                uid: self.uid(),
                is_deleting: false,
                revision: set.revision.clone().unwrap(),
                state: PodState::Running,
                problem: None,
                tls_error: None,
                is_node_silent: false,
                domain: Domain::Unknown,
                ready_since: None,
                node: Some(self.node_of(ordinal)),
                is_restoring: false,
                membership: Membership::Silent,
            };
            self.objects.pods.insert(ordinal, pod);
        }
    }

    fn drop_volumes(&mut self) {
        let pods = &self.objects.pods;
        let gone = |(ordinal, volume): &(&Ordinal, &ObservedVolume)| {
            volume.is_deleting && !pods.contains_key(ordinal)
        };
        let gone: Vec<Ordinal> =
            self.objects.volumes.iter().filter(gone).map(|(ordinal, _)| *ordinal).collect();
        for ordinal in gone {
            let volume = self.objects.volumes.remove(&ordinal).unwrap();
            if self.loss.is_silent(&volume.uid) {
                // The process does not learn that its pod and its claim are gone.
                continue;
            }
            if let Some((cluster, member)) = self.disks.remove(&volume.uid)
                && !self.sacrificed.contains(&volume.uid)
            {
                let members = &self.rafts[&cluster].members;
                let is_lost = self.rafts[&cluster].log.is_lost;
                let votes =
                    !is_lost && members.get(&member).is_some_and(|member| !member.is_learner);
                assert!(!votes, "the volume of {ordinal} is wiped while {member} votes");
            }
        }
    }

    fn run_members(&mut self) {
        let ordinals: Vec<Ordinal> = self.objects.pods.keys().copied().collect();
        for ordinal in ordinals {
            let runs = self.runs(ordinal);
            if runs && self.disk(ordinal).is_none() {
                self.admit(ordinal);
            }
            let ready = self.votes(ordinal);
            let is_bad = self.is_bad(&self.objects.pods[&ordinal].revision);
            let now = self.now;
            let pod = self.objects.pods.get_mut(&ordinal).unwrap();
            pod.ready_since = ready.then(|| pod.ready_since.unwrap_or(now));
            pod.state = match is_bad {
                true => PodState::Waiting("ImagePullBackOff".to_owned()),
                false => PodState::Running,
            };
        }
        let ids: Vec<ClusterId> = self.rafts.keys().copied().collect();
        for id in ids {
            let up = self.up_voters(&self.rafts[&id]);
            let raft = self.rafts.get_mut(&id).unwrap();
            if up.len() < World::quorum_of(raft) {
                raft.leader = None;
            } else if raft.leader.is_none_or(|leader| !up.contains(&leader)) {
                raft.leader = up.first().copied();
                raft.term += 1;
            }
        }
    }

    /// A process with an empty volume takes over a member ID that no process has used, if there is
    /// one for its ordinal.
    fn admit(&mut self, ordinal: Ordinal) {
        let uid = self.objects.volumes[&ordinal].uid.clone();
        for (cluster, raft) in &mut self.rafts {
            if raft.leader.is_none() {
                continue;
            }
            let free = raft
                .members
                .iter_mut()
                .find(|(_, member)| member.ordinal == Some(ordinal) && !member.has_started);
            if let Some((id, member)) = free {
                member.has_started = true;
                self.disks.insert(uid, (*cluster, *id));
                return;
            }
        }
    }

    // === Steps ===

    /// Executes a step, and asserts that it destroys nothing. Returns whether it was executed.
    pub(super) fn apply(&mut self, step: &Step) -> bool {
        self.writes += 1;
        match step {
            Step::ApplyChild(child) => {
                let uid = self.uid();
                let observed = ObservedChild { uid, digest: "p".to_owned() };
                self.objects.children.insert(*child, observed);
            }
            Step::DeleteChild(child, _) => drop(self.objects.children.remove(child)),
            Step::ApplyBudget { available_min } => {
                let uid = self.uid();
                self.objects.budget =
                    Some(ObservedBudget { uid, available_min: Some(*available_min) });
            }
            Step::DeleteBudget(_) => self.objects.budget = None,
            Step::Certificate(_) | Step::Client(_) | Step::UpdateMetadata | Step::EndJob { .. } => {
            }
            Step::Retention(step) => self.retain(step),
            Step::Auth(step) => return self.change_auth(*step),
            Step::Follow(step) => return self.end_following(*step),
            Step::Recover(step) => return self.recover(step),
            Step::Adoption(_) => unreachable!("adoptions have a model of their own"),
            Step::Storage(step) => return self.change_storage(step),
            Step::ApplyStatefulSet { replicas } => return self.apply_set(*replicas),
            Step::DeleteStatefulSet(_) => {
                assert!(self.rafts.is_empty(), "the pods of a cluster are deleted");
                self.objects.set = None;
            }
            Step::MarkVolume { ordinal, uid, mark } => {
                if mark.is_founder && !self.may_found(*ordinal) {
                    return false;
                }
                let volume = self.objects.volumes.get_mut(ordinal);
                let Some(volume) = volume.filter(|volume| volume.uid == *uid) else { return false };
                volume.is_labelled = true;
                volume.mark = mark.clone();
            }
            Step::Form { ordinal, pod, token, .. } => return self.form(*ordinal, pod, token),
            Step::RecordTemplate => unreachable!("only the operator's model has templates"),
            Step::DeletePod(ordinal, uid) | Step::EvictPod(ordinal, uid) => {
                return self.delete_pod(*ordinal, uid);
            }
            Step::DeleteVolume(ordinal, uid) => {
                let volume = self.objects.volumes.get_mut(ordinal);
                let Some(volume) = volume.filter(|volume| volume.uid == *uid) else { return false };
                volume.is_deleting = true;
                let held = self.disk(*ordinal);
                let votes = held.is_some_and(|(cluster, id)| {
                    let member = self.rafts[&cluster].members.get(&id);
                    let is_lost = self.rafts[&cluster].log.is_lost;
                    !is_lost && member.is_some_and(|member| !member.is_learner)
                });
                assert!(!votes, "the volume of {ordinal} is deleted while its member votes");
            }
            Step::AddLearner(_)
            | Step::Promote(..)
            | Step::RemoveMember(..)
            | Step::TransferLeadership { .. } => return self.change_members(step),
        }
        true
    }

    fn apply_set(&mut self, replicas: u32) -> bool {
        let claims = Some(self.wanted_claims());
        if self.objects.set.as_ref().is_some_and(|set| set.claims != claims) {
            return false;
        }
        for raft in self.rafts.values() {
            let cut = raft.members.values().any(|member| {
                !member.is_learner && member.ordinal.is_some_and(|at| replicas <= at.0)
            });
            assert!(
                replicas == 0 || raft.leader.is_none() || !cut,
                "the pod of a voter is scaled away"
            );
        }
        let uid = self.uid();
        let digest = self.planned_pods.clone();
        let before = self.objects.set.take();
        let revision =
            before.as_ref().filter(|set| set.digest == digest).and_then(|set| set.revision.clone());
        let uid = before.map_or(uid, |set| set.uid);
        let follows_size = true;
        self.objects.set =
            Some(ObservedStatefulSet { uid, digest, replicas, revision, claims, follows_size });
        true
    }

    fn form(&mut self, ordinal: Ordinal, pod: &Uid, token: &str) -> bool {
        let same = self.objects.pods.get(&ordinal).is_some_and(|observed| observed.uid == *pod);
        if !same || !self.runs(ordinal) || self.disk(ordinal).is_some() || !self.may_found(ordinal)
        {
            return false;
        }
        let id = ClusterId(token.bytes().map(u64::from).fold(7, |a, b| a * 31 % 999_983 + b));
        assert!(self.rafts.is_empty(), "a second cluster is founded");
        let member = MemberId(0xa0 + self.rafts.len() as u64);
        let uid = self.objects.volumes[&ordinal].uid.clone();
        self.disks.insert(uid, (id, member));
        let observed = serving(ordinal, false, true);
        let members = [(member, observed)].into();
        let raft = Raft {
            members,
            leader: Some(member),
            term: 1,
            users: Users::default(),
            follow: FollowState::NotFollowing,
            log: Log::default(),
        };
        self.rafts.insert(id, raft);
        true
    }

    /// Repeats the checks before a bootstrap: no volume belongs to a cluster, and no other member
    /// was chosen.
    fn may_found(&self, ordinal: Ordinal) -> bool {
        let cluster = self.objects.cluster.as_ref();
        let is_free = |(at, volume): (&Ordinal, &ObservedVolume)| {
            volume.mark.cluster_id.is_none() && (*at == ordinal || !volume.mark.is_founder)
        };
        cluster.is_some_and(|cluster| cluster.status.cluster_id.is_none())
            && self.objects.volumes.iter().all(is_free)
    }

    fn delete_pod(&mut self, ordinal: Ordinal, uid: &Uid) -> bool {
        if self.objects.pods.get(&ordinal).is_none_or(|pod| pod.uid != *uid) {
            return false;
        }
        for raft in self.rafts.values().filter(|raft| raft.leader.is_some()) {
            let mut up = self.up_voters(raft);
            let victims: Vec<MemberId> =
                up.iter().copied().filter(|id| raft.members[id].ordinal == Some(ordinal)).collect();
            let voters = raft.members.values().filter(|member| !member.is_learner).count();
            for victim in victims {
                up.remove(&victim);
                let enough = voters == 1 || World::quorum_of(raft) <= up.len();
                assert!(enough, "no quorum is left by deleting pod {ordinal}");
                let others_up = raft.leader != Some(victim)
                    || voters == 1
                    || self.distrusting().contains(&ordinal);
                assert!(others_up, "the leader's pod {ordinal} is deleted before it is moved");
            }
        }
        self.assert_canary_served(ordinal);
        self.objects.pods.get_mut(&ordinal).unwrap().is_deleting = true;
        true
    }

    /// Returns whether volumes are deleted with the `RaftCluster`.
    pub(super) fn delete_volumes_too(&mut self) {
        self.spec.storage.retention.when_deleted = Retention::Delete;
    }
}

pub(super) fn serving(ordinal: Ordinal, is_learner: bool, has_started: bool) -> ObservedMember {
    let health = Health::Serving { lag_entries: 0, version: operator_version() };
    ObservedMember { ordinal: Some(ordinal), has_started, is_learner, health }
}

fn operator_version() -> String {
    RaftClusterSpec::default().version
}
