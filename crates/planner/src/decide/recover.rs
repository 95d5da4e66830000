//! Decides how a cluster continues whose majority is lost for good.
//!
//! ```text
//!  no leader for long ─► guard ─► status.proposal ─► spec.approve ─► status.recovery
//!                                                                          │
//!  old volumes are deleted, ◄── status.clusterID changes ◄─ survivor ◄─ other survivors retire
//!  and their pods join again                                begins alone
//! ```
//!
//! The survivor with the newest last entry continues: it has every committed entry that any of them
//! has. All others retire first.
//!
//! If the backups reach further than that survivor, it begins the new cluster with them. Without
//! any survivor, a pod with an empty volume does (`restore`). In all cases `guard` makes sure that
//! only one cluster takes writes.
//!
//! Copies of the volumes of another RaftCluster take no part in that one, and never have a leader.
//! They become a cluster of their own in the same way, without waiting and without the backups.

mod guard;
mod restore;

use std::cmp::Reverse;

use k8s_openapi::jiff::Timestamp;

use super::follow;
use crate::crd::{
    ObstacleReason, ObstacleStatus, ProposalStatus, RecoveryStatus, Remedy, RemedyAction,
};
use crate::observed::{
    BackupEnd, ClusterId, Identity, LogReport, MemberId, Membership, Ordinal, View,
    has_former_data, hash, is_recovery_due, may_be_following, quorum,
};
use crate::step::{Next, RecoverStep, Step, Survivor};
use guard::{Guard, gone_for, ordinal_of};

/// What the operator can do about a cluster without a leader.
pub(crate) enum Assessment {
    /// Nothing: the cluster is not lost, or facts are still being collected.
    None,
    /// Nothing, and the conditions need not mention a recovery: members must return.
    Futile(Obstacle),
    /// Something must be settled first.
    Uncertain(Obstacle),
    /// This recovery is possible, if the user approves it.
    Proposal(ProposalStatus, Box<RecoveryStatus>),
}

/// Why there is no recovery, and what the user can do.
pub(crate) struct Obstacle {
    pub(crate) status: ObstacleStatus,
    pub(crate) remedy: Option<Remedy>,
}

impl Obstacle {
    fn new(reason: ObstacleReason, remedy: Remedy) -> Obstacle {
        let Remedy { text, members, .. } = remedy.clone();
        Obstacle { status: ObstacleStatus { reason, text, members }, remedy: Some(remedy) }
    }

    fn without_remedy(reason: ObstacleReason, text: &str) -> Obstacle {
        let status = ObstacleStatus { reason, text: text.to_owned(), members: Vec::new() };
        Obstacle { status, remedy: None }
    }
}

/// Returns whether the pod of a voter is unknown, because no survivor has listed the members.
pub(super) fn has_unplaced_voter(view: &View<'_>) -> bool {
    let mut voters = view.newest_log().into_iter().flat_map(|log| &log.voters);
    view.observed.recover.listed.is_empty() && voters.any(|id| ordinal_of(view, *id).is_none())
}

/// A lost cluster, as the survivor that is to continue knows it.
struct LostCluster<'a> {
    chosen: Survivor,
    report: &'a LogReport,
    /// The other survivors that support a recovery, with their last entries.
    others: Vec<(Survivor, (u64, u64))>,
    guard: Guard,
    /// What the survivor reports about the backups.
    backup: Option<&'a BackupEnd>,
    /// The survivors that can vote.
    voting: Vec<MemberId>,
    /// The address of the original, if the survivors are copies.
    original: Option<&'a str>,
    /// Whether the data of the chosen survivor differed from that of its cluster.
    is_wrong: bool,
    /// Whether another survivor would be chosen now.
    has_better: bool,
}

