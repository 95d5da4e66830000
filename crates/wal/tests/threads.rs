//! The owner of the log never waits for the disk if it runs the writes on another thread.

use fastrand::Rng;

use crate::workload::{Model, Run, disk, open};

#[test]
fn only_writes_use_the_disk_also_when_a_segment_ends() {
    let disk = disk(1);
    let (mut wal, _) = open(&disk).unwrap();
    let (mut run, mut rng) = (Run::of(Model::default()), Rng::with_seed(4));
    let (mut calls, mut rotations) = (disk.calls(), 0);
    for _ in 0..300 {
        let op = run.newest().draw(&mut rng);
        run.queue(&mut wal, &op).unwrap();
        while let Some(write) = wal.begin_write().unwrap() {
            assert_eq!(disk.calls(), calls, "the owner has used the disk");
            let written = write.run();
            calls = disk.calls();
            rotations += usize::from(!written.has_batches());
            wal.end_write(written).unwrap();
        }
    }
    assert!(rotations > 2, "{rotations} segments were begun");
}
