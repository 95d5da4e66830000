//! Fuzzes the JSON documents and the compressed messages of clients.
#![cfg_attr(fuzzing, no_main)]

fuzz::fuzz_target!(|data: &[u8]| {
    transport::fuzz::read_as_json(data);
    transport::fuzz::read_as_compressed(data);
});
