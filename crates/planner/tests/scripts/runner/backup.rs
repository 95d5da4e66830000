//! Commands of scripts about backups.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use planner::crd::{BackupSpec, RevertSpec};
use planner::observed::{BackupReport, BackupState, Counts, ObservedRevert, RevertOutcome};

use super::{ScriptRunner, Word};

impl ScriptRunner {
    pub(super) fn spec_backup(&mut self, is_wanted: bool) {
        let backup: BackupSpec = serde_yaml::from_str("url: 'pvc://nfs'").unwrap();
        self.spec.backup = is_wanted.then_some(backup);
    }

    /// Sets what `spec.revert` asks for, or what its Job has done.
    pub(super) fn revert(&mut self, (key, value): Word<'_>) {
        let counts = Counts { put: 3, deleted: 1, ..Counts::default() };
        let outcome = match (key, value) {
            (Some("to"), revision) => {
                let revision = Some(revision.to_owned());
                self.observed.revert =
                    ObservedRevert { request: format!("{revision:?}"), outcome: None };
                self.spec.revert = Some(RevertSpec { revision, ..RevertSpec::default() });
                return;
            }
            (None, "none") => {
                self.observed.revert = ObservedRevert::default();
                self.spec.revert = None;
                return;
            }
            (None, "counted") => RevertOutcome::Counted(counts),
            (None, "written") => RevertOutcome::Written(counts),
            (None, "failed") => RevertOutcome::Failed("no such revision".to_owned()),
            other => panic!("no such word about reverting: {other:?}"),
        };
        self.observed.revert.outcome = Some(outcome);
    }

    /// Sets what the leader reports about backups.
    pub(super) fn backup(&mut self, (key, value): Word<'_>) {
        let state = match (key, value) {
            (None, "unknown") => {
                self.observed.backup = None;
                return;
            }
            (Some("age"), seconds) => {
                let age = SignedDuration::from_secs(seconds.parse().unwrap());
                self.observed.backup.as_mut().unwrap().until = Some(self.observed.now - age);
                return;
            }
            (None, "rehearsal-failed") => {
                self.observed.rehearsal.began = Some(self.observed.now);
                return;
            }
            (None, "off") => BackupState::Off,
            (None, "starting") => BackupState::Starting,
            (None, "current") => BackupState::Current,
            (None, "failing") => BackupState::Failing,
            (None, "denied") => BackupState::Denied,
            other => panic!("no such word about backups: {other:?}"),
        };
        let is_there = !matches!(state, BackupState::Off | BackupState::Starting);
        self.observed.backup = Some(BackupReport {
            state,
            explanation: "a sentence".to_owned(),
            url: "file:///b".to_owned(),
            since: is_there.then(|| Timestamp::from_second(50_000).unwrap()),
            until: is_there.then_some(self.observed.now),
            snapshot_revision: 7,
            snapshot_bytes: 900,
        });
    }
}
