//! Fuzzes settings: configuration files, flags, URLs and durations.
#![cfg_attr(fuzzing, no_main)]
#![allow(unused, reason = "the tests of the crate use the rest")]
#![allow(clippy::unwrap_used, clippy::missing_assert_message, reason = "these are tests")]

#[path = "../../../crates/settings/src/hostile.rs"]
mod hostile;

use settings::{Url, load};

fuzz::fuzz_target!(|data: &[u8]| {
    hostile::check(data);
});
