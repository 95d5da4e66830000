//! Fuzzes the HTTP/2 frames of clients, with `h2` as the oracle. The first byte selects how they
//! are split.
#![cfg_attr(fuzzing, no_main)]

#[path = "../../../crates/http2/tests/oracle.rs"]
mod oracle;

fuzz::fuzz_target!(|data: &[u8]| {
    if let Some((chunk, frames)) = data.split_first() {
        oracle::compare(frames, usize::from(*chunk) + 1);
    }
});
