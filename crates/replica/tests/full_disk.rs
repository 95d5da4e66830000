//! Members with segments whose disks a client fills: deletion and compaction must free them.

use disk::Disk;
use replica::{StorageFormat, StorageOptions};
use store::Command;

use crate::segments::{compact, delete, never_verified, put};
use crate::test_cluster::{DIR, Settings, TestCluster};

/// Returns a cluster whose members have disks of these sizes, in bytes.
fn with_disks(capacities: &[Option<u64>]) -> TestCluster {
    let storage = StorageOptions { segment_bytes: 64 << 10, ..never_verified().storage };
    let settings = Settings { storage, snapshot_log_bytes_min: 1 << 20, ..never_verified() };
    let mut cluster = TestCluster::new(settings);
    cluster.found(capacities.len() as u64);
    cluster.elect(1);
    for (member, capacity) in (1..).zip(capacities) {
        cluster.disk(member).set_capacity(*capacity);
    }
    cluster
}

fn run(cluster: &mut TestCluster, ticks: u32) {
    for _ in 0..ticks {
        cluster.run(1);
        // Unlike a real disk, this one frees the space of deleted files only at a sync.
        for disk in cluster.up().into_iter().map(|member| cluster.disk(member)) {
            disk.sync_dir(DIR.as_ref()).expect("the disk works");
        }
    }
}

/// Writes eight keys in each tick, with the prefixes `0` to `7`, whether they are refused or not.
fn flood(cluster: &mut TestCluster, ticks: std::ops::Range<u32>) {
    for tick in ticks {
        for prefix in 0..8 {
            cluster.propose(1, Command::Put(put(&format!("{prefix}/{tick}"))));
            cluster.stabilize();
        }
        run(cluster, 1);
    }
}

/// Fills the disks, deletes seven of eight keys in all segments, and fills the disks again.
fn check_recovery(capacities: &[Option<u64>]) {
    let mut cluster = with_disks(capacities);
    flood(&mut cluster, 0..250);
    let full = cluster.contents(1).len();
    assert!((300..2000).contains(&full), "{capacities:?} hold {full} keys");
    assert!(!cluster.published(1).alarms.is_empty(), "{capacities:?} raise no alarm");
    delete(&mut cluster, "0", "7");
    // A follower whose commands were refused forwards the next ones after a tick.
    run(&mut cluster, 2);
    assert!(cluster.contents(1).len() <= full / 8, "{capacities:?} take no deletion");
    compact(&mut cluster);
    run(&mut cluster, 100);
    flood(&mut cluster, 250..400);
    let again = cluster.contents(1).len();
    assert!(full * 3 / 4 < again, "{capacities:?} held {full} keys, and now {again}");
}

#[test]
fn single_member_frees_its_full_disk() {
    for capacity in (500_000..570_000).step_by(7000) {
        check_recovery(&[Some(capacity)]);
    }
}

#[test]
fn three_members_free_their_full_disks() {
    for capacity in (500_000..570_000).step_by(23_000) {
        check_recovery(&[Some(capacity), Some(capacity + 10_000), Some(capacity + 30_000)]);
    }
}

#[test]
fn leader_with_space_stops_the_writes_while_a_majority_can_still_log_a_deletion() {
    check_recovery(&[None, Some(500_000), Some(510_000)]);
}

#[test]
fn full_disk_of_a_follower_stops_no_write() {
    let mut cluster = with_disks(&[None, None, Some(200_000)]);
    flood(&mut cluster, 0..100);
    assert!(cluster.status(3).shortage.is_some());
    assert_eq!(cluster.contents(1).len(), 800);
}

#[test]
fn disks_with_room_for_the_log_but_for_no_checkpoint_raise_the_alarm_and_take_deletions() {
    for first_small in [1, 2] {
        let mut settings = crate::segments::settings(Some(StorageFormat::Snapshots));
        settings.storage.replayed_bytes_max = 20_000;
        let mut cluster = TestCluster::new(settings);
        cluster.found(3);
        cluster.elect(1);
        (first_small..=3).for_each(|member| cluster.disk(member).set_capacity(Some(600_000)));
        flood(&mut cluster, 0..120);
        assert!(!cluster.published(1).alarms.is_empty(), "writes stop without an alarm");
        delete(&mut cluster, "0", "8");
        run(&mut cluster, 2);
        compact(&mut cluster);
        run(&mut cluster, 400);
        assert!(cluster.contents(2).is_empty() && cluster.published(1).alarms.is_empty());
    }
}
