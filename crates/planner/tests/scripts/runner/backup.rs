//! Commands of scripts about backups.

use std::fmt::Write as _;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use planner::crd::{BackupSpec, OriginStatus, OtherHistory, RestorableRange};
use planner::observed::{BackupReport, BackupState, Mark, Ordinal, RehearsalJob};
use serde_json::{Value, json};

use super::{ScriptRunner, Word};

/// Returns the time so many seconds after 1970, which may have a fraction.
fn time(seconds: &str) -> Timestamp {
    Timestamp::UNIX_EPOCH + SignedDuration::from_secs_f64(seconds.parse().unwrap())
}

impl ScriptRunner {
    pub(super) fn spec_backup(&mut self, is_wanted: bool) {
        let backup: BackupSpec = serde_yaml::from_str("url: 'pvc://nfs'").unwrap();
        self.spec.backup = is_wanted.then_some(backup);
    }

    /// Replaces fields of the specification.
    pub(super) fn spec_yaml(&mut self, fields: &str) {
        let fields: Value = serde_yaml::from_str(&format!("{{{fields}}}")).unwrap();
        let mut spec = json!(self.spec);
        spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        self.spec = serde_json::from_value(spec).unwrap();
        self.observed.cluster.generation += 1;
    }

    /// The only pod has just founded the cluster. Neither its volume nor the status says so yet.
    pub(super) fn founded(&mut self) {
        let (status, restore) = (self.observed.cluster.status.clone(), self.spec.restore.take());
        self.healthy(1);
        (self.observed.cluster.status, self.spec.restore) = (status, restore);
        let volume = self.observed.volumes.get_mut(&Ordinal(0)).unwrap();
        volume.mark = Mark { is_founder: true, ..Mark::default() };
    }

    /// Sets the state of the rehearsals. `job=blocked` is that of the newest Job.
    pub(super) fn rehearsal(&mut self, (key, value): Word<'_>) {
        let now = Some(self.observed.now);
        match (key, value) {
            (Some("job"), state) => {
                let state = self.job_state(state);
                self.observed.rehearsal.job =
                    Some(RehearsalJob { name: "trial".into(), state, is_lingering: false });
            }
            (None, "lingers") => self.observed.rehearsal.job.as_mut().unwrap().is_lingering = true,
            (None, "succeeded") => self.observed.rehearsal.succeeded = now,
            (None, "created") => self.observed.rehearsal.created = now,
            (None, "began") => {
                self.observed.rehearsal.began = now;
                self.observed.rehearsal.is_active = true;
            }
            (None, "lacks-key") => self.observed.rehearsal.lacks_key = true,
            (None, "has-key") => self.observed.rehearsal.lacks_key = false,
            (None, "denied") => self.observed.rehearsal.is_denied = true,
            other => panic!("no such word about rehearsals: {other:?}"),
        }
    }

    /// Describes what the status says can be restored.
    pub(super) fn restorable(&self) -> String {
        let Some(status) = &self.observed.cluster.status.backup else { return "nothing".into() };
        let mut text = format!("{}\n", status.restorable.as_deref().unwrap_or("-"));
        for RestorableRange { history, from, until, growing, .. } in &status.ranges {
            let growing = if *growing { ", growing" } else { "" };
            writeln!(text, "{history} {} to {}{growing}", from.0, until.0).unwrap();
        }
        text
    }

    /// Adds to the leader's report. `range=b1:10:20` is a range in seconds, which ends with the
    /// report if the last number is left out.
    fn report(&mut self, key: &str, value: &str) {
        let report = self.observed.backup.as_mut().unwrap();
        let (history, until) = (value.to_owned(), Some(MicroTime(time("90000.25"))));
        match key {
            "history" => report.history = Some(history),
            "warning" => report.warning = Some(value.to_owned()),
            "url" => report.url = value.to_owned(),
            "since" => report.since = Some(time(value)),
            "other" => {
                report.others.push(OtherHistory { history, until, keys: Some("100".into()) })
            }
            "origin" | "survivor" => {
                let (revision, keys) = ("7".to_owned(), "100".to_owned());
                let time = until.filter(|_| key == "origin");
                report.origin = Some(OriginStatus { history, revision, time, keys });
            }
            "range" => {
                let words: Vec<&str> = value.split(':').collect();
                report.since = Some(time(words[1]));
                report.ranges.push(RestorableRange {
                    history: words[0].to_owned(),
                    from: MicroTime(time(words[1])),
                    until: MicroTime(words.get(2).map_or(report.until.unwrap(), |end| time(end))),
                    growing: false,
                    first_revision: "1".to_owned(),
                    last_revision: "7".to_owned(),
                });
            }
            other => panic!("no such field of a report: {other}"),
        }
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
            (Some(key), value) => return self.report(key, value),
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
            history: None,
            ranges: Vec::new(),
            others: Vec::new(),
            origin: None,
            warning: None,
        });
    }
}
