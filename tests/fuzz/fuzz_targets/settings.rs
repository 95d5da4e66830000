//! Fuzzes settings: configuration files, flags, URLs and durations.
#![no_main]
#![allow(unused, reason = "the tests of the crate use the rest")]

#[path = "../../../crates/settings/src/hostile.rs"]
mod hostile;

use settings::{Url, load};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    hostile::check(data);
});
