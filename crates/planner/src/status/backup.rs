//! Reports how well the cluster is backed up.
//!
//! The leader stores the backups by itself, and clients never wait for them. So a fault of the
//! storage service changes the condition `BackupReady`, and never `Ready`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use super::rehearsal;
use crate::crd::{
    BackupStatus, ConditionStatus, ConditionType, EncryptionKeyRef, RaftClusterStatus, Reason,
    RestorableRange,
};
use crate::decide::recover;
use crate::observed::{BackupReport, BackupState, Child, View};

/// Age at which the newest backup counts as late, in multiples of `maxLossSeconds`.
const LATE_LOSSES: u32 = 3;

/// Shortest age at which the newest backup counts as late.
const LATE_SECONDS_MIN: u32 = 30;

/// Interval at which the status shows new times.
const RENEWAL_SECONDS: u32 = 3600;

/// Seconds for which attempts may fail while the last changes are stored.
const FAILING_SECONDS: u32 = 60;

/// Maximum number of ranges in the status. Each kept snapshot can be one.
const RANGES_MAX: usize = 50;

/// Maximum number of other histories in the status.
const OTHERS_MAX: usize = 10;

/// Returns the new `status.backup`. What can be restored is renewed at once. The end of the newest
/// range changes only once in a while: the leader stores backups every few seconds.
pub(super) fn status(view: &View<'_>) -> Option<BackupStatus> {
    let before = view.observed.cluster.status.backup.as_ref();
    if view.spec.backup.is_none() {
        // The operator looks for a CronJob only as long as this is in the status.
        return before.filter(|_| view.observed.children.contains_key(&Child::Rehearsal)).cloned();
    }
    let report = view.backup_report().filter(|report| report.state != BackupState::Off);
    // What was known of a lost cluster or of another repository does not hold any more.
    let before = before.filter(|before| {
        recover::new_id(view).is_none() && report.is_none_or(|report| report.url == before.url)
    });
    let mut status = match (report.filter(|report| report.until.is_some()), before) {
        (None, before) => before?.clone(),
        (Some(report), None) => reported(report, None),
        (Some(report), Some(before)) => {
            let status = reported(report, Some(before));
            let until = before.until.as_ref();
            let is_old = until.is_none_or(|until| view.has_passed(until.0, RENEWAL_SECONDS));
            let is_due = is_old || is_late(view, report) || is_news(before, &status);
            if is_due { status } else { before.clone() }
        }
    };
    let rehearsed = view.observed.rehearsal.succeeded.map(Time);
    status.rehearsed_at = rehearsed.or_else(|| before?.rehearsed_at.clone());
    let failing = before.and_then(|before| before.failing_since.clone());
    status.failing_since = match report.map(|report| report.state) {
        Some(BackupState::Failing | BackupState::Denied) => {
            failing.or(Some(Time(floor(view.observed.now))))
        }
        Some(BackupState::Current) => None,
        Some(BackupState::Off | BackupState::Starting) | None => failing,
    };
    let is_growing = report.is_some_and(|report| !is_late(view, report));
    if let Some(newest) = status.ranges.last_mut() {
        newest.growing = is_growing && Some(&newest.history) == status.history.as_ref();
    }
    status.restorable = summary(&status, is_growing.then_some("now"));
    Some(status)
}

/// Returns the status that a report describes. Times are rounded towards the inside of the range.
fn reported(report: &BackupReport, before: Option<&BackupStatus>) -> BackupStatus {
    // A new leader reports no ranges until it has listed the repository.
    let unlisted =
        before.filter(|before| report.ranges.is_empty() && before.history == report.history);
    let mut others = report.others.clone();
    others.sort_by_key(|other| other.until.as_ref().map(|until| until.0));
    let (ranges, others) = match unlisted {
        Some(before) => (&before.ranges, &before.others),
        None => (&report.ranges, &others),
    };
    let since = report.since.map(ceiling);
    BackupStatus {
        url: report.url.clone(),
        history: report.history.clone(),
        since: since.map(Time),
        // A range that has just begun may contain no whole second.
        until: report.until.map(floor).filter(|until| since <= Some(*until)).map(Time),
        ranges: ranges[ranges.len().saturating_sub(RANGES_MAX)..].to_vec(),
        others: others[others.len().saturating_sub(OTHERS_MAX)..].to_vec(),
        warning: report.warning.clone(),
        snapshot_revision: report.snapshot_revision.to_string(),
        snapshot_bytes: report.snapshot_bytes.to_string(),
        ..BackupStatus::default()
    }
}

