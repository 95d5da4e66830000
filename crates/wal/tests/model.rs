//! Random operations on the log and on its model.

use std::path::Path;
use std::sync::Arc;

use disk::{Cause, Survivors};
use fastrand::Rng;
use raft::{HardState, Index, Term};
use wal::{Batch, Start, Wal, WalError, verify};

use crate::workload::{DIR, Model, Op, Run, SEGMENT_BYTES, disk, effort, open, options};

#[test]
fn log_holds_what_its_definition_holds() {
    for seed in seeds::range(1..1 + 60 * effort()) {
        let disk = disk(seed);
        let mut rng = Rng::with_seed(seed);
        let mut run = Run::of(Model::default());
        let mut closed = false;
        for round in 0..6 {
            let what = format!("HOLDFAST_WAL_EFFORT={} seed {seed} round {round}", effort());
            let (mut wal, recovered) = open(&disk).unwrap_or_else(|e| panic!("{what}: {e}"));
            run.check(&recovered, &what);
            let start = match (round, closed) {
                (0, _) => Start::Created,
                (_, true) => Start::Closed,
                (_, false) => Start::Killed,
            };
            assert_eq!(recovered.start, start, "{what}");
            for _ in 0..rng.u64(..60) {
                let op = run.newest().draw(&mut rng);
                run.queue(&mut wal, &op).unwrap();
                if rng.u64(..3) == 0 {
                    run.commit(&mut wal).unwrap();
                }
                if rng.u64(..10) == 0
                    && let Some(preparation) = wal.prepare_next()
                {
                    wal.adopt(preparation.run().unwrap());
                }
            }
            run.commit(&mut wal).unwrap();
            closed = rng.u64(..2) == 0;
            if closed {
                wal.close().unwrap();
            }
            disk.crash(Survivors::None);
            let report = verify(&disk, Path::new(DIR)).unwrap();
            assert_eq!(report.verdict.unwrap().last, run.acked.last(), "{what}");
        }
    }
}

#[test]
fn released_segments_are_used_again() {
    let disk = disk(1);
    let (mut wal, _) = open(&disk).unwrap();
    let mut run = Run::of(Model::default());
    let mut rng = Rng::with_seed(3);
    let mut files_max = 0;
    for _ in 0..3000 {
        let op = run.newest().draw(&mut rng);
        run.queue(&mut wal, &op).unwrap();
        run.commit(&mut wal).unwrap();
        files_max = files_max.max(disk.paths().len());
    }
    assert!(files_max < 60, "{files_max} files at once");
    let report = verify(&disk, Path::new(DIR));
    assert!(report.is_err(), "the log is in use");
    disk.kill();
    let report = verify(&disk, Path::new(DIR)).unwrap();
    let stale: u64 = report.segments.iter().map(|segment| segment.stale).sum();
    assert!(stale > 0, "no segment was recycled: {report}");
    report.verdict.unwrap();
    let (_, recovered) = open(&disk).unwrap();
    run.check(&recovered, "after many segments");
}

#[test]
fn commit_is_one_write_and_one_sync() {
    let disk = disk(1);
    let (mut wal, _) = open(&disk).unwrap();
    let state = |term| HardState { term: Term(term), ..HardState::default() };
    for term in 1..=10 {
        wal.append(&Batch { hard_state: Some(state(term)), ..Batch::default() }).unwrap();
    }
    let before = (disk.calls(), disk.calls_of(disk::Call::SyncData));
    let committed = wal.commit().unwrap();
    assert_eq!(committed.batch.0, 10);
    assert_eq!(committed.hard_state, state(10));
    assert_eq!(disk.calls() - before.0, 2);
    assert_eq!(disk.calls_of(disk::Call::SyncData) - before.1, 1);
    wal.commit().unwrap();
    assert_eq!(disk.calls() - before.0, 2, "nothing is written if nothing is queued");
}

#[test]
fn second_process_is_refused() {
    let disk = disk(1);
    let (_wal, _) = open(&disk).unwrap();
    let error = open(&disk).expect_err("the directory is locked");
    let WalError::Disk(error) = error else { panic!("{error}") };
    assert!(matches!(error.cause(), Cause::Locked), "{error}");
    assert!(error.to_string().starts_with("cannot lock the directory data/wal: "), "{error}");
}

#[test]
fn batch_that_fits_into_no_segment_gets_one_of_its_own() {
    let disk = disk(1);
    let (mut wal, _) = open(&disk).unwrap();
    let mut run = Run::of(Model::default());
    // The last one is longer than the 16 bits that the first version of the format had for lengths.
    for (index, bytes) in [(1, 100), (2, 16 << 10), (3, 100), (4, 40 << 20), (5, 8 << 10)] {
        let payload = raft::Payload::Command(vec![1; bytes].into());
        let entries = vec![raft::Entry { index: Index(index), term: Term(1), payload }];
        let op = Op::Write { installed: None, entries, hard_state: None, mark: None };
        run.queue(&mut wal, &op).unwrap();
        if index != 3 {
            run.commit(&mut wal).unwrap();
        }
        // Also as the last unit, which is written again.
        let copy = disk.fork();
        copy.crash(Survivors::None);
        run.check(&open(&copy).unwrap().1, "after a long batch");
    }
    let last = disk.paths().into_iter().rfind(|path| path.extension().is_some()).unwrap();
    assert_eq!(disk.contents(&last).unwrap().len() as u64, SEGMENT_BYTES, "the next is as usual");
}

#[test]
fn segments_of_another_size_are_read_and_then_replaced() {
    let disk = disk(1);
    let mut run = Run::of(Model::default());
    let mut rng = Rng::with_seed(9);
    for segment_bytes in [16 << 10, 32 << 10, 16 << 10, 24 << 10] {
        let options = wal::Options { segment_bytes, ..options() };
        let (mut wal, recovered) = Wal::open(Arc::new(disk.clone()), options).unwrap();
        run.check(&recovered, "after a change of size");
        for _ in 0..200 {
            let op = run.newest().draw(&mut rng);
            run.queue(&mut wal, &op).unwrap();
            run.commit(&mut wal).unwrap();
        }
        drop(wal);
    }
}

#[test]
#[should_panic(expected = "a batch does not follow the log: entry 3@1 in a log from 0@0 to 0@0")]
fn entries_with_a_gap_are_our_own_mistake() {
    let (mut wal, _) = open(&disk(1)).unwrap();
    let entry = raft::Entry { index: Index(3), term: Term(1), payload: raft::Payload::Noop };
    let _ = wal.append(&Batch { entries: &[entry], ..Batch::default() });
}
