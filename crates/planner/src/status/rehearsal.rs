//! Reports rehearsals of a restore that fail, do not start or do not end.

use crate::crd::{Reason, Rehearsal};
use crate::observed::{Child, JOB_DEADLINE_SECONDS, JobState, RehearsalJob, View};
use crate::step::Step;

const DAY_SECONDS: u32 = 24 * 3600;

/// Returns reason and message for the condition `BackupReady`, if rehearsals have a problem.
pub(super) fn problem(view: &View<'_>) -> Option<(Reason, String)> {
    let interval_days = match view.spec.backup.as_ref()?.rehearsal {
        Rehearsal::Daily => 1,
        Rehearsal::Weekly => 7,
        Rehearsal::Never => return None,
    };
    let observed = &view.observed.rehearsal;
    let cron_job = format!("CronJob {}-rehearsal", view.observed.cluster.name);
    let blocked = |text: String| Some((Reason::RehearsalBlocked, text));
    if let Some(RehearsalJob { name, state, .. }) = &observed.job {
        match state {
            JobState::Blocked(why) => {
                return blocked(format!("the rehearsal, Job {name}, cannot start: {why}"));
            }
            JobState::TimedOut(_) => {
                return blocked(format!(
                    "the rehearsal, Job {name}, did not finish by its deadline: check that its \
                     pod can start, and run it again"
                ));
            }
            JobState::Failed(_) => {
                let text = format!(
                    "the rehearsal could not restore the backups: `kubectl logs job/{name}` shows \
                     why"
                );
                return Some((Reason::NotRestorable, text));
            }
            JobState::Active | JobState::Succeeded(_) => {}
        }
    }
    if let Some(failed) = observed.failed() {
        let text = format!(
            "the rehearsal of {failed:.0} could not restore the backups: the log of the last pod \
             of the {cron_job} shows why"
        );
        return Some((Reason::NotRestorable, text));
    }
    if observed.is_denied {
        return blocked(
            "rehearsals cannot run: allow the operator's role to manage cronjobs and jobs, or set \
             spec.backup.rehearsal to Never"
                .to_owned(),
        );
    }
    if let Some(error) = view.error_of(&Step::ApplyChild(Child::Rehearsal)) {
        return blocked(format!("{cron_job} cannot be applied: {error}"));
    }
    // A Job from an earlier operator has no deadline, and a refused Job does not exist at all.
    let last =
        [observed.created, observed.began, observed.succeeded].into_iter().flatten().max()?;
    let limit =
        if observed.is_active { JOB_DEADLINE_SECONDS } else { (interval_days + 1) * DAY_SECONDS };
    view.has_passed(last, limit).then(|| {
        let text = format!(
            "no rehearsal has finished since {last:.0}: `kubectl describe` of the {cron_job} \
             shows why"
        );
        (Reason::RehearsalBlocked, text)
    })
}
