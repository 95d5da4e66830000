//! The files of segments: those that vanish under a member, and those that it no longer needs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{Disk, OpenMode, SimDisk, Survivors};
use replica::{Bootstrap, Replica};
use store::{Command, Put};

use crate::segments::{
    compact, delete, fill, filled, flip, never_verified, put, segments, settings, size,
};
use crate::test_cluster::{CLUSTER_ID, DIR, Settings, TestCluster, founded};

fn alone(settings: Settings) -> TestCluster {
    let mut cluster = TestCluster::new(settings);
    cluster.found(1);
    cluster.elect(1);
    cluster
}

fn verify(disk: &SimDisk) -> replica::VerifyReport {
    replica::verify(Arc::new(disk.fork()), DIR.as_ref()).expect("the directory can be read")
}

/// Checks that a member's files are sound, and give the same keys after a power failure.
fn check_restart(cluster: &mut TestCluster, member: u64, expected: &[String]) {
    let report = verify(&cluster.disk(member));
    assert!(report.is_sound(), "{report}");
    cluster.crash(member, Survivors::None);
    cluster.restart(member);
    cluster.run(30);
    assert_eq!(cluster.contents(member), expected, "member {member} after the restart");
}

#[test]
fn single_member_writes_deleted_and_replaced_segments_again() {
    let harms: [fn(&SimDisk, &Path); 2] = [SimDisk::take_away, |disk, path| disk.put(path, b"x")];
    for harm in harms {
        let mut cluster = alone(never_verified());
        fill(&mut cluster, 0..20);
        let (disk, before) = (cluster.disk(1), cluster.contents(1));
        segments(&disk).iter().for_each(|path| harm(&disk, path));
        let harmed = segments(&disk);
        cluster.run(100);
        let replaced = cluster.status(1).replaced;
        assert!(replaced[0].damage.contains("deleted or replaced"), "{replaced:?}");
        assert!(segments(&disk).iter().all(|path| !harmed.contains(path)), "{harmed:?}");
        check_restart(&mut cluster, 1, &before);
    }
}

/// Deletes the files of a member whose paths contain one of these texts.
fn take_away(disk: &SimDisk, texts: &[&str]) {
    let is_named = |path: &&PathBuf| texts.iter().any(|it| path.to_string_lossy().contains(it));
    disk.paths().iter().filter(is_named).for_each(|path| disk.take_away(path));
}

#[test]
fn idle_member_writes_a_deleted_checkpoint_again() {
    let mut cluster = alone(never_verified());
    fill(&mut cluster, 0..60);
    cluster.run(200);
    let expected = cluster.contents(1);
    // The second time, nothing was applied since the checkpoint.
    for _ in 0..2 {
        take_away(&cluster.disk(1), &["/checkpoint-"]);
        cluster.run(55);
    }
    check_restart(&mut cluster, 1, &expected);
}

#[test]
fn segments_without_log_and_checkpoint_are_not_taken_for_an_empty_directory() {
    let mut cluster = alone(settings(None));
    fill(&mut cluster, 0..60);
    cluster.close(1);
    let disk = cluster.disk(1);
    take_away(&disk, &["/checkpoint-", ".wal"]);
    let (files, options) = (disk.paths(), settings(None).options(1, 1));
    let fault = Replica::create(Arc::new(disk.clone()), options, founded(1)).unwrap_err();
    assert!(fault.to_string().contains("segments, but no log"), "{fault}");
    assert_eq!(disk.paths(), files);
}

#[test]
fn truncated_segment_is_repaired_by_another_member() {
    let mut cluster = filled(never_verified());
    let (disk, before) = (cluster.disk(2), cluster.contents(2));
    disk.open(&segments(&disk)[0], OpenMode::Write).unwrap().set_len(100).unwrap();
    cluster.run(100);
    check_restart(&mut cluster, 2, &before);
}

#[test]
fn checkpoint_notices_that_a_segment_is_gone() {
    let mut cluster = alone(never_verified());
    fill(&mut cluster, 0..20);
    let disk = cluster.disk(1);
    disk.take_away(&segments(&disk)[0]);
    // No time passes, so nothing but the checkpoints looks at the files.
    fill(&mut cluster, 20..40);
    let before = cluster.contents(1);
    assert_eq!(cluster.status(1).replaced.len(), 1);
    check_restart(&mut cluster, 1, &before);
}

#[test]
fn verify_finds_damage_in_each_file_after_a_repair() {
    let mut cluster = filled(settings(None));
    let disk = cluster.disk(2);
    flip(&disk, &segments(&disk)[0]);
    cluster.run(150);
    assert!(verify(&disk).is_sound(), "{}", verify(&disk));
    for path in segments(&disk) {
        let copy = disk.fork();
        copy.flip(&path, 20 * 8);
        assert!(!verify(&copy).is_sound(), "{} is not checked", path.display());
    }
}

