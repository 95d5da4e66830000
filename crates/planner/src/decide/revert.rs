//! Decides how `spec.revert` proceeds. The Job follows from the status: see [`RevertStatus::task`].
//!
//! ```text
//!  Counting ─► Proposed ─► spec.approve ─► (Rechecking) ─► Writing ─► finished
//!                 ▲                             │             │
//!                 └──── the keys have changed ──┴─────────────┘
//! ```
//!
//! An approval covers exactly the changes that were shown: the writing Job compares their
//! fingerprint, and writes nothing if it differs. Versions without fingerprints count again
//! instead. An approval works once, because the ID of a proposal contains the UID of the Job that
//! counted. Each Job has the label `run`, so that no result is taken for that of a later Job.

use crate::crd::{RevertPhase, RevertStatus};
use crate::observed::{Child, Differences, JobState, RevertJob, RevertOutcome, View, hash};
use crate::step::Step;

/// Pause after the first failed Job, in seconds. It doubles with each further one.
const RETRY_SECONDS_FIRST: u32 = 5;

/// Longest pause after a failed Job, in seconds. Each Job downloads a snapshot.
const RETRY_SECONDS_MAX: u32 = 600;

/// Returns the new `status.revert`.
pub(crate) fn progress(view: &View<'_>) -> Option<RevertStatus> {
    let observed = view.observed;
    if view.spec.revert.is_none() {
        // The operator looks for the Job only as long as this is in the status.
        let text = "spec.revert was removed: deleting its Job".to_owned();
        let has_job = observed.children.contains_key(&Child::Revert);
        return has_job.then(|| RevertStatus { text, ..RevertStatus::default() });
    }
    let before = observed.cluster.status.revert.as_ref();
    Some(match before.filter(|before| before.request == observed.revert.request) {
        Some(before) if before.finished => before.clone(),
        Some(before @ RevertStatus { phase: Some(phase), .. }) => advance(view, before, *phase),
        Some(_) | None => {
            let run = format!("{} {}", observed.cluster.uid, observed.cluster.generation);
            count(view, &run)
        }
    })
}

/// Returns the status of a revert that begins with counting, after the run `last_run`.
fn count(view: &View<'_>, last_run: &str) -> RevertStatus {
    let request = view.observed.revert.request.clone();
    let revert = view.spec.revert.as_ref();
    let selective =
        revert.is_some_and(|it| !it.only.is_empty() || it.kubernetes_namespace.is_some());
    let empty =
        RevertStatus { request, selective, run: last_run.to_owned(), ..RevertStatus::default() };
    enter(&empty, RevertPhase::Counting)
}

fn advance(view: &View<'_>, before: &RevertStatus, phase: RevertPhase) -> RevertStatus {
    let job = view.observed.revert.job.as_ref().filter(|job| job.run == before.run);
    let is_approved = before.is_approved(view.spec.approve.as_deref());
    match (phase, job.and_then(|job| Some((job, job.outcome.as_ref()?)))) {
        (_, Some((_, RevertOutcome::Written(counts)))) => RevertStatus {
            problem: (counts.lost + counts.changed > 0).then(|| counts.to_string()),
            ..finish(before, counts.to_string())
        },
        (RevertPhase::Counting, Some((_, RevertOutcome::Counted(found))))
            if found.counts.put == 0 && found.counts.deleted == 0 =>
        {
            let mut text = format!("there is nothing to approve: {}", found.counts);
            text.extend(found.warnings.iter().map(|warning| format!(". Warning: {warning}")));
            finish(before, text)
        }
        (RevertPhase::Proposed, _) if is_approved && !view.spec.paused => {
            enter(before, after_approval(before))
        }
        (RevertPhase::Proposed, _) => before.clone(),
        // The approval was withdrawn, and a part may have been written.
        (RevertPhase::Rechecking | RevertPhase::Writing, _) if !is_approved => {
            count(view, &before.run)
        }
        (RevertPhase::Rechecking, Some((_, RevertOutcome::Counted(found))))
            if found.plan.is_none() && before.counts == Some(counts(found)) =>
        {
            enter(before, RevertPhase::Writing)
        }
        (_, Some((job, RevertOutcome::Counted(found)))) => propose(before, job, found),
        (_, Some((_, RevertOutcome::Failed(_))) | None) => watch(view, before, phase, job),
    }
}

fn finish(before: &RevertStatus, text: String) -> RevertStatus {
    RevertStatus { phase: None, text, finished: true, problem: None, failures: 0, ..before.clone() }
}

/// Returns the first phase of an approved proposal.
fn after_approval(status: &RevertStatus) -> RevertPhase {
    if status.plan.is_some() { RevertPhase::Writing } else { RevertPhase::Rechecking }
}

