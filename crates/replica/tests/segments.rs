//! Members that keep their keys in segments: power failures, feeding, space, and damage.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{SimDisk, Survivors};
use raft::Body;
use replica::{
    Bootstrap, Fault, PeerMessage, Replica, SnapshotReader, SnapshotReceiver, StorageFormat,
    StorageOptions,
};
use store::{
    Command, Compare, CompareResult, CompareWith, DeleteRange, History, Operation, Put, Txn,
};

use crate::crash::{self, Run};
use crate::draw;
use crate::test_cluster::{DIR, Settings, TestCluster, empty_disk, founded};

/// Settings with which every saved value is evicted, and a few values fill a segment.
pub(crate) fn settings(format: Option<StorageFormat>) -> Settings {
    let storage = StorageOptions { verify_ticks: 50, ..StorageOptions::new(format, 0, 100) };
    Settings { storage, ..crash::settings() }
}

fn open(disk: &SimDisk, format: Option<StorageFormat>) -> Result<Replica, Fault> {
    Replica::open(Arc::new(disk.clone()), settings(format).options(1, 2))
}

/// Returns a member that has written some values in a format.
fn used(format: Option<StorageFormat>, writes: u64) -> Run {
    let (disk, options) = (empty_disk(1), settings(format).options(1, 1));
    let replica = Replica::create(Arc::new(disk.clone()), options, founded(1));
    let mut run = Run::new(disk, replica.expect("it can be created"));
    run.work(0, writes).expect("the power stays on");
    run
}

pub(crate) fn segments(disk: &SimDisk) -> Vec<PathBuf> {
    disk.paths().into_iter().filter(|path| path.to_string_lossy().contains("/segment-")).collect()
}

pub(crate) fn size(disk: &SimDisk) -> usize {
    segments(disk).iter().filter_map(|path| disk.contents(path)).map(|file| file.len()).sum()
}

/// Restarts the member of `before` with a format and lets it work, while the power fails at each
/// call in turn. Returns the last run, in which it stayed on.
fn cut_power_at_every_call(before: &Run, format: Option<StorageFormat>, writes: u64) -> Run {
    for nth in 1.. {
        let disk = before.disk.fork();
        disk.kill();
        disk.cut_power_at(disk.calls() + nth);
        let mut run = open(&disk, format).ok().map(|replica| before.followed_by(replica));
        if let Some(mut run) = run.take_if(|run| {
            run.disk = disk.clone();
            run.work(100, writes).is_some() && !disk.is_off()
        }) {
            run.disk.cut_power_at(u64::MAX);
            run.work(200, 1).expect("the power stays on");
            return run;
        }
        for survivors in Survivors::EACH {
            let disk = disk.fork();
            disk.crash(survivors);
            let replica = open(&disk, None);
            let replica = replica.unwrap_or_else(|it| panic!("call {nth}: {}", draw::fault(&it)));
            assert_eq!(replica.damage(), None, "call {nth}, {survivors:?}");
            let mut next = run.as_ref().unwrap_or(before).followed_by(replica);
            next.disk = disk;
            next.work(200, 1).expect("the power stays on");
            next.check_contents();
        }
    }
    unreachable!("the work ends")
}

#[test]
fn power_may_fail_at_every_call_of_checkpoints_and_cleaning() {
    let before = used(None, 100);
    let last = cut_power_at_every_call(&before, None, 24);
    let (old, new) = (segments(&before.disk), segments(&last.disk));
    assert!(old.iter().any(|path| !new.contains(path)), "no segment was deleted");
    assert!(last.replica.published().view.get(b"key6").unwrap().is_cold());
}

#[test]
fn power_may_fail_at_every_call_of_the_switch_to_segments() {
    let before = used(Some(StorageFormat::Snapshots), 40);
    let kept = open(&before.disk.fork(), None).unwrap();
    assert_eq!(kept.status().storage_format, Some(StorageFormat::Snapshots));
    let last = cut_power_at_every_call(&before, Some(StorageFormat::Segments), 8);
    last.check_contents();
    let disk = last.disk.clone();
    last.close();
    assert_eq!(
        open(&disk.fork(), None).unwrap().status().storage_format,
        Some(StorageFormat::Segments)
    );
    let refused = open(&disk, Some(StorageFormat::Snapshots)).unwrap_err();
    assert!(matches!(refused, Fault::HasSegments(_)), "{refused}");
}

