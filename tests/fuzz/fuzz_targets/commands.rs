//! Fuzzes commands in the log, and the stored context of membership changes.
#![cfg_attr(fuzzing, no_main)]
#![allow(unused, reason = "the tests of the crate use the rest")]
#![allow(clippy::unwrap_used, clippy::missing_assert_message, reason = "these are tests")]

#[path = "../../../crates/store/tests/draw.rs"]
mod draw;
#[path = "../../../crates/store/tests/hostile.rs"]
mod hostile;

use bytes::Bytes;
use store::StateMachine;

fuzz::fuzz_target!(|data: &[u8]| {
    let bytes = Bytes::copy_from_slice(data);
    hostile::check_command(&mut StateMachine::new(), &bytes);
    hostile::check_context(&bytes);
});
