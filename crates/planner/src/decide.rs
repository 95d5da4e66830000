//! Decides the next step: runs a list of checks in order, and takes the first step that one of them
//! returns.

pub(crate) mod adoption;
pub(crate) mod auth;
pub(crate) mod autogrow;
mod bootstrap;
pub(crate) mod canary;
pub(crate) mod certificate;
pub(crate) mod change;
pub(crate) mod clients;
pub(crate) mod divergence;
pub(crate) mod follow;
pub(crate) mod format;
pub(crate) mod harm;
pub(crate) mod last_copy;
pub(crate) mod leaderless;
pub(crate) mod on_demand;
pub(crate) mod recover;
pub(crate) mod refuse;
pub(crate) mod relocate;
pub(crate) mod removed;
pub(crate) mod repair;
pub(crate) mod restore;
pub(crate) mod retention;
pub(crate) mod revert;
mod roll;
mod scale;
pub(crate) mod versions;
pub(crate) mod volumes;

use crate::crd::{Remedy, Retention};
use crate::observed::{Audience, Child, Identity, JobState, Membership, Ordinal, View, quorum};
use crate::step::{CertificateStep, ClientStep, Next, Step};
use refuse::Refusal;

/// The result of all checks.
#[derive(Debug, Default)]
pub(crate) struct Decision {
    /// The next step.
    pub(crate) step: Option<Step>,
    /// Messages about what the operator is waiting for, the most urgent first.
    pub(crate) waits: Vec<String>,
    /// Why the operator does not follow the specification.
    pub(crate) refusal: Option<Refusal>,
    /// The step that the user is asked to take.
    pub(crate) delegated: Option<Step>,
    /// Why a step is held back until the user acts, and what to do.
    pub(crate) objection: Option<String>,
    /// What the user can do about the objection and the waits.
    pub(crate) remedies: Vec<Remedy>,
}

impl Decision {
    fn suggest(&mut self, remedy: Remedy) {
        self.waits.push(remedy.text.clone());
        self.remedies.push(remedy);
    }

    fn request(&mut self, remedy: Remedy) {
        self.waits.insert(0, remedy.text.clone());
        self.remedies.insert(0, remedy);
    }
}

