//! Disk errors and damaged files: the member stops with an error, or has all data that it has
//! acknowledged.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::{Call, Disk, Fault as DiskFault, SimDisk, Survivors};
use raft::{MemberId, Membership};
use replica::{Bootstrap, Fault, Replica};
use store::{Command, Put};

use crate::crash::{Run, WRITES, create, open, settings};
use crate::draw;
use crate::test_cluster::{DIR, TestCluster, attributes, empty_disk, founded};

/// Returns the disk of a member that has run and was closed.
fn used_disk() -> SimDisk {
    let disk = empty_disk(1);
    let replica = create(&disk, founded(1)).expect("it can be created");
    let mut run = Run::new(disk.clone(), replica);
    run.work(0, 12).expect("the power stays on");
    run.close();
    disk
}

/// Returns the snapshot files on a disk that the log names, the newest first.
fn snapshots(disk: &SimDisk) -> Vec<PathBuf> {
    let is_snapshot = |path: &PathBuf| path.to_string_lossy().contains("checkpoint-");
    disk.paths().into_iter().rev().filter(is_snapshot).collect()
}

fn newest_snapshot(disk: &SimDisk) -> PathBuf {
    snapshots(disk).swap_remove(0)
}

/// Returns a disk that holds only the newest snapshot.
fn disk_with_one_snapshot() -> SimDisk {
    let disk = used_disk();
    snapshots(&disk)[1..].iter().for_each(|older| disk.take_away(older));
    disk
}

/// Applies `change` to a fork of the disk, and opens the member on it.
fn open_changed(disk: &SimDisk, change: impl FnOnce(&SimDisk)) -> Result<Replica, Fault> {
    let disk = disk.fork();
    change(&disk);
    open(&disk, 9)
}

fn refused(opened: Result<Replica, Fault>, what: &str) -> Fault {
    match opened {
        Err(fault) => fault,
        Ok(_) => panic!("a member starts from {what}"),
    }
}

#[test]
fn every_bit_of_a_snapshot_that_is_flipped_is_found() {
    let disk = disk_with_one_snapshot();
    let path = newest_snapshot(&disk);
    let contents = disk.contents(&path).expect("it is there");
    assert!(open(&disk.fork(), 9).is_ok(), "without damage it starts");
    // Every bit of the head and the first frames, and one bit of every byte after them.
    for bit in (0..contents.len() * 8).filter(|bit| *bit < 4096 || bit % 8 == bit / 8 % 8) {
        let opened = open_changed(&disk, |disk| {
            let mut contents = contents.clone();
            contents[bit / 8] ^= 1 << (bit % 8);
            disk.put(&path, &contents);
        });
        let fault = refused(opened, "a snapshot with a flipped bit");
        let Fault::DamagedSnapshot(damaged) = fault else { panic!("bit {bit}: {fault}") };
        assert_eq!(damaged.file, path);
    }
}

#[test]
fn snapshot_that_was_cut_or_lengthened_is_found() {
    let disk = disk_with_one_snapshot();
    let path = newest_snapshot(&disk);
    let contents = disk.contents(&path).expect("it is there");
    for bytes in 0..contents.len() {
        let cut = |disk: &SimDisk| disk.put(&path, &contents[..bytes]);
        let fault = refused(open_changed(&disk, cut), "a truncated snapshot");
        assert!(matches!(fault, Fault::DamagedSnapshot(_)), "{bytes} bytes: {fault}");
    }
    let lengthened = |disk: &SimDisk| disk.put(&path, &[&contents[..], &[0]].concat());
    let fault = refused(open_changed(&disk, lengthened), "a lengthened snapshot");
    assert!(matches!(fault, Fault::DamagedSnapshot(_)), "{fault}");
}

#[test]
fn older_snapshot_is_never_taken_for_the_newest() {
    let (disk, both) = (disk_with_one_snapshot(), used_disk());
    let [newest, older] = &snapshots(&both)[..] else { panic!("the one before is kept") };
    let contents = both.contents(older).expect("it is there");
    let swapped = |disk: &SimDisk| disk.put(newest, &contents);
    let fault = refused(open_changed(&disk, swapped), "an older snapshot");
    assert!(matches!(fault, Fault::DamagedSnapshot(_)), "{fault}");
}