#[test]
fn restored_member_exists_only_with_all_its_segments() {
    let source = used(None, 7);
    let mut state = source.replica.snapshot().into_state_machine();
    state.reset_for_new_cluster(0, History::Kept);
    let Bootstrap::NewCluster { cluster_id, membership, members } = founded(1) else { panic!() };
    let restored =
        Bootstrap::Restored { cluster_id, membership, members, snapshot: state.snapshot() };
    let create = |disk: &SimDisk| {
        Replica::create(Arc::new(disk.clone()), settings(None).options(1, 1), restored.clone())
    };
    // Each seed lets other names survive.
    for (nth, seed) in (1..).flat_map(|nth| (0..8).map(move |seed| (nth, seed))) {
        let disk = empty_disk(seed);
        disk.cut_power_at(disk.calls() + nth);
        if create(&disk).is_ok() {
            break;
        }
        disk.crash(Survivors::Any);
        let exists = Replica::exists(&disk, DIR.as_ref()).unwrap();
        let replica = if exists { open(&disk, None) } else { create(&disk) };
        source.followed_by(replica.unwrap()).check_contents();
    }
}

#[test]
fn single_member_undoes_damage_in_its_newest_segment_by_the_log() {
    let run = used(None, 7);
    let newest = segments(&run.disk).pop().unwrap();
    run.disk.kill();
    flip(&run.disk, &newest);
    let report = replica::verify(Arc::new(run.disk.fork()), DIR.as_ref()).unwrap();
    assert!(!report.is_sound() && report.to_string().contains("/segment-"), "{report}");
    let replica = open(&run.disk, None).unwrap();
    assert!(replica.damage().unwrap().contains("/segment-"), "{:?}", replica.damage());
    let mut next = run.followed_by(replica);
    next.work(100, 1).unwrap();
    next.check_contents();
}

/// Returns a single member whose oldest segment has lost its index and the value of `key0`.
fn with_ruined_segment() -> TestCluster {
    let mut cluster = TestCluster::new(settings(None));
    cluster.found(1);
    cluster.elect(1);
    fill(&mut cluster, 0..60);
    cluster.run(2);
    let (disk, oldest) = (cluster.disk(1), segments(&cluster.disk(1)).swap_remove(0));
    flip(&disk, &oldest);
    let len = disk.contents(&oldest).expect("it is there").len() as u64;
    disk.flip(&oldest, 8 * (len - 20));
    cluster
}

#[test]
fn single_member_starts_again_after_a_segment_has_lost_its_index_and_a_value() {
    let mut cluster = with_ruined_segment();
    cluster.run(200);
    assert_eq!(cluster.status(1).lost_len, 1);
    let files = segments(&cluster.disk(1));
    cluster.run(200);
    assert_eq!(segments(&cluster.disk(1)), files, "the segment is written again and again");
    cluster.crash(1, Survivors::None);
    cluster.restart(1);
    cluster.elect(1);
    assert!(cluster.published(1).view.get(b"key0").unwrap().load().is_err());
    for key in (1..60).map(|number| format!("key{number}")) {
        assert_eq!(cluster.value(1, &key).as_bytes(), put(&key).value);
    }
}

/// Damages the first value of a segment.
pub(crate) fn flip(disk: &SimDisk, path: &Path) {
    disk.flip(path, 100 * 8);
}

pub(crate) fn put(key: &str) -> Put {
    Put { key: key.to_owned().into(), value: format!("{key:500}").into(), ..Put::default() }
}

pub(crate) fn fill(cluster: &mut TestCluster, keys: std::ops::Range<u64>) {
    for key in keys {
        cluster.propose(1, Command::Put(put(&format!("key{key}"))));
        cluster.stabilize();
    }
}

/// Returns three members with 60 keys.
pub(crate) fn filled(settings: Settings) -> TestCluster {
    let mut cluster = TestCluster::new(settings);
    cluster.found(3);
    cluster.elect(1);
    fill(&mut cluster, 0..60);
    cluster.run(2);
    cluster
}

pub(crate) fn compact(cluster: &mut TestCluster) {
    let revision = cluster.published(1).view.revision().0.cast_signed();
    cluster.propose(1, Command::Compact { revision });
    cluster.stabilize();
}

pub(crate) fn delete(cluster: &mut TestCluster, key: &str, range_end: &str) {
    let (key, range_end) = (key.to_owned().into(), range_end.to_owned().into());
    cluster.propose(1, Command::DeleteRange(DeleteRange { key, range_end, previous: false }));
    cluster.stabilize();
}

