//! A log that is opened again and again takes no more space, and loses nothing.

use std::path::{Path, PathBuf};

use disk::{Call, Disk, Fault, SimDisk, Survivors};
use fastrand::Rng;
use raft::{Entry, Payload, Term};
use wal::{Wal, WalError};

use crate::workload::{Model, Op, Run, disk, open};

/// Opens the log, checks it, and appends an entry, as a member does that elects itself.
fn start(disk: &SimDisk, run: &mut Run, what: &str) -> Result<Wal, WalError> {
    let (mut wal, recovered) = match open(disk) {
        Err(error @ WalError::Corruption(_)) => panic!("{what}: {error}"),
        other => other?,
    };
    run.check(&recovered, what);
    *run = Run::of(Model::of(&recovered));
    let index = run.newest().last().index.next();
    // Two sectors, so that the write can be torn.
    let entry = Entry { index, term: Term(1), payload: Payload::Command(vec![7; 600].into()) };
    let op = Op::Write { installed: None, entries: vec![entry], hard_state: None, mark: None };
    run.queue(&mut wal, &op)?;
    run.commit(&mut wal)?;
    Ok(wal)
}

#[test]
fn restarts_of_an_idle_log_add_no_files() {
    for is_closed in [false, true] {
        let (disk, mut run) = (disk(1), Run::of(Model::default()));
        drop(start(&disk, &mut run, "first start").unwrap());
        for _ in 0..50 {
            let (wal, recovered) = open(&disk).unwrap();
            run.check(&recovered, "restart");
            if is_closed {
                wal.close().unwrap();
            }
        }
        let is_segment = |path: &&PathBuf| path.extension().is_some_and(|it| it == "wal");
        assert_eq!(disk.paths().iter().filter(is_segment).count(), 6);
    }
}

#[test]
fn large_sector_with_durable_data_is_not_written_again() {
    const BLOCK: usize = 4096;
    let (disk, mut run) = (disk(1), Run::of(Model::default()));
    disk.set_block_bytes(BLOCK);
    let check = |before: &SimDisk| {
        for path in before.paths().iter().filter(|it| it.extension().is_some_and(|it| it == "wal"))
        {
            let (old, new) = (before.contents(path).unwrap(), disk.contents(path).unwrap());
            for (at, (old, new)) in old.chunks(BLOCK).zip(new.chunks(BLOCK)).enumerate() {
                // A start gives up the footer, or the last unit once it has a copy of that.
                let is_written_from_its_start = old[..512] != new[..512];
                assert!(old == new || is_written_from_its_start, "block {at} of {path:?}");
            }
        }
    };
    for is_closed in [false, true, false] {
        let mut before = disk.fork();
        let mut wal = start(&disk, &mut run, "start").unwrap();
        for len in [1, 480, 3000, 3890, 5000, 40_000, 1] {
            check(&std::mem::replace(&mut before, disk.fork()));
            let index = run.newest().last().index.next();
            let payload = Payload::Command(vec![7; len].into());
            let entries = vec![Entry { index, term: Term(1), payload }];
            let op = Op::Write { installed: None, entries, hard_state: None, mark: None };
            run.queue(&mut wal, &op).unwrap();
            run.commit(&mut wal).unwrap();
        }
        check(&std::mem::replace(&mut before, disk.fork()));
        if is_closed {
            wal.close().unwrap();
            check(&before);
        }
    }
}

/// Plans one fault.
type Plan = Box<dyn Fn(&SimDisk)>;

/// Returns a fault for each call of a start.
fn faults() -> Vec<Plan> {
    let mut faults: Vec<Plan> = Vec::new();
    for k in 1..80 {
        faults.push(Box::new(move |disk| disk.cut_power_at(disk.calls() + k)));
    }
    for call in [Call::Write, Call::SyncData, Call::SyncDir] {
        for nth in 1..5 {
            faults.push(Box::new(move |disk| disk.plan(call, nth, Fault::Full)));
        }
    }
    faults
}

#[test]
fn faults_lose_nothing_while_starts_share_a_segment() {
    let (old, mut old_run) = (disk(2), Run::of(Model::default()));
    // Enough starts to use half of the sixth segment, and to begin the seventh.
    for round in 0..16 {
        for (number, plan) in faults().iter().enumerate() {
            for survivors in Survivors::EACH {
                let what = format!("start {round}, fault {number}, {survivors:?}");
                let (disk, mut run) = (old.fork(), old_run.clone());
                plan(&disk);
                // Any call may fail here, also in the second start, which follows without a reboot.
                for _ in 0..2 {
                    drop(start(&disk, &mut run, &what));
                }
                disk.crash(survivors);
                for _ in 0..2 {
                    // The one planned fault may be still to come.
                    let first = start(&disk, &mut run, &what);
                    drop(first.or_else(|_| start(&disk, &mut run, &what)).unwrap());
                    disk.crash(Survivors::None);
                }
            }
        }
        let wal = start(&old, &mut old_run, "no fault").unwrap();
        if round % 2 == 0 {
            wal.close().unwrap();
        }
    }
}

#[test]
fn start_on_a_full_disk_makes_the_name_of_its_segment_durable() {
    // With five earlier starts, the last one continues in its segment even if there is space.
    for (starts, nth) in (1..6).flat_map(|starts| (1..6).map(move |nth| (starts, nth))) {
        let what = format!("{starts} starts, sync {nth}");
        let (disk, mut run) = (disk(3), Run::of(Model::default()));
        (0..starts).for_each(|_| drop(start(&disk, &mut run, &what).unwrap()));
        disk.plan(Call::SyncDir, nth, Fault::Fail);
        if start(&disk, &mut run, &what).is_ok() {
            continue;
        }
        disk.kill();
        disk.set_capacity(Some(0));
        drop(start(&disk, &mut run, &what).unwrap());
        disk.crash(Survivors::None);
        run.check(&open(&disk).unwrap().1, &what);
    }
}

#[test]
fn log_whose_segment_is_gone_begins_no_other_until_it_is_back() {
    let (disk, mut rng) = (disk(1), Rng::with_seed(4));
    let (mut run, mut wal) = (Run::of(Model::default()), open(&disk).unwrap().0);
    let is_segment = |path: &PathBuf| path.extension().is_some_and(|it| it == "wal");
    let segment = disk.paths().into_iter().find(is_segment).unwrap();
    let away = Path::new("data/away");
    disk.rename(&segment, away).unwrap();
    let error = (0..1000).find_map(|_| {
        let op = run.newest().draw(&mut rng);
        run.queue(&mut wal, &op).unwrap();
        run.commit(&mut wal).err()
    });
    assert!(matches!(&error, Some(WalError::Deleted(path)) if *path == segment), "{error:?}");
    assert!(wal.commit().is_err_and(|error| error.is_temporary()), "it is still gone");
    assert!(wal.prepare_next().is_none() && !disk.paths().iter().any(is_segment));

    disk.rename(away, &segment).unwrap();
    run.commit(&mut wal).unwrap();
    drop(wal);
    disk.crash(Survivors::None);
    run.check(&open(&disk).unwrap().1, "after it came back");
}