type Check = fn(&View<'_>) -> Next;

/// Checks while a leader answers, in this order.
const SERVING: &[Check] = &[
    latch,
    adoption::step,
    marks,
    repair::lost_member,
    scale::learner,
    children,
    certificates,
    budget,
    auth::token,
    stateful_set,
    change::record,
    repair::leftover_volume,
    scale::next_member,
    // Members that will be removed are removed before pods restart, so that they do not restart
    // first.
    scale::surplus_member,
    volumes::growth,
    roll::next_pod,
    roll::full_pod,
    relocate::next_member,
    scale::surplus_volume,
    auth::switch,
    follow::promotion,
    clients::step,
    metadata,
    access,
    jobs,
];

/// Checks while no leader answers.
///
/// They change no members except in a recovery, and volumes only grow: full ones may be why there
/// is no leader. Pods that serve nobody are updated, so that a correction reaches them.
const LEADERLESS: &[Check] = &[
    latch,
    adoption::step,
    marks,
    recover::step,
    children,
    certificates,
    budget,
    auth::token,
    stateful_set,
    volumes::growth,
    roll::broken_pod,
    roll::refused_pod,
    roll::refusing_survivor,
    roll::crowding_pod,
    leaderless::next_pod,
    roll::full_pod,
    clients::step,
    metadata,
    access,
    jobs,
];

/// Checks before the cluster has been created.
const NOT_FORMED: &[Check] = &[
    marks,
    children,
    certificates,
    budget,
    repair::unbound_volume,
    auth::token,
    stateful_set,
    roll::broken_pod,
    repair::pod_without_volume,
    access,
    clients::step,
    bootstrap::form,
];

/// Decides the next step.
pub(crate) fn decide(view: &View<'_>) -> Decision {
    let mut decision = run_checks(view);
    if let Some(remedy) = view.hold.as_ref().and_then(|hold| hold.remedy.clone()) {
        decision.objection.get_or_insert_with(|| remedy.text.clone());
        decision.remedies.push(remedy);
    }
    // A pause must not let an eviction destroy the last copy.
    if view.spec.paused
        && last_copy::danger(view).is_some()
        && let Next::Step(step) = budget(view)
    {
        decision.step = Some(step);
    }
    if !view.observed.cluster.is_deleting {
        let steps = retention::step(view).into_iter().chain(decision.step.take());
        decision.step = view.first_untried(steps);
    }
    decision
}

/// Runs the checks that apply to the state of the cluster.
fn run_checks(view: &View<'_>) -> Decision {
    let mut decision = Decision { refusal: refuse::refusal(view), ..Decision::default() };
    if view.observed.cluster.is_deleting || view.spec.paused {
        return decision;
    }
    match decision.refusal {
        Some(Refusal::Contradiction(_) | Refusal::Mismatch(_)) => return decision,
        Some(Refusal::Version(..)) | None => {}
    }
    if view.is_preceded {
        let name = &view.observed.cluster.name;
        decision.waits.push(format!(
            "waiting until Kubernetes has deleted the pods and volumes of the previous RaftCluster \
             {name}"
        ));
        return decision;
    }
    if recover::new_id(view).is_some() {
        decision.waits.push("waiting until the new cluster's ID is in the status".to_owned());
        return decision;
    }
    let checks = match (&view.identity, view.leader_report()) {
        (Identity::Mixed(_), _) => return decision,
        (Identity::NotFormed, _) => NOT_FORMED,
        // Before a hibernation, pods are not updated.
        (Identity::Known(_), Some(_)) if view.spec.replicas == 0 => LEADERLESS,
        (Identity::Known(_), Some(_)) => SERVING,
        (Identity::Known(_), None) => LEADERLESS,
    };
    let mut failed = Vec::new();
    for check in checks {
        match check(view) {
            // The pods must restart before the step is possible, so later checks still run.
            Next::Step(step) if auth::is_refused(view, &step) => {
                decision.waits.push(auth::denial(view));
            }
            // It would fail, and hold up the later checks that bring the cure.
            Next::Step(step) if step.needs_commit() && !view.can_commit() => {
                decision.waits.push("waiting until a majority can store entries".to_owned());
            }
            Next::Step(step) | Next::Delegate(step, _)
                if let Some(remedy) = harm::interruption(view, &step) =>
            {
                decision.suggest(remedy);
            }
            Next::Step(step) | Next::Delegate(step, _)
                if let Some(remedy) = harm::objection(view, &step) =>
            {
                decision.objection.get_or_insert_with(|| remedy.text.clone());
                decision.suggest(remedy);
            }
            Next::Step(step) => {
                let step = roll::by_eviction(view, step);
                if !is_postponed(view, &step) {
                    decision.step = Some(step);
                    return decision;
                }
                failed.push(step);
            }
            Next::WaitFor(reason) => decision.waits.push(reason),
            Next::Suggest(remedy) => decision.suggest(remedy),
            Next::WaitForUser(request) => decision.request(request),
            Next::Delegate(step, request) => {
                decision.delegated = Some(step);
                decision.request(request);
            }
            Next::Nothing => {}
        }
        // No other check may run before the cluster ID is in the status.
        if view.identity != Identity::NotFormed && view.observed.cluster.status.cluster_id.is_none()
        {
            return decision;
        }
    }
    decision.step = view.first_untried(failed.into_iter());
    decision
}

/// Returns whether a step has failed, and lets the later checks go first. Each check makes sure of
/// what its own step depends on. The bootstrap depends on all objects except the clients' Secrets.
fn is_postponed(view: &View<'_>, step: &Step) -> bool {
    let is_needed = view.identity == Identity::NotFormed && !matches!(step, Step::Client(_));
    view.error_of(step).is_some() && !is_needed
}

/// Waits until the cluster ID has been read back from the status. There must be no second member
/// before.
fn latch(view: &View<'_>) -> Next {
    match view.observed.cluster.status.cluster_id {
        Some(_) => Next::Nothing,
        None => Next::WaitFor("waiting until the cluster's ID is in the status".to_owned()),
    }
}

/// Records on each volume claim which cluster and member its data belongs to.
fn marks(view: &View<'_>) -> Next {
    let is_owned = match view.spec.storage.retention.when_deleted {
        Retention::Retain => false,
        Retention::Delete => true,
    };
    let mut steps = Vec::new();
    for (ordinal, volume) in &view.observed.volumes {
        let mut mark = volume.mark.clone();
        mark.is_owned = is_owned;
        let holds = view.pod(*ordinal).map(|pod| &pod.membership);
        if let (Some(Membership::Member { cluster_id, member_id }), Some((seated, _))) =
            (holds, view.member(*ordinal))
            && *member_id == seated
        {
            mark.cluster_id = Some(*cluster_id);
            mark.member_id = Some(seated);
            mark.is_founder = false;
        }
        if (mark != volume.mark || !volume.is_labelled)
            && !volume.is_deleting
            && !view.is_foreign(*ordinal)
        {
            steps.push(Step::MarkVolume { ordinal: *ordinal, uid: volume.uid.clone(), mark });
        }
    }
    view.first_untried(steps.into_iter()).map_or(Next::Nothing, Next::Step)
}

/// Applies and deletes the objects that follow directly from the specification.
fn children(view: &View<'_>) -> Next {
    // If cert-manager or the right to use it is missing, everything else continues.
    let issuer_error = view.observed.issuer_error.as_ref();
    let is_possible = |child: &Child| match child {
        Child::ClientCertificate | Child::PeerCertificate => issuer_error.is_none(),
        Child::ServiceAccount | Child::PeerService | Child::PullSecret => true,
        Child::ClientService => !view.observed.children.contains_key(child),
        Child::NetworkPolicy | Child::JobNetworkPolicy | Child::Rehearsal | Child::Revert => false,
    };
    let possible = view.observed.wanted.keys().copied().filter(is_possible);
    let outdated = possible.filter(|child| is_outdated(view, *child));
    let mut steps = Vec::from_iter(outdated.map(Step::ApplyChild));
    // Kubernetes does not allow changes of a Job.
    if let Some(job) = view.observed.children.get(&Child::Revert)
        && is_outdated(view, Child::Revert)
    {
        steps.push(Step::DeleteChild(Child::Revert, job.uid.clone()));
    }
    // Until all pods are as wanted, one may need its former pull secret or ServiceAccount.
    let unwanted = view.observed.children.iter().filter(|(child, _)| {
        !view.observed.wanted.contains_key(child)
            && (!matches!(child, Child::PullSecret | Child::ServiceAccount)
                || view.are_pods_current())
    });
    steps.extend(unwanted.map(|(child, observed)| Step::DeleteChild(*child, observed.uid.clone())));
    match view.first_untried(steps.into_iter()) {
        Some(step) => Next::Step(step),
        None => issuer_error.map_or(Next::Nothing, |error| Next::WaitFor(error.clone())),
    }
}

/// Returns whether a wanted child is missing, or differs from the specification.
fn is_outdated(view: &View<'_>, child: Child) -> bool {
    let found = view.observed.children.get(&child).map(|found| &found.digest);
    view.observed.wanted.get(&child).is_some_and(|digest| found != Some(digest))
}

/// The children that decide who can reach the members.
pub(crate) const ACCESS: [Child; 3] =
    [Child::NetworkPolicy, Child::JobNetworkPolicy, Child::ClientService];

/// Applies the NetworkPolicies, and changes of the clients' Service. This comes late, because a
/// quota or a policy may refuse them, which must hold up no repair and no renewal.
fn access(view: &View<'_>) -> Next {
    let outdated = ACCESS.into_iter().filter(|child| is_outdated(view, *child));
    view.first_untried(outdated.map(Step::ApplyChild)).map_or(Next::Nothing, Next::Step)
}

/// Creates the Job of a revert, and applies the CronJob of the rehearsals. This is the last check,
/// so that a policy or a quota that refuses them holds up no repair.
fn jobs(view: &View<'_>) -> Next {
    if refuse::beyond_version(view).is_some() {
        Next::Nothing
    } else if is_outdated(view, Child::Revert) {
        Next::Step(Step::ApplyChild(Child::Revert))
    } else if view.observed.rehearsal.is_possible && is_outdated(view, Child::Rehearsal) {
        Next::Step(Step::ApplyChild(Child::Rehearsal))
    } else {
        lingering_job(view).map_or(Next::Nothing, Next::Step)
    }
}

/// Ends a rehearsal that a sidecar keeps running. A success must be in the status first.
fn lingering_job(view: &View<'_>) -> Option<Step> {
    let job = view.observed.rehearsal.job.as_ref().filter(|job| job.is_lingering)?;
    let end = |has_succeeded| Step::EndJob { name: job.name.clone(), has_succeeded };
    let JobState::Succeeded(at) = job.state else { return Some(end(false)) };
    let recorded = view.observed.cluster.status.backup.as_ref()?.rehearsed_at.as_ref()?;
    (at <= recorded.0).then(|| end(true))
}

fn certificates(view: &View<'_>) -> Next {
    let retire = CertificateStep::RetireAuthorities(Audience::Client);
    match certificate::step(&view.observed.certificates, view.observed.now) {
        Some(step) if step == retire && clients::uses_old_authority(view) => Next::Nothing,
        // Afterwards no client could get a certificate until the members trust the new authority.
        Some(CertificateStep::AddAuthority(Audience::Client))
            if let Next::Step(step) = clients::step(view)
                && let Step::Client(ClientStep::Issue(name)) = &step
                && !view.observed.clients.contains_key(name)
                && view.error_of(&step).is_none() =>
        {
            Next::Step(step)
        }
        Some(step) => Next::Step(Step::Certificate(step)),
        None => Next::Nothing,
    }
}

/// Updates labels and annotations of the objects that no other step rewrites for them.
fn metadata(view: &View<'_>) -> Next {
    match view.observed.platform.has_outdated_metadata {
        true => Next::Step(Step::UpdateMetadata),
        false => Next::Nothing,
    }
}

/// Keeps the PodDisruptionBudget at a quorum of the existing voters. Voters that are still to be
/// added do not count, or the budget would block the draining of nodes without protecting anything.
/// Kubernetes also counts the pods of learners, and ready pods whose members cannot store entries.
/// They do not help the quorum, so the minimum is raised by their number. While only the pods keep
/// the data or the backups, none may be evicted.
fn budget(view: &View<'_>) -> Next {
    let known = view.observed.cluster.status.quorum.as_ref().map_or(0, |quorum| quorum.voters);
    let known = usize::try_from(known).unwrap_or(usize::MAX);
    let voters = if view.leader_report().is_some() { view.voters().count() } else { known };
    if voters == 0 && view.identity != Identity::NotFormed {
        // The number of voters is unknown.
        return Next::Nothing;
    }
    // A single member could never be moved: the budget would only block the draining of its node.
    let is_wanted = view.spec.disruption_budget.enabled && view.spec.replicas != 0 && voters > 1;
    let runs = |ordinal: Ordinal| view.pod(ordinal).is_some_and(|pod| pod.state.is_running());
    let learners = view.learners().filter(|(_, member)| member.ordinal.is_some_and(runs)).count();
    let pods = &view.observed.pods;
    let unfit =
        pods.iter().filter(|(at, pod)| pod.is_ready() && view.fault(**at).is_some()).count();
    let (is_wanted, available_min) = match last_copy::danger(view) {
        Some(_) => (view.spec.disruption_budget.enabled, pods.len()),
        None => (is_wanted, (quorum(voters) + unfit).min(voters) + learners),
    };
    let available_min = u32::try_from(available_min).unwrap_or(u32::MAX);
    match &view.observed.budget {
        Some(budget) if budget.available_min == Some(available_min) && is_wanted => Next::Nothing,
        // `minAvailable` and `maxUnavailable` exclude each other, so a budget that someone else
        // changed is deleted and created again.
        Some(budget) if budget.available_min.is_none() || !is_wanted => {
            Next::Step(Step::DeleteBudget(budget.uid.clone()))
        }
        None if !is_wanted => Next::Nothing,
        Some(_) | None => Next::Step(Step::ApplyBudget { available_min }),
    }
}

/// Applies the StatefulSet: the pod template and the number of pods.
fn stateful_set(view: &View<'_>) -> Next {
    if auth::is_token_new(view) {
        return Next::WaitFor("waiting until the operator's token is in the status".to_owned());
    }
    if bootstrap::is_source_undecided(view) {
        return Next::WaitFor("waiting until the check of the volumes is in the status".to_owned());
    }
    let replicas = view.pods_wanted();
    let set = view.observed.stateful_set.as_ref();
    let is_same = view.is_applied();
    if is_same && set.is_some_and(|set| set.replicas == replicas) {
        return Next::Nothing;
    }
    // Volume claim templates cannot be changed. As long as there is no data, the StatefulSet is
    // deleted and created again, so that a mistake can be corrected.
    let is_chosen = view.observed.volumes.values().any(|volume| volume.mark.is_founder);
    if view.identity == Identity::NotFormed
        && !is_chosen
        && view.observed.pods.keys().all(|ordinal| roll::keeps_volume(view, *ordinal))
        && let Some(set) = set
        && set.claims.as_ref().is_some_and(|claims| *claims != view.observed.wanted_claims)
    {
        return Next::Step(Step::DeleteStatefulSet(set.uid.clone()));
    }
    // The working template comes back first, because fewer pods may be refused.
    let present = set.map_or(0, |set| set.replicas);
    let replicas = if view.hold.is_some() && !is_same { replicas.max(present) } else { replicas };
    match refuse::refusal(view) {
        Some(Refusal::Version(_, why)) if !is_same && view.hold.is_none() => Next::WaitFor(why),
        Some(Refusal::Version(..) | Refusal::Contradiction(_) | Refusal::Mismatch(_)) | None => {
            Next::Step(volumes::apply_stateful_set(view, replicas))
        }
    }
}
