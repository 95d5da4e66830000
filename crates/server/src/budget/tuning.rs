//! Tunes the allocator and the C library of a member.
//!
//! Without `unsafe`, only the environment can change their settings, and they read it before
//! `main`. So a member executes its own program once more, in the same process.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use super::process_inputs;

/// The time for which freed memory is kept, in milliseconds. With the default of 10, the next batch
/// of requests faults it in again, which takes a tenth of the CPU time of a write.
const DELAY: (&str, &str) = ("MIMALLOC_PURGE_DELAY", "500");
/// That time, with the millisecond that the allocator adds for each freed block.
const SWEEP_TIME: Duration = Duration::from_millis(750);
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
        // The allocator touches its first pages before `main`.
        allow_huge_pages(false);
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
    if process_inputs().is_tight() {
        allow_huge_pages(false);
    }
}

/// Turns huge pages on or off, for memory that is touched from now on. With little memory they stay
/// off, and the allocator's own setting goes first.
pub(crate) fn allow_huge_pages(is_wanted: bool) {
    if env::var_os(TIGHT[1].0).is_none() {
        _ = rustix::thread::disable_transparent_huge_pages(
            !is_wanted || process_inputs().is_tight(),
        );
    }
}

/// Has the allocator return what this thread no longer uses. It has no safe call for that, but does
/// so after a number of allocations above 1 KiB.
pub(super) async fn collect() {
    let given = env::var(COLLECTING.0).ok().and_then(|text| text.parse().ok());
    for _ in 0..given.unwrap_or(10_000_u32).min(1_000_000).div_ceil(1000) {
        (0..1000).for_each(|_| drop(std::hint::black_box(Vec::<u8>::with_capacity(2 << 10))));
        tokio::task::yield_now().await;
    }
}

/// Has the allocator return the free parts of this thread's segments, up to about this many bytes.
/// It does so only when a block of such a segment is freed after the delay. So this finds the
/// segments with blocks that it never writes to, and keeps one in each for that long.
pub(super) async fn sweep(bytes: usize) {
    const BLOCK_BYTES: usize = 512 << 10;
    const SEGMENT_BYTES: usize = 32 << 20;
    // There is no delay then, or each block may get a huge page.
    if env::var_os(TIGHT[1].0).is_some() {
        return;
    }
    let mut blocks = Vec::new();
    while blocks.len() < bytes / BLOCK_BYTES {
        blocks.extend((0..16).map(|_| Vec::<u8>::with_capacity(BLOCK_BYTES)));
        tokio::task::yield_now().await;
    }
    let by_segment = blocks.into_iter().map(|block| (block.as_ptr().addr() / SEGMENT_BYTES, block));
    let kept = BTreeMap::from_iter(by_segment);
    tokio::time::sleep(SWEEP_TIME).await;
    for block in kept.into_values() {
        drop(std::hint::black_box(block));
        tokio::task::yield_now().await;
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