#[test]
fn log_of_another_cluster_does_not_continue_an_older_snapshot() {
    let mut other = TestCluster::new(settings());
    let (membership, members) = (Membership::of_voters([MemberId(2)]), [(2, attributes(2))].into());
    other.create(2, Bootstrap::NewCluster { cluster_id: 99, membership, members });
    other.elect(2);
    while snapshots(&other.disk(2)).len() < 2 {
        let put = Put { key: "key".into(), value: "foreign".into(), ..Put::default() };
        other.propose(2, Command::Put(put));
        other.run(2);
    }
    let (own, other) = (empty_disk(1), other.disk(2));
    drop(create(&own, founded(1)).expect("it can be created"));
    let log = |disk: &SimDisk| {
        let paths = disk.paths().into_iter();
        paths.filter(|path| path.extension().is_some_and(|it| it == "wal")).collect::<Vec<_>>()
    };
    let swap = |disk: &SimDisk| {
        log(disk).iter().for_each(|path| disk.take_away(path));
        for path in log(&other) {
            disk.put(&path, &other.contents(&path).expect("it is there"));
        }
    };
    let fault = refused(open_changed(&own, swap), "the log of another cluster");
    assert!(fault.to_string().contains("another cluster"), "{fault}");
    swap(&own);
    let report = replica::verify(Arc::new(own), Path::new(DIR)).expect("the files can be read");
    assert!(!report.is_sound() && report.to_string().contains("another cluster"), "{report}");
}

/// Ways to lose the newer one of two snapshots.
const LOSSES: [fn(&SimDisk, &Path, &Path); 4] = [
    |disk, newest, _| {
        let mut contents = disk.contents(newest).expect("it is there");
        contents[200] ^= 1;
        disk.put(newest, &contents);
    },
    |disk, newest, _| disk.put(newest, b""),
    |disk, newest, older| disk.put(newest, &disk.contents(older).expect("it is there")),
    |disk, newest, _| disk.take_away(newest),
];

#[test]
fn member_recovers_from_the_snapshot_before_the_damaged_one() {
    let disk = empty_disk(1);
    let mut run = Run::new(disk.clone(), create(&disk, founded(1)).expect("it can be created"));
    run.work(0, 30).expect("the power stays on");
    disk.kill();
    let [newest, older] = &snapshots(&disk)[..] else { panic!("two snapshots are kept") };
    for (place, lose) in LOSSES.into_iter().enumerate() {
        // The power may fail at each call of the recovery, and while a new snapshot replaces the
        // damaged one.
        for nth in 1.. {
            let disk = disk.fork();
            lose(&disk, newest, older);
            disk.cut_power_at(disk.calls() + nth);
            let (mut is_whole, mut recovered) = (false, None);
            if let Ok(replica) = open(&disk, 2) {
                let damage = replica.damage().expect("it tells of the damage").to_owned();
                assert!(damage.contains("checkpoint-"), "{damage}");
                let mut next = run.followed_by(replica);
                next.disk = disk.clone();
                is_whole = next.work(30, 3).is_some();
                if is_whole {
                    next.check_contents();
                }
                recovered = Some(next);
            }
            disk.crash(Survivors::EACH[usize::try_from(nth % 4).expect("it is small")]);
            let replica = open(&disk, 3).unwrap_or_else(|fault| {
                panic!("loss {place} call {nth}: {}", draw::fault(&fault));
            });
            assert!(!is_whole || replica.damage().is_none(), "the damaged one was not replaced");
            let mut last = recovered.as_ref().unwrap_or(&run).followed_by(replica);
            last.disk = disk;
            last.work(40, 3).expect("the power stays on");
            last.check_contents();
            if is_whole {
                break;
            }
        }
    }
}

#[test]
fn parts_that_are_missing_are_missed() {
    let disk = used_disk();
    let is_log = |path: &PathBuf| path.to_string_lossy().ends_with(".wal");
    let without_log = |disk: &SimDisk| {
        for path in disk.paths().into_iter().filter(is_log) {
            disk.take_away(&path);
        }
    };
    let fault = refused(open_changed(&disk, without_log), "snapshots without a log");
    assert!(matches!(fault, Fault::Incomplete { .. }), "{fault}");
    let without_snapshots = |disk: &SimDisk| {
        for path in disk.paths().into_iter().filter(|path| !is_log(path)) {
            disk.take_away(&path);
        }
    };
    let fault = refused(open_changed(&disk, without_snapshots), "a log alone");
    assert!(matches!(fault, Fault::NoMember(_)), "{fault}");
    // Such a log is not mistaken for an unused one either.
    let disk = disk.fork();
    without_snapshots(&disk);
    let fault = replica::verify(Arc::new(disk.fork()), Path::new(DIR)).unwrap_err();
    assert!(fault.to_string().contains("a log that was used, but no checkpoint"), "{fault}");
    let fault = refused(create(&disk, founded(1)), "a log alone");
    assert!(matches!(fault, Fault::Incomplete { .. }), "{fault}");
}