/// Returns a cluster whose member 3 has missed a deletion and 20 keys, and can be reached again.
fn with_member_behind(is_compacted: bool) -> TestCluster {
    let mut cluster = filled(settings(None));
    cluster.isolate(3);
    delete(&mut cluster, "key7", "");
    fill(&mut cluster, 60..80);
    if is_compacted {
        compact(&mut cluster);
    }
    cluster.heal();
    cluster
}

#[test]
fn member_that_is_behind_gets_only_what_it_lacks() {
    for is_compacted in [false, true] {
        let mut cluster = with_member_behind(is_compacted);
        cluster.run(5);
        assert_eq!(cluster.contents(3), cluster.contents(1));
        assert_eq!(cluster.contents(3).len(), 79);
        let sent = cluster.sent_bytes;
        assert!((20 * 500..40 * 500).contains(&sent), "{sent} bytes were sent");
    }
}

#[test]
fn power_may_fail_at_every_call_of_a_member_that_is_fed() {
    let mut resumed = 0;
    for nth in 1.. {
        let mut cluster = with_member_behind(nth % 2 == 0);
        let disk = cluster.disk(3);
        disk.cut_power_at(disk.calls() + nth);
        cluster.run(3);
        if !disk.is_off() {
            break;
        }
        cluster.crash(3, Survivors::EACH[usize::try_from(nth / 2 % 4).unwrap()]);
        cluster.restart(3);
        cluster.sent_bytes = 0;
        cluster.run(30);
        assert_eq!(cluster.contents(3), cluster.contents(1), "call {nth}");
        resumed += usize::from((1..10 * 500).contains(&cluster.sent_bytes));
    }
    assert!(resumed > 0, "no transfer has kept its files");
}

/// Returns a cluster whose first member begins to send 20 keys to the third.
pub(crate) fn begin_transfer() -> (TestCluster, SnapshotReader, SnapshotReceiver) {
    let mut cluster = filled(Settings { catch_up_bytes: 1000, ..settings(None) });
    cluster.isolate(3);
    fill(&mut cluster, 60..80);
    cluster.heal();
    let announcement = |cluster: &TestCluster| {
        cluster.in_flight().iter().find_map(|one| {
            let PeerMessage::Raft(message) = &one.message else { return None };
            matches!(message.body, Body::InstallSnapshot { .. }).then(|| message.clone())
        })
    };
    cluster.tick(1);
    let message = loop {
        match announcement(&cluster) {
            Some(message) => break message,
            None => cluster.deliver(|_| true),
        }
    };
    cluster.discard(|one| one.to == 3);
    let mut reader = cluster.replica(1).snapshot_store().read(&message).expect("it is announced");
    let mut receiver =
        cluster.replica(3).snapshot_store().receive(&message).expect("the disk has space");
    reader.send_segments(receiver.stock().expect("it takes segments")).expect("no value is lost");
    (cluster, reader, receiver)
}

#[test]
fn leader_drops_its_log_during_a_long_transfer_and_then_sends_the_rest() {
    let (mut cluster, mut reader, mut receiver) = begin_transfer();
    let offered = cluster.status(1).applied;
    for first in (80..160).step_by(10) {
        fill(&mut cluster, first..first + 10);
        cluster.run(1);
    }
    assert!(offered < cluster.status(1).core.base.index, "the log still waits for the transfer");
    assert_eq!(cluster.sent_bytes, 0, "a second transfer runs beside the first");
    let mut file = Vec::new();
    while reader.read_into(&mut file).unwrap() {}
    drop(reader);
    receiver.push(&file).unwrap();
    cluster.feed(3, replica::Event::SnapshotReceived { message: receiver.finish().unwrap() });
    cluster.run(5);
    assert_eq!(cluster.contents(3), cluster.contents(1));
    assert!(cluster.sent_bytes < 110 * 500, "{} bytes were sent", cluster.sent_bytes);
}

#[test]
fn log_on_the_disk_is_short_even_if_it_has_few_entries() {
    let settings = Settings { catch_up_entries: 5000, catch_up_bytes: 1000, ..settings(None) };
    let mut cluster = filled(settings);
    fill(&mut cluster, 60..300);
    cluster.close(2);
    let report = replica::verify(Arc::new(cluster.disk(2)), DIR.as_ref()).unwrap();
    let log = report.wal.verdict.unwrap();
    assert!(log.last.index.0 - log.base.index.0 < 100, "{log:?}");
}

