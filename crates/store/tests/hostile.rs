//! Corrupted input: decoding never panics, and everything that is accepted has exactly one
//! encoding.
//!
//! These checks are also fuzz targets: see `tests/fuzz`.

use bytes::Bytes;
use fastrand::Rng;
use mvcc::hash;
use store::{
    Auth, CHUNK_HEADER_BYTES, Command, FollowChange, MembershipContext, RequestId, SnapshotLoader,
    StateMachine, chunk_bytes,
};

use crate::draw::Draw;

const ROUNDS: u64 = 20_000;

/// Corrupts bytes a little: changes a bit, a byte or a length, or removes, repeats or moves a
/// piece.
fn spoil(rng: &mut Rng, bytes: &mut Vec<u8>) {
    for _ in 0..=rng.u64(..3) {
        let len = bytes.len().max(1);
        let (from, to) = (rng.usize(..len), rng.usize(..len));
        let piece = from.min(to)..from.max(to);
        match rng.u64(..7) {
            _ if bytes.is_empty() => bytes.push(1),
            0 => bytes[from] ^= 1 << rng.u64(..8),
            1 => bytes[from] = rng.choice([0, 1, 2, 3, 4, 8, 0x7f, 0x80, 0xff]).unwrap(),
            2 => bytes.truncate(from),
            3 => drop(bytes.drain(piece)),
            4 => bytes.extend_from_within(piece),
            5 => bytes.rotate_left(from),
            _ => {
                let number = rng.choice([0, 1, u32::MAX, 1 << 31]).unwrap().to_le_bytes();
                let end = bytes.len().min(from + 4);
                bytes[from..end].copy_from_slice(&number[..end - from]);
            }
        }
    }
}

fn draw(rng: &mut Rng) -> Draw<'_> {
    Draw { rng, revision: 20 }
}

/// Applies bytes as a log entry. Returns whether they are a valid command.
pub(crate) fn check_command(state_machine: &mut StateMachine, bytes: &Bytes) -> bool {
    let id_alone = RequestId::of_encoded(bytes);
    let decoded = Command::decode(bytes);
    if let Ok((id, command)) = &decoded {
        assert_eq!(command.encode(*id), *bytes, "{command:?}");
        assert_eq!(id_alone, Ok(*id));
    }
    // The state machine must survive any log entry.
    let applied = state_machine.apply_encoded(bytes);
    assert_eq!(
        applied.map(|(id, _)| id),
        decoded.as_ref().map(|(id, _)| *id).map_err(|error| *error)
    );
    decoded.is_ok()
}

/// Decodes bytes as the context of a configuration change.
pub(crate) fn check_context(bytes: &Bytes) {
    if let Ok(context) = MembershipContext::decode(bytes) {
        assert_eq!(context.encode(), *bytes, "{context:?}");
    }
}

/// Applies bytes to a new copy, as an update of its users. Returns whether they were accepted.
pub(crate) fn check_users_update(bytes: &Bytes) -> bool {
    let mut copy = StateMachine::new();
    copy.apply(&Command::Follow(FollowChange::Begin { source: 1, again: false }));
    copy.apply(&Command::Follow(FollowChange::Users(bytes.clone())));
    let mut loader = SnapshotLoader::new();
    copy.snapshot().chunks().map(Result::unwrap).for_each(|chunk| loader.push(&chunk).unwrap());
    assert_eq!(loader.finish().unwrap().auth().listing(), copy.auth().listing());
    !copy.auth().is_new()
}

/// Loads chunks as a snapshot and applies commands to the result. Returns whether the snapshot is
/// valid.
pub(crate) fn check_snapshot(chunks: &[Vec<u8>], rng: &mut Rng) -> bool {
    for chunk in chunks {
        if let Some(header) = chunk.first_chunk() {
            let _any_length = chunk_bytes(header);
        }
    }
    let mut loader = SnapshotLoader::new();
    if !chunks.iter().all(|chunk| loader.push(chunk).is_ok()) {
        return false;
    }
    let Ok(mut state_machine) = loader.finish() else { return false };
    // The contents differ from the original but are valid, so the state machine must work.
    for _ in 0..20 {
        state_machine.apply(&draw(rng).command());
    }
    true
}

