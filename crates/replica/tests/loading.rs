//! A member builds its index while its leader's segments arrive.

use disk::Call;
use replica::{Event, SnapshotReader};

use crate::segments::{begin_transfer, segments};

fn pieces(mut reader: SnapshotReader) -> Vec<Vec<u8>> {
    let next = || {
        let mut piece = Vec::new();
        reader.read_into(&mut piece).expect("no value is lost").then_some(piece)
    };
    std::iter::from_fn(next).collect()
}

#[test]
fn each_segment_is_loaded_before_the_next_has_arrived() {
    let (mut cluster, reader, mut receiver) = begin_transfer();
    let (disk, mut files_at_reads) = (cluster.disk(3), Vec::new());
    let own = segments(&disk).len();
    for piece in pieces(reader) {
        let before = disk.calls_of(Call::Read);
        receiver.push(&piece).unwrap();
        assert_eq!(disk.calls_of(Call::Read), before, "storing has waited for loading");
        receiver.loading().inspect(|loading| loading.run());
        if before < disk.calls_of(Call::Read) {
            files_at_reads.push(segments(&disk).len());
        }
    }
    let all = segments(&disk).len();
    assert!(own + 2 < all, "only {} segments were sent", all - own);
    assert!((own + 1..=all).all(|len| files_at_reads.contains(&len)), "{files_at_reads:?}");
    cluster.feed(3, Event::SnapshotReceived { message: receiver.finish().unwrap() });
    cluster.run(5);
    assert_eq!(cluster.contents(3), cluster.contents(1));
}

#[test]
fn work_that_its_thread_has_not_done_is_given_out_once_and_done_at_the_end() {
    let (mut cluster, reader, mut receiver) = begin_transfer();
    let mut given = Vec::new();
    for piece in pieces(reader) {
        receiver.push(&piece).unwrap();
        given.extend(receiver.loading());
    }
    assert_eq!(given.len(), 1);
    cluster.feed(3, Event::SnapshotReceived { message: receiver.finish().unwrap() });
    given[0].run();
    cluster.run(5);
    assert_eq!(cluster.contents(3), cluster.contents(1));
}

#[test]
fn segment_that_cannot_be_loaded_ends_the_transfer_before_the_rest_is_sent() {
    let (cluster, reader, mut receiver) = begin_transfer();
    let (disk, pieces) = (cluster.disk(3), pieces(reader));
    // In the head of the file.
    disk.flip(&segments(&disk)[0], 0);
    let refused = pieces.iter().position(|piece| {
        receiver.loading().inspect(|loading| loading.run());
        receiver.push(piece).is_err()
    });
    assert!(refused.is_some_and(|at| at < pieces.len() / 2), "{refused:?} of {}", pieces.len());
    let fault = receiver.finish().unwrap_err();
    assert!(matches!(fault, replica::Fault::Snapshot(_)), "{fault}");
}
