//! A copy whose pieces are saved in segments.

use mvcc::SegmentFiles;

use super::files::Files;
use super::*;
use crate::{Saved, segments_of_pieces};

/// Size of the pieces in bytes: two blocks and a part of one.
const PIECE_BYTES: usize = 40_000;

#[derive(Default)]
struct Disk(Files);

impl Disk {
    fn save(&mut self, state_machine: &mut StateMachine) -> Saved {
        let saved = state_machine.begin_save(1 << 20).run(&mut self.0).unwrap();
        state_machine.end_save(Some(&saved));
        saved
    }

    /// Writes a checkpoint, and loads it from the files that it names.
    fn restart(&mut self, state_machine: &mut StateMachine) -> StateMachine {
        let saved = self.save(state_machine);
        let named: SegmentFiles =
            saved.segments().map(|it| (it.checksum(), Arc::clone(it.file()))).collect();
        let mut loader = SnapshotLoader::new();
        for (checksum, file) in self.0.written.iter().filter(|(it, _)| named.contains_key(it)) {
            loader.add_segment(*checksum, file.clone());
        }
        let chunks = chunks_of(state_machine.snapshot().chunks_with(&saved));
        assert!(chunks.concat().len() < 1_000, "the checkpoint has pieces or values");
        let of_pieces = state_machine.follow().file().segments().iter().map(|it| it.checksum());
        assert!(of_pieces.eq(chunks.iter().flat_map(|chunk| segments_of_pieces(chunk))));
        chunks.iter().for_each(|chunk| loader.push(chunk).unwrap());
        loader.finish().unwrap()
    }
}

fn chunks_of(chunks: crate::Chunks) -> Vec<Vec<u8>> {
    chunks.map(Result::unwrap).collect()
}

fn large_source() -> StateMachine {
    let mut source = source();
    for number in 0..40_u8 {
        let (key, value) = (vec![b'k', number % 30].into(), vec![number; 5_000].into());
        apply(&mut source, &Command::Put(Put { key, value, ..Put::default() }));
    }
    source
}

fn copying() -> StateMachine {
    let mut copying = StateMachine::new();
    change(&mut copying, FollowChange::Begin { source: SOURCE, again: false }).unwrap();
    copying
}

fn pieces(file: &Bytes) -> impl Iterator<Item = FollowChange> {
    (0..file.len()).step_by(PIECE_BYTES).map(|at| {
        let bytes = file.slice(at..file.len().min(at + PIECE_BYTES));
        FollowChange::Piece { at: at as u64, bytes }
    })
}

#[test]
fn saves_and_restarts_during_a_copy_change_no_result() {
    let (file, mut disk) = (file(&large_source()), Disk::default());
    let (mut in_memory, mut saving) = (copying(), copying());
    let load = FollowChange::Load { bytes: file.len() as u64 };
    for (number, step) in pieces(&file).chain([load]).enumerate() {
        if number % 2 == 1 {
            saving = disk.restart(&mut saving);
            assert_eq!(saving.follow().file().unsaved_bytes(), 0);
        }
        change(&mut in_memory, step.clone()).unwrap();
        change(&mut saving, step).unwrap();
        // Earlier releases get this stream.
        let [ours, theirs] = [&saving, &in_memory].map(|it| chunks_of(it.snapshot().chunks()));
        assert!(ours == theirs, "after step {number}");
    }
    assert_eq!(*saving.follow().stage(), FollowStage::Following);
    assert!(saving.store().footprint().value_bytes < 1_000, "the values are in memory");

    let of_pieces = std::mem::take(&mut disk.0.written);
    let restarted = disk.restart(&mut saving);
    assert!(chunks_of(restarted.snapshot().chunks()) == chunks_of(in_memory.snapshot().chunks()));
    assert!(of_pieces.iter().all(|(_, file)| Arc::strong_count(file) == 1), "pieces are held");
}

#[test]
fn save_keeps_later_pieces_and_does_not_apply_to_another_file() {
    let (file, mut disk, mut state_machine) = (file(&large_source()), Disk::default(), copying());
    let pieces: Vec<_> = pieces(&file).collect();
    let other = FollowChange::Piece { at: 0, bytes: vec![1; 2 * PIECE_BYTES].into() };
    for (before, meanwhile, unsaved) in
        [(&other, &pieces[0], PIECE_BYTES), (&pieces[1], &pieces[2], PIECE_BYTES)]
    {
        change(&mut state_machine, before.clone()).unwrap();
        let save = state_machine.begin_save(1 << 20);
        change(&mut state_machine, meanwhile.clone()).unwrap();
        state_machine.end_save(Some(&save.run(&mut disk.0).unwrap()));
        assert_eq!(state_machine.follow().file().unsaved_bytes(), unsaved as u64);
    }
    assert_eq!(state_machine.follow().pieces.joined().unwrap(), file[..3 * PIECE_BYTES]);

    // A member that is created from this state has none of these files.
    let created = Disk::default().restart(&mut state_machine.snapshot().into_state_machine());
    assert_eq!(created.follow().pieces.joined().unwrap(), file[..3 * PIECE_BYTES]);
}

#[test]
fn damaged_piece_is_a_fault_of_the_member_and_not_of_the_source() {
    let file = file(&large_source());
    // The first block has the pages that describe the database, and later ones have values.
    for segment in [0, 3] {
        let (mut disk, mut state_machine) = (Disk::default(), copying());
        for piece in pieces(&file) {
            change(&mut state_machine, piece).unwrap();
            disk.save(&mut state_machine);
        }
        disk.0.written[segment].1.0.lock().unwrap()[100] ^= 1;
        assert!(state_machine.snapshot().chunks().last().unwrap().is_err(), "damage is sent");
        let loaded = change(&mut state_machine, FollowChange::Load { bytes: file.len() as u64 });
        assert!(matches!(loaded, Err(Rejection::Unreadable(_))), "{segment}: {loaded:?}");
    }
}