#[test]
fn trickle_of_writes_causes_no_checkpoints_beside_two_small_segments() {
    let storage = StorageOptions::new(None, 64 << 20, 100);
    let settings = Settings { snapshot_log_bytes_min: 30_000, storage, ..crash::settings() };
    let mut cluster = TestCluster::new(settings);
    cluster.found(1);
    cluster.elect(1);
    let mut checkpoints = BTreeSet::new();
    for key in 0..300 {
        cluster.propose(1, Command::Put(put(&format!("key{key}"))));
        cluster.stabilize();
        cluster.run(key % 2);
        checkpoints.insert(cluster.status(1).snapshot);
    }
    // The log has 300 times 550 bytes, which is enough for five.
    assert!((4..=8).contains(&checkpoints.len()), "checkpoints at {checkpoints:?}");
}

#[test]
fn idle_members_free_the_space_of_what_is_compacted() {
    let mut cluster = filled(settings(None));
    assert!(size(&cluster.disk(2)) > 55 * 500);
    delete(&mut cluster, "key1", "key9");
    fill(&mut cluster, 0..1);
    compact(&mut cluster);
    cluster.run(30);
    for member in 1..=3 {
        assert!(size(&cluster.disk(member)) < 5 * 500, "{:?}", segments(&cluster.disk(member)));
    }
    cluster.crash(2, Survivors::None);
    cluster.restart(2);
    cluster.run(2);
    assert_eq!(cluster.contents(2), cluster.contents(1));
}

#[test]
fn verification_finds_damage_and_another_member_repairs_it() {
    let mut cluster = filled(settings(None));
    let (disk, before) = (cluster.disk(2), cluster.contents(2));
    let damaged = segments(&disk).swap_remove(0);
    flip(&disk, &damaged);
    let found = (0..100).find_map(|_| {
        cluster.run(1);
        cluster.status(2).segment_damage
    });
    assert!(found.unwrap().contains(&*damaged.to_string_lossy()));
    cluster.run(20);
    assert_eq!((cluster.status(2).segment_damage, cluster.contents(2)), (None, before));
    cluster.close(2);
    let report = replica::verify(Arc::new(disk), DIR.as_ref()).unwrap();
    assert!(report.is_sound(), "{report}");
}

/// Returns a transaction that compares the first value in the oldest segment.
fn swap() -> Command {
    let Put { key, value, .. } = put("key0");
    let (result, with) = (CompareResult::Equal, CompareWith::Value(value));
    let compare = vec![Compare { key, range_end: "".into(), result, with }];
    Command::Txn(Txn { compare, success: vec![Operation::Put(put("swapped"))], failure: vec![] })
}

pub(crate) fn never_verified() -> Settings {
    let mut settings = settings(None);
    settings.storage.verify_ticks = u64::MAX;
    settings
}

#[test]
fn command_that_needs_a_lost_value_waits_for_the_repair() {
    let mut cluster = filled(never_verified());
    flip(&cluster.disk(2), &segments(&cluster.disk(2))[0]);
    cluster.propose(1, swap());
    cluster.run(1);
    assert!(cluster.status(2).applied < cluster.status(1).applied, "the value was not needed");
    cluster.run(20);
    assert_eq!(cluster.contents(2), cluster.contents(1));
    assert_eq!(cluster.contents(2).len(), 61);
}

#[test]
fn damage_in_one_segment_has_the_others_verified_at_once() {
    let mut cluster = filled(never_verified());
    let disk = cluster.disk(2);
    let damaged = segments(&disk);
    assert!(2 < damaged.len(), "there are only {} segments", damaged.len());
    damaged.iter().for_each(|path| flip(&disk, path));
    cluster.propose(1, swap());
    cluster.run(100);
    cluster.close(2);
    let report = replica::verify(Arc::new(disk), DIR.as_ref()).unwrap();
    assert!(report.is_sound(), "{report}");
}

#[test]
fn member_stops_if_a_command_needs_a_value_that_nobody_has() {
    let mut cluster = filled(never_verified());
    (1..=3).for_each(|member| flip(&cluster.disk(member), &segments(&cluster.disk(member))[0]));
    cluster.propose(1, swap());
    cluster.run(120);
    assert_eq!(cluster.up(), Vec::<u64>::new());
    let lines = cluster.take_lines().join("\n");
    for part in ["a value of revision 2 cannot be read", "key \"key0\"", "/member/segment-"] {
        assert!(lines.contains(part), "{lines}");
    }
}
