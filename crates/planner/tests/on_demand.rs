//! Tests the decisions about a `RaftBackup`.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use planner::crd::{ConditionStatus, RaftBackup, RaftBackupSpec, RaftBackupStatus};
use planner::{BackupAnswer, BackupRequest, Integrity, backup_request, backup_status};

fn days(days: u64) -> Duration {
    Duration::from_hours(24 * days)
}

fn kept(integrity: Integrity) -> Option<BackupAnswer> {
    Some(BackupAnswer::Kept(serde_yaml::from_str("url: pvc://new").unwrap(), integrity))
}

/// Stores the status after an answer on some day. Returns the day of the expiry and the reasons.
fn answer(backup: &mut RaftBackup, day: u64, answer: Option<BackupAnswer>) -> String {
    let (status, _) = backup_status(backup, answer.as_ref(), Timestamp::UNIX_EPOCH + days(day));
    let holds = |kind| {
        status.conditions.iter().any(|it| it.r#type == kind && it.status == ConditionStatus::True)
    };
    let reason = &*status.conditions[0].reason;
    assert_eq!(holds("Ready"), ["Complete", "Expired"].contains(&reason), "{reason}");
    assert_eq!(holds("Stalled"), ["Missing", "Damaged"].contains(&reason), "{reason}");
    let own = status.conditions.iter().take_while(|found| found.r#type != "Ready");
    let reasons: Vec<&str> = own.map(|found| &*found.reason).collect();
    let expiry = status.expires_at.as_ref().map(|time| time.0.as_second() / 86_400);
    let text = format!("{expiry:?} {}", reasons.join(" "));
    backup.status = Some(status);
    text
}

/// Returns a backup that was taken on day 0, and is kept for 30 days.
fn stored() -> RaftBackup {
    let spec = RaftBackupSpec { cluster: "demo".to_owned(), keep_days: 30 };
    let mut backup = RaftBackup::new("now", spec);
    let failed = BackupAnswer::Failed("no leader".to_owned());
    assert_eq!(answer(&mut backup, 0, Some(failed)), "None Waiting", "it is not stored");
    assert_eq!(
        backup_request(&backup, Timestamp::UNIX_EPOCH),
        Some(BackupRequest::Create(days(30))),
        "it is repeated"
    );
    let made = RaftBackupStatus { time: Some(Time(Timestamp::UNIX_EPOCH)), ..Default::default() };
    let made = BackupAnswer::Created(Box::new(made));
    assert_eq!(answer(&mut backup, 0, Some(made)), "Some(30) Complete Applied", "it is stored");
    assert_eq!(
        backup_request(&backup, Timestamp::UNIX_EPOCH),
        Some(BackupRequest::Verify(days(30))),
        "it is checked"
    );
    backup
}

#[test]
fn changed_keep_days_are_shown_only_when_the_leader_has_confirmed_them() {
    let mut backup = stored();
    backup.spec.keep_days = 365;
    for (refusal, shown) in [
        (BackupAnswer::Failed("no leader".to_owned()), "Some(30) Complete Waiting"),
        (BackupAnswer::Unsupported, "Some(30) Complete Unsupported"),
    ] {
        assert_eq!(answer(&mut backup, 1, Some(refusal)), shown);
        assert_eq!(
            backup_request(&backup, Timestamp::UNIX_EPOCH),
            Some(BackupRequest::Keep(days(365)))
        );
    }
    assert_eq!(answer(&mut backup, 1, kept(Integrity::Unknown)), "Some(365) Complete Applied");
    assert_eq!(backup_request(&backup, Timestamp::UNIX_EPOCH + days(365)), None, "it has expired");
}

#[test]
fn expired_backup_is_kept_again_only_if_it_exists() {
    let mut backup = stored();
    assert_eq!(answer(&mut backup, 31, None), "Some(30) Expired Applied");
    backup.spec.keep_days = 60;
    assert_eq!(backup_request(&backup, Timestamp::UNIX_EPOCH), Some(BackupRequest::Keep(days(60))));
    let again = answer(&mut backup.clone(), 31, kept(Integrity::Unknown));
    assert_eq!(again, "Some(60) Complete Applied");
    assert_eq!(answer(&mut backup, 31, Some(BackupAnswer::Missing)), "Some(30) Missing Missing");
}

#[test]
fn missing_backup_is_not_complete_again_when_keep_days_change_back() {
    let mut backup = stored();
    backup.spec.keep_days = 60;
    answer(&mut backup, 1, Some(BackupAnswer::Missing));
    backup.spec.keep_days = 30;
    assert_eq!(answer(&mut backup, 1, None), "Some(30) Missing Missing");
}

#[test]
fn stored_backup_is_complete_only_as_long_as_the_leader_finds_it() {
    let mut backup = stored();
    let failed = || Some(BackupAnswer::Failed("no leader".to_owned()));
    assert_eq!(answer(&mut backup, 1, failed()), "Some(30) Complete Applied");
    let said = &backup.status.as_ref().unwrap().conditions[0].message;
    assert_eq!(said, "the backup was stored, and cannot be checked now: no leader");
    assert_eq!(answer(&mut backup, 1, Some(BackupAnswer::Missing)), "Some(30) Missing Missing");
    assert_eq!(answer(&mut backup, 1, failed()), "Some(30) Missing Missing");
    assert_eq!(answer(&mut backup, 1, kept(Integrity::Unknown)), "Some(30) Complete Applied");
    let pause = |age| backup_status(&backup, None, Timestamp::UNIX_EPOCH + age).1.as_secs();
    assert_eq!([Duration::ZERO, Duration::from_hours(1), days(9)].map(pause), [60, 360, 3600]);
}

#[test]
fn damaged_backup_is_not_complete_until_it_was_read_without_damage() {
    let mut backup = stored();
    let damaged = kept(Integrity::Damaged("chunk 1".to_owned()));
    assert_eq!(answer(&mut backup, 1, damaged), "Some(30) Damaged Applied");
    for unread in [kept(Integrity::Unknown), Some(BackupAnswer::Failed("no leader".to_owned()))] {
        assert_eq!(answer(&mut backup, 1, unread), "Some(30) Damaged Applied");
    }
    assert_eq!(answer(&mut backup, 1, kept(Integrity::Intact)), "Some(30) Complete Applied");
}

#[test]
fn large_backup_is_read_less_often_as_it_ages_and_a_small_one_at_every_check() {
    let days_of_reading = |size: u64| {
        let mut backup = stored();
        backup.status.as_mut().unwrap().size_bytes = Some(size.to_string());
        Vec::from_iter((1..30).filter(|day| {
            let request = backup_request(&backup, Timestamp::UNIX_EPOCH + days(*day));
            let reads = request == Some(BackupRequest::Verify(days(30)));
            answer(
                &mut backup,
                *day,
                kept(if reads { Integrity::Intact } else { Integrity::Unknown }),
            );
            reads
        }))
    };
    assert_eq!(days_of_reading(1 << 30), [1, 2, 4, 8, 15, 22, 29]);
    assert_eq!(days_of_reading(1 << 20).len(), 29);
}

#[test]
fn backup_that_was_copied_to_the_new_repository_is_restored_from_there() {
    let mut backup = stored();
    backup.status.as_mut().unwrap().url = Some("pvc://old".to_owned());
    let spec = serde_yaml::from_str("url: pvc://new").unwrap();
    assert_eq!(planner::former_url(&backup, &spec), Some("pvc://old"));
    answer(&mut backup, 1, kept(Integrity::Unknown));
    assert_eq!(planner::former_url(&backup, &spec), None);
}
