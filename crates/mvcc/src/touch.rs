//! Loads memory into the processor's cache before it is needed.

/// The size of a line of the cache on most processors, in bytes.
const LINE_BYTES: usize = 64;

/// The processor itself loads the lines after these, once it sees that they are read in order.
const LINES_MAX: usize = 32;

/// Reads numbers that are about to be used, such as reference counts. Using them one by one would
/// wait for the memory of each in turn. Reading all of them first loads them in parallel.
pub fn touch_all(counts: impl Iterator<Item = usize>) {
    std::hint::black_box(counts.fold(0, usize::wrapping_add));
}

/// Prefetches some bytes into the cache. On x86-64 it does not wait for them.
pub fn prefetch_bytes(bytes: &[u8]) {
    let lines = bytes.iter().step_by(LINE_BYTES).take(LINES_MAX);
    #[cfg(target_arch = "x86_64")]
    lines.for_each(safe_arch::prefetch_t0);
    #[cfg(not(target_arch = "x86_64"))]
    touch_all(lines.copied().map(usize::from));
}

/// Prefetches the cache line that holds a number. Does nothing except on x86-64.
pub(crate) fn prefetch_line(number: &u32) {
    #[cfg(target_arch = "x86_64")]
    safe_arch::prefetch_t0(number);
    #[cfg(not(target_arch = "x86_64"))]
    let _ = number;
}
