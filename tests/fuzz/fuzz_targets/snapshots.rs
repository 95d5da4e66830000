//! Fuzzes snapshots of the store, as they are sent to members and stored in files. An input is a
//! list of chunks, each after its length (2 bytes).
#![cfg_attr(fuzzing, no_main)]
#![allow(unused, reason = "the tests of the crate use the rest")]
#![allow(clippy::unwrap_used, clippy::missing_assert_message, reason = "these are tests")]

#[path = "../../../crates/store/tests/draw.rs"]
mod draw;
#[path = "../../../crates/store/tests/hostile.rs"]
mod hostile;

use fastrand::Rng;

fuzz::fuzz_target!(|data: &[u8]| {
    let (mut rest, mut chunks) = (data, Vec::new());
    while let Some((len, after)) = rest.split_first_chunk() {
        let (chunk, after) = after.split_at(after.len().min(u16::from_le_bytes(*len).into()));
        chunks.push(chunk.to_vec());
        rest = after;
    }
    hostile::seal(&mut chunks);
    hostile::check_snapshot(&chunks, &mut Rng::with_seed(1));
});
