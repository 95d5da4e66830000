//! Answers the planner's questions about the observed state.

use std::collections::BTreeMap;

use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::Observed;
use super::backup::BackupReport;
use super::child::WorkingTemplate;
use super::id::{MemberId, Ordinal};
use super::identity::{Identity, identity, is_former, is_preceded};
use super::member::{LeaderReport, ObservedMember};
use super::pod::{Membership, ObservedPod, StorageFault};
use super::volume::{Location, ObservedVolume, Record, Resize};
use crate::crd::{HeldChange, MemberStatus, RaftClusterSpec, RaftClusterStatus, Remedy};

/// Seconds that a node may take to grow a file system that is in use.
const NODE_PATIENCE_SECONDS: u32 = 120;

/// Seconds that an ordinary restart of a pod may take.
const RESTART_SECONDS: u32 = 45;

/// The observed state together with the specification.
pub(crate) struct View<'a> {
    pub(crate) spec: &'a RaftClusterSpec,
    pub(crate) observed: &'a Observed,
    pub(crate) identity: Identity,
    /// Whether Kubernetes still deletes an earlier `RaftCluster` of the same name. Its members and
    /// volumes do not count.
    pub(crate) is_preceded: bool,
    /// Why the pods get the last working template, if they do.
    pub(crate) hold: Option<Hold>,
    leader_report: Option<&'a LeaderReport>,
    members: BTreeMap<Ordinal, (MemberId, &'a ObservedMember)>,
}

/// A change of the pods that is held back.
#[derive(Clone, Debug)]
pub(crate) struct Hold {
    pub(crate) change: HeldChange,
    /// `None` if a refusal of the specification says what to do.
    pub(crate) remedy: Option<Remedy>,
}

/// Why a member's data will not return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    /// The data is gone already.
    Gone,
    /// The volume is being deleted, and disappears with the pod that still uses it.
    BeingDeleted,
    /// The data differs from that of the others, and the member has stopped serving it.
    Diverged,
    /// The member says that it cannot start with its files.
    Damaged,
    /// The user has asked to replace the member.
    Requested,
}

/// Returns the size of a quorum of `voters`.
pub(crate) fn quorum(voters: usize) -> usize {
    voters / 2 + 1
}

