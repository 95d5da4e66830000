//! Fuzzes messages between members.
#![cfg_attr(fuzzing, no_main)]

fuzz::fuzz_target!(|data: &[u8]| {
    member::peer::read_as_peer(data);
});
