//! The `holdfast` binary.

use std::process::ExitCode;

/// Requests make many small, short-lived allocations on few threads. This is version 2 of mimalloc:
/// version 3 needed 60 MB more for a million keys, and jemalloc at least 5 % more CPU for a put.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    server::main()
}
