//! The disk is full, or the kernel lacks another resource. Nothing is lost, and the log continues
//! afterwards.

use disk::{Call, Fault, SimDisk, Survivors};
use fastrand::Rng;
use wal::{Wal, WalError};

use crate::workload::{Model, Run, SEGMENT_BYTES, corpus, disk, open};

#[test]
fn log_goes_on_when_there_is_space_again() {
    let mut filled = 0;
    for capacity in (0..6 * SEGMENT_BYTES).step_by(1000) {
        let disk = disk(capacity);
        let mut run = Run::of(Model::default());
        let mut rng = Rng::with_seed(4);
        disk.set_capacity(Some(capacity));
        let mut wal = match open(&disk) {
            Ok((wal, _)) => wal,
            Err(error) => {
                assert!(error.is_full() && capacity < SEGMENT_BYTES, "{error}");
                disk.set_capacity(None);
                open(&disk).unwrap().0
            }
        };
        for _ in 0..150 {
            let op = run.newest().draw(&mut rng);
            run.queue(&mut wal, &op).unwrap();
            if let Err(error) = run.commit(&mut wal) {
                assert!(error.is_full(), "capacity {capacity}: {error}");
                // The call may be repeated any number of times, and durable data can be read back.
                assert!(wal.commit().is_err_and(|error| error.is_full()), "it is still full");
                let copy = disk.fork();
                copy.crash(Survivors::None);
                copy.set_capacity(None);
                run.check(&open(&copy).unwrap().1, "on a full disk");
                disk.set_capacity(None);
                run.commit(&mut wal).unwrap();
                filled += 1;
            }
        }
        drop(wal);
        disk.crash(Survivors::None);
        disk.set_capacity(None);
        run.check(&open(&disk).unwrap().1, "after all");
    }
    assert!(filled > 20, "the disk was full {filled} times");
}

#[test]
fn preparation_on_a_full_disk_leaves_nothing_behind() {
    let disk = disk(1);
    let (mut wal, _) = open(&disk).unwrap();
    let files = disk.paths();
    disk.set_capacity(Some(2 * SEGMENT_BYTES - 1));
    let error = wal.prepare_next().unwrap().run().expect_err("it does not fit");
    assert!(matches!(&error, WalError::Disk(error) if error.is_full()), "{error}");
    assert_eq!(disk.paths(), files);
    disk.set_capacity(None);
    let spare = wal.prepare_next().unwrap().run().unwrap();
    wal.adopt(spare);
    assert!(wal.prepare_next().is_none(), "one is enough");
}

const FAULTS: [Fault; 2] = [Fault::Full, Fault::Unavailable];

/// Writes until a call has failed with a temporary error, and a little more. Returns whether one
/// has failed.
fn work(disk: &SimDisk, wal: &mut Wal, run: &mut Run, what: &str) -> bool {
    let mut rng = Rng::with_seed(8);
    let mut failures = 0;
    for _ in 0..60 {
        let op = run.newest().draw(&mut rng);
        run.queue(wal, &op).unwrap();
        if rng.u64(..8) == 0
            && let Some(preparation) = wal.prepare_next()
        {
            match preparation.run() {
                Ok(spare) => wal.adopt(spare),
                Err(error) => {
                    assert!(error.is_temporary(), "{what}: {error}");
                    failures += 1;
                }
            }
        }
        if let Err(error) = run.commit(wal) {
            assert!(error.is_temporary(), "{what}: {error}");
            failures += 1;
            for survivors in Survivors::EACH {
                let copy = disk.fork();
                copy.crash(survivors);
                run.check(&open(&copy).unwrap().1, what);
            }
            // Acknowledged data must be on the disk, and not only in the page cache.
            run.commit(wal).unwrap();
            let copy = disk.fork();
            copy.crash(Survivors::None);
            run.check(&open(&copy).unwrap().1, what);
        }
    }
    failures > 0
}

/// File systems that write to a new place each time, such as btrfs and ZFS, and thin volumes can
/// find no space even for an existing segment. The kernel then drops the data of the failed sync.
#[test]
fn write_that_finds_no_space_is_repeated_in_another_segment() {
    let calls = [
        Call::Open,
        Call::Write,
        Call::SyncData,
        Call::SyncAll,
        Call::SyncDir,
        Call::Rename,
        Call::Size,
    ];
    for (call, fault) in calls.into_iter().flat_map(|call| FAULTS.map(|fault| (call, fault))) {
        let mut failed = 0;
        // On a new disk, and on one with segments to reuse.
        for ops in [1, 100] {
            for nth in 1.. {
                let (disk, mut run) = corpus(2, ops);
                let (mut wal, _) = open(&disk).unwrap();
                let before = disk.calls_of(call);
                disk.plan(call, nth, fault);
                let what = format!("{fault:?} of {call:?} {nth}");
                failed += u32::from(work(&disk, &mut wal, &mut run, &what));
                wal.close().unwrap();
                if disk.calls_of(call) < before + nth {
                    break;
                }
                disk.crash(Survivors::None);
                run.check(&open(&disk).unwrap().1, &what);
            }
        }
        assert!(failed > 0, "{fault:?} of {call:?} never happened");
    }
}
