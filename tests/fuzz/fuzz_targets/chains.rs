//! Fuzzes the verification of certificate chains.
#![cfg_attr(fuzzing, no_main)]

fuzz::fuzz_target!(|data: &[u8]| {
    let _is_accepted = tls::accepts_as_chain(data);
});
