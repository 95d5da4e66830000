//! The power fails at every call to the disk, and again at every call of the recovery.

use std::path::Path;

use disk::{SimDisk, Survivors};
use fastrand::Rng;
use wal::{Recovered, WalError, verify};

use crate::workload::{DIR, Model, Run, corpus, disk, effort, open};

/// Opens the log, writes, and closes it.
fn work(disk: &SimDisk, seed: u64, ops: u64, run: &mut Run) -> Result<Recovered, WalError> {
    let (mut wal, recovered) = open(disk)?;
    let mut rng = Rng::with_seed(seed);
    for _ in 0..ops {
        let op = run.newest().draw(&mut rng);
        if rng.u64(..4) == 0 {
            let mut next = run.newest().clone();
            next.apply(&op);
            let next = next.draw(&mut rng);
            run.overlap(&mut wal, &op, &next)?;
            continue;
        }
        run.queue(&mut wal, &op)?;
        if rng.u64(..3) == 0 {
            run.commit(&mut wal)?;
        }
        if rng.u64(..8) == 0
            && let Some(preparation) = wal.prepare_next()
        {
            wal.adopt(preparation.run()?);
        }
    }
    run.commit(&mut wal)?;
    wal.close()?;
    Ok(recovered)
}

/// Opens the log after a crash, checks its contents, and continues the run from there.
fn reopen(disk: &SimDisk, run: &mut Run, what: &str) -> Result<(), WalError> {
    let (_, recovered) = match open(disk) {
        Err(error @ WalError::Corruption(_)) => panic!("{what}: {error}"),
        other => other?,
    };
    run.check(&recovered, what);
    *run = Run::of(Model::of(&recovered));
    Ok(())
}

/// Crashes a workload at call `k`; `None` if it makes fewer calls.
fn crashed_at(k: u64, seed: u64, ops: u64, survivors: Survivors) -> Option<(SimDisk, Run)> {
    let disk = disk(seed.wrapping_mul(1000) + k);
    let mut run = Run::of(Model::default());
    disk.cut_power_at(disk.calls() + k);
    let result = work(&disk, seed, ops, &mut run);
    if !disk.is_off() {
        result.expect("nothing else goes wrong");
        return None;
    }
    disk.crash(survivors);
    Some((disk, run))
}

#[test]
fn power_fails_at_every_call() {
    for seed in seeds::range(1..1 + 6 * effort()) {
        for survivors in Survivors::EACH {
            for k in 1.. {
                let Some((disk, mut run)) = crashed_at(k, seed, 60, survivors) else {
                    break;
                };
                let what = format!("seed {seed} call {k} {survivors:?}");
                reopen(&disk, &mut run, &what).unwrap();
                // The recovered data is durable now, and must stay so.
                disk.crash(Survivors::None);
                reopen(&disk, &mut run, &what).unwrap();
                work(&disk, seed + k, 5, &mut run).unwrap();
            }
        }
    }
}

#[test]
fn power_fails_at_every_call_on_recycled_segments() {
    for seed in seeds::range(1..1 + 2 * effort()) {
        let (old, old_run) = corpus(seed, 1500);
        let mut stale = 0;
        for survivors in Survivors::EACH {
            for k in 1.. {
                let disk = old.fork();
                let mut run = old_run.clone();
                disk.cut_power_at(disk.calls() + k);
                let result = work(&disk, seed + k, 40, &mut run);
                if !disk.is_off() {
                    result.expect("nothing else goes wrong");
                    break;
                }
                disk.crash(survivors);
                let report = verify(&disk, Path::new(DIR)).unwrap();
                stale += report.segments.last().map_or(0, |segment| segment.stale);
                let what = format!("seed {seed} call {k} {survivors:?}");
                reopen(&disk, &mut run, &what).unwrap();
            }
        }
        assert!(stale > 500, "{stale} sectors of an earlier use were after the end");
    }
}

#[test]
fn power_fails_again_during_recovery() {
    let survivors = [Survivors::Any, Survivors::None, Survivors::All];
    for seed in seeds::range(1..1 + 2 * effort()) {
        for k in 1.. {
            let first = survivors[usize::try_from(k % 3).unwrap()];
            let Some((crashed, run)) = crashed_at(k, seed, 40, first) else {
                break;
            };
            for again in Survivors::EACH {
                for l in 1.. {
                    let disk = crashed.fork();
                    let mut run = run.clone();
                    let what = format!("seed {seed} calls {k} {first:?} and {l} {again:?}");
                    disk.cut_power_at(disk.calls() + l);
                    let opened = open(&disk);
                    if !disk.is_off() {
                        run.check(&opened.unwrap().1, &what);
                        break;
                    }
                    drop(opened);
                    disk.crash(again);
                    reopen(&disk, &mut run, &what).unwrap();
                    disk.crash(Survivors::None);
                    reopen(&disk, &mut run, &what).unwrap();
                }
            }
        }
    }
}

/// Uses up everything from which a start could make a new segment: spare segments and free space.
fn fill(disk: &SimDisk) {
    for path in disk.paths() {
        if path.to_string_lossy().contains("spare-") {
            disk.take_away(&path);
        }
    }
    let lens = disk.paths().into_iter().map(|path| disk.contents(&path).map_or(0, |it| it.len()));
    disk.set_capacity(Some(lens.sum::<usize>() as u64));
}

fn has_segment(disk: &SimDisk) -> bool {
    disk.paths().iter().any(|path| path.extension().is_some_and(|it| it == "wal"))
}

