//! Encoded records, and invalid bytes.

use fastrand::Rng;

use super::*;

fn entry_of(index: u64, term: u64, payload: Payload) -> Entry {
    entry(EntryId::new(Index(index), Term(term)), payload)
}

fn command(bytes: &[u8]) -> Payload {
    Payload::Command(Bytes::copy_from_slice(bytes))
}

fn written(entries: &[Entry]) -> Vec<u8> {
    let mut out = Vec::new();
    put_entries(&mut out, entries);
    out
}

/// Returns a random batch. Commands begin with the same byte many times, so that they share
/// much.
fn random_entries(rng: &mut Rng) -> Vec<Entry> {
    let (mut index, mut term) = (rng.u64(..1000), 1 + rng.u64(..3));
    let entries = (0..=rng.usize(..6)).map(|_| {
        index += 1;
        term += u64::from(rng.usize(..4) == 0);
        let payload = match rng.usize(..8) {
            0 => Payload::Noop,
            1 => {
                let voters = (0..rng.usize(..4)).map(|id| MemberId(id as u64));
                let membership = Membership::of_voters(voters);
                let context = vec![7; rng.usize(..20)].into();
                Payload::Membership(MembershipChange { membership, context })
            }
            _ => {
                let mut bytes = vec![b'='; rng.usize(..60)];
                let end = if rng.usize(..4) == 0 { 300 } else { 3 };
                bytes.extend((0..=u8::MAX).cycle().take(rng.usize(..end)));
                command(&bytes)
            }
        };
        entry_of(index, term, payload)
    });
    entries.collect()
}

fn random_records(rng: &mut Rng) -> (Vec<u8>, Vec<Record>) {
    let (mut payload, mut records) = (Vec::new(), Vec::new());
    for _ in 0..=rng.usize(..4) {
        let entries = random_entries(rng);
        put_entries(&mut payload, &entries);
        records.extend(entries.into_iter().map(Record::Entry));
        let id = EntryId::new(Index(rng.u64(..1000)), Term(rng.u64(..9)));
        match rng.usize(..4) {
            0 => {
                let vote = (rng.usize(..2) == 0).then_some(MemberId(3));
                let state = HardState { term: id.term, vote, commit: id.index };
                put_hard_state(&mut payload, &state);
                records.push(Record::HardState(state));
            }
            1 => {
                put_trim(&mut payload, id);
                records.push(Record::Trim(id));
            }
            2 => {
                let membership = Membership::of_voters([MemberId(1), MemberId(2)]);
                let mark = SnapshotMeta { id, membership };
                put_reset(&mut payload, id);
                put_mark(&mut payload, &mark);
                records.extend([Record::Reset(id), Record::Mark(mark)]);
            }
            _ => {}
        }
    }
    (payload, records)
}

#[test]
fn what_is_written_is_read() {
    let mut rng = Rng::with_seed(1);
    for _ in 0..20_000 {
        let (payload, records) = random_records(&mut rng);
        assert_eq!(read_all(&payload), Ok(records));
    }
}

#[test]
fn no_bytes_make_reading_panic() {
    let mut rng = Rng::with_seed(2);
    let mut taken = 0;
    for _ in 0..50_000 {
        let (mut payload, records) = random_records(&mut rng);
        for _ in 0..=rng.usize(..3) {
            let (at, to) = (rng.usize(..payload.len()), rng.usize(..payload.len()));
            match rng.usize(..5) {
                0 => payload[at] ^= 1 << rng.usize(..8),
                1 => payload[at] = [0, 1, 0x11, 0x71, 0x73, 0x7f, 0x80, 0xff][rng.usize(..8)],
                2 => payload.truncate(at.max(1)),
                3 => drop(payload.drain(at.min(to)..at.max(to))),
                _ => payload.extend_from_within(at.min(to)..at.max(to)),
            }
            if payload.is_empty() {
                payload.push(0);
            }
        }
        let read = read_all(&payload);
        taken += usize::from(read.is_ok_and(|read| read != records));
    }
    assert!(taken > 1000, "{taken} were still records");
}

