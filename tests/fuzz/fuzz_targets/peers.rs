//! Fuzzes messages between members.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    member::peer::read_as_peer(data);
});
