//! Fuzzes the JSON of requests to the gateway.
#![cfg_attr(fuzzing, no_main)]

fuzz::fuzz_target!(|data: &[u8]| {
    transport::fuzz::read_as_json(data);
});