#[test]
fn no_bytes_make_decoding_panic_and_what_is_decoded_is_encoded_alike() {
    let mut rng = Rng::with_seed(7);
    let mut state_machine = StateMachine::new();
    let mut taken = 0;
    for _ in 0..ROUNDS {
        let command = draw(&mut rng).command_of_client();
        let id = draw(&mut rng).id();
        let encoded = command.encode(id);
        assert_eq!(Command::decode(&encoded), Ok((id, command)));
        let mut bytes = encoded.to_vec();
        spoil(&mut rng, &mut bytes);
        taken += u64::from(check_command(&mut state_machine, &bytes.into()));
    }
    assert!(taken > ROUNDS / 20, "only {taken} corrupted commands were accepted");
}

#[test]
fn no_bytes_make_decoding_of_a_context_panic() {
    let mut rng = Rng::with_seed(8);
    for _ in 0..ROUNDS {
        let mut bytes = draw(&mut rng).membership().encode().to_vec();
        spoil(&mut rng, &mut bytes);
        check_context(&bytes.into());
    }
}

#[test]
fn no_update_of_users_makes_a_snapshot_unreadable() {
    let mut rng = Rng::with_seed(10);
    let mut listing = Auth::default().listing();
    listing.users.insert("ann".into(), ["reader".into()].into());
    listing.roles.insert("reader".into(), Vec::new());
    let later = Auth::default().with_listing(&listing).at(5, false);
    let good = Auth::default().update_to(&later).unwrap().encode();
    assert!(check_users_update(&good));
    let mut taken = 0;
    for _ in 0..ROUNDS / 10 {
        let mut bytes = good.to_vec();
        spoil(&mut rng, &mut bytes);
        taken += u64::from(check_users_update(&bytes.into()));
    }
    assert!(taken > 10, "only {taken} corrupted updates were accepted");
}

/// Gives each chunk a valid length and checksum. There is one chain for the state machine's own
/// chunks and one for the keys.
pub(crate) fn seal(chunks: &mut [Vec<u8>]) {
    let mut sums = [0, 0];
    for chunk in chunks {
        if chunk.len() < CHUNK_HEADER_BYTES {
            continue;
        }
        let payload_len = (chunk.len() - CHUNK_HEADER_BYTES) as u64;
        chunk[8..16].copy_from_slice(&payload_len.to_le_bytes());
        let sum = &mut sums[usize::from(chunk[..4] == *b"HFCK")];
        *sum = hash(&chunk[CHUNK_HEADER_BYTES..], hash(&chunk[..16], *sum));
        chunk[16..24].copy_from_slice(&sum.to_le_bytes());
    }
}

#[test]
fn no_bytes_make_loading_panic() {
    let mut rng = Rng::with_seed(9);
    let mut state_machine = StateMachine::new();
    for _ in 0..300 {
        let command = draw(&mut rng).command_of_client();
        state_machine.apply(&command);
        state_machine.apply_membership(&draw(&mut rng).membership());
    }
    let good: Vec<Vec<u8>> = state_machine.snapshot().chunks().map(Result::unwrap).collect();
    let mut taken = 0;
    for _ in 0..ROUNDS / 10 {
        let mut chunks = good.clone();
        let at = rng.usize(..chunks.len());
        spoil(&mut rng, &mut chunks[at]);
        if rng.u64(..8) == 0 {
            let other = rng.usize(..chunks.len());
            chunks.swap(at, other);
        }
        if rng.u64(..10) != 0 {
            seal(&mut chunks);
        }
        taken += u64::from(check_snapshot(&chunks, &mut rng));
    }
    assert!(taken > 10, "only {taken} corrupted streams were accepted");
}