#[test]
fn verify_names_a_file_that_no_checkpoint_uses() {
    let mut cluster = alone(never_verified());
    fill(&mut cluster, 0..20);
    let (disk, used) = (cluster.disk(1), segments(&cluster.disk(1)).swap_remove(0));
    let name = used.file_name().unwrap().to_str().unwrap();
    let later = format!("{DIR}/segment-00000000000fffff-{}", &name[name.len() - 16..]);
    disk.put(later.as_ref(), &disk.contents(&used).unwrap());
    let report = verify(&disk);
    assert!(report.is_sound() && report.to_string().contains(name), "{report}");
}

#[test]
fn idle_member_frees_less_than_a_full_segment() {
    let mut large = Settings { command_bytes_max: 1 << 20, ..never_verified() };
    (large.storage.segment_bytes, large.snapshot_log_bytes_min) = (3 << 20, u64::MAX / 2);
    large.segment_bytes = 1 << 20;
    let mut cluster = alone(large);
    while segments(&cluster.disk(1)).is_empty() {
        let value = vec![7; 100_000].into();
        cluster.propose(1, Command::Put(Put { value, ..put("key") }));
    }
    delete(&mut cluster, "key", "");
    compact(&mut cluster);
    cluster.run(30);
    assert!(size(&cluster.disk(1)) < 1000, "{} bytes are left", size(&cluster.disk(1)));
}

/// Returns a cluster that feeds a new member 4, whose disk has space for this many more bytes.
fn feeding(free_bytes: usize) -> TestCluster {
    let mut cluster = filled(settings(None));
    cluster.create(4, Bootstrap::Joining { cluster_id: CLUSTER_ID });
    let disk = cluster.disk(4);
    let used: usize = disk.paths().iter().filter_map(|it| disk.contents(it)).flatten().count();
    disk.set_capacity(Some((used + free_bytes) as u64));
    let changes = vec![raft::membership::Change::AddLearner(raft::MemberId(4))];
    let attributes = crate::test_cluster::attributes(4);
    let context = store::MembershipContext::Added { member: 4, attributes };
    cluster.ask(1, |ticket| replica::Event::ChangeMembership { ticket, changes, context });
    cluster.run(5);
    cluster
}

#[test]
fn new_member_continues_when_its_disk_has_space_again() {
    for free_bytes in (0..40_000).step_by(2500) {
        let mut cluster = feeding(free_bytes);
        fill(&mut cluster, 60..70);
        cluster.run(5);
        cluster.disk(4).set_capacity(None);
        cluster.run(30);
        assert_eq!(cluster.contents(4), cluster.contents(1), "{free_bytes} bytes were free");
        assert_eq!(cluster.status(4).shortage, None, "{free_bytes} bytes were free");
    }
}

#[test]
fn member_reports_that_a_snapshot_does_not_fit_for_as_long_as_it_is_sent() {
    let mut cluster = feeding(20_000);
    for _ in 0..150 {
        let shortage = cluster.status(4).shortage.expect("the snapshot does not fit");
        assert!(shortage.error.contains("the leader's data"), "{shortage:?}");
        cluster.run(1);
    }
    cluster.isolate(4);
    cluster.run(110);
    assert_eq!(cluster.status(4).shortage, None);
}

#[test]
fn new_member_with_a_full_disk_continues_when_the_store_has_shrunk() {
    let mut cluster = feeding(20_000);
    assert!(cluster.contents(4).is_empty(), "the store fits");
    delete(&mut cluster, "key0", "key9");
    fill(&mut cluster, 60..75);
    compact(&mut cluster);
    for _ in 0..30 {
        cluster.run(1);
        // Unlike a real disk, this one frees the space of deleted files only at a sync.
        cluster.disk(4).sync_dir(DIR.as_ref()).unwrap();
    }
    assert_eq!(cluster.contents(4).len(), 16);
}

#[test]
fn member_that_missed_a_compaction_keeps_its_own_segments() {
    let mut cluster = filled(settings(None));
    cluster.isolate(3);
    // Cleaning gives the leader other files for the keys that are left.
    (0..60).step_by(2).for_each(|key| delete(&mut cluster, &format!("key{key}"), ""));
    fill(&mut cluster, 1..2);
    fill(&mut cluster, 60..65);
    compact(&mut cluster);
    for _ in 0..40 {
        cluster.tick(1);
        cluster.stabilize();
    }
    cluster.heal();
    cluster.run(5);
    let expected = cluster.contents(1);
    assert_eq!(cluster.replica(3).digest(), cluster.replica(1).digest());
    assert!((1..20 * 500).contains(&cluster.sent_bytes), "{} bytes were sent", cluster.sent_bytes);
    check_restart(&mut cluster, 3, &expected);
}

#[test]
fn member_is_not_sent_what_it_has_only_in_its_log() {
    let mut large = never_verified();
    (large.storage.segment_bytes, large.snapshot_log_bytes_min) = (40_000, u64::MAX / 2);
    let mut cluster = filled(large);
    cluster.isolate(3);
    fill(&mut cluster, 60..80);
    cluster.heal();
    cluster.run(5);
    assert_eq!(cluster.contents(3), cluster.contents(1));
    assert!((1..30 * 500).contains(&cluster.sent_bytes), "{} bytes were sent", cluster.sent_bytes);
}
