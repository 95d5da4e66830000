//! Fuzzes records of the log. An input is the number of a sector, and changes of its payload.
#![cfg_attr(fuzzing, no_main)]
#![allow(unused, reason = "the tests of the crate use the rest")]
#![allow(clippy::unwrap_used, clippy::missing_assert_message, reason = "these are tests")]

#[path = "../../../crates/wal/tests/forged.rs"]
mod forged;
#[path = "../../../crates/wal/tests/workload.rs"]
mod workload;

use std::cell::OnceCell;

thread_local! {
    static LOG: OnceCell<forged::Log> = const { OnceCell::new() };
}

fuzz::fuzz_target!(|data: &[u8]| {
    let Some((sector, changes)) = data.split_first() else { return };
    LOG.with(|log| {
        log.get_or_init(|| forged::Log::new(1)).check(usize::from(*sector), |payload| {
            for (byte, change) in payload.iter_mut().zip(changes) {
                *byte ^= change;
            }
        })
    });
});