/// Returns the status in a phase, with a new run.
fn enter(before: &RevertStatus, phase: RevertPhase) -> RevertStatus {
    RevertStatus {
        phase: Some(phase),
        run: format!("{:016x}", hash(&[before.request.as_bytes(), before.run.as_bytes()])),
        text: activity(phase).to_owned(),
        problem: None,
        failures: 0,
        ..before.clone()
    }
}

fn activity(phase: RevertPhase) -> &'static str {
    match phase {
        RevertPhase::Counting => "counting the keys that would change",
        RevertPhase::Proposed => "waiting for approval",
        RevertPhase::Rechecking => "checking that the approved numbers still hold",
        RevertPhase::Writing => "writing the approved changes",
    }
}

fn counts(found: &Differences) -> String {
    format!("{}/{}", found.counts.put, found.counts.deleted)
}

/// Returns the status that asks the user to approve what a Job has counted.
fn propose(before: &RevertStatus, job: &RevertJob, found: &Differences) -> RevertStatus {
    let facts = format!("{} {found:?}", before.request);
    let id = format!("revert-{:08x}", hash(&[facts.as_bytes(), job.uid.0.as_bytes()]) >> 32);
    let mut text = format!("{}: {}.", activity(RevertPhase::Proposed), found.counts);
    if let Some(time) = &found.time {
        text.push_str(&format!(" This is the state of {time}."));
    }
    if !found.keys.is_empty() {
        text.push_str(&format!(" The first keys: {}.", found.keys.join(", ")));
    }
    text.extend(found.warnings.iter().map(|warning| format!(" Warning: {warning}.")));
    if let Some(old) = &before.id {
        text.push_str(&format!(
            " The keys have changed since the proposal {old}, which is no longer valid."
        ));
    }
    if found.plan.is_none() {
        text.push_str(" The members' version compares only these numbers before it writes.");
    }
    RevertStatus {
        text: format!("{text} To start this, set spec.approve to {id}"),
        id: Some(id),
        plan: found.plan.clone(),
        counts: Some(counts(found)),
        ..enter(before, RevertPhase::Proposed)
    }
}

/// Returns the status while the Job has no result: it is missing, runs, is blocked or has failed.
fn watch(
    view: &View<'_>,
    before: &RevertStatus,
    phase: RevertPhase,
    job: Option<&RevertJob>,
) -> RevertStatus {
    let name = format!("{}-revert", view.observed.cluster.name);
    let error = match job.and_then(|job| job.outcome.as_ref()) {
        Some(RevertOutcome::Failed(error)) => error,
        Some(RevertOutcome::Counted(_) | RevertOutcome::Written(_)) | None => {
            "its pod left no result"
        }
    };
    let (problem, ended) = match job.map(|job| &job.state) {
        None if let Some(error) = view.error_of(&Step::ApplyChild(Child::Revert)) => {
            (Some(format!("Job {name} cannot be created: {error}")), None)
        }
        None | Some(JobState::Active) => {
            (before.problem.clone().filter(|_| before.failures > 0), None)
        }
        Some(JobState::Blocked(why)) => (Some(format!("Job {name} cannot start: {why}")), None),
        Some(JobState::TimedOut(at)) => {
            (Some(format!("trying again: Job {name} did not finish by its deadline")), Some(*at))
        }
        Some(JobState::Succeeded(at) | JobState::Failed(at)) => {
            (Some(format!("trying again: Job {name} failed: {error}")), Some(*at))
        }
    };
    let doubled = RETRY_SECONDS_FIRST.saturating_mul(2_u32.saturating_pow(before.failures));
    let is_due = ended.is_some_and(|at| view.has_passed(at, doubled.min(RETRY_SECONDS_MAX)));
    let is_writing = phase == RevertPhase::Writing;
    let status = if is_due {
        let phase = if is_writing { after_approval(before) } else { phase };
        RevertStatus { failures: before.failures.saturating_add(1), ..enter(before, phase) }
    } else if is_writing && before.plan.is_none() && is_held_up(view, job) {
        // The numbers would be old when the Job starts at last.
        enter(before, RevertPhase::Rechecking)
    } else {
        before.clone()
    };
    let text = problem.as_deref().unwrap_or(activity(status.phase.unwrap_or(phase))).to_owned();
    RevertStatus { text, problem, ..status }
}

/// Returns whether the Job cannot start at present.
fn is_held_up(view: &View<'_>, job: Option<&RevertJob>) -> bool {
    match job {
        Some(job) => matches!(job.state, JobState::Blocked(_)),
        None => view.spec.paused || view.error_of(&Step::ApplyChild(Child::Revert)).is_some(),
    }
}
