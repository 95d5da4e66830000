//! Decides what is asked of the leader for a `RaftBackup`, and computes its status from the answer.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use crate::crd::{
    BackupReason, BackupSpec, KeepReason, ObjectCondition, RaftBackup, RaftBackupStatus,
    SourceRepository,
};

/// Pause after a request failed.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Pause after the leader answered that it cannot change how long a snapshot is kept.
const REFUSAL_PAUSE: Duration = Duration::from_mins(5);

/// Shortest and longest pause before a stored backup is checked again. In between, it is a tenth of
/// the backup's age: there may be hundreds of old ones, and each check lists the repository.
const RECHECK_PAUSES: (Duration, Duration) = (Duration::from_mins(1), Duration::from_hours(1));

/// Size up to which a backup is read at every check, in bytes.
const SMALL_BYTES: u64 = 16 << 20;

/// Shortest and longest pause before a larger one is read again. In between, it is the age that the
/// backup had at its last verification.
const VERIFY_PAUSES: (Duration, Duration) = (Duration::from_mins(1), Duration::from_hours(7 * 24));

const MISSING: &str = "the backup or its encryption key is gone: put it back from a copy, or \
                       create another RaftBackup";

const COMPLETE: &str = "Complete";
const KEEP_DAYS_APPLIED: &str = "KeepDaysApplied";

/// A request to the leader. Each holds how long the snapshot is kept after it was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupRequest {
    /// Store a snapshot.
    Create(Duration),
    /// Check the existing snapshot, and keep it for this time.
    Keep(Duration),
    /// Do the same, and also read the snapshot to compare its checksums.
    Verify(Duration),
}

/// The outcome of a [`BackupRequest`].
#[derive(Clone, Debug, PartialEq)]
pub enum BackupAnswer {
    /// The snapshot is stored. Holds the fields of the status that describe it.
    Created(Box<RaftBackupStatus>),
    /// The snapshot is in this repository, and is kept for the requested time.
    Kept(Box<SourceRepository>, Integrity),
    /// The leader's version cannot change how long a snapshot is kept.
    Unsupported,
    /// The snapshot or its key is gone.
    Missing,
    /// The request failed with this error.
    Failed(String),
}

/// What the leader knows about the content of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Integrity {
    /// The leader has not read it.
    Unknown,
    /// It matches its checksums.
    Intact,
    /// It does not. Holds the leader's explanation.
    Damaged(String),
}

fn keep(backup: &RaftBackup) -> SignedDuration {
    SignedDuration::from_hours(24 * i64::from(backup.spec.keep_days))
}

/// Returns until when the specification wants the snapshot to be kept, once it is stored.
fn wanted_expiry(backup: &RaftBackup, status: &RaftBackupStatus) -> Option<Time> {
    status.time.as_ref()?.0.checked_add(keep(backup)).ok().map(Time)
}

/// Returns the message of the condition `Complete`, if the condition has this reason.
fn message_for(status: &RaftBackupStatus, reason: BackupReason) -> Option<&str> {
    let complete = status.conditions.iter().find(|found| found.r#type == COMPLETE)?;
    (complete.reason == format!("{reason:?}")).then_some(&complete.message)
}

fn is_verification_due(status: &RaftBackupStatus, now: Timestamp) -> bool {
    let (Some(taken), Some(verified)) = (&status.time, &status.verified_at) else { return true };
    let age_then = verified.0.duration_since(taken.0).unsigned_abs();
    age_then.clamp(VERIFY_PAUSES.0, VERIFY_PAUSES.1)
        <= now.duration_since(verified.0).unsigned_abs()
}

/// Returns what must be asked of the leader, if anything.
#[must_use]
pub fn backup_request(backup: &RaftBackup, now: Timestamp) -> Option<BackupRequest> {
    let keep = keep(backup).unsigned_abs();
    let Some(status) = backup.status.as_ref().filter(|status| status.expires_at.is_some()) else {
        return Some(BackupRequest::Create(keep));
    };
    if status.expires_at != wanted_expiry(backup, status) {
        return Some(BackupRequest::Keep(keep));
    }
    let size = status.size_bytes.as_ref().and_then(|size| size.parse::<u64>().ok());
    let must_read = size.is_some_and(|size| size <= SMALL_BYTES)
        || message_for(status, BackupReason::Complete).is_none()
        || is_verification_due(status, now);
    let request = if must_read { BackupRequest::Verify(keep) } else { BackupRequest::Keep(keep) };
    (status.expires_at > Some(Time(now))).then_some(request)
}

/// Returns the URL of the repository that holds a backup, if that is not the one of `spec`.
#[must_use]
pub fn former_url<'a>(backup: &'a RaftBackup, spec: &BackupSpec) -> Option<&'a str> {
    let url = backup.status.as_ref()?.url.as_deref()?;
    (url.trim_end_matches('/') != spec.url.trim_end_matches('/')).then_some(url)
}

