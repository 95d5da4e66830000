//! Each fault of a healthy cluster gives its finding, and no other.

use etcd_api::holdfast::{BackupAge, CertificateEnd, Comparison, RaisedAlarm, Vitals};

use super::*;

fn healthy() -> OverviewResponse {
    let end = CertificateEnd { flag: "--cert-file".into(), seconds_left: 1 << 30 };
    let state = MemberState {
        version: "0.3.0".into(),
        uptime_micros: 1,
        leader: 1,
        quota_bytes: 100,
        volume_bytes: 1000,
        volume_free_bytes: 900,
        backup: Some(BackupAge { age_millis: Some(1), is_failing: false }),
        comparison: Some(Comparison {
            verdict: ComparisonVerdict::Equal.into(),
            ..Default::default()
        }),
        vitals: Some(Vitals {
            certificates: vec![end],
            index_limit_bytes: 100,
            ..Default::default()
        }),
        ..Default::default()
    };
    let member = |id| MemberOverview {
        id,
        name: format!("m{id}"),
        has_started: true,
        state: Some(state.clone()),
        ..Default::default()
    };
    OverviewResponse { members: (1..=3).map(member).collect(), ..Default::default() }
}

fn problems(overview: &OverviewResponse) -> String {
    let found = judge(overview).into_iter().filter(|it| it.severity() != Passed);
    let found = found.inspect(|it| assert!(!it.remedy.is_empty(), "{it:?}"));
    Vec::from_iter(found.map(|it| format!("{:?} {}", it.severity(), it.topic))).join(", ")
}

fn vitals(state: &mut MemberState) -> &mut Vitals {
    state.vitals.as_mut().unwrap()
}

#[test]
fn each_fault_of_the_leader_is_found() {
    assert_eq!((judge(&healthy()).len(), &*problems(&healthy())), (8, ""));
    let check = |expected: &str, fault: fn(&mut MemberState)| {
        let mut overview = healthy();
        fault(overview.members[0].state.as_mut().unwrap());
        assert_eq!(problems(&overview), expected);
    };
    check("Failed data", |it| {
        it.comparison.as_mut().unwrap().set_verdict(ComparisonVerdict::Forked)
    });
    check("Failed backups", |it| it.backup.as_mut().unwrap().is_failing = true);
    check("Failed backups", |it| it.backup = None);
    check("", |it| vitals(it).disk_wait_millis = 4999);
    check("Failed quorum", |it| vitals(it).disk_wait_millis = 5000);
    check("Warning certificates", |it| vitals(it).certificates[0].seconds_left = 1_000_000);
    check("Failed certificates", |it| vitals(it).certificates[0].seconds_left = i64::MIN);
    check("Warning backups", |it| vitals(it).backup_url_hash = 1);
    check("Warning backups", |it| vitals(it).has_backups_of_namesake = true);
    check("Warning data", |it| it.comparison = Some(Comparison::default()));
    check("Warning space", |it| it.live_bytes = 80);
    check("Failed space", |it| it.history_bytes = 195);
    check("Failed space", |it| it.volume_free_bytes = 10);
    check("Warning memory", |it| vitals(it).index_bytes = 85);
    check("Warning clocks", |it| vitals(it).clock_ahead_millis = -5000);
    check("Warning versions", |it| it.version = "0.4.0".into());
    check("Warning versions", |it| it.vitals = None);
}

#[test]
fn majority_is_of_all_voters_whatever_the_survivor_believes() {
    let mut overview = healthy();
    overview.members[2].state = None;
    assert_eq!(problems(&overview), "Failed quorum");
    overview.members[1].state = None;
    assert_eq!(judge(&overview)[0].message, "no leader is known: 1 of 3 voters answer");
}

#[test]
fn alarms_fail_and_absent_backups_warn() {
    let mut overview = healthy();
    overview.members.iter_mut().flat_map(|it| &mut it.state).for_each(|it| it.backup = None);
    overview.alarms =
        ["NOSPACE", "CORRUPT"].map(|it| RaisedAlarm { member_id: 1, name: it.into() }).into();
    assert_eq!(problems(&overview), "Failed data, Warning backups, Failed space");
}

#[test]
fn source_that_writes_after_a_promotion_fails() {
    let mut overview = OverviewResponse { source_writes: true, ..healthy() };
    overview.set_follow_state(FollowState::Promoted);
    assert_eq!(problems(&overview), "Failed following");
}

#[test]
fn added_member_that_has_not_started_does_not_hide_the_leader() {
    let mut overview = healthy();
    overview.members.truncate(2);
    overview.members[1].state = None;
    assert_eq!(judge(&overview)[0].message, "no leader is known: 1 of 2 voters answer");

    overview.members[1].has_started = false;
    let found = judge(&overview);
    assert!(found[0].message.ends_with("has never started"), "{found:?}");
    assert!(found.iter().all(|it| !it.remedy.contains("recover")), "{found:?}");
}

#[test]
fn missing_comparison_is_blamed_on_the_version_only_if_a_member_is_old() {
    let blames_version = |overview: &OverviewResponse| {
        let found = judge(overview).into_iter().find(|it| it.topic == "data").unwrap();
        assert_eq!(found.severity(), Warning);
        found.remedy.contains("0.3.0")
    };
    let mut overview = healthy();
    overview.members[0].state.as_mut().unwrap().comparison = Some(Comparison::default());
    assert!(!blames_version(&overview));
    overview.members[1].state.as_mut().unwrap().comparison = None;
    assert!(blames_version(&overview));
}

#[test]
fn certificate_of_a_client_that_may_be_retired_never_fails() {
    let severity = |days: i64, directory: Option<&str>| {
        let certificate = ClientCertificate {
            user: "app".into(),
            seconds_left: days * 24 * 3600,
            renewal: String::new(),
            directory: directory.map(Into::into),
        };
        certificate.judge().map(|found| found.severity())
    };
    let days = [29, 27, 2, -1];
    let present = days.map(|days| severity(days, Some("clients/app")));
    assert_eq!(present, [None, Some(Warning), Some(Failed), Some(Failed)]);
    assert_eq!(days.map(|days| severity(days, None)), [None, Some(Warning), Some(Warning), None]);
}
