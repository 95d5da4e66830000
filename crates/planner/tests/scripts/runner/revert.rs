//! Commands of scripts about `spec.revert`.

use planner::crd::{RaftClusterStatus, RevertSpec};
use planner::observed::{
    Child, Counts, Differences, JobState, ObservedChild, RevertJob, RevertOutcome, Uid,
};

use super::{ScriptRunner, Word};

impl ScriptRunner {
    /// Sets what `spec.revert` asks for, or what the Job of the present run has done. `counted=f1`
    /// names the fingerprint, and `counted=none` leaves it out.
    pub(super) fn revert(&mut self, (key, value): Word<'_>) {
        let now = self.observed.now;
        let counts = Counts { put: 3, deleted: 1, ..Counts::default() };
        let counted = |counts| {
            let plan = Some(value.to_owned()).filter(|plan| plan != "none");
            Some(RevertOutcome::Counted(Differences { counts, plan, ..Differences::default() }))
        };
        let (state, outcome) = match (key, value) {
            (Some("to"), revision) => return self.request(Some(revision)),
            (None, "none") => return self.request(None),
            (None, "wanted") => {
                self.observed.wanted.insert(Child::Revert, "j".to_owned());
                return;
            }
            (None, "deleted") => {
                self.observed.revert.job = None;
                self.observed.children.remove(&Child::Revert);
                return;
            }
            (Some("counted"), _) => (JobState::Succeeded(now), counted(counts)),
            (Some("counted-none"), _) => (JobState::Succeeded(now), counted(Counts::default())),
            (Some("counted-more"), _) => {
                (JobState::Failed(now), counted(Counts { deleted: 101, ..counts }))
            }
            (None, "written") => (JobState::Succeeded(now), Some(RevertOutcome::Written(counts))),
            (None, "warned") => {
                let (keys, warnings) =
                    (vec!["\"/a\" (deleted)".into()], vec!["it is running".into()]);
                let found =
                    Differences { counts, plan: Some("f1".into()), time: None, keys, warnings };
                (JobState::Succeeded(now), Some(RevertOutcome::Counted(found)))
            }
            (None, "lost") => {
                (JobState::Failed(now), Some(RevertOutcome::Written(Counts { lost: 2, ..counts })))
            }
            (None, "conflicts") => {
                let counts = Counts { changed: 2, ..counts };
                (JobState::Failed(now), Some(RevertOutcome::Written(counts)))
            }
            (None, "warned-none") => {
                let warnings = vec!["no such key exists".into()];
                let found = Differences { warnings, ..Differences::default() };
                (JobState::Succeeded(now), Some(RevertOutcome::Counted(found)))
            }
            (None, "failed") => {
                (JobState::Failed(now), Some(RevertOutcome::Failed("no such revision".to_owned())))
            }
            (None, word) => (self.job_state(word), None),
            other => panic!("no such word about reverting: {other:?}"),
        };
        let run = self.observed.cluster.status.revert.as_ref().expect("it has begun").run.clone();
        let (uid, digest) = (Uid(format!("job-{run}")), "j".to_owned());
        self.observed.wanted.insert(Child::Revert, digest.clone());
        self.observed.children.insert(Child::Revert, ObservedChild { uid: uid.clone(), digest });
        self.observed.revert.job = Some(RevertJob { uid, run, state, outcome });
    }

    fn request(&mut self, revision: Option<&str>) {
        self.observed.cluster.generation += 1;
        self.observed.wanted.remove(&Child::Revert);
        self.observed.revert.request = revision.unwrap_or_default().to_owned();
        self.spec.revert = revision.map(|revision| RevertSpec {
            revision: Some(revision.to_owned()),
            ..RevertSpec::default()
        });
    }

    pub(super) fn job_state(&self, word: &str) -> JobState {
        match word {
            "active" => JobState::Active,
            "blocked" => JobState::Blocked("every pod needs a label team".to_owned()),
            "succeeded" => JobState::Succeeded(self.observed.now),
            "failed" => JobState::Failed(self.observed.now),
            "timed-out" => JobState::TimedOut(self.observed.now),
            other => panic!("no such state of a Job: {other}"),
        }
    }

    /// Describes the Job that a status asks for, and whether it exists.
    pub(super) fn revert_task(&self, status: &RaftClusterStatus) -> String {
        let Some(revert) = &status.revert else { return String::new() };
        let observed = &self.observed.revert;
        let Some(task) = revert.task(&observed.request, self.spec.approve.as_deref()) else {
            return "job: none\n".to_owned();
        };
        let is_there = observed.job.as_ref().is_some_and(|job| job.run == revert.run);
        format!("job: {task:?}{}\n", if is_there { "" } else { ", new" })
    }
}