impl<'a> View<'a> {
    pub(crate) fn new(spec: &'a RaftClusterSpec, observed: &'a Observed) -> View<'a> {
        let is_preceded = is_preceded(observed);
        let leader_report = observed.leader_report.as_ref().filter(|report| {
            !is_preceded && !is_former(&observed.cluster.status, report.cluster_id)
        });
        let reported = leader_report.iter().flat_map(|leader_report| &leader_report.members);
        let mut members = BTreeMap::new();
        for (id, member) in reported {
            if let Some(ordinal) = member.ordinal {
                // If two members have the same ordinal, the voter counts.
                let is_better = |taken: &(MemberId, &ObservedMember)| taken.1.is_learner;
                if members.get(&ordinal).is_none_or(is_better) {
                    members.insert(ordinal, (*id, member));
                }
            }
        }
        let identity = if is_preceded { Identity::NotFormed } else { identity(observed) };
        View { spec, observed, identity, is_preceded, hold: None, leader_report, members }
    }

    pub(crate) fn leader_report(&self) -> Option<&'a LeaderReport> {
        self.leader_report
    }

    /// Returns the member at each ordinal.
    pub(crate) fn members(
        &self,
    ) -> impl DoubleEndedIterator<Item = (Ordinal, MemberId, &'a ObservedMember)> {
        self.members.iter().map(|(ordinal, (id, member))| (*ordinal, *id, *member))
    }

    /// Returns the member at one ordinal.
    pub(crate) fn member(&self, ordinal: Ordinal) -> Option<(MemberId, &'a ObservedMember)> {
        self.members.get(&ordinal).copied()
    }

    pub(crate) fn pod(&self, ordinal: Ordinal) -> Option<&'a ObservedPod> {
        self.observed.pods.get(&ordinal)
    }

    pub(crate) fn volume(&self, ordinal: Ordinal) -> Option<&'a ObservedVolume> {
        self.observed.volumes.get(&ordinal)
    }

    pub(crate) fn pod_name(&self, ordinal: Ordinal) -> String {
        ordinal.pod_name(&self.observed.cluster.name)
    }

    /// Returns the ordinals that the specification asks for.
    pub(crate) fn wanted(&self) -> impl DoubleEndedIterator<Item = Ordinal> + use<> {
        (0..self.spec.replicas).map(Ordinal)
    }

    /// Returns the ordinals of the pods that the specification does not ask for.
    pub(crate) fn surplus(&self) -> impl Iterator<Item = Ordinal> {
        self.observed.pods.range(Ordinal(self.spec.replicas)..).map(|(ordinal, _)| *ordinal)
    }

    /// Returns all voters, including those without an ordinal in this cluster.
    pub(crate) fn voters(&self) -> impl Iterator<Item = (MemberId, &'a ObservedMember)> {
        let members =
            self.leader_report.into_iter().flat_map(|leader_report| &leader_report.members);
        members.filter(|(_, member)| !member.is_learner).map(|(id, member)| (*id, member))
    }

    pub(crate) fn learners(&self) -> impl Iterator<Item = (MemberId, &'a ObservedMember)> {
        let members =
            self.leader_report.into_iter().flat_map(|leader_report| &leader_report.members);
        members.filter(|(_, member)| member.is_learner).map(|(id, member)| (*id, member))
    }

    /// Returns the previous status of a pod.
    pub(crate) fn before(&self, ordinal: Ordinal) -> Option<&'a MemberStatus> {
        self.observed.cluster.status.members.iter().find(|member| member.ordinal == ordinal.0)
    }

    /// Returns when a member stopped answering. `None` if that is not known yet.
    pub(crate) fn silent_since(&self, ordinal: Ordinal, id: MemberId) -> Option<Timestamp> {
        let before = self.before(ordinal)?;
        let is_same = before.member_id.as_deref() == Some(id.to_string().as_str());
        if is_same { before.last_seen.as_ref().map(|time| time.0) } else { None }
    }

    /// Returns whether no process has run at an ordinal for longer than a restart takes.
    pub(crate) fn is_absent(&self, ordinal: Ordinal) -> bool {
        let runs = |pod: &ObservedPod| pod.state.is_running() && !pod.is_node_silent;
        let has_lasted = |before: &MemberStatus| match &before.last_seen {
            Some(seen) => self.has_passed(seen.0, RESTART_SECONDS),
            None => before.member_id.is_none(),
        };
        !self.pod(ordinal).is_some_and(runs) && self.before(ordinal).is_some_and(has_lasted)
    }

    /// Returns whether the pod at an ordinal can be added to the cluster: it waits on an empty
    /// volume that is not being deleted.
    pub(crate) fn can_join(&self, ordinal: Ordinal) -> bool {
        let pod = self.pod(ordinal);
        pod.is_some_and(|pod| pod.membership.is_awaiting() && !pod.is_deleting)
            && self.volume(ordinal).is_some_and(|volume| !volume.is_deleting)
            && !has_former_data(self, ordinal)
    }

    /// Returns the message while the operator waits for a pod, with Kubernetes' explanation if
    /// there is one.
    pub(crate) fn awaited(&self, ordinal: Ordinal) -> String {
        let name = self.pod_name(ordinal);
        match self.problem(ordinal) {
            Some(problem) => format!("waiting for pod {name}: {problem}"),
            None => format!("waiting for pod {name} to run"),
        }
    }

    /// Returns why a pod does not exist, does not run, cannot be reached or cannot store entries.
    pub(crate) fn problem(&self, ordinal: Ordinal) -> Option<&'a str> {
        let pod = self.pod(ordinal);
        let fault = pod.and_then(|pod| pod.storage.fault.as_ref()).map(|(_, why)| why);
        let problem = fault.or_else(|| pod.and_then(|pod| pod.tls_error.as_ref()));
        let problem = problem.or_else(|| self.observed.problems.get(&ordinal));
        problem.or_else(|| pod.and_then(|pod| pod.problem.as_ref())).map(String::as_str)
    }

    /// Returns why a pod is not a serving member, from Kubernetes or from the pod itself.
    pub(crate) fn why_not_serving(&self, ordinal: Ordinal) -> Option<&'a str> {
        self.problem(ordinal).or_else(|| match &self.pod(ordinal)?.membership {
            // The pod cannot reach the others, or they do not accept its certificate.
            Membership::Awaiting(why) => Some(why.as_str()),
            Membership::Silent | Membership::Member { .. } => None,
        })
    }

    /// Returns the snapshot file or other repository that the first pod restores before it starts.
    pub(crate) fn pending_source(&self) -> Option<&'a str> {
        let is_due = self.identity == Identity::NotFormed
            && self.observed.cluster.status.volumes.unchecked.is_empty();
        if is_due { self.spec.restore.as_ref()?.outside_source() } else { None }
    }

    /// Returns whether the volume at an ordinal is known to be empty, before the bootstrap.
    pub(crate) fn is_found_empty(&self, ordinal: Ordinal) -> bool {
        let known = &self.observed.cluster.status.volumes.empty;
        self.can_join(ordinal) || self.volume(ordinal).is_some_and(|it| known.contains(&it.uid.0))
    }

    /// Returns the ordinals whose volumes may hold a cluster, and have not answered.
    pub(crate) fn unchecked(&self) -> Vec<Ordinal> {
        if self.identity != Identity::NotFormed {
            return Vec::new();
        }
        // The container that restores a source checks the first volume itself.
        let has_source = self.spec.restore.as_ref().is_some_and(|it| it.outside_source().is_some());
        let used = self.observed.platform.used_volumes.range(Ordinal(has_source.into())..);
        used.copied().filter(|ordinal| !self.is_found_empty(*ordinal)).collect()
    }

    /// Returns what the process at an ordinal says about its data.
    pub(crate) fn data(&self, ordinal: Ordinal) -> Option<&'a super::DataReport> {
        self.pod(ordinal)?.data.as_ref()
    }

    /// Returns whether and how the data of the member at an ordinal is lost.
    pub(crate) fn loss(&self, ordinal: Ordinal) -> Option<Loss> {
        let (_, member) = self.member(ordinal)?;
        if self.volume(ordinal).is_some_and(|volume| volume.is_to_be_replaced) {
            return Some(Loss::Requested);
        }
        let is_empty = self.pod(ordinal).is_some_and(|pod| pod.membership.is_awaiting());
        let is_switched_off = self.observed.recover.out_of_service.contains(&ordinal);
        if (is_empty || is_switched_off) && member.has_started && !member.health.is_serving() {
            return Some(Loss::Gone);
        }
        let Some(volume) = self.volume(ordinal) else {
            return (!member.health.is_serving()).then_some(Loss::Gone);
        };
        match volume.location {
            Location::Gone | Location::Unbound if !member.health.is_serving() => Some(Loss::Gone),
            Location::Gone | Location::Unbound | Location::Present => {
                let is_quarantined = self.data(ordinal).is_some_and(|data| data.is_quarantined);
                let diverged = is_quarantined.then_some(Loss::Diverged);
                let is_damaged = self.fault(ordinal) == Some(StorageFault::Damaged);
                let damaged = is_damaged.then_some(Loss::Damaged);
                volume.is_deleting.then_some(Loss::BeingDeleted).or(diverged).or(damaged)
            }
        }
    }

    /// Returns the leader's report about backups.
    pub(crate) fn backup_report(&self) -> Option<&'a BackupReport> {
        self.leader_report.and(self.observed.backup.as_ref())
    }

    /// Returns the error of a step, if its last attempt failed.
    pub(crate) fn error_of(&self, step: &impl ToString) -> Option<&'a str> {
        Some(&self.observed.failures[self.failure_rank(step)?].error)
    }

    /// Returns a key that sorts steps: those that have not failed, and then the oldest failure.
    pub(crate) fn failure_rank(&self, step: &impl ToString) -> Option<usize> {
        self.observed.failures.iter().position(|failure| failure.step == step.to_string())
    }

    /// Chooses among steps that do not depend on each other.
    pub(crate) fn first_untried<S: ToString>(&self, steps: impl Iterator<Item = S>) -> Option<S> {
        steps.min_by_key(|step| self.failure_rank(step))
    }

    /// Returns the last working template, if the pods get it in place of the wanted one.
    pub(crate) fn fallback(&self) -> Option<&'a WorkingTemplate> {
        self.hold.as_ref().and(self.observed.platform.working.as_deref())
    }

    /// Returns whether the StatefulSet has the template that the pods are to get.
    pub(crate) fn is_applied(&self) -> bool {
        let digest = self.fallback().map_or(&self.observed.wanted_pods, |working| &working.pods);
        self.observed.stateful_set.as_ref().is_some_and(|set| set.digest == *digest)
    }

    /// Returns the revision of the pods that match the specification, if new pods get it.
    pub(crate) fn specified_revision(&self) -> Option<&'a str> {
        if self.hold.is_none() { self.revision() } else { None }
    }

    /// Returns whether `seconds` have passed since a moment.
    pub(crate) fn has_passed(&self, since: Timestamp, seconds: u32) -> bool {
        SignedDuration::from_secs(i64::from(seconds)) <= self.observed.now.duration_since(since)
    }

    /// Returns the revision of up-to-date pods. `None` while the StatefulSet is not as wanted, or
    /// not yet processed by Kubernetes.
    pub(crate) fn revision(&self) -> Option<&'a str> {
        let set = self.observed.stateful_set.as_ref().filter(|_| !self.is_template_due())?;
        if self.is_applied() { set.revision.as_deref() } else { None }
    }

    /// Returns whether the cluster gets the latest generation of the pod template now, because the
    /// user has asked for a change that replaces every pod anyway.
    pub(crate) fn is_template_due(&self) -> bool {
        let Observed { stateful_set: Some(set), pods, cluster, .. } = self.observed else {
            return false;
        };
        let is_applied = set.digest == self.observed.wanted_pods;
        let is_unused = |revision: &String| pods.values().all(|pod| pod.revision != *revision);
        let is_changed = match pods.is_empty() {
            true => !is_applied && set.replicas == 0,
            false => is_applied && set.revision.as_ref().is_some_and(is_unused),
        };
        is_changed
            && self.hold.is_none()
            && cluster.status.template_for(&self.spec.version) < RaftClusterStatus::TEMPLATE
    }

    /// Returns what the status and the cluster's volume claims have recorded.
    pub(crate) fn record(&self) -> Record {
        let volumes = self.observed.volumes.values();
        let own = volumes
            .filter(|it| it.mark.cluster_id.map(Identity::Known).as_ref() == Some(&self.identity));
        own.map(|it| &it.record).fold(Record::of(&self.observed.cluster.status), Record::merge)
    }

    /// Returns a command of kubectl for the cluster's namespace, as messages show it.
    pub(crate) fn kubectl(&self, arguments: &str) -> String {
        format!("`kubectl {arguments} -n {}`", self.observed.cluster.namespace)
    }

    /// Returns the outdated pods, which must be restarted.
    pub(crate) fn outdated(&self) -> impl DoubleEndedIterator<Item = (Ordinal, &'a ObservedPod)> {
        let revision = self.revision();
        let pods = self.observed.pods.iter().map(|(ordinal, pod)| (*ordinal, pod));
        pods.filter(move |(ordinal, _)| {
            revision.is_some_and(|wanted| self.is_outdated(*ordinal, wanted))
        })
    }

    /// Returns whether all pods are known to be as wanted.
    pub(crate) fn are_pods_current(&self) -> bool {
        self.specified_revision().is_some() && self.outdated().next().is_none()
    }

    /// Returns the number of voters while no leader answers: from the status, or else from the
    /// newest log, or else from the specification.
    pub(crate) fn last_voters_len(&self) -> usize {
        let known = self.observed.cluster.status.quorum.as_ref().map(|quorum| quorum.voters);
        match (known, self.newest_log()) {
            (None, Some(newest)) => newest.voters.len(),
            _ => usize::try_from(known.unwrap_or(self.spec.replicas)).unwrap_or(usize::MAX),
        }
    }

    /// Returns the report of the newest log that names voters.
    pub(crate) fn newest_log(&self) -> Option<&super::LogReport> {
        let logs = self.observed.recover.reports.values().filter(|it| !it.voters.is_empty());
        logs.max_by_key(|report| report.last)
    }

    /// Returns whether a pod must restart: it differs from the wanted revision, or its volume can
    /// only grow then.
    pub(crate) fn is_outdated(&self, ordinal: Ordinal, wanted: &str) -> bool {
        self.pod(ordinal).is_some_and(|pod| pod.revision != wanted) || awaits_restart(self, ordinal)
    }

    /// Returns the highest ordinal whose volume is recorded as holding a member's data.
    pub(crate) fn highest_marked(&self) -> Option<Ordinal> {
        let mut marked = self.observed.volumes.iter().rev();
        marked.find(|(_, volume)| volume.mark.member_id.is_some()).map(|(ordinal, _)| *ordinal)
    }

    /// Returns the highest ordinal whose volume may hold a member, although its claim names no
    /// cluster. Claims that were created again get their marks only once a leader has answered.
    fn highest_unmarked(&self) -> Option<Ordinal> {
        if self.observed.cluster.status.quorum.is_some() {
            return None;
        }
        let unmarked = self.observed.volumes.iter().rfind(|(ordinal, volume)| {
            volume.mark.cluster_id.is_none() && !volume.is_deleting && !self.is_foreign(**ordinal)
        });
        unmarked.map(|(ordinal, _)| *ordinal)
    }

    /// Returns whether the current operation has passed its deadline.
    pub(crate) fn is_overdue(&self) -> bool {
        let operation = self.observed.cluster.status.operation.as_ref();
        operation.is_some_and(|operation| operation.deadline.0 < self.observed.now)
    }

    /// Returns whether a claim may belong to another application. It has only had a pod to find out
    /// whether it holds a member, and is neither changed nor deleted.
    pub(crate) fn is_foreign(&self, ordinal: Ordinal) -> bool {
        (1..=ordinal.0).contains(&self.spec.replicas)
            && self
                .volume(ordinal)
                .is_some_and(|it| !it.is_labelled && it.mark.cluster_id.is_none())
            && self.pod(ordinal).is_none_or(|pod| pod.membership.cluster_id().is_none())
    }

    /// Returns the wanted number of pods.
    pub(crate) fn pods_wanted(&self) -> u32 {
        let asked = self.spec.replicas;
        // Each pod would restore the source, and begin a cluster of its own.
        if self.pending_source().is_some() {
            return asked.min(1);
        }
        if asked == 0 {
            return asked;
        }
        let up_to = |ordinal: Option<Ordinal>| ordinal.map_or(0, |ordinal| ordinal.0 + 1);
        if self.identity == Identity::NotFormed {
            // Only a pod can tell what a volume holds.
            return asked.max(up_to(self.unchecked().pop()));
        }
        if self.leader_report().is_some() {
            // A member keeps its pod until it has been removed from the cluster.
            return asked.max(up_to(self.members().next_back().map(|(ordinal, ..)| ordinal)));
        }
        // The member list is unknown: pods that may be members stay or return, and nothing else
        // changes.
        let mut listed = self.observed.recover.listed.keys().copied();
        let listed = listed.rfind(|at| self.volume(*at).is_some_and(|it| !it.is_deleting));
        let kept = up_to(self.highest_marked().max(listed));
        let known = self.observed.cluster.status.members.iter().filter(|it| it.member_id.is_some());
        let known = Vec::from_iter(known.map(|member| Ordinal(member.ordinal)));
        if known.iter().any(|at| self.pod(*at).is_none() && self.problem(*at).is_some())
            && self.observed.cluster.status.quorum.is_some()
        {
            // Pods that have not joined may have taken the place of a member in a quota.
            return kept.max(up_to(known.last().copied()));
        }
        match self.observed.stateful_set.as_ref().map(|set| set.replicas) {
            None | Some(0) => asked.max(kept).max(up_to(self.highest_unmarked())),
            Some(replicas) => replicas.max(kept),
        }
    }
}

/// Returns whether the volume at an ordinal holds data of a lost cluster.
pub(crate) fn has_former_data(view: &View<'_>, ordinal: Ordinal) -> bool {
    let marked = view.volume(ordinal).and_then(|volume| volume.mark.cluster_id);
    marked.is_some_and(|id| is_former(&view.observed.cluster.status, id))
}

/// Returns whether a pod must restart, because its node grows the file system only when it mounts
/// the volume.
fn awaits_restart(view: &View<'_>, ordinal: Ordinal) -> bool {
    let Some(volume) = view.volume(ordinal) else { return false };
    let Resize::AwaitsNode(since) = volume.storage.resize else { return false };
    // A later pod has mounted the volume since then.
    let is_older = |started: Timestamp| started < since;
    let pod = view.pod(ordinal).filter(|pod| pod.node.is_some());
    view.has_passed(since, NODE_PATIENCE_SECONDS)
        && pod.and_then(|pod| pod.created.or(pod.ready_since)).is_some_and(is_older)
}