impl<'a> LostCluster<'a> {
    /// Collects the facts. `chosen` is the survivor that was chosen before. `None` if it, or every
    /// survivor, is silent.
    fn of(view: &View<'a>, chosen: Option<MemberId>) -> Option<LostCluster<'a>> {
        let Identity::Known(cluster_id) = view.identity else { return None };
        let reports = view.observed.recover.reports.iter();
        let mut survivors: Vec<(Survivor, &LogReport)> = reports
            .filter_map(|(ordinal, report)| match view.pod(*ordinal)?.membership {
                Membership::Member { cluster_id: found, member_id } if found == cluster_id => {
                    Some((Survivor { ordinal: *ordinal, cluster_id, member_id }, report))
                }
                Membership::Member { .. } | Membership::Silent | Membership::Awaiting(_) => None,
            })
            .collect();
        let is_wrong =
            |it: &Survivor| view.data(it.ordinal).is_some_and(|it| it.verdict.is_wrong());
        survivors.sort_by_key(|(it, report)| {
            let is_learner = !report.voters.contains(&it.member_id);
            (is_wrong(it), Reverse(report.last), is_learner, it.ordinal)
        });
        // A member with wrong data never campaigns, and votes for no shorter log than its own.
        let candidate = survivors.first().filter(|(it, _)| !is_wrong(it)).map(|(_, it)| it.last);
        let voting = survivors.iter().filter(|(_, it)| it.can_vote() && Some(it.last) <= candidate);
        let voting = voting.map(|(survivor, _)| survivor.member_id).collect();
        let is_chosen = |(survivor, _): &(Survivor, &LogReport)| {
            chosen.is_none_or(|chosen| survivor.member_id == chosen)
        };
        let (chosen, report) = survivors.remove(survivors.iter().position(is_chosen)?);
        let ids = survivors.iter().map(|(other, _)| other.member_id).chain([chosen.member_id]);
        let guard = Guard::of(view, report.voters.clone(), &ids.collect::<Vec<MemberId>>());
        let original = report.copy_of.as_deref().filter(|_| view.observed.recover.is_copy());
        let backup =
            view.observed.recover.backups.get(&chosen.ordinal).filter(|_| original.is_none());
        let others = survivors.iter().map(|(other, report)| (*other, report.last)).collect();
        let rank = |it: &Survivor, report: &LogReport| (!is_wrong(it), report.last);
        let has_better = survivors.iter().any(|(it, its)| rank(&chosen, report) < rank(it, its));
        let is_wrong = is_wrong(&chosen);
        Some(LostCluster {
            chosen,
            report,
            others,
            guard,
            backup,
            voting,
            original,
            is_wrong,
            has_better,
        })
    }

    /// Returns whether the survivors are a majority, so that they only need to reach each other.
    fn is_majority(&self) -> bool {
        let voters = &self.report.voters;
        quorum(voters.len()) <= self.voting.iter().filter(|id| voters.contains(id)).count()
    }

    /// Returns whether another survivor has newer entries or sounder data than the chosen one.
    fn is_outdated(&self) -> bool {
        self.has_better
    }

    /// Says so if `spec.lost` names the chosen survivor. It restarts to begin the new cluster, and
    /// would count as gone in that moment.
    fn contradiction(&self, view: &View<'_>) -> Option<Obstacle> {
        let name = view.pod_name(self.chosen.ordinal);
        is_declared(view, self.chosen.ordinal).then(|| {
            let cause = format!(
                "spec.lost lists {name}, but that member is running and has the newest data"
            );
            let sentence = |remove: &str| format!("{cause}: {remove}, or stop it");
            let remedy =
                view.advise(RemedyAction::RemoveFromLost, &[self.chosen.ordinal], sentence);
            Obstacle::new(ObstacleReason::SurvivorDeclaredLost, remedy)
        })
    }

    /// Returns revision and time of the backups, if they are better than the survivor's data.
    fn newer_backup(&self) -> Option<(i64, Timestamp)> {
        let (revision, until) = self.backup?.stored().ok()?;
        (self.report.revision < revision || self.is_wrong).then_some((revision, until))
    }

    /// Returns the ID of the proposal.
    fn id(&self) -> String {
        let Survivor { cluster_id, member_id, .. } = self.chosen;
        let (last, others, gone) = (self.report.last, &self.others, &self.guard.gone);
        let backup = self.newer_backup().map(|(revision, _)| format!(" {revision}"));
        let backup = backup.unwrap_or_default();
        proposal_id(&format!("{cluster_id} {member_id} {last:?} {others:?} {gone:?}{backup}"))
    }

    fn text(&self, view: &View<'_>, id: &str) -> String {
        let (name, own) = (view.pod_name(self.chosen.ordinal), self.report.revision);
        let text = if let Some(original) = self.original {
            format!(
                "The volumes are copies: {name} has the data of the member at {original}, but is \
                 not part of that cluster. It can start a separate cluster with the same keys. \
                 The original is not changed."
            )
        } else if let Some((revision, until)) = self.newer_backup() {
            let text = restore::text(view, self.chosen.ordinal, revision, until);
            let doubt = if self.is_wrong { ", and differed from that of the majority" } else { "" };
            format!("{text} Its own data ends at revision {own}{doubt}.")
        } else {
            // The survivor may have lost contact long before the others failed.
            let seen = view.before(self.chosen.ordinal).and_then(|it| it.last_seen.as_ref());
            let last_led = self.report.leader_heard_at.or(seen.map(|time| time.0));
            let time = last_led.map_or("an unknown time".to_owned(), |time| format!("{time:.0}"));
            let backups = match self.backup.map(BackupEnd::stored) {
                Some(Ok((revision, _))) => format!(" The backups end at revision {revision}."),
                Some(Err(why)) => format!(" No backup is used, because {why}."),
                None => String::new(),
            };
            let doubt = match self.is_wrong {
                true => " Its data differed from that of the majority, but no other copy is left.",
                false => "",
            };
            format!(
                "{name} can continue alone as a new cluster, with its data up to revision {own}. \
                 It had a leader until {time}. Writes after that time are lost, and so are \
                 earlier writes that had not reached it.{backups}{doubt}"
            )
        };
        let others: Vec<Ordinal> = self.others.iter().map(|(other, _)| other.ordinal).collect();
        text + &self.guard.consequences(view, &others, id)
    }

    /// Says which members must return or be declared lost.
    fn uncertainty(&self, view: &View<'_>) -> Obstacle {
        let name = view.pod_name(self.chosen.ordinal);
        self.guard.uncertainty(view, &format!("{name} could continue alone"))
    }
}

/// Returns the ID of a proposal: a hash of its facts.
fn proposal_id(facts: &str) -> String {
    format!("recover-{:08x}", hash(&[facts.as_bytes()]) >> 32)
}

/// Returns the revision of the backups that an approved recovery uses.
fn backup_revision(recovery: &RecoveryStatus) -> Option<i64> {
    recovery.backup_revision.as_ref()?.parse().ok()
}

// === Decisions ===

/// Returns what can be done about a lost majority.
pub(crate) fn assess(view: &View<'_>) -> Assessment {
    let status = &view.observed.cluster.status;
    if view.leader_report().is_some()
        || view.spec.replicas == 0
        || status.recovery.is_some()
        || !(view.observed.recover.is_copy()
            || is_recovery_due(view.spec, status, view.observed.now))
    {
        return Assessment::None;
    }
    let Some(lost) = LostCluster::of(view, None) else { return restore::assess(view) };
    let is_led = view.observed.recover.reports.values().any(|report| report.has_leader);
    if is_led {
        return Assessment::None;
    }
    if lost.is_majority() {
        return Assessment::Futile(Obstacle::without_remedy(
            ObstacleReason::NotApplicable,
            "a majority of the members is running with their data: if they elect no leader, check \
             the network between them and their logs",
        ));
    }
    // A recovery skips revisions, so the new cluster could not follow the source.
    let takes_over = follow::is_promotion_wanted(view) && follow::is_source_lost(view);
    if may_be_following(view.spec, status) && !takes_over {
        let name = view.pod_name(lost.chosen.ordinal);
        let remedy = view.advise(RemedyAction::DeclareSourceLost, &[], |declare| {
            format!(
                "{name} has a copy of the source, which may be the last one. If the source is \
                 lost, {declare}. Otherwise create another RaftCluster that follows the source, \
                 and keep this one until the new one has caught up"
            )
        });
        return Assessment::Uncertain(Obstacle::new(ObstacleReason::NotApplicable, remedy));
    }
    if let Some(obstacle) = lost.contradiction(view) {
        return Assessment::Uncertain(obstacle);
    }
    if lost.guard.could_return() {
        return Assessment::Uncertain(lost.uncertainty(view));
    }
    if view.spec.backup.is_some() && lost.backup.is_none() && lost.original.is_none() {
        // The next observation asks about the backups.
        return Assessment::None;
    }
    let id = lost.id();
    let text = lost.text(view, &id);
    let recovery = RecoveryStatus {
        id: id.clone(),
        member: view.pod_name(lost.chosen.ordinal),
        member_id: lost.chosen.member_id.to_string(),
        backup_revision: lost.newer_backup().map(|(revision, _)| revision.to_string()),
        ..RecoveryStatus::default()
    };
    Assessment::Proposal(ProposalStatus { id, text }, Box::new(recovery))
}

/// Continues an approved recovery.
pub(crate) fn step(view: &View<'_>) -> Next {
    let Some(recovery) = &view.observed.cluster.status.recovery else {
        return match assess(view) {
            Assessment::Proposal(proposal, _)
                if view.spec.approve.as_ref() == Some(&proposal.id) =>
            {
                Next::WaitFor("waiting until the approval is in the status".to_owned())
            }
            Assessment::Proposal(..)
            | Assessment::Uncertain(_)
            | Assessment::Futile(_)
            | Assessment::None => Next::Nothing,
        };
    };
    if recovery.empty_volume.is_some() {
        return restore::step(view, recovery);
    }
    let Some(lost) = LostCluster::of(view, MemberId::parse(&recovery.member_id)) else {
        return Next::WaitFor(format!("waiting for {} to continue alone", recovery.member));
    };
    if is_void(view, recovery, Some(&lost)) {
        return Next::WaitFor("checking the progress of the approved recovery".to_owned());
    }
    if let Some(obstacle) = lost.contradiction(view) {
        return Next::WaitFor(obstacle.status.text);
    }
    if let Some((other, _)) = lost.others.first() {
        return Next::Step(Step::Recover(RecoverStep::Retire(*other)));
    }
    if lost.guard.could_return() {
        return Next::WaitFor(lost.uncertainty(view).status.text);
    }
    if !recovery.started || !is_saved(view, lost.chosen.ordinal, recovery) {
        return Next::WaitFor("preparing the recovered cluster".to_owned());
    }
    if let Some(step) = stop_lost_pod(view) {
        return Next::Step(step);
    }
    Next::Step(Step::Recover(RecoverStep::Begin {
        survivor: lost.chosen,
        approval: recovery.id.clone(),
        last: lost.report.last,
        gone: lost.guard.to_recheck(),
        backup: backup_revision(recovery),
    }))
}

/// Deletes a pod that may still run the lost cluster where the operator cannot see it. Its node
/// stops it as soon as it reaches Kubernetes again. The volume stays until the new cluster serves.
fn stop_lost_pod(view: &View<'_>) -> Option<Step> {
    let (ordinal, pod) = view.observed.pods.iter().find(|(ordinal, pod)| {
        let may_run =
            pod.is_node_silent || (is_declared(view, **ordinal) && pod.state.is_running());
        may_run && pod.membership == Membership::Silent && !pod.is_deleting
    })?;
    Some(Step::DeletePod(*ordinal, pod.uid.clone()))
}

/// Returns whether the claim on which the new cluster begins has a record of the recovery. Without
/// the status, nothing else would tell that cluster from a foreign one.
fn is_saved(view: &View<'_>, ordinal: Ordinal, recovery: &RecoveryStatus) -> bool {
    view.volume(ordinal).is_none_or(|volume| {
        volume.is_deleting || volume.record.saved.recovery().is_some_and(|(_, it)| it == recovery)
    })
}

/// Returns whether `spec.lost` names the present member at an ordinal.
pub(super) fn is_declared(view: &View<'_>, ordinal: Ordinal) -> bool {
    let name = view.pod_name(ordinal);
    view.spec.lost.contains(&name) && !view.observed.cluster.status.stale_lost.contains(&name)
}

/// Returns the names in `spec.lost` that may be left over from an earlier loss: a member has served
/// under them since, or they are older than the status.
pub(crate) fn stale_declarations(view: &View<'_>) -> Vec<String> {
    let status = &view.observed.cluster.status;
    let is_stale = |name: &&String| {
        let ordinal = Ordinal::of_pod(name, &view.observed.cluster.name);
        let member = ordinal.and_then(|ordinal| view.member(ordinal));
        member.is_some_and(|(_, member)| member.health.is_serving())
            || status.stale_lost.contains(name)
            || status.cluster_id.is_none()
    };
    view.spec.lost.iter().filter(is_stale).cloned().collect()
}

/// Returns what the user must settle before an approved recovery continues.
pub(crate) fn obstacle(view: &View<'_>, recovery: &RecoveryStatus) -> Option<Obstacle> {
    if recovery.empty_volume.is_some() {
        return restore::obstacle(view);
    }
    let member_id = MemberId::parse(&recovery.member_id)?;
    let lost = LostCluster::of(view, Some(member_id))?;
    // A survivor that has retired is silent until its next start.
    let has_lost_status = view.observed.cluster.status.quorum.is_none();
    let is_stuck = (recovery.started || has_lost_status) && lost.guard.could_return();
    lost.contradiction(view).or_else(|| is_stuck.then(|| lost.uncertainty(view)))
}

/// Returns the next state of an approved recovery. `None` if it must not continue.
pub(crate) fn continued(view: &View<'_>, recovery: &RecoveryStatus) -> Option<RecoveryStatus> {
    if recovery.empty_volume.is_some() {
        return restore::continued(view, recovery);
    }
    let lost = LostCluster::of(view, MemberId::parse(&recovery.member_id));
    if is_void(view, recovery, lost.as_ref()) {
        return None;
    }
    let is_ready = lost.is_some_and(|lost| lost.others.is_empty() && !lost.guard.could_return());
    let started = recovery.started || (is_ready && !view.spec.paused);
    Some(RecoveryStatus { started, ..recovery.clone() })
}

/// Returns whether an approved recovery must not continue: the old cluster has a leader again, the
/// chosen survivor is gone or has failed to restore the backups, or another one that has newer
/// entries returned in time.
fn is_void(view: &View<'_>, recovery: &RecoveryStatus, lost: Option<&LostCluster<'_>>) -> bool {
    let is_gone = || {
        let id = MemberId::parse(&recovery.member_id)?;
        gone_for(view, ordinal_of(view, id)?, id)
    };
    let has_failed = matches!(lost.and_then(|lost| lost.backup), Some(BackupEnd::Unrestorable(_)));
    view.leader_report().is_some()
        || (recovery.backup_revision.is_some() && has_failed)
        || (lost.is_none() && is_gone().is_some())
        || (!recovery.started && lost.is_some_and(LostCluster::is_outdated))
}

// === The new cluster ===

/// Returns the ID of the new cluster until it is in the status. Nothing else is done before.
pub(crate) fn new_id(view: &View<'_>) -> Option<ClusterId> {
    let Identity::Known(id) = view.identity else { return None };
    let latched = view.observed.cluster.status.cluster_id.as_ref()?;
    (*latched != id.to_string()).then_some(id)
}

/// Returns whether to keep this volume for now. Volumes of the lost cluster are deleted one at a
/// time, except for those that were declared lost, and as long as the rest could form a quorum.
pub(super) fn keeps_volume(view: &View<'_>, ordinal: Ordinal) -> bool {
    let is_old = |at: Ordinal| {
        has_former_data(view, at) && view.volume(at).is_some_and(|volume| !volume.is_deleting)
    };
    let is_filled = |other: Ordinal| {
        let is_vacant = view.member(other).is_none() && view.problem(other).is_none();
        other != ordinal && is_vacant && !is_old(other)
    };
    let old = view.wanted().filter(|at| view.member(*at).is_none() && is_old(*at)).count();
    is_old(ordinal)
        && !is_declared(view, ordinal)
        && old < quorum(view.wanted().count())
        && !view.is_overdue()
        && (view.learners().next().is_some() || view.wanted().any(is_filled))
}
