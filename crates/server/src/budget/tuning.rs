//! Tunes the allocator and the C library of a member.
//!
//! Without `unsafe`, only the environment can change their settings, and they read it before
//! `main`. So a member executes its own program once more, in the same process.

use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use super::process_inputs;

/// The time for which freed memory is kept, in milliseconds. With the default of 10, the next batch
/// of requests faults it in again, which takes a tenth of the CPU time of a write.
const DELAY: (&str, &str) = ("MIMALLOC_PURGE_DELAY", "500");
/// The factor of that time for large blocks, which is ten by default.
const LARGE_FACTOR: (&str, &str) = ("MIMALLOC_ARENA_PURGE_MULT", "1");
/// The allocator scans its partly used pages after this many allocations on its slow path. With a
/// heap of 2 GB a scan takes 3 ms, and the default of 10,000 causes two a second on a busy member.
const COLLECTING: (&str, &str) = ("MIMALLOC_GENERIC_COLLECT", "100000");
/// With little memory, nothing that is freed is kept, and there are no huge pages. Either would
/// cost some megabytes for each thread, and dozens of threads read cold values.
const TIGHT: [(&str, &str); 2] = [(DELAY.0, "0"), ("MIMALLOC_ALLOW_THP", "0")];
/// Keeps glibc from copying with the instruction `rep movsb`. On AMD's Zen 3, that is over 20 times
/// slower if the target is a few bytes further into its page than the source, as the payload of a
/// TLS record is.
const COPIES: (&str, &str) = ("GLIBC_TUNABLES", "glibc.cpu.x86_rep_movsb_threshold=0x40000000");

/// This program, also if its file was replaced. The kernel names the process after its last part.
const PROGRAM: &str = "/proc/self/exe";
const NAME: &str = "/proc/self/comm";

/// Starts this program again with the settings that are not given. Returns if all are, or if that
/// fails, as it does without `/proc`. Call it before any file is kept open.
pub(crate) fn configure() {
    let allocator: &[_] =
        if process_inputs().is_tight() { &TIGHT } else { &[DELAY, LARGE_FACTOR, COLLECTING] };
    let settings = allocator.iter().copied().chain(is_amd().then_some(COPIES));
    let missing = Vec::from_iter(settings.filter(|(name, _)| env::var_os(name).is_none()));
    if let Some(mut again) = this_program().filter(|_| !missing.is_empty()) {
        _ = again.envs(missing).exec();
    }
    if let Some(first) = env::args_os().next()
        && fs::read(NAME).is_ok_and(|name| name == b"exe\n")
    {
        // `ps` and `pkill` go by this name.
        _ = fs::write(NAME, Path::new(&first).file_name().unwrap_or_default().as_bytes());
    }
}

/// Does the same for a command that loads a store, if there is little memory.
pub(crate) fn configure_command() {
    if process_inputs().is_tight() {
        configure();
    }
}

/// Turns huge pages off if there is little memory. Unlike the other settings, this also works for
/// commands, and after the limit was lowered.
pub(crate) fn limit_pages() {
    if process_inputs().is_tight() && env::var_os(TIGHT[1].0).is_none() {
        _ = rustix::thread::disable_transparent_huge_pages(true);
    }
}

/// Returns the command that runs this program again, with the same arguments.
pub(crate) fn this_program() -> Option<Command> {
    let mut arguments = env::args_os();
    let first = arguments.next()?;
    // If a loader has started this program, `PROGRAM` is the loader.
    let line = fs::read("/proc/self/cmdline").ok()?;
    let mut again = Command::new(PROGRAM);
    again.arg0(&first).args(arguments);
    (line.split(|byte| *byte == 0).next() == Some(first.as_bytes())).then_some(again)
}

fn is_amd() -> bool {
    // Intel's processors do not have this extension.
    #[cfg(target_arch = "x86_64")]
    return is_x86_feature_detected!("sse4a");
    #[cfg(not(target_arch = "x86_64"))]
    false
}
