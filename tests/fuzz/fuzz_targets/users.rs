//! Fuzzes the updates with which a copy takes over the users of its source.
#![cfg_attr(fuzzing, no_main)]
#![allow(unused, reason = "the tests of the crate use the rest")]
#![allow(clippy::unwrap_used, clippy::missing_assert_message, reason = "these are tests")]

#[path = "../../../crates/store/tests/draw.rs"]
mod draw;
#[path = "../../../crates/store/tests/hostile.rs"]
mod hostile;

fuzz::fuzz_target!(|data: &[u8]| {
    hostile::check_users_update(&bytes::Bytes::copy_from_slice(data));
});
