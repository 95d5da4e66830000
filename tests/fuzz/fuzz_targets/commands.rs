//! Fuzzes commands in the log, and the stored context of membership changes.
#![no_main]
#![allow(unused, reason = "the tests of the crate use the rest")]

#[path = "../../../crates/store/tests/draw.rs"]
mod draw;
#[path = "../../../crates/store/tests/hostile.rs"]
mod hostile;
#[path = "../../../crates/store/tests/rng.rs"]
mod rng;

use bytes::Bytes;
use store::StateMachine;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let bytes = Bytes::copy_from_slice(data);
    hostile::check_command(&mut StateMachine::new(), &bytes);
    hostile::check_context(&bytes);
});
