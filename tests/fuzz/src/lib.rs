//! The entry point of the fuzz targets in `fuzz_targets`.
//!
//! A fuzzer is built with `--cfg fuzzing`, and the macro `fuzz_target!` is then libFuzzer's. In
//! every other build it defines a program that checks the one input on its stdin. So the gate
//! compiles the targets with the workspace's dependencies and without libFuzzer, and a finding can
//! be repeated with `cargo run -p fuzz -F server --bin TARGET < FILE`.

#[cfg(fuzzing)]
pub use libfuzzer_sys::fuzz_target;

/// Defines `main`, which passes stdin to the closure.
#[cfg(not(fuzzing))]
#[macro_export]
macro_rules! fuzz_target {
    ($check:expr) => {
        fn main() -> std::io::Result<()> {
            let mut input = Vec::new();
            std::io::Read::read_to_end(&mut std::io::stdin(), &mut input)?;
            let check: fn(&[u8]) = $check;
            check(&input);
            Ok(())
        }
    };
}
