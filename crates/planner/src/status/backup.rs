//! Reports how well the cluster is backed up.
//!
//! The leader stores the backups by itself, and clients never wait for them. So a fault of the
//! storage service changes the condition `BackupReady`, and never `Ready`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use crate::crd::{BackupStatus, ConditionStatus, ConditionType, RaftClusterStatus, Reason};
use crate::observed::{BackupReport, BackupState, Child, View};

/// Age at which the newest backup counts as late, in multiples of `maxLossSeconds`.
const LATE_LOSSES: u32 = 3;

/// Shortest age at which the newest backup counts as late.
const LATE_SECONDS_MIN: u32 = 30;

/// Interval at which the status shows new times.
const RENEWAL_SECONDS: u32 = 3600;

/// Returns the new `status.backup`. The times change only once in a while: the leader stores
/// backups every few seconds.
pub(super) fn status(view: &View<'_>) -> Option<BackupStatus> {
    let before = view.observed.cluster.status.backup.as_ref();
    if view.spec.backup.is_none() {
        // The operator looks for a CronJob only as long as this is in the status.
        return before.filter(|_| view.observed.children.contains_key(&Child::Rehearsal)).cloned();
    }
    let Some(report) = view.observed.backup.as_ref().filter(|report| report.until.is_some()) else {
        return before.cloned();
    };
    let status = BackupStatus {
        url: report.url.clone(),
        since: report.since.map(Time),
        until: report.until.map(Time),
        rehearsed_at: view.observed.rehearsal.succeeded.map(Time),
        snapshot_revision: report.snapshot_revision.to_string(),
        snapshot_bytes: report.snapshot_bytes.to_string(),
    };
    let Some(before) = before else { return Some(status) };
    let is_old =
        before.until.as_ref().is_none_or(|until| view.has_passed(until.0, RENEWAL_SECONDS));
    let is_news = before.url != status.url
        || before.rehearsed_at != status.rehearsed_at
        || is_late(view, report);
    Some(if is_old || is_news { status } else { before.clone() })
}

/// Returns whether the condition is shown.
pub(super) fn is_shown(view: &View<'_>, kind: ConditionType) -> bool {
    kind != ConditionType::BackupReady || view.spec.backup.is_some()
}

/// Returns whether changes have not been stored for longer than a failed attempt or two take.
fn is_late(view: &View<'_>, report: &BackupReport) -> bool {
    let loss_max = view.spec.backup.as_ref().map_or(0, |backup| backup.max_loss_seconds);
    let seconds = LATE_LOSSES.saturating_mul(loss_max).max(LATE_SECONDS_MIN);
    report.until.is_none_or(|until| view.has_passed(until, seconds))
}

/// Returns status, reason and message of the condition `BackupReady`.
pub(super) fn condition(
    view: &View<'_>,
    status: &RaftClusterStatus,
) -> (ConditionStatus, Reason, String) {
    let no = |reason, text: String| (ConditionStatus::False, reason, text);
    let Some(report) = &view.observed.backup else {
        let text = "no leader reports about backups".to_owned();
        return (ConditionStatus::Unknown, Reason::NoLeader, text);
    };
    let explanation = &report.explanation;
    let until = report.until.map_or_else(
        || "nothing is backed up yet".to_owned(),
        |until| format!("changes since {} are not backed up", seconds(until)),
    );
    match report.state {
        BackupState::Off => no(
            Reason::FirstBackup,
            "waiting until the pods have restarted with the settings of spec.backup".to_owned(),
        ),
        BackupState::Starting if report.until.is_none() => {
            no(Reason::FirstBackup, "the first snapshot is being stored".to_owned())
        }
        BackupState::Denied => no(Reason::Denied, format!("{explanation}; {until}")),
        BackupState::Failing if is_late(view, report) => {
            no(Reason::Late, format!("{explanation}; {until}"))
        }
        BackupState::Starting | BackupState::Current if is_late(view, report) => {
            no(Reason::Late, until)
        }
        BackupState::Starting | BackupState::Current | BackupState::Failing
            if let Some(failed) = view.observed.rehearsal.failed() =>
        {
            let name = &view.observed.cluster.name;
            let text = format!(
                "the rehearsal of {} could not restore the backups: `kubectl logs` of the last \
                 pod of the CronJob {name}-rehearsal says why",
                seconds(failed)
            );
            no(Reason::NotRestorable, text)
        }
        BackupState::Starting | BackupState::Current | BackupState::Failing => {
            let since = status.backup.as_ref().and_then(|backup| backup.since.as_ref());
            let since =
                since.map_or_else(String::new, |since| format!(" since {}", seconds(since.0)));
            let text = format!("every moment{since} can be restored");
            (ConditionStatus::True, Reason::Current, text)
        }
    }
}

/// Returns a time without fractions of a second.
fn seconds(time: Timestamp) -> String {
    let whole = Timestamp::from_second(time.as_second()).unwrap_or(time);
    whole.to_string()
}
