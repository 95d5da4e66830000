//! Makes the allocator of a member keep freed memory for a moment.
//!
//! By default, mimalloc returns it to the kernel after 10 ms. Under load, the next batch of
//! requests then faults it in again, which takes a tenth of the CPU time of a write. Without
//! `unsafe`, only the environment can change that, and mimalloc reads it before `main`. So a member
//! executes its own program once more, in the same process.

use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// The time for which freed memory is kept, in milliseconds.
const DELAY: (&str, &str) = ("MIMALLOC_PURGE_DELAY", "500");
/// The factor of that time for large blocks, which is ten by default.
const LARGE_FACTOR: (&str, &str) = ("MIMALLOC_ARENA_PURGE_MULT", "1");

/// This program, also if its file was replaced. The kernel names the process after its last part.
const PROGRAM: &str = "/proc/self/exe";
const NAME: &str = "/proc/self/comm";

/// Starts this program again with the allocator's settings. Returns if they are given already, or
/// if that fails, as it does without `/proc`. Call it before anything is read or opened.
pub(crate) fn configure() {
    let mut arguments = env::args_os();
    let Some(first) = arguments.next() else { return };
    if env::var_os(DELAY.0).is_some() {
        if fs::read(NAME).is_ok_and(|name| name == b"exe\n") {
            // `ps` and `pkill` go by this name.
            _ = fs::write(NAME, Path::new(&first).file_name().unwrap_or_default().as_bytes());
        }
        return;
    }
    // If a loader has started this program, `PROGRAM` is the loader.
    let line = fs::read("/proc/self/cmdline").unwrap_or_default();
    if line.split(|byte| *byte == 0).next() != Some(first.as_bytes()) {
        return;
    }
    let mut again = Command::new(PROGRAM);
    again.arg0(first).args(arguments).env(DELAY.0, DELAY.1);
    if env::var_os(LARGE_FACTOR.0).is_none() {
        again.env(LARGE_FACTOR.0, LARGE_FACTOR.1);
    }
    _ = again.exec();
}