/// Returns the settings for reading a backup that is not in the repository of `spec`. Operators
/// before 0.5.0 recorded only its URL. Then the settings of `spec` are used, if they can fit.
#[must_use]
pub fn former_repository(backup: &RaftBackup, spec: &BackupSpec) -> Option<SourceRepository> {
    let url = former_url(backup, spec)?.to_owned();
    if let Some(recorded) = &backup.status.as_ref()?.repository {
        return Some(recorded.clone());
    }
    let present = SourceRepository::of(spec);
    if url.starts_with("pvc://") {
        let (region, endpoint, ca_ref, bucket_lookup, auth) = Default::default();
        return Some(SourceRepository {
            url,
            region,
            endpoint,
            ca_ref,
            bucket_lookup,
            auth,
            ..present
        });
    }
    let is_same_service = url.split(':').next() == spec.url.split(':').next();
    is_same_service.then_some(SourceRepository { url, ..present })
}

/// Returns the new status after the answer to [`backup_request`], and the time until the next look.
#[must_use]
pub fn backup_status(
    backup: &RaftBackup,
    answer: Option<&BackupAnswer>,
    now: Timestamp,
) -> (RaftBackupStatus, Duration) {
    let before = backup.status.clone().unwrap_or_default();
    let mut status = match answer {
        Some(BackupAnswer::Created(created)) => RaftBackupStatus::clone(created),
        Some(_) | None => before.clone(),
    };
    let mut damage = message_for(&before, BackupReason::Damaged).map(str::to_owned);
    if let Some(BackupAnswer::Kept(repository, integrity)) = answer {
        status.url = Some(repository.url.clone());
        status.repository = Some(SourceRepository::clone(repository));
        match integrity {
            Integrity::Unknown => {}
            Integrity::Intact => {
                damage = None;
                // A status that changed with every check would trigger the next check at once.
                if is_verification_due(&before, now) {
                    status.verified_at = Timestamp::from_second(now.as_second()).ok().map(Time);
                }
            }
            Integrity::Damaged(why) => {
                damage = Some(format!(
                    "the backup is damaged and cannot be restored ({why}): put the file back from \
                     a copy, or create another RaftBackup and delete this one"
                ));
            }
        }
    }
    let was_missing = message_for(&before, BackupReason::Missing).is_some();
    let age = status.time.as_ref().map(|time| now.duration_since(time.0).unsigned_abs());
    let recheck = (age.unwrap_or_default() / 10).clamp(RECHECK_PAUSES.0, RECHECK_PAUSES.1);
    let (mut is_missing, mut pause) = (was_missing, recheck);
    // A check that fails changes nothing about a snapshot.
    let is_check =
        before.expires_at.is_some() && before.expires_at == wanted_expiry(backup, &before);
    let (answer, stored) = match answer {
        Some(BackupAnswer::Failed(error)) if is_check => {
            (None, format!("the backup was stored, and cannot be checked now: {error}"))
        }
        Some(BackupAnswer::Unsupported) if is_check => {
            (None, "the backup was stored; the members' version cannot check it".to_owned())
        }
        Some(_) | None => (answer, "the backup is stored".to_owned()),
    };
    let (kept, why) = match answer {
        None if was_missing => (KeepReason::Missing, MISSING),
        None | Some(BackupAnswer::Created(_) | BackupAnswer::Kept(..)) => {
            status.expires_at = wanted_expiry(backup, &status);
            is_missing = false;
            (KeepReason::Applied, "status.expiresAt follows from spec.keepDays")
        }
        Some(BackupAnswer::Unsupported) => {
            pause = REFUSAL_PAUSE;
            let text = "the members' version cannot change how long a backup is kept, so \
                        status.expiresAt is unchanged: upgrade the cluster, or create another \
                        RaftBackup";
            (KeepReason::Unsupported, text)
        }
        Some(BackupAnswer::Missing) => {
            is_missing = true;
            (KeepReason::Missing, MISSING)
        }
        Some(BackupAnswer::Failed(error)) => {
            pause = RETRY_PAUSE;
            (KeepReason::Waiting, error.as_str())
        }
    };
    let left = status.expires_at.as_ref().map(|expiry| expiry.0.duration_since(now));
    let (reason, text) = match left {
        None => (BackupReason::Waiting, why),
        Some(_) if is_missing => (BackupReason::Missing, MISSING),
        Some(_) if let Some(damage) = &damage => (BackupReason::Damaged, damage.as_str()),
        Some(left) if left.is_positive() => {
            pause = pause.min(left.unsigned_abs());
            (BackupReason::Complete, stored.as_str())
        }
        Some(_) => (
            BackupReason::Expired,
            "spec.keepDays have passed: the cluster's spec.backup.keep now decides when the backup \
             is deleted",
        ),
    };
    let is_complete = reason == BackupReason::Complete;
    let complete = (COMPLETE, is_complete, format!("{reason:?}"), text);
    let applied = (KEEP_DAYS_APPLIED, kept == KeepReason::Applied, format!("{kept:?}"), why);
    let mut shown = vec![complete];
    shown.extend(left.map(|_| applied));
    // For kstatus. A backup that has expired has done all that was asked of it.
    let is_finished = is_complete || reason == BackupReason::Expired;
    shown.push(("Ready", is_finished, format!("{reason:?}"), text));
    if matches!(reason, BackupReason::Missing | BackupReason::Damaged) {
        shown.push(("Stalled", true, format!("{reason:?}"), text));
    }
    let generation = backup.metadata.generation.unwrap_or_default();
    let before = backup.status.as_ref().map_or(&[][..], |status| &status.conditions);
    let condition = |state| ObjectCondition::after(before, state, generation, now);
    status.conditions = shown.into_iter().map(condition).collect();
    status.observed_generation = generation;
    (status, pause)
}
