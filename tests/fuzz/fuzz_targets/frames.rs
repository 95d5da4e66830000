//! Fuzzes the HTTP/2 frames and compressed messages of clients.
#![cfg_attr(fuzzing, no_main)]

fuzz::fuzz_target!(|data: &[u8]| transport::fuzz::read_as_frames(data));