/// Returns whether more has changed than what changes with every upload.
fn is_news(before: &BackupStatus, after: &BackupStatus) -> bool {
    let is_continued = |old: &RestorableRange, new: &RestorableRange| {
        old.history == new.history && old.from == new.from && old.until.0 <= new.until.0
    };
    let has_same_ranges = match (before.ranges.split_last(), after.ranges.split_last()) {
        (Some(old), Some(new)) => old.1 == new.1 && is_continued(old.0, new.0),
        (old, new) => old.is_none() && new.is_none(),
    };
    let others = |status: &BackupStatus| {
        let mut ids: Vec<String> = status.others.iter().map(|one| one.history.clone()).collect();
        ids.sort();
        ids
    };
    !has_same_ranges
        || before.history != after.history
        || before.since != after.since
        || before.warning.is_some() != after.warning.is_some()
        || others(before) != others(after)
}

/// Describes the newest unbroken span of time, and counts the ranges before it. `end` replaces the
/// last known moment.
fn summary(status: &BackupStatus, end: Option<&str>) -> Option<String> {
    let since = status.since.as_ref()?.0;
    let end = end.map(str::to_owned).or_else(|| Some(status.until.as_ref()?.0.to_string()))?;
    Some(match earlier_ranges(status) {
        0 => format!("{since}..{end}"),
        earlier => format!("{since}..{end} (+{earlier} earlier)"),
    })
}

/// Returns the number of ranges that begin before `since`.
fn earlier_ranges(status: &BackupStatus) -> usize {
    let since = status.since.as_ref().map(|since| since.0);
    let before_last = status.ranges.iter().rev().skip(1);
    before_last.filter(|range| Some(ceiling(range.from.0)) < since).count()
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
    let key = view.spec.backup.as_ref().and_then(|backup| backup.encryption_key_ref.as_ref());
    if let Some(EncryptionKeyRef { name, key }) = key
        && view.observed.rehearsal.lacks_key
        && status.backup.is_some()
    {
        let text = format!(
            "the encryption key is gone, so no backup can be restored and no pod can start: \
             recreate the entry `{key}` of Secret {name} from your copy"
        );
        return no(Reason::NotRestorable, text);
    }
    let Some(report) = view.backup_report() else { return without_leader(view) };
    let explanation = &report.explanation;
    let failing = status.backup.as_ref().and_then(|backup| Some(backup.failing_since.as_ref()?.0));
    let until = report.until.map_or_else(
        || "nothing is backed up yet".to_owned(),
        |until| format!("changes since {} are not backed up", floor(until)),
    );
    match report.state {
        BackupState::Off => no(
            Reason::FirstBackup,
            "waiting until the pods have restarted with the settings of spec.backup".to_owned(),
        ),
        BackupState::Starting if report.until.is_none() => {
            no(Reason::FirstBackup, "the first full backup is being stored".to_owned())
        }
        BackupState::Denied => no(Reason::Denied, format!("{explanation}; {until}")),
        BackupState::Failing if is_late(view, report) => {
            no(Reason::Late, format!("{explanation}; {until}"))
        }
        BackupState::Starting | BackupState::Current if is_late(view, report) => {
            no(Reason::Late, until)
        }
        BackupState::Failing if failing.is_some_and(|at| view.has_passed(at, FAILING_SECONDS)) => {
            no(Reason::Failing, explanation.clone())
        }
        BackupState::Starting | BackupState::Current | BackupState::Failing => {
            match rehearsal::problem(view) {
                Some((reason, text)) => no(reason, text),
                None => (ConditionStatus::True, Reason::Current, current(status.backup.as_ref())),
            }
        }
    }
}

/// Returns the condition while no leader reports. `Late` and `Denied` are kept, because backups
/// cannot catch up without a leader, as in a cluster that is scaled to zero.
fn without_leader(view: &View<'_>) -> (ConditionStatus, Reason, String) {
    let behind = view.observed.cluster.status.conditions.iter().find(|before| {
        before.r#type == ConditionType::BackupReady
            && [Reason::Late, Reason::Denied].contains(&before.reason)
    });
    match behind {
        Some(before) => (before.status, before.reason, before.message.clone()),
        None => (
            ConditionStatus::Unknown,
            Reason::NoLeader,
            "the state of the backups is unknown, because no leader answers".into(),
        ),
    }
}

/// Returns the message while backups work.
fn current(status: Option<&BackupStatus>) -> String {
    let since = status.and_then(|status| status.since.as_ref());
    let since = since.map_or_else(String::new, |since| format!(" since {}", since.0));
    let mut text = format!("any point in time{since} can be restored");
    let Some(status) = status else { return text };
    if earlier_ranges(status) > 0 {
        text.push_str("; status.backup.ranges lists earlier ranges");
    }
    if !status.others.is_empty() {
        text.push_str(
            "; the backup directory also holds other lineages, which status.backup.others lists",
        );
    }
    if let Some(warning) = &status.warning {
        text.push_str(&format!("; {warning}"));
    }
    text
}

/// Rounds a time down to a whole second, as the status stores it.
fn floor(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}

/// Rounds a time up to a whole second.
fn ceiling(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second() + i64::from(time.subsec_nanosecond() > 0))
        .unwrap_or(time)
}