#[test]
fn records_that_are_cut_are_refused() {
    let mut rng = Rng::with_seed(3);
    for _ in 0..200 {
        let (payload, records) = random_records(&mut rng);
        for len in 0..payload.len() {
            // Where a record ends, the ones before are complete.
            if let Ok(read) = read_all(&payload[..len]) {
                assert_eq!(read, records[..read.len()], "{len} bytes of {payload:x?}");
            }
        }
    }
}

#[test]
fn entry_behind_another_takes_two_bytes_of_head() {
    let long = |last| [vec![b'='; 150], vec![last]].concat();
    let entries = [
        entry_of(5, 2, command(&long(1))),
        entry_of(6, 2, command(&long(2))),
        entry_of(7, 2, command(b"=#")),
        entry_of(8, 2, Payload::Noop),
        entry_of(9, 3, command(b"==")),
        entry_of(10, 3, command(b"==")),
    ];
    let expected = [
        &[0x11, 0x97, 1, 5, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0],
        &long(1)[..],
        // One byte for the 32 that are shared.
        &[0x73, 120, 32],
        &long(2)[32..],
        // Sharing one byte would save nothing.
        &[0x71, 2, b'=', b'#'],
        &[0x70, 0],
        &[0x11, 2, 9, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, b'=', b'='],
        &[0x73, 1, 2],
    ];
    assert_eq!(written(&entries), expected.concat());
}

#[test]
fn what_is_no_record_is_named() {
    let refused = |bytes: &[u8]| read_all(bytes).unwrap_err();
    assert_eq!(refused(&[0; 20]), "a record of the unknown type 0.0");
    assert_eq!(refused(&[0x80, 0]), "a record of the unknown type 8.0");
    let id = [1; 16];
    assert_eq!(refused(&[&[0x13, 0], &id[..]].concat()), "a record of the unknown type 1.3");
    assert_eq!(
        refused(&[&[0x10, 1], &id[..], &[9]].concat()),
        "1 bytes too many in a record of type 1"
    );
    let missing = "an entry without the one that it follows";
    assert_eq!(refused(&[0x70, 0]), missing);
    assert_eq!(refused(&[&[0x40, 0], &id[..], &[0x70, 0]].concat()), missing);
    let first = [&[0x11, 3], &id[..], b"===" as &[u8]].concat();
    let short = |len| refused(&[&first[..], &[0x73, 1, len]].concat());
    assert_eq!(short(4), "a command that shares 4 bytes with one of 3");
    let none_behind = format!("index {}, after which there is none", u64::MAX);
    assert_eq!(refused(&[&[0x10, 0], &[0xff; 16][..]].concat()), none_behind);
    let last = [&[0x10, 0, 0xfe], &[0xff; 15][..], &[0x70, 0]].concat();
    assert_eq!(refused(&last), none_behind);
}

#[test]
fn length_has_one_form_and_takes_no_memory() {
    for length in [0, 1, 127, 128, 300, 16_383, 16_384, u32::MAX - 1, u32::MAX] {
        let mut out = Vec::new();
        put_length(&mut out, length);
        let read = Reader { rest: &out }.length();
        assert_eq!(read, Ok(usize::try_from(length).unwrap()));
    }
    let refused = |bytes: &[u8]| Reader { rest: bytes }.length().unwrap_err();
    let other = "a length that does not have the shortest form";
    assert_eq!(refused(&[0x80, 0]), other);
    assert_eq!(refused(&[0xff, 0xff, 0xff, 0xff, 0x10]), other);
    assert_eq!(refused(&[0xff; 6]), "a length of more than five bytes");
    let huge = [&[0x11, 0xff, 0xff, 0xff, 0xff, 0x0f], &[1; 20][..]].concat();
    assert_eq!(read_all(&huge), Err("a record with 4 of 4294967295 bytes".to_owned()));
}