/// Writes a little on a full disk, and checks it.
fn write_on(disk: &SimDisk, run: &mut Run, what: &str) -> bool {
    let (mut wal, recovered) = open(disk).unwrap_or_else(|error| panic!("{what}: {error}"));
    run.check(&recovered, what);
    *run = Run::of(Model::of(&recovered));
    let mut rng = Rng::with_seed(3);
    let mut has_written = false;
    for _ in 0..3 {
        let op = run.newest().draw(&mut rng);
        run.queue(&mut wal, &op).unwrap();
        match run.commit(&mut wal) {
            Ok(()) => has_written = true,
            Err(error) => assert!(error.is_full(), "{what}: {error}"),
        }
    }
    drop(wal);
    disk.crash(Survivors::None);
    run.check(&open(disk).unwrap().1, what);
    has_written
}

#[test]
fn power_fails_during_a_start_without_free_space() {
    let (mut starts, mut written) = (0, 0);
    for seed in seeds::range(1..1 + 2 * effort()) {
        // The last run closes the log.
        for k in 1.. {
            let first = Survivors::EACH[usize::try_from(k % 4).unwrap()];
            let crashed = crashed_at(k, seed, 40, first);
            let is_last = crashed.is_none();
            let (crashed, run) = crashed.unwrap_or_else(|| {
                let (disk, mut run) = (disk(seed), Run::of(Model::default()));
                work(&disk, seed, 40, &mut run).unwrap();
                disk.kill();
                (disk, run)
            });
            if !has_segment(&crashed) {
                continue;
            }
            fill(&crashed);
            for l in 1.. {
                let (disk, mut run) = (crashed.fork(), run.clone());
                let what = format!("seed {seed} calls {k} {first:?} and {l}");
                disk.cut_power_at(disk.calls() + l);
                let opened = open(&disk);
                let is_open = !disk.is_off();
                drop(opened);
                disk.crash(Survivors::EACH[usize::try_from(l % 4).unwrap()]);
                written += u32::from(write_on(&disk, &mut run, &what));
                starts += 1;
                if is_open {
                    break;
                }
            }
            if is_last {
                break;
            }
        }
    }
    assert!(starts > 500 && starts / 2 < written, "{written} of {starts} have written");
}

#[test]
fn failed_call_stops_the_log_and_loses_nothing() {
    use disk::{Call, Fault};
    let faults = [
        (Call::Write, Fault::Fail),
        (Call::Write, Fault::Short),
        (Call::Read, Fault::Fail),
        (Call::Read, Fault::Short),
        (Call::SyncData, Fault::Fail),
        (Call::SyncData, Fault::FailAndForget),
        (Call::SyncAll, Fault::FailAndForget),
        (Call::SyncDir, Fault::Fail),
        (Call::Rename, Fault::Fail),
        (Call::Open, Fault::Fail),
        (Call::List, Fault::Fail),
        (Call::Lock, Fault::Fail),
        (Call::Size, Fault::Fail),
        (Call::CreateDir, Fault::Fail),
    ];
    for (call, fault) in faults {
        let mut happened = 0;
        for nth in 1..400 {
            let disk = disk(nth);
            let mut run = Run::of(Model::default());
            work(&disk, 5, 20, &mut run).unwrap();
            let calls = disk.calls_of(call);
            disk.plan(call, nth, fault);
            let result = work(&disk, 5, 40, &mut run);
            if disk.calls_of(call) < calls + nth {
                result.expect("nothing went wrong yet");
                break;
            }
            happened += 1;
            let what = format!("{fault:?} of {call:?} {nth}");
            assert_eq!(result.is_ok(), fault == Fault::Short, "{what}");
            // The process ends, but the power stays on: the page cache shows data that is not on
            // the disk.
            disk.kill();
            reopen(&disk, &mut run, &what).unwrap();
            disk.crash(Survivors::None);
            reopen(&disk, &mut run, &what).unwrap();
        }
        assert!(happened > 0, "{call:?} is never called");
    }
}

#[test]
fn poisoned_log_refuses_everything() {
    let disk = disk(1);
    let (mut wal, _) = open(&disk).unwrap();
    let mut run = Run::of(Model::default());
    let mut rng = Rng::with_seed(1);
    let op = run.newest().draw(&mut rng);
    run.queue(&mut wal, &op).unwrap();
    disk.plan(disk::Call::SyncData, 1, disk::Fault::FailAndForget);
    wal.commit().expect_err("the sync fails");
    let calls = disk.calls();
    assert!(matches!(wal.commit(), Err(WalError::Poisoned)), "a sync is not repeated");
    assert!(matches!(run.queue(&mut wal, &op), Err(WalError::Poisoned)), "nothing is taken");
    assert!(matches!(wal.close(), Err(WalError::Poisoned)), "nor is it closed");
    assert_eq!(disk.calls(), calls, "the disk is left alone");
}

/// A job that creates a segment in advance may take any time. If the log needs more segments
/// meanwhile, it creates them itself.
#[test]
fn power_fails_while_old_segments_wait_to_be_used_again() {
    let mut waited = 0;
    for seed in seeds::range(0..200) {
        let disk = disk(seed);
        let mut run = Run::of(Model::default());
        let mut rng = Rng::with_seed(seed);
        let mut wal = open(&disk).unwrap().0;
        let mut waiting = None;
        for step in 0..200 {
            let op = run.newest().draw(&mut rng);
            run.queue(&mut wal, &op).unwrap();
            let before = disk.paths();
            run.commit(&mut wal).unwrap();
            waited += u64::from(waiting.is_some() && before != disk.paths());
            if step % 50 == 49 {
                waiting = wal.prepare_next();
            }
        }
        drop(waiting);
        drop(wal);
        disk.crash(Survivors::None);
        run.check(&open(&disk).unwrap().1, "after all");
    }
    assert!(waited > 100, "the log made {waited} segments while others waited");
}