#[test]
fn directory_of_another_member_is_refused() {
    let disk = used_disk();
    let options = settings().options(2, 1);
    let fault = refused(Replica::open(Arc::new(disk.clone()), options), "another's directory");
    assert!(matches!(fault, Fault::WrongMember { found: 1, expected: 2, .. }), "{fault}");
    assert!(matches!(create(&disk, founded(1)), Err(Fault::MemberExists(_))));
}

#[test]
fn second_process_is_refused() {
    let disk = used_disk();
    let _first = open(&disk, 8).expect("it can be opened");
    let text = draw::fault(&refused(open(&disk, 9), "a directory that is in use"));
    assert!(text.contains("another process is using it"), "{text}");
}

#[test]
fn what_was_left_behind_unfinished_is_removed() {
    let disk = used_disk();
    let dir = Path::new(DIR);
    for name in ["checkpoint-00000000000000ff.tmp", "received-00000000000000ff-0.tmp"] {
        disk.put(&dir.join(name), b"half of something");
    }
    disk.put(&dir.join("checkpoint-00000000000000ff"), b"nothing that the log names");
    disk.put(&dir.join("notes"), b"of somebody else");
    drop(open(&disk, 8).expect("it can be opened"));
    let left = disk.list(dir).expect("the directory can be read");
    assert!(!left.iter().any(|name| name.contains("ff")), "{left:?}");
    assert!(left.contains(&"notes".to_owned()), "{left:?}");
}

/// The faults that are injected, one for each run.
const FAULTS: [(Call, DiskFault); 11] = [
    (Call::Open, DiskFault::Fail),
    (Call::List, DiskFault::Fail),
    (Call::Rename, DiskFault::Fail),
    (Call::Remove, DiskFault::Fail),
    (Call::SyncDir, DiskFault::Fail),
    (Call::Read, DiskFault::Fail),
    (Call::Write, DiskFault::Fail),
    (Call::SyncData, DiskFault::Fail),
    (Call::SyncData, DiskFault::FailAndForget),
    (Call::SyncAll, DiskFault::Fail),
    (Call::SyncAll, DiskFault::FailAndForget),
];

/// Runs until the `nth` call of a kind fails; `None` if there are fewer calls.
fn work_until_fault(call: Call, nth: u64, fault: DiskFault) -> Option<Run> {
    let disk = empty_disk(nth);
    let replica = create(&disk, founded(1)).expect("it can be created");
    disk.plan(call, nth, fault);
    let mut run = Run::new(disk, replica);
    run.may_fail = true;
    match run.work(0, WRITES / 2) {
        None => Some(run),
        Some(()) => None,
    }
}

#[test]
fn call_that_fails_stops_the_member_and_loses_nothing() {
    let mut stops = 0;
    for (call, fault) in FAULTS {
        for nth in 1.. {
            let Some(mut run) = work_until_fault(call, nth, fault) else { break };
            stops += 1;
            let again = run.replica.flush();
            assert!(matches!(again, Err(Fault::Stopped)), "{call:?} {nth}: it did not stop");
            // The process ends. It runs again, and then the power fails: the kernel may have shown
            // data to it that was never written.
            let disk = run.disk.clone();
            disk.kill();
            let replica = open(&disk, 2).unwrap_or_else(|fault| panic!("{}", draw::fault(&fault)));
            let mut next = run.followed_by(replica);
            next.work(WRITES, 2).expect("nothing fails any more");
            next.check_contents();
            disk.crash(Survivors::None);
            let replica = open(&disk, 3).unwrap_or_else(|fault| panic!("{}", draw::fault(&fault)));
            let mut last = next.followed_by(replica);
            last.work(WRITES + 2, 1).expect("nothing fails any more");
            last.check_contents();
        }
    }
    assert!(stops > 100, "only {stops} calls failed");
}

#[test]
fn short_reads_and_writes_change_nothing() {
    for call in [Call::Read, Call::Write] {
        let disk = empty_disk(1);
        let replica = create(&disk, founded(1)).expect("it can be created");
        for nth in 1..200 {
            disk.plan(call, nth, DiskFault::Short);
        }
        let mut run = Run::new(disk.clone(), replica);
        run.work(0, 30).expect("nothing fails");
        disk.crash(Survivors::None);
        let replica = open(&disk, 2).unwrap_or_else(|fault| panic!("{}", draw::fault(&fault)));
        let mut next = run.followed_by(replica);
        next.work(30, 1).expect("nothing fails");
        next.check_contents();
    }
}
